"""After a restore, a table or an export equals its topic, or fails and says so."""

import random
import shutil
import subprocess
import unittest

from testlib import launcher, tables
from testlib.cases.table_case import GatewayTableTestCase, table_configs
from testlib.common import wait_until
from testlib.kafka import transacting, wire
from testlib.kafka.accounts import must
from testlib.kafka.keyed_records import keyed_batch
from testlib.kafka.producing import create_topic, metric, produce
from testlib.servers.postgres_server import Postgres
from testlib.tables import load, rows

import pyarrow.parquet

SETTINGS = {"transaction.abort.timed.out.transaction.cleanup.interval.ms": 50}
REMEDY = "lakestream table drop"


class RestoreTestCase(GatewayTableTestCase):
    settings = SETTINGS
    server = None

    def restart(self):
        self.stop()
        self.server = self.serve(settings=self.settings, arguments=["--no-maintenance"])
        self.client = self.connect(self.server)

    def stop(self):
        if self.server:
            self.server.stop()

    def back_up(self, name="backup"):
        self.run_command("backup", self.tmp / name)

    def run_restore(self, *arguments):
        command = [launcher.LAKESTREAM, "restore", *arguments, "--to", self.deployment]
        result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)
        self.assertEqual(result.returncode, 0, result.stderr)

    def restore(self, name="backup"):
        self.stop()
        shutil.rmtree(self.deployment / "meta")
        self.run_restore(self.tmp / name)

    def transact(self, topic, *values, commit=True):
        """With `commit=None`, returns the producer of an open transaction."""
        producer = transacting.Producer(self.client, topic)
        producer.send(topic, *values)
        if commit is not None:
            self.assertEqual(producer.end(commit), 0)
            self.await_stable(topic)
        return producer

    def await_stable(self, topic):
        wait_until(lambda: (data := transacting.fetch(self.client, topic)).last_stable_offset == data.high_watermark)

    def topic_values(self, topic):
        return sorted(self.run_command("read", topic).stdout.split())

    def try_export(self, topic, *options):
        """The export's values, or None if it reports that it has diverged."""
        folder = self.tmp / "exports" / (topic + "".join(options))
        folder.parent.mkdir(exist_ok=True)
        command = self.command("export", topic, folder, "--value", "text", *options)
        result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)
        if result.returncode != 0:
            self.assertEqual((result.returncode, "export to a new folder" in result.stderr), (1, True), result.stderr)
            return None
        found = load(folder).scan().to_arrow() if options else pyarrow.parquet.read_table(folder)
        return sorted(found["value"].to_pylist())


