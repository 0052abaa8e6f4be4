"""Transactions move amounts between accounts while three gateways in three zones are killed and paused."""

import collections
import faulthandler
import itertools
import json
import queue
import random
import threading
import time
import unittest

from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.launcher import GatewayTest
from testlib.servers.oxia_server import Oxia
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_server import Minio

import confluent_kafka

ACCOUNTS, POSTINGS, TIMEOUT = 6, 3, 120
CLIENT = {"log_level": 0, "reconnect.backoff.max.ms": 200, "socket.timeout.ms": 8000}


def retried(call):
    while True:
        try:
            return call()
        except confluent_kafka.KafkaException as error:
            if not error.args[0].retriable():
                raise


class _ClientHangError(Exception):
    pass


def bounded(call, seconds):
    """For a call that can ignore its own timeout."""
    outcome = queue.SimpleQueue()

    def run():
        try:
            outcome.put(call())
        except confluent_kafka.KafkaException as error:
            outcome.put(error)

    threading.Thread(target=run, daemon=True).start()
    try:
        error = outcome.get(timeout=seconds)
    except queue.Empty:
        raise _ClientHangError from None
    if error:
        raise error


class _Teller(threading.Thread):
    """One transactional ID. Each instance names the next zone, and ends by abandoning a transaction or by an error."""

    def __init__(self, name, servers, stopping):
        super().__init__(name=name, daemon=True)
        self.servers, self.stopping, self.chance = servers, stopping, random.Random(name)
        self.outcomes = []  # by transfer: "aborted", "unknown" or "committed"
        self.resumed = []  # the number of transfers so far, and the group's offset
        self.errors, self.in_transaction = [], False
        self.start()

    def run(self):
        settings = CLIENT | {"bootstrap.servers": self.servers}
        self.group = confluent_kafka.Consumer(settings | {"group.id": self.name, "enable.auto.commit": False})
        for zone in itertools.cycle(self.chance.sample(["a", "b", "c", "none"], 4)):
            own = {"transactional.id": self.name, "client.id": f"lakestream_az={zone}", "linger.ms": 0}
            producer = confluent_kafka.Producer(settings | own | {"transaction.timeout.ms": 120_000})
            try:
                retried(lambda producer=producer: producer.init_transactions(10))
                (stored,) = self.group.committed([confluent_kafka.TopicPartition("accounts", 0)], TIMEOUT)
                if stored.error:
                    raise confluent_kafka.KafkaException(stored.error)
                self.resumed.append((len(self.outcomes), max(stored.offset, -1)))
                if self.stopping.is_set():
                    return self.group.close()
                while not self.stopping.is_set() and self.transfer(producer):
                    pass
            except confluent_kafka.KafkaException as error:
                self.errors.append(error.args[0].name())
            except _ClientHangError:
                self.errors.append("librdkafka hung")

    def transfer(self, producer):
        number, amount = len(self.outcomes), self.chance.randrange(1, 100)
        self.outcomes.append("aborted")
        producer.begin_transaction()
        for account, change in zip(self.chance.sample(range(ACCOUNTS), POSTINGS), (-2 * amount, amount, amount)):
            producer.produce("accounts", json.dumps([self.name, number, change]), partition=account)
        self.in_transaction = True
        position = [confluent_kafka.TopicPartition("accounts", 0, number)]
        group = self.group.consumer_group_metadata()
        # librdkafka can hang here when the group's coordinator leaves the cluster (its issue 5511).
        retried(lambda: bounded(lambda: producer.send_offsets_to_transaction(position, group, 10), 15))
        producer.flush(TIMEOUT)
        time.sleep(self.chance.uniform(0, 0.2))
        ending = self.chance.choices(["commit", "abort", "abandon"], [15, 4, 1])[0]
        if ending == "commit":
            self.outcomes[number] = "unknown"
            retried(lambda: producer.commit_transaction(10))
            self.outcomes[number] = "committed"
        elif ending == "abort":
            retried(lambda: producer.abort_transaction(10))
        self.in_transaction = False
        return ending != "abandon"


