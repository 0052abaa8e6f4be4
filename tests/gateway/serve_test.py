"""Starting, stopping and clustering `lakestream serve`."""

import itertools
import re
import shutil
import socket
import subprocess
import unittest
import urllib.error
from pathlib import Path

from testlib.common import wait_until
from testlib.kafka import producing, wire
from testlib.launcher import LAKESTREAM, Gateway, GatewayTest, kcat


def brokers(gateway):
    with wire.Connection(gateway.address) as connection:
        response = connection.call("Metadata", 12, topics=[])
    return {broker.node_id: f"{broker.host}:{broker.port}" for broker in response.brokers}


class Serve(GatewayTest):
    def refused(self, *arguments):
        command = [LAKESTREAM, "serve", "--deployment", self.tmp / "data", "--metrics", "0", *arguments]
        return subprocess.run(command, capture_output=True, text=True, timeout=60)

    def test_records_survive_a_restart_and_a_kill(self):
        gateway = self.gateway()
        kcat(gateway, "-P", "-t", "greetings", input="one\n")
        gateway.stop()
        kcat(gateway.start(), "-P", "-t", "greetings", input="two\n")
        gateway.kill()
        self.assertEqual(kcat(gateway.start(), "-C", "-t", "greetings", "-e").stdout, "one\ntwo\n")
        self.assertEqual(gateway.run("read", "greetings").stdout, "one\ntwo\n")
        gateway.run("fsck")

    def test_only_large_wal_objects_bypass_the_page_cache(self):
        gateway, trace = Gateway({"wal.direct.io.bytes": 800_000}, arguments=["--no-maintenance"]), self.tmp / "trace"
        command = ["strace", "-D", "-f", "-e", "trace=fcntl", "-o", trace, *gateway.command()]
        gateway.command = lambda: command
        self.enterContext(gateway)
        self.addCleanup(gateway.kill)  # LeakSanitizer cannot check a traced process
        with wire.Connection(gateway.address) as connection:
            producing.create_topic(connection, "t")
            for size, direct in ((700_000, False), (900_000, True)):
                self.assertEqual(producing.produce(connection, "t", wire.batch([bytes(size)])).error_code, 0)
                producing.await_packs(gateway)
                self.assertEqual(bool(re.search(r"F_SETFL.*\bO_DIRECT\b", trace.read_text())), direct, size)

    def test_a_restore_does_not_reissue_producer_ids(self):
        def new_id():
            with wire.Connection(gateway.start().address) as connection:
                response = connection.call("InitProducerId", 4, transactional_id=None)
            gateway.stop()
            self.assertEqual(response.error_code, 0)
            return response.producer_id

        gateway = self.gateway()
        gateway.stop()
        gateway.run("backup", self.tmp / "backup")
        before = new_id()
        shutil.rmtree(self.tmp / "data" / "meta")
        restore = [LAKESTREAM, "restore", self.tmp / "backup", "--to", self.tmp / "data"]
        subprocess.run(restore, check=True, capture_output=True, timeout=60)
        self.assertGreater(new_id(), before)

    def test_health_and_metrics(self):
        gateway = self.gateway()
        self.assertEqual(gateway.get("/health"), "ok\n")
        metrics = gateway.metrics()
        self.assertEqual(metrics["lakestream_gateway_nodes"], 1)
        self.assertTrue(any('="compaction"' in name for name in metrics), "maintenance has no metrics")
        with self.assertRaises(urllib.error.HTTPError) as raised:
            gateway.get("/other")
        self.assertEqual(raised.exception.code, 404)

    def test_an_idle_gateway_is_small(self):
        gateway = self.gateway()
        kcat(gateway, "-L")
        if b"__asan_init" not in Path(LAKESTREAM).read_bytes():
            self.assertLess(gateway.memory_mib("RssAnon"), 50)

    def test_advertised_address(self):
        gateway = self.gateway(arguments=["--advertise", "gateway.invalid:1234"])
        self.assertEqual(brokers(gateway), {0: "gateway.invalid:1234"})

    def test_a_port_in_use_creates_nothing(self):
        with socket.create_server(("127.0.0.1", 0)) as taken:
            result = self.refused("--listen", f"127.0.0.1:{taken.getsockname()[1]}")
        self.assertEqual(result.returncode, 1)
        self.assertIn("cannot listen", result.stderr)
        self.assertFalse((self.tmp / "data").exists())

    def test_bad_options(self):
        any_port = ["--listen", "127.0.0.1:0"]
        for arguments, message in [
            (["--listen", "9092"], "must be HOST:PORT"),
            (["--listen", "::1:9092"], "brackets"),
            (["--listen", "127.0.0.1:65536"], "port from 0 to 65535"),
            (["--listen", "HTTP://127.0.0.1:1"], "must have the protocol"),
            (["--listen", "127.0.0.1:1,127.0.0.1:1"], "different addresses"),
            ([*any_port, "--advertise", "0.0.0.0:1"], "clients can connect to"),
            ([*any_port, "--advertise", "a:1", "--advertise", "b:1"], "one --advertise for each"),
            ([*any_port, "--set", "num.partitions"], "NAME=VALUE"),
            ([*any_port, "--set", "num.partition=3"], "unknown gateway setting"),
            ([*any_port, "--set", "max.connections=many"], "max.connections must be a whole number"),
            ([*any_port, "--set", "group.max.size=0"], "group.max.size must be a whole number"),
            ([*any_port, "--set", "compaction.check.interval.ms=0"], "compaction.check.interval.ms must be"),
            (["--listen", "SSL://127.0.0.1:0"], "ssl.certificate.location"),
            (["--listen", "0.0.0.0:0"], "--allow-unauthenticated"),
        ]:
            with self.subTest(arguments):
                result = self.refused(*arguments)
                self.assertEqual(result.returncode, 2, result.stderr)
                self.assertIn(message, result.stderr)
                self.assertFalse((self.tmp / "data").exists())

    def test_the_command_line_overrides_the_configuration(self):
        config = self.tmp / "lake.toml"
        config.write_text(
            f'metadata = "lmdb://{self.tmp}/m"\nwal = "file://{self.tmp}/w"\ncompacted = "file://{self.tmp}/c"\n'
            '[gateway]\nnode.id = 7\n"broker.rack" = "a"\n'
        )
        gateway = self.gateway(deployment=config, settings={"broker.rack": "b"})
        with wire.Connection(gateway.address) as connection:
            (broker,) = connection.call("Metadata", 12, topics=[]).brokers
        self.assertEqual((broker.node_id, broker.rack), (7, "b"))


