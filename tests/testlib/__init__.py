"""What the Python tests, benchmarks and demos share. docs/internals/testing.md lists its parts."""

import os

from testlib.common import NO_METADATA

os.environ.update(NO_METADATA)
