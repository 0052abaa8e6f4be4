"""Three gateways on MinIO and Oxia serve Java's verifiable producer and consumer while processes fail.

Nothing acknowledged may be lost, duplicated or reordered. Each fault prints the longest time for which a partition
acknowledged nothing.
"""

import contextlib
import os
import random
import subprocess
import tempfile
import unittest
from pathlib import Path

from testlib.cases.outage_case import (
    PARTITIONS,
    FaultsTestCase,
)
from testlib.servers.oxia_replicas import diverged_offsets, read_databases


def compare_replicas(oxia):
    for shard, replicas in enumerate(read_databases(oxia)):
        verdict = "have DIVERGED" if len(set(replicas.values())) > 1 else "have the same index"
        yield f"Oxia shard {shard}: nodes {sorted(replicas)} {verdict}; logs differ at {diverged_offsets(oxia, shard)}"


@contextlib.contextmanager
def evidence_of_failure(test):
    """Keeps a failed test's data, and says whether Oxia's replicas can be the cause."""
    try:
        yield
    except Exception as failure:
        kept = Path(tempfile.mkdtemp(prefix="lakestream-failed-"))
        for number, gateway in enumerate(test.gateways):
            if gateway.process:
                gateway.kill()
            (kept / f"gateway-{number}.log").write_text(gateway.log())
        try:
            failure.add_note("\n".join(compare_replicas(test.oxia)))
        except (RuntimeError, subprocess.TimeoutExpired) as error:
            failure.add_note(f"Oxia's replicas could not be compared: {error}")
        for node in range(test.oxia.replicas):
            test.oxia.kill(node)
        for name, folder in (("oxia", test.oxia.directory), ("minio", test.minio.directory), ("clients", test.tmp)):
            subprocess.run(["cp", "-a", "--sparse=always", folder, kept / name], check=False)
        failure.add_note(f"The data is in {kept}.")
        raise


class Faults(FaultsTestCase):
    def test_drain_and_kill(self):
        with evidence_of_failure(self):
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
        with evidence_of_failure(self):
            for _ in range(int(os.environ.get("LAKESTREAM_FAULT_ROUNDS", "4"))):
                for fault in chance.sample(faults, len(faults)):
                    fault(chance.randrange(PARTITIONS))
            self.verify()


if __name__ == "__main__":
    unittest.main()
