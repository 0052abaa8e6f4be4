"""ACLs of share groups. authorization_test.py has the ACLs of each single request."""

import unittest

from testlib.common import wait_until
from testlib.kafka import share_members as sm
from testlib.kafka.accounts import ANY_ACL, PASSWORD, acl, count_acls, credential, error_codes, must
from testlib.kafka.share_members import ACCEPT, QueueTestCase, counted

TOPIC_DENIED, GROUP_DENIED = 29, 30


class UsersTestCase(QueueTestCase):
    def start(self):
        return super().start({"super.users": "User:ANONYMOUS"}, listeners=("PLAINTEXT", "SASL_PLAINTEXT"))

    def user(self, name, *rules):
        """Creates a user with these ACLs."""
        must(self.admin, "AlterUserScramCredentials", 0, upsertions=[credential(name)])
        must(self.admin, "CreateAcls", 3, creations=[acl(name, rule) for rule in rules])
        wait_until(lambda: count_acls(self.admin, principal_filter=f"User:{name}") == len(rules))
        return name

    def login(self, name):
        return self.enterContext(
            sm.Admin(self.server.addresses["SASL_PLAINTEXT"], sasl=("SCRAM-SHA-256", name, PASSWORD))
        )


class ShareAcls(UsersTestCase):
    def test_an_open_session_ends_with_the_right_to_read(self):
        name = self.user("worker", f"Read Group:{self.group}", f"Read Topic:{self.topic}")
        self.produce(2)
        member = self.member(self.login(name))
        member.take()
        self.produce(2)
        member.values.clear()
        for resource_type, error in ((2, TOPIC_DENIED), (3, GROUP_DENIED)):
            must(self.admin, "DeleteAcls", 3, filters=[ANY_ACL | {"resource_type_filter": resource_type}])
            self.assertEqual(error_codes(member.fetch(topics=[])), {error})
            self.assertEqual(member.acknowledge((0, 1, ACCEPT)), error)
            member.fetch((0, 1, ACCEPT))
        self.assertEqual((member.values, self.progress()), ({}, (0, 4)))
        self.assertEqual(self.member().take(), counted([2, 3]))

    def test_a_topic_that_the_user_may_not_describe_stays_hidden(self):
        self.produce(1)
        self.member().collect(1)
        viewer = self.login(self.user("viewer", f"Describe Group:{self.group}"))
        self.assertEqual(viewer.share_offsets(self.group).topics, [])
        self.assertEqual(error_codes(viewer.share_offsets(self.group, {self.topic: [0]})), {TOPIC_DENIED})
        described = viewer.describe(self.group)
        self.assertEqual((described.error_code, described.members), (TOPIC_DENIED, []))


if __name__ == "__main__":
    unittest.main()
