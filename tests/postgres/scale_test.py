"""Background work follows what has changed. Each test compares counts."""

import hashlib
import sys
import time
import unittest

from testlib.cases.postgres_case import PostgresTestCase
from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka.kafka_calls import Client, partitions_of
from testlib.servers.postgres_server import PgBouncer

PARTITIONS = 300


class ScaleTestCase(PostgresTestCase):
    def client(self, gateway):
        return self.enterContext(Client(gateway.address))

    @staticmethod
    def total(gateway, name):
        return sum(value for key, value in gateway.metrics().items() if key.startswith(name))


class WaitingConsumers(ScaleTestCase):
    LOOKUPS = "lakestream_gateway_fetch_lookups_total"

    def wait_at_the_ends(self, url):
        settings = {"metrics.max.topics": 0}
        self.reader = self.gateway(
            deployment=self.config(url, "reader"), arguments=["--no-maintenance"], settings=settings
        )
        self.consumer = self.client(self.reader)
        self.consumer.create("t", PARTITIONS)
        self.consumer.create("other")
        self.fetch(100)
        self.receive()

    def fetch(self, wait_ms):
        self.consumer.send_fetch("t", dict.fromkeys(range(PARTITIONS), 0), max_wait_ms=wait_ms)

    def receive(self):
        return [one.partition_index for one in partitions_of(self.consumer.receive()).values() if one.records]

    def append(self, topic, partition=0):
        self.on(self.config(self.url), "append", topic, "--partition", partition, input="x\n")

    def check(self, url):
        self.wait_at_the_ends(url)
        before = self.total(self.reader, self.LOOKUPS)
        self.assertGreaterEqual(before, PARTITIONS)
        self.fetch(60_000)
        until = time.monotonic() + 11
        while time.monotonic() < until:
            self.append("other")
            time.sleep(1)
        self.append("t", 7)
        self.assertEqual(self.receive(), [7])
        self.assertLess(self.total(self.reader, self.LOOKUPS) - before, PARTITIONS / 10)

    def test_only_the_changed_partition_is_looked_up(self):
        self.check(self.url)

    def test_also_behind_a_pooler(self):
        self.check(self.url.replace(self.pg.address, self.enterContext(PgBouncer(self.pg)).address))

    def lose_hints(self, *routines):
        self.wait_at_the_ends(self.url)
        self.pg.sql(*(routine.replace("@", self.schema) for routine in routines))
        self.fetch(60_000)
        time.sleep(1)
        self.append("t", 7)
        self.assertEqual(self.receive(), [7])

    SILENT = "create or replace function @.announce(p_hints bytea) returns void language sql as ''"

    def test_a_lost_notification_is_made_up_for(self):
        self.lose_hints(self.SILENT)

    def test_so_is_one_whose_entry_is_lost_too(self):
        self.lose_hints(
            self.SILENT,
            "create or replace function @.log_hints(p_hints bytea) returns bytea language sql as "
            "$$ select int8send(nextval('@.hint_numbers')) $$",
        )


class Groups(ScaleTestCase):
    def test_a_survey_reads_only_the_groups_that_have_changed(self):
        gateway = self.gateway(arguments=["--no-maintenance"], settings={"metrics.usage.interval.ms": 100})
        client = self.client(gateway)
        client.create("t")
        client.produce("t", [b"a", b"b"])
        for number in range(200):
            wait_until(lambda name=f"g{number}": gm.commit(client, name, {("t", 0): 0}) == [0])
        lag = "lakestream_gateway_group_lag_records"
        wait_until(lambda: self.total(gateway, lag) == 400, 60)
        scans = 'lakestream_metadata_calls_total{op="scan"'
        before = self.total(gateway, scans)
        self.assertGreater(before, 200)
        gm.commit(client, "g7", {("t", 0): 2})
        wait_until(lambda: self.total(gateway, lag) == 398, 60)
        client.produce("t", [b"c"])
        wait_until(lambda: self.total(gateway, lag) == 598, 60)
        self.assertLess(self.total(gateway, scans) - before, 150)  # two uncached surveys take 192

    def test_a_start_reads_idle_groups_together(self):
        def digest(name):
            return hashlib.sha256(name.encode()).digest()

        def serve():
            return self.gateway(arguments=["--no-maintenance"], settings={"metrics.usage.interval.ms": 100})

        gateway = serve()
        client = self.client(gateway)
        client.create("t", 3000)
        client.produce("t", [b"a", b"b"], [0, 2999])
        wide = dict.fromkeys((("t", partition) for partition in range(3000)), 0)
        names = sorted((f"g{number}" for number in range(2000)), key=digest)
        # The offsets of these neighbours in a slot do not fit in one page of a scan.
        wide_names = [name for name in names if digest(name)[0] % 32 == 0][2:10]
        for name in names:
            offsets = wide if name in wide_names else {("t", 0): 1}
            wait_until(lambda name=name, offsets=offsets: set(gm.commit(client, name, offsets)) == {0})
        gateway.stop()

        gateway = serve()
        wait_until(lambda: self.total(gateway, "lakestream_gateway_group_lag_records") == 1992 + 8 * 4, 60)
        self.assertLess(self.total(gateway, 'lakestream_metadata_calls_total{op="scan"'), 1000)

    def test_a_new_member_of_a_large_group_causes_few_writes(self):
        gateway = self.gateway(settings={"group.consumer.session.timeout.ms": 300_000})
        client = self.client(gateway)
        client.create("t", 120)
        epochs, owned = {}, {}

        def settle(members):
            def beat(member):
                response = client.call(
                    "ConsumerGroupHeartbeat",
                    1,
                    group_id="g",
                    member_id=member,
                    member_epoch=epochs.get(member, 0),
                    rebalance_timeout_ms=300_000,
                    subscribed_topic_names=["t"],
                    topic_partitions=owned.get(member, []),
                )
                before = epochs.get(member), owned.get(member)
                if response.error_code == 0:
                    epochs[member], owned[member] = response.member_epoch, response.assignment.topic_partitions
                return response.error_code == 0 and before == (epochs[member], owned[member])

            wait_until(lambda: sum(beat(f"m{number}") for number in range(members)) == members, 60)
            held = [partition for topics in owned.values() for topic in topics for partition in topic.partitions]
            self.assertEqual(sorted(held), list(range(120)))

        settle(59)
        before = gateway.metrics()["lakestream_gateway_group_writes_total"]
        settle(60)
        self.assertLess(gateway.metrics()["lakestream_gateway_group_writes_total"] - before, 10)
        self.assertEqual(client.call("ConsumerGroupDescribe", 0, group_ids=["g"]).groups[0].group_state, "Stable")


if __name__ == "__main__":
    sys.exit(unittest.main())
