"""A gateway that finds a memory limit in the files of its control group, or a kernel without IPv6."""

import os
import socket
import subprocess
import unittest

from testlib import no_ipv6
from testlib.common import skip
from testlib.kafka import producing, wire
from testlib.kafka.kafka_calls import BROKER, ClientTestCase
from testlib.launcher import Gateway

MIB = 1 << 20
POOLS = (
    "queued.max.request.bytes",
    "handler.memory.bytes",
    "fetch.memory.bytes",
    "fetch.large.batch.memory.bytes",
    "queued.max.response.bytes",
    "group.memory.bytes",
)
GROUPS = {1: ("4:memory:/pod", "memory/memory.limit_in_bytes"), 2: ("0::/", "memory.max")}
UNSHARE = ["unshare", "--map-root-user", "--mount"]
LIMIT = """mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory && echo "$1" >groups &&
mount --bind groups /proc/$$/cgroup && echo "$3" >"$2" && cd "$OLDPWD" && shift 3 && exec "$@"
"""


class MemoryLimit(ClientTestCase):
    def limited(self, mib, version=2, **options):
        prefix = [*UNSHARE, "sh", "-c", LIMIT, "sh", *GROUPS[version], str(mib * MIB)]
        if subprocess.run([*prefix, "true"], check=False).returncode:
            skip("namespaces cannot be created here")
        gateway = Gateway(**options)
        self.addCleanup(gateway.close)
        command = gateway.command()
        gateway.command = lambda: [*prefix, *command]
        return gateway.start()

    def pools(self, gateway):
        configs = self.connect(gateway).configs(str(gateway.node_id), BROKER)
        return [int(configs[name].value) / MIB for name in POOLS]

    def test_the_pools_follow_both_versions_of_control_groups(self):
        self.assertEqual(self.pools(self.limited(1024, version=1)), [64, 64, 32, 128, 128, 384])
        self.assertEqual(self.pools(self.limited(2048, version=2)), [128, 128, 64, 256, 256, 384])

    def test_given_settings_win_and_responses_keep_their_proportion(self):
        given = {"handler.memory.bytes": 256 * MIB, "fetch.memory.bytes": 100 * MIB}
        self.assertEqual(self.pools(self.limited(1024, settings=given)), [64, 256, 100, 128, 400, 384])

    def test_the_cache_shrinks_unless_its_size_is_given(self):
        def cached_mib(name, table):
            stores = {"metadata": "lmdb", "wal": "file", "compacted": "file"}
            urls = "".join(f'{key} = "{kind}://{self.tmp}/{name}/{key}"\n' for key, kind in stores.items())
            (self.tmp / f"{name}.toml").write_text(urls + table)
            gateway = self.limited(1024, deployment=self.tmp / f"{name}.toml", arguments=["--no-maintenance"])
            client = self.connect(gateway)
            self.assertEqual(client.create("t").error_code, 0)
            for _ in range(160):
                offset = client.produce("t", [os.urandom(MIB // 2)]).base_offset
                client.fetch("t", offset)
            return gateway.metrics()["lakestream_reader_cache_bytes"] / MIB

        self.assertLessEqual(cached_mib("default", ""), 32)
        self.assertGreater(cached_mib("given", '[reader]\ncache_bytes = "128MiB"\n'), 48)

    def test_the_largest_request_still_fits(self):
        client = self.connect(self.limited(1024))
        self.assertEqual(client.create("t", 2, {"max.message.bytes": str(64 * MIB)}).error_code, 0)
        values = [os.urandom(62 * MIB), os.urandom(37 * MIB)]
        data = [{"index": index, "records": wire.batch([value])} for index, value in enumerate(values)]
        topics = [{"name": "t", "partition_data": data}]
        (topic,) = client.call("Produce", 9, acks=-1, timeout_ms=60000, topic_data=topics).responses
        self.assertEqual([partition.error_code for partition in topic.partition_responses], [0, 0])
        for index, value in enumerate(values):
            self.assertTrue(producing.values(client, "t", index) == [value])


class AddressFamilies(unittest.TestCase):
    def families(self, host, prefix=()):
        """The loopback addresses at which the metrics port of this host accepts connections."""
        gateway = Gateway()
        self.addCleanup(gateway.close)
        command = [f"{host}:0" if word == "127.0.0.1:0" else word for word in gateway.command()]
        gateway.command = lambda: [*prefix, *command]
        port = int(gateway.start().status_url.rpartition(":")[2])
        accepted = []
        for family, address in ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")):
            with socket.socket(family) as client:
                if client.connect_ex((address, port)) == 0:
                    accepted.append(address)
        return accepted

    def setUp(self):
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            skip("this machine has no IPv6")

    def test_only_the_wildcard_of_ipv6_accepts_both(self):
        self.assertEqual(self.families("[::]"), ["127.0.0.1", "::1"])
        self.assertEqual(self.families("0.0.0.0"), ["127.0.0.1"])

    def test_without_ipv6_only_the_wildcard_falls_back(self):
        self.assertEqual(self.families("[::]", no_ipv6.PREFIX), ["127.0.0.1"])
        with self.assertRaisesRegex(AssertionError, "cannot listen"):
            self.families("[::1]", no_ipv6.PREFIX)


if __name__ == "__main__":
    unittest.main()
