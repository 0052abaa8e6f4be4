"""A TCP proxy on loopback that cuts connections, or holds their data and delivers it late."""

import contextlib
import socket
import threading
import time
from collections.abc import Callable

# How long a server gets to act on a late request before it learns that the client has disconnected.
_LINGER_SECONDS = 2


class TcpProxy:
    def __init__(self, port: int) -> None:
        self.port = port
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self._sockets: list[socket.socket] = []
        self._flowing = threading.Event()
        self._flowing.set()
        self._matches: Callable[[bytes], bool] | None = None
        self._everything = False
        self._held_sources: set[socket.socket] = set()
        self._late: socket.socket | None = None
        self.holding = threading.Event()
        self.response = b""  # to the request that was held
        self.forwarded = 0  # bytes, in both directions
        self.bytes_per_second = 0  # that all requests share; 0 for no limit
        self.refusal = b""  # if set, the response to every request, after which the connection is closed
        self._counting = threading.Lock()
        self._link = threading.Lock()
        threading.Thread(target=self._accept, daemon=True).start()

    def hold(self) -> None:
        """Holds all data, in both directions."""
        self._everything = True
        self._flowing.clear()

    def hold_request(self, matches: Callable[[bytes], bool], everything: bool) -> None:
        """Holds the first request that matches, and with `everything` all data from then on.

        The request is delivered on release, even if its client has disconnected by then.
        """
        self._everything = everything
        self._matches = matches

    def hold_open_connections(self, requests: bool) -> None:
        """Holds the requests, or else the responses, of the connections that are open now. New connections work."""
        self._everything = False
        self._flowing.clear()
        self._held_sources = set(self._sockets[0 if requests else 1 :: 2])

    def release(self) -> None:
        self._held_sources = set()
        self._flowing.set()

    def cut(self) -> None:
        sockets, self._sockets = self._sockets, []
        for end in sockets:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
            end.close()

    def _accept(self) -> None:
        while True:
            try:
                client = self._listener.accept()[0]
            except OSError:
                return
            try:
                server = socket.create_connection(("127.0.0.1", self.port))
            except OSError:
                client.close()
                continue
            self._sockets += [client, server]
            for source, sink in ((client, server), (server, client)):
                with contextlib.suppress(OSError):
                    source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self._forward, args=(source, sink, source is client), daemon=True).start()

    def _forward(self, source: socket.socket, sink: socket.socket, upstream: bool) -> None:
        linger_until = 0.0
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                if upstream and self._matches and self._matches(data):
                    self._matches = None
                    self._flowing.clear()
                    self.holding.set()
                    self._flowing.wait()
                    self._late = sink
                    sink.sendall(data)
                    return
                if source is self._late:
                    self.response += data
                    continue
                if upstream and (refusal := self.refusal):
                    source.sendall(refusal)
                    break
                if upstream and (rate := self.bytes_per_second):
                    with self._link:
                        time.sleep(len(data) / rate)
                if self._everything:
                    self._flowing.wait()
                elif source in self._held_sources:
                    self._flowing.wait()
                    linger_until = time.monotonic() + _LINGER_SECONDS
                with self._counting:
                    self.forwarded += len(data)
                sink.sendall(data)
        time.sleep(max(linger_until - time.monotonic(), 0))
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)

    def __enter__(self) -> "TcpProxy":
        return self

    def __exit__(self, *_: object) -> None:
        self.release()
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self.cut()
