"""The librdkafka clients of a chaos run. Each is a process that appends what it does and sees to a file of JSON lines.

A record's header `id` is CLIENT/NUMBER, or CLIENT/NUMBER/PART in the transaction CLIENT/NUMBER.
"""

import itertools
import json
import os
import random
import signal
import sys
import time

from testlib import wheels  # noqa: F401
from topics import MONEY, PARTITIONS, SHARE_GROUP, TOMBSTONE_SECONDS

from confluent_kafka import (
    OFFSET_BEGINNING,
    AcknowledgeType,
    Consumer,
    KafkaError,
    KafkaException,
    Producer,
    ShareConsumer,
    TopicPartition,
)

ACCOUNTS = 8
CALL_SECONDS = 5


def client_config(bootstrap, name, zone=None):
    return {
        "bootstrap.servers": bootstrap,
        "client.id": f"{name},lakestream_az={zone}" if zone else name,
        "log_level": 0,
        "socket.timeout.ms": 4000,
        "socket.connection.setup.timeout.ms": 4000,
        "reconnect.backoff.max.ms": 1000,
        "topic.metadata.refresh.interval.ms": 3000,
        "metadata.recovery.strategy": "none",
    }


def reader(config, isolation="read_committed", group="unused"):
    own = {"group.id": group, "enable.auto.commit": False, "enable.partition.eof": True, "auto.offset.reset": "error"}
    return Consumer(config | own | {"isolation.level": isolation, "fetch.wait.max.ms": 300})


def row(message):
    """Offset, record ID, key and value."""
    key, value = message.key(), message.value()
    return [message.offset(), dict(message.headers())["id"].decode(), key and key.decode(), value and value.decode()]


def snapshot(config, topic):
    """A committed read of a topic from its start to the end offsets that it has now, or further.

    Returns None if it fails, or takes so long that it could miss a tombstone.
    """
    began, probe, consumer = time.monotonic(), reader(config, "read_uncommitted"), reader(config)
    try:
        partitions = range(PARTITIONS[topic])
        ranges = [probe.get_watermark_offsets(TopicPartition(topic, p), 5, cached=False) for p in partitions]
        consumer.assign([TopicPartition(topic, p, start) for p, (start, _) in enumerate(ranges)])
        rows, reached = [[] for _ in partitions], [None for _ in partitions]
        while None in reached:
            message = consumer.poll(0.2)
            if time.monotonic() > began + TOMBSTONE_SECONDS - 5:
                return None
            if message is None or message.partition() not in partitions or reached[message.partition()] is not None:
                continue
            p, error = message.partition(), message.error()
            if not error:
                rows[p].append(row(message))
            elif error.code() == KafkaError._PARTITION_EOF and message.offset() >= ranges[p][1]:
                reached[p] = message.offset()
            elif error.code() == KafkaError._AUTO_OFFSET_RESET:
                return None
        times = {"began": began, "t": time.monotonic()}
        return {"topic": topic, "ranges": ranges, "reached": reached, "rows": rows} | times
    except KafkaException:
        return None
    finally:
        probe.close()
        consumer.close()


class Client:
    def __init__(self, options):
        self.options, self.name, self.role = options, options["name"], options["role"]
        self.config = client_config(options["bootstrap"], self.role, options["zone"])
        self.chance = random.Random(f"{options['seed']} {self.name}")
        self.stopping = False
        self._history = os.open(options["history"], os.O_WRONLY | os.O_APPEND)
        signal.signal(signal.SIGTERM, lambda *_: setattr(self, "stopping", True))

    def log(self, op, **fields):
        event = {"op": op, "by": self.name, "t": time.monotonic(), **fields}
        os.write(self._history, json.dumps(event).encode() + b"\n")

    def producer(self, settings):
        return Producer(self.config | settings | {"compression.type": self.chance.choice(["none", "lz4", "zstd"])})

    def send(self, producer, topic, record, partition=None, key=None, fields=()):
        """`fields` of None makes a tombstone."""

        def delivered(error, message):
            if error:
                self.log("fail", id=record, error=error.name())
            else:
                self.log("ack", id=record, offset=message.offset())

        if partition is None:
            partition = self.chance.randrange(PARTITIONS[topic])
        value = None if fields is None else json.dumps({"id": record, **dict(fields)})
        self.log("send", id=record, topic=topic, p=partition, key=key, value=value)
        producer.produce(topic, value, key, partition, on_delivery=delivered, headers={"id": record})


