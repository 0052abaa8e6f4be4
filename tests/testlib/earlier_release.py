"""Builds the command or the image of an earlier release from the repository's history, once for each machine."""

import fcntl
import io
import os
import re
import shutil
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

from testlib.common import CACHE, ROOT


def program(commit="f9424c6a"):
    def take(tree):
        return tree / "build/release/bin/lakestream"

    return str(_built(f"lakestream-{commit}", commit, "bin/lakestream", take))


def image(commit):
    """The archive of its container image. Packing it needs root."""

    def pack(tree):
        command = [tree / "packaging/pack.sh", "--fast", tree / "build/release", tree, "image"]
        environment = os.environ | {"LD_LIBRARY_PATH": str(_debian_runtime(tree / "runtime"))}
        return subprocess.check_output(command, env=environment, text=True).strip()

    return _built(f"lakestream-image-{commit}.tar", commit, "lakestream_installables", pack)


def _debian_runtime(folder):
    """Earlier releases bundle only Debian's libraries, but the loader may prefer the runtime of a newer compiler."""
    folder.mkdir()
    files = subprocess.check_output(["dpkg-query", "--listfiles", "libstdc++6", "libgcc-s1"], text=True).splitlines()
    for file in map(Path, files):
        if (name := re.fullmatch(r"(lib.+\.so\.\d+)[.\d]*", file.name)) and not file.is_symlink():
            (folder / name[1]).symlink_to(file)
    return folder


def extract(commit, folder, *paths):
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit, *paths], capture_output=True, check=False)
    if archive.returncode != 0:
        raise unittest.SkipTest(f"this clone lacks the commit {commit}")
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as tree:
        tree.extractall(folder, filter="data")


def _built(name, commit, target, result):
    """`result` returns the file to keep from the tree in which the target was built."""
    CACHE.mkdir(parents=True, exist_ok=True)
    # Several tests need it at once.
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (CACHE / name).exists():
            with tempfile.TemporaryDirectory(dir=CACHE) as folder:
                extract(commit, folder)
                _build(folder, target)
                shutil.move(result(Path(folder)), CACHE / name)
    return CACHE / name


def _build(folder, target):
    jobs = subprocess.check_output([ROOT / "tools/build-jobs.sh"], text=True).strip()
    configure = ["--preset", "release", "-DLAKESTREAM_TESTS=OFF", "-DCMAKE_CXX_COMPILER=/usr/bin/g++"]
    # Lets a release's image reuse the objects of its command, which was built in another folder.
    environment = os.environ | {"CCACHE_BASEDIR": folder, "CCACHE_NOHASHDIR": "1"}
    for step in (configure, ["--build", "build/release", "--target", target, "-j", jobs]):
        subprocess.run(["cmake", *step], cwd=folder, env=environment, check=True, stdout=subprocess.DEVNULL)


def released_command():
    return program("4a495f1")


def create_with_release(folder, configuration=None, commit="4a495f1"):
    """An earlier release refuses a deployment that this one creates."""
    if not folder.exists():
        deployment = configuration or folder
        subprocess.run([program(commit), "stream", "create", "steady", "--deployment", deployment], check=True)
