"""Calls every advertised API at every version without authentication, without permission and with it.

The expected error codes are Apache Kafka's: the deep tier runs the same table against it.
"""

import unittest
from dataclasses import dataclass, field

from testlib.common import wait_until
from testlib.kafka import producing, transacting, wire
from testlib.kafka.accounts import ANY_ACL, acl, advertised_versions, count_acls, credential, error_codes, login, must
from testlib.launcher import Gateway

TOPIC, GROUP, CLUSTER, TRANSACTION = 29, 30, 31, 53  # the authorization errors
BEFORE_AUTHENTICATION = {"ApiVersions", "SaslHandshake", "SaslAuthenticate"}
LISTENERS = ("PLAINTEXT", "SASL_PLAINTEXT")
# The set-up connects to the PLAINTEXT listener.
SETTINGS = {"super.users": "User:ANONYMOUS", "group.initial.rebalance.delay.ms": 0}


@dataclass
class Row:
    api: str
    request: dict  # fields that a version lacks are not sent
    needs: list  # ACLs
    denied: set  # the error codes for a user without ACLs
    allowed: set = field(default_factory=set)  # and for a user with `needs`
    versions: range = range(100)
    reveals: str = ""  # text that the response contains only with `needs`
    sole: bool = True  # denying any one of `needs` changes the outcome, whatever else is allowed


def record_rows(topic_id):
    named = {"name": "orders", "topic_id": topic_id}
    produce = {"acks": -1, "timeout_ms": 30000}
    produce["topic_data"] = [{**named, "partition_data": [{"records": wire.batch([b"private-value"])}]}]
    fetch = [{"topic": "orders", "topic_id": topic_id, "partitions": [{"partition_max_bytes": 1000}]}]
    offsets = {"replica_id": -1, "topics": [{"name": "orders", "partitions": [{"timestamp": -1}]}]}
    epochs = {"replica_id": -1, "topics": [{"topic": "orders", "partitions": [{}]}]}
    deletion = {"topics": [{"name": "orders", "partitions": [{}]}], "timeout_ms": 30000}
    producers = {"topics": [{"name": "orders", "partition_indexes": [0]}]}
    return [
        Row("Produce", produce, ["Write Topic:orders"], {TOPIC}),
        Row("Fetch", {"topics": fetch}, ["Read Topic:orders"], {TOPIC}, reveals="private-value"),
        Row("ListOffsets", offsets, ["Describe Topic:orders"], {TOPIC}),
        Row("OffsetForLeaderEpoch", epochs, ["Describe Topic:orders"], {TOPIC}, sole=False),
        Row("DeleteRecords", deletion, ["Delete Topic:orders"], {TOPIC}),
        Row("DescribeProducers", producers, ["Read Topic:orders"], {TOPIC}),
        Row("InitProducerId", {"transactional_id": None}, ["Write Topic:orders"], {CLUSTER}, sole=False),
        Row("InitProducerId", {"transactional_id": None}, ["IdempotentWrite Cluster"], {CLUSTER}, sole=False),
    ]


def transaction_rows():
    """Apart from InitProducerId, an allowed request fails later, on its unknown producer."""
    write, unknown = "Write TransactionalId:absent", {49}
    init = {"transactional_id": "transfer", "transaction_timeout_ms": 1000}
    producer = {"transactional_id": "absent", "producer_id": 1}
    partitions = {f"v3_and_below_{name}": value for name, value in producer.items()}
    partitions["v3_and_below_topics"] = [{"name": "orders", "partitions": [0]}]
    group = {**producer, "group_id": "readers"}
    offsets = {**group, "topics": [{"name": "orders", "partitions": [{}]}]}
    produce = {**producing.request("orders", {0: transacting.batch([b"x"], 1, 0, 0)}), "transactional_id": "absent"}
    read, describe = "Read Group:readers", "Describe TransactionalId:transfer"
    return [
        Row("InitProducerId", init, ["Write TransactionalId:transfer"], {TRANSACTION}),
        Row("AddPartitionsToTxn", partitions, [write, "Write Topic:orders"], {TRANSACTION}, unknown),
        Row("AddOffsetsToTxn", group, [write, read], {TRANSACTION}, unknown),
        Row("TxnOffsetCommit", offsets, [write, read, "Read Topic:orders"], {TRANSACTION}, unknown),
        Row("Produce", produce, [write, "Write Topic:orders"], {TRANSACTION}, unknown, range(13)),
        Row("EndTxn", producer, [write], {TRANSACTION}, unknown),
        Row("DescribeTransactions", {"transactional_ids": ["transfer"]}, [describe], {TRANSACTION}),
        Row("ListTransactions", {}, [describe], set(), reveals="transfer"),
    ]


