"""The base class of tests in which a store fails under a gateway."""

import collections
import itertools
import json
import subprocess
import threading
import time

from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.launcher import GatewayTest
from testlib.servers.apache_kafka import java_command
from testlib.servers.oxia_server import COORDINATOR, OxiaCluster
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio

PARTITIONS, RECORDS_PER_SECOND, TIMEOUT = 12, 200, 120
# A client notices a frozen gateway only when a request times out, which takes 30 s by default.
CLIENT = {"request.timeout.ms": 8000, "socket.connection.setup.timeout.ms": 2000}
PRODUCER = {**CLIENT, "enable.idempotence": "true", "retries": 2**31 - 1, "delivery.timeout.ms": 600_000}
CONSUMER = {**CLIENT, "default.api.timeout.ms": 600_000}


class Tool:
    """A verifiable client. `events` maps the name of each JSON event to its occurrences, with their arrival time."""

    def __init__(self, folder, main, properties, *arguments):
        configuration = folder / f"{main}.properties"
        configuration.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
        self.log = folder / f"{main}.log"
        with self.log.open("w") as log:
            command = java_command(main, "--command-config", configuration, *arguments)
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log)
        self.events = collections.defaultdict(list)
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self):
        with self.process.stdout as lines:
            for line in lines:
                if line.startswith(b"{"):
                    event = wire.Struct(json.loads(line), arrival=time.monotonic())
                    self.events[event.name].append(event)

    def check_running(self):
        if self.process.poll() is not None:
            raise AssertionError(f"the client exited with {self.process.returncode}:\n{self.log.read_text()[-4000:]}")

    def stop(self):
        self.process.terminate()
        self.process.wait(TIMEOUT)
        self._reader.join()

    def kill(self):
        self.process.kill()
        self.stop()


