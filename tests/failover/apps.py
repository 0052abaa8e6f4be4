"""apps.py LIBRARY BOOTSTRAP NAME...: applications of confluent-kafka or kafka-python; see answers_test.py."""

import importlib
import itertools
import logging
import os
import sys
import threading
import time

LIBRARY, BOOTSTRAP, *NAMES = sys.argv[1:]


def say(*words):
    os.write(1, (" ".join(" ".join(map(str, words)).split()) + "\n").encode())


def values(name):
    for number in itertools.count():
        yield number, f"{name}:{number}".encode()
        time.sleep(1)


class Librdkafka:
    def __init__(self, name):
        self.name, self.library = name, importlib.import_module("confluent_kafka")
        self.common = {"bootstrap.servers": BOOTSTRAP, "client.id": name, "log_level": 3}

    def _consumer(self, more):
        return self.library.Consumer(self.common | {"group.id": self.name, "auto.offset.reset": "earliest"} | more)

    def _poll(self, consumer):
        while True:
            if (message := consumer.poll(1)) is None:
                continue
            if not message.error():
                say(self.name, "read", message.partition(), message.offset())
            elif message.error().fatal():
                raise self.library.KafkaException(message.error())

    def subscribe(self, more=None):
        consumer = self._consumer(more or {})
        consumer.subscribe(["in"])
        self._poll(consumer)

    def subscribe2(self):
        self.subscribe({"group.protocol": "consumer"})

    def assign(self):
        consumer = self._consumer({})
        consumer.assign([self.library.TopicPartition("in", each) for each in (0, 1)])
        self._poll(consumer)

    def produce(self):
        producer = self.library.Producer(self.common | {"enable.idempotence": LIBRARY != "plain"})
        for number, value in values(self.name):

            def delivered(error, _, number=number):
                say(self.name, *(("failed", number, error) if error else ("acked", number)))

            producer.produce("out", value, partition=0, on_delivery=delivered)
            producer.flush(0.5)

    def _retry(self, call, *arguments):
        while True:
            try:
                return call(*arguments)
            except self.library.KafkaException as error:
                if not error.args[0].retriable():
                    raise

    def transact(self):
        producer, consumer = self.library.Producer(self.common | {"transactional.id": self.name}), self._consumer({})
        group = consumer.consumer_group_metadata()
        consumer.close()
        self._retry(producer.init_transactions)
        for number, value in values(self.name):
            producer.begin_transaction()
            producer.produce("out", value, partition=0)
            self._retry(producer.send_offsets_to_transaction, [self.library.TopicPartition("in", 0, number)], group)
            self._retry(producer.commit_transaction)
            say(self.name, "acked", number)


class KafkaPython:
    def __init__(self, name):
        self.name, self.library = name, importlib.import_module("kafka")
        self.common = {"bootstrap_servers": BOOTSTRAP, "client_id": name}

    def _consumer(self):
        return self.library.KafkaConsumer(group_id=self.name, auto_offset_reset="earliest", **self.common)

    def _poll(self, consumer):
        while True:
            # Release 3 joins again if a join ends between two polls, which in this busy process can repeat for good.
            for record in itertools.chain(*consumer.poll(60_000).values()):
                say(self.name, "read", record.partition, record.offset)

    def subscribe(self):
        consumer = self._consumer()
        consumer.subscribe(["in"])
        self._poll(consumer)

    def assign(self):
        consumer = self._consumer()
        consumer.assign([self.library.TopicPartition("in", each) for each in (0, 1)])
        self._poll(consumer)

    def produce(self):
        producer = self.library.KafkaProducer(**self.common)
        for number, value in values(self.name):
            future = producer.send("out", value, partition=0)
            future.add_callback(lambda _, number=number: say(self.name, "acked", number))
            future.add_errback(lambda error, number=number: say(self.name, "failed", number, repr(error)))


def run(name):
    try:
        getattr((KafkaPython if LIBRARY == "python" else Librdkafka)(name), name.partition("-")[0])()
    except Exception as error:
        say(name, "fatal", repr(error))


def main():
    logging.basicConfig(level=logging.ERROR)
    for name in NAMES:
        threading.Thread(target=run, args=[name], daemon=True).start()
        time.sleep(0.05)
    sys.stdin.read()
    os._exit(0)


if __name__ == "__main__":
    main()