class Idempotent(Client):
    def run(self):
        producer, numbers = self.producer({"enable.idempotence": True, "linger.ms": 60}), itertools.count()
        while not self.stopping:
            for topic, n in zip(("events", "events", "expiring"), numbers):
                # A new field now and then changes the table's schema.
                self.send(producer, topic, f"{self.name}/{n}", fields={"n": n, f"f{n // 100}": n / 2})
            producer.poll(0)
            time.sleep(0.5)
        self.log("flushed", left=producer.flush(120))


class Filler(Client):
    """Appends as many records to each partition as the option `counts` says."""

    def run(self):
        producer, numbers = self.producer({"enable.idempotence": True, "linger.ms": 60}), itertools.count()
        for topic, partition, count in self.options["counts"]:
            for n in itertools.islice(numbers, count):
                self.send(producer, topic, f"{self.name}/{n}", partition, key=f"filler-{partition}")
        self.log("flushed", left=producer.flush(120))


class Transactional(Client):
    def retry(self, call, *arguments):
        while True:
            # librdkafka can hang beyond the timeout when a coordinator leaves (its issue 5511). The alarm ends it.
            signal.alarm(2 * CALL_SECONDS)
            try:
                return call(*arguments, CALL_SECONDS)
            except KafkaException as failure:
                self.log("error", call=call.__name__, error=failure.args[0].name(), text=failure.args[0].str())
                if not failure.args[0].retriable():
                    raise
            finally:
                signal.alarm(0)

    def start(self):
        producer = self.producer({"transactional.id": self.role, "transaction.timeout.ms": 10_000, "linger.ms": 5})
        self.log("init")
        self.retry(producer.init_transactions)
        self.log("initialized")
        return producer

    def transact(self, producer, txn, body, *arguments):
        """Returns whether it committed. A fatal error ends the process."""
        producer.begin_transaction()
        try:
            body(producer, txn, *arguments)
            if self.chance.random() < 0.25:
                # Some aborts meet batches in flight.
                producer.flush(self.chance.choice([0, 0.02, 5]))
            else:
                self.log("commit", txn=txn)
                self.retry(producer.commit_transaction)
                self.log("committed", txn=txn)
                return True
        except KafkaException as failure:
            error = failure.args[0]
            if error.fatal() or not (error.txn_requires_abort() or error.code() == KafkaError._STATE):
                raise
        self.retry(producer.abort_transaction)
        self.log("aborted", txn=txn)
        return False


class Teller(Transactional):
    """Moves money between its own accounts, whose balances it recovers from the compacted topic."""

    def recover(self):
        while not (seen := snapshot(self.config, "accounts")):
            self.log("idle")
            time.sleep(0.5)
        self.log("snapshot", **seen)
        latest = {key: value for rows in seen["rows"] for _, _, key, value in rows if key.startswith(self.role)}
        return {key: json.loads(value) for key, value in latest.items() if value}

    def transfer(self, accounts):
        """Returns the new balances. None closes an account."""
        if not accounts:
            return {f"{self.role}-0": MONEY}
        source = self.chance.choice(sorted(accounts))
        target = self.chance.choice([key for n in range(ACCOUNTS) if (key := f"{self.role}-{n}") != source])
        available = accounts[source]["balance"]
        amount = available if self.chance.random() < 0.25 else self.chance.randint(0, available)
        return {source: available - amount or None, target: accounts.get(target, {"balance": 0})["balance"] + amount}

    def post(self, producer, txn, changes):
        self.send(producer, "events", f"{txn}/journal")
        for key, fields in changes.items():
            partition = int(key.split("-")[1]) % PARTITIONS["accounts"]
            self.send(producer, "accounts", f"{txn}/{key}", partition, key, fields)
            time.sleep(self.chance.choice([0, 0, 0.02, 0.3]))
        self.send(producer, "expiring", f"{txn}/receipt")

    def run(self):
        producer = self.start()
        accounts = self.recover()
        for n in itertools.count():
            txn = f"{self.name}/{n}"
            balances = self.transfer(accounts).items()
            changes = {key: None if money is None else {"balance": money, "txn": txn} for key, money in balances}
            self.log("begin", txn=txn, read={key: accounts.get(key, {}).get("txn") for key in changes})
            if self.transact(producer, txn, self.post, changes):
                accounts = {key: fields for key, fields in (accounts | changes).items() if fields}
            if self.stopping:
                return
            time.sleep(0.3)


