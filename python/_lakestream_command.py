"""The `lakestream` script of the wheel. It is outside the package, because importing that loads the library."""

import os
import signal
import sys


def main() -> None:
    command = os.path.join(os.path.dirname(__file__), "lakestream", "lakestream")
    # Python ignores these, and the command would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    os.execv(command, ["lakestream", *sys.argv[1:]])
