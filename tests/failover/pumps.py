"""Keeps a producer and a consumer of each client library running, with default settings and idempotence.

A pump gets the bootstrap addresses, a topic, a client ID or "", and "pattern" or "name". Its group is named after the
topic. For the input line "TAG COUNT" it writes TAG to the first COUNT partitions, and prints "acked PARTITION TAG" or
"failed PARTITION TAG WHY". Its consumer prints "read PARTITION TAG OFFSET". For "groups" it prints "groups COUNT".
Java's consumer prints "lost" when it loses its partitions without a chance to commit.
"""

import collections
import contextlib
import itertools
import subprocess
import sys
import threading
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
from testlib.common import CACHE, wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.kafka.group_members import committed
from testlib.servers.apache_kafka import QUICK_JVM

LIBRDKAFKA = [f"librdkafka-{release}" for release in ("2.2.0", "2.3.0", "2.4.0", "2.6.1", "2.8.0", "2.16.2")]
JAVA = [f"java-{release}" for release in ("2.8.2", "3.9.1", "4.4.0")]
ALL = [*LIBRDKAFKA, *JAVA, "franz-go", "sarama", "python-2.0.2", "python-3.0.13"]
MAIN = ["librdkafka-2.6.1", "librdkafka-2.16.2", "java-3.9.1", "java-4.4.0", "franz-go"]
# They have no idempotence by default, and give up on a record after a few attempts.
MAY_FAIL = ("sarama", "python-2.0.2")
# librdkafka without idempotence, which is its default.
PLAIN = ["plain-2.6.1", "plain-2.16.2"]
PATIENCE = 150
LOST = "lost"


def launch(name, program="pump"):
    """Returns the command and its environment. The other program is "apps"."""
    library, _, release = name.partition("-")
    folders = {"librdkafka": "confluent-kafka", "python": "kafka-python", "java": "kafka-java"}
    folder = folders.get("librdkafka" if library == "plain" else library)
    home = CACHE / (f"{folder}-{release}" if folder else "go-pump")
    if not home.is_dir():
        sys.exit(f"{home.name} is not installed; run: tools/setup.sh long")
    if library == "java":
        return ["java", *QUICK_JVM, "-cp", f"{home}/*", HERE / f"java/{program.title()}.java"], None
    if not folder:
        return [home / "bin/go-pump", program, library], None
    return [home / "bin/python", HERE / f"{program}.py", library], None


def committed_by(gateway, group):
    with wire.Connection(gateway.address) as connection:
        found = connection.call("FindCoordinator", 3, key=group, key_type=0)
    with wire.Connection(f"{found.host}:{found.port}") as connection:
        return committed(connection, group)


class Pump:
    def __init__(self, name, arguments, log):
        self.name, self.log, self.groups = name, log, None
        self.acked, self.read = collections.defaultdict(list), collections.defaultdict(list)
        self.failed, self.tags_read = [], []
        # For each partition, the highest tag that has been read and the highest that has been acknowledged.
        self.latest = collections.Counter()
        command, environment = launch(name)
        with log.open("w") as errors:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": errors}
            self.process = subprocess.Popen([*command, *arguments], env=environment, text=True, bufsize=1, **pipes)
        self._listener = threading.Thread(target=self._listen)
        self._listener.start()

    def _listen(self):
        for kind, *words in map(str.split, self.process.stdout):
            if kind == "groups":
                self.groups = int(words[0])
            elif kind == LOST:
                self.tags_read.append(LOST)
            elif kind == "failed":
                self.failed.append(" ".join(words))
            else:
                partition, tag = int(words[0]), int(words[1])
                (self.read if kind == "read" else self.acked)[partition].append(int(words[-1]))
                if kind == "read":
                    self.tags_read.append(tag)
                self.latest[kind, partition] = max(self.latest[kind, partition], tag)

    def tell(self, line):
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.write(line + "\n")

    def stuck(self, tag, partitions):
        return [key for key in itertools.product(("acked", "read"), range(partitions)) if self.latest[key] < tag]

    def close(self):
        self.process.kill()
        self._listener.join()
        with contextlib.suppress(BrokenPipeError), self.process:
            pass


