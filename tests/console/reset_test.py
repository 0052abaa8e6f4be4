"""Moving a consumer group's offsets in the console."""

import unittest

from testlib.cases.console_case import BrowserTestCase
from testlib.common import wait_until
from testlib.kafka.group_members import commit, committed


class ResetOffsets(BrowserTestCase):
    def test_the_effect_is_shown_first_and_logged(self):
        gateway, browser = self.gateway(), self.browser
        gateway.run("stream", "create", "t", "--partitions", "3")
        for partition in "012":
            gateway.run("append", "t", "--partition", partition, input="x\n" * 1000)
        client = self.connect(gateway)
        wait_until(lambda: commit(client, "g", {("t", 0): 900, ("t", 1): 100, ("t", 2): 1000}) == [0, 0, 0])

        def offsets():
            return [offset for _, offset in sorted(committed(client, "g").items())]

        def preview(effect):
            browser.until(lambda: not browser.texts("dialog"))
            browser.click("Reset offsets")
            browser.fill(target="offset", offset=901)
            browser.click("Preview")
            browser.expect(effect)

        self.show(gateway, "group", "No consumer is running", group="g")
        browser.click("Skip one")
        browser.click("Skip")
        browser.expect("Reset 1 partition")
        preview("skip 801 records and repeat 99 records")
        self.assertEqual(offsets(), [900, 101, 1000])

        commit(client, "g", {("t", 1): 50})
        browser.click("Reset")
        browser.expect("have changed since this preview")
        browser.click("Cancel")
        preview("skip 852 records")
        browser.click("Reset")
        browser.expect("Reset 3 partitions")
        self.assertEqual(offsets(), [901, 901, 901])
        self.assertIn("topic=t partitions=3 old=0:900,1:50,2:1000 new=0:901,1:901,2:901", gateway.log())


if __name__ == "__main__":
    unittest.main()
