"""Checks the manual against the product, given $LAKESTREAM (the command)."""

import re
import unittest

from testlib import launcher
from testlib.common import ROOT
from testlib.examples import blocks, shell
from testlib.kafka import wire


class SupportedApis(launcher.GatewayTest):
    def test_the_table_is_what_api_versions_returns(self):
        with wire.Connection(self.gateway().address) as connection:
            apis = connection.call("ApiVersions", 0).api_keys
        served = set()
        for api in apis:
            versions = api.min_version if api.min_version == api.max_version else f"{api.min_version}-{api.max_version}"
            served.add(f"{wire.api_names()[api.api_key]} {versions}")
        section = (ROOT / "docs/reference/kafka.md").read_text().split("## Supported APIs\n")[1].split("\n## ")[0]
        rows = re.findall(r"^\|.*\| (.*) \|$", section, re.M)[2:]
        listed = {entry for row in rows for entry in row.split(", ")}
        if listed != served:
            self.fail(
                'in the table "Supported APIs" of docs/reference/kafka.md,\n'
                f"  add:    {', '.join(sorted(served - listed))}\n  remove: {', '.join(sorted(listed - served))}"
            )


class Examples(launcher.GatewayTest):
    def test_the_readme_runs_in_order_twice(self):
        server = self.gateway()
        for runs in (1, 2):
            steps = [code.replace("127.0.0.1:9092", server.address) for _, code in blocks("README.md", "sh")]
            output = "".join(shell(step, self.tmp) for step in steps)
            self.assertEqual(output.splitlines().count("hello"), runs)
            self.assertEqual(len(server.run("read", "departures").stdout.splitlines()), runs)


if __name__ == "__main__":
    unittest.main()