def topic_rows(topic_id):
    orders = {"topics": [{"name": "orders"}]}
    missing = {"topics": [{"name": "missing"}], "allow_auto_topic_creation": False}
    creation = {"topics": [{"name": "new", "num_partitions": 1, "replication_factor": 1}], "validate_only": True}
    growth = {
        "topics": [{"name": "orders", "count": 2, "assignments": None}],
        "validate_only": True,
        "timeout_ms": 9000,
    }
    delete_missing = {"topics": [{"name": "missing"}], "topic_names": ["missing"], "timeout_ms": 30000}
    delete_orders = {**orders, "topic_names": ["orders"], "timeout_ms": 30000}
    by_id = {"topics": [{"name": None, "topic_id": topic_id}]}
    partitions = [{"topic": "orders", "partitions": [0]}]
    reassignment = {"topics": [{"name": "orders", "partitions": [{}]}]}
    config = {"resource_type": 2, "resource_name": "orders"}
    describe = {"resources": [{**config, "configuration_keys": None}]}
    broker = {"resources": [{"resource_type": 4, "resource_name": "0", "configuration_keys": None}]}
    alter = {"resources": [{**config, "configs": [{"name": "retention.ms", "value": "-1"}]}], "validate_only": True}
    cleaner = {"resource_type": 4, "resource_name": "0", "configs": [{"name": "log.cleaner.backoff.ms", "value": "9"}]}
    alter_broker = {"resources": [cleaner], "validate_only": True}
    feature = {"feature_updates": [{"feature": "unknown", "max_version_level": 1}]}
    return [
        Row("Metadata", orders, ["Describe Topic:orders"], {TOPIC}),
        Row("Metadata", {"topics": None}, ["Describe Topic:orders"], set(), versions=range(1, 100), reveals="orders"),
        Row("Metadata", missing, ["Describe Topic:missing"], {TOPIC}, {3}, range(4, 100)),
        Row("Metadata", by_id, ["Describe Topic:orders"], {TOPIC}, versions=range(12, 100), reveals="orders"),
        Row("Metadata", {"topics": [{"name": "auto"}]}, ["Describe Topic:auto"], {TOPIC}, {TOPIC}, sole=False),
        Row("DescribeTopicPartitions", orders, ["Describe Topic:orders"], {TOPIC}),
        Row("DescribeTopicPartitions", {}, ["Describe Topic:orders"], set(), reveals="orders"),
        Row("DescribeCluster", {}, [], set()),
        Row("CreateTopics", creation, ["Create Topic:new"], {TOPIC}, sole=False),
        Row("CreateTopics", creation, ["Create Cluster"], {TOPIC}, sole=False),
        Row("CreatePartitions", growth, ["Alter Topic:orders"], {TOPIC}),
        Row("DeleteTopics", delete_missing, ["Delete Topic:missing"], {TOPIC}, {3}, sole=False),
        Row("DeleteTopics", delete_orders, ["Read Topic:orders"], {TOPIC}, {TOPIC}, sole=False),
        Row(
            "DeleteTopics",
            {**by_id, "timeout_ms": 9000},
            ["Read Topic:orders"],
            {TOPIC},
            {TOPIC},
            range(6, 7),
            "orders",
            sole=False,
        ),
        Row("DescribeConfigs", describe, ["DescribeConfigs Topic:orders"], {TOPIC}, reveals="retention.ms"),
        Row("DescribeConfigs", broker, ["DescribeConfigs Cluster"], {CLUSTER}),
        Row("AlterConfigs", alter, ["AlterConfigs Topic:orders"], {TOPIC}),
        Row("IncrementalAlterConfigs", alter, ["AlterConfigs Topic:orders"], {TOPIC}),
        Row("AlterConfigs", alter_broker, ["AlterConfigs Cluster"], {CLUSTER}),
        Row("IncrementalAlterConfigs", alter_broker, ["AlterConfigs Cluster"], {CLUSTER}),
        Row("UpdateFeatures", feature, ["Alter Cluster"], {CLUSTER}, {95}),
        Row("ListConfigResources", {}, ["DescribeConfigs Cluster"], {CLUSTER}),
        Row("DescribeLogDirs", {"topics": partitions}, ["Describe Cluster"], {CLUSTER}, versions=range(3, 100)),
        Row("ElectLeaders", {"topic_partitions": partitions}, ["Alter Cluster"], {CLUSTER}, {84}),
        Row("AlterPartitionReassignments", reassignment, ["Alter Cluster"], {CLUSTER}, {85}),
        Row("ListPartitionReassignments", {}, ["Describe Cluster"], {CLUSTER}),
    ]


