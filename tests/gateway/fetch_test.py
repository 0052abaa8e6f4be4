"""Fetch: offsets, limits, long polls, sessions and zones."""

import os
import select
import subprocess
import threading
import unittest

from testlib.common import wait_until
from testlib.kafka import wire
from testlib.kafka.kafka_calls import EARLIEST, LATEST, ClientTestCase, offsets_of, partitions_of
from testlib.launcher import LAKESTREAM, kcat
from testlib.servers.oxia_server import Oxia

from kafka.record.legacy_records import LegacyRecordBatchBuilder

FOREVER = 600_000  # a test that waits this long times out first
WAITING = "lakestream_gateway_fetch_waiting"


class FetchTest(ClientTestCase):
    def setUp(self):
        super().setUp()
        self.server = self.gateway()
        self.client = self.connect(self.server)
        self.topic_id = self.client.create("t", 3).topic_id

    def parked(self, offsets, topic="t", **fields):
        """Returns a new connection once its fetch is waiting."""
        before = self.server.metrics()[WAITING]
        client = self.connect(self.server)
        client.send_fetch(topic, offsets, max_wait_ms=FOREVER, **fields)
        wait_until(lambda: self.server.metrics()[WAITING] > before)
        return client

    def test_every_version_returns_whole_batches_from_wal_and_parquet(self):
        values = [[b"a", b"b"], [os.urandom(5000)] * 3, [b"z" * 9000] * 2]
        for batch, compression in zip(values, (None, None, "zstd"), strict=True):
            self.client.produce("t", batch, compression=compression)
        for _ in ("WAL", "Parquet"):
            client = self.connect(self.gateway())
            for version in range(4, 19):
                topic = self.topic_id if version >= 13 else "t"
                found = client.fetch(topic, 3, version=version)
                self.assertEqual((found.error_code, found.high_watermark, found.last_stable_offset), (0, 7, 7))
                records = [(record.offset, record.value) for record in wire.records(found.records)]
                self.assertEqual(records, list(enumerate(values[1] + values[2], 2)))
                self.assertEqual(found.records[12:16], bytes(4))  # leader epoch 0
                self.assertEqual(client.fetch(topic, 7, version=version).records, b"")
            self.server.run("compact", "--now")
        self.assertEqual(kcat(self.server, "-C", "-t", "t", "-e", "-f", "%o ").stdout, "0 1 2 3 4 5 6 ")

    def test_an_entry_with_several_batches_is_cut_by_batch(self):
        batches = [wire.batch([b"a", b"b"]), wire.batch([b"c"]), wire.batch([b"d"])]
        (self.tmp / "payload").write_bytes(b"".join(batches))
        self.server.run("append", "t", self.tmp / "payload", "--payload", "--partition", "0")
        self.assertEqual(offsets_of(self.client.fetch("t", 2)), [2, 3])
        self.assertEqual(offsets_of(self.client.fetch("t", 1, limit=len(batches[0] + batches[1]))), [0, 1, 2])

    def test_old_message_formats_get_their_offsets(self):
        self.client.produce("t", [b"new"])
        for magic, codec in ((0, 0), (0, 1), (1, 0), (1, 1)):
            builder = LegacyRecordBatchBuilder(magic, codec, 1 << 20)
            for offset in range(2):
                builder.append(offset, 1000, None, b"old")
            (self.tmp / "payload").write_bytes(builder.build())
            self.server.run("append", "t", self.tmp / "payload", "--payload", "--partition", "0")
        self.assertEqual(offsets_of(self.client.fetch("t", 2)), list(range(2, 9)))

    def test_a_repeated_partition_counts_once_and_an_impossible_name_gets_no_session(self):
        topics = [{"topic": "t", "partitions": [{"partition": 1}] * 3}] * 2
        self.assertEqual([len(t.partitions) for t in self.client.call("Fetch", 12, topics=topics).responses], [1])
        self.client.send_fetch("x" * 250, {0: 0}, session_epoch=0)
        self.assertEqual(self.client.receive().session_id, 0)

    def test_errors(self):
        self.client.produce("t", [b"a"])
        for error, found in (
            (1, self.client.fetch("t", 2, max_wait_ms=FOREVER)),
            (1, self.client.fetch("t", -1)),
            (3, self.client.fetch("missing", 0, max_wait_ms=FOREVER)),
            (0, self.client.fetch("t", 0, epoch=1)),
            (0, self.client.fetch("t", 0, epoch=0)),
        ):
            self.assertEqual(found.error_code, error)
        waiting = self.parked({0: 1}, self.topic_id, version=13)
        self.client.delete("t")
        self.assertEqual(partitions_of(waiting.receive())[0].error_code, 100)
        self.client.create("t")
        self.assertEqual(self.client.fetch(self.topic_id, 0, version=13).error_code, 100)

    def test_damage_is_reported_and_never_skipped(self):
        self.server.run("append", "t", "--partition", "0", input="lost\n")
        for path in (self.tmp / "data" / "wal").rglob("*"):
            if path.is_file() and path.parent.name != "wal":
                path.unlink()
        self.server.run("append", "t", "--partition", "0", input="kept\n")
        found = self.client.fetch("t", 0)
        self.assertEqual((found.error_code, found.records), (2, b""))
        self.assertEqual(offsets_of(self.client.fetch("t", 1)), [1])

    def test_size_limits(self):
        for _ in range(3):
            self.client.produce("t", [b"x" * 1000], partitions=range(3))

        def counts(**fields):
            self.client.send_fetch("t", {2: 0, 0: 0, 1: 0}, **fields)
            return [len(offsets_of(partition)) for partition in partitions_of(self.client.receive()).values()]

        self.assertEqual(counts(), [3, 3, 3])
        self.assertEqual(counts(limit=2500), [2, 2, 2])
        self.assertEqual(counts(max_bytes=4500), [3, 1, 0])
        self.assertEqual(counts(limit=1), [1, 0, 0])
        self.assertEqual(counts(max_bytes=0), [1, 0, 0])

    def test_long_poll_is_woken_through_any_gateway_and_honors_min_bytes(self):
        other = self.connect(self.gateway())
        waiting = self.parked({0: 0, 1: 0, 2: 0})
        other.produce("t", [b"x" * 1000], partitions=[1])
        self.assertEqual(offsets_of(partitions_of(waiting.receive())[1]), [0])
        waiting = self.parked({0: 0, 1: 0, 2: 0}, min_bytes=3000)
        other.produce("t", [b"x" * 1000], partitions=[0])
        self.assertEqual(select.select([waiting.socket], [], [], 0.2)[0], [])
        other.produce("t", [b"x" * 1000], partitions=[2])
        self.assertEqual([offsets_of(p) for p in partitions_of(waiting.receive()).values()], [[0], [0], [0]])
        self.assertEqual(offsets_of(self.client.fetch("t", 0, min_bytes=3000, max_wait_ms=50)), [0])

    def test_an_acknowledged_offset_is_never_out_of_range(self):
        other = self.connect(self.gateway())
        for end in range(1, 40):
            other.produce("t", [b"x"])
            found = self.client.fetch("t", end, max_wait_ms=1)
            self.assertEqual((found.error_code, found.high_watermark), (0, end))

    def test_sessions(self):
        def fetch(offsets, session_id, epoch, **fields):
            self.client.send_fetch("t", offsets, session_id=session_id, session_epoch=epoch, **fields)
            response = self.client.receive()
            return response, {index: offsets_of(p) for index, p in partitions_of(response).items()}

        response, found = fetch({0: 0, 1: 0, 2: 0}, 0, 0)
        session = response.session_id
        self.assertEqual((session > 0, found), (True, {0: [], 1: [], 2: []}))
        self.assertEqual(fetch({}, session, 1)[1], {})
        waiting = self.parked({}, session_id=session, session_epoch=2)
        self.client.produce("t", [b"a"], partitions=[1])
        self.assertEqual(list(partitions_of(waiting.receive())), [1])
        # As if that response had been lost: its epoch is refused, and its records come again.
        self.assertEqual(fetch({}, session, 2)[0].error_code, 71)
        self.assertEqual(fetch({}, session, 3)[1], {1: [0]})
        self.client.produce("t", [b"b"], partitions=[0, 2])
        served = [i for epoch in (4, 5, 6) for i, got in fetch({}, session, epoch, max_bytes=1)[1].items() if got]
        self.assertEqual(served, [0, 2, 1])
        forgotten = [{"topic": "t", "partitions": [0]}]
        self.assertEqual(fetch({1: 1}, session, 7, forgotten_topics_data=forgotten)[1], {2: [0]})
        self.assertEqual(fetch({}, session, 8, version=13)[0].error_code, 106)
        self.assertEqual(fetch({0: 0}, session, -1)[0].session_id, 0)
        self.assertEqual(fetch({}, session, 8)[0].error_code, 70)

    def test_drain_sends_waiting_consumers_elsewhere(self):
        waiting = self.parked({0: 0})
        self.server.stop()
        self.assertEqual(partitions_of(waiting.receive())[0].error_code, 6)


