"""Automatic backups, `restore --latest` and `salvage` (docs/guides/backup.md)."""

import json
import re
import shutil
import time
import unittest

from bucket_case import BucketTestCase, Load, store

import producing as p  # isort: skip
import transacting as t  # isort: skip
import wire  # isort: skip
from accounts import acl, credential, error_codes, login, must  # isort: skip
from harness import ROOT, wait_until  # isort: skip
from postgres_server import Postgres  # isort: skip
from registry_client import Registry, record  # isort: skip
from s3_proxy import S3Proxy  # isort: skip

FAILING = "lakestream_gateway_backup_failing"
TOPIC_AUTHORIZATION_FAILED = 29


class RecoveryTestCase(BucketTestCase):
    """The roots are in the bucket, behind a proxy, and the metadata is not."""

    def setUp(self):
        super().setUp()
        self.proxy = self.enterContext(S3Proxy(self.minio.endpoint))

    @property
    def environment(self):
        return {name: value for name, value in super().environment.items() if name != "LAKESTREAM_BACKUP_ENABLE"}

    def lake(self, metadata=None):
        metadata = metadata or f"lmdb://{self.tmp}/meta"
        return self.config(metadata, roots=lambda root: self.minio.url(f"{self.prefix}/{root}", self.proxy.endpoint))

    def serve(self, lake, settings=None, **options):
        return self.gateway(deployment=lake, settings={"backup.interval.ms": 300, **(settings or {})}, **options)

    def backups(self):
        """The IDs of the complete ones, which are their times."""
        return [int(key.split("/")[-2][:15]) for key in self.keys("backups") if key.endswith("/backup.json")]

    def pins(self, lake):
        return re.findall(r'"(auto-\d+)"', self.on(lake, "pin", "list", "--json"))

    def await_backup(self):
        now = time.time() * 1000
        wait_until(lambda: max(self.backups(), default=0) > now, 60)

    def end_backups(self, gateway):
        """What has happened so far is in the last backup, and nothing that follows."""
        self.await_backup()
        self.proxy.add_fault("respond", method="PUT", contains="/backups/", count=-1, status=403)
        wait_until(lambda: gateway.metrics()[FAILING] == 1, 60)

    def await_packs(self):
        """Under load, returns once everything that has been staged so far is in the bucket."""

        def packs():
            return sum(key.endswith(".pack") for key in self.keys("wal"))

        enough = packs() + 3
        wait_until(lambda: packs() >= enough, 60)

    def lose_folder(self, gateway):
        p.await_packs(gateway)  # a gateway that stops waits only briefly for them
        gateway.stop()
        shutil.rmtree(self.tmp / "meta")
        self.proxy.reset()

    def register(self, gateway, subject):
        registry = Registry(gateway)
        self.addCleanup(registry.connection.close)
        return registry.register(subject, record((subject, "int")))


class LostDatabase(RecoveryTestCase):
    def follow_the_guide(self, lake):
        text = (ROOT / "docs/guides/backup.md").read_text()
        commands = re.findall(r"^lakestream (.* lake\.toml)$", text, re.MULTILINE)
        self.assertEqual([command.split()[0] for command in commands], ["restore", "salvage", "fsck"])
        for command in commands:
            self.lakestream(*(lake if word == "lake.toml" else word for word in command.split()))

    def test_every_acknowledged_record_is_accounted_for(self):
        pg = self.enterContext(Postgres())
        gateway = self.serve(self.lake(pg.new_url()))
        c = self.connect_to(gateway)
        p.create_topic(c, "direct", configs={"lakestream.staging": "false"})
        p.create_topic(c, "staged")
        loads = [Load(gateway, topic, topic) for topic in ("direct", "staged")]
        self.end_backups(gateway)
        lost_schema = self.register(gateway, "lost")
        self.await_packs()
        packed = list(loads[1].acknowledged.copy().values())
        self.await_packs()
        pg.kill()
        gateway.kill()
        for load in loads:
            load.join()
        self.proxy.reset()

        lake = self.lake(self.enterContext(Postgres()).new_url())
        refusal = self.on(lake, "serve", "--listen", "PLAINTEXT://127.0.0.1:0", "--metrics", "127.0.0.1:0", status=5)
        self.assertIn("lakestream restore --latest --to", refusal)
        self.assertIn("--force", self.lakestream("restore", "--latest", "--to", lake, status=1))
        self.follow_the_guide(lake)
        self.assertIn("nothing to salvage", self.on(lake, "salvage", status=4))

        gateway = self.serve(lake)
        c = self.connect_to(gateway)
        for load, promised in zip(loads, (loads[0].acknowledged.values(), packed), strict=True):
            store(c, load.topic + ".salvaged", wire.batch([b"after"]))
            restored = {r.offset: r.value for r in p.read_all(c, load.topic)}
            self.assertGreaterEqual(len(restored), 20)
            self.assertLessEqual(restored.items(), load.acknowledged.items())
            found = {*restored.values(), *p.values(c, load.topic + ".salvaged")}
            self.assertEqual(set(promised) - found, set())
            # Only the newest records can have been staged still.
            recovered = [value in found for value in load.acknowledged.values()]
            self.assertEqual(recovered, sorted(recovered, reverse=True))
        self.assertGreater(self.register(gateway, "new"), lost_schema)
        self.await_backup()
        gateway.stop()