def commit_request(topic_id):
    topics = [{"name": "orders", "topic_id": topic_id, "partitions": [{"committed_metadata": "private-note"}]}]
    return {"group_id": "readers", "topics": topics}


def group_rows(topic_id):
    member = {"group_id": "readers", "member_id": "stranger"}
    join = {**member, "session_timeout_ms": 30000, "protocol_type": "consumer", "protocols": [{"name": "range"}]}
    leave = {**member, "members": [{"member_id": "stranger"}]}
    heartbeat = {"group_id": "absent", "member_id": "stranger", "member_epoch": 5}
    subscribe = {**heartbeat, "subscribed_topic_names": ["orders"]}
    orders = {"name": "orders", "partition_indexes": [0]}
    wanted = {"group_id": "readers", "topics": [{**orders, "topic_id": topic_id}]}
    everything = {"group_id": "readers", "topics": None}
    forget = {"group_id": "readers", "topics": [{"name": "other", "partitions": [{}]}]}
    read, describe = "Read Group:readers", "Describe Group:readers"
    return [
        Row("FindCoordinator", {"key": "readers", "coordinator_keys": ["readers"]}, [describe], {GROUP}),
        Row(
            "FindCoordinator",
            {"key_type": 1, "key": "t", "coordinator_keys": ["t"]},
            ["Describe TransactionalId:t"],
            {TRANSACTION},
            set(),
            range(1, 100),
        ),
        Row("JoinGroup", join, [read], {GROUP}, {25}),
        Row("SyncGroup", {**member, "protocol_type": "consumer", "protocol_name": "range"}, [read], {GROUP}, {25}),
        Row("Heartbeat", member, [read], {GROUP}, {25}),
        Row("LeaveGroup", leave, [read], {GROUP}, {25}),
        Row("OffsetCommit", commit_request(topic_id), [read, "Read Topic:orders"], {GROUP}),
        Row(
            "OffsetFetch",
            {**wanted, "topics": [orders], "groups": [wanted]},
            [describe, "Describe Topic:orders"],
            {GROUP},
            reveals="private-note",
        ),
        Row(
            "OffsetFetch",
            {**everything, "groups": [everything]},
            [describe, "Describe Topic:orders"],
            {GROUP},
            versions=range(2, 100),
            reveals="private-note",
        ),
        Row("OffsetDelete", forget, ["Delete Group:readers", "Read Topic:other"], {GROUP}, {3}),
        Row("DescribeGroups", {"groups": ["readers"]}, [describe], {GROUP}),
        Row("ListGroups", {}, [describe], set(), reveals="readers", sole=False),
        Row("ListGroups", {}, ["Describe Cluster"], set(), reveals="readers", sole=False),
        Row("DeleteGroups", {"groups_names": ["absent"]}, ["Delete Group:absent"], {GROUP}, {69}),
        Row("ConsumerGroupHeartbeat", subscribe, ["Read Group:absent", "Describe Topic:orders"], {GROUP}, {69}),
        Row("ConsumerGroupDescribe", {"group_ids": ["absent"]}, ["Describe Group:absent"], {GROUP}, {69}),
    ]


