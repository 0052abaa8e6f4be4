"""Builds the container image around the command under test, and runs it with Podman.

$LAKESTREAM names the command, or $LAKESTREAM_IMAGE the archive of a finished image. No base image is pulled.
"""

import atexit
import contextlib
import ctypes
import fcntl
import functools
import os
import shutil
import socket
import struct
import subprocess
import tempfile
from pathlib import Path

from testlib.common import CACHE, skip, wait_until
from testlib.packages import package

USER = 65532
_CLONE_NEWNS, _CLONE_NEWNET, _SIOCSIFFLAGS, _IFF_UP = 0x20000, 0x40000000, 0x8914, 1


def run(*command, input=None, check=True, **options):
    command = [str(word) for word in command]
    result = subprocess.run(command, input=input or "", capture_output=True, text=True, timeout=1200, **options)
    if check and result.returncode != 0:
        raise AssertionError(f"{command} exited with {result.returncode}:\n{result.stdout}{result.stderr}")
    return result


def program(name):
    found = shutil.which(CACHE / name / "bin" / name) or shutil.which(name)
    return found or skip(f"{name} is not installed; to run this test: tools/setup.sh long")


@functools.cache
def _folder():
    folder = Path(tempfile.mkdtemp(prefix="lakestream-image-"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    return folder


def _storage():
    return ["--root", _folder() / "root", "--runroot", _folder() / "run", "--storage-driver", "vfs"]


def podman(*arguments, **options):
    """These options work without systemd and with any cgroup version."""
    portable = ["--runtime", program("runc"), "--cgroup-manager", "cgroupfs", "--events-backend", "none"]
    return run(program("podman"), *_storage(), "--tmpdir", _folder() / "tmp", *portable, *arguments, **options)


@functools.cache
def isolate():
    """Leaves this process only a loopback interface of its own, so containers can use any port on every address."""
    if ctypes.CDLL(None).unshare(_CLONE_NEWNS | _CLONE_NEWNET) != 0:
        skip("namespaces cannot be created here")
    run("mount", "--make-rprivate", "/")
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, _SIOCSIFFLAGS, struct.pack("16sH14x", b"lo", _IFF_UP))
    (_folder() / "hosts").write_text("127.0.0.1 localhost\n")
    run("mount", "--bind", _folder() / "hosts", "/etc/hosts")
    atexit.register(run, "umount", "/etc/hosts")


def resolve_to_loopback(*names):
    with open(_folder() / "hosts", "a") as hosts:
        hosts.write(f"127.0.0.1 {' '.join(names)}\n")


@functools.cache
def build():
    """Builds the image `lakestream`. Call it before any server is started, because it leaves the host's network."""
    if os.geteuid() != 0:
        skip("building the image needs root")
    program("buildah")
    archive = package("image")
    isolate()
    podman("tag", podman("load", "--input", archive).stdout.split()[-1], "localhost/lakestream")


class Container:
    def __init__(self, name):
        self.name = name

    def log(self):
        result = podman("logs", self.name)
        return result.stdout + result.stderr

    def exec(self, *command, **options):
        return podman("exec", "--interactive", self.name, *command, **options)

    def wait_for(self, condition):
        def holds():
            if podman("inspect", "--format={{.State.Running}}", self.name).stdout.strip() != "true":
                raise AssertionError(f"the container has exited:\n{self.log()}")
            return condition()

        wait_until(holds, 120)


@contextlib.contextmanager
def container(*arguments, env=None, options=()):
    """Runs the image without privileges on a read-only root. It must exit with status 0 when it is stopped."""
    flags = ["--read-only", "--read-only-tmpfs=false", "--cap-drop=all", "--security-opt=no-new-privileges"]
    flags += ["--network=host", "--http-proxy=false", "--ulimit=nofile=4096:4096", "--ulimit=nproc=4096:4096"]
    off = {"AWS_EC2_METADATA_DISABLED": "true", "AZURE_TOKEN_CREDENTIALS": "dev", "NO_GCE_CHECK": "true"}
    flags += [f"--env={name}={value}" for name, value in {**off, **(env or {})}.items()]
    name = podman("run", "--detach", "--pull=never", *flags, *options, "lakestream", *arguments).stdout.strip()
    started = Container(name)
    try:
        started.wait_for(lambda: "ready for Kafka clients" in started.log())
        yield started
        podman("stop", "--time=60", name)
        if podman("wait", name).stdout.strip() != "0":
            raise AssertionError(f"the container did not stop cleanly:\n{started.log()}")
    finally:
        podman("rm", "--force", "--time=0", "--volumes", name)
