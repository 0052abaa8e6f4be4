"""A gateway serves an idempotent producer, and compacts, while the network to its bucket fails.

Nothing acknowledged may be lost, duplicated, changed or reordered.
"""

import collections
import random
import time
import unittest
from typing import Any

from testlib import (
    launcher,
    wheels,  # noqa: F401
)
from testlib.cases.cloud_case import CloudTestCase
from testlib.servers.cloud_servers import Azurite, FakeGcs

from confluent_kafka import Producer

PARTITIONS, ROUNDS, RECORDS_PER_ROUND = 8, 40, 200
FAULTS: list[dict[str, Any]] = [
    {"action": "drop_response"},
    {"action": "reset_request"},
    {"action": "reset_response"},
    {"action": "respond", "status": 429},
    {"action": "respond", "status": 503},
    {"action": "replace", "status": 500},
    {"action": "delay", "seconds": 1},
    {"action": "hold"},
    {"action": "corrupt_request", "with_header": "content-md5"},
    {"action": "corrupt_request", "contains": "uploadType=multipart", "offset": -100},
    {"action": "corrupt", "with_header": "range"},
]


class FaultsTestCase(CloudTestCase):
    def disturb(self, chance: random.Random) -> None:
        self.injected += self.proxy.stats()["faults"]
        self.proxy.reset()  # also lets held requests reach the server, late
        for fault in chance.sample(FAULTS, 3):
            self.proxy.add_fault(**fault)

    def test_acknowledged_records_survive(self) -> None:
        self.injected = 0
        self.deployment.write_text(self.deployment.read_text().replace('"1m"', '"5s"'))
        self.command("stream", "create", "t", "--partitions", PARTITIONS)
        gateway = self.gateway(deployment=self.deployment, env=self.env)
        producer = Producer({"bootstrap.servers": gateway.address, "enable.idempotence": True})
        chance, sent, errors = random.Random(1), collections.defaultdict(list), list[Any]()
        for round_number in range(ROUNDS):
            self.disturb(chance)
            for _ in range(RECORDS_PER_ROUND):
                partition, value = chance.randrange(PARTITIONS), chance.randbytes(200).hex()
                producer.produce("t", value, partition=partition, on_delivery=lambda error, _: errors.append(error))
                sent[partition].append(value)
            if round_number == ROUNDS // 2:
                gateway.kill()
                self.proxy.reset()
                gateway.start()
            elif round_number % 8 == 7:
                gateway.run("compact", "--now", check=False)
            elif round_number % 8 == 3:
                self.proxy.stall()
                time.sleep(2)
                self.proxy.resume()
            self.assertEqual(producer.flush(240), 0)
        self.assertEqual(errors, [None] * ROUNDS * RECORDS_PER_ROUND)
        for partition, values in sent.items():
            self.disturb(chance)
            read = launcher.kcat(gateway, "-C", "-t", "t", "-p", partition, "-e", "-q", timeout=240).stdout.split()
            self.assertTrue(read == values, f"partition {partition} has other records")
        self.proxy.reset()
        self.assertTrue(any(key.endswith(".parquet") for key in self.server.keys(self.prefix)))
        self.command("fsck", "--deep")
        print(f"{self.injected} faults")
        self.assertGreater(self.injected, ROUNDS)


class AzureFaultsDeep(FaultsTestCase):
    server_class = Azurite


class GcsFaultsDeep(FaultsTestCase):
    server_class = FakeGcs


if __name__ == "__main__":
    unittest.main()
