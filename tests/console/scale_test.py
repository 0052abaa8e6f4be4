"""The console with many partitions, large records and a store that fails."""

import json
import unittest
from concurrent.futures import ThreadPoolExecutor

from testlib.cases.console_case import Api, BrowserTestCase, ConsoleTestCase, create_topics
from testlib.common import wait_until
from testlib.kafka.group_members import commit
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio

VALUE = 5  # the column of a record's value


class Sharing(ConsoleTestCase):
    def test_one_users_stalled_scans_do_not_keep_another_out(self):
        s3 = self.enterContext(Minio())
        proxy = self.enterContext(S3Proxy(s3.endpoint))
        roots = f'wal = "{s3.url("wal", proxy.endpoint)}"\ncompacted = "{s3.url("compacted")}"\n'
        (self.tmp / "lake.toml").write_text(f'metadata = "lmdb://{self.tmp}/meta"\n{roots}')
        options = {"deployment": self.tmp / "lake.toml", "env": s3.environment(), "arguments": ["--no-maintenance"]}
        gateway = self.gateway({"backup.enable": False}, **options)  # requests are counted
        create_topics(self.connect(gateway), ["slow", "empty"])
        gateway.run("append", "slow", input="one\n")
        pool = self.enterContext(ThreadPoolExecutor(4))
        self.addCleanup(proxy.resume)
        proxy.stall()
        reads = proxy.stats()["GET"]
        scans = [pool.submit(Api(gateway).records, "slow") for _ in range(4)]
        wait_until(lambda: proxy.stats()["GET"] > reads)
        other = Api(gateway, host="127.0.0.2")  # anonymous users are told apart by their address
        for _ in range(20):
            self.assertEqual(other.records("empty")["records"], [])
        self.assertEqual([scan.done() for scan in scans], [False] * 4)
        proxy.resume()
        self.assertEqual([len(scan.result()["records"]) for scan in scans], [1] * 4)


class ScaleDeep(BrowserTestCase):
    def test_the_newest_records_of_a_thousand_partitions(self):
        gateway = self.gateway()
        client = self.connect(gateway)
        create_topics(client, ["t"], 1000)
        client.produce("t", [b"old"] * 3, range(1000), timestamps=[1, 2, 3])
        for i in range(60):
            client.produce("t", [b"<%d>" % i], [999 - 37 * (i % 20)], timestamps=[10 + i])
        self.show(gateway, "records", "50 of 3,060 records", topic="t")
        self.expect_column(VALUE, [f"<{i}>" for i in range(59, 9, -1)])
        self.show(gateway, "records", "1 found in 3,060 of 3,060 records", topic="t", text="<7>")
        self.show(gateway, "partitions", "3,060\nin 1,000 partitions", "951–1,000 of 1,000", topic="t", offset=950)
        self.assertEqual(len(Api(gateway)("partitions", topic="t", limit=10**6, storage=True)["partitions"]), 200)
        wait_until(lambda: not any(commit(client, "g", {("t", p): 1 for p in range(1000)})))
        self.show(gateway, "group", "1–50 of 1,000", "Lag\n2,060", group="g")

        # Already the first repetition of the overview's scan waits in proportion to the partitions.
        self.browser.run("window.pauses = []; window.setTimeout = (_, ms) => pauses.push(ms)")
        self.show(gateway, "overview", "Largest topics")
        self.browser.until(lambda: 10_000 in self.browser.run("pauses"))

    def test_large_records_and_batches(self):
        gateway, browser = self.gateway(), self.browser
        client = self.connect(gateway)
        client.create("t", 2, {"max.message.bytes": str(20 << 20)})
        large = json.dumps([1] * ((16 << 20) // 2), separators=",:").encode()
        client.produce("t", [b"%d" % i for i in range(250_000)], compression="gzip")
        for value in (large, b"between", large[:-1] + b',"needle"]', b"last"):
            client.produce("t", [value], [1])
        self.show(gateway, "records", "50 of 250,004 records.", topic="t")
        browser.until(lambda: "Searching" not in browser.text())
        self.assertEqual(self.column(3)[:6], ["3", "2", "1", "0", "249,999", "249,998"])
        for start in ("", "oldest"):
            for text, offset in (("needle", "2"), ("123456", "123,456")):
                self.show(gateway, "records", "1 found in 250,004 of 250,004", topic="t", text=text, start=start)
                self.expect_column(3, [offset])
        self.show(gateway, "record", "16 MiB, JSON", "15.9 MiB are left out", topic="t", partition=1, offset=2)

        # The click is in the same task as the button's appearance, so the search cannot end first.
        browser.run("""new Promise((done) => {
            const stop = () => [...document.querySelectorAll("button")].find((b) => b.textContent === "Stop");
            const observer = new MutationObserver(() => stop() && done(stop().click(), observer.disconnect()));
            observer.observe(document.body, { childList: true, subtree: true });
            location.hash = "#/records?topic=t&text=123456";
        })""")
        browser.expect("Stopped. 0 found in 0 of 250,004")
        browser.click("Continue")
        browser.expect("1 found in 250,004 of 250,004")

    def test_a_store_that_fails_and_returns(self):
        s3, browser = self.enterContext(Minio()), self.browser
        roots = "".join(f'{root} = "{s3.url(root)}"\n' for root in ("wal", "compacted"))
        (self.tmp / "lake.toml").write_text(f'metadata = "lmdb://{self.tmp}/meta"\n{roots}')
        options = {"deployment": self.tmp / "lake.toml", "env": s3.environment(), "arguments": ["--no-maintenance"]}
        gateway = self.gateway({"readiness.probe.interval.ms": 500, "backup.interval.ms": 2000}, **options)
        self.connect(gateway).create("t")
        gateway.run("append", "t", input="one\n")
        s3.kill()
        self.show(gateway, "overview", "Records cannot be stored", "lakestream doctor")
        self.show(gateway, "records", "Partition 0 cannot be read", "No records could be read", topic="t")
        self.show(gateway, "overview", "problem")
        s3.restart()
        browser.expect_problems(0)
        self.show(gateway, "records", "1 of 1 record", topic="t")


if __name__ == "__main__":
    unittest.main()
