"""The schema registry's REST API: its rules, its errors, its storage, and who may see what."""

import hashlib
import json
import socket
import subprocess
import time
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

from testlib.common import wait_until
from testlib.kafka import wire
from testlib.kafka.accounts import acl, credential, must
from testlib.kafka.registry_client import RegistryTestCase, body, record, reference
from testlib.launcher import LAKESTREAM, oxia_deployment
from testlib.servers.oxia_server import Oxia

A = record(("a", "int"))
AB = record(("a", "int"), ("b", "string", ""))
USES_R = record(("r", "R"), name="Outer")


class RegistryApi(RegistryTestCase):
    def test_unread_listings_hold_bounded_memory(self):
        gateway = self.gateway()
        r, url, clients = self.registry(gateway), urlsplit(gateway.http_url), []
        for n in range(16):
            self.assertEqual(r.register(f"s{n}", {"description": chr(97 + n) * 900_000}, "JSON"), n + 1)

        def status_of_listing():
            client = self.enterContext(socket.create_connection((url.hostname, url.port), timeout=60))
            clients.append(client)
            client.sendall(f"GET /schemas HTTP/1.1\r\nHost: {url.netloc}\r\n\r\n".encode())
            return int(client.recv(12, socket.MSG_WAITALL)[9:])

        # The fifth response of 14 MB fills the pool of 64 MiB.
        self.assertEqual([status_of_listing() for _ in range(7)], [200] * 5 + [503] * 2)
        self.assertEqual((r.register("small", A), r.get("/subjects/small/versions")), (17, [1]))
        for client in clients:
            client.close()
        wait_until(lambda: status_of_listing() == 200)

    def test_versions_and_lookups(self):
        r = self.registry()
        self.assertEqual([r.register("s", A), r.register("s", AB), r.register("a%2Fb", A)], [1, 2, 1])
        self.assertEqual(r.register("s", json.dumps(A, indent=2, sort_keys=True)), 1)
        self.assertEqual(r.get("/subjects"), ["a/b", "s"])
        self.assertEqual(r.get("/subjects?offset=1&limit=5"), ["s"])
        self.assertEqual(r.get("/subjects/s/versions"), [1, 2])
        latest = {"subject": "s", "version": 2, "id": 2, "schema": json.dumps(AB, separators=(",", ":"))}
        latest["guid"] = str(uuid.UUID(bytes=hashlib.md5(latest["schema"].encode()).digest()))
        self.assertEqual(r.get("/subjects/s/versions/latest"), latest)
        self.assertEqual(r.call("POST", "/subjects/s?normalize=False", body(AB)), latest)
        self.assertEqual(r.get("/schemas?subjectPrefix=s&latestOnly=True"), [latest])
        self.assertEqual(r.get("/schemas/ids/2?subject=a/b"), {"schema": latest["schema"], "guid": latest["guid"]})
        self.assertEqual(r.get("/schemas/ids/2?subject=s") | {"id": 2}, latest)
        self.assertEqual([r.get("/contexts"), r.get("/contexts?offset=1")], [["."], []])
        self.assertEqual([r.get("/schemas/ids/1/schema"), r.get("/subjects/s/versions/1/schema")], [A, A])
        self.assertEqual(r.get("/schemas/ids/1/subjects"), ["a/b", "s"])
        self.assertEqual(r.get("/schemas/ids/2/versions"), [{"subject": "s", "version": 2}])
        for answer, code in [
            (r.get("/subjects/none/versions"), 40401),
            (r.get("/subjects/s/versions/3"), 40402),
            (r.get("/schemas/ids/3"), 40403),
            (r.call("POST", "/subjects/s", body('"int"')), 40403),
            (r.get("/config/s"), 40408),
            (r.get("/mode/s"), 40409),
            (r.get("/associations/resources/-/s"), 404),
            (r.register("s", "{"), 42201),
            (r.register("s", A, "XML"), 42201),
            (r.register("t", record(("a", "int", "text"))), 42201),
            (r.register("t", A, ruleSet={"domainRules": [{"type": "ENCRYPT"}]}), 42201),
            (r.register("t", "[" * 100_000 + "]" * 100_000), 42201),
            (r.register("t", "message M {" * 20_000, "PROTOBUF"), 42201),
            (r.get("/subjects/s/versions/0"), 42202),
            (r.put("/config", compatibility="SOME"), 42203),
            (r.put("/mode", mode="SOME"), 42204),
            (r.register("a%00b", A), 42208),
            (r.register("t", {"type": "int", "doc": "x" * 2**20}), 42209),
            (r.call("POST", "/subjects/t/versions", [0] * 1_000_000), 400),
        ]:
            self.assertEqual(answer, f"error {code}")

    def test_every_compatibility_level(self):
        r = self.registry()
        history = [record(("a", "int")), record()]
        # Which of the two earlier versions each candidate can read, and which can read it.
        candidates = {
            "reads last, read by last": record(("a", "string", "")),
            "reads all, read by last": record(("b", "int", 0)),
            "reads none, read by all": record(("a", "int"), ("c", "int")),
            "reads all, read by all": record(("a", "int", 0)),
        }
        accepted = {
            "NONE": "yyyy",
            "BACKWARD": "yyny",
            "BACKWARD_TRANSITIVE": "nyny",
            "FORWARD": "yyyy",
            "FORWARD_TRANSITIVE": "nnyy",
            "FULL": "yyny",
            "FULL_TRANSITIVE": "nnny",
        }
        r.put("/config", compatibility="none")
        for level, verdicts in accepted.items():
            for i, (name, candidate) in enumerate(candidates.items()):
                subject = f"{level}{i}"
                for schema in history:
                    r.register(subject, schema)
                self.assertEqual(r.put(f"/config/{subject}", compatibility=level), {"compatibility": level})
                tested = r.call("POST", f"/compatibility/subjects/{subject}/versions", body(candidate))
                self.assertEqual(tested, {"is_compatible": verdicts[i] == "y"}, (level, name))
                self.assertEqual(r.register(subject, candidate) == "error 409", verdicts[i] == "n", (level, name))
        self.assertEqual(
            r.call("POST", "/compatibility/subjects/FULL0/versions/1?verbose=true", body(record(("a", "string")))),
            {
                "is_compatible": False,
                "messages": ["the new schema cannot read version 1: /a: the reader's string cannot read int"],
            },
        )
        self.assertEqual(r.delete("/config/FULL0"), {"compatibilityLevel": "FULL"})
        self.assertEqual(r.get("/config/FULL0?defaultToGlobal=true"), {"compatibilityLevel": "NONE"})

    def test_references_and_deletes(self):
        r = self.registry()
        self.assertEqual(r.register("outer", USES_R, references=[reference("R", "inner")]), "error 42201")
        self.assertEqual(r.register("inner", A), 1)
        self.assertEqual(r.register("outer", USES_R, references=[reference("R", "inner", -1)]), 2)
        self.assertEqual(r.get("/schemas/ids/2")["references"], [reference("R", "inner")])
        self.assertEqual(r.get("/subjects/inner/versions/1/referencedby"), [2])
        r.register("inner", record(("a", "long")))
        r.put("/config/outer", compatibility="FULL")
        self.assertEqual(r.register("outer", USES_R, references=[reference("R", "inner", 2)]), "error 409")
        for path, answer in [
            ("/subjects/inner", "error 42206"),
            ("/subjects/outer?permanent=true", "error 40405"),
            ("/subjects/outer/versions/1?permanent=true", "error 40407"),
            ("/subjects/outer/versions/latest", 1),
            ("/subjects/outer/versions/1", "error 40406"),
            ("/subjects/inner", [1, 2]),
            ("/subjects/inner", "error 40404"),
            ("/subjects/inner?permanent=true", "error 42206"),
        ]:
            self.assertEqual(r.delete(path), answer, path)
        self.assertEqual([r.get("/subjects"), r.get("/subjects?deleted=true")], [[], ["inner", "outer"]])
        self.assertEqual(r.get("/schemas/ids/2/schema"), USES_R)
        referrers = "/subjects/inner/versions/1/referencedby"
        self.assertEqual([r.get(referrers), r.get(referrers + "?deleted=true")], [[], [2]])
        self.assertEqual([r.register("inner", A), r.get("/subjects/inner/versions")], [1, [3]])
        self.assertEqual(r.delete("/subjects/outer?permanent=true"), [1])
        self.assertEqual(r.get("/schemas/ids/2"), "error 40403")
        self.assertEqual(r.register("outer", USES_R, references=[reference("R", "inner", 3)]), 4)

    def test_modes_and_import(self):
        r = self.registry()
        self.assertEqual(r.register("s", A, id=70), "error 42205")
        self.assertEqual(r.put("/mode", mode="IMPORT"), {"mode": "IMPORT"})
        self.assertEqual(r.register("s", A), "error 42205")
        for _ in range(2):
            self.assertEqual(r.register("s", A, id=70, version=5), 70)
            self.assertEqual(r.register("s", record(("1-a", "int", "flawed")), id=9, version=2), 9)
        self.assertEqual(r.register("t", AB, id=70), "error 42205")
        self.assertEqual(r.register("s", AB, id=71, version=5), "error 42201")
        r.put("/mode", mode="READONLY")
        self.assertEqual([r.register("s", A), r.register("s", AB), r.delete("/subjects/s")], [70] + ["error 42205"] * 2)
        r.put("/mode/s", mode="READWRITE")
        self.assertEqual([r.register("s", AB), r.get("/subjects/s/versions")], [71, [2, 5, 6]])
        self.assertEqual(r.put("/mode/s", mode="IMPORT"), "error 42205")
        self.assertEqual(r.put("/mode/s?force=true", mode="IMPORT"), {"mode": "IMPORT"})

    def test_survives_a_kill_and_a_restore_and_passes_fsck(self):
        gateway = self.gateway()
        self.assertEqual(self.registry(gateway).register("s", A), 1)
        gateway.kill()
        gateway.run("fsck")
        gateway.run("backup", self.tmp / "backup")
        (self.tmp / "data/meta").rename(self.tmp / "lost")
        restore = [LAKESTREAM, "restore", self.tmp / "backup", "--to", gateway.deployment]
        subprocess.run(restore, check=True, capture_output=True)
        self.assertEqual(self.registry().get("/subjects/s/versions/1/schema"), A)

    def test_a_restore_reuses_no_id(self):
        gateway = self.gateway()
        gateway.run("backup", self.tmp / "backup")
        ids = [self.registry(gateway).register("s", A)]
        for lost in ("first", "second"):
            gateway.stop()
            time.sleep(1)  # a restore allows for one ID per second
            (self.tmp / "data/meta").rename(self.tmp / lost)
            restore = [LAKESTREAM, "restore", self.tmp / "backup", "--to", gateway.deployment]
            subprocess.run(restore, check=True, capture_output=True)
            gateway = self.gateway()
            registry = self.registry(gateway)
            ids.append(registry.register("s", AB))
            self.assertEqual(registry.get(f"/schemas/ids/{ids[-2]}"), "error 40403")
        self.assertEqual(ids, sorted(set(ids)))


