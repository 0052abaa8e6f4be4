"""Bytes by user in the metrics. src/server/monitor/user_traffic_test.cc has the ranking."""

import unittest

from testlib.kafka import share_members as sm
from testlib.kafka import wire
from testlib.kafka.accounts import PASSWORD, acl, login, must
from testlib.kafka.producing import create_topic, produce, read_all
from testlib.launcher import GatewayTest


def by_user(gateway, direction):
    prefix = f'lakestream_gateway_user_bytes_{direction}_total{{principal="'
    return {name[len(prefix) : -2]: value for name, value in gateway.metrics().items() if name.startswith(prefix)}


class UserTraffic(GatewayTest):
    def test_accepted_and_fetched_bytes_are_counted_for_each_user(self):
        gateway = self.gateway(listeners=["SASL_PLAINTEXT"], settings={"super.users": "User:admin"})
        links = {}
        for user in ("admin", "shop", "denied"):
            gateway.run("user", "create", user, input=PASSWORD)
            links[user] = self.enterContext(login(gateway, user))
        must(links["admin"], "CreateAcls", 3, creations=[acl("shop", "Write Topic:t")])
        create_topic(links["admin"], "t")
        batch = wire.batch([b"x" * 1000])
        self.assertEqual([produce(links[user], "t", batch).error_code for user in ("shop", "denied")], [0, 29])
        self.assertEqual(len(read_all(links["admin"], "t")), 1)
        self.assertEqual(by_user(gateway, "in"), {"(other)": 0, "User:admin": 0, "User:shop": len(batch)})
        self.assertEqual(by_user(gateway, "out"), {"(other)": 0, "User:admin": len(batch), "User:shop": 0})

    def test_no_name_is_shown_if_none_may_be(self):
        gateway = self.gateway(settings={"metrics.max.topics": 0})
        batch = wire.batch([b"x"])
        with wire.Connection(gateway.address) as link:
            create_topic(link, "t")
            produce(link, "t", batch)
        self.assertEqual(by_user(gateway, "in"), {"(other)": len(batch)})


class UserTrafficOfQueues(sm.QueueTestCase):
    def test_share_consumers_count(self):
        batch = wire.batch([b"x" * 1000])
        produce(self.admin, self.topic, batch)
        member = sm.Member(self.connect(), self.group, self.topic, self.ids[self.topic]).join()
        member.take()
        self.assertEqual(by_user(self.server, "out")["User:ANONYMOUS"], len(batch))
        self.assertEqual(
            self.server.metrics()[f'lakestream_gateway_topic_bytes_out_total{{topic="{self.topic}"}}'], len(batch)
        )


if __name__ == "__main__":
    unittest.main()
