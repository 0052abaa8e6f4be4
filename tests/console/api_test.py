"""The console's HTTP routes, without a browser."""

import json
import re
import struct
import unittest

from testlib.cases.console_case import Api, ConsoleTestCase, create_topics, join
from testlib.common import ROOT, wait_until
from testlib.kafka.accounts import acl
from testlib.kafka.group_members import commit, committed
from testlib.kafka.producing import await_cluster, create_topic, read_all
from testlib.kafka.registry_client import Registry, record

CHANGES = {
    "CreateTopics": {"topics": [{"name": "new", "num_partitions": 1, "replication_factor": -1}]},
    "CreatePartitions": {"topics": [{"name": "t", "count": 2, "assignments": None}]},
    "DeleteRecords": {"topics": [{"name": "t", "partitions": [{"offset": -1}]}]},
    "DeleteGroups": {"groups_names": ["g"]},
    "CreateAcls": {"creations": [acl("ann", "All Topic:t")]},
    "DeleteAcls": {"filters": [{"resource_type_filter": 1, "operation": 1, "permission_type": 1}]},
    "AlterClientQuotas": {"entries": [{"entity": [{"entity_type": "user", "entity_name": "ann"}]}]},
    "AlterUserScramCredentials": {"deletions": [{"name": "root", "mechanism": 1}]},
    "DeleteTopics": {"topic_names": ["t"]},
    "IncrementalAlterConfigs": {
        "resources": [{"resource_type": 2, "resource_name": "t", "configs": [{"name": "retention.ms", "value": "1"}]}]
    },
    "OffsetCommit": {"group_id": "g", "topics": [{"name": "t", "partitions": [{"committed_offset": 0}]}]},
    "Produce": {"acks": -1, "topic_data": [{"name": "t", "partition_data": [{"records": {"value": "x"}}]}]},
}


def error_names(response):
    return set(re.findall(r'"error_code": "(\w+)"', json.dumps(response)))


def values(window):
    return [one["value"]["text"] for one in window["records"]]