class FetchClusterTest(ClientTestCase):
    def test_stalled_readers_are_bounded_and_starve_nobody(self):
        limits = {"fetch.memory.bytes": 2 << 20, "queued.max.response.bytes": 32 << 20, "message.max.bytes": 32 << 20}
        gateway = self.gateway(settings={**limits, "socket.response.timeout.ms": FOREVER})
        client = self.connect(gateway)
        client.create("t")
        client.produce("t", [bytes(24 << 20)])  # far more than socket buffers take
        client.produce("t", [b"tail"] * 1000)
        pool = 'lakestream_gateway_fetch_memory_bytes{pool="catch_up"}'
        evicted = 'lakestream_gateway_closed_connections_total{reason="limit"}'
        self.connect(gateway).send_fetch("t", {0: 0})
        wait_until(lambda: gateway.metrics()[pool] > 24 << 20)
        self.assertEqual(len(offsets_of(client.fetch("t", 1000))), 1000)
        self.assertEqual(gateway.metrics()[evicted], 0)
        # The pool is full, yet a second reader is served. Together they exceed the response memory.
        self.connect(gateway).send_fetch("t", {0: 0}, max_wait_ms=FOREVER)
        wait_until(lambda: gateway.metrics()[evicted] > 0)
        wait_until(lambda: gateway.metrics()[pool] < 32 << 20)

    def test_a_consumer_is_sent_to_its_zone(self):
        gateways = {zone: self.gateway(settings={"broker.rack": zone}) for zone in "ab"}
        clients = {zone: self.connect(gateway) for zone, gateway in gateways.items()}
        for client in clients.values():
            wait_until(lambda client=client: len(client.call("Metadata", 12, topics=[]).brokers) == 2)
        clients["a"].create("t")
        clients["a"].produce("t", [b"v"])
        partition = clients["a"].topic("t").partitions[0]
        self.assertEqual((sorted(partition.isr_nodes), partition.replica_nodes[0]), ([0, 1], partition.leader_id))
        leader, other = "ab" if partition.leader_id == gateways["a"].node_id else "ba"
        found = clients[leader].fetch("t", 0, rack_id=other, max_wait_ms=FOREVER)
        self.assertEqual((found.preferred_read_replica, found.records), (gateways[other].node_id, b""))
        kcat(gateways[leader], "-C", "-t", "t", "-c", "1", "-X", f"client.rack={other}")
        sent = {zone: gateway.metrics()["lakestream_gateway_fetch_bytes_total"] for zone, gateway in gateways.items()}
        self.assertEqual((sent[leader], sent[other] > 0), (0, True))
        for rack in (leader, "elsewhere"):
            self.assertEqual(offsets_of(clients[leader].fetch("t", 0, rack_id=rack)), [0])


