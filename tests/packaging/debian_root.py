"""The files of a minimal Debian."""

import os

from testlib.common import CACHE
from testlib.image import program, run


def unpack_debian(release, root):
    base = CACHE / f"debian-{release}.tar"
    if not base.exists():
        partial = CACHE / f"debian-{release}.part{os.getpid()}.tar"
        run(program("mmdebstrap"), "--variant=apt", release, partial)
        partial.rename(base)
    run("tar", "-xf", base, "-C", root)