class RestoredTables(RestoreTestCase):
    UNAFFECTED = ("behind", "grown", "idle", "open")
    DIVERGED = ("empty", "hidden", "rewritten", "trimmed", "undone")

    def table_values(self, topic):
        return sorted(value for (value,) in rows(load(self.listed()[topic]["location"]), "value"))

    def await_tables(self, *topics):
        wait_until(lambda: {name for name, table in self.listed().items() if table["lag"] == 0} >= set(topics), 120)

    def set_table(self, topic, value):
        configs = [{"name": "lakestream.table", "value": value}]
        resource = {"resource_type": 2, "resource_name": topic, "configs": configs}
        must(self.client, "IncrementalAlterConfigs", 1, resources=[resource])

    def pass_the_backup(self):
        self.restart()
        topics = self.UNAFFECTED + self.DIVERGED
        for topic in topics:
            create_topic(self.client, topic, configs=table_configs())
            if topic != "empty":
                self.transact(topic, b"kept")
        self.await_tables(*topics)
        self.set_table("behind", "none")
        self.transact("behind", b"backlog")
        self.transact("open", b"never", commit=None)
        undone = self.transact("undone", b"old1", b"old2", commit=None)
        self.back_up()
        self.set_table("behind", "text")
        must(self.client, "CreatePartitions", 3, topics=[{"name": "grown", "count": 2, "assignments": None}])
        undone.commit()
        for topic in ("empty", "hidden", "rewritten", "trimmed"):
            self.transact(topic, b"old1", b"old2")
        for topic in ("empty", "hidden"):
            self.transact(topic, b"aborted", commit=False)
        self.await_tables(*set(topics) - {"open"})
        for topic in topics:
            self.assertEqual(self.try_export(topic), self.topic_values(topic))

    def test_a_table_or_an_export_continues_or_fails(self):
        self.pass_the_backup()
        before = {topic: self.table_values(topic) for topic in self.DIVERGED}
        self.restore()
        # The topics pass the checkpoints before a gateway sees them.
        for topic in self.UNAFFECTED + self.DIVERGED:
            for value in ("new1", "new2", "new3", "new4"):
                self.run_command("append", topic, stdin=value + "\n")
        self.run_command("trim", "trimmed", "--partition", 0, "--before", 4)
        self.restart()
        self.set_table("behind", "text")
        self.await_tables(*self.UNAFFECTED)
        for topic in self.UNAFFECTED:
            self.assertIn("new4", self.topic_values(topic))
            self.assertEqual(self.table_values(topic), self.topic_values(topic), topic)
            self.assertEqual(self.try_export(topic), self.topic_values(topic), topic)
        self.await_stable("undone")
        self.assertEqual({topic: self.try_export(topic) for topic in self.DIVERGED}, dict.fromkeys(self.DIVERGED))
        wait_until(lambda: metric(self.server, "failing_tables") == len(self.DIVERGED), 60)
        self.assertIn(REMEDY, self.server.log())
        self.assertEqual({topic: self.table_values(topic) for topic in self.DIVERGED}, before)
        states = {name: table["state"] for name, table in self.listed().items()}
        self.assertEqual(states, dict.fromkeys(self.UNAFFECTED, "active") | dict.fromkeys(self.DIVERGED, "diverged"))
        self.assertEqual(self.run_command("table", "list").stderr.count(REMEDY), len(self.DIVERGED))
        found = [(finding["table"], finding["kind"], REMEDY in finding["why"]) for finding in self.findings(status=5)]
        self.assertEqual(sorted(found), [(topic, "damaged_table", True) for topic in self.DIVERGED])

        for topic in self.DIVERGED:
            self.set_table(topic, "none")
            self.run_command("table", "drop", topic)
            self.set_table(topic, "text")
        self.await_tables(*self.DIVERGED)
        for topic in self.DIVERGED:
            self.assertEqual(self.table_values(topic), self.topic_values(topic), topic)
        self.assertEqual(self.findings("--deep"), [])


class RestoredTablesInUserCatalog(RestoredTables):
    def setUp(self):
        super().setUp()
        self.uri = self.enterContext(tables.rest_catalog_server())
        self.env["LAKESTREAM_CATALOG_TOKEN"] = tables.CATALOG_TOKEN
        self.settings = SETTINGS | {"table.catalog.uri": self.uri}

    def table_values(self, topic):
        return sorted(value for (value,) in rows(tables.user_catalog(self.uri).load_table(f"default.{topic}"), "value"))


