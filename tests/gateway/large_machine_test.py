"""A gateway that takes the machine for one with 16 cores, and so has more threads than there are cores."""

import os
import random
import re
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from testlib import harness
from testlib.kafka import wire
from testlib.kafka.kafka_calls import BROKER, ClientTestCase, partitions_of

WORKERS = min(8, os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE") >> 30)
PARTITIONS, BATCHES, RECORDS = 8, 16, 500


def values_of(partition, batch):
    """Half a MiB that compresses to half, so that it is validated on the pool."""
    generator = random.Random(partition * BATCHES + batch)
    return [generator.randbytes(512).hex().encode() for _ in range(RECORDS)]


class LargeMachine(ClientTestCase):
    def start(self, **settings):
        environment = harness.preloading(os.environ["LAKESTREAM_MANY_CORES"])
        return self.gateway(settings={"num.network.threads": None, **settings}, env=environment)

    def threads(self, gateway):
        configs = self.connect(gateway).configs(str(gateway.node_id), BROKER)
        return [int(configs[f"num.{kind}.threads"].value) for kind in ("network", "validation")]

    def test_explicit_settings_win(self):
        self.assertEqual(self.threads(self.start()), [WORKERS, max(2, WORKERS)])
        self.assertEqual(self.threads(self.start(**{"num.network.threads": 3, "num.validation.threads": 1})), [3, 1])

    def test_each_worker_adds_two_arenas(self):
        statistics = "stats_print:true,stats_print_opts:mdablxe"
        gateway = self.gateway(env=harness.preloading(os.environ["LAKESTREAM_MANY_CORES"], MALLOC_CONF=statistics))
        gateway.stop()
        # A build with a sanitizer has that one's allocator.
        sanitized = re.search(rb"__[at]san_init", Path(gateway.program).read_bytes())
        expected = [] if sanitized else [str(2 + 2 * WORKERS)]
        self.assertEqual(re.findall(r"^Arenas: (\d+)", gateway.log(), re.MULTILINE), expected)

    def test_records_survive_parallel_validation_and_repacking(self):
        gateway = self.start()
        self.assertEqual(self.connect(gateway).create("t", PARTITIONS).error_code, 0)

        def produce(partition):
            client = self.connect(gateway)
            for batch in range(BATCHES):
                values = values_of(partition, batch)
                # Only uncompressed batches are large enough to be encoded before the last is fetched.
                client.produce("t", values, [partition], compression="zstd" if batch % 4 == 0 else None)

        def check(partition):
            client, found = self.connect(gateway), []
            while len(found) < BATCHES * RECORDS:
                client.send_fetch("t", {partition: len(found)}, max_wait_ms=1000)
                fetched = partitions_of(client.receive())[partition]
                self.assertEqual(fetched.error_code, 0)
                found += [record.value for record in wire.records(fetched.records)]
            self.assertEqual(found, [value for batch in range(BATCHES) for value in values_of(partition, batch)])

        with ThreadPoolExecutor(PARTITIONS) as pool:
            list(pool.map(produce, range(PARTITIONS)))
            gateway.run("compact", "--now")
            gateway.stop()
            self.assertGreaterEqual(len(list(self.tmp.glob("data/compacted/**/*.parquet"))), PARTITIONS)
            gateway.start()
            list(pool.map(check, range(PARTITIONS)))
        gateway.run("fsck", "--deep")


if __name__ == "__main__":
    unittest.main()
