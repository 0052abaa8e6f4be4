"""`lakestream acl` and `quota`, and what `lakestream user` does to access."""

import json
import signal
import subprocess
import unittest

from testlib.cases.security_case import SecureTestCase, may_describe
from testlib.common import wait_until
from testlib.kafka.accounts import ANY_ACL, PASSWORD, acl, count_acls, login, mechanisms_accepting, must
from testlib.servers.postgres_server import Postgres


class AccessTestCase(SecureTestCase):
    def setUp(self):
        super().setUp()
        self.g = self.secure_gateway({"allow.everyone.if.no.acl.found": True, "sasl.user.check.interval.ms": 20})
        self.admin = self.connect(self.g)

    def json(self, command):
        return json.loads(self.g.run(*command.split(), "--json").stdout)

    def effects(self, command):
        return [(row["effect"], row["resource"]) for row in self.json(command)["effects"]]

    def user(self, name):
        self.g.run("user", "create", name, input=PASSWORD)
        return self.enterContext(login(self.g, name))

    def file(self, content):
        path = self.tmp / "rules.json"
        path.write_bytes(content if isinstance(content, bytes) else json.dumps(content).encode())
        return path

    def refused(self, status, words, *command):
        result = self.g.run(*command, check=False)
        self.assertEqual((result.returncode, result.stdout), (status, ""), result.stderr)
        self.assertIn(words, result.stderr)


class AclCommand(AccessTestCase):
    def test_changes_apply_and_report_what_they_open_or_close(self):
        intern = self.user("intern")
        grant = "--principal User:hr --operation read --operation DESCRIBE_CONFIGS --topic salaries"
        self.assertEqual(self.effects(f"acl add {grant} --dry-run"), [("closes", "Topic:salaries")])
        self.assertEqual(count_acls(self.admin), 0)
        self.assertEqual(len(self.json(f"acl add {grant}")["added"]), 2)
        self.assertEqual(self.json(f"acl add {grant}"), {"added": [], "removed": [], "effects": []})
        wait_until(lambda: not may_describe(intern, "salaries"))
        (resource,) = must(self.admin, "DescribeAcls", 3, **ANY_ACL).resources
        self.assertEqual([(one.principal, one.operation) for one in resource.acls], [("User:hr", 3), ("User:hr", 10)])

        prefix = "--principal User:audit --operation Read --topic sal --prefixed"
        self.assertEqual(self.effects(f"acl add {prefix}"), [("closes", "Topic:sal*")])
        self.assertEqual(len(self.json("acl list --topic salaries")), 3)
        self.assertEqual(self.effects("acl remove --principal User:hr"), [], "the prefix still covers the topic")
        self.assertRegex(self.g.run("acl", "remove", *prefix.split(), "--quiet").stdout, r"opens +Topic:sal\*")
        wait_until(lambda: may_describe(intern, "salaries"))

    def test_every_user_denials_and_mistakes(self):
        self.json("acl add --principal User:ops --operation All --cluster")
        everyone = "--principal User:* --operation Alter --cluster"
        self.assertEqual(self.effects(f"acl add {everyone} --deny"), [("closes", "Cluster:kafka-cluster")])
        self.refused(4, "--deny", "acl", "remove", *everyone.split())
        self.assertEqual(self.effects(f"acl remove {everyone} --deny"), [("opens", "Cluster:kafka-cluster")])
        by_name = "acl add --principal User:ops --operation All --cluster --deny --host db.example"
        self.assertEqual(self.effects(by_name), [("none", "Cluster:kafka-cluster")])
        starred = "acl add --principal User:ops --operation All --topic logs-* --deny"
        self.assertIn(("none", "Topic:logs-*"), self.effects(starred))
        self.refused(2, "User:NAME", "acl", "add", "--principal", "ops", "--operation", "All", "--cluster")
        self.refused(2, "one resource", "acl", "remove", "--topic", "t", "--cluster")
        self.refused(2, "--principal", "acl", "remove")

    def test_a_listing_can_be_applied_from_any_editor(self):
        texts = ["Read Topic:orders...", "Deny Write Group:größe", "Alter Cluster", "All TransactionalId:*"]
        must(self.admin, "CreateAcls", 3, creations=[acl("CN=ann,O=x", text, "10.0.0.0/8") for text in texts])
        listing = self.g.run("acl", "list", "--json").stdout
        self.assertEqual(len(listing.splitlines()), 6)
        for encoding in ("utf-8", "utf-8-sig", "utf-16"):
            self.assertEqual(len(self.json(f"acl apply {self.file([])} --prune")["removed"]), 4)
            self.g.run("acl", "apply", self.file(listing.replace("\n", "\r\n").encode(encoding)))
            self.assertEqual(self.g.run("acl", "list", "--json").stdout, listing)

        first = json.loads(listing)[0]
        self.assertEqual(self.json(f"acl apply {self.file([first])}")["removed"], [])
        self.assertEqual(len(self.json(f"acl apply {self.file([first])} --prune --dry-run")["removed"]), 3)
        mistakes = {
            "field=hosts entry=2": [first, first | {"hosts": "::1"}],
            "got=Reed": [first | {"operation": "Reed"}],
            "not valid json": b"",
            "JSON array": first,
        }
        for words, content in mistakes.items():
            self.refused(2, words, "acl", "apply", self.file(content), "--prune")
        self.assertEqual(count_acls(self.admin), 4)