class TransfersTestCase(GatewayTest):
    def start(self, metadata, minio=None):
        root = minio.url if minio else lambda name: f"file://{self.tmp}/{name}"
        configuration = self.tmp / "lake.toml"
        configuration.write_text(f'metadata = "{metadata}"\nwal = "{root("wal")}"\ncompacted = "{root("compacted")}"\n')
        options = {"deployment": configuration, "env": minio.environment() if minio else None}
        settings = {"broker.session.timeout.ms": 4000}
        self.gateways = [self.gateway(settings=settings | {"broker.rack": zone}, **options) for zone in "abc"]
        for gateway in self.gateways:
            self.addCleanup(gateway.kill)
        p.await_cluster(self.gateways)
        with wire.Connection(self.gateways[0].address) as connection:
            p.create_topic(connection, "accounts", ACCOUNTS)
        self.servers = ",".join(gateway.address for gateway in self.gateways)
        self.stopping = threading.Event()
        self.addCleanup(self.stopping.set)
        self.tellers = [_Teller(f"teller-{i}", self.servers, self.stopping) for i in range(3)]
        self.auditor, self.audited = self.consumer(), []
        self.await_progress()

    def consumer(self):
        settings = CLIENT | {"bootstrap.servers": self.servers, "group.id": "unused", "enable.auto.commit": False}
        consumer = confluent_kafka.Consumer(settings | {"isolation.level": "read_committed"})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition("accounts", i, 0) for i in range(ACCOUNTS)])
        return consumer

    @staticmethod
    def poll(consumer, postings):
        records = [record for record in consumer.consume(1000, 0.05) if not record.error()]
        postings += [(record.partition(), record.offset(), *json.loads(record.value())) for record in records]

    def await_progress(self):
        begun = [len(teller.outcomes) for teller in self.tellers]

        def each_has_committed():
            self.poll(self.auditor, self.audited)
            return all("committed" in teller.outcomes[n + 2 :] for teller, n in zip(self.tellers, begun))

        try:
            wait_until(each_has_committed, TIMEOUT)
        except AssertionError as error:
            faulthandler.dump_traceback()
            details = [*(str(t.errors[-5:]) for t in self.tellers), *(g.log()[-1000:] for g in self.gateways)]
            raise AssertionError("\n".join([str(error), *details])) from None

    def inject(self, faults):
        chance, busy = random.Random(1), 0
        for gateway, fault in zip(itertools.cycle(self.gateways), faults):
            time.sleep(chance.uniform(0, 0.1))
            wait_until(lambda: any(teller.in_transaction for teller in self.tellers))
            gateway.kill() if fault == "kill" else gateway.pause()
            busy += any(teller.in_transaction for teller in self.tellers)
            self.await_progress()
            gateway.start() if fault == "kill" else gateway.resume()
            self.await_progress()
        self.assertGreaterEqual(busy, len(faults) * 3 // 4)

    def verify(self):
        self.stopping.set()
        for teller in self.tellers:
            teller.join(TIMEOUT)
            self.assertFalse(teller.is_alive())
        # A record that follows all transactions is delivered only if none hangs.
        closing = confluent_kafka.Producer(CLIENT | {"bootstrap.servers": self.servers, "enable.idempotence": True})
        for account in range(ACCOUNTS):
            closing.produce("accounts", json.dumps(["end", 0, 0]), partition=account)
        self.assertEqual(closing.flush(TIMEOUT), 0)
        postings = []
        for consumer, read in ((self.auditor, self.audited), (self.consumer(), postings)):
            wait_until(lambda c=consumer, r=read: self.poll(c, r) or sum(x[2] == "end" for x in r) == ACCOUNTS, TIMEOUT)
        self.assertEqual(sorted(self.audited), sorted(postings))

        self.assertEqual(sum(posting[4] for posting in postings), 0, "the accounts do not balance")
        visible = collections.Counter(posting[2:4] for posting in postings)
        allowed = {"aborted": [0], "unknown": [0, POSTINGS], "committed": [POSTINGS]}
        for teller in self.tellers:
            for number, outcome in enumerate(teller.outcomes):
                self.assertIn(visible[teller.name, number], allowed[outcome], (teller.name, number, outcome))
            for begun, offset in teller.resumed:
                self.assertEqual(offset, max((n for n in range(begun) if visible[teller.name, n]), default=-1))
        outcomes = collections.Counter(outcome for teller in self.tellers for outcome in teller.outcomes)
        errors = collections.Counter(error for teller in self.tellers for error in teller.errors)
        print(dict(outcomes), sum(len(teller.resumed) for teller in self.tellers), "instances; errors:", dict(errors))
        self.assertEqual(json.loads(self.gateways[0].run("fsck", "--json").stdout)["damage"], 0)


class TransfersOnPostgres(TransfersTestCase):
    def test_a_kill(self):
        self.start(self.enterContext(Postgres()).new_url())
        self.inject(["kill"])
        self.verify()


class TransfersOnPostgresDeep(TransfersTestCase):
    def test_kills_and_pauses(self):
        self.start(self.enterContext(Postgres()).new_url(), self.enterContext(Minio()))
        self.inject(["kill", "kill", "kill", "pause"] * 2)
        self.verify()


class TransfersOnOxiaDeep(TransfersTestCase):
    def test_kills_and_pauses(self):
        self.start(self.enterContext(Oxia(shards=3)).url, self.enterContext(Minio()))
        self.inject(["kill", "kill", "kill", "pause"] * 2)
        self.verify()


if __name__ == "__main__":
    unittest.main()
