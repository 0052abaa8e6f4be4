"""Gateways and commands whose metadata is a journal in the bucket (docs/reference/bucket.md)."""

import contextlib
import json
import re
import shutil
import socket
import subprocess
import unittest
import urllib.error

from testlib.cases.bucket_case import BucketTestCase, Load, store
from testlib.cases.takeover_case import TakeoverTestCase
from testlib.common import ROOT, free_ports, make_certificate, wait_until
from testlib.kafka import producing as p
from testlib.kafka import transacting as t
from testlib.kafka import wire
from testlib.kafka.accounts import PASSWORD, login
from testlib.kafka.group_members import commit, committed
from testlib.kafka.registry_client import Registry, record
from testlib.launcher import GatewayTest
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_proxy import S3Proxy


def offsets_of(connection, group):
    wait_until(lambda: connection.call("OffsetFetch", 7, group_id=group, topics=[]).error_code == 0)
    return committed(connection, group)


class ErasedDisk(BucketTestCase):
    def await_rows(self, rows):
        def listed():
            return self.on(self.url, "table", "list", **self.machine("elsewhere"))

        wait_until(lambda: re.search(rf"rows +active +{rows} ", listed()), 120)

    def test_another_machine_continues_with_everything(self):
        settings = {"super.users": "User:ANONYMOUS;User:alice"}
        options = {"listeners": ("PLAINTEXT", "SASL_PLAINTEXT"), "settings": settings}
        first = self.gateway("a", **options)
        self.on(self.url, "user", "create", "alice", input=PASSWORD + "\n")
        c = self.connect_to(first)
        for topic in ("t", "txn"):
            p.create_topic(c, topic)
        wait_until(lambda: commit(c, "g", {("t", 0): 7}) == [0])
        producer = t.Producer(c)
        producer.send("txn", b"committed")
        producer.commit()
        producer.send("txn", b"open")
        registry = Registry(first, "alice")
        self.addCleanup(registry.connection.close)
        schema_id = registry.register("s", record(("a", "int")))
        p.create_topic(c, "rows", configs={"lakestream.table": "text", "lakestream.table.commit.interval.ms": "50"})
        store(c, "rows", wire.batch([b"in the table"]))
        self.await_rows(1)
        load = Load(first, "first")
        store(c, "rows", wire.batch([b"perhaps not yet"]))
        first.kill()
        load.join()
        shutil.rmtree(self.tmp / "a")

        second = self.gateway("b", **options)
        producer.connection = c = self.connect_to(second)
        end = store(c, "t", wire.batch([b"after"]))
        self.assertGreater(end, max(load.acknowledged))
        stored = {r.offset: r.value for r in p.read_all(c, "t")}
        self.assertEqual({offset: stored.get(offset) for offset in load.acknowledged}, load.acknowledged)
        self.assertEqual(offsets_of(c, "g"), {("t", 0): 7})
        producer.send("txn", b"more")
        self.assertEqual(t.committed(c, "txn"), [b"committed"])
        producer.commit()
        wait_until(lambda: t.committed(c, "txn") == [b"committed", b"open", b"more"])
        login(second, "alice").close()
        registry = Registry(second, "alice")
        self.addCleanup(registry.connection.close)
        self.assertEqual(registry.get("/subjects/s/versions/1")["id"], schema_id)
        store(c, "rows", wire.batch([b"after"]))
        self.await_rows(3)
        self.on(self.url, "fsck", "--deep", **self.machine("b"))


