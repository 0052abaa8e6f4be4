"""Three gateways on MinIO and Oxia serve Java's verifiable producer and consumer while processes fail.

Nothing acknowledged may be lost, duplicated or reordered. Each fault prints the longest time for which a partition
acknowledged nothing.
"""

import os
import random
import unittest

from testlib.cases.outage_case import (
    PARTITIONS,
    FaultsTestCase,
)


class Faults(FaultsTestCase):
    def test_drain_and_kill(self):
        self.refuse_uploads(0)
        self.drain_gateway(0)
        self.kill_gateway(1)
        self.verify()


class FaultsDeep(FaultsTestCase):
    def test_every_fault(self):
        chance = random.Random(int(os.environ.get("LAKESTREAM_SEED", "1")))
        faults = [
            self.drain_gateway,
            self.kill_gateway,
            self.pause_gateway,
            self.kill_oxia_leader,
            self.pause_oxia_leader,
        ]
        faults += [self.kill_oxia_coordinator, self.restart_minio, self.stall_minio, self.refuse_uploads]
        for _ in range(int(os.environ.get("LAKESTREAM_FAULT_ROUNDS", "4"))):
            for fault in chance.sample(faults, len(faults)):
                fault(chance.randrange(PARTITIONS))
        self.verify()


if __name__ == "__main__":
    unittest.main()
