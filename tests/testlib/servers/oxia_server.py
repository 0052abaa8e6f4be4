"""A real Oxia server, or a cluster of three, on loopback, for tests and benchmarks.

with Oxia(shards=4) as server:
    subprocess.run([..., "--metadata", server.url])
"""

import contextlib
import ctypes
import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, TypeVar

from testlib.common import CACHE, make_certificate, skip
from testlib.servers.oxia_network import PeerNetwork

COORDINATOR = -1  # for kill, pause, resume and restart, in place of a node's number
_PR_SET_PDEATHSIG = 1
_TIMEOUT_SECONDS = 120
_Self = TypeVar("_Self", bound="Oxia")


def _reserve_port(stack: contextlib.ExitStack) -> int:
    """A bound socket that never listens keeps its port from others, while a server with SO_REUSEADDR can use it."""
    holder = stack.enter_context(socket.socket())
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    return int(holder.getsockname()[1])


class Oxia:
    """A standalone server (node 0). Its data is deleted on close, unless `directory` is given.

    With `tls`, `certificate` and `key` name the server's self-signed certificate. With `client_certificates`, clients
    must present that same certificate.
    """

    def __init__(
        self,
        shards: int = 1,
        directory: str | Path | None = None,
        sorting: str = "hierarchical",
        tls: bool = False,
        client_certificates: bool = False,
        notifications: bool = True,
    ) -> None:
        self.program = self.require()
        self.shards = shards
        self.sorting = sorting
        self.notifications = notifications
        self.addresses: list[str] = []
        self._stack = contextlib.ExitStack()
        if directory is None:
            roomy = os.access("/dev/shm", os.W_OK) and shutil.disk_usage("/dev/shm").free > 4 << 30
            directory = tempfile.mkdtemp(prefix="lakestream-oxia-", dir="/dev/shm" if roomy else None)
            self._stack.callback(shutil.rmtree, directory, ignore_errors=True)
        self.directory = Path(directory).resolve()
        self.directory.mkdir(parents=True, exist_ok=True)
        self._server_flags: list[str] = []
        self._probe_environment: dict[str, str] = {}
        if tls:
            self.certificate, self.key = make_certificate(self.directory)
            self._server_flags += ["-cert", str(self.certificate), "-key", str(self.key)]
            self._server_flags += ["-client-ca", str(self.certificate)] if client_certificates else []
            self._probe_environment = {"OXIA_CA_FILE": str(self.certificate), "OXIA_KEY_FILE": str(self.key)}
        self._commands: dict[int, list[str]] = {}
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        # The kernel kills a server when the thread that started it exits, so that thread must outlive it.
        self._parent_thread = self._stack.enter_context(ThreadPoolExecutor(1))

    @staticmethod
    def require() -> str:
        """The launcher. Skips the test if it is missing."""
        program = shutil.which(os.environ.get("LAKESTREAM_OXIA") or str(CACHE / "oxia/bin/oxia"))
        if program is None:
            skip("oxia is not installed; to run this test: install Go or micromamba, then tools/setup.sh test")
        return program

    @property
    def url(self) -> str:
        return f"oxia://{','.join(self.addresses)}/default"

    def _address(self) -> str:
        return f"127.0.0.1:{_reserve_port(self._stack)}"

    def _configure(self) -> None:
        self.addresses = [self._address()]
        self._commands[0] = ["standalone", "-addr", self.addresses[0], "-shards", str(self.shards)]
        self._commands[0] += ["-sorting", self.sorting, f"-notifications={self.notifications}", *self._server_flags]

    def _spawn(self, node: int) -> "subprocess.Popen[bytes]":
        directory = self.directory / ("coordinator" if node == COORDINATOR else f"node-{node}")
        directory.mkdir(exist_ok=True)
        prctl = ctypes.CDLL(None).prctl
        with open(directory / "server.log", "ab") as log:
            return subprocess.Popen(
                [self.program, *self._commands[node], "-dir", str(directory)],
                env={"HOME": str(directory)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                preexec_fn=lambda: prctl(_PR_SET_PDEATHSIG, signal.SIGKILL),
            )

    def _wait_until(self, condition: Callable[[], object], what: str) -> None:
        deadline = time.monotonic() + _TIMEOUT_SECONDS
        while not condition():
            if time.monotonic() > deadline or any(p.poll() is not None for p in list(self._processes.values())):
                raise RuntimeError(f"Oxia: gave up waiting for {what}\n{self.logs()}")
            time.sleep(0.01)

    def logs(self) -> str:
        """The end of each process's log."""
        logs = sorted(self.directory.glob("*/server.log"))
        return "\n".join(f"--- {log.parent.name}\n{log.read_text(errors='replace')[-2000:]}" for log in logs)

    def wait_until_ready(self) -> None:
        """Waits until every node that has not been killed reports a leader for each shard."""
        running = ",".join(address for node, address in enumerate(self.addresses) if node in self._processes)
        with subprocess.Popen([self.program, "wait", "-addr", running], env=self._probe_environment) as probe:
            try:
                self._wait_until(lambda: probe.poll() == 0, "shard assignments")
            finally:
                probe.kill()

    def restart(self, node: int = 0) -> None:
        """Kills the node if it runs, and starts it on the same port with the same data. Returns when it listens."""
        self.kill(node)
        self._processes[node] = self._parent_thread.submit(self._spawn, node).result()
        port = int(self._commands[node][2].rpartition(":")[2])

        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        self._wait_until(listens, f"node {node} to listen")

    def kill(self, node: int = 0) -> None:
        if process := self._processes.pop(node, None):
            process.kill()
            process.wait()

    def pause(self, node: int = 0) -> None:
        self._processes[node].send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self._processes[node].pid, os.WSTOPPED)

    def resume(self, node: int = 0) -> None:
        self._processes[node].send_signal(signal.SIGCONT)

    def close(self) -> None:
        for node in list(self._processes):
            self.kill(node)
        self._stack.close()

    def __enter__(self: _Self) -> _Self:
        try:
            self._configure()
            for node in self._commands:
                self.restart(node)
            self.wait_until_ready()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class FakeOxia(Oxia):
    """A stand-in for the behavior of Oxia 0.17 that the real test server lacks; see oxia/fake.go."""

    def _configure(self) -> None:
        self.addresses = [self._address()]
        self._commands[0] = ["fake", "-addr", self.addresses[0], "-internal", self._address()]