class Takeover(TakeoverTestCase):
    def test_a_standby_replaces_a_frozen_holder(self):
        holder = self.gateway("a")
        p.create_topic(self.connect_to(holder), "t")
        standby, starting = self.standby("b")
        load = Load(holder, "holder")
        holder.pause()
        starting.join()
        holder.resume()
        self.assert_deposed(holder)
        load.join()
        self.assert_kept(standby, load)

    def test_a_standby_follows_a_release(self):
        holder = self.gateway("a")
        p.create_topic(self.connect_to(holder), "t")
        standby, starting = self.standby("b", port=free_ports(1)[0])
        standby.status_url = re.search(r"served at (\S+)/metrics", standby.log())[1]
        self.assertEqual(standby.get("/health"), "ok\n")
        with self.assertRaisesRegex(urllib.error.HTTPError, "503"):
            standby.get("/ready")
        self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.1", standby.port))
        self.await_named(holder, standby)
        for client_id, topics in (("kafka-python", []), ("kafka-python", None), ("another", None)):
            with wire.Connection(holder.address, client_id=client_id) as c:
                self.assertEqual(len(c.call("Metadata", 12, topics=topics).brokers), 1)
        with wire.Connection(holder.address, client_id="kafka-python-producer-1") as c:
            self.assertEqual(len(c.call("Metadata", 12, topics=None).brokers), 2)
        before = self.brokers(holder, "apache-kafka-java")
        self.assertEqual(sorted(before.values()), sorted([holder.port, standby.port]))
        load = Load(holder, "holder")
        holder.stop()
        starting.join()
        load.join()
        self.assert_kept(standby, load)
        self.assertEqual(self.brokers(standby, "apache-kafka-java"), dict.fromkeys(before, standby.port))
        self.assertEqual(self.brokers(standby, "librdkafka"), {standby.node_id: standby.port})
        self.assertEqual(standby.get("/health"), "ok\n")
        self.assertEqual(standby.node_id, holder.node_id)
        self.assertEqual(self.keys("meta/standbys"), [])

    def test_a_holder_whose_working_copy_is_deleted_ends(self):
        holder = self.gateway("a")
        p.create_topic(self.connect_to(holder), "t")
        load = Load(holder, "holder")
        shutil.rmtree(self.tmp / "a", ignore_errors=True)
        self.assertEqual(holder.process.wait(60), 1)
        self.assertIn("working copy has been deleted", holder.log())
        holder.process = None
        load.join()
        self.assert_kept(self.gateway("a"), load)

    def test_takeover_stops_a_live_holder(self):
        holder = self.gateway("a")
        p.create_topic(self.connect_to(holder), "t")
        load = Load(holder, "holder")
        successor = self.gateway("b", arguments=["--takeover"])
        self.assert_deposed(holder)
        self.assertIn("another machine is taking the deployment over", holder.log(), "it has not drained")
        load.join()
        self.assert_kept(successor, load)

    def test_commands_write_beside_the_holder_and_read_elsewhere(self):
        holder = self.gateway("a")
        self.on(self.url, "stream", "create", "s")
        self.on(self.url, "append", "s", input="one\n")
        elsewhere = self.machine("b")
        self.assertEqual(self.on(self.url, "read", "s", **elsewhere), "one\n")
        refusal = self.on(self.url, "append", "s", input="two\n", status=1, **elsewhere)
        for part in (holder.address, "admin API", "LAKESTREAM_JOURNAL_TAKEOVER"):
            self.assertIn(part, refusal)
        self.assertEqual(self.keys("meta/claims"), [])
        holder.kill()
        self.on(self.url, "append", "s", input="two\n", LAKESTREAM_JOURNAL_TAKEOVER="true", **elsewhere)
        self.gateway("b").kill()
        self.on(self.url, "append", "s", input="three\n", **elsewhere)  # there, a dead gateway needs no force
        self.assertEqual(self.on(self.url, "read", "s"), "one\ntwo\nthree\n")
        self.assertEqual(list(self.tmp.glob("*/lakestream-*/*/*")), [], "a working copy was left behind")


class TakeoverDeep(TakeoverTestCase):
    """A holder that is to stay must respond within seconds, which a loaded machine does not promise."""

    def test_a_standby_probes_a_holder_with_tls(self):
        certificate, key = make_certificate(self.tmp)
        settings = {"ssl.certificate.location": certificate, "ssl.key.location": key}
        holder = self.gateway("a", listeners=["SSL"], settings=settings)
        standby, starting = self.standby("b", listeners=["SSL"], settings=settings)
        wait_until(lambda: p.metric(holder, 'closed_connections_total{reason="client"}') >= 4, 60)
        self.assertEqual(p.metric(holder, 'closed_connections_total{reason="tls"}'), 0)
        self.assertEqual(self.keys("meta/claims"), [])
        holder.kill()
        # The gateway of another deployment has got the address.
        GatewayTest.gateway(self, deployment=self.tmp / "other", listeners=["SSL"], settings=settings, port=holder.port)
        starting.join()
        self.assertIn("ready for Kafka clients", standby.log())

    def test_a_holder_without_its_bucket_gives_way_only_to_a_standby_with_it(self):
        links = [self.enterContext(S3Proxy(self.minio.endpoint)) for _ in "ab"]
        holder = self.gateway("a", deployment=self.minio.url(self.prefix, links[0].endpoint))
        p.create_topic(self.connect_to(holder), "t")
        self.url = self.minio.url(self.prefix, links[1].endpoint)
        standby, starting = self.standby("b", port=free_ports(1)[0])
        self.await_named(holder, standby)
        load = Load(holder, "holder")
        for link in links:
            link.stall()
        self.assertRaises(subprocess.TimeoutExpired, holder.process.wait, 20)
        links[1].resume()
        self.assert_deposed(holder)
        starting.join()
        load.join()
        self.assert_kept(standby, load)

    def test_a_live_holder_refuses_another_gateway(self):
        holder = self.gateway("a")
        arguments = ("serve", self.url, "--listen", "127.0.0.1:0", "--metrics", "127.0.0.1:0")
        refusal = self.lakestream(*arguments, status=1, **self.machine("b"))
        for part in (holder.address, "--standby", "--takeover"):
            self.assertIn(part, refusal)
        p.create_topic(self.connect_to(holder), "t")

    def test_a_full_disk_loses_nothing(self):
        disk = self.machine("a")["TMPDIR"]
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m", "tmpfs", disk], check=False).returncode != 0:
            self.skipTest("mounting is not allowed here")
        self.addCleanup(subprocess.run, ["umount", "-l", disk], check=True)
        holder = self.gateway("a")
        c = self.connect_to(holder)
        p.create_topic(c, "t")
        p.create_topic(c, "big")
        load = Load(holder, "holder")

        def fill():
            with contextlib.suppress(OSError), open(self.tmp / "a/ballast", "wb", buffering=0) as ballast:
                while ballast.write(bytes(1 << 20)):
                    pass
            large = wire.batch([bytes(400_000)])
            wait_until(lambda: p.produce(self.connect_to(holder), "big", large, timeout_ms=1000).error_code, 60)

        fill()
        (self.tmp / "a/ballast").unlink()
        store(c, "t", wire.batch([b"with room again"]))
        fill()
        successor, starting = self.standby("b")
        self.assert_deposed(holder)
        starting.join()
        load.join()
        self.assert_kept(successor, load)


