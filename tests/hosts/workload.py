"""The applications: stock clients with default settings, which keep running through all faults.

One process runs all clients of a library. A client's file has its Kafka settings, and rig.name, rig.topic,
rig.partitions and rig.role. It appends the line "TIME KIND PARTITION OFFSET VALUE" to NAME.events for each event.

  produce     writes NAME:NUMBER to each partition every second: sent, acked, failed
  transact    does so in transactions, and aborts some: also begin, committing, committed, aborted
  consume     reads the partitions from their start: read
  subscribe   reads them as a member of a group: also assigned, and position for an acknowledged commit

Any of them reports "error" for one that it survives, and "fatal" for one that ends it. Producers report "done" once the
file "stop" exists and they have nothing in flight.
"""

import collections
import dataclasses
import sys
import time
from pathlib import Path

import network
from cluster import CERTIFICATE, PASSWORD, USER
from judge import PROGRESS, Event, lanes
from network import HERE
from testlib import wheels
from testlib.common import CACHE
from testlib.kafka import producing
from testlib.servers.apache_kafka import LOG_CONFIGURATION, QUICK_JVM

import confluent_kafka

# Clients of all partitions reach every gateway, so they hide faults that strand the clients of "single".
TOPICS = {"single": 1, "wide": 3, "unstaged": 3, "ledger": 3}
MAIN_LIBRARIES = ("java", "librdkafka")
OTHER_LIBRARIES = {
    "java-3.9": "kafka-java-3.9.1",
    "kafka-python-3": "kafka-python-3.0.13",
    "kafka-python-2": "kafka-python-2.0.2",
}
SHORT_TIMEOUTS = {
    "java": {"request.timeout.ms": 5000, "socket.connection.setup.timeout.ms": 3000},
    "librdkafka": {"socket.timeout.ms": 5000, "socket.connection.setup.timeout.ms": 3000},
}


@dataclasses.dataclass
class Application:
    library: str
    title: str
    role: str
    topic: str
    members: int = 1
    settings: dict = dataclasses.field(default_factory=dict)
    # Without idempotence, a retry can double or reorder records. Without retries, any fault fails a send.
    idempotent: bool = True
    retries: bool = True

    @property
    def name(self):
        return f"{self.library} {self.title}"

    @property
    def clients(self):
        return [f"{self.name.replace(',', '').replace(' ', '_')}_{i}" for i in range(self.members)]

    def describe(self):
        """What the judge must know."""
        facts = {"name": self.name, "clients": self.clients, "partitions": TOPICS[self.topic]}
        return dataclasses.asdict(self) | facts


def _applications_of(library, one_address, everything):
    def app(*arguments, **options):
        return Application(library, *arguments, **options)

    old = library == "kafka-python-2"
    yield app("producer, one partition", "produce", "single", idempotent=not old, retries=not old)
    # That consumer's default is to wait 305 s for a response.
    yield app("consumer, one partition", "consume", "single", settings={"request.timeout.ms": 30_000} if old else {})
    if library not in MAIN_LIBRARIES:
        return
    yield app("producer", "produce", "wide")
    yield app("group", "subscribe", "wide", members=2)
    yield app("transactions", "transact", "ledger", members=3 if everything else 1)
    yield app("consumer of transactions", "consume", "ledger", settings={"isolation.level": "read_committed"})
    if not everything:
        return
    yield app("producer, not staged", "produce", "unstaged")
    for title, settings in (("one address", one_address), ("short timeouts", SHORT_TIMEOUTS[library])):
        yield app(f"producer, {title}", "produce", "single", settings=settings)
        yield app(f"consumer, {title}", "consume", "single", settings=settings)
    if library == "librdkafka":
        yield app("producer, not idempotent", "produce", "single", idempotent=False)
        # Its default socket timeout is as long as a transaction's.
        yield app("transactions, short timeouts", "transact", "ledger", members=3, settings=SHORT_TIMEOUTS[library])


