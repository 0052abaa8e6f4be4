"""Runs a simulated server in a process of its own, so that the rig's work does not delay it."""

import asyncio
import contextlib
import json
import subprocess
import sys
from pathlib import Path
from typing import Any

BENCH = Path(__file__).parents[1]


def python_command(module: str, *arguments: object) -> list[str]:
    """To be run in the folder BENCH."""
    return [sys.executable, "-B", "-m", module, *map(str, arguments)]


class Helper(contextlib.ExitStack):
    def __init__(self, module: str, *arguments: object) -> None:
        super().__init__()
        command, pipe = python_command(module, *arguments), subprocess.PIPE
        self._process = self.enter_context(subprocess.Popen(command, cwd=BENCH, stdin=pipe, stdout=pipe, text=True))
        self.callback(self._process.kill)
        self.address = f"127.0.0.1:{self.state()['port']}"

    def state(self, **changes: float) -> dict[str, float]:
        """Returns the server's settings and counters, after applying the changes."""
        assert self._process.stdout
        print(json.dumps(changes), file=self._process.stdin, flush=True)
        return dict(json.loads(self._process.stdout.readline()))


async def serve(server: Any, state: dict[str, float]) -> None:
    """The other end of Helper.state. It returns when the rig has ended."""
    state["port"] = server.sockets[0].getsockname()[1]
    while line := await asyncio.to_thread(sys.stdin.readline):
        state.update(json.loads(line))
        print(json.dumps(state), flush=True)
