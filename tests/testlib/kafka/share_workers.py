"""Workers that keep a queue busy while gateways come and go, and the rules that their deliveries must satisfy."""

import collections
import contextlib
import random
import threading
import time

from testlib.common import wait_until
from testlib.kafka import producing, wire
from testlib.kafka import share_members as sm
from testlib.kafka.accounts import error_codes


class Interrupted(Exception):
    """A response with an error code. The worker starts again, as a client does."""


def checked(response):
    if error_codes(response):
        raise Interrupted(response)
    return response


class Workers(contextlib.ExitStack):
    """One producer, and a consumer for each client ID. Consumers release some records, and accept all others."""

    def __init__(self, gateways, group, topic, client_ids=("a", "b", "c")):
        super().__init__()
        self.gateways, self.group, self.topic = gateways, group, topic
        self.produced, self.confirmed, self.deliveries, self.failures = {}, {}, [], []
        self._producing, self._consuming = threading.Event(), threading.Event()
        self._producer = self._spawn(self._producing, self._produce, "producer")
        for client_id in client_ids:
            self._spawn(self._consuming, self._consume, client_id)

    def _spawn(self, running, job, client_id):
        def run():
            chance = random.Random(client_id)
            while running.is_set():
                try:
                    with contextlib.ExitStack() as stack:
                        job(
                            lambda address: stack.enter_context(
                                wire.Connection(address, client_id=client_id, timeout=10)
                            ),
                            chance,
                        )
                except (OSError, Interrupted):
                    time.sleep(0.05)
                except Exception as failure:
                    self.failures.append(failure)
                    return

        running.set()
        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        self.callback(thread.join, 60)
        self.callback(running.clear)
        return thread

    def _leaders(self, bootstrap):
        """Returns the topic's ID, and the partitions at each address."""
        response = checked(bootstrap.call("Metadata", 12, topics=[{"name": self.topic}]))
        addresses = {broker.node_id: f"{broker.host}:{broker.port}" for broker in response.brokers}
        leaders = collections.defaultdict(list)
        for partition in response.topics[0].partitions:
            leaders[addresses[partition.leader_id]].append(partition.partition_index)
        return response.topics[0].topic_id, leaders

    def _produce(self, connect, chance):
        _, leaders = self._leaders(connect(chance.choice(self.gateways).address))
        connections = {connect(address): partitions for address, partitions in leaders.items()}
        while self._producing.is_set():
            for connection, partitions in connections.items():
                index, values = chance.choice(partitions), [chance.randbytes(8) for _ in range(chance.randint(1, 5))]
                result = checked(producing.produce(connection, self.topic, wire.batch(values), index))
                self.produced |= {(index, result.base_offset + i): value for i, value in enumerate(values)}
            time.sleep(0.02)

    def _consume(self, connect, chance):
        bootstrap = connect(chance.choice(self.gateways).address)
        found = checked(bootstrap.call("FindCoordinator", 3, key=self.group))
        join = {"group_id": self.group, "member_id": bootstrap.client_id, "subscribed_topic_names": [self.topic]}
        coordinator = connect(f"{found.host}:{found.port}")
        # It fetches from every partition, whatever its assignment, so that the workers compete.
        topic_id, leaders = self._leaders(bootstrap)
        sessions = [
            sm.Member(connect(at), self.group, self.topic, topic_id, partitions=own) for at, own in leaders.items()
        ]
        while self._consuming.is_set():
            checked(coordinator.call("ShareGroupHeartbeat", 1, **join))
            for session in sessions:
                session.id = bootstrap.client_id
                self._work(session, chance)

    def _work(self, session, chance):
        asked = time.monotonic()
        response = session.fetch(max_wait_ms=30, max_records=4, share_acquire_mode=chance.randrange(2))
        acknowledgements = collections.defaultdict(list)
        for index, partition in sm.partitions_of(response).items():
            for offset, count in sm.acquired(partition).items():
                self.deliveries.append(((index, offset), session.values[index, offset], asked))
                kind = sm.RELEASE if count == 1 and chance.random() < 0.2 else sm.ACCEPT
                acknowledgements[index].append((offset, offset, kind))
        if acknowledgements:
            session.send("ShareAcknowledge", acknowledgements)
            for index, result in sm.partitions_of(session.receive()).items():
                for offset, _, kind in acknowledgements[index]:
                    if kind == sm.ACCEPT and result.error_code == 0:
                        self.confirmed.setdefault((index, offset), time.monotonic())
        checked(response)

    def await_progress(self, records=40):
        """Waits until that many records that are yet to be produced have been accepted."""
        earlier = set(self.produced)
        wait_until(lambda: self.failures or len((set(self.produced) - earlier) & set(self.confirmed)) >= records, 90)
        assert not self.failures, self.failures

    def finish(self, admin):
        """Stops producing, waits until the queue is empty, and checks every delivery."""
        self._producing.clear()
        self._producer.join(60)

        def empty():
            found = admin.call("FindCoordinator", 3, key=self.group)
            with contextlib.suppress(OSError), sm.Admin(f"{found.host}:{found.port}") as coordinator:
                return {p.lag for topic in coordinator.share_offsets(self.group).topics for p in topic.partitions} == {
                    0
                }
            return False

        wait_until(lambda: self.failures or empty(), 90)
        self.close()
        assert not self.failures, self.failures
        missing = self.produced.items() - {(record, value) for record, value, _ in self.deliveries}
        assert not missing, f"never delivered: {sorted(missing)[:10]}"
        again = [record for record, _, asked in self.deliveries if asked > self.confirmed.get(record, asked)]
        assert not again, f"delivered after a confirmed acknowledgement: {again[:10]}"