class FaultsTestCase(GatewayTest):
    def start_metadata(self):
        """Returns its lines of the configuration."""
        self.oxia = self.enterContext(OxiaCluster(shards=3))
        self.metadata_logs = lambda: f"Leaders: {[self.oxia.leader(shard) for shard in range(3)]}\n{self.oxia.logs()}"
        return f'metadata = "{self.oxia.url}"\n'

    def setUp(self):
        super().setUp()
        self.metadata_logs = lambda: ""
        self.minio = self.enterContext(Minio())
        self.proxy = self.enterContext(S3Proxy(self.minio.endpoint))
        configuration = self.tmp / "lakestream.toml"
        roots = "".join(f'{root} = "{self.minio.url(root, self.proxy.endpoint)}"\n' for root in ("wal", "compacted"))
        configuration.write_text(self.start_metadata() + roots)
        options = {"deployment": configuration, "env": self.minio.environment()}
        self.gateways = [self.gateway(settings={"group.initial.rebalance.delay.ms": 0}, **options) for _ in range(3)]
        p.await_cluster(self.gateways)
        with wire.Connection(self.gateways[0].address) as connection:
            p.create_topic(connection, "t", PARTITIONS)

        common = ("--bootstrap-server", ",".join(g.address for g in self.gateways), "--topic", "t")
        rate = ("--acks", -1, "--throughput", RECORDS_PER_SECOND, "--repeating-keys", 100)
        self.producer = Tool(self.tmp, "VerifiableProducer", PRODUCER, *common, *rate)
        self.addCleanup(self.producer.kill)
        self.consumer = Tool(self.tmp, "VerifiableConsumer", CONSUMER, *common, "--group-id", "g", "--verbose")
        self.addCleanup(self.consumer.kill)
        self.acks = self.producer.events["producer_send_success"]
        wait_until(lambda: self.producer.check_running() or self.acks, TIMEOUT)
        self.await_progress()

    def await_progress(self):
        """Waits until every partition has acknowledged records that are not yet sent."""
        seen = len(self.acks)
        # The producer's reports can lag by seconds, so only its rate tells how much it may have sent.
        elapsed = time.time() - self.producer.events["startup_complete"][0].timestamp / 1000
        beyond = (elapsed + 1) * RECORDS_PER_SECOND

        def everywhere():
            self.producer.check_running()
            time.sleep(0.1)
            return len({ack.partition for ack in self.acks[seen:] if int(ack.value) > beyond}) == PARTITIONS

        try:
            wait_until(everywhere, TIMEOUT)
        except AssertionError as error:
            logs = [gateway.log()[-3000:] for gateway in self.gateways]
            raise AssertionError("\n".join([str(error), *logs, self.metadata_logs()])) from None

    def fault(self, name, inject, repair=None):
        """The cluster has to recover before `repair` is called."""
        start = time.monotonic()
        inject()
        self.await_progress()
        arrivals = collections.defaultdict(lambda: [start])
        for ack in self.acks[:]:
            if ack.arrival > start:
                arrivals[ack.partition].append(ack.arrival)
        stall = max(b - a for times in arrivals.values() for a, b in itertools.pairwise(times))
        print(f"{name}: {stall:.1f} s", flush=True)
        if repair:
            repair()
            p.await_cluster(self.gateways)
            self.await_progress()

    def leader(self, choice):
        port = p.leaders(self.gateways[0], "t")[choice % PARTITIONS]
        return next(gateway for gateway in self.gateways if gateway.port == port)

    def drain_gateway(self, choice):
        gateway = self.leader(choice)
        self.fault("gateway drained", gateway.stop, gateway.start)

    def kill_gateway(self, choice):
        gateway = self.leader(choice)
        self.fault("gateway killed", gateway.kill, gateway.start)

    def pause_gateway(self, choice):
        gateway = self.leader(choice)

        # It wakes up with uploads in flight, which its successor has stored again.
        def freeze_while_uploading():
            self.proxy.stall()
            wait_until(lambda: p.metric(gateway, "produce_buffered_bytes") > 0)
            gateway.pause()
            self.proxy.resume()

        self.fault("gateway paused", freeze_while_uploading, gateway.resume)

    def oxia_leader(self, choice):
        self.oxia.wait_until_online()
        return self.oxia.wait_for_leader(choice % 3)

    def kill_oxia_leader(self, choice):
        node = self.oxia_leader(choice)
        self.fault("Oxia leader killed", lambda: self.oxia.kill(node), lambda: self.oxia.restart(node))

    def pause_oxia_leader(self, choice):
        node = self.oxia_leader(choice)

        # Oxia 0.15 can deadlock a leader that is deposed while a session expires, and the node then never rejoins.
        def resume_and_restart():
            self.oxia.resume(node)
            self.await_progress()
            self.oxia.wait_until_online()
            self.oxia.restart(node)

        self.fault("Oxia leader paused", lambda: self.oxia.pause(node), resume_and_restart)

    def kill_oxia_coordinator(self, _):
        self.fault(
            "Oxia coordinator killed", lambda: self.oxia.kill(COORDINATOR), lambda: self.oxia.restart(COORDINATOR)
        )

    def restart_minio(self, _):
        self.fault("MinIO killed and restarted", self.minio.restart)

    def stall_minio(self, _):
        def stall():
            self.proxy.stall()
            time.sleep(10)
            self.proxy.resume()

        self.fault("MinIO stalled for 10 s", stall)

    def refuse_uploads(self, _):
        def refuse():
            def failed():
                return sum(p.metric(g, 'produce_batches_total{outcome="failed"}') for g in self.gateways)

            before = failed()
            self.proxy.add_fault("respond", method="PUT", contains="/wal/", count=-1, status=403)
            wait_until(lambda: failed() > before + PARTITIONS, TIMEOUT)
            self.proxy.reset()

        self.fault("uploads refused", refuse)

    def verify(self):
        self.producer.stop()
        # The tool's main loop can try one more send after its shutdown hook has closed the producer.
        errors = self.producer.events["producer_send_error"]
        self.assertEqual([e for e in errors if "closed" not in e.message or int(e.value) != len(self.acks)], [])
        (totals,) = self.producer.events["tool_data"]
        self.assertIn(totals.sent - len(self.acks), (0, 1))
        self.assertEqual(sorted(int(ack.value) for ack in self.acks), list(range(len(self.acks))))
        stored = {}
        with wire.Connection(self.gateways[0].address) as connection:
            for partition in range(PARTITIONS):
                records = p.read_all(connection, "t", partition)
                values = [int(record.value) for record in records]
                self.assertEqual(
                    values, sorted(set(values)), f"partition {partition} has duplicates or is out of order"
                )
                stored |= {(partition, record.offset): int(record.value) for record in records}
        self.assertTrue({(ack.partition, ack.offset): int(ack.value) for ack in self.acks} == stored)

        def consumed():
            self.consumer.check_running()
            time.sleep(0.2)
            return {((e.partition, e.offset), int(e.value)) for e in self.consumer.events["record_data"][:]}

        wait_until(lambda: len(consumed()) >= len(stored), TIMEOUT)
        self.assertTrue(consumed() == set(stored.items()))
        duplicates = sum(p.metric(g, 'produce_batches_total{outcome="duplicate"}') for g in self.gateways)
        print(f"{len(stored)} records verified; the running gateways detected {duplicates:.0f} retried batches")
