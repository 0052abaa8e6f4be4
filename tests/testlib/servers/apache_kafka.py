"""Apache Kafka's tools, and its broker on loopback to compare the gateway with."""

import shutil
import subprocess
import tempfile
from pathlib import Path

from testlib import wheels
from testlib.common import ROOT, free_ports, wait_until

LOG_CONFIGURATION = ROOT / "tests/compat/kafka/log4j2.properties"
# For short runs, in which optimizing costs more than it saves.
QUICK_JVM = ("-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto")
_SASL = {
    "plain": "org.apache.kafka.common.security.plain.PlainLoginModule",
    "scram-sha-256": "org.apache.kafka.common.security.scram.ScramLoginModule",
    "scram-sha-512": "org.apache.kafka.common.security.scram.ScramLoginModule",
}


def java_command(main, *arguments, jvm=QUICK_JVM, level="WARN", class_path=(), jars="kafka"):
    """`main` without a dot is a class of org.apache.kafka.tools. `jars` is a name in tools/setup.sh."""
    path = ":".join([f"{wheels.installed(jars)}/*", *map(str, class_path)])
    main = main if "." in main else f"org.apache.kafka.tools.{main}"
    logging = [f"-Dlog4j2.configurationFile={LOG_CONFIGURATION}", f"-Dlog.level={level}"]
    return ["java", *jvm, *logging, "-cp", path, main, *map(str, arguments)]


def run_tool(main, *arguments, input="", check=True, timeout=180, **options):
    """Runs a tool and returns the CompletedProcess, with text."""
    command = java_command(main, *arguments, **options)
    result = subprocess.run(command, input=input, capture_output=True, text=True, timeout=timeout)
    if check and result.returncode != 0:
        raise AssertionError(f"{main} exited with {result.returncode}:\n{result.stdout[-2000:]}{result.stderr[-4000:]}")
    return result


class ApacheKafka:
    """`users` maps names to passwords and adds a SASL_PLAINTEXT listener. `settings` are broker properties.

    `advertised` is the address of a proxy for clients. With `joins`, this is a further broker of that one's cluster.
    """

    def __init__(self, settings=None, users=None, jvm=QUICK_JVM, advertised=None, joins=None):
        self._folder = Path(tempfile.mkdtemp(prefix="lakestream-kafka-"))
        self._users = users or {}
        self._jvm = jvm
        plain, sasl, controller, internal = (f"127.0.0.1:{port}" for port in free_ports(4))
        self.address = plain
        self.addresses = {"PLAINTEXT": plain, **({"SASL_PLAINTEXT": sasl} if users else {})}
        self.settings = {**self._properties(controller), **(settings or {})}
        self.process = None
        if joins:
            quorum = "controller.quorum.bootstrap.servers"
            self.settings |= {"process.roles": "broker", quorum: joins.settings[quorum]}
            # Brokers that disagree on the size of an internal topic disagree on its coordinators.
            self.settings |= {name: count for name, count in joins.settings.items() if name.endswith(".num.partitions")}
            for name in ("listeners", "advertised.listeners"):
                self.settings[name] = self.settings[name].rpartition(",CONTROLLER")[0]
        if advertised:
            self.settings["advertised.listeners"] = self.settings["advertised.listeners"].replace(plain, advertised)
            self.settings["listeners"] += f",INTERNAL://{internal}"
            self.settings["advertised.listeners"] += f",INTERNAL://{internal}"
            self.settings["listener.security.protocol.map"] += ",INTERNAL:PLAINTEXT"
            self.settings["inter.broker.listener.name"] = "INTERNAL"

    def _properties(self, controller):
        listeners = ",".join(f"{protocol}://{address}" for protocol, address in self.addresses.items())
        properties = {
            "process.roles": "broker,controller",
            "node.id": 0,
            "controller.quorum.bootstrap.servers": controller,
            "listeners": f"{listeners},CONTROLLER://{controller}",
            "advertised.listeners": f"{listeners},CONTROLLER://{controller}",
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
            "log.dirs": self._folder / "data",
            "group.initial.rebalance.delay.ms": 0,
            "transaction.state.log.min.isr": 1,
            "share.coordinator.state.topic.min.isr": 1,
            "offsets.topic.num.partitions": 4,
            "transaction.state.log.num.partitions": 4,
        }
        for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic"):
            properties[f"{topic}.replication.factor"] = 1
        if self._users:
            properties["sasl.enabled.mechanisms"] = ",".join(_SASL).upper()
            accounts = "".join(f' user_{name}="{password}"' for name, password in self._users.items())
            for mechanism, module in _SASL.items():
                login = f"{module} required{accounts if mechanism == 'plain' else ''};"
                properties[f"listener.name.sasl_plaintext.{mechanism}.sasl.jaas.config"] = login
        return properties

    def start(self):
        file = self._folder / "server.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in self.settings.items()))
        storage = ["format", "--cluster-id", "AAAAAAAAAAAAAAAAAAAAAQ", "--config", file, "--ignore-formatted"]
        if "controller" in self.settings["process.roles"]:
            storage.append("--standalone")
        for name, password in self._users.items():
            for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
                storage += ["--add-scram", f"{mechanism}=[name={name},password={password}]"]
        run_tool("kafka.tools.StorageTool", *storage)
        with (self._folder / "log").open("wb") as log:
            command = java_command("kafka.Kafka", file, jvm=self._jvm, level="INFO")
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_until(lambda: "Kafka Server started" in self.log() or self.process.poll() is not None, 180)
        if self.process.poll() is not None:
            raise AssertionError(f"Apache Kafka did not start:\n{self.log()[-4000:]}")
        return self

    def stop(self):
        self.process.terminate()
        self.process.wait(120)

    def log(self):
        return (self._folder / "log").read_text(errors="replace")

    def close(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        shutil.rmtree(self._folder, ignore_errors=True)

    def __enter__(self):
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *_):
        self.close()
