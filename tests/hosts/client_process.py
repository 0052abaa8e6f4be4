"""client_process.py LIBRARY FILE...: runs clients of confluent-kafka or kafka-python; workload.py has the protocol."""

import importlib
import itertools
import logging
import os
import sys
import threading
import time
from pathlib import Path

ABORT_EVERY = 8


def stopping():
    return os.path.exists("stop")


def await_tick():
    time.sleep(1 - time.monotonic() % 1)


class Client:
    def __init__(self, file):
        self.settings = dict(line.split("=", 1) for line in Path(file).read_text().splitlines())
        self.name, self.role, self.topic = (self.settings.pop(f"rig.{key}") for key in ("name", "role", "topic"))
        self.partitions = range(int(self.settings.pop("rig.partitions")))
        self.history = os.open(f"{self.name}.events", os.O_WRONLY | os.O_APPEND)
        self.numbers = itertools.count()

    def note(self, kind, partition=-1, offset=-1, value="-"):
        text = " ".join(str(value).split())
        os.write(self.history, f"{time.monotonic():.3f} {kind} {partition} {offset} {text}\n".encode())

    def values(self):
        """One each second, until the rig stops the producers."""
        while await_tick() or not stopping():
            yield f"{self.name}:{next(self.numbers)}"

    def run(self):
        """Starts over after a fatal error, as a supervisor would restart the application."""
        while True:
            try:
                getattr(self, self.role)()
                self.note("done")
                return
            except Exception as error:
                self.note("fatal", value=repr(error.__cause__ or error))
                time.sleep(1)


class Librdkafka(Client):
    # Freeing a fenced producer while others run has crashed the process.
    kept = []

    def __init__(self, file):
        super().__init__(file)
        self.library = importlib.import_module("confluent_kafka")

    def _producer(self):
        self.kept.append(self.library.Producer(self.settings))
        return self.kept[-1]

    def _delivered(self, error, message):
        if error:
            self.note("failed", message.partition(), value=f"{message.value().decode()} {error}")
        else:
            offset = message.offset()
            self.note("acked", message.partition(), -1 if offset is None else offset, message.value().decode())

    def _send(self, producer, value):
        self.note("sent", value=value)
        for partition in self.partitions:
            producer.produce(self.topic, value, partition=partition, on_delivery=self._delivered)

    def produce(self):
        producer = self._producer()
        for value in self.values():
            self._send(producer, value)
            producer.flush(0.8)
        producer.flush()

    def _retry(self, call):
        while True:
            try:
                return call()
            except self.library.KafkaException as error:
                if not error.args[0].retriable():
                    raise

    def transact(self):
        producer = self._producer()
        self._retry(producer.init_transactions)
        for count, value in enumerate(self.values(), 1):
            self.note("begin", value=value)
            producer.begin_transaction()
            try:
                self._send(producer, value)
                producer.flush()
                time.sleep(0.5)
                if count % ABORT_EVERY:
                    self.note("committing", value=value)
                    self._retry(producer.commit_transaction)
                    self.note("committed", value=value)
                    continue
            except self.library.KafkaException as error:
                if not error.args[0].txn_requires_abort():
                    raise
                self.note("error", value=error)
            self._retry(producer.abort_transaction)
            self.note("aborted", value=value)

    def _assigned(self, _, partitions):
        for each in partitions:
            self.note("assigned", each.partition)

    def _committed(self, error, partitions):
        for each in partitions:
            if not error and not each.error and each.offset >= 0:
                self.note("position", each.partition, each.offset)

    def _poll(self, consumer):
        while True:
            if (message := consumer.poll(1)) is None:
                continue
            if error := message.error():
                self.note("fatal" if error.fatal() else "error", value=error)
            else:
                self.note("read", message.partition(), message.offset(), message.value().decode())

    def consume(self):
        # It needs a group ID, but never uses it.
        consumer = self.library.Consumer(self.settings | {"group.id": self.name, "enable.auto.commit": False})
        start = self.library.OFFSET_BEGINNING
        consumer.assign([self.library.TopicPartition(self.topic, each, start) for each in self.partitions])
        self._poll(consumer)

    def subscribe(self):
        consumer = self.library.Consumer(self.settings | {"on_commit": self._committed})
        consumer.subscribe([self.topic], on_assign=self._assigned)
        self._poll(consumer)


class KafkaPython(Client):
    def __init__(self, file):
        super().__init__(file)
        self.library = importlib.import_module("kafka")
        self.settings = {k.replace(".", "_"): int(v) if v.isdigit() else v for k, v in self.settings.items()}
        self.settings["bootstrap_servers"] = self.settings["bootstrap_servers"].split(",")

    def produce(self):
        producer = self.library.KafkaProducer(**self.settings)
        for value in self.values():
            self.note("sent", value=value)
            for partition in self.partitions:
                self._send(producer, partition, value)
        producer.flush()

    def _send(self, producer, partition, value):
        def failed(error):
            self.note("failed", partition, value=f"{value} {error!r}")

        try:
            future = producer.send(self.topic, value.encode(), partition=partition)
        except self.library.errors.KafkaTimeoutError as error:
            failed(error)
        else:
            future.add_callback(lambda stored: self.note("acked", partition, stored.offset, value))
            future.add_errback(failed)

    def consume(self):
        consumer = self.library.KafkaConsumer(**self.settings)
        consumer.assign([self.library.TopicPartition(self.topic, each) for each in self.partitions])
        while True:
            try:
                for record in itertools.chain(*consumer.poll(1000).values()):
                    self.note("read", record.partition, record.offset, record.value.decode())
            except self.library.errors.KafkaConnectionError as error:  # release 3, while no broker is up
                self.note("error", value=repr(error))
                time.sleep(1)


def main():
    logging.basicConfig(format="%(asctime)s %(threadName)s %(message)s")
    kind = Librdkafka if sys.argv[1] == "librdkafka" else KafkaPython
    for client in [kind(file) for file in sys.argv[2:]]:
        threading.Thread(target=client.run, name=client.name).start()
    threading.Event().wait()


if __name__ == "__main__":
    main()
