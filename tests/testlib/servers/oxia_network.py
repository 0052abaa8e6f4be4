"""TCP proxies between the processes of an Oxia cluster, which can isolate one of them."""

import contextlib
import os
import socket
import threading
from collections.abc import Callable
from pathlib import Path


class PeerNetwork:
    """`pids` returns the process ID of each node, by which a proxy learns which node has connected to it."""

    def __init__(self, pids: Callable[[], dict[int, int]]) -> None:
        self._pids = pids
        self._listeners: list[socket.socket] = []
        self._isolated: int | None = None
        self._changed = threading.Condition()

    def add(self, node: int, address: str) -> str:
        """Returns the address of a new proxy to this address of the node."""
        listener = socket.create_server(("127.0.0.1", 0))
        self._listeners.append(listener)
        threading.Thread(target=self._accept, args=(listener, node, address), daemon=True).start()
        return f"127.0.0.1:{listener.getsockname()[1]}"

    def isolate(self, node: int | None) -> None:
        """Data to and from the node is held, as in a network partition, and delivered when that ends."""
        with self._changed:
            self._isolated = node
            self._changed.notify_all()

    def _owner(self, client_port: int, proxy_port: int) -> int | None:
        ends = [f"0100007F:{port:04X}" for port in (client_port, proxy_port)]
        rows = (line.split() for line in Path("/proc/net/tcp").read_text().splitlines())
        names = {f"socket:[{row[9]}]" for row in rows if row[1:3] == ends}
        for node, pid in self._pids().items():
            for descriptor in Path(f"/proc/{pid}/fd").glob("*"):
                with contextlib.suppress(OSError):
                    if os.readlink(descriptor) in names:
                        return node
        return None

    def _accept(self, listener: socket.socket, node: int, address: str) -> None:
        while True:
            try:
                client, (_, client_port) = listener.accept()
            except OSError:
                return
            try:
                ends = {node, self._owner(client_port, client.getsockname()[1])} - {None}
                server = socket.create_connection(("127.0.0.1", int(address.rpartition(":")[2])))
            except OSError:
                client.close()
                continue
            for source, sink in ((client, server), (server, client)):
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self._forward, args=(source, sink, ends), daemon=True).start()

    def _forward(self, source: socket.socket, sink: socket.socket, ends: set[int | None]) -> None:
        with source:
            with contextlib.suppress(OSError):
                while data := source.recv(1 << 16):
                    with self._changed:
                        self._changed.wait_for(lambda: self._isolated not in ends)
                    sink.sendall(data)
            with contextlib.suppress(OSError):
                sink.shutdown(socket.SHUT_RDWR)

    def __enter__(self) -> "PeerNetwork":
        return self

    def __exit__(self, *_: object) -> None:
        self.isolate(None)
        for listener in self._listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()
