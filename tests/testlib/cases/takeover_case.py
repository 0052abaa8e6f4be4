"""The base class of tests in which another machine takes over a bucket."""

import threading

from testlib.cases.bucket_case import BucketTestCase, store
from testlib.common import wait_until
from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.launcher import Gateway


class TakeoverTestCase(BucketTestCase):
    def standby(self, machine, program=None, **options):
        """Returns a gateway that is standing by, and the thread that waits until it serves."""
        variables = self.environment | self.machine(machine)
        gateway = Gateway(deployment=self.url, arguments=["--standby"], env=variables, **options)
        gateway.program = program or gateway.program
        self.addCleanup(gateway.close)
        starting = threading.Thread(target=gateway.start, args=(240,))
        starting.start()
        wait_until(lambda: "standing by" in gateway.log(), 60)
        return gateway, starting

    def brokers(self, gateway, software):
        """The port of each node ID that the gateway names to such a client."""
        with wire.Connection(gateway.address) as c:
            c.call("ApiVersions", 3, client_software_name=software, client_software_version="3.9.1")
            return {b.node_id: b.port for b in c.call("Metadata", 12, topics=None).brokers}

    def await_named(self, holder, standby):
        wait_until(lambda: standby.port in self.brokers(holder, "apache-kafka-java").values(), 60)

    def assert_deposed(self, gateway):
        self.assertEqual(gateway.process.wait(60), 1)
        self.assertIn("another machine", gateway.log())
        gateway.process = None

    def assert_kept(self, gateway, load):
        c = self.connect_to(gateway)
        store(c, "t", wire.batch([b"after"]))
        stored = {r.offset: r.value for r in p.read_all(c, "t")}
        self.assertEqual({offset: stored.get(offset) for offset in load.acknowledged}, load.acknowledged)
