"""Reads and relays HTTP/1.1 messages on a socket, for s3_proxy."""

import contextlib
import fcntl
import os
import socket
import ssl
import struct
import time
from dataclasses import dataclass

_CHUNK_BYTES = 1 << 20


@dataclass
class Head:
    """The start line and headers of a message. Header names are lower case."""

    words: list[str]
    headers: dict[str, str]

    @property
    def length(self) -> int:
        return int(self.headers.get("content-length", "0"))

    def encode(self) -> bytes:
        lines = [" ".join(self.words), *(f"{name}: {value}" for name, value in self.headers.items()), "", ""]
        return "\r\n".join(lines).encode("latin-1")


class Stream:
    """A blocking connection. Reads raise ConnectionError when the peer has closed it."""

    def __init__(self, connection: socket.socket) -> None:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = connection
        self._buffered = b""
        self._pipe: tuple[int, int] | None = None

    def _receive(self, limit: int) -> bytes:
        data = self.socket.recv(limit)
        if not data:
            raise ConnectionResetError("connection closed")
        return data

    def _read_until(self, delimiter: bytes) -> bytes:
        while delimiter not in self._buffered:
            self._buffered += self._receive(16384)
        data, _, self._buffered = self._buffered.partition(delimiter)
        return data

    def read_head(self) -> Head:
        start, *lines = self._read_until(b"\r\n\r\n").decode("latin-1").split("\r\n")
        fields = (line.partition(":") for line in lines)
        return Head(start.split(" ", 2), {name.lower(): value.strip() for name, _, value in fields})

    def read(self, length: int) -> bytes:
        data = bytearray(self._buffered[:length])
        self._buffered = self._buffered[length:]
        while len(data) < length:
            data += self._receive(min(length - len(data), _CHUNK_BYTES))
        return bytes(data)

    def read_chunked(self) -> bytes:
        data = bytearray()
        while size := int(self._read_until(b"\r\n").split(b";")[0], 16):
            data += self.read(size + 2)[:-2]
        while self._read_until(b"\r\n"):
            pass
        return bytes(data)

    def relay(self, target: "Stream", length: int, bytes_per_second: float) -> None:
        """Copies `length` bytes to the target. A rate of 0 means no limit."""
        start, done = time.monotonic(), 0
        while done < length:
            size = min(length - done, _CHUNK_BYTES)
            done += size
            if bytes_per_second:
                time.sleep(max(0.0, start + done / bytes_per_second - time.monotonic()))
            if size < 65536 or any(isinstance(end.socket, ssl.SSLSocket) for end in (self, target)):
                target.socket.sendall(self.read(size))
            else:
                self._splice(target, size)

    def _splice(self, target: "Stream", length: int) -> None:
        """Moves the bytes inside the kernel, which keeps the proxy's CPU use low in benchmarks."""
        first = self.read(min(length, len(self._buffered)))
        target.socket.sendall(first)
        length -= len(first)
        if self._pipe is None:
            self._pipe = os.pipe()
            with contextlib.suppress(PermissionError):
                fcntl.fcntl(self._pipe[1], fcntl.F_SETPIPE_SZ, _CHUNK_BYTES)
        while length:
            queued = os.splice(self.socket.fileno(), self._pipe[1], length)
            if not queued:
                raise ConnectionResetError("connection closed")
            length -= queued
            while queued:
                queued -= os.splice(self._pipe[0], target.socket.fileno(), queued)

    def is_open(self) -> bool:
        """Whether an idle plain connection can carry another request."""
        try:
            self.socket.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
        except BlockingIOError:
            return True
        except OSError:
            pass
        return False

    def reset(self) -> None:
        """Makes close() send RST instead of FIN."""
        with contextlib.suppress(OSError):
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    def close(self) -> None:
        self.socket.close()
        for descriptor in self._pipe or ():
            os.close(descriptor)
        self._pipe = None