class QuotaCommand(AccessTestCase):
    def described(self):
        entries = must(self.admin, "DescribeClientQuotas", 1, components=[], strict=False).entries
        return {(*(part.entity_name for part in e.entity), v.key): v.value for e in entries for v in e["values"]}

    def test_add_remove_and_apply(self):
        self.json("quota add --user ann --client-id etl producer_byte_rate=1000 request_percentage=12.5")
        self.json("quota add --user <default> consumer_byte_rate=5")
        self.json("quota add --ip 0:0::1 connection_creation_rate=7")
        all_four = {
            ("ann", "etl", "producer_byte_rate"): 1000,
            ("ann", "etl", "request_percentage"): 12.5,
            (None, "consumer_byte_rate"): 5,
            ("::1", "connection_creation_rate"): 7,
        }
        self.assertEqual(self.described(), all_four)
        listing = self.file(self.g.run("quota", "list", "--json").stdout.replace("\n", "\r\n").encode("utf-8-sig"))

        change = self.json("quota add --user <default> consumer_byte_rate=6")
        self.assertEqual([row["rate"] for row in change["removed"] + change["added"]], [5, 6])
        self.json("quota remove --user ann --client-id etl request_percentage")
        self.json("quota remove --ip ::1")
        self.json("quota add --client-id extra producer_byte_rate=1")
        self.assertEqual(len(self.json(f"quota apply {listing} --prune --dry-run")["added"]), 3)
        self.assertEqual(len(self.described()), 3)
        self.json(f"quota apply {listing}")
        self.assertEqual(self.described(), all_four | {("extra", "producer_byte_rate"): 1})
        self.json(f"quota apply {listing} --prune")
        self.assertEqual(self.described(), all_four)

    def test_mistakes_change_nothing(self):
        self.refused(2, "positive integer", "quota", "add", "--user", "a", "producer_byte_rate=0")
        self.refused(2, "without a unit", "quota", "add", "--user", "a", "producer_byte_rate=1MB")
        self.refused(2, "not a quota", "quota", "add", "--ip", "::1", "producer_byte_rate=1")
        self.refused(2, "empty", "quota", "add", "--user", "", "producer_byte_rate=1")
        self.refused(4, "no such quota", "quota", "remove", "--user", "a")
        twice = [{"user": "a", "quota": "producer_byte_rate", "rate": rate} for rate in (1, 2)]
        self.refused(2, "two rates", "quota", "apply", self.file(twice))
        self.assertEqual(self.described(), {})


class UserAccess(AccessTestCase):
    def test_deleting_a_user_opens_nothing(self):
        intern, _ = self.user("intern"), self.user("hr")
        texts = ["Read Topic:salaries", "Write Topic:pay...", "Read Topic:shared", "Deny Read Topic:secret"]
        creations = [*(acl("hr", text) for text in texts), acl("audit", "Read Topic:shared")]
        must(self.admin, "CreateAcls", 3, creations=creations)
        printed = self.g.run("user", "delete", "hr").stdout
        self.assertEqual(printed.split("removed")[1].count("User:hr"), 3)
        self.assertNotIn("opens", printed)
        left = [(row["name"], row["permission"], row["principal"]) for row in self.json("acl list")]
        closed = [("pay", "allow", "Nobody:*"), ("salaries", "allow", "Nobody:*")]
        self.assertEqual(left, [*closed, ("secret", "deny", "User:hr"), ("shared", "allow", "User:audit")])

        self.assertEqual(count_acls(self.admin), 4)  # also makes the gateway read them
        again = self.user("hr")
        for client in (intern, again):
            self.assertEqual([may_describe(client, t) for t in ("salaries", "payroll", "free")], [False, False, True])
        self.json("acl add --principal User:hr --operation Read --topic salaries")
        wait_until(lambda: may_describe(again, "salaries"))

    def test_a_leaked_password_ends_connections_and_keeps_acls(self):
        leaked, other = self.user("shop"), self.user("other")
        must(self.admin, "CreateAcls", 3, creations=[acl("shop", "Read Topic:orders")])
        self.g.run("user", "password", "shop", "--disconnect", input="new")
        self.assertTrue(leaked.is_closed())
        self.assertFalse(mechanisms_accepting(self.g, "shop", PASSWORD))
        self.assertTrue(may_describe(self.enterContext(login(self.g, "shop", "new")), "orders"))
        self.assertFalse(may_describe(other, "orders"))
        self.assertEqual(self.g.run("user", "password", "nobody", "--disconnect", input="x", check=False).returncode, 4)
        self.assertEqual([user["name"] for user in self.json("user list")], ["other", "shop"])


class InterruptedPasswordChange(SecureTestCase):
    def test_a_signal_between_its_two_writes(self):
        postgres = self.enterContext(Postgres())
        roots = "".join(f'{root} = "file://{self.tmp}/{root}"\n' for root in ("wal", "compacted"))
        (self.tmp / "lake.toml").write_text(f'metadata = "{postgres.url}"\n{roots}')
        gateway = self.gateway(deployment=self.tmp / "lake.toml")
        gateway.stop()
        gateway.run("user", "create", "shop", input=PASSWORD)
        postgres.sql(
            "create function slow() returns trigger language plpgsql as 'begin perform pg_sleep(2); return old; end'",
            "create trigger slow before delete on lakestream.records for each row execute function slow()",
        )
        command = [gateway.program, "user", "password", "shop", "--disconnect", "--deployment", gateway.deployment]
        with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as process:
            process.stdin.write("new")
            process.stdin.close()
            wait_until(lambda: "PgSleep" in postgres.sql("select wait_event from pg_stat_activity"))
            process.send_signal(signal.SIGHUP)
            process.send_signal(signal.SIGINT)
        self.assertEqual((process.returncode, gateway.run("user", "list").stdout.split()[:1]), (0, ["shop"]))


if __name__ == "__main__":
    unittest.main()
