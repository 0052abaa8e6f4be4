"""The faults of a chaos run, and which seed gets which.

A round injects one fault into a server, one into the network and one into a client, all at about the same time. Seeds
take consecutive slices of the three lists, so any ten consecutive seeds cover every fault twice.
"""

import functools
import itertools
import os
import signal
import time

from testlib.common import wait_until
from topics import GRACE_SECONDS
from workload import COPIERS, TELLERS

ROUNDS = 3
# Every fifth seed runs on a folder.
FOLDER_EVERY = 5
# Longer than the timeouts of the clients and of the gateways' store requests.
GIVEN_UP_SECONDS = 7
# Long enough for a gateway to give up its partitions.
CUT_OFF_SECONDS = 30
SLOW_LINK_BYTES_PER_SECOND = 20_000
SLOW_DOWN = b"HTTP/1.1 503 Slow Down\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"


class Injector:
    """Each method injects one fault into gateway `i`, or into what it names, and repairs it."""

    def __init__(self, deployment, workload, chance):
        self.deployment, self.workload, self.chance = deployment, workload, chance
        self.i = chance.randrange(len(deployment.gateways))
        self.seconds = chance.choice([2, 4, 7])

    def _restart(self, gateways, drain=False):
        for i in gateways:
            self.deployment.stop_gateway(i, drain)
        time.sleep(self.chance.uniform(0, 4))
        for i in gateways:
            self.deployment.start_gateway(i)

    def _pause(self, process, seconds):
        process.pause()
        try:
            time.sleep(seconds)
        finally:
            process.resume()

    def kill(self):
        self._restart([self.i])

    def kill_all(self):
        self._restart(range(len(self.deployment.gateways)))

    def drain(self):
        self._restart([self.i], drain=True)

    def pause(self):
        self._pause(self.deployment.gateways[self.i], self.seconds)

    def long_pause(self):
        self._pause(self.deployment.gateways[self.i], GRACE_SECONDS + 3)

    def postgres_pause(self):
        self._pause(self.deployment.postgres, self.seconds)

    def postgres_kill(self):
        self.deployment.postgres.restart()

    def postgres_restart(self):
        server = self.deployment.postgres
        os.kill(server.pids()[0], signal.SIGINT)
        wait_until(lambda: time.sleep(0.2) or not server.pids(), 120, "PostgreSQL did not shut down")
        server.restart()

    def postgres_failover(self):
        self.deployment.fail_over()

    def s3_pause(self):
        self._pause(self.deployment.minio, self.seconds)

    def s3_kill(self):
        self.deployment.minio.restart()

    def hold(self, route, seconds=None):
        """Nothing passes, on old or new connections."""
        proxy = self.deployment.proxies[self.i][route]
        proxy.hold()
        time.sleep(seconds or self.seconds)
        proxy.release()

    def late(self, route):
        """Requests arrive after their sender has given up and repeated them on a new connection."""
        proxy = self.deployment.proxies[self.i][route]
        proxy.hold_open_connections(requests=True)
        time.sleep(GIVEN_UP_SECONDS)
        proxy.release()

    def deaf(self, route):
        """Requests are executed, and their responses are lost."""
        proxy = self.deployment.proxies[self.i][route]
        proxy.hold_open_connections(requests=False)
        time.sleep(self.seconds)
        proxy.cut()
        proxy.release()

    def slow_s3(self):
        """After an outage, the backlog meets a slow link."""
        proxy = self.deployment.proxies[self.i]["s3"]
        proxy.bytes_per_second = SLOW_LINK_BYTES_PER_SECOND
        self.hold("s3")
        time.sleep(2 * GIVEN_UP_SECONDS)
        proxy.bytes_per_second = 0

    def throttled_s3(self):
        proxy = self.deployment.proxies[self.i]["s3"]
        proxy.refusal = SLOW_DOWN
        time.sleep(2 * self.seconds)
        proxy.refusal = b""

    def take_over(self, number):
        """Resumes a transactional ID elsewhere, while its holder is dead, frozen or still running."""
        old = self.workload.replace(self.chance.choice(TELLERS + COPIERS), number)
        time.sleep(self.seconds)
        for process in old:
            process.send_signal(signal.SIGCONT)


SERVER = {
    "kill": Injector.kill,
    "postgres-pause": Injector.postgres_pause,
    "drain": Injector.drain,
    "postgres-failover": Injector.postgres_failover,
    "pause": Injector.pause,
    "s3-kill": Injector.s3_kill,
    "postgres-kill": Injector.postgres_kill,
    "kill-all": Injector.kill_all,
    "s3-pause": Injector.s3_pause,
    "long-pause": Injector.long_pause,
    "postgres-restart": Injector.postgres_restart,
}
NETWORK = {
    f"{manner.__name__}-{route}": functools.partial(manner, route=route)
    for manner in (Injector.deaf, Injector.late, Injector.hold)
    for route in ("postgres", "kafka", "s3")
} | {
    "cut-off-s3": functools.partial(Injector.hold, route="s3", seconds=CUT_OFF_SECONDS),
    "slow-s3": Injector.slow_s3,
    "throttled-s3": Injector.throttled_s3,
}
CLIENT = {
    "client-killed": functools.partial(Injector.take_over, number=signal.SIGKILL),
    "client-frozen": functools.partial(Injector.take_over, number=signal.SIGSTOP),
    "client-doubled": functools.partial(Injector.take_over, number=None),
}
FAULTS = SERVER | NETWORK | CLIENT
ON_A_FOLDER = {"kill", "drain", "pause", "deaf-kafka", "late-kafka", "hold-kafka", *CLIENT}


def plan(seed, rounds=ROUNDS, allowed=None, bucket=False):
    """Returns whether the seed runs on a folder, and the faults of each round."""
    allowed = {name for name in (FAULTS if allowed is None else allowed) if not (bucket and "postgres" in name)}
    only_for_clusters = allowed & FAULTS.keys() and not allowed & ON_A_FOLDER
    folder = seed % FOLDER_EVERY == 0 and not only_for_clusters and not bucket
    # Its position among the seeds of its kind of deployment.
    position = seed // FOLDER_EVERY if folder else seed - seed // FOLDER_EVERY - 1
    lanes = []
    for number, lane in enumerate((SERVER, NETWORK, CLIENT)):
        names = [name for name in lane if name in allowed and (name in ON_A_FOLDER or not folder)]
        if names:
            # Lists of equal length would otherwise always be paired in the same way.
            first = position * rounds + (position * number if len(names) <= rounds else 0)
            lanes.append(itertools.islice(itertools.cycle(names), first % len(names), None))
    return folder, [[next(lane) for lane in lanes] for _ in range(rounds)]
