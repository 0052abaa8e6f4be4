"""Fails if no test names a setting of the gateway. Whether that test shows the setting's effect is left to review."""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ROWS = ROOT / "src/server/core/setting_rows.h"
# Tests that start a gateway. Those of the parser would name a setting without using it.
TESTS = ("tests/**/*.py", "src/server/testing/*_test.cc")


def spellings(setting):
    """The tests' identity provider takes the settings of OAUTHBEARER as keyword arguments."""
    short = setting.removeprefix("sasl.oauthbearer.")
    return {setting} if short == setting else {setting, short.replace(".", "_")}


def main():
    settings = re.findall(r'^ +(?!Section|Unused)[A-Z]\w*\(\s*"([\w.]+)",', ROWS.read_text(), re.MULTILINE)
    files = [path for pattern in TESTS for path in ROOT.glob(pattern)]
    words = {word for path in files for word in re.findall(r"[\w.]+", path.read_text())}
    missing = [setting for setting in settings if words.isdisjoint(spellings(setting))]
    for setting in missing:
        print(f"no test names {setting}: test its effect in src/server/testing, or with sockets in tests/gateway")
    print(f"{len(settings)} settings, {len(missing)} without a test")
    return 1 if missing or not settings else 0


if __name__ == "__main__":
    sys.exit(main())
