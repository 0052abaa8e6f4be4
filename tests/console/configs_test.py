"""A mistaken unit does not empty a topic."""

import unittest

from testlib.cases.console_case import Api, BrowserTestCase
from testlib.common import wait_until
from testlib.kafka.producing import create_topic


class ConfigUnits(BrowserTestCase):
    def test_a_value_is_shown_in_words_and_a_deletion_is_confirmed(self):
        gateway, browser = self.gateway(), self.browser
        client = self.connect(gateway)
        client.create("t")
        client.produce("t", [b"x"] * 20)
        self.show(gateway, "configs", "retention.ms", topic="t")
        browser.click("Edit retention.ms")
        browser.fill(value="6M")
        browser.click("Save")
        browser.expect("Nothing was changed", "months")
        browser.fill(value="7d")
        browser.expect("retention.ms: 7 days")
        browser.click("Save")
        browser.expect("Saved retention.ms", "604800000")

        browser.click("Edit retention.ms")
        browser.fill(value="7")
        browser.expect("retention.ms: 7 milliseconds")
        browser.click("Save")
        browser.expect("deletes 20 of the 20 records", "7 milliseconds")
        browser.click("Delete")
        browser.expect("Nothing was deleted")
        self.assertEqual(client.configs("t")["retention.ms"].value, "604800000")
        browser.fill(name="t")
        browser.click("Delete")
        wait_until(lambda: client.configs("t")["retention.ms"].value == "7")

    def test_each_change_that_deletes_is_announced(self):
        gateway = self.gateway({"log.retention.bytes": 0})
        client = self.connect(gateway)
        client.create("t", configs={"retention.bytes": "-1"})
        client.create("keyed", configs={"cleanup.policy": "compact"})
        client.create("table", configs={"lakestream.table": "text"})
        for topic in ("t", "t", "keyed"):
            gateway.run("append", topic, "--key", "k", input="a\nb\n")
        for topic, name, value, expected in [
            ("t", "retention.bytes", None, "4 of the 4 records"),
            ("t", "retention.bytes", "1000000", ""),
            ("t", "lakestream.retention.records", "2", "2 of the 4 records"),
            ("t", "cleanup.policy", "compact", "every record whose key has a later record"),
            ("keyed", "retention.ms", "0", ""),
            ("keyed", "cleanup.policy", "delete", "2 of the 2 records"),
            ("table", "lakestream.table.retention.ms", "7", "any rows that the table got more than 7 milliseconds ago"),
        ]:
            answer = Api(gateway)("config_deletion", topic=topic, name=name, value=value, reset=value is None)
            self.assertEqual(answer, expected, (topic, name, value))

    def test_counts_need_the_rights_to_alter_and_to_describe(self):
        gateway, root = self.secure_gateway("Describe Topic:seen", "AlterConfigs Topic:unseen")
        for topic, expected in (("seen", 403), ("unseen", "records")):
            create_topic(root, topic)
            gateway.run("append", topic, input="a\n")
            answer = Api(gateway, "ann")("config_deletion", topic=topic, name="retention.bytes", value="0")
            self.assertEqual(answer, expected)


if __name__ == "__main__":
    unittest.main()