class LostFolder(RecoveryTestCase):
    def test_salvage_sets_aside_what_it_cannot_vouch_for(self):
        lake = self.lake()
        secured = {"settings": {"super.users": "User:ANONYMOUS"}, "listeners": ("PLAINTEXT", "SASL_PLAINTEXT")}
        gateway = self.serve(lake, **secured)
        c = self.connect_to(gateway)
        p.create_topic(c, "t", configs={"retention.ms": "3600000"})
        p.create_topic(c, "txn")
        store(c, "t", wire.batch([b"kept"]))
        must(c, "AlterUserScramCredentials", 0, upsertions=[credential("denied"), credential("reader")])
        grants = [acl(user, "Read Topic:t...") for user in ("denied", "reader")]
        must(c, "CreateAcls", 3, creations=[*grants, acl("denied", "Deny Read Topic:t")])
        self.end_backups(gateway)
        store(c, "t", p.numbered(1, 0))
        producer = t.Producer(c)
        producer.send("txn", b"aborted")
        producer.abort()
        p.create_topic(c, "late")
        store(c, "late", wire.batch([b"unknown"]))
        self.lose_folder(gateway)

        self.lakestream("restore", "--latest", "--force", "--to", lake)
        records = json.loads(self.on(lake, "salvage", "--json"))["records"]
        (unknown,) = [name for name in records if name.startswith("salvaged/log-")]
        self.assertEqual(set(records), {"t.salvaged", "salvaged/txn.transactional", unknown})
        self.assertEqual(self.on(lake, "read", unknown), "unknown\n")

        gateway = self.serve(lake, **secured)
        c = self.connect_to(gateway)
        store(c, "t.salvaged", wire.batch([b"after"]))
        self.assertEqual((p.values(c, "t"), p.values(c, "t.salvaged")), ([b"kept"], [b"1:0", b"after"]))
        resource = {"resource_type": 2, "resource_name": "t.salvaged", "configuration_keys": ["retention.ms"]}
        (result,) = must(c, "DescribeConfigs", 4, resources=[resource]).results
        self.assertEqual(result.configs[0].value, "-1")
        for user, codes in (("reader", set()), ("denied", {TOPIC_AUTHORIZATION_FAILED})):
            with login(gateway, user) as client:
                self.assertEqual(error_codes(t.fetch(client, "t.salvaged")), codes, user)

    def test_the_bucket_url_is_enough(self):
        gateway = self.serve(self.lake())
        c = self.connect_to(gateway)
        p.create_topic(c, "t")
        store(c, "t", wire.batch([b"kept"]))
        self.end_backups(gateway)
        store(c, "t", wire.batch([b"newer"]))
        self.lose_folder(gateway)
        self.on(self.url, "stream", "create", "s", status=5)
        self.lakestream("restore", "--latest", "--force", "--to", self.url)
        self.on(self.url, "salvage")
        self.assertEqual([self.on(self.url, "read", topic) for topic in ("t", "t.salvaged")], ["kept\n", "newer\n"])


class Backups(RecoveryTestCase):
    def test_only_their_own_old_ones_are_deleted(self):
        lake = self.lake()
        gateway = self.serve(lake)
        self.await_backup()
        folder = self.keys("backups")[0].rsplit("/", 2)[0]
        foreign = {f"{folder}/notes", f"{folder}/{1:015}-another-owner/metadata.mdb"}
        for key in foreign:
            self.minio.request("PUT", f"/{self.minio.bucket}/{key}", body=b"x")
        for _ in range(6):
            self.await_backup()
        self.assertEqual(gateway.metrics()[FAILING], 0)
        gateway.stop()
        # The first of the day, the newest two, and one that the stop may have interrupted.
        self.assertIn(len(self.backups()), (3, 4))
        self.assertIn(len(self.pins(lake)), (3, 4))
        self.assertLessEqual(foreign, set(self.keys("backups")))

        self.serve(lake, {"backup.enable": False})
        wait_until(lambda: not self.pins(lake))

    def test_failures_are_reported_and_keep_the_newest(self):
        lake = self.lake()
        gateway = self.serve(lake)
        self.end_backups(gateway)
        newest = max(self.backups())
        refused = self.proxy.stats()["faults"]
        wait_until(lambda: self.proxy.stats()["faults"] >= refused + 3, 60)
        self.assertIn("the automatic backup failed", gateway.log())
        self.assertEqual(max(self.backups()), newest)
        self.assertIn(f"auto-{newest}", self.pins(lake))
        self.proxy.reset()
        self.await_backup()
        wait_until(lambda: gateway.metrics()[FAILING] == 0)


if __name__ == "__main__":
    unittest.main()