def share_rows(topic_id):
    """The group `workers` is empty, and so are the sessions."""
    read, describe = "Read Group:workers", "Describe Group:workers"
    heartbeat = {"group_id": "absent", "member_id": "stranger", "member_epoch": 5, "subscribed_topic_names": ["orders"]}
    session = {"group_id": "workers", "member_id": "stranger"}
    fetch = {**session, "topics": [{"topic_id": topic_id, "partitions": [{}]}]}
    offsets = {"groups": [{"group_id": "workers", "topics": [{"topic_name": "orders", "partitions": [0]}]}]}
    forget = {"group_id": "workers", "topics": [{"topic_name": "other"}]}
    config = {"resource_type": 32, "resource_name": "workers"}
    configs = {"resources": [{**config, "configuration_keys": None}]}
    alter = {"resources": [{**config, "configs": [{"name": "share.auto.offset.reset", "value": "earliest"}]}]}
    return [
        Row("ShareGroupHeartbeat", heartbeat, ["Read Group:absent", "Describe Topic:orders"], {GROUP}, {69}),
        Row("ShareGroupDescribe", {"group_ids": ["workers"]}, [describe], {GROUP}),
        Row("ShareFetch", fetch, [read, "Read Topic:orders"], {GROUP}),
        Row("ShareAcknowledge", {**session, "member_id": "absent", "share_session_epoch": 1}, [read], {GROUP}, {122}),
        Row("DescribeShareGroupOffsets", offsets, [describe, "Describe Topic:orders"], {GROUP}),
        Row("AlterShareGroupOffsets", reset_request(), [read, "Read Topic:orders"], {GROUP}),
        Row("DeleteShareGroupOffsets", forget, ["Delete Group:workers", "Read Topic:other"], {GROUP}, {3}),
        Row("DescribeConfigs", configs, ["DescribeConfigs Group:workers"], {GROUP}, reveals="share.isolation.level"),
        Row("AlterConfigs", alter, ["AlterConfigs Group:workers"], {GROUP}),
        Row("IncrementalAlterConfigs", alter, ["AlterConfigs Group:workers"], {GROUP}),
    ]


def reset_request():
    return {"group_id": "workers", "topics": [{"topic_name": "orders", "partitions": [{}]}]}


def security_rows():
    nothing = {**ANY_ACL, "principal_filter": "User:absent"}
    quota = {"entity": [{"entity_type": "user", "entity_name": "spare"}]}
    quota["ops"] = [{"key": "producer_byte_rate", "value": 1000.0}]
    software = {"client_software_name": "wire", "client_software_version": "1"}
    return [
        Row("ApiVersions", software, [], set()),
        Row("SaslHandshake", {"mechanism": "PLAIN"}, [], {34}, {34}),
        Row("SaslAuthenticate", {}, [], {34}, {34}),
        Row("DescribeAcls", ANY_ACL, ["Describe Cluster"], {CLUSTER}, reveals="orders"),
        Row("CreateAcls", {"creations": [acl("spare", "Read Topic:spare")]}, ["Alter Cluster"], {CLUSTER}),
        Row("DeleteAcls", {"filters": [nothing]}, ["Alter Cluster"], {CLUSTER}),
        Row(
            "DescribeUserScramCredentials",
            {"users": [{"name": "nobody"}]},
            ["Describe Cluster"],
            {CLUSTER},
            reveals="4096",
        ),
        Row("AlterUserScramCredentials", {"upsertions": [credential("spare")]}, ["Alter Cluster"], {CLUSTER}),
        Row("DescribeClientQuotas", {}, ["DescribeConfigs Cluster"], {CLUSTER}),
        Row("AlterClientQuotas", {"entries": [quota], "validate_only": True}, ["AlterConfigs Cluster"], {CLUSTER}),
    ]


def all_but(rule):
    """Returns ACLs that allow every operation, except that of `rule` on its resource."""
    return ["All Topic:*", "All Group:*", "All TransactionalId:*", "All Cluster", f"Deny {rule}"]


