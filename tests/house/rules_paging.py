"""Product code pages through a store with StoreIterator (src/runtime/store_iterator.h)."""

import re
from collections.abc import Iterator
from pathlib import Path

from rules_includes import is_test_code

_TAKES_CURSOR = re.compile(r"(?<!\.next )[=?]\s*\*?(?:std::move\(\*?)?page(?:\.|->)next\b")
_OLDER_FILES = Path(__file__).resolve().parents[2] / "tools/lint-exempt.txt"


def check(files: dict) -> Iterator[tuple[str, int, str, str]]:
    older = set(_OLDER_FILES.read_text().splitlines()) if _OLDER_FILES.exists() else set()
    for path, source in files.items():
        if path.startswith("src/") and path not in older and not is_test_code(path):
            for match in _TAKES_CURSOR.finditer(source.code):
                yield path, source.line(match.start()), "paging", "a hand-written paging loop: use a StoreIterator"
