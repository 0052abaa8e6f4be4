"""Java's and librdkafka's clients, which run the same jobs and leave the same traces.

A job is a folder. The client creates `ready` once it is connected, and writes its rows to `trace`. At the end it
creates `done`, which holds its error if it has failed. A consumer ends early if the rig creates `stop`.
"""

import base64
import contextlib
import functools
import itertools
import random
import re
import subprocess
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from rig.clusters import Cluster
from rig.helper import BENCH, python_command
from rig.traces import Row
from testlib import wheels
from testlib.common import wait_until
from testlib.servers import apache_kafka

RECORD_BYTES = 1024
RECORDS_PER_MIB = 2**20 // RECORD_BYTES
TUNED = "batch.size=262144 linger.ms=5 buffer.memory=134217728"
TUNED_FOR_S3 = "batch.size=1000000 linger.ms=50 buffer.memory=134217728 max.request.size=16777216"
PATIENCE = 300  # seconds that a job may take beyond its schedule
_groups = itertools.count()


class Job:
    def __init__(self, folder: Path, process: Any, seconds: float) -> None:
        self.folder, self.process, self.seconds = folder, process, seconds

    def is_done(self) -> bool:
        has_exited = self.process.poll() is not None
        if not (self.folder / "done").exists():
            if has_exited:
                raise RuntimeError(f"a client exited with status {self.process.returncode}")
            return False
        if error := (self.folder / "done").read_text():
            raise RuntimeError(f"a client failed: {error}")
        return True

    def ready(self) -> float:
        """Waits until the client is connected and has its partitions, and returns when that was."""
        wait_until(lambda: self.is_done() or (self.folder / "ready").exists(), PATIENCE)
        return int((self.folder / "ready").read_text()) / 1e9

    def stop_at(self, deadline: float) -> None:
        while not self.is_done() and time.monotonic() < deadline:
            time.sleep(0.05)
        (self.folder / "stop").touch()

    def lines(self) -> list[str]:
        wait_until(self.is_done, self.seconds + PATIENCE)
        return (self.folder / "trace").read_text().splitlines()

    def rows(self) -> list[Row]:
        return [Row.parse(line) for line in self.lines()]


def _turns(rates: dict[str, int]) -> str:
    """The topics of one second's records."""
    turns = sorted(((n + 0.5) / rate, topic) for topic, rate in rates.items() for n in range(rate))
    return " ".join(topic for _, topic in turns)


class Client(contextlib.ExitStack):
    """`settings` are words such as "linger.ms=0". All others have the library's defaults, but see librdkafka_job.py."""

    name = ""

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.folder = folder

    def _launch(self, words: list[str]) -> Any:
        """Returns the process that runs the job."""
        raise NotImplementedError

    def _start(self, job: str, cluster: Cluster, settings: str, *arguments: object, seconds: float = 0) -> Job:
        folder = tempfile.mkdtemp(dir=self.folder)
        words = [folder, job, f"bootstrap.servers={cluster.address} {settings}", *map(str, arguments)]
        return Job(Path(folder), self._launch(words), seconds)

    def produce(
        self, cluster: Cluster, rates: dict[str, int], seconds: int, settings: str = "", size: int = RECORD_BYTES
    ) -> Job:
        """Sends so many keyed records a second to each topic, evenly spaced."""
        return self._start("produce", cluster, settings, _turns(rates), seconds, size, seconds=seconds)

    def consume(
        self, cluster: Cluster, topics: Iterable[str], records: int, settings: str = "", only: Iterable[int] = ()
    ) -> Job:
        """Reads so many different records from the start, as a new group or `only` from the given partitions."""
        settings += f" group.id=group-{next(_groups)} auto.offset.reset=earliest"
        return self._start("consume", cluster, settings, " ".join(topics), " ".join(map(str, only)), records)


class Librdkafka(Client):
    """Each job is a process, because threads would wait for each other in Python."""

    name = "librdkafka"
    program: tuple[str, ...] = ("rig.librdkafka_job",)

    def _launch(self, words: list[str]) -> Any:
        command = python_command(*self.program)
        process = self.enter_context(subprocess.Popen(command, cwd=BENCH, stdin=subprocess.PIPE, text=True))
        self.callback(process.kill)
        print(*words, sep="\t", file=process.stdin, flush=True)
        return process


