"""The base class of tests in which a share group outlives its gateway."""

import json

from testlib.common import wait_until
from testlib.kafka import producing
from testlib.kafka import share_members as sm
from testlib.kafka.group_members import GROUP_NOT_FOUND
from testlib.kafka.kafka_calls import partitions_of
from testlib.kafka.share_members import ACCEPT, REJECT, RELEASE, QueueTestCase
from testlib.kafka.share_workers import Workers


class DurabilityTestCase(QueueTestCase):
    def half_done(self):
        """Of ten records, 0 to 2 and 6 are accepted, 7 is rejected, 4 is released, and the member holds the others."""
        self.produce(10)
        member = self.member()
        member.take()
        self.assertEqual(member.acknowledge((0, 2, ACCEPT), (4, 4, RELEASE), (6, 7, ACCEPT, REJECT)), 0)
        return member

    def assert_half_done(self, member=None):
        self.assertEqual(self.progress(), (3, 5))
        member = member or self.member()
        self.assertEqual(member.take(), {3: 1, 4: 2, 5: 1, 8: 1, 9: 1})
        return member

    def share_keys(self):
        keys = self.server.run("inspect", "meta", "--keys", "").stdout.splitlines()
        return [key for key in keys if "/logs/" in key and "/share-" in key]

    def assert_healthy(self):
        findings = json.loads(self.server.run("fsck", "--deep", "--json").stdout)["findings"]
        self.assertEqual([f for f in findings if "share" in str(f) or f["kind"].startswith("foreign")], [])

    def metric(self, name):
        return producing.metric(self.server, f"share_{name}")

    def counted_as(self, event):
        return self.metric(f'records_total{{event="{event}"}}')


class ShareClusterTestCase(DurabilityTestCase):
    def pair(self, partitions=4):
        self.gateways = [self.server, self.start()]
        producing.await_cluster(self.gateways)
        self.new_queue(partitions)
        return self.gateways

    def coordinator(self, gateways):
        """A connection to the group's coordinator, once it is one of these."""

        def serving():
            for gateway in gateways:
                admin = self.connect(gateway)
                if admin.call("ShareGroupDescribe", 1, group_ids=[self.group]).groups[0].error_code in (
                    0,
                    GROUP_NOT_FOUND,
                ):
                    return admin
                admin.close()
            return None

        return wait_until(serving, 60)

    def member_at(self, gateway, partition, gateways):
        member = self.stranger(self.connect(gateway), partitions=[partition])
        member.coordinator = self.coordinator(gateways)
        return member.join()

    def led_by(self, gateway):
        return next(index for index, port in producing.leaders(gateway, self.topic).items() if port == gateway.port)

    def take_after_move(self, member):
        return wait_until(lambda: (p := partitions_of(member.fetch(max_wait_ms=100))) and sm.acquired(*p.values()), 60)

    def come_and_go(self, gateways, ends, client_ids=("a", "b", "c")):
        self.configure({sm.DELIVERY_LIMIT: 10})
        workers = self.enterContext(Workers(gateways, self.group, self.topic, client_ids))
        workers.await_progress()
        for i, end in enumerate(ends):
            gateway = gateways[i % len(gateways)]
            getattr(gateway, end)()
            workers.await_progress()
            gateway.start()
            producing.await_cluster(gateways)
            workers.await_progress()
        workers.finish(self.connect(gateways[0]))
        self.assert_healthy()