class Copier(Transactional):
    """Copies `events` to `copies`, with its offsets in the transaction. Copier.java is in the same group."""

    def copy(self, producer, txn, batch, group):
        for message in batch:
            p = message.partition()
            self.send(producer, "copies", f"{txn}/{p}.{message.offset()}", p, fields={"of": row(message)[1]})
        last = {message.partition(): message.offset() for message in batch}
        positions = [TopicPartition("events", p, offset + 1) for p, offset in last.items()]
        self.retry(producer.send_offsets_to_transaction, positions, group)

    def run(self):
        producer, batch = self.start(), []
        settings = {"group.id": "copiers", "group.protocol": self.options["protocol"], "enable.auto.commit": False}
        if self.options["protocol"] == "classic":
            settings |= {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000}
        consumer = Consumer(self.config | settings | {"auto.offset.reset": "earliest", "fetch.wait.max.ms": 300})

        def forget(_, partitions):
            batch[:] = [message for message in batch if message.partition() not in {p.partition for p in partitions}]

        consumer.subscribe(["events"], on_revoke=forget, on_lost=forget)
        for n in itertools.count():
            batch.clear()
            until = time.monotonic() + 0.5
            while time.monotonic() < until and len(batch) < 400:
                message = consumer.poll(0.1)
                if message is not None and message.error():
                    self.log("error", call="poll", error=message.error().name(), text=message.error().str())
                elif message is not None:
                    batch.append(message)
            if not batch:
                self.log("idle")
                continue
            txn = f"{self.name}/{n}"
            self.log("begin", txn=txn)
            if not self.transact(producer, txn, self.copy, batch, consumer.consumer_group_metadata()):
                for p, offset in {message.partition(): message.offset() for message in reversed(batch)}.items():
                    consumer.seek(TopicPartition("events", p, offset))


class Tail(Client):
    """Follows every partition. With the option `rack`, it fetches from that zone's gateway."""

    def run(self):
        consumer = reader(self.config | {"client.rack": self.options.get("rack", "")})
        consumer.assign([TopicPartition(topic, p, 0) for topic, count in PARTITIONS.items() for p in range(count)])
        self.log("tailing")
        while True:
            message = consumer.poll(1)
            if message is None:
                continue
            topic, p, error = message.topic(), message.partition(), message.error()
            if not error:
                self.log("read", topic=topic, p=p, row=row(message))
            elif error.code() == KafkaError._AUTO_OFFSET_RESET:
                self.log("out_of_range", topic=topic, p=p, text=error.str())
                consumer.incremental_unassign([TopicPartition(topic, p)])
                consumer.incremental_assign([TopicPartition(topic, p, OFFSET_BEGINNING)])
            elif error.code() != KafkaError._PARTITION_EOF:
                self.log("error", call="poll", error=error.name(), text=error.str())


class Worker(Client):
    """Takes `events` from a share group. It releases some first attempts, and accepts the rest."""

    def work(self, consumer):
        # The client fetches only within a poll, so the request for these records is not older than this.
        asked = time.monotonic()
        while not (messages := consumer.poll(1)):
            pass
        accepted = []
        for message in messages:
            if message.error():
                raise KafkaException(message.error())
            self.log("delivered", p=message.partition(), row=row(message), asked=asked)
            release = message.delivery_count() == 1 and self.chance.random() < 0.1
            consumer.acknowledge(message, AcknowledgeType.RELEASE if release else AcknowledgeType.ACCEPT)
            accepted += [] if release else [message]
        confirmed = {at.partition for at, error in consumer.commit_sync(CALL_SECONDS).items() if error is None}
        self.log("accepted", ids=[row(message)[1] for message in accepted if message.partition() in confirmed])

    def run(self):
        settings = {"group.id": SHARE_GROUP, "share.acknowledgement.mode": "explicit", "fetch.wait.max.ms": 300}
        while True:
            with ShareConsumer(self.config | settings) as consumer:
                consumer.subscribe(["events"])
                try:
                    while True:
                        self.work(consumer)
                except KafkaException as failure:
                    self.log("error", call="poll", error=failure.args[0].name(), text=failure.args[0].str())


class Replayer(Client):
    """Reads whole topics again and again, from changing zones."""

    def run(self):
        for topic in itertools.cycle(["accounts", "events", "accounts", "expiring"]):
            time.sleep(3)
            config = client_config(self.options["bootstrap"], self.role, self.chance.choice([None, *"abc"]))
            if seen := snapshot(config, topic):
                self.log("snapshot", **seen)


def main():
    options = json.loads(sys.argv[1])
    kinds = {kind.__name__.lower(): kind for kind in (Idempotent, Filler, Teller, Copier, Tail, Worker, Replayer)}
    client = kinds[options["role"].rstrip("0123456789")](options)
    try:
        client.run()
    except (KafkaException, SystemError) as failure:
        # The binding raises SystemError when a fatal error arrives during another call's callbacks.
        cause = (failure.__cause__ or failure).args[0]
        client.log("fatal", error=cause.name() if isinstance(cause, KafkaError) else "other", text=str(cause))
    # Destroying a producer can block for as long as its brokers are away.
    os._exit(0)


if __name__ == "__main__":
    main()
