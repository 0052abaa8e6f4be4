"""The console in Chromium."""

import json
import struct
import unittest
from urllib.parse import quote

from testlib.cases.console_case import Api, BrowserTestCase, create_topics, join
from testlib.common import wait_until
from testlib.kafka.accounts import PASSWORD
from testlib.kafka.group_members import commit, committed
from testlib.kafka.producing import await_cluster, leaders, read_all
from testlib.kafka.registry_client import Registry, record
from testlib.kafka.transacting import Producer
from testlib.launcher import kcat

MARKUP = "<img src=x onerror=alert(1)><script>alert(2)</script>\"'&amp;"
OVERFLOW = "[...document.querySelectorAll('.scroll')].map((e) => e.scrollWidth - e.clientWidth)"
VALUE = 5  # the column of a record's value


class Pages(BrowserTestCase):
    def test_from_an_empty_deployment_through_every_change(self):
        gateway, browser = self.gateway(), self.browser
        client = self.connect(gateway)
        browser.open(gateway.http_url)
        browser.expect("Produce your first record", f"kcat -b {gateway.address} -P", "free of")
        self.assertNotIn("bill", browser.text())
        browser.expect_problems(0)
        browser.click("Create a topic here")
        browser.fill(name="bad name", partitions=5, configs="retention.ms=2h\nlakestream.table=json")
        browser.click("Create")
        browser.expect("ASCII letters")
        browser.fill(name="t")
        browser.click("Create")
        browser.expect("There are no records here")

        for key in ("a", "four", "seven é"):
            browser.click("Produce record")
            browser.fill(key=key, value='{"n":12345678901234567890}', headers="h=1")
            browser.click("Produce")
            browser.until(lambda key=key: key in self.column(4))
            kcat(gateway, "-P", "-t", "t", "-K:", "-X", "partitioner=murmur2", input=f"{key}:{{}}\n")
        self.assertEqual(self.column(VALUE)[0], '{"n": 12345678901234567890}')
        stored = [(p, one.key, one.headers) for p in range(5) for one in read_all(client, "t", p)]
        self.assertEqual((len(stored), len({one[:2] for one in stored})), (6, 3), "each key has one partition")
        self.assertEqual(stored[0][2], [("h", b"1")])

        browser.click("Configs")
        browser.expect("2 h")
        browser.click("Edit lakestream.table.commit.interval.ms")
        browser.fill(value=50)
        browser.click("Save")
        wait_until(lambda: client.configs("t")["lakestream.table.commit.interval.ms"].value == "50")
        wait_until(lambda: Api(gateway)("topics", tables=True, limit=1)["topics"][0]["table_lag"] == 0)
        self.show(gateway, "tables", "Not yet in the table", f"ENDPOINT '{gateway.http_url}/iceberg'")
        self.show(gateway, "partitions", "6 rows", topic="t")

        wait_until(lambda: commit(client, "g", {("t", 0): 0}) == [0])
        self.show(gateway, "group", "No consumer is running", group="g")
        browser.click("Reset offsets")
        browser.fill(target="latest")
        browser.click("Preview")
        browser.click("Reset")
        browser.expect("Reset 5 partitions")
        self.assertEqual(committed(client, "g"), {("t", p): sum(one[0] == p for one in stored) for p in range(5)})

        self.show(gateway, "configs", "retention.ms", topic="t")
        browser.click("Delete topic")
        browser.fill(name="T")
        browser.click("Delete")
        browser.expect("Nothing was deleted")
        browser.fill(name="t")
        browser.click("Delete")
        browser.expect("Produce your first record")
        self.assertNotIn("t", client.topics())
        browser.click("Create topic")
        gateway.stop()
        browser.fill(name="u")
        browser.click("Create")
        browser.expect("The change may have been made")
        self.show(gateway, "overview", "The gateway does not respond")

    def test_finding_records(self):
        gateway, browser = self.gateway(), self.browser
        client = self.connect(gateway)
        client.create("t", 3)
        # Record i is from second i. The newest are all in one partition.
        place = [i % 3 if i < 900 else 1 for i in range(1000)]
        for partition in range(3):
            own = [i for i in range(1000) if place[i] == partition]
            for some in (own[:100], own[100:]):
                batch = {"keys": [b"k%d" % (i % 400) for i in some], "timestamps": [1000 * i for i in some]}
                client.produce("t", [b"<%d>" % i for i in some], [partition], **batch)

        def expect(numbers, **query):
            self.show(gateway, "records", topic="t", **query)
            self.expect_column(VALUE, [f"<{i}>" for i in numbers])

        expect(range(999, 949, -1))
        for end in (899, 849):
            browser.click("Show more")
            self.expect_column(VALUE, [f"<{i}>" for i in range(999, end, -1)])
        expect(range(50), start="oldest")
        expect(range(880, 930), start="time", time=879_500)
        expect(range(872, 900, 3), start="offset", offset=290, partition=2)
        expect([807, 407, 7], key="k7")
        browser.fill(key="", text="<99")
        browser.click("Search")
        self.expect_column(VALUE, [f"<{i}>" for i in [*range(999, 989, -1), 99]])
        browser.expect("11 found in 1,000 of 1,000 records")
        browser.click("33")
        browser.expect("Record 33", "<99>", "k99")

        self.show(gateway, "records", "Waiting for new records", topic="t", start="live")
        client.produce("t", [b"%d" % i for i in range(1000)])
        browser.expect("1,000 new records. 900 were left out")
        self.assertEqual(self.column(VALUE)[0], "999")

    def test_the_busiest_users(self):
        gateway = self.gateway()
        self.show(gateway, "overview", "Busiest users", "Nobody has sent or read records")
        kcat(gateway, "-P", "-t", "t", input="x" * 1000)
        self.browser.expect("User:ANONYMOUS")
        (user,) = Api(gateway)("cluster")["users"]
        self.assertEqual((user["principal"], user["sent"] > 0, user["read"]), ("User:ANONYMOUS", True, 0))

    def test_the_bill(self):
        self.show(self.gateway(), "topics", "Produce your first record")

        def bill(counted, retained):
            metrics = f"""lakestream_process_age_seconds {730 * 3600}
lakestream_job_last_success_age_seconds{{name="collection"}} 1
lakestream_job_passes_total{{name="collection",outcome="done"}} 9
lakestream_collection_bytes{{root="wal",state="named"}} {counted << 30}
lakestream_objects_calls_total{{root="wal",op="put",code="ok"}} 7
lakestream_objects_bytes_total{{root="wal",op="put"}} {9000 << 30}"""
            cluster = {"gateways": [0, 1, 2], "prices": {"put": 1e9, "storage": 2e9}}
            return self.browser.run(f"""Promise.all([import("/ui/bill.js"), import("/ui/metrics.js")]).then(([b, m]) =>
                b.estimateBill({json.dumps(cluster)}, new m.Metrics(`{metrics}`), {retained << 30}).total)""")

        young = "lakestream_process_age_seconds 700"
        for past, shown in (("", False), ("lakestream_process_age_seconds 90", True)):
            cluster = {"gateways": [0], "prices": {"put": 1, "storage": 1}, "minutes_ago": {"10": past}}
            card = f"""Promise.all([import("/ui/bill.js"), import("/ui/metrics.js")]).then(([b, m]) =>
                b.billCard({json.dumps(cluster)}, new m.Metrics("{young}"), 0) !== null)"""
            self.assertEqual(self.browser.run(card), shown, "a bill needs ten minutes of requests")
        self.assertEqual(bill(counted=100, retained=300), 3 * 7 + 2 * 100)
        self.assertEqual(bill(counted=0, retained=300), 3 * 7 + 2 * 300, "another process collects")

    def test_markup_stays_text(self):
        gateway, browser = self.gateway({"broker.rack": MARKUP.replace(" ", "/")}), self.browser
        client, registry = self.connect(gateway), Registry(gateway)
        self.addCleanup(registry.connection.close)
        client.create("t", configs={"leader.replication.throttled.replicas": MARKUP})
        subject = quote(MARKUP, safe="")
        registry.register(subject, record(("a", "string")))
        schema = registry.register(subject, record(("a", "string"), ("b", "string", MARKUP)))
        Api(gateway).produce("t", key=MARKUP, value=MARKUP, headers=[{"key": MARKUP, "value": MARKUP}])
        avro = struct.pack(">bib", 0, schema, 2 * len(MARKUP)) + MARKUP.encode() + b"\0"
        client.produce("t", [json.dumps({MARKUP: MARKUP}).encode(), avro, b"\xff<b>"])
        join(gateway, MARKUP, {"t": [0]}, client_id=MARKUP)
        quoted = json.dumps(MARKUP)
        for page, parameters, texts in [
            ("overview", {}, [MARKUP.replace(" ", "/")]),
            ("records", {"topic": "t"}, [MARKUP, f"{{{quoted}: {quoted}}}", f'{{"a": {quoted}, "b": ""}}']),
            ("record", {"topic": "t", "offset": 0}, [f"{MARKUP}\t{MARKUP}"]),
            ("record", {"topic": "t", "offset": 3}, ["ff 3c 62 3e", ".<b>"]),
            ("records", {"topic": MARKUP, "text": MARKUP}, [MARKUP, "no such topic"]),
            ("configs", {"topic": "t"}, [MARKUP]),
            ("groups", {"search": MARKUP}, [MARKUP, "Stable"]),
            ("group", {"group": MARKUP}, [f"{MARKUP}\n", f"{MARKUP}-"]),
            ("schemas", {}, [MARKUP]),
            ("schema", {"subject": MARKUP}, [f'+       "default": {quoted}']),
        ]:
            self.show(gateway, page, *texts, **parameters)
            self.assertEqual(browser.texts("main img, main script, main b"), [], page)
        # Even a mistake in a script could not insert markup.
        self.assertEqual(browser.run("try { document.body.innerHTML = '<b>' } catch (e) { e.name }"), "TypeError")
        browser.until(lambda: browser.run("1") and browser.errors)
        self.assertIn("TrustedHTML", str(browser.errors.pop()))


