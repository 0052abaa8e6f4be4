"""Checks the manual against the product, given $LAKESTREAM (the command)."""

import functools
import os
import re
import shlex
import subprocess
import tempfile
import unittest

from testlib import guide, launcher
from testlib.common import ROOT
from testlib.examples import USER_PAGES, blocks, environment, shell
from testlib.kafka import wire

# `bench` passes its arguments to another program, which has its own help.
COMMAND = re.compile(r"(?:^ *|[$|] |`)lakestream (?!bench)([a-z][^`|#\n]*)", re.M)
INLINE = re.compile(r"`lakestream ([a-z][^`]*)`")
RUN_SH = {"LAKESTREAM_SKIP_BUILD": "1", "LAKESTREAM_BINARY": launcher.LAKESTREAM}
OPTION = re.compile(r"--[a-z][a-z-]*")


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


@functools.cache
def help_of(*command):
    result = subprocess.run([launcher.LAKESTREAM, "help", *command], capture_output=True, text=True, timeout=60)
    return result.stdout if result.returncode == 0 else ""


def is_known(line):
    """Whether the help has the command, the subcommand and the options of what follows `lakestream`."""
    words = line.split()
    text = help_of(words[0])
    if "\nSubcommands:" in text:
        text = help_of(*words[:2])
    return bool(text) and set(OPTION.findall(line)) <= set(OPTION.findall(text))


def has_arguments(line):
    words = line.split()
    return len(words) > (2 if "\nSubcommands:" in help_of(words[0]) else 1)


def status_of(line):
    with tempfile.TemporaryDirectory() as folder:
        command = [launcher.LAKESTREAM, *shlex.split(line.replace("COMMAND", "read").replace("OFFSET", "1"))]
        options = {"cwd": folder, "env": environment(), "input": b"password\n", "capture_output": True, "timeout": 60}
        return subprocess.run(command, **options).returncode


class Commands(unittest.TestCase):
    def test_mistakes_are_noticed(self):
        for line in ("raed orders", "hold ad audit", "read orders --las 1"):
            self.assertFalse(is_known(line), line)

    def test_every_command_and_option_exists(self):
        """Also covers the commands inside sentences, which no guide runs."""
        found = [(page.name, line) for page in USER_PAGES for line in COMMAND.findall(page.read_text())]
        self.assertGreater(len(found), 100)
        self.assertEqual([(name, line) for name, line in found if not is_known(line)], [])

    def test_commands_inside_sentences_are_complete(self):
        """Status 2 means an invalid command line. There is no deployment, so a valid one mostly exits with 4."""
        lines = {line for page in USER_PAGES for line in INLINE.findall(page.read_text())}
        # A command without arguments is only being named. The others would keep running, or contact a server.
        lines = [
            line
            for line in lines
            if has_arguments(line) and not re.search(r"^(serve|run|mirror|bench) |://|[.]{3}", line)
        ]
        self.assertGreater(len(lines), 20)
        self.assertEqual([line for line in [*lines, "hold add"] if status_of(line) == 2], ["hold add"])


class Runbooks(unittest.TestCase):
    def test_each_alert_links_to_its_remedy(self):
        page = "docs/reference/alerts.md"
        sections = re.findall(r"^### (\w+)\n\n[^#]", (ROOT / page).read_text(), re.M)
        rules = (ROOT / "packaging/prometheus/alerts.yml").read_text().split("- alert: ")[1:]
        links = {rule.split()[0]: re.findall(r"runbook_url: (\S+)", rule) for rule in rules}
        self.assertGreater(len(links), 20)
        installed = f"file:///usr/share/doc/lakestream/{page}"
        self.assertEqual(links, {alert: [f"{installed}#{alert.lower()}"] for alert in sections})


class Changelog(unittest.TestCase):
    def test_it_begins_with_the_current_version(self):
        version = re.search(r"project\(lakestream VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
        self.assertEqual(re.search(r"^## (?!Unreleased$)(.*)", (ROOT / "CHANGELOG.md").read_text(), re.M)[1], version)


class Size(unittest.TestCase):
    def path(self):
        """The pages that the index lists as the way to production."""
        index = ROOT / "docs/README.md"
        pages = re.findall(r"^\d\. \[.*?\]\((.*?)\)", index.read_text(), re.M)
        self.assertEqual(len(pages), 6)
        return "".join((index.parent / page).read_text() for page in pages)

    def test_the_way_to_production_is_short(self):
        self.assertLessEqual(len(self.path().split()), 8000)

    def test_the_way_to_production_needs_no_private_words(self):
        private = r"\b(?:witness|filler|(?<!replication )slot|owner marker)"
        self.assertEqual(re.findall(private, self.path(), re.I), [])

    def test_the_number_of_pages(self):
        self.assertLessEqual(len([page for page in USER_PAGES if page.parent.name in ("guides", "reference")]), 45)


class Examples(launcher.GatewayTest):
    def test_the_readme_runs_in_order_twice(self):
        server = launcher.Gateway(deployment=self.tmp / "data", env=os.environ | RUN_SH)
        server.program = ROOT / "run.sh"
        self.enterContext(server).program = launcher.LAKESTREAM
        for runs in (1, 2):
            steps = [code.replace("127.0.0.1:9092", server.address) for _, code in blocks("README.md", "sh")]
            output = "".join(shell(step, self.tmp) for step in steps)
            self.assertEqual(output.splitlines().count("hello"), runs)
            self.assertEqual(len(server.run("read", "departures").stdout.splitlines()), runs)


class DemosDeep(launcher.GatewayTest):
    def test_the_readmes_demos(self):
        *demos, tests = guide.command_block("README.md", "./run.sh --postgres").splitlines()
        self.assertRegex(tests, r"^\./test\.sh +#")
        for demo in demos:
            printed = shell(demo, ROOT, LAKESTREAM_DATA=str(self.tmp / "data"), **RUN_SH)
            self.assertIn("All of it is right.", printed)


if __name__ == "__main__":
    unittest.main()