class FetchOnOxia(ClientTestCase):
    def deploy(self):
        oxia = self.enterContext(Oxia(4))
        config = self.tmp / "lake.toml"
        roots = "".join(f'{root} = "file://{self.tmp}/{root}"\n' for root in ("wal", "compacted"))
        config.write_text(f'metadata = "{oxia.url}"\n{roots}')
        return oxia, config

    def test_the_read_command_outlasts_shards_that_are_silent_for_seconds(self):
        oxia, config = self.deploy()
        partitions, value = 280, b"x" * 4096
        gateway = self.gateway(deployment=config)
        client = self.connect(gateway)
        client.create("t", partitions, timeout_ms=60000)
        client.produce("t", [value], partitions=range(partitions))
        gateway.stop()
        # The first 256 partitions fill the pipe. With --max, the others are not read before those are printed.
        command = [LAKESTREAM, "read", "t", "--deployment", config, "--max", "1000"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as read:
            first = read.stdout.read(1)
            oxia.pause()
            resume = threading.Timer(6.5, oxia.resume)
            resume.start()
            rest, errors = read.communicate(timeout=120)
            resume.join()
        self.assertEqual(read.returncode, 0, errors)
        self.assertEqual((first + rest).split(), [value] * partitions)

    def test_two_gateways_agree_and_report_an_outage_as_retriable(self):
        oxia, config = self.deploy()
        gateways = [self.gateway(deployment=config) for _ in range(2)]
        one, other = map(self.connect, gateways)
        one.create("t", 8)
        other.send_fetch("t", dict.fromkeys(range(8), 0), max_wait_ms=FOREVER)
        wait_until(lambda: gateways[1].metrics()[WAITING])
        one.produce("t", [b"x"], partitions=[5])
        self.assertEqual(offsets_of(partitions_of(other.receive())[5]), [0])
        for end in range(1, 30):
            one.produce("t", [b"x"], timestamps=[end])
            self.assertEqual(other.fetch("t", end, max_wait_ms=1).error_code, 0)
        self.assertEqual((other.offset("t", 20).offset, one.delete_records("t", LATEST)), (19, (0, 29)))
        self.assertEqual(other.offset("t", EARLIEST).offset, 29)

        oxia.pause()
        try:
            one.send_fetch("t", {0: 30})
            self.assertEqual([other.topic(name).error_code for name in ("t", "unknown")], [0, 5])
            self.assertEqual(partitions_of(one.receive())[0].error_code, 56)
        finally:
            oxia.resume()
        wait_until(lambda: one.fetch("t", 30).error_code == 1, 90)
        self.assertEqual(one.delete("t"), 0)
        self.assertEqual(other.topics(), {})


if __name__ == "__main__":
    unittest.main()
