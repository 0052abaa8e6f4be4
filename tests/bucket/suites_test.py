"""The gateway's own suites, with the metadata in a bucket. Cases that change a folder's files are set to None."""

import unittest

from gateway import (
    consumer_groups_test,
    fetch_test,
    group_failover_test,
    group_deletion_test,
    groups_test,
    registry_test,
    sequencer_test,
    share_admin_test,
    share_durability_test,
    topics_test,
    transactions_test,
)
from testlib.cases import share_durability_case
from testlib.cases.bucket_case import BucketTestCase


class GroupDeletion(BucketTestCase, group_deletion_test.GroupDeletion):
    pass


class CommittedOffsetsDeep(BucketTestCase, groups_test.CommittedOffsets):
    pass


class ClassicGroupDeep(BucketTestCase, groups_test.ClassicGroup):
    pass


class ConsumerGroupDeep(BucketTestCase, consumer_groups_test.ConsumerGroup):
    pass


class TopicsDeep(BucketTestCase, topics_test.TopicsTest):
    pass


class GroupFailoverDeep(BucketTestCase, group_failover_test.GroupFailover):
    pass


class KillLoopDeep(BucketTestCase, sequencer_test.KillLoop):
    pass


class FetchDeep(BucketTestCase, fetch_test.FetchTest):
    test_damage_is_reported_and_never_skipped = None


class TransactionRequestsDeep(BucketTestCase, transactions_test.TransactionRequests):
    pass


class TransactionOffsetsDeep(BucketTestCase, transactions_test.TransactionOffsets):
    pass


class TransactionStateDeep(BucketTestCase, transactions_test.TransactionState):
    test_a_producer_that_outlives_a_restore_cannot_commit_half_a_transaction = None


class ShareTakeover(BucketTestCase, share_durability_case.DurabilityTestCase):
    def test_another_machine_continues_the_queue(self):
        self.half_done()
        self.server.kill()
        self.server = self.start(machine="b")
        self.admin = self.connect()
        self.assert_half_done()


class ShareRestartsDeep(BucketTestCase, share_durability_test.ShareRestarts):
    pass


class ShareOffsetsDeep(BucketTestCase, share_admin_test.ShareOffsets):
    pass


class RegistryDeep(BucketTestCase, registry_test.RegistryApi):
    test_a_restore_reuses_no_id = test_survives_a_kill_and_a_restore_and_passes_fsck = None


if __name__ == "__main__":
    unittest.main()