class SplittingOxia(Oxia):
    """A stand-in that stores records and splits shards as Oxia 0.17.1 does; see oxia/splitting.go."""

    def _configure(self) -> None:
        self.addresses = [self._address()]
        self._commands[0] = ["splitting", "-addr", self.addresses[0]]


class OxiaCluster(Oxia):
    """Data servers 0 to `replicas` - 1, each with a replica of every shard, and a coordinator.

    `partitionable` routes the traffic between them through proxies, which cut_off needs. `oidc` is the URL of a token
    issuer and one valid token; the servers then require tokens. With `replication_factor` 1, shard N is on node N
    alone and fails with it. Every `balance_seconds`, the coordinator may move a leader, which interrupts its writes.
    """

    def __init__(
        self,
        shards: int = 3,
        replicas: int = 3,
        partitionable: bool = False,
        oidc: tuple[str, str] | None = None,
        replication_factor: int | None = None,
        balance_seconds: int = 30,
        **options: Any,
    ) -> None:
        super().__init__(shards, **options)
        self.replicas = replicas
        self._replication_factor = replication_factor or replicas
        self._balance_seconds = balance_seconds
        self._network = self._stack.enter_context(PeerNetwork(self._pids)) if partitionable else None
        if oidc:
            self._server_flags += ["-issuer", oidc[0]]
            self._probe_environment["OXIA_TOKEN"] = oidc[1]

    def _pids(self) -> dict[int, int]:
        return {node: process.pid for node, process in list(self._processes.items())}

    def _configure(self) -> None:
        servers = []
        for node in range(self.replicas):
            public, internal = self._address(), self._address()
            self.addresses.append(public)
            self._commands[node] = ["dataserver", "-addr", public, "-internal", internal, *self._server_flags]
            advertised = self._network.add(node, internal) if self._network else internal
            servers.append({"name": f"node-{node}", "public": public, "internal": advertised})
        namespace = {"name": "default", "initialShardCount": self.shards, "replicationFactor": self._replication_factor}
        namespace |= {"keySorting": self.sorting, "notificationsEnabled": self.notifications}
        config = self.directory / "cluster.json"
        balancer = {"scheduleInterval": self._balance_seconds * 10**9}
        config.write_text(json.dumps({"namespaces": [namespace], "servers": servers, "loadBalancer": balancer}))
        self._commands[COORDINATOR] = ["coordinator", "-addr", self._address(), "-admin", self._address()]
        self._commands[COORDINATOR] += ["-cluster", str(config), "-log", "info"]
        if self._replication_factor == 1:
            self._place_shards(servers)

    def _place_shards(self, servers: list[dict[str, str]]) -> None:
        """The coordinator's own placement is random, and it later moves shards that share a node, losing their data."""
        width = (1 << 32) // self.shards + 1
        shards = {}
        for shard in range(self.shards):
            hashes = {"min": shard * width, "max": min((shard + 1) * width, 1 << 32) - 1}
            ensemble = [servers[shard % len(servers)]]
            shards[str(shard)] = {"status": "Unknown", "term": -1, "ensemble": ensemble, "int32HashRange": hashes}
        namespace = {"replicationFactor": 1, "shards": shards}
        status = {"namespaces": {"default": namespace}, "shardIdGenerator": self.shards}
        path = self.directory / "coordinator/cluster-status.json"
        path.parent.mkdir(exist_ok=True)
        path.write_text(json.dumps({"clusterStatus": status, "version": "0"}))

    def leader(self, shard: int = 0) -> int | None:
        """The node that the coordinator last elected for the shard; None during an election."""
        try:
            status = json.loads((self.directory / "coordinator/cluster-status.json").read_text())
        except (FileNotFoundError, json.JSONDecodeError):  # the coordinator rewrites the file in place
            return None
        state = status["clusterStatus"]["namespaces"]["default"]["shards"][str(shard)]
        elected = state["status"] == "SteadyState" and state["leader"]
        return self.addresses.index(state["leader"]["public"]) if elected else None

    def wait_for_leader(self, shard: int = 0, other_than: int | None = None) -> int:
        found = -1

        def elected() -> bool:
            nonlocal found
            leader = self.leader(shard)
            found = -1 if leader is None or leader == other_than else leader
            return found >= 0

        self._wait_until(elected, f"a leader of shard {shard}")
        return found

    def wait_until_online(self) -> None:
        """Waits until the coordinator has noticed that every node is back, which takes about ten seconds.

        Until then, Oxia 0.15 can elect such a node, but would never replace it if it failed again.
        """
        failure = "Failed to check storage data server health"
        events = (failure, "Storage data server is back online", "Started data server controller")

        def online() -> bool:
            time.sleep(0.1)
            lines = (self.directory / "coordinator/server.log").read_text(errors="replace").splitlines()
            reports = [line for line in lines if any(event in line for event in events)]
            latest = {node: line for line in reports for node in range(self.replicas) if f"node-{node}" in line}
            return len(latest) == self.replicas and not any(failure in line for line in latest.values())

        self._wait_until(online, "the coordinator to notice every node")

    def cut_off(self, node: int) -> None:
        """Holds all traffic between the node and the rest of the cluster. Clients still reach it."""
        if self._network is None:
            raise RuntimeError("cut_off needs partitionable=True")
        self._network.isolate(node)

    def heal(self) -> None:
        if self._network is not None:
            self._network.isolate(None)
