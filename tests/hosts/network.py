"""Hosts on a bridge, their processes and names, and the packets that are dropped between them."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import isolation

HERE = Path(__file__).resolve().parent
# The rig itself and the applications run on "app", which has the bridge. "admin" runs commands.
_NUMBERS = {"app": 1, "laptop": 2, "admin": 3, "dns": 4, "etcd": 5, "s3": 6}
_NUMBERS |= {"g1": 11, "g2": 12, "g3": 13, "db0": 21, "db1": 22, "db2": 23}
ADDRESSES = {host: f"10.212.0.{number}" for host, number in _NUMBERS.items()}
BUCKET_ADDRESSES = (ADDRESSES["s3"], "10.212.0.7")
PATIENCE = 120


class CommandFailed(Exception):
    pass


class Stuck(Exception):
    """A liveness deadline has passed."""


def wait_for(what, condition, seconds=PATIENCE, interval=0.3):
    """Returns the first true value of `condition()`, which may fail while a server is not up."""
    deadline, failure = time.monotonic() + seconds, ""
    while time.monotonic() < deadline:
        try:
            if value := condition():
                return value
        except (CommandFailed, OSError) as error:
            failure = f" ({error})"
        time.sleep(interval)
    raise Stuck(f"waited {seconds} s for {what}{failure}")


def _on(host, command):
    return [*([] if host == "app" else ["nsenter", f"--net=/run/netns/{host}"]), *map(str, command)]


def attempt(host, *command, **options):
    return subprocess.run(_on(host, command), text=True, capture_output=True, timeout=2 * PATIENCE, **options)


def run(host, *command, **options):
    done = attempt(host, *command, **options)
    if done.returncode:
        raise CommandFailed(f"{command[0]} on {host}: {(done.stdout + done.stderr)[-600:].strip()}")
    return done.stdout.strip()


def start(host, name, *command, env=None):
    """Starts a process whose output is appended to NAME.log."""
    with open(f"{name}.log", "a") as log:
        streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
        return subprocess.Popen(_on(host, command), env=os.environ | (env or {}), start_new_session=True, **streams)


def kill(host):
    """Kills every process of the host. Its kernel resets their connections, unless the host has been cut off."""

    def none_left():
        pids = run("app", "ip", "netns", "pids", host).split()
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        return not pids

    wait_for(f"the processes of {host} to end", none_left, interval=0.05)


def connections(host, peer):
    """The TCP connections that `host` believes it has with `peer`."""
    return run(host, "ss", "-Htn", "state", "established", "dst", ADDRESSES[peer]).splitlines()


class Network:
    """Each host has the name HOST.test. Packets are dropped on arrival, so their sender learns nothing."""

    def __init__(self):
        isolation.take_over(ADDRESSES["dns"])
        # Without an address of its own, a bridge takes that of one of its ports.
        run("app", "ip", "link", "add", "eth0", "address", "02:00:00:00:00:01", "type", "bridge")
        for host, address in ADDRESSES.items():
            if host != "app":
                link = f"link add name to-{host} up master eth0 type veth peer name eth0 netns {host}"
                run("app", "ip", "-batch", "-", input=f"netns add {host}\n{link}\n")
            run(host, "ip", "-batch", "-", input=f"link set lo up\nlink set eth0 up\naddr add {address}/24 dev eth0\n")
            run(host, "nft", "add table ip rig; add chain ip rig in { type filter hook input priority 0; }")
        run("s3", "ip", "addr", "add", f"{BUCKET_ADDRESSES[1]}/24", "dev", "eth0")
        self.zone, self._dropping = {f"{host}.test": address for host, address in ADDRESSES.items()}, set()
        self.point("bucket.test", BUCKET_ADDRESSES[0])
        start("dns", "dns", sys.executable, HERE / "name_server.py", "zone.json")
        wait_for("the name server", lambda: socket.gethostbyname("bucket.test"))

    def point(self, name, address):
        self.zone[name] = address
        Path("zone.new").write_text(json.dumps(self.zone))
        Path("zone.new").replace("zone.json")

    def drop(self, host, match):
        """`match` is an expression of nftables."""
        self._dropping.add(host)
        run(host, "nft", f"add rule ip rig in iifname eth0 {match} drop")

    def cut(self, hosts, others):
        for side, opposite in ((hosts, others), (others, hosts)):
            for host in side:
                self.drop(host, "ip saddr {" + ",".join(ADDRESSES[other] for other in opposite) + "}")

    def vanish(self, host):
        """The host loses power: its processes end, and nobody is told."""
        self.cut([host], [other for other in ADDRESSES if other != host])
        kill(host)

    def heal(self):
        while self._dropping:
            run(self._dropping.pop(), "nft", "flush chain ip rig in")
