"""The base class of tests in which groups move between gateways."""


from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka import wire
from testlib.kafka.group_members import GroupTestCase, committed


class FailoverTestCase(GroupTestCase):
    def coordinator_of(self, group, gateways):
        """Waits until the gateways agree on one of them, and it answers."""

        def agreed():
            named = set()
            for gateway in gateways:
                with wire.Connection(gateway.address) as c:
                    named.add(c.call("FindCoordinator", 3, key=group).port)
            for gateway in gateways:
                with wire.Connection(gateway.address) as c:
                    if named == {gateway.port} and self.describe(group, c).error_code == 0:
                        return gateway
            return None

        return wait_until(agreed, 60)

    def pair(self):
        """Starts a second gateway, and returns both with the coordinator of "g" first."""
        gateways = [self.g, self.start()]
        wait_until(lambda: all(self.metric("nodes", gateway) == 2 for gateway in gateways))
        first = self.coordinator_of("g", gateways)
        gateways.remove(first)
        return first, gateways[0]

    def check_members_survive(self, end):
        first, second = self.pair()
        members = self.stable(self.member(first), self.member(first, instance="i"))
        self.assertEqual(members[0].commit({("t", 0): 5}), [0])
        self.assertEqual(self.describe("g", self.connect(second)).error_code, gm.NOT_COORDINATOR)
        end(first)
        self.coordinator_of("g", [second])
        for member in members:
            member.connection = self.connect(second)
            self.assertEqual((member.heartbeat(), member.sync().assignment), (0, member.id.encode()))
        self.assertEqual(committed(members[0].connection, "g"), {("t", 0): 5})
        return first, second, members