class PagesDeep(BrowserTestCase):
    def test_transactions_and_compaction_by_key(self):
        gateways = [self.gateway(arguments=["--no-maintenance"]) for _ in range(2)]
        await_cluster(gateways)
        gateway, client = gateways[0], self.connect(gateways[0])
        client.create("t", 1, {"cleanup.policy": "compact"})
        client.produce("t", [b"<%d>" % i for i in range(6)], keys=[b"a", b"b", b"c", b"b", b"c", b"d"])
        client.produce("t", [b"<6>"], keys=[b"d"])
        gateway.run("compact", "--keys", "--now")
        self.show(gateway, "records", topic="t")
        self.expect_column(VALUE, ["<6>", "<5>", "<4>", "<3>", "<0>"])
        self.show(gateway, "record", "no record at this offset", topic="t", offset=1)
        self.show(gateway, "partitions", "compacted by key", topic="t")

        client.create("u")
        leader = self.connect(next(each for each in gateways if each.port == leaders(gateway, "u")[0]))
        names = [MARKUP, *"abcde"]
        producers = [Producer(leader, name) for name in names]
        for value, end in [(b"first", "commit"), (b"aborted", "abort"), (b"second", "commit"), (b"aborted", "abort")]:
            producers[0].send("u", value)
            getattr(producers[0], end)()
        for producer in producers:
            producer.send("u", b"open")
        for start, values in (("", ["second", "first"]), ("oldest", ["first", "second"])):
            self.show(gateway, "records", "oldest open transaction", topic="u", start=start)
            self.expect_column(VALUE, values)
        self.show(gateway, "transactions", "Ongoing", "u 0")
        self.expect_column(1, names)

    def test_a_user_with_a_keyboard_on_a_narrow_screen(self):
        browser = self.browser
        gateway, root = self.secure_gateway("Read Topic:t...")
        create_topics(root, ["secret", *(f"t{i:02}" for i in range(52))])
        root.produce("t51", [b"x" * 500])
        browser.emulate(width=360, dark=True)
        self.addCleanup(browser.emulate)
        gateway.http_url = gateway.http_url.replace("//", f"//ann:{PASSWORD}@")
        self.show(gateway, "overview", "ann", "need the right to describe the cluster")
        self.show(gateway, "topics", "1–50 of 52")

        def activate(text):
            for _ in range(100):
                if browser.run("document.activeElement.textContent") == text:
                    return browser.press("Enter")
                browser.press("Tab")
            self.fail(f"Tab does not reach {text}")

        activate("Size")
        browser.until(lambda: self.column(1)[0] == "t51")
        self.assertEqual(browser.run("document.activeElement.textContent"), "Size")
        activate("t51")
        browser.expect("1 of 1 record")
        self.assertLessEqual(browser.run("document.documentElement.scrollWidth"), 360)
        activate("Produce record")
        browser.expect("Produce a record")
        activate("Produce")
        browser.expect("Your ACLs do not allow this on the topic")
        browser.press("Escape")
        browser.until(lambda: not browser.texts("dialog"))
        self.show(gateway, "partitions", "End offset", topic="t51")
        self.assertEqual(browser.run(OVERFLOW), [0])
        self.show(gateway, "topics", "51–52 of 52", offset=50)
        browser.fill(search="SECRET")
        browser.expect("Nothing matches")


if __name__ == "__main__":
    unittest.main()