class RestoredTablesInPlace(RestoredTables):
    def setUp(self):
        super().setUp()
        self.pg = self.enterContext(Postgres())
        self.deployment = self.tmp / "lake.toml"
        roots = "".join(f'{root} = "file://{self.tmp}/data/{root}"\n' for root in ("wal", "compacted"))
        self.deployment.write_text(f'metadata = "{self.pg.url}"\n{roots}')
        self.settings = SETTINGS | {"broker.session.timeout.ms": 30_000}

    def back_up(self, name="backup"):
        dump = [Postgres.require() / "pg_dump", "--no-owner", "--schema=lakestream", self.pg.url]
        (self.tmp / name).write_bytes(subprocess.run(dump, capture_output=True, check=True).stdout)

    def restore(self, name="backup"):
        self.stop()
        self.pg.sql("set client_min_messages = warning", "drop schema lakestream cascade")
        self.pg.sql("set role lake", f"\\i {self.tmp / name}")
        self.run_restore("--in-place")

    def test_a_table_whose_restored_record_is_new_is_checked(self):
        self.create(**table_configs())
        self.restart()
        self.await_tables("s")
        self.back_up()
        dump = self.tmp / "backup"
        active, new = (f'"state":"{state}"'.encode().hex() for state in ("active", "new"))
        dump.write_text(dump.read_text().replace(active, new))
        self.append(["lost"])
        self.await_tables("s")
        self.restore()
        self.assertEqual([finding["kind"] for finding in self.findings(status=5)], ["damaged_table"])
        self.assertEqual(self.listed()["s"]["state"], "diverged")

    def test_an_exporter_that_outlives_a_restore_commits_nothing(self):
        self.create()
        self.append(["kept"])
        follower = self.start("export", "s", self.tmp / "exports/s", "--value", "text", "--follow", "--interval", "1s")
        self.assertIn(b"exported 1 record", follower.stdout.readline())
        # As after a promotion, so that the follower's connections and their statements stay valid.
        self.pg.sql("update lakestream.store set history = 'lost'")
        self.run_restore("--in-place")
        self.append(["new"])
        self.assertEqual((follower.wait(120), follower.stdout.read()), (3, b""))
        self.assertEqual(self.try_export("s"), ["kept", "new"])


class RestoredExports(RestoreTestCase):
    def test_deleting_the_later_files_repairs_an_export(self):
        self.create()
        self.append(["kept"])
        self.try_export("s")
        self.back_up()
        self.append(["lost"])
        self.try_export("s")
        self.restore()
        self.append(["new"])
        self.assertIsNone(self.try_export("s"))
        (self.tmp / "exports/s/part-0000000001.parquet").unlink()
        self.assertEqual(self.try_export("s"), ["kept", "new"])

    def test_a_restore_that_was_undone(self):
        self.create()
        self.append(["kept"])
        self.back_up("early")
        self.append(["first"])
        self.back_up("late")
        self.restore("early")
        self.assertEqual(self.try_export("s"), ["kept"])
        self.append(["second"])
        self.assertEqual(self.try_export("s", "--iceberg"), ["kept", "second"])
        self.restore("late")
        self.assertEqual(self.try_export("s"), ["first", "kept"])
        self.assertIsNone(self.try_export("s", "--iceberg"))

    def test_an_undone_restore_has_aborted_what_the_next_one_keeps(self):
        self.restart()
        create_topic(self.client, "s")
        producer = self.transact("s", b"disputed", commit=None)
        self.send(self.client, "s", ["kept"])
        self.back_up("early")
        producer.commit()
        self.await_stable("s")
        self.back_up("late")
        self.restore("early")
        self.restart()
        self.await_stable("s")
        self.assertEqual(self.try_export("s"), ["kept"])
        self.restore("late")
        self.assertEqual(self.topic_values("s"), ["disputed", "kept"])
        self.assertIsNone(self.try_export("s"))

    def test_a_folder_that_was_rolled_back_without_a_restore(self):
        self.restart()
        create_topic(self.client, "s")
        self.transact("s", b"kept")
        self.stop()
        subprocess.run(["cp", "-a", self.deployment, self.tmp / "earlier"], check=True)
        self.restart()
        self.transact("s", b"old")
        self.transact("s", b"aborted", commit=False)
        self.assertEqual(self.try_export("s"), ["kept", "old"])
        self.deployment = self.tmp / "earlier"
        self.restart()
        self.transact("s", b"new")
        self.transact("s", b"aborted", commit=False)
        self.transact("s", b"newer")
        self.assertIsNone(self.try_export("s"))

    def test_a_checkpoint_that_an_earlier_release_wrote_after_the_restore(self):
        self.create()
        self.append(["kept"])
        self.back_up()
        self.restore()
        self.append(["new"])
        self.try_export("s")
        # Under another name of the same length, the field is unknown, and the file stays valid.
        file = self.tmp / "exports/s/part-0000000000.parquet"
        content = file.read_bytes()
        self.assertIn(b'"restore":', content)
        file.unlink()  # with its checksum
        file.write_bytes(content.replace(b'"restore":', b'"unknown":'))
        self.append(["newer"])
        self.assertEqual(self.try_export("s"), ["kept", "new", "newer"])

    def test_a_restore_takes_back_a_compaction_by_key(self):
        self.restart()
        create_topic(self.client, "s", configs={"cleanup.policy": "compact"})

        def write(*values):
            for value in values:
                self.assertEqual(produce(self.client, "s", keyed_batch([(0, value[:1], value, [])])).error_code, 0)
            self.run_command("compact", "--keys", "--now")

        write(b"a1", b"a2", b"b1")
        self.back_up()
        write(b"a3", b"c1")
        self.assertEqual(self.topic_values("s"), ["a3", "b1", "c1"])
        self.restore()
        self.restart()
        self.assertEqual(self.topic_values("s"), ["a2", "b1"])
        write(b"b2", b"d1")
        self.assertEqual(self.topic_values("s"), ["a2", "b2", "d1"])
        self.assertEqual(self.findings("--deep"), [])

    def test_a_thousand_partitions(self):
        self.create(partitions=1000)
        self.append_numbers(0, 3000)
        self.back_up()
        self.try_export("s")
        self.restore()
        self.run_command("append", "s", "--partition", 999, stdin="new\n")
        self.assertEqual(self.try_export("s"), self.topic_values("s"))
        self.restore()
        self.append_numbers(0, 3000)
        self.assertIsNone(self.try_export("s"))