class Membership(GatewayTest):
    def test_gateways_come_and_go(self):
        first, second, third = (self.gateway() for _ in range(3))
        everyone = {0: first.address, 1: second.address, 2: third.address}
        for gateway in (first, second, third):
            wait_until(lambda gateway=gateway: brokers(gateway) == everyone)
        second.stop()
        wait_until(lambda: brokers(first).keys() == {0, 2})
        first.kill()
        wait_until(lambda: brokers(third).keys() == {2})
        self.assertEqual([self.gateway().node_id, second.start().node_id, first.start().node_id], [3, 1, 0])

    def test_a_fixed_node_id_is_exclusive(self):
        first = self.gateway(settings={"node.id": 5})
        with self.assertRaisesRegex(AssertionError, "another gateway has this node.id"):
            Gateway(deployment=first.deployment, settings={"node.id": 5}).__enter__()
        self.assertEqual(brokers(first), {5: first.address})

    def test_a_new_gateway_takes_only_its_share(self):
        def leaders(gateway):
            with wire.Connection(gateway.address) as connection:
                (topic,) = connection.call("Metadata", 12, topics=[{"name": "t"}]).topics
            return [partition.leader_id for partition in sorted(topic.partitions, key=lambda p: p.partition_index)]

        first = self.gateway(settings={"num.partitions": 1000})
        self.gateway()
        wait_until(lambda: len(brokers(first)) == 2)
        before = wait_until(lambda: leaders(first))
        third = self.gateway()
        wait_until(lambda: len(brokers(first)) == 3)
        after = leaders(first)
        self.assertEqual(after, leaders(third))
        # Keeping the shares even moves a few partitions between the other two.
        self.assertLess(sum(new not in (old, 2) for old, new in zip(before, after, strict=True)), 80)
        self.assertEqual(sorted(map(after.count, range(3))), [333, 333, 334])

    def test_the_last_gateway_never_lists_no_broker(self):
        gateway = self.gateway(settings={"num.partitions": 200})
        # Giving up these partitions prolongs the drain.
        kcat(gateway, "-P", "-t", "t", "-K:", input="".join(f"{i}:x\n" for i in range(1000)))
        with wire.Connection(gateway.address) as connection, self.assertRaises(OSError):
            for i in itertools.count():
                self.assertEqual(len(connection.call("Metadata", 12, topics=[]).brokers), 1)
                if i == 0:
                    gateway.process.terminate()
        self.assertEqual(gateway.process.wait(60), 0)

    def test_drain_answers_a_long_poll(self):
        gateway = self.gateway()
        kcat(gateway, "-P", "-t", "t", input="x\n")
        with wire.Connection(gateway.address) as connection:
            partition = {"partition": 0, "fetch_offset": 1, "partition_max_bytes": 1000}
            topics = [{"topic": "t", "partitions": [partition]}]
            connection.send("Fetch", 12, max_wait_ms=600_000, min_bytes=1, topics=topics)
            # The metric counts the request's bytes only while it is being handled.
            wait_until(lambda: gateway.metrics()["lakestream_gateway_request_memory_bytes"] > 0)
            gateway.process.terminate()
            self.assertEqual(connection.receive().error_code, 0)
            self.assertTrue(connection.is_closed())
        self.assertEqual(gateway.process.wait(60), 0)


if __name__ == "__main__":
    unittest.main()
