"""The base class of tests on the recording of release 3d721661."""

import json
import lzma
import pathlib

import feature_state as state
from gateway_state import coordinated, lakestream, output
from testlib import archive, launcher
from testlib.common import wait_until
from testlib.kafka import producing, transacting, wire
from testlib.kafka.registry_client import record

RECORDING = pathlib.Path(__file__).resolve().parent / "3d721661"
EXPECTED = json.loads(lzma.decompress((RECORDING / "expected.json.xz").read_bytes()))
SWEEPING = {"transaction.abort.timed.out.transaction.cleanup.interval.ms": 100}


class ResumedProducer(transacting.Producer):
    """The producer of a recorded open transaction, which has one record in each of its partitions."""

    def __init__(self, connection, name, recorded, old=False):
        self.connection, self.name, self.old = connection, name, old
        self.id, self.epoch = recorded[name]["id"], recorded[name]["epoch"]
        self.sequences = {("payments", 0): 1, ("payments", 1): 1}


def amounts(client):
    partitions = [transacting.committed(client, "payments", partition=index) for index in (0, 1)]
    return [[json.loads(value)["amount"] for value in values] for values in partitions]


class FeatureRecordingTestCase(launcher.GatewayTest):
    def unpack(self, store):
        archive.unpack(RECORDING / f"{store}.tar.xz", self.tmp)
        self.expected = EXPECTED[store]
        self.deployment = self.tmp / "data"

    def run_command(self, *arguments):
        return lakestream(self.deployment, *arguments)

    def restore(self, *arguments):
        report = json.loads(output(launcher.LAKESTREAM, "restore", *arguments, "--to", self.deployment, "--json"))
        self.assertEqual(report["damage"], 0)
        self.run_command("hold", "release", report["hold"])

    def expect_no_damage(self):
        self.assertEqual(json.loads(self.run_command("fsck", "--deep", "--json"))["damage"], 0)

    def table(self, gateway, name, new_rows=0):
        """Checks the recorded rows, and returns the new ones."""
        recorded = self.expected["tables"][name]
        rows = state.table_rows(gateway, name, len(recorded) + new_rows, self.tmp)
        self.assertEqual([row for row in rows if row in recorded], recorded)
        self.assertEqual(len(rows), len(recorded) + new_rows)
        return [row for row in rows if row not in recorded]

    def expect_everything_continues(self):
        self.expect_no_damage()
        for command in (["retain"], ["compact", "--now"], ["gc"], ["gc"]):
            self.run_command(*command)
        with state.serve(self.deployment, "east") as gateway, state.connect(gateway) as client:
            self.assertEqual(state.kafka_view(client), self.expected["kafka"])
            for name in self.expected["tables"]:
                self.table(gateway, name)
            self.expect_transactions_continue(gateway, client)
            self.expect_schemas_continue(gateway, client)
            self.expect_zones_continue(gateway)
            self.expect_compaction_continues(client)
            with state.Client(gateway.address, client_id="slow") as slow:
                request = producing.request("zoned", {0: wire.batch([b"x" * 50_000])})
                self.assertGreater(slow.call("Produce", 9, **request).throttle_time_ms, 0)
        exported = {topic: state.export(self.deployment, self.tmp, topic) for topic in state.EXPORTS}
        self.assertEqual(exported, {"payments": 5, "avro": 1, "undone": 0, "lost": 0})
        self.expect_no_damage()

    def expect_transactions_continue(self, gateway, client):
        to_commit = ResumedProducer(client, "to commit", self.expected["open"])
        to_commit.send("payments", b'{"amount":5}', partitions=(0, 1))
        to_commit.commit()
        to_abort = ResumedProducer(client, "to abort", self.expected["open"], old=True)
        to_abort.send("payments", b'{"amount":-3}')
        to_abort.abort()
        wait_until(lambda: amounts(client) == [[1, 1, 2, 3, 4, 5], [1, 1, 2, 3, 5]])
        with_offsets = transacting.Producer(client, state.WITH_OFFSETS)
        wait_until(lambda: transacting.group_offset(client, "pending", "payments") == (-1, producing.NONE))
        self.assertEqual(with_offsets.commit_offset("committed", "payments", 6), producing.NONE)
        with_offsets.commit()
        wait_until(lambda: transacting.group_offset(client, "committed", "payments") == (6, producing.NONE))
        self.assertEqual([row["amount"] for row in self.table(gateway, "payments", 5)], [3, 4, 5, 3, 5])
        _, recorded_id, recorded_epoch, _ = self.expected["kafka"]["transactions"]["aborting"]
        again = transacting.Producer(client, "aborting")
        self.assertEqual((again.id, again.epoch), (recorded_id, recorded_epoch + 1))
        again.send("aborts", b"new")
        again.commit()
        wait_until(lambda: transacting.committed(client, "aborts") == [b"100", b"300", b"500", b"new"])

    def expect_schemas_continue(self, gateway, client):
        self.assertEqual(state.registry_view(gateway), self.expected["registry"])
        with state.registry_of(gateway) as registry:
            for subject in ("avro-value", "protobuf-value", "json-value"):
                (known,) = self.expected["registry"][subject]["versions"]
                found = registry.register(subject, known["schema"], known["type"], references=known["references"])
                self.assertEqual(found, known["id"])
            self.assertEqual(registry.register("evolved", record(("a", "string"))), "error 409")
            self.assertEqual(registry.delete("/subjects/avro-place"), "error 42206")
            self.assertGreater(registry.register("evolved", record(("a", "int"), ("c", "int", 0))), 8)
        for topic, value in state.SCHEMA_VALUES.items():
            state.append(client, topic, value)
            (row,) = self.table(gateway, topic, 1)
            self.assertEqual((row["id"], row["place"], row["parse_error"]), (7, {"city": "Bonn"}, None))

    def expect_zones_continue(self, gateway):
        for end, producer in enumerate(self.expected["producers"], 6):
            with state.connect(gateway, producer["zone"]) as client:
                for sequence, offset in enumerate([*producer["offsets"], end]):
                    batch = producing.numbered(producer["id"], sequence)
                    self.assertEqual(state.send(client, "zoned", batch), [producing.NONE, offset])
                fresh = coordinated(client, "InitProducerId", 4, transactional_id=None).producer_id
                self.assertEqual(fresh >> 56, producer["id"] >> 56)
                self.assertNotEqual(fresh, producer["id"])

    def expect_compaction_continues(self, client):
        state.append(client, "latest", b"d2", b"d")
        state.append(client, "latest", b"2", b"last")
        self.run_command("compact", "--keys", "--now", "--stream", "latest")
        survivors = [(4, None), (6, b"a3"), (8, b"1"), (9, b"c3"), (10, b"d2"), (11, b"2")]
        wait_until(lambda: [(r.offset, r.value) for r in producing.read_all(client, "latest")] == survivors)

    def expect_open_transactions_aborted(self, recorded):
        with state.serve(self.deployment, "east") as gateway, state.connect(gateway) as client:
            self.assertEqual(state.kafka_view(client), recorded)
            self.assertEqual(state.registry_view(gateway), self.expected["registry"])
            resumed = ResumedProducer(client, "to commit", self.expected["open"])
            self.assertEqual(resumed.end(True), transacting.UNKNOWN_MAPPING)
        with state.serve(self.deployment, "east", SWEEPING) as gateway, state.connect(gateway) as client:
            wait_until(lambda: amounts(client) == [[1, 1, 2, 4], [1, 1, 2]], 60)
            self.assertEqual([row["amount"] for row in self.table(gateway, "payments", 1)], [4])
        self.assertEqual(state.export(self.deployment, self.tmp, "payments"), 1)