class AuthorizationTestCase(unittest.TestCase):
    def prepare(self, server, versions):
        self.server, self.versions = server, versions
        with wire.Connection(server.addresses["PLAINTEXT"]) as admin:
            orders = {"name": "orders", "num_partitions": 1, "replication_factor": 1}
            topic_id = must(admin, "CreateTopics", 7, topics=[orders]).topics[0].topic_id
            rows = [*record_rows(topic_id), *topic_rows(topic_id), *group_rows(topic_id), *security_rows()]
            rows += [*transaction_rows(), *share_rows(topic_id)]
            self.assertEqual(versions.keys() - {row.api for row in rows}, set(), "every API needs a row")
            self.assertEqual({row.api for row in rows} - versions.keys(), set(), "every row needs its API")
            grants = {"nobody": []}
            for i, row in enumerate(rows):
                grants[f"user{i}"] = row.needs
                for k, rule in enumerate(row.needs):
                    grants[f"user{i}-without{k}"] = all_but(rule)
            must(admin, "AlterUserScramCredentials", 0, upsertions=[credential(user) for user in grants])
            creations = [acl(user, rule) for user, rules in grants.items() for rule in rules]
            must(admin, "CreateAcls", 3, creations=creations)
            # Apache Kafka applies these changes, and creates its offsets topic, in the background.
            wait_until(lambda: count_acls(admin) == len(creations))
            wait_until(lambda: not error_codes(admin.call("Produce", 9, **rows[0].request)))
            wait_until(lambda: not error_codes(admin.call("InitProducerId", 4, transactional_id=None)))
            wait_until(lambda: not error_codes(admin.call("FindCoordinator", 3, key="readers")))
            wait_until(lambda: not error_codes(admin.call("FindCoordinator", 3, key="t", key_type=1)))
            wait_until(lambda: not error_codes(admin.call("OffsetCommit", 8, **commit_request(topic_id))))
            wait_until(lambda: not error_codes(admin.call("AlterShareGroupOffsets", 0, **reset_request())))
        return rows

    def outcomes(self, user, row):
        """Maps each version to the error codes, and whether the response reveals the row's text."""
        with login(self.server, user) as connection:
            responses = {v: connection.call(row.api, v, **row.request) for v in self.row_versions(row)}
        return {v: (error_codes(r), bool(row.reveals) and row.reveals in repr(r)) for v, r in responses.items()}

    def row_versions(self, row):
        return [version for version in self.versions[row.api] if version in row.versions]

    def check_unauthenticated(self, row):
        for version in self.row_versions(row):
            with wire.Connection(self.server.addresses["SASL_PLAINTEXT"]) as connection:
                connection.send(row.api, version, **row.request)
                self.assertTrue(connection.is_closed(), version)

    def check_table(self, server, versions):
        self.maxDiff = None
        for i, row in enumerate(self.prepare(server, versions)):
            denied = {v: (row.denied, False) for v in self.row_versions(row)}
            allowed = {v: (row.allowed, bool(row.reveals)) for v in self.row_versions(row)}
            self.assertTrue(allowed)
            with self.subTest(row.api, needs=row.needs, client="unauthorized"):
                self.assertEqual(self.outcomes("nobody", row), denied)
            with self.subTest(row.api, needs=row.needs, client="authorized"):
                self.assertEqual(self.outcomes(f"user{i}", row), allowed)
            for k, rule in enumerate(row.needs if row.sole else []):
                with self.subTest(row.api, needs=row.needs, client=f"denied only {rule}"):
                    for version, outcome in self.outcomes(f"user{i}-without{k}", row).items():
                        self.assertNotEqual(outcome, allowed[version], version)
            if row.api not in BEFORE_AUTHENTICATION:
                with self.subTest(row.api, client="unauthenticated"):
                    self.check_unauthenticated(row)


def gateway_versions(gateway):
    with wire.Connection(gateway.address) as connection:
        return advertised_versions(connection)


class AuthorizationTable(AuthorizationTestCase):
    def test_gateway(self):
        with Gateway(settings=SETTINGS, listeners=LISTENERS) as gateway:
            self.check_table(gateway, gateway_versions(gateway))


class AuthorizationTableDeep(AuthorizationTestCase):
    def test_apache_kafka(self):
        from testlib.servers.apache_kafka import ApacheKafka

        with Gateway() as gateway:
            versions = gateway_versions(gateway)
        settings = {**SETTINGS, "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
        with ApacheKafka(settings, users={"unused": "unused"}) as kafka:
            self.check_table(kafka, versions)


if __name__ == "__main__":
    unittest.main()