class Routes(ConsoleTestCase):
    def assert_unchanged(self, client):
        self.assertEqual(set(client.topics()) & {"t", "new"}, {"t"})
        self.assertNotEqual(client.configs("t")["retention.ms"].value, "1")
        self.assertEqual((len(read_all(client, "t")), committed(client, "g")), (1, {("t", 0): 1}))

    def fill(self, client):
        client.create("t")
        client.produce("t", [b"a"])
        wait_until(lambda: commit(client, "g", {("t", 0): 1}) == [0])

    def test_assets(self):
        gateway = self.gateway()
        api = Api(gateway)
        self.assertIn(f"the web console is at {gateway.http_url}/ui/\n", gateway.log())
        browser = api.request("GET", "/", Accept="text/html,application/xhtml+xml")
        self.assertEqual((browser.status, browser.headers["Location"]), (302, "/ui/"))
        self.assertEqual(api.request("GET", "/", Accept="text/html, image/gif, */*; q=.2").body, b"{}")
        files = [f for f in (ROOT / "src/server/console/ui").iterdir() if f.suffix in (".html", ".css", ".js", ".svg")]
        for file in files:
            response = api.request("GET", f"/ui/{file.name}")
            self.assertEqual(response.body, file.read_bytes(), file.name)
            self.assertIn("default-src 'none'; script-src 'self';", response.headers["Content-Security-Policy"])
        self.assertLess(sum(file.stat().st_size for file in files), 300 << 10)
        self.assertEqual(api.request("GET", "/ui/tsconfig.json").status, 404)

    def test_other_sites_and_bad_input_change_nothing(self):
        gateway = self.gateway()
        api, client = Api(gateway), self.connect(gateway)
        self.fill(client)
        for name, message in CHANGES.items():
            path, body = f"/ui/api/{name}", json.dumps(message)
            self.assertEqual(api.request("POST", path, body).status, 403)
            foreign = {"X_Lakestream_Console": "1", "Origin": "http://other.example"}
            self.assertEqual(api.request("POST", path, body, **foreign).status, 403)
            for method in ("GET", "OPTIONS"):
                self.assertEqual(api.request(method, path, X_Lakestream_Console="1").status, 405)
            self.assertEqual(api(name, **message, surplus=1), 400)
        for body in ("", "{", "[" * 1000, "[" + "0," * 200_000 + "0]"):
            self.assertEqual(api.request("POST", "/ui/api/topics", body, X_Lakestream_Console="1").status, 400)
        self.assertEqual(api("Produce", acks=70_000), 400)
        self.assertEqual(api("DeleteTopics", topic_names="t"), 400)
        self.assertEqual(api("Metadata"), 404)
        self.assertEqual(api("records", topic="t", windows=[]), 400)
        self.assertEqual(api.records("t", partition=7)["error"], "UNKNOWN_TOPIC_OR_PARTITION")
        self.assertEqual(api("partitions", topic="t", offset=10**18, limit=-1)["partitions"], [])
        self.assertEqual((api("partitions", topic="none"), api("group", group="none")), (404, 404))
        self.assert_unchanged(client)

    def test_settings(self):
        gateway = self.gateway({"console.read.only": True})
        api, client = Api(gateway), self.connect(gateway)
        self.fill(client)
        for name, message in CHANGES.items():
            self.assertEqual(api(name, **message), 403, name)
        self.assert_unchanged(client)
        self.assertEqual(values(api.records("t")), ["a"])
        off = Api(self.gateway({"console.enable": False}))
        self.assertEqual((off.request("GET", "/ui/").status, off("session")), (404, 404))

    def test_topic_configs_need_describe_configs(self):
        gateway, root = self.secure_gateway("Describe Topic:t")
        create_topic(root, "t", configs={"cleanup.policy": "compact"})
        shown = [Api(gateway, user)("topics", limit=9)["topics"][0]["compact"] for user in ("root", "ann")]
        self.assertEqual(shown, [True, False])

    def test_acls(self):
        gateway, root = self.secure_gateway("Describe Topic:t", "Read Topic:own", "Describe Group:g")
        self.fill(root)
        create_topics(root, ["own", "secret"])
        for group in ("g", "hidden"):
            wait_until(lambda group=group: commit(root, group, {("secret", 0): 0}) == [0])
        registry = Registry(gateway, "root")
        self.addCleanup(registry.connection.close)
        ids = [registry.register(f"{name}-value", record((name, "int"))) for name in ("own", "secret")]
        root.produce("own", [struct.pack(">bib", 0, schema, 2) for schema in ids])
        ann = Api(gateway, "ann")
        self.assertEqual((Api(gateway).request("GET", "/ui/").status, Api(gateway)("session")), (401, 401))
        self.assertEqual([topic["name"] for topic in ann("topics", limit=9)["topics"]], ["own", "t"])
        self.assertEqual([group["id"] for group in ann("groups", limit=9)["groups"]], ["g"])
        self.assertEqual(ann("group", group="g", limit=9)["topics"], ["t"])
        refused = [ann("group", group="hidden"), ann.records("t")]
        self.assertEqual(refused + [ann("partitions", topic=name) for name in ("secret", "none")], [403] * 4)
        self.assertEqual(values(ann.records("own")), ['{"own":1}', "000000000202"])
        self.assertEqual(set(ann("cluster")), {"node_id", "gateways"})
        self.assertLessEqual({"metrics", "warnings"}, set(Api(gateway, "root")("cluster")))
        wait_until(lambda: Api(gateway, "root")("history"))
        self.assertEqual((ann("history"), ann("groups", topic="secret", limit=9)["groups"]), ([], []))
        self.assertEqual(ann("encoded", subject="secret-value", version=1, json='{"secret": 1}'), 403)
        for name, message in CHANGES.items():
            wanted = "GROUP" if name in ("OffsetCommit", "DeleteGroups") else "TOPIC"
            wanted = "CLUSTER" if re.search("Acls|Quotas|Scram", name) else wanted
            self.assertEqual(error_names(ann(name, **message)), {f"{wanted}_AUTHORIZATION_FAILED"}, name)
        self.assertEqual(error_names(Api(gateway, "root")("CreateTopics", **CHANGES["CreateTopics"])), {"NONE"})
        self.assertIn("action=create resource=Topic:new principal=User:root host=127.0.0.1", gateway.log())

    def test_records(self):
        gateway = self.gateway()
        api, client = Api(gateway), self.connect(gateway)
        client.create("t")
        words = [f"word {i}".encode() for i in range(40)]
        client.produce("t", words, keys=[b"%d" % (i % 20) for i in range(40)], compression="gzip")
        client.produce("t", [None, b"", b"\xff\x00\x01", "é".encode() * 600])

        def summary(window):
            return window["from"], window["to"], [one["offset"] for one in window["records"]]

        for compacted in (False, True):
            self.assertEqual(summary(api.records("t", 5, 8)), (5, 8, [5, 6, 7]))
            self.assertEqual(summary(api.records("t", 5, 42, limit=2)), (5, 7, [5, 6]))
            self.assertEqual(summary(api.records("t", 5, 42, limit=2, backward=True)), (40, 42, [41, 40]))
            self.assertEqual(summary(api.records("t", key="1")), (0, 44, [1, 21]))
            self.assertEqual(summary(api.records("t", key="1", text="d 2")), (0, 44, [21]))
            parts = [one["value"] for one in api.records("t", 40, preview=999)["records"]]
            expected = [(0, "text", "", 0), (3, "hex", "ff0001", 0), (1200, "text", "é" * 499, 202)]
            self.assertEqual([part and tuple(part.values()) for part in parts], [None, *expected])
            row = api("partitions", topic="t", limit=1, storage=True)["partitions"][0]
            split = (0, row["bytes"]) if compacted else (row["bytes"], 0)
            self.assertEqual((row["wal_bytes"], row["parquet_bytes"]), split)
            gateway.run("compact", "--now")
        client.delete_records("t", 10)
        self.assertEqual(api.records("t")["error"], "OFFSET_OUT_OF_RANGE")

    def test_a_search_finds_json_as_it_is_shown(self):
        gateway = self.gateway()
        api, client = Api(gateway), self.connect(gateway)
        client.create("t")
        texts = [json.dumps({"name": "Müller 😀", "id": 7}), r'{"id":7,"url":"a\/b"}', "id : 7", r'["\\u00fc"]']
        keys = [struct.pack(">i", -7), struct.pack(">q", 1 << 40), b'{"a":1}', b"1234"]
        client.produce("t", [text.encode() for text in texts], keys=keys)

        def found(**query):
            return [one["offset"] for one in api.records("t", **query)["records"]]

        searches = {"Müller 😀": [0], "ü": [0], '"id": 7': [0, 1], '"id":7,  "url"': [1], "a/b": [1], "id:7": []}
        self.assertEqual({text: found(text=text) for text in searches}, searches)
        searches = {"-7": [0], str(1 << 40): [1], '{"a": 1}': [2], str(0x31323334): []}
        self.assertEqual({key: found(key=key) for key in searches}, searches)

    def test_decoding(self):
        gateway = self.gateway()
        client, registry = self.connect(gateway), Registry(gateway)
        self.addCleanup(registry.connection.close)
        client.create("other")
        protobuf = registry.register("p", 'syntax = "proto3"; message M { int32 n = 1; }', "PROTOBUF")
        document = registry.register("j", {"type": "object"}, "JSON")
        framed = [struct.pack(">bi", 0, protobuf) + b"\0\x08\x07", struct.pack(">bi", 0, document) + b'{"a":1}']
        client.produce("other", framed)
        self.assertEqual(values(Api(gateway).records("other")), ['{"n":7}', '{"a":1}'])

        # A short record can have a long text.
        symbols = {"type": "enum", "name": "E", "symbols": ["S" * 1000]}
        schema = registry.register("t-value", {"type": "array", "items": symbols})
        client.create("t")
        five_thousand_items = b"\x90\x4e" + bytes(5001)
        client.produce("t", [struct.pack(">bi", 0, schema) + five_thousand_items] * 5000, compression="gzip")
        value = Api(gateway).records("t", limit=1)["records"][0]["value"]
        self.assertEqual((value["format"], value["problem"]), ("hex", "a value is larger than 4 MiB as JSON"))
        # Decoding all of them would write 20 GiB.
        self.assertIn(Api(gateway).records("t", end=5000, text="absent")["to"], range(1, 5000))

    def test_a_brief_view_of_a_group_measures_only_its_page(self):
        gateway = self.gateway()
        api, client = Api(gateway), self.connect(gateway)
        client.create("t", 3)
        client.produce("t", [b"a", b"b", b"c"], range(3))
        wait_until(lambda: commit(client, "g", {("t", p): p for p in range(3)}) == [0] * 3)

        def lags(**query):
            group = api("group", group="g", **query)
            return group["lag"], [row["lag"] for row in group["partitions"]]

        self.assertEqual(lags(offset=1, limit=1), (6, [2]))
        self.assertEqual(lags(offset=1, limit=1, brief=True), (-1, [2]))
        self.assertEqual(lags(limit=3, brief=True), (6, [3, 2, 1]))
        self.assertEqual(lags(offset=9, limit=3), (6, []))

    def test_an_open_overview_lists_no_objects_and_starts_no_survey(self):
        gateway = self.gateway(arguments=["--no-maintenance"])
        self.fill(self.connect(gateway))
        api = Api(gateway)

        def listings():
            api("topics", sort="bytes", limit=5)
            metrics = api("cluster")["metrics"]
            self.assertNotIn('topic="', metrics)
            return re.findall(r'objects_calls_total\{.*op="list".*', metrics)

        before = listings()
        self.assertTrue(before)
        self.assertEqual([listings() for _ in range(5)], [before] * 5)

    def test_one_gateway_shows_and_changes_what_the_others_own(self):
        gateways = [self.gateway({"broker.rack": zone}) for zone in "ab"]
        await_cluster(gateways)
        api, clients = Api(gateways[0]), [self.connect(gateway) for gateway in gateways]
        self.assertEqual([node["zone"] for node in api("cluster")["gateways"]], ["a", "b"])
        clients[1].create("t", 16)
        rows = api("partitions", topic="t", limit=16)["partitions"]
        foreign = next(row["partition"] for row in rows if row["leader"] == gateways[1].node_id)
        for partition in (0, 0, 0, foreign):
            self.assertEqual(error_names(api.produce("t", partition, value="v")), {"NONE"})
        self.assertEqual(values(api.records("t", partition=foreign))[-1], "v")

        names = [f"g{i}" for i in range(10)]
        for name in names:
            wait_until(lambda name=name: any(commit(client, name, {("t", 0): 0}) == [0] for client in clients))
        end = len(api.records("t")["records"])
        self.assertEqual([(g["id"], g["lag"]) for g in api("groups", limit=50)["groups"]], [(n, end) for n in names])
        idle, busy = [name for name in names if api("group", group=name)["coordinator"] == gateways[1].node_id][:2]
        join(gateways[1], busy, {"t": [0, 1]})
        self.assertEqual(api("group", group=busy)["members"][0]["assignment"], [{"topic": "t", "partitions": [0, 1]}])
        self.assertEqual((api.reset(busy, "t", 2), api.reset("none", "t", 2)), (409, 404))
        self.assertEqual(error_names(api.reset(idle, "none", 2)), {"UNKNOWN_TOPIC_OR_PARTITION"})
        self.assertNotIn("borrow_slot", gateways[0].log())

        # The coordinator has the old offset in memory, and must not return it.
        self.assertEqual(committed(clients[1], idle), {("t", 0): 0})
        self.assertEqual(error_names(api.reset(idle, "t", 2)), {"NONE"})
        wait_until(lambda: clients[1].call("OffsetFetch", 7, group_id=idle, topics=None).error_code == 0)
        self.assertEqual(committed(clients[1], idle), {("t", 0): 2})
        for action in ("borrow_slot", "reset_offsets"):
            self.assertIn(f"action={action} resource=Group:{idle}", gateways[0].log())
        first = api("groups", sort="lag", limit=1)["groups"]
        self.assertEqual([(group["id"], group["lag"]) for group in first], [(idle, end - 2)])
        self.assertEqual(api("DeleteGroups", groups_names=[busy]), 409)
        self.assertEqual(error_names(api("DeleteGroups", groups_names=[idle])), {"NONE"})
        self.assertEqual(api("group", group=idle), 404)


if __name__ == "__main__":
    unittest.main()
