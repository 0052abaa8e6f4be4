"""Runs the rig in new network, mount and process namespaces, which have no route out and end with it."""

import os
import shutil
import socket
import subprocess
from pathlib import Path

from testlib.common import skip

PATH = os.environ.get("PATH", os.defpath) + ":/usr/sbin:/sbin"
UNSHARE = ["unshare", "--net", "--mount", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc"]
# The first process of a namespace must reap orphans, or PostgreSQL takes a killed server for a running one.
REAPER = ["sh", "-c", '"$@"; exit', "sh"]


def require_program(name, package, setup="test"):
    if not (found := shutil.which(name, path=PATH)):
        skip(f"{package} is not installed; run tools/setup.sh {setup}")
    return found


def require():
    """Skips the test unless this machine can run the rig."""
    if os.geteuid() != 0:
        skip("network namespaces need root")
    for program, package in (("ip", "iproute2"), ("nft", "nftables"), ("javac", "Java")):
        require_program(program, package)
    probe = [*UNSHARE, "nft", "add table ip probe"]
    if (done := subprocess.run(probe, env={"PATH": PATH}, capture_output=True, text=True, check=False)).returncode:
        skip(f"network namespaces with nftables are not allowed here: {done.stderr.strip()}")


def run(command, folder, prefix=()):
    """Returns the command's exit status. The kernel kills all that it has started, also if this process is killed."""
    foreign = ("PG", "AWS_", "LAKESTREAM_DEPLOYMENT", "PATRONI")
    inherited = {k: v for k, v in os.environ.items() if not k.startswith(foreign) and "_proxy" not in k.lower()}
    isolated = ["setpriv", "--pdeathsig", "KILL", *prefix, *UNSHARE, *REAPER, *command]
    return subprocess.run(isolated, cwd=folder, env=inherited | {"PATH": PATH}, check=False).returncode


def take_over(name_server):
    """Gives the new namespaces an empty /run and their own resolver. Refuses to do that to the machine."""
    # A kernel with tunnel modules gives each namespace their devices, but those are down.
    links = subprocess.check_output(["ip", "link", "show", "up"])
    if os.getppid() != 1 or links:
        raise RuntimeError("this process is not in namespaces of its own")
    subprocess.run(["mount", "-n", "-t", "tmpfs", "none", "/run"], check=True)
    files = {
        "hosts": f"127.0.0.1 localhost {socket.gethostname()}\n",
        "resolv.conf": f"nameserver {name_server}\n",
        "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
    }
    for name, text in files.items():
        own, target = Path("/run", name), Path("/etc", name).resolve()
        own.write_text(text)
        if target.is_relative_to("/run"):
            target.parent.mkdir(parents=True, exist_ok=True)
            target.touch()
        subprocess.run(["mount", "-n", "--bind", own, target], check=True)
