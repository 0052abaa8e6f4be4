"""`lakestream group delete` removes a group."""

import hashlib
import unittest

from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka.group_members import GroupTestCase, commit, committed
from testlib.launcher import oxia_deployment
from testlib.servers.oxia_server import Oxia


class GroupDeletion(GroupTestCase):
    def settled(self, group="g"):
        wait_until(lambda: self.describe(group).error_code == 0)

    def test_the_coordinator_forgets_the_group_and_keeps_its_others(self):
        # Its ID is in the same slot as "g".
        neighbor_id = next(f"n{n}" for n in range(999) if slot_of(f"n{n}") == slot_of("g"))
        self.settled()
        (neighbor,) = self.stable(self.member(group=neighbor_id))
        (member,) = self.stable(self.member())
        self.create("wide", 300)
        self.assertEqual(set(member.commit({("wide", p): 5 for p in range(300)})), {0})
        refused = self.g.run("group", "delete", "g", check=False)
        self.assertEqual((refused.returncode, member.heartbeat()), (1, 0))
        self.assertIn("--force", refused.stderr)

        self.g.run("group", "delete", "g", "--force")
        self.assertEqual(self.g.run("inspect", "meta", "--keys", "/lakestream/gateway/offsets/").stdout, "")
        self.settled()
        self.assertEqual((member.heartbeat(), neighbor.heartbeat(), committed(self.c, "g")), (gm.UNKNOWN_MEMBER, 0, {}))
        self.assertEqual(commit(self.c, "g", {("wide", 0): 5}), [0])
        self.g.stop()
        self.assertEqual([row["offset"] for row in self.cli("describe", "g")["offsets"]], [5])
        self.g.run("group", "delete", "g")
        self.assertEqual([group["group"] for group in self.cli("list")], [neighbor_id])
        self.assertEqual(self.g.run("group", "delete", "g", check=False).returncode, 4)


class GroupDeletionOnOxia(GroupDeletion):
    def make_deployment(self):
        return oxia_deployment(self.tmp, self.enterContext(Oxia(2)))


def slot_of(group):
    return hashlib.sha256(group.encode()).digest()[0] % 32


if __name__ == "__main__":
    unittest.main()
