"""Fails if the loader takes anything but Arrow's own symbols from Arrow's libraries, which export bundled ones too.

arrow_symbols.py BINARY...
"""

import os
import re
import subprocess
import sys

BINDING = re.compile(r"binding file (\S+) \[\d+\] to (\S+) \[\d+\]: \w+ symbol `([^']+)'")
ARROW_LIBRARY = re.compile(r"/lib(arrow|parquet)\.so[^/]*$")
ARROW_NAMESPACE = re.compile(r"5arrow|7parquet")


def taken_from_arrow(binary):
    environment = os.environ | {"LD_DEBUG": "bindings"}
    log = subprocess.run(["ldd", "-r", binary], env=environment, capture_output=True, text=True, check=True).stdout
    bindings = BINDING.findall(log)
    return {name for user, source, name in bindings if ARROW_LIBRARY.search(source) and not ARROW_LIBRARY.search(user)}


def main(binaries):
    failed = False
    for binary in binaries:
        taken = taken_from_arrow(binary)
        foreign = sorted(name for name in taken if not ARROW_NAMESPACE.search(name))
        print(f"{binary} takes {len(taken)} symbols from Arrow, of which {len(foreign)} are foreign", *foreign[:5])
        failed |= bool(foreign) or not taken
    return failed


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