class PythonClient(Librdkafka):
    """kafka-python or aiokafka. It only produces, and takes no settings."""

    def __init__(self, folder: Path, name: str) -> None:
        super().__init__(folder)
        self.name, self.program = name, ("rig.python_job", name)


class Java(Client):
    """One JVM for all jobs and for Kafka's own load tools, so that the client is warm too."""

    name = "Java"

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        sources, jars = map(str, Path(__file__).parent.glob("*.java")), f"{wheels.installed('kafka')}/*"
        subprocess.run(["javac", "-proc:none", "-cp", jars, "-d", str(folder), *sources], check=True)
        jvm, pipe = ("-Xms1g", "-Xmx1g", "-XX:+UseParallelGC"), subprocess.PIPE
        command = apache_kafka.java_command("rig.Driver", jvm=jvm, level="ERROR", class_path=[folder])
        self.process = self.enter_context(subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True))
        self.callback(self.process.kill)

    def _launch(self, words: list[str]) -> Any:
        print("job", *words, sep="\t", file=self.process.stdin, flush=True)
        return self.process

    def produce_lightly(self, cluster: Cluster, rates: dict[str, int], seconds: int) -> Job:
        """Like `produce` with default settings, but by LightProducer.java, which leaves the cores to the servers."""
        return self._start("produce-lightly", cluster, "", _turns(rates), seconds, RECORD_BYTES, seconds=seconds)

    def process_slowly(self, cluster: Cluster, topics: Iterable[str], per_second: int) -> Job:
        """An application that handles so many records a second, from the start and until it is stopped."""
        return self._start("process", cluster, f"group.id=group-{next(_groups)}", " ".join(topics), per_second)

    def search(self, cluster: Cluster, topic: str, timestamp: int) -> Job:
        """Finds the offset of the time in each partition. After a timeout, the trace is empty."""
        return self._start("search", cluster, "", topic, timestamp)

    def run(self, *commands: str) -> str:
        """Runs commands of Driver.java at the same time, and returns their output."""
        assert self.process.stdout
        print(" & ".join(command.strip() for command in commands), file=self.process.stdin, flush=True)
        output = ""
        for line in self.process.stdout:
            if line == "done\n" and "Exception" not in output:
                return output
            if line in ("done\n", "failed\n"):
                break
            output += line
        raise RuntimeError(f"{commands} failed:\n{output}")

    @functools.cached_property
    def payloads(self) -> Path:
        """Random text. The file is larger than a row group, so that repeated lines do not flatter repacking."""
        chance, file = random.Random(1), self.folder / "payloads"
        file.write_bytes(b"\n".join(base64.b64encode(chance.randbytes(RECORD_BYTES * 3 // 4)) for _ in range(16384)))
        return file

    def producer_tool(self, cluster: Cluster, topic: str, records: int, settings: str = "", rate: int = -1) -> str:
        return (
            f"ProducerPerformance --bootstrap-server {cluster.address} --topic {topic} --num-records {records} "
            f"--payload-file {self.payloads} --throughput {rate} --reporting-interval 3600000 "
            f"--command-property acks=all enable.idempotence=true {settings}"
        )

    def consumer_tool(self, cluster: Cluster, topic: str, records: int) -> str:
        return (
            f"ConsumerPerformance --bootstrap-server {cluster.address} --topic {topic} --num-records {records} "
            f"--timeout 60000 --group group-{next(_groups)} --hide-header"
        )

    def verify(self, cluster: Cluster, topic: str, records: int) -> None:
        """Reads back what the producer tool has sent."""
        self.run(f"verify {cluster.address} {topic} {records} {self.payloads}")


def number(pattern: str, text: str) -> float:
    if not (found := re.findall(pattern, text, re.MULTILINE)):
        raise RuntimeError(f"no {pattern!r} in:\n{text}")
    return float(found[-1])


def produced_mib_per_second(output: str) -> float:
    return number(r"\(([\d.]+) MB/sec\)", output)


def consumed_mib_per_second(output: str) -> float:
    """The column fetch.MB.sec, which leaves out joining the group."""
    return number(r"^\d{4}-(?:[^,]+, ){8}([\d.]+),", output)
