"""Makes the wheels that tools/setup.sh installs importable. Importing this module does so for the Kafka clients.

Each wheel has a virtual environment of its own, since the tests need several versions of some. This is the only module
that changes the import path.
"""

import re
import sys

from testlib.common import CACHE, ROOT

SETUP = (ROOT / "tools/setup.sh").read_text()


def installed(name):
    """Returns the folder of the pinned version of a wheel or jar."""
    version = re.search(rf"^\w+ +{re.escape(name)}==(\S+)", SETUP, re.MULTILINE)[1]
    folder = CACHE / f"{name}-{version}"
    if not folder.is_dir():
        sys.exit(f"{name} {version} is not installed; run: tools/setup.sh test")
    return folder


def site_packages(*names):
    return [str(path) for name in names for path in installed(name).glob("lib/python3*/site-packages")]


def use_folders(*folders):
    """Makes installed or built packages importable, ahead of those already in use."""
    sys.path[1:1] = folders


def use(*names, last=False):
    """Where wheels share a dependency, the later one provides it, unless `last` is set."""
    if last:
        sys.path += site_packages(*names)
    else:
        use_folders(*reversed(site_packages(*names)))


use("kafka-python", "confluent-kafka", "crc32c", "lz4", "python-snappy", "zstandard")
