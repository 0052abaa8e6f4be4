"""The network between gateways and PostgreSQL. It delays both directions, and counts bytes and statements."""

import asyncio
import collections
import re
import selectors
import socket
import sys
import time
from typing import Any

from rig import helper

COUNTERS = ("statements", "MiB to PostgreSQL", "MiB from PostgreSQL")
BYTES_OF = "link bytes of "  # begins the counter of one statement, which has both directions
SNAPSHOT = "snapshots"  # in place of the statements that read one, which gateways do only for backups
ROUND_TRIP_MS = 2
state = dict.fromkeys((*COUNTERS, "statement_seconds"), 0.0) | {"round_trip_ms": ROUND_TRIP_MS}


def statement_name(sql: bytes, previous: str) -> str:
    """The first routine that the statement calls, or else its first words."""
    text = " ".join(sql.decode(errors="replace").split())
    if "level repeatable read" in text or (previous == SNAPSHOT and not text.startswith(("commit", "rollback"))):
        return SNAPSHOT
    return call[1] if (call := re.search(r'lakestream"?\.(\w+)\(', text)) else text[:60]


class End(asyncio.Protocol):
    """Passes what it receives to the other end, half a round trip later."""

    other: "End"
    counter = ""
    statement = "connecting"  # the connection's latest

    def __init__(self) -> None:
        self.transport: Any = None
        self.in_flight: collections.deque[bytes] = collections.deque()
        self.asked_at = 0.0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport
        self.transport.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def data_received(self, data: bytes) -> None:
        state[self.counter] += len(data) / 2**20
        state[BYTES_OF + self.statement] = state.get(BYTES_OF + self.statement, 0) + len(data)
        self.in_flight.append(data)
        asyncio.get_running_loop().call_later(state["round_trip_ms"] / 2000, self.deliver)

    def connection_lost(self, _: Exception | None) -> None:
        self.data_received(b"")

    def deliver(self) -> None:
        data, sink = self.in_flight.popleft(), self.other.transport
        if sink and not sink.is_closing():
            sink.write(data) if data else sink.close()


class ServerEnd(End):
    """Notifications count for the latest statement of the connection that listens."""

    counter = "MiB from PostgreSQL"

    def deliver(self) -> None:
        if self.other.asked_at:
            state["statement_seconds"] += time.monotonic() - self.other.asked_at
            state["statements"] += 1
            self.other.asked_at = 0
        super().deliver()


class ClientEnd(End):
    """A statement ends with a Query or Sync message, and counts at its response. Gateways do not pipeline them."""

    counter = "MiB to PostgreSQL"

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self.unparsed = bytearray(1)  # in place of the type that the first message lacks
        self.other = ServerEnd()
        self.other.other = self
        self.transport.pause_reading()
        self.connecting = asyncio.create_task(self.connect())

    async def connect(self) -> None:
        try:
            await asyncio.get_running_loop().create_connection(lambda: self.other, "127.0.0.1", int(sys.argv[1]))
            self.transport.resume_reading()
        except OSError:
            self.transport.close()

    def data_received(self, data: bytes) -> None:
        self.unparsed += data
        while len(self.unparsed) >= (size := max(1 + int.from_bytes(self.unparsed[1:5], "big"), 5)):
            if self.unparsed[0] in b"QP":
                sql = self.unparsed[5:size].lstrip(b"\0").partition(b"\0")[0]
                self.statement = self.other.statement = statement_name(bytes(sql), self.statement)
            if self.unparsed[0] in b"QS":
                self.asked_at = time.monotonic()
            del self.unparsed[:size]
        super().data_received(data)


async def main() -> None:
    await helper.serve(await asyncio.get_running_loop().create_server(ClientEnd, "127.0.0.1", 0), state)


if __name__ == "__main__":
    # Unlike select, epoll would round each delay up to a millisecond.
    asyncio.SelectorEventLoop(selectors.SelectSelector()).run_until_complete(main())
