"""The command and a Java implementation of the format on one deployment. Usage: interop_test.py LAKESTREAM

The Java side is ours, written from the specification on the libraries that Ursa uses. What Ursa itself wrote is
tested in tests/ursa.
"""

import json
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from testlib import harness, launcher
from testlib.cases.cluster_case import ClusterTestCase, main
from testlib.cases.ursa_case import NO_SETTLING, listing, recording
from testlib.common import wait_until
from testlib.kafka.kafka_calls import Client
from testlib.kafka.transacting import Producer
from testlib.servers.brokers import background
from testlib.servers.oxia_server import Oxia
from testlib.servers.postgres_server import Postgres

from peer import Peer, PeerError

TOPIC = "orders-topic-id-DoZSD7MWQRGZSg7TTy1u7w"
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")


class Interop(ClusterTestCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.java = cls.enterClassContext(Peer(cls.s3.endpoint, cls.s3.bucket, cls.s3.environment()))

    def start_oxia(self):
        oxia = self.enterContext(Oxia(shards=3))
        self.addCleanup(self.java, "disconnect")
        return oxia

    def connect(self, oxia):
        self.java("connect", address=oxia.addresses[0], prefix=self.prefix)

    def ursa_deployment(self):
        """Two partitions that share WAL objects. The start of the first is compacted."""
        oxia = self.start_oxia()
        self.connect(oxia)
        self.configure(oxia.url, NO_SETTLING)
        self.logs = self.java("create", stream=TOPIC, partitions=2)
        self.values = [[], []]
        for codec in CODECS:
            entries = [(partition, [f"{codec}-{i}-{j}" for j in range(i + 1)]) for i, partition in enumerate((0, 1, 0))]
            self.java("append", codec=codec, entries=[(self.logs[partition], values) for partition, values in entries])
            for partition, values in entries:
                self.values[partition] += values
        self.java("compact", stream=TOPIC, log=self.logs[0], offset=0, records=3)

    def append(self, values, *options, stream="orders"):
        self.ok("append", stream, "--partition", 0, *options, stdin="".join(f"{v}\n" for v in values).encode())

    def expect_same(self, values, start=0, stream=TOPIC, log=None, partition=0):
        """Both sides read these values from offset `start` on. Returns Java's entries."""
        records = self.json_lines("read", stream, "--partition", partition, "--binding", "kafka", "--format", "json")
        self.assertEqual([(r["offset"], r["value"]) for r in records], list(enumerate(values, start)))
        entries = self.java("read", stream=stream, log=self.logs[partition] if log is None else log, offset=0)
        read = [pair for entry in entries for pair in enumerate(entry["values"], entry["header"]["offset"])]
        self.assertEqual(read, list(enumerate(values, start)))
        ours = self.json_lines("read", stream, "--partition", partition, "--binding", "raw", "--format", "json")
        self.assertEqual(
            [(e["offset"], e["record_count"], e["timestamp_ms"]) for e in ours],
            [(e["header"]["offset"], e["header"]["records"], e["header"]["timestamp"]) for e in entries],
        )
        return entries

    def test_the_java_side_writes_the_catalog_records_that_ursa_does(self):
        def without_ids(records):
            ids = rb'[-0-9a-f]{36}|(?<="streamId":)\d+'
            pairs = ((re.sub(r"id/\d+", "id/", key), re.sub(ids, b"", value)) for key, value in records)
            return sorted(pair for pair in pairs if "events" in pair[0] or b"events" in pair[1])

        oxia = self.start_oxia()
        self.connect(oxia)
        self.java("create", stream="events", partitions=1)
        written = [(key, value) for key, (_, value) in listing(oxia).items()]
        recorded = without_ids((key, value) for key, value, _ in recording("fresh").records)
        self.assertEqual(without_ids(written), recorded)
        self.assertEqual((len(written), len(recorded)), (5, 4))  # and the generator, but no namespace

    def test_an_impossible_marker_is_repaired_with_oxias_own_client(self):
        oxia = self.start_oxia()
        self.connect(oxia)
        self.configure(oxia.url, NO_SETTLING)
        self.ok("stream", "create", "orders")
        for value in "abc":
            self.append([value])
        log = self.json_lines("stream", "describe", "orders", "--json")[0]["partitions"][0]["log_id"]
        self.java("import", log=log, key=f"/mark-deleted-offsets/{log}", hex=b"90".hex())
        for arguments in (["retain"], ["read", "orders"], ["append", "orders"], ["fsck", "--json"]):
            result = self.command(*arguments, stdin=b"x\n")
            self.assertEqual(result.returncode, 5, result)
        (found,) = [each for each in json.loads(result.stdout)["findings"] if each["severity"] == "damage"]
        self.java("import", log=found["log"], key=found["record"], hex=found["safe_value"].encode().hex())
        self.ok("fsck", "--deep")
        self.append(["d"])
        self.assertEqual(self.ok("read", "orders"), b"a\nb\nc\nd\n")

    def source_with_gaps(self):
        """Returns a gateway, and the value at each offset of "orders" from its start, which is inside a batch."""
        source = launcher.Gateway(arguments=["--no-maintenance"])
        source.program = harness.BINARY
        client = self.enterContext(Client(self.enterContext(source).address))
        client.create("orders", configs={"cleanup.policy": "compact,delete", "lakestream.cleaning": "true"})
        keys = [b"gone", b"also gone", b"a", b"b", b"c", b"b"]
        client.produce("orders", keys, keys=keys)
        client.produce("orders", [b"last"], keys=[b"last"])
        self.assertIn("removed 1 of", source.run("compact", "--keys", "--now").stdout)
        client.delete_records("orders", 2)
        producer = Producer(client)
        source.run("stream", "set", "orders", "cleanup.policy=delete")
        wait_until(lambda: client.configs("orders")["cleanup.policy"].value == "delete")
        for values, commit in (([b"aborted"] * 100, False), ([b"committed"], True)):
            producer.send("orders", *values)
            self.assertEqual(producer.end(commit), 0)
        return source, list(enumerate(["a", None, "c", "b", "last", *[None] * 100, "committed"], 2))

    def test_a_mirror_is_read_with_fillers_in_its_gaps(self):
        source, expected = self.source_with_gaps()
        postgres = self.enterContext(Postgres())
        url = postgres.new_url()
        self.configure(url, NO_SETTLING + "staging = false\n")
        self.ok("stream", "create", "other")
        command = [harness.BINARY, "mirror", "run", source.address, "--deployment", self.deployment]
        with background(command, env=self.environment) as run:
            wait_until(lambda: b"committed" in self.command("read", "orders").stdout)
            run.terminate()
            self.assertEqual(run.wait(60), 0)
        (stream,) = self.json_lines("stream", "describe", "orders", "--json")
        log = stream["partitions"][0]["log_id"]
        query = f"select encode(key, 'escape'), encode(value, 'hex') from {url.rpartition('=')[2]}.records"
        for kind in ("RAW", "PARQUET"):
            # The Java side reads only Oxia, which cannot hold a mirror, so it gets a copy of the log's index.
            self.connect(self.start_oxia())
            rows = postgres.sql(query)
            for key, value in re.findall(rf"({log:020}-\d+-\d+|/mark-deleted-offsets/{log})\|(\w+)", rows):
                self.java("import", log=log, key=key, hex=value)
            entries = self.java("read", stream=stream["stored_name"], log=log, offset=0)
            read = [pair for entry in entries for pair in enumerate(entry["values"], entry["header"]["offset"])]
            # The filler below the start was the last entry when the log was trimmed.
            self.assertEqual([pair for pair in read if pair != (1, None)], expected)
            self.assertEqual({entry["type"] for entry in entries}, {kind})
            self.ok("compact", "--now")

    def test_a_raw_stream_of_ours_stays_readable_when_ursa_compacts_it(self):
        self.ursa_deployment()
        self.ok("adopt")
        self.ok("stream", "create", "plain", "--binding", "raw")
        (log,) = self.java("logs", stream="plain")
        self.java("append", entries=[(log, ["a"]), (log, ["b"])])
        self.java("compact", stream="plain", log=log, offset=0, records=1)
        self.assertEqual(self.expect_same(["a", "b"], stream="plain", log=log)[0]["type"], "PARQUET")

    def test_appends_compactions_trims_and_fences_interleave(self):
        self.ursa_deployment()
        self.ok("adopt", "--maintenance", "on")
        log, values = self.logs[0], self.values[0]
        for codec in CODECS:
            ours = [f"ours-{codec}-{i}" for i in range(200)]
            self.append(ours, "--batch", 1 if codec == "none" else 50, "--compression", codec)
            (ack,) = self.java("append", entries=[(log, [f"theirs-{codec}"])])
            values += [*ours, f"theirs-{codec}"]
            self.assertEqual(ack["offset"], len(values) - 1)
        raw = self.expect_same(values)

        # Each side compacts what both wrote, after a range that the other compacted.
        self.ok("compact", "--now")
        compacted = self.expect_same(values)
        self.assertEqual([entry["header"] for entry in compacted], [entry["header"] for entry in raw])
        self.assertEqual({entry["type"] for entry in compacted}, {"PARQUET"})
        middle = len(values)
        for value in ("x", "y", "z"):
            self.append([value])
            values.append(value)
        self.assertEqual(self.java("compact", stream=TOPIC, log=log, offset=middle, records=2), middle + 2)
        self.expect_same(values)

        self.assertEqual(self.java("trim", log=log, offset=11), 12)
        self.java("hard_trim", stream=TOPIC, log=log, offset=12)
        self.expect_same(values[12:], start=12)
        self.ok("trim", "orders", "--partition", 0, "--before", middle)
        self.ok("retain")
        self.assertEqual(self.java("trim", log=log, offset=20), middle)
        self.expect_same(values[middle:], start=middle)
        self.ok("fsck", "--deep")

        self.java("fence", log=log)
        self.assertEqual(self.command("append", "orders", "--partition", 0, stdin=b"late\n").returncode, 1)
        self.expect_same(values[middle:], start=middle)

    def test_java_reads_the_batches_of_transactions(self):
        oxia = self.start_oxia()
        self.configure(oxia.url)
        self.connect(oxia)
        self.ok("stream", "create", TOPIC)
        self.logs = self.java("logs", stream=TOPIC)
        gateway = self.start("serve", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", env=self.environment)
        ready = next(line for line in gateway.stderr if b"ready for Kafka clients" in line)
        address = re.search(rb"://(\S+)", ready)[1].decode()
        for codec in CODECS:
            producer = ["kcat", "-b", address, "-P", "-t", "orders", "-z", codec, "-X", "transactional.id=t"]
            subprocess.run(producer, input=f"{codec * 50}\n".encode(), check=True, capture_output=True, timeout=120)
        gateway.terminate()
        self.assertEqual(gateway.wait(60), 0)
        self.expect_same([codec * 50 for codec in CODECS])
        self.ok("compact", "--now")
        self.expect_same([codec * 50 for codec in CODECS])

    def test_java_joins_a_deployment_of_ours(self):
        oxia = self.start_oxia()
        self.configure(oxia.url)
        self.connect(oxia)
        self.ok("stream", "create", TOPIC, "--partitions", 20)
        self.logs = self.java("logs", stream=TOPIC)
        log = self.logs[0]

        writer = self.start("append", TOPIC, "--partition", 0, "--offsets", env=self.environment)
        acknowledged = {}
        for i in range(20):
            writer.stdin.write(b"ours-%d\n" % i)
            writer.stdin.flush()
            acknowledged[self.java("append", entries=[(log, [f"theirs-{i}"])])[0]["offset"]] = f"theirs-{i}"
            acknowledged[int(writer.stdout.readline().split()[2])] = f"ours-{i}"
        writer.stdin.close()
        self.assertEqual(writer.wait(), 0)
        self.expect_same([acknowledged[offset] for offset in range(40)])

        # The gateway's records may be anywhere, and inspect keeps them private.
        secret = {"key": "/lakestream/gateway/users/alice", "value": "stored-key", "partition": "any"}
        self.java("put", address=oxia.addresses[0], **secret, ephemeral=True)
        self.assertEqual(len(self.json_lines("fsck", "--json")), 1)
        shown = self.json_lines("inspect", "meta", secret["key"], "--json")[0]
        self.assertEqual(shown["kind"], "gateway")
        self.assertNotIn(secret["value"], json.dumps(shown))

        # Our drop fences the log and then waits for the other side's lease.
        lease = self.java("lease", log=log)
        with ThreadPoolExecutor(1) as pool:
            drop = pool.submit(self.ok, "stream", "drop", TOPIC)
            while not self.java("has_fence", log=log) and not drop.done():
                time.sleep(0.02)
            with self.assertRaisesRegex(PeerError, "fenced"):
                self.java("append", entries=[(log, ["late"])])
            self.assertEqual(len(self.java("read", stream=TOPIC, log=log, offset=0)), 40)
            self.java("release", log=log, key=lease)
            drop.result()
        self.assertEqual(self.java("read", stream=TOPIC, log=log, offset=0), [])


if __name__ == "__main__":
    main()
