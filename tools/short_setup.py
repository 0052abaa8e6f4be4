"""Shows a test only what `tools/setup.sh short` installs, on a machine that has more."""

import contextlib
import os
import re
import shutil
import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from ctest_runs import ROOT

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "lakestream"
# With it, tests/testlib takes Kafka's schemas from kafka-python instead of a jar.
MARKER = {"LAKESTREAM_SHORT_SETUP": "1"}
PROGRAM_FOLDERS = ("/usr/bin", "/usr/sbin")


def _lines(*command: str | Path) -> list[str]:
    return subprocess.check_output(command, text=True).splitlines()


def _short_set(kind: str) -> list[str]:
    rows = map(str.split, _lines(ROOT / "tools/setup.sh", "--list", "short"))
    return [name for row_kind, name in rows if row_kind == kind]


def _package_names(relations: str) -> list[str]:
    return re.findall(r"(?:^|[,|]) *([\w.+-]+)", relations)


def _with_dependencies(packages: list[str]) -> set[str]:
    """The installed packages among these, those of every Debian system, and all that they depend on."""
    fields = "${db:Status-Status};${binary:Package};${Priority};${Package},${Provides};${Pre-Depends},${Depends}\n"
    providers, needs, wanted = defaultdict(list), {}, list(packages)
    for line in _lines("dpkg-query", "--show", "--showformat", fields):
        status, package, priority, names, depends = line.split(";")
        if status != "installed":
            continue
        needs[package] = _package_names(depends)
        for name in _package_names(names):
            providers[name].append(package)
        if priority == "required":
            wanted += _package_names(package)
    found: set[str] = set()
    while wanted:
        for package in set(providers[wanted.pop()]) - found:
            found.add(package)
            wanted += needs[package]
    return found


def _programs() -> dict[str, Path]:
    files = _lines("dpkg-query", "--listfiles", *_with_dependencies(_short_set("package")))
    # Resolved, because no package owns the link of an alternative, such as awk or java.
    owned = {Path(file).resolve() for file in files if "bin/" in file}
    found = {path.name: path for each in PROGRAM_FOLDERS for path in Path(each).iterdir() if path.resolve() in owned}
    # No package owns the toolchain, and a server may be on the PATH instead of in the cache.
    others = [*_short_set("program"), "c++", "ctest", *_short_set("folder")]
    return found | {name: Path(program) for name in others if (program := shutil.which(name))}


def _link(folder: Path, targets: dict[str, Path]) -> str:
    folder.mkdir()
    for name, target in targets.items():
        (folder / name).symlink_to(target)
    return str(folder)


@contextlib.contextmanager
def variables() -> Iterator[dict[str, str]]:
    """Yields variables that hide the other wheels, jars and servers, and on Debian also the other programs."""
    with tempfile.TemporaryDirectory(prefix="lakestream-short-setup-") as folder:
        os.chmod(folder, 0o755)  # PostgreSQL runs as another user
        _link(Path(folder, "lakestream"), {name: CACHE / name for name in _short_set("folder")})
        path = {"PATH": _link(Path(folder, "bin"), _programs())} if shutil.which("dpkg-query") else {}
        yield MARKER | path | {"XDG_CACHE_HOME": folder}