class RegistryClusterTestCase(RegistryTestCase):
    def race(self, gateways, count):
        clients = [self.registry(gateways[i % len(gateways)]) for i in range(4)]
        clients[0].put("/config", compatibility="NONE")
        schemas = [{"type": "fixed", "name": "F", "size": size} for size in range(count)]

        def register_all(i):
            return {s["size"]: clients[i].register("s", s) for s in (schemas if i < 2 else schemas[::-1])}

        with ThreadPoolExecutor(4) as pool:
            answers = list(pool.map(register_all, range(4)))
        self.assertEqual(answers, [answers[0]] * 4)
        self.assertEqual(sorted(answers[0].values()), list(range(1, count + 1)))
        for client in clients:
            self.assertEqual({json.loads(v["schema"])["size"]: v["id"] for v in client.get("/schemas")}, answers[0])


class RegistryCluster(RegistryClusterTestCase):
    def test_gateways_agree_on_ids(self):
        self.race([self.gateway(), self.gateway()], 20)


class RegistryOnOxiaDeep(RegistryClusterTestCase):
    def test_gateways_agree_on_ids(self):
        deployment = oxia_deployment(self.tmp, self.enterContext(Oxia()))
        self.race([self.gateway(deployment=deployment), self.gateway(deployment=deployment)], 300)


