"""The gateway's own suites, with the metadata in a bucket."""

import unittest

from bucket_case import BucketTestCase

import consumer_groups_test  # isort: skip
import group_failover_test  # isort: skip
import group_limits_test  # isort: skip
import groups_test  # isort: skip
import sequencer_test  # isort: skip
import topics_test  # isort: skip


class GroupDeletion(BucketTestCase, group_limits_test.GroupDeletion):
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


if __name__ == "__main__":
    unittest.main()
