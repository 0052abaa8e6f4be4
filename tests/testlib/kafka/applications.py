"""Kafka Connect and Kafka Streams, which keep their own state in topics and run their own group protocols."""

import contextlib
import struct
import subprocess

from testlib.common import free_ports, wait_until
from testlib.kafka import wire
from testlib.kafka.clients import expect, numbers
from testlib.launcher import kcat
from testlib.servers.apache_kafka import java_command
from testlib.servers.brokers import answers, background, http


@contextlib.contextmanager
def _running(s, main, properties):
    """Runs a program with a properties file, and shuts it down cleanly."""
    file = s.folder / "settings.properties"
    file.write_text("".join(f"{k}={v}\n" for k, v in {"bootstrap.servers": s.address, **properties}.items()))
    command = java_command(main, file, jars="kafka-apps")
    with background(command, stdout=s.log, stderr=subprocess.STDOUT) as process:

        def wait_for(condition):
            wait_until(lambda: process.poll() is not None or condition(), 120)
            expect(process.poll(), None)

        yield wait_for
        process.terminate()
        process.wait(120)


def connect_copies_a_file_across_a_restart(s):
    """A distributed worker reads its connectors and their positions back from its topics."""
    url = f"http://127.0.0.1:{free_ports(1)[0]}"
    worker = {"group.id": s.name, "listeners": url, "plugin.discovery": "service_load"}
    worker |= {f"{part}.converter": "org.apache.kafka.connect.storage.StringConverter" for part in ("key", "value")}
    worker |= {"scheduled.rebalance.max.delay.ms": 0, "offset.flush.interval.ms": 500}
    for store in ("config", "offset", "status"):
        worker |= {f"{store}.storage.topic": f"connect-{store}", f"{store}.storage.replication.factor": 1}
    source, sink = s.folder / "source", s.folder / "sink"
    source.write_text(numbers(1000))
    sink.touch()
    s.create(partitions=1)
    main = "org.apache.kafka.connect.cli.ConnectDistributed"

    with _running(s, main, worker) as wait_for:
        wait_for(lambda: answers(url + "/health"))
        for name, file, topic in [("Source", source, "topic"), ("Sink", sink, "topics")]:
            config = {"connector.class": f"FileStream{name}", "file": str(file), topic: s.name}
            wait_for(lambda n=name, c=config: answers(f"{url}/connectors/{n}/config", "PUT", c))
        wait_for(lambda: sink.stat().st_size >= source.stat().st_size)
    with source.open("a") as more:
        more.write(numbers(10))
    with _running(s, main, worker) as wait_for:
        wait_for(lambda: sink.stat().st_size >= source.stat().st_size and answers(url + "/health"))
        expect(sorted(http("GET", url + "/connectors")), ["Sink", "Source"])
    expect(sink.read_text(), source.read_text())


def word_count_restores_its_state(s):
    """The second run starts without local state, so it restores its counts from the changelog."""
    s.create("streams-plaintext-input")
    s.create("streams-wordcount-output", partitions=1)

    def counts():
        found = {}
        with wire.Connection(s.address) as c:
            offset = 0
            while True:
                partitions = [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]
                topics = [{"topic": "streams-wordcount-output", "partitions": partitions}]
                response = c.call("Fetch", 12, max_wait_ms=200, min_bytes=1, topics=topics)
                records = wire.records(response.responses[0].partitions[0].records)
                if not records:
                    return found
                found |= {record.key.decode(): struct.unpack(">q", record.value)[0] for record in records}
                offset = records[-1].offset + 1

    for turn in (1, 2):
        kcat(s.address, "-P", "-t", "streams-plaintext-input", input="to be or not to be\n" * 100)
        expected = {"to": 200 * turn, "be": 200 * turn, "or": 100 * turn, "not": 100 * turn}
        # Streams does not leave its group on shutdown, so the second run waits for the session to expire.
        properties = {"state.dir": s.folder / f"state{turn}", "commit.interval.ms": 100, "session.timeout.ms": 6000}
        properties |= {"heartbeat.interval.ms": 1000, "repartition.purge.interval.ms": 100}
        with _running(s, "org.apache.kafka.streams.examples.wordcount.WordCountDemo", properties) as wait_for:
            wait_for(lambda total=600 * turn: sum(counts().values()) >= total)
        expect(counts(), expected)
