"""A producer that keeps writing while a test disturbs the gateways."""

import collections
import threading
import time

from testlib import wheels  # noqa: F401
from testlib.common import wait_until

import confluent_kafka


class Load:
    """Produces 0, 1, 2, ... round-robin with librdkafka, and always keeps batches in flight."""

    def __init__(self, servers, partitions, **settings):
        settings |= {"bootstrap.servers": servers, "enable.idempotence": True, "linger.ms": 0, "batch.num.messages": 5}
        settings |= {"reconnect.backoff.max.ms": 200, "log_level": 0}
        self.producer = confluent_kafka.Producer(settings)
        self.partitions, self.sent, self.errors = partitions, 0, []
        self.acknowledged = collections.defaultdict(list)
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _delivered(self, error, message):
        if error:
            self.errors.append(error)
        self.acknowledged[message.partition()].append((message.offset(), message.value()))

    def _run(self):
        while not self._stopping.is_set():
            while len(self.producer) < 200:
                self.producer.produce(
                    "t", b"%d" % self.sent, partition=self.sent % self.partitions, on_delivery=self._delivered
                )
                self.sent += 1
            self.producer.poll(0.01)
        if self.producer.flush(120):
            self.errors.append("records are still undelivered")

    def await_progress(self):
        """Returns the seconds until every partition has acknowledged a record that is sent from now on."""
        start, count = time.monotonic(), self.sent // self.partitions + 1
        wait_until(lambda: all(len(self.acknowledged[i]) > count for i in range(self.partitions)))
        return time.monotonic() - start

    def finish(self):
        self._stopping.set()
        self._thread.join()