class Commands(BucketTestCase):
    def test_every_command_takes_the_url(self):
        writing = [
            ["stream", "create", "s", "--set", "lakestream.table=text"],
            ["append", "s"],
            ["append", "s"],
            ["user", "create", "alice"],
            ["trim", "s", "--partition", "0", "--before", "1"],
            ["compact", "--now"],
            ["retain"],
            ["gc"],
            ["hold", "add", "h", "--reason", "a test"],
            ["backup", self.tmp / "backup"],
        ]
        for arguments in writing:
            self.on(self.url, *arguments, input=f"{PASSWORD}\n")
        reading = [[noun, "list"] for noun in ("stream", "group", "table", "user", "hold", "pin")]
        reading += [["stream", "describe", "s"], ["read", "s"], ["grace"], ["fsck", "--deep"], ["cost"], ["doctor"]]
        reading += [["export", "s", self.tmp / "export"], ["inspect", "meta", "--keys"]]
        holder = self.gateway("a")
        claims = self.keys("meta/claims")
        for arguments in reading:
            with self.subTest(arguments):
                self.on(self.url, *arguments, **self.machine("b"))
        self.assertEqual(self.keys("meta/claims"), claims)
        holder.stop()

        for key in self.keys("meta"):
            self.minio.request("DELETE", f"/{self.minio.bucket}/{key}")
        self.assertIn("not the metadata", self.on(self.url, "stream", "create", "other", status=5))
        self.lakestream("restore", self.tmp / "backup", "--to", self.url)
        self.assertEqual(self.on(self.url, "read", "s"), f"{PASSWORD}\n")

    def test_consumers_learn_where_a_restore_and_a_recreation_ended_their_epoch(self):
        for name in ("restored", "recreated"):
            self.on(self.url, "stream", "create", name)
            self.on(self.url, "append", name, input="old\n")
        self.on(self.url, "backup", self.tmp / "backup")
        for key in self.keys("meta"):
            self.minio.request("DELETE", f"/{self.minio.bucket}/{key}")
        self.lakestream("restore", self.tmp / "backup", "--to", self.url)
        self.on(self.url, "stream", "drop", "recreated")
        self.on(self.url, "stream", "create", "recreated")
        connection = self.connect_to(self.gateway())
        for name, end in (("restored", 1), ("recreated", 0)):
            self.assertEqual(p.produce(connection, name, wire.batch([b"new"] * 3)).error_code, p.NONE)
            topics = [{"topic": name, "partitions": [{"partition": 0, "leader_epoch": 0}]}]
            (found,) = connection.call("OffsetForLeaderEpoch", 4, topics=topics).topics[0].partitions
            self.assertEqual(found.end_offset, end)

    def test_the_journal_is_in_the_metrics_and_in_cost(self):
        gateway = self.gateway()
        p.create_topic(self.connect_to(gateway), "t")
        entries = len(self.keys("meta/journal"))
        page = gateway.get("/metrics")
        requests = json.loads(self.lakestream("cost", "--metrics", "-", "--json", input=page))["requests"]
        (puts,) = [row["requests"] for row in requests if (row["root"], row["op"]) == ("journal", "put")]
        self.assertGreaterEqual(puts, entries)
        gateway.stop()
        self.assertEqual(json.loads(self.on(self.url, "cost", "--json"))["journal"]["objects"], len(self.keys("meta")))

    def test_short_commands_write_snapshots_and_truncate(self):
        self.on(self.url, "stream", "create", "s")
        for number in range(12):
            variables = self.machine("ab"[number % 2]) | {"LAKESTREAM_JOURNAL_SNAPSHOT_ENTRIES": "10"}
            self.on(self.url, "append", "s", input=f"{number}\n", **variables)
        self.assertIn(len(self.keys("meta/snapshots")), (2, 3))  # a cancelled upload can arrive late
        numbers = [int(key.rpartition("/")[2]) for key in self.keys("meta/journal")]
        self.assertLess(len(numbers), max(numbers) + 1)
        self.assertEqual(self.on(self.url, "read", "s").split(), [str(number) for number in range(12)])

    def test_a_store_without_conditional_writes_is_refused(self):
        self.assertEqual(self.doctor(self.url)["metadata.atomic_creation"]["status"], "ok")
        refusal = self.on(self.url + "&conditional_writes=false", "stream", "create", "s", status=2)
        self.assertIn("needs atomic conditional writes", refusal)
        proxy = self.enterContext(S3Proxy(self.minio.endpoint))
        proxy.ignore_headers(["if-none-match"], self.minio.credentials.secret_key)
        careless = self.minio.url(self.prefix, proxy.endpoint)
        self.assertIn("ignores conditional writes", self.on(careless, "stream", "create", "s", status=1))
        self.assertEqual(self.doctor(careless, status=1)["metadata.atomic_creation"]["status"], "failed")

    def test_the_documented_rights_are_enough(self):
        (policy,) = re.findall(r"^```json\n(.*?)```", (ROOT / "docs/reference/s3.md").read_text(), re.S | re.M)
        policy = policy.replace("my-bucket", self.minio.bucket).replace("prod/", f"{self.prefix}/")
        writer = self.minio.credentials_with_policy(json.loads(policy)["Statement"]).environment()
        self.on(self.url, "stream", "create", "s", **writer)
        for value in "abc":
            self.on(self.url, "append", "s", input=value, LAKESTREAM_JOURNAL_SNAPSHOT_ENTRIES="1", **writer)
        self.assertIn(len(self.keys("meta/snapshots")), (2, 3))  # a cancelled upload can arrive late
        reader = self.minio.credentials_for(["s3:GetObject", "s3:ListBucket"]).environment()
        self.assertEqual(self.on(self.url, "read", "s", **reader), "a\nb\nc\n")

    def test_a_missing_entry_is_damage(self):
        self.on(self.url, "stream", "create", "s")
        self.minio.request("DELETE", f"/{self.minio.bucket}/{self.keys('meta/journal')[3]}")
        self.assertIn("journal entry is missing", self.on(self.url, "append", "s", input="a\n", status=5))