def login(library):
    common = {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512"}
    if library == "librdkafka":
        return common | {"sasl.username": USER, "sasl.password": PASSWORD, "ssl.ca.location": CERTIFICATE}
    if library.startswith("kafka-python"):
        return common | {"sasl.plain.username": USER, "sasl.plain.password": PASSWORD, "ssl.cafile": CERTIFICATE}
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    common["sasl.jaas.config"] = f'{module} required username="{USER}" password="{PASSWORD}";'
    return common | {"ssl.truststore.type": "PEM", "ssl.truststore.location": CERTIFICATE}


def _settings(app, client):
    settings = {"rig.name": client, "rig.role": app.role, "rig.topic": app.topic, "rig.partitions": TOPICS[app.topic]}
    if app.role in ("consume", "subscribe"):
        # With "latest", a consumer that is sent back to an earlier history would show no repeats.
        settings["auto.offset.reset"] = "earliest"
    if app.role == "subscribe":
        settings["group.id"] = app.clients[0]
    if app.role == "transact":
        settings["transactional.id"] = client
    if app.role == "produce" and app.library == "librdkafka":
        settings["enable.idempotence"] = str(app.idempotent).lower()
    return settings | {"client.id": client} | login(app.library) | app.settings


def _home(library):
    if library in MAIN_LIBRARIES:
        return wheels.installed("kafka" if library == "java" else "confluent-kafka")
    if not (home := CACHE / OTHER_LIBRARIES[library]).is_dir():
        sys.exit(f"{home.name} is not installed; run: tools/setup.sh test")
    return home


def start_compiler():
    """Compiles Client.java while the servers start."""
    jars = f"{wheels.installed('kafka-clients')}/*"
    flags = [*(f"-J{flag}" for flag in QUICK_JVM), "-proc:none", "-cp", jars, "-d", "classes"]
    return network.start("app", "javac", "javac", *flags, HERE / "Client.java")


class Workload:
    def __init__(self, cluster, everything):
        self.events, self.period_began = [], 0
        self._bootstrap = {"bootstrap.servers": ",".join(map(cluster.address, cluster.gateways))}
        self._histories, self._latest, self._done, self._processes = {}, collections.defaultdict(float), set(), {}
        self._partial = collections.defaultdict(str)
        with cluster.connect(cluster.gateways[0]) as connection:
            for topic, partitions in TOPICS.items():
                configs = {"lakestream.staging": "false"} if topic == "unstaged" else {}
                producing.create_topic(connection, topic, partitions, configs)
        one_address = {"bootstrap.servers": cluster.address(cluster.leader("single"))}
        self.applications = []
        for library in (*MAIN_LIBRARIES, *(OTHER_LIBRARIES if everything else ())):
            applications = list(_applications_of(library, one_address, everything))
            self._processes[library] = self.start("app", library, applications)
            self.applications += applications
        for app in self.applications:
            self._histories |= {client: (app, Path(f"{client}.events").open()) for client in app.clients}

    def start(self, host, library, applications):
        files = []
        for app in applications:
            for client in app.clients:
                files.append(Path(f"{client}.properties"))
                settings = self._bootstrap | _settings(app, client)
                files[-1].write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
                Path(f"{client}.events").write_text("")
        home = _home(library)
        if library.startswith("java"):
            flags = [*QUICK_JVM, f"-Dlog4j2.configurationFile={LOG_CONFIGURATION}", "-Dlog.level=INFO"]
            return network.start(host, library, "java", *flags, "-cp", f"classes:{home}/*", "Client", *files)
        return network.start(host, library, home / "bin/python", HERE / "client_process.py", library, *files)

    def collect(self):
        for library, process in self._processes.items():
            if process.poll() is not None:
                raise network.Stuck(f"the clients of {library} exited: {Path(f'{library}.log').read_text()[-600:]}")
        for client, (app, history) in self._histories.items():
            *lines, self._partial[client] = (self._partial[client] + history.read()).split("\n")
            for line in lines:
                at, kind, partition, offset, value = line.split(" ", 4)
                event = Event(float(at), client, kind, int(partition), int(offset), value)
                self.events.append(event)
                if kind == PROGRESS[app.role]:
                    self._latest[app.name, client if app.role == "transact" else event.partition] = event.time
                elif kind == "done":
                    self._done.add(client)

    def _behind(self, since, topics):
        self.collect()
        described = (app.describe() for app in self.applications if app.topic in topics)
        return [app["name"] for app in described if min(self._latest[app["name"], at] for at in lanes(app)) < since]

    def await_progress(self, seconds=network.PATIENCE, topics=TOPICS):
        """Waits until every application of these topics has made progress on each of its partitions, from now on."""
        # The margin lets responses arrive that were already in flight.
        since = time.monotonic() + 1
        try:
            network.wait_for("progress", lambda: not self._behind(since, topics), seconds)
        except network.Stuck as error:
            raise network.Stuck(f"{error}: {'; '.join(self._behind(since, topics))}") from None

    def begin_period(self):
        """Stalls are measured from now on. A fault calls this again to leave its preparation out."""
        self.period_began = time.monotonic()

    def acknowledged(self, topic):
        self.collect()
        clients = {client for app in self.applications if app.topic == topic for client in app.clients}
        return {event.value for event in self.events if event.kind == "acked" and event.client in clients}

    def finish(self):
        """Stops the producers and lets the consumers catch up. Returns each topic's committed records."""
        Path("stop").touch()
        producers = {c for app in self.applications if app.role in ("produce", "transact") for c in app.clients}
        network.wait_for("the producers to finish", lambda: self.collect() or producers <= self._done)
        logs = self.read_logs()

        def caught_up(app):
            read = {(e.partition, e.offset) for e in self.events if e.kind == "read" and e.client in app.clients}
            return all((partition, offset) in read for partition, offset, _ in logs[app.topic])

        consumers = [app for app in self.applications if app.role in ("consume", "subscribe")]
        deadline = time.monotonic() + network.PATIENCE / 2
        while self.collect() or (not all(map(caught_up, consumers)) and time.monotonic() < deadline):
            time.sleep(0.5)  # the judge reports what they have still not read
        return logs

    def close(self):
        for process in self._processes.values():
            process.kill()
            process.wait()

    def read_logs(self):
        own = {"group.id": "audit", "enable.auto.commit": False, "enable.partition.eof": True, "log_level": 0}
        consumer = confluent_kafka.Consumer(self._bootstrap | login("librdkafka") | own)
        unread = {(topic, partition) for topic, count in TOPICS.items() for partition in range(count)}
        consumer.assign([confluent_kafka.TopicPartition(*each, 0) for each in unread])
        logs = {topic: [] for topic in TOPICS}

        def at_the_end():
            for message in consumer.consume(100_000, 0.3):
                if not message.error():
                    logs[message.topic()].append((message.partition(), message.offset(), message.value().decode()))
                elif message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF:
                    unread.discard((message.topic(), message.partition()))
            return not unread

        network.wait_for("the stored records", at_the_end, interval=0)
        consumer.close()
        return logs