class Pumps:
    """Each pump has a topic of its own, named after it, and writes to all partitions twice a second."""

    def __init__(self, test, names, gateways, client_id="", subscription="name", prepare=None):
        self.test, self.partitions, self.tag, self.pumps = test, 6, 0, []
        with wire.Connection(gateways[0].address) as connection:
            for name in names:
                p.create_topic(connection, name, self.partitions)
        if prepare:
            prepare(self)
        bootstrap = ",".join(gateway.address for gateway in gateways)
        for name in names:
            self.pumps.append(Pump(name, [bootstrap, name, client_id, subscription], test.tmp / f"{name}.log"))
            test.addCleanup(self.pumps[-1].close)
        self._stopped = threading.Event()
        self._feeder = threading.Thread(target=self._feed)
        self._feeder.start()
        test.addCleanup(self._stop_feeding)
        self.follow("start")

    def _feed(self):
        while not self._stopped.wait(0.5):
            self.tag += 1
            for pump in self.pumps:
                pump.tell(f"{self.tag} {self.partitions}")

    def _stop_feeding(self):
        self._stopped.set()
        self._feeder.join()

    def follow(self, event, action=None):
        """Runs the action, and waits until each client has written and read a later record on every partition.

        It prints how many seconds after the beginning of the action that was.
        """
        began = time.monotonic()
        if action:
            action()
        tag, seconds = self.tag + 1, {}

        def followed():
            for pump in self.pumps:
                if pump.name not in seconds and not pump.stuck(tag, self.partitions):
                    seconds[pump.name] = time.monotonic() - began
            return len(seconds) == len(self.pumps)

        with contextlib.suppress(AssertionError):
            wait_until(followed, PATIENCE)
        print(f"{event}:", ", ".join(f"{name} {value:.1f}" for name, value in sorted(seconds.items())), flush=True)
        stranded = [
            f"{pump.name}: {pump.stuck(tag, self.partitions)} {pump.failed[-1:]}\n{pump.log.read_text()[-1500:]}"
            for pump in self.pumps
            if pump.name not in seconds
        ]
        if stranded:
            self.test.fail(f"after {event}:\n" + "\n".join(stranded))

    def read_from(self, gateway):
        """Stops writing, and waits until each consumer has read a record that this gateway got from another client."""
        self._stop_feeding()
        self.tag += 1
        batches = dict.fromkeys(range(self.partitions), wire.batch([str(self.tag).encode()]))
        for pump in self.pumps:
            with wire.Connection(gateway.address) as connection:
                connection.call("Produce", 9, **p.request(pump.name, batches))
            wait_until(lambda pump=pump: all(pump.latest["read", index] == self.tag for index in batches), PATIENCE)

    def list_groups(self):
        for pump in self.pumps:
            pump.tell("groups")
        wait_until(lambda: all(each.groups is not None or each.process.poll() for each in self.pumps), PATIENCE)
        return {pump.name: pump.groups for pump in self.pumps}

    def judge(self, gateway, may_reread=False):
        """Stops writing, and compares the logs and the commits with what each client has seen."""
        self._stop_feeding()
        self.tag += 1
        for pump in self.pumps:
            pump.tell(f"{self.tag} {self.partitions}")
        for pump in self.pumps:
            with self.test.subTest(pump.name), wire.Connection(gateway.address) as connection:
                self._judge(pump, gateway, connection, may_reread)

    def _judge(self, pump, gateway, connection, may_reread):
        wait_until(lambda: not pump.stuck(self.tag, self.partitions), PATIENCE)
        ends = {}
        for partition in range(self.partitions):
            stored = [int(value) for value in p.values(connection, pump.name, partition)]
            ends[pump.name, partition] = len(stored)
            self.test.assertLessEqual(set(pump.acked[partition]), set(stored))
            if pump.name in PLAIN:
                stored = sorted(set(stored))  # a retry can repeat or reorder records
            if pump.name not in MAY_FAIL:
                self.test.assertEqual(stored, list(range(stored[0], self.tag + 1)), pump.failed[:3])
            read = pump.read[partition]
            self.test.assertEqual(sorted(set(read)) if may_reread else read, list(range(ends[pump.name, partition])))
        with contextlib.suppress(AssertionError):
            wait_until(lambda: committed_by(gateway, pump.name) == ends, 60)
        self.test.assertEqual(committed_by(gateway, pump.name), ends, pump.log.read_text()[-3000:])