class RegistryAccess(RegistryTestCase):
    def test_subjects_follow_the_acls_of_their_topics(self):
        grants = {
            "producer": ["Write Topic:orders"],
            "consumer": ["Read Topic:orders"],
            "owner": ["All Topic:orders", "Read Topic:public"],
            "watcher": ["Describe Topic:*"],
            "auditor": ["Describe Cluster"],
            "admin": [],
        }
        gateway = self.gateway(
            listeners=("PLAINTEXT", "SASL_PLAINTEXT"), settings={"super.users": "User:ANONYMOUS;User:admin"}
        )
        with wire.Connection(gateway.address) as setup:
            must(setup, "AlterUserScramCredentials", 0, upsertions=[credential(user) for user in grants])
            must(setup, "CreateAcls", 3, creations=[acl(user, text) for user in grants for text in grants[user]])
        producer, consumer, owner, watcher, auditor, admin = (self.registry(gateway, user) for user in grants)
        self.assertEqual([admin.register("secret-value", A), admin.register("shared", AB)], [1, 2])
        self.assertEqual(admin.register("public-value", USES_R, references=[reference("R", "secret-value")]), 3)
        # The ID of the secret subject would reveal that it holds the same schema.
        self.assertEqual([producer.register("orders-value", A), producer.register("orders-key", A)], [4, 4])
        self.assertEqual(admin.register("hidden-value", A), 1)
        self.assertEqual(admin.register("hidden-key", USES_R, references=[reference("R", "orders-key")]), 5)

        for client, subjects in [(consumer, ["orders-key", "orders-value"]), (watcher, []), (auditor, ["shared"])]:
            self.assertEqual(client.get("/subjects?deleted=true"), subjects)
            self.assertEqual([version["subject"] for version in client.get("/schemas")], subjects)
            for suffix in ("", "/schema", "/subjects", "/versions"):
                for number in (1, 99):
                    self.assertEqual(client.get(f"/schemas/ids/{number}{suffix}"), "error 40403")
            for subject in ("secret-value", "missing-value"):
                for method, path in [
                    *[("GET", f"/subjects/{subject}/versions{s}") for s in ("", "/1", "/1/schema", "/1/referencedby")],
                    *[("POST", f"/subjects/{subject}{s}") for s in ("", "/versions")],
                    *[("POST", f"/compatibility/subjects/{subject}/versions{s}") for s in ("", "/1")],
                    *[("DELETE", f"/subjects/{subject}{s}") for s in ("", "/versions/1")],
                    *[(m, f"/{what}/{subject}") for m in ("GET", "PUT", "DELETE") for what in ("config", "mode")],
                ]:
                    self.assertEqual(client.call(method, path, body(A)), "error 40301", (method, path))
        self.assertEqual(consumer.get("/schemas/ids/4/schema"), A)
        self.assertEqual(admin.register("copy-value", AB), 2)
        self.assertEqual(set(auditor.get("/schemas/ids/2?subject=copy-value")), {"schema", "guid"})
        self.assertEqual(consumer.get("/subjects/orders-key/versions/1/referencedby"), [])
        self.assertEqual(owner.delete("/subjects/orders-key"), "error 42206")
        self.assertNotIn("hidden", owner.message)
        self.assertEqual(owner.put("/mode/orders-value?force=true", mode="IMPORT"), {"mode": "IMPORT"})
        for answer in [
            consumer.register("orders-value", AB),
            producer.delete("/subjects/orders-value"),
            producer.put("/config/orders-value", compatibility="NONE"),
            owner.put("/config", compatibility="NONE"),
            owner.register("shared", A),
            auditor.register("shared", A),
            owner.register("orders-value", AB, id=50),
            producer.register("orders-key", USES_R, references=[reference("R", "secret-value")]),
            producer.register("orders-key", '"Outer"', references=[reference("Outer", "public-value")]),
        ]:
            self.assertEqual(answer, "error 40301")


if __name__ == "__main__":
    unittest.main()