class Migration(BucketTestCase):
    def test_from_a_folder_to_the_bucket_and_on_to_postgres(self):
        data = self.tmp / "folder"
        gateway = GatewayTest.gateway(self, deployment=data)
        c = self.connect_to(gateway)
        p.create_topic(c, "t")
        self.assertEqual([store(c, "t", p.numbered(1, i)) for i in range(2)], [0, 1])
        wait_until(lambda: commit(c, "g", {("t", 0): 1}) == [0])
        gateway.stop()
        before = self.on(data, "read", "t", "--format", "json")

        self.lakestream("migrate", data, "--to", self.url)
        self.assertIn("already migrated", self.lakestream("migrate", data, "--to", self.url))
        self.assertIn("was migrated", self.on(data, "read", "t", status=1))
        shutil.rmtree(data)
        self.assertEqual(self.on(self.url, "read", "t", "--format", "json"), before)
        gateway = self.gateway()
        # The producer's retry is still recognized.
        self.assertEqual([store(self.connect_to(gateway), "t", p.numbered(1, i)) for i in (1, 2)], [1, 2])

        pg = self.enterContext(Postgres())
        lake = self.config(pg.new_url(), roots=lambda root: self.minio.url(f"{self.prefix}/{root}"))
        self.assertIn("still writing", self.lakestream("migrate", self.url, "--to", lake, status=1))
        gateway.stop()
        self.lakestream("migrate", self.url, "--to", lake)
        self.assertIn("was migrated", self.on(self.url, "read", "t", status=1))
        gateway = self.gateway(deployment=lake)
        c = self.connect_to(gateway)
        self.assertEqual(store(c, "t", p.numbered(1, 3)), 3)
        self.assertEqual(p.values(c, "t"), [b"1:0", b"1:1", b"1:2", b"1:3"])
        self.assertEqual(offsets_of(c, "g"), {("t", 0): 1})
        gateway.stop()


if __name__ == "__main__":
    unittest.main()
