"""The base class of tests that run Debezium in Kafka Connect, with the settings of the guide."""

import contextlib
import re
import subprocess
import time

from testlib.cases.upsert_case import UpsertTestCase
from testlib.common import ROOT, free_ports, wait_until
from testlib.servers.apache_kafka import java_command
from testlib.third_party import package

GUIDE = (ROOT / "docs/guides/change-data-capture.md").read_text()
WORKER, POSTGRES, FLATTEN, MYSQL, MONGODB = re.findall(r"```properties\n(.*?)```", GUIDE, re.DOTALL)


class ConnectTestCase(UpsertTestCase):
    def start_connect(self, gateway, jars, connectors):
        """`connectors` has the properties of each by its name, which is also its default topic.prefix."""
        plugin = self.tmp / "plugins" / jars
        if not plugin.exists():
            plugin.mkdir(parents=True)
            workers_own = {jar.name.rpartition("-")[0] for jar in package("kafka-apps").iterdir()}
            for jar in package(jars).iterdir():
                # Debezium's converter for CloudEvents needs a JsonConverter with its own Jackson.
                if jar.name.startswith(("jackson", "connect-json")) or jar.name.rpartition("-")[0] not in workers_own:
                    (plugin / jar.name).symlink_to(jar)
        files = {"worker": f"{WORKER}listeners=http://127.0.0.1:{free_ports(1)[0]}\nplugin.discovery=service_load\n"}
        for name, text in connectors.items():
            files[name] = re.sub(r"(?m)^(name|topic.prefix)=shop$", rf"\1={name}", text)
        for name, text in files.items():
            (self.tmp / f"{name}.properties").write_text(text.replace("localhost:9092", gateway.address))
        main = "org.apache.kafka.connect.cli.ConnectStandalone"
        return self.spawn("connect", *java_command(main, *(f"{name}.properties" for name in files), jars="kafka-apps"))

    def spawn(self, name, *command):
        log = self.enterContext((self.tmp / f"{name}.log").open("a"))
        process = self.enterContext(
            subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.tmp)
        )
        self.addCleanup(process.kill)
        return process

    def eventually(self, probe, expected):
        with contextlib.suppress(AssertionError):
            wait_until(lambda: probe() == expected or time.sleep(2), 300)
        self.assertEqual(probe(), expected, (self.tmp / "connect.log").read_text()[-3000:])
