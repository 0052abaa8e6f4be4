"""The base class of tests in which one gateway loses its route to the bucket."""


from testlib.kafka import wire
from testlib.launcher import GatewayTest
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio

PARTITIONS, TIMEOUT = 6, 120


class OwnRouteTestCase(GatewayTest):
    staging = "true"

    def setUp(self):
        super().setUp()
        self.minio = self.enterContext(Minio())

    def metadata_url(self):
        return f"lmdb://{self.tmp}/meta"

    def start(self, zone="", arguments=()):
        """Returns a gateway whose attribute `route` is its proxy to the bucket."""
        route = self.enterContext(S3Proxy(self.minio.endpoint))
        roots = "".join(f'{root} = "{self.minio.url(root, route.endpoint)}"\n' for root in ("wal", "compacted"))
        configuration = self.tmp / f"{route.endpoint.rpartition(':')[2]}.toml"
        configuration.write_text(f'metadata = "{self.metadata_url()}"\n{roots}[writer]\nstaging = {self.staging}\n')
        gateway = self.gateway(
            deployment=configuration,
            env=self.minio.environment(),
            settings={"broker.rack": zone or None, "group.initial.rebalance.delay.ms": 0},
            arguments=["--no-maintenance", *arguments],
        )
        self.addCleanup(route.reset)
        gateway.route = route
        return gateway

    def connect(self, gateway):
        return self.enterContext(wire.Connection(gateway.address))
