"""Gateways on each kind of storage, and Apache Kafka, behind one interface."""

import contextlib
import ctypes
import enum
import itertools
import os
import re
import tempfile
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from rig import postgres_link, simulated_s3
from rig.helper import Helper
from testlib import launcher
from testlib.common import NO_METADATA, wait_until
from testlib.kafka import producing, wire
from testlib.servers.apache_kafka import ApacheKafka
from testlib.servers.postgres_server import Postgres

Costs = dict[str, float]
Settings = dict[str, object]
# Those of kafka-server-start.sh.
BROKER_JVM = ("-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35")
_topic_numbers = itertools.count()


class Storage(enum.Enum):
    STANDARD = "PostgreSQL behind a round trip of 2 ms, and simulated S3"
    STANDBY = "a local PostgreSQL with a synchronous standby, and simulated S3"
    LMDB = "LMDB and simulated S3"
    BUCKET = "nothing but simulated S3"
    FOLDER = "a folder"


def environment() -> dict[str, str]:
    """Without the caller's settings and credentials, so that every side has the defaults and stays on loopback."""
    kept = {k: v for k, v in os.environ.items() if not re.match(r"LAKESTREAM_|KAFKA_|AWS_|PG|(?i:.*_proxy)", k)}
    kept |= dict.fromkeys(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"), "simulated")
    kept |= dict.fromkeys(("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"), os.devnull)
    return {**kept, **NO_METADATA, "LAKESTREAM_HTTP_ADDRESS": "127.0.0.1:0"}


def cpu_seconds(pid: int) -> float:
    """Of all threads. The ticks of /proc are too coarse for short measurements."""
    clock = ctypes.c_int()
    if error := ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise OSError(error, f"cannot read the CPU time of process {pid}")
    return time.clock_gettime(clock.value)


def family_cpu_seconds(server: Any) -> float:
    """Of a server and its children, including those that have exited."""

    def of_exited() -> float:
        fields = Path(f"/proc/{server.pids()[0]}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")

    while True:
        exited = of_exited()
        with contextlib.suppress(OSError):  # a child has exited meanwhile
            running = sum(map(cpu_seconds, server.pids()))
            if of_exited() == exited:
                return exited + running


def memory_mib(pid: int, kind: str) -> float:
    return int(re.findall(rf"{kind}:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) / 1024


class Cluster(contextlib.ExitStack):
    def __init__(self) -> None:
        super().__init__()
        self.servers: list[Any] = []  # those that are running
        self.topics: dict[str, int] = {}  # with their numbers of partitions
        self.topic_configs: dict[str, str] = {}
        self.mib_at_start = 0.0
        self._cpu: dict[int, float] = {}  # also of servers that have ended

    @property
    def address(self) -> str:
        return ",".join(server.address for server in self.servers)

    def connect(self) -> Any:
        return wire.Connection(self.servers[0].address, timeout=300)

    def new_topic(self, partitions: int = 4, configs: dict[str, str] | None = None) -> str:
        topic = f"load-{next(_topic_numbers):05}"
        with self.connect() as connection:
            producing.create_topic(connection, topic, partitions, self.topic_configs | (configs or {}))
        self.topics[topic] = partitions
        return topic

    def ends(self, topic: str, partitions: int) -> list[int]:
        """The end offsets, or -1 for a partition that is not served yet."""
        wanted = [{"partition_index": index, "timestamp": -1} for index in range(partitions)]
        with self.connect() as connection:
            response = connection.call("ListOffsets", 7, replica_id=-1, topics=[{"name": topic, "partitions": wanted}])
        return [partition.offset for partition in response.topics[0].partitions]

    def memory_mib(self, kind: str = "VmHWM") -> float:
        return max(memory_mib(server.process.pid, kind) for server in self.servers)

    def counters(self) -> Costs:
        """They are all read from outside, because a scrape would make gateways measure their topics."""
        self._cpu |= {server.process.pid: cpu_seconds(server.process.pid) for server in self.servers}
        return {"seconds": time.monotonic(), "CPU s": sum(self._cpu.values())}

    def empty_caches(self) -> None:
        raise NotImplementedError


class KafkaBroker(contextlib.ExitStack):
    """One broker, which starts on demand and is replaced only to change its settings."""

    settings: Settings | None = None

    def configure(self, settings: Settings) -> None:
        if settings != self.settings:
            self.close()
            # The tests' library shortens the first delay. The second would move deletions into a later measurement.
            usual = {"group.initial.rebalance.delay.ms": 3000, "log.segment.delete.delay.ms": 0}
            self.server = self.enter_context(ApacheKafka(usual | settings, jvm=BROKER_JVM))
            self.settings, self.mib_at_start = settings, memory_mib(self.server.process.pid, "VmRSS")


class Kafka(Cluster):
    def __init__(self, broker: KafkaBroker, syncs: bool) -> None:
        super().__init__()
        self.servers, self.mib_at_start = [broker.server], broker.mib_at_start
        self.topic_configs = {"flush.messages": "1"} if syncs else {}
        self.callback(self._delete_topics)

    def _delete_topics(self) -> None:
        with self.connect() as connection:
            connection.call("DeleteTopics", 5, topic_names=list(self.topics), timeout_ms=300_000)
        wait_until(lambda: not any(self.servers[0].settings["log.dirs"].glob("load-*")), 300)

    def new_topic(self, partitions: int = 4, configs: dict[str, str] | None = None) -> str:
        known = {name: value for name, value in (configs or {}).items() if not name.startswith("lakestream.")}
        topic = super().new_topic(partitions, known)
        wait_until(lambda: min(self.ends(topic, partitions)) >= 0, 300)
        return topic

    def empty_caches(self) -> None:
        """Kafka keeps its page cache, as it would for a consumer that is minutes behind."""


class Gateways(Cluster):
    def __init__(self, program: str, folder: Path, settings: Settings) -> None:
        super().__init__()
        self.program, self.folder = program, folder
        self.settings: Settings = {"num.network.threads": None, **settings}  # undoes the tests' setting
        self._helpers: list[tuple[Helper, Sequence[str]]] = []
        self.postgres_settings: dict[str, str] = {}
        self.postgres: Any = None

    def deploy(self, storage: Storage, count: int = 0, zones: str = "", maintenance: bool = True, **more: Any) -> None:
        """Starts `count` gateways: by default two on PostgreSQL, and otherwise one. `zones` has a letter for each.

        `postgres` has settings of that server that need no restart. For the rest of `more`, see `add`.
        """
        self.postgres_settings = more.pop("postgres", {})
        self.deployment = self._start_stores(storage)
        if not maintenance:
            self.settings = {"maintenance.enable": False, "backup.enable": False, **self.settings}
        for index in range(count or (2 if self.postgres else 1)):
            self.add(zones[index] if zones else None, **more)
        producing.await_cluster(self.servers)
        self.mib_at_start = self.memory_mib("VmRSS")

    def _start_stores(self, storage: Storage) -> str:
        if storage is Storage.FOLDER:
            return str(self.folder / "data")
        self.bucket = self.enter_context(Helper("rig.simulated_s3"))
        self._helpers.append((self.bucket, simulated_s3.COUNTERS))
        url = f"s3://lake/%s?endpoint=http://{self.bucket.address}&region=us-east-1"
        if storage is Storage.BUCKET:
            return url % "data"
        metadata = f"lmdb://{self.folder}/meta" if storage is Storage.LMDB else self._start_postgres(storage)
        file = self.folder / "lake.toml"
        file.write_text(f'metadata = "{metadata}"\nwal = "{url % "d/wal"}"\ncompacted = "{url % "d/compacted"}"\n')
        return str(file)

    def _start_postgres(self, storage: Storage) -> str:
        self.postgres = self.enter_context(Postgres(parent=tempfile.gettempdir()))
        for name, value in self.postgres_settings.items():
            self.postgres.sql(f"alter system set {name} = '{value}'", "select pg_reload_conf()")
        if storage is Storage.STANDBY:
            self.enter_context(Postgres(primary=self.postgres, parent=tempfile.gettempdir()))
            self.postgres.set_synchronous(True)
            return str(self.postgres.url)
        self.link = self.enter_context(Helper("rig.postgres_link", self.postgres.port))
        self._helpers.append((self.link, postgres_link.COUNTERS))
        return f"postgres://lake@{self.link.address}/lake?sslmode=disable&gssencmode=disable"

    def add(self, zone: str | None = None, variables: dict[str, str] | None = None, **options: Any) -> Any:
        """Starts a gateway with an empty disk of its own."""
        env = environment() | {"TMPDIR": tempfile.mkdtemp(dir=self.folder)} | (variables or {})
        rack: Settings = {"broker.rack": zone} if zone else {}
        gateway = launcher.Gateway(self.settings | rack, self.deployment, env=env, **options)
        gateway.program = self.program
        self.servers.append(self.enter_context(gateway))
        self.callback(gateway.kill)  # draining would only take time
        return gateway

    def remove(self, gateway: Any) -> Any:
        """Returns the gateway, for the caller to stop or kill."""
        Cluster.counters(self)
        self.servers.remove(gateway)
        return gateway

    def empty_caches(self) -> None:
        """Restarts the gateways, once they have packed all staged records."""
        for gateway in self.servers:
            producing.await_packs(gateway)
        with ThreadPoolExecutor() as pool:
            list(pool.map(launcher.Gateway.stop, self.servers))
            list(pool.map(launcher.Gateway.start, self.servers))
        producing.await_cluster(self.servers)

    def age_index(self, through_ms: int = 2**62) -> None:
        """Makes the index records that were created by that time a day older. Gateways notice that when they start."""
        chosen = f"get_byte(key, 0) = 0 and created_ms <= {through_ms}"
        self.postgres.sql(f"update lakestream.records set created_ms = created_ms - 864e5 where {chosen}")

    def led_by_first(self, topic: str) -> list[int]:
        """The partitions whose leader is the first gateway."""
        first = self.servers[0]
        return [index for index, port in producing.leaders(first, topic).items() if port == first.port]

    def metric(self, prefix: str) -> float:
        """The sum over the gateways and over the samples whose names start with `lakestream_` and the prefix."""
        samples = [sample for gateway in self.servers for sample in gateway.metrics().items()]
        if not any(name.startswith(f"lakestream_{prefix.partition('{')[0]}") for name, _ in samples):
            raise RuntimeError(f"the gateways have no metric {prefix}")
        return float(sum(value for name, value in samples if name.startswith(f"lakestream_{prefix}")))

    def counters(self) -> Costs:
        counters = super().counters()
        for helper, names in self._helpers:
            counters |= {name: value for name, value in helper.state().items() if name in names}
        if self.postgres:
            counters["PostgreSQL's CPU s"] = family_cpu_seconds(self.postgres)
        return counters
