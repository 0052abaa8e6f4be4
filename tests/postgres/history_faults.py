"""Processes append, read, tail, trim and compact on PostgreSQL while the server, its connections and they fail.

The loop and its judge are those of tests/testlib/history/server_faults.py.
"""

import argparse
import contextlib
import random
import shutil
import sys
import tempfile
import time
import types

from testlib.history.server_faults import PATIENCE_SECONDS, SESSION_SECONDS, FaultLoop
from testlib.history.history_loop import Failed
from testlib.servers.postgres_server import Postgres
from testlib.servers.tcp_proxy import TcpProxy

FAULTS = ("cut_connections", "hold_connections", "pause_server", "kill_server", "promote_standby")


class PostgresFaultLoop(FaultLoop):
    def __init__(self, options, folder, stack):
        self.stack = stack
        self.server = stack.enter_context(Postgres())
        self.proxy = stack.enter_context(TcpProxy(self.server.port))
        url = self.server.new_url(self.proxy.address)
        cluster = types.SimpleNamespace(url=url, logs=lambda: self.server.log()[-4000:])
        super().__init__(options, folder, cluster, types.SimpleNamespace(url=lambda root: f"file://{folder}/{root}"))
        with self.config.open("a") as config:
            config.write('[postgres]\nsynchronous_failover = true\nrequest_timeout = "3s"\n')

    def outage(self, begin, end):
        begin()
        time.sleep(self.rng.uniform(1, 2 * SESSION_SECONDS))
        end()

    def cut_connections(self):
        for _ in range(10):
            self.proxy.cut()
            time.sleep(self.rng.uniform(0, 0.2))

    def hold_connections(self):
        self.outage(self.proxy.hold, self.proxy.release)

    def pause_server(self):
        self.outage(self.server.pause, self.server.resume)

    def kill_server(self):
        self.server.restart()

    def promote_standby(self):
        standby = self.stack.enter_context(Postgres(primary=self.server))
        self.server.set_synchronous(True)
        self.await_progress()
        self.server.kill()
        standby.promote()
        self.proxy.port, self.server = standby.port, standby

    def trouble(self):
        for fault in self.options.faults * self.options.rounds:
            for life in self.running:
                life.answered.wait(PATIENCE_SECONDS)
            self.await_progress()
            # The judge then does not expect these processes' tails to wake in time.
            self.frozen_lines += [f"frozen {life.name} at {time.monotonic_ns()} ." for life in self.running]
            getattr(self, fault)()
            ended = time.monotonic()
            self.await_progress()
            print(f"{fault}: appends resumed after {time.monotonic() - ended:.1f} s", flush=True)
            victim = self.rng.choice(self.running)
            victim.kill()
            self.kills += 1
            self.replace(victim)
        self.await_progress()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", help="lakestream")
    parser.add_argument("client", help="history_client")
    parser.add_argument("judge", help="lakestream-sim")
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=list(FAULTS))
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.set_defaults(processes=3, logs=6, pause_ms=40, appenders=2, readers=1, tailers=1, trimmers=1, window=16)
    options = parser.parse_args()
    print(f"seed {options.seed}", flush=True)
    with contextlib.ExitStack() as stack:
        Postgres.require()
        folder = tempfile.mkdtemp(prefix="lakestream-postgres-history-")
        loop = PostgresFaultLoop(options, folder, stack)
        stack.callback(loop.abandon)
        try:
            loop.run()
        except Failed as failure:
            print(f"FAILED: {failure}\nkept: {folder}")
            return 1
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