class RandomRestores(RestoreTestCase):
    seeds = (1,)
    steps = 60

    def test_an_export_equals_its_topic_or_fails(self):
        outcomes = set()
        for seed in self.seeds:
            self.deployment = self.tmp / f"data-{seed}"
            self.restart()
            outcomes |= self.run_history(random.Random(seed), f"seed-{seed}")
        self.assertEqual(outcomes, {"continued", "failed"})

    def run_history(self, chance, topic):
        create_topic(self.client, topic)
        backups, outcomes, producer = [], set(), None
        for step in range(self.steps):
            value = b"%d" % step
            action = chance.choice(("plain", "transact", "transact", "transact", "backup", "export", "restore"))
            if action == "plain":
                self.assertEqual(produce(self.client, topic, wire.batch([value])).error_code, 0)
            elif action == "transact" and not producer:
                producer = self.transact(topic, value, commit=None)
            elif action == "transact":
                self.assertEqual(producer.end(chance.random() < 0.5), 0)
                self.await_stable(topic)
                producer = None
            elif action == "backup" or not backups:
                backups.append(f"{topic}-{step}")
                self.back_up(backups[-1])
            elif action == "export":
                self.check_export(topic)
            else:
                self.restore(chance.choice(backups[-3:]))
                self.restart()
                self.await_stable(topic)
                producer = None
                self.send(self.client, topic, [f"{step}-{i}" for i in range(chance.randrange(1, 6))])
                outcomes.add(self.check_export(topic))
        return outcomes

    def check_export(self, topic):
        found = self.try_export(topic)
        outcome = "failed" if found is None else "continued"
        if found is None:
            shutil.rmtree(self.tmp / "exports" / topic)
            found = self.try_export(topic)
        self.assertEqual(found, self.topic_values(topic), topic)
        return outcome


class RandomRestoresDeep(RandomRestores):
    seeds = range(2, 22)


if __name__ == "__main__":
    unittest.main(verbosity=2)
