"""Opens what release 4a495f1 stored, and compares it with what that release reported (see record_gateway.py)."""

import json
import lzma
import pathlib
import shutil
import unittest

import gateway_state as state
from gateway_state import lakestream
from testlib import archive, launcher
from testlib.common import wait_until
from testlib.kafka import group_members, producing, wire
from testlib.servers.oxia_server import Oxia

RECORDING = pathlib.Path(__file__).resolve().parent / "4a495f1"
EXPECTED = json.loads(lzma.decompress((RECORDING / "expected.json.xz").read_bytes()))
TOPIC_AUTHORIZATION_FAILED = 29


class RecordingTestCase(launcher.GatewayTest):
    maxDiff = None

    def unpack(self):
        archive.unpack(RECORDING / "deployment.tar.xz", self.tmp)
        self.deployment = self.tmp / "data"

    def run_command(self, *arguments):
        return lakestream(self.deployment, *arguments)

    def expect_contents(self, expected, commands):
        self.assertEqual(json.loads(self.run_command("fsck", "--deep", "--json"))["damage"], 0)
        self.assertEqual(state.command_view(self.deployment), commands)
        # An upgrade deletes no record that the release kept, not even an old key of the compact topic.
        self.run_command("hold", "release", "audit")
        for command in (["retain"], ["compact", "--now"], ["gc"], ["gc"]):
            self.run_command(*command)
        with state.serve(self.deployment) as gateway, state.login(gateway) as client:
            self.assertEqual(state.kafka_view(client), expected["kafka"])
            self.expect_groups_continue(client, expected["kafka"])
            self.expect_producers_continue(client, expected["producers"])
            self.expect_acls_apply(gateway)
        self.assertEqual(state.cursors("finish", self.deployment), commands["cursors"])
        finished = ["caught up ü: mark=19", "gaps: mark=19 attempt=7 negative=-1", "new: mark=19"]
        self.assertEqual(state.cursors("print", self.deployment), finished)
        self.assertEqual(json.loads(self.run_command("fsck", "--deep", "--json"))["damage"], 0)

    def expect_groups_continue(self, client, view):
        member = {"member": view["classic"]["members"][0]["member_id"], "epoch": 1, "group_instance_id": "static-1"}
        self.assertEqual(group_members.commit(client, "classic", {("orders", 0): 13}, **member), [0])
        self.assertEqual(group_members.committed(client, "classic"), {("orders", 0): 13, ("orders", 1): 30})
        member = {"member": "member-1", "epoch": view["consumer"]["members"][0]["member_epoch"]}
        self.assertEqual(group_members.commit(client, "consumer", {("latest", 0): 5}, 9, **member), [0])

    def expect_producers_continue(self, client, producers):
        def send(producer, sequence):
            def attempt():
                result = producing.produce(client, "orders", producing.numbered(producer, sequence, 2), partition=2)
                return result.error_code != producing.NOT_LEADER and (result.error_code, result.base_offset)

            return wait_until(attempt, 60)

        end = len(producing.values(client, "orders", 2))
        for producer in producers:
            for sequence, offset in producer["batches"]:
                self.assertEqual(send(producer["id"], sequence), (0, offset))
            following = producer["batches"][-1][0] + 2
            self.assertEqual(send(producer["id"], following + 2)[0], producing.OUT_OF_ORDER)
            self.assertEqual(send(producer["id"], following), (0, end))
            end += 2
        self.assertEqual(len(producing.values(client, "orders", 2)), end)
        fresh = state.coordinated(client, "InitProducerId", 4, transactional_id=None).producer_id
        self.assertGreater(fresh, max(producer["id"] for producer in producers))
        # A new log must not get the ID of an old one.
        producing.create_topic(client, "fresh", 4)
        self.assertEqual([producing.values(client, "fresh", index) for index in range(4)], [[]] * 4)

    def expect_acls_apply(self, gateway):
        with state.login(gateway, "alice", "SCRAM-SHA-512") as alice:
            self.assertEqual(alice.fetch("orders", 8).error_code, 0)
            self.assertEqual(alice.fetch("reborn", 0).error_code, TOPIC_AUTHORIZATION_FAILED)
            denied = producing.produce(alice, "latest", wire.batch([b"v"], keys=[b"k"]))
            self.assertEqual(denied.error_code, TOPIC_AUTHORIZATION_FAILED)


class Release4a495f1(RecordingTestCase):
    def test_the_deployment(self):
        self.unpack()
        self.expect_contents(EXPECTED["embedded"]["deployment"], EXPECTED["embedded"]["commands"])

    def test_the_backup(self):
        self.unpack()
        shutil.rmtree(self.deployment / "meta")
        restore = ["restore", self.tmp / "backup", "--to", self.deployment, "--json"]
        report = json.loads(state.output(launcher.LAKESTREAM, *restore))
        self.assertEqual(report["usable_until_ms"] - report["made_ms"], 24 * 3_600_000)
        self.run_command("hold", "release", report["hold"])
        self.expect_contents(EXPECTED["embedded"]["backup"], EXPECTED["embedded"]["commands"])

    def test_the_exports_continue(self):
        self.unpack()
        folder = self.tmp / "exports"

        def export():
            """Without options, as the folder's files decide the format."""
            reports = [
                self.run_command("export", name, folder / value, "--json") for value, name in state.EXPORTS.items()
            ]
            return [json.loads(report)["records"] for report in reports]

        def values(tables):
            """The wording of parse errors may change."""
            for table in tables.values():
                table["rows"] = [{**row, "parse_error": bool(row.get("parse_error"))} for row in table["rows"]]
            return tables

        self.assertEqual(export(), [0, 0, 0, 0])
        self.assertEqual(state.tables(folder), EXPECTED["exports"])
        state.append_later_records(self.deployment)
        self.assertEqual(export(), [1, 1, 2, 2])
        self.assertEqual(values(state.tables(folder)), values(EXPECTED["continued_exports"]))


class Release4a495f1OnOxia(RecordingTestCase):
    def test_the_listing(self):
        oxia = self.enterContext(Oxia(state.OXIA_SHARDS))
        archive.unpack(RECORDING / "oxia.tar.xz", self.tmp)
        listing = (self.tmp / "listing.jsonl").read_text().replace("$FOLDER", str(self.tmp))
        state.oxia_listing("load", oxia, listing)
        loaded = state.oxia_listing("print", oxia).splitlines()
        self.assertEqual(len(loaded), len(listing.splitlines()))
        for now, then in zip(map(json.loads, loaded), map(json.loads, listing.splitlines())):
            # The loader's witness takes a few versions of each shard.
            self.assertIn(now.pop("version") - then.pop("version"), range(5))
            self.assertEqual(now, then)
        self.deployment = launcher.oxia_deployment(self.tmp, oxia)
        self.expect_contents(EXPECTED["oxia"]["deployment"], EXPECTED["oxia"]["commands"])


if __name__ == "__main__":
    unittest.main()
