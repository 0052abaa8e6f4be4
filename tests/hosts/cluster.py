"""The cluster of docs/guides/deploy.md: gateways with TLS and a login, a bucket, and PostgreSQL."""

import dataclasses
import os
import ssl
import urllib.request
from pathlib import Path

import databases
import network
from databases import CERTIFICATE, KEY
from network import run, wait_for
from testlib import harness
from testlib.common import NO_METADATA, ROOT
from testlib.kafka import wire
from testlib.servers import s3_requests
from testlib.servers.s3_server import Minio

KAFKA_PORT, METRICS_PORT, S3_PORT = 9093, 9464, 9000
USER, PASSWORD = "admin", "only-for-this-test"


@dataclasses.dataclass
class Layout:
    gateways: int = 3
    one_name: bool = False
    patroni: bool = False
    pgbouncer: bool = False
    # The command of an earlier release, with which the cluster starts.
    earlier: Path | None = None


def _make_certificate():
    names = ",".join(f"DNS:{host}.test" for host in [*network.ADDRESSES, "db"])
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    command += ["-subj", "/CN=rig", "-addext", f"subjectAltName={names}", "-keyout", KEY, "-out", CERTIFICATE]
    run("app", *command)
    os.chown(KEY, databases.NOBODY, databases.NOBODY)


def _shifted_clock(seconds):
    library = Path("shifted_clock.so").resolve()
    if not library.exists():
        run("app", "c++", "-shared", "-fPIC", "-o", library, ROOT / "tests/faults/shifted_clock.cc")
    return harness.preloading(str(library), SHIFT_CLOCK_SECONDS=str(seconds))


class Cluster:
    def __init__(self, binary, layout):
        self.current, self.earlier = binary, layout.earlier
        self.binary, self.gateways = layout.earlier or binary, ["g1", "g2", "g3"][: layout.gateways]
        self.net, self._processes = network.Network(), {}
        credentials = s3_requests.Credentials(USER, PASSWORD)
        self._environment = NO_METADATA | credentials.environment() | {"LAKESTREAM_DEPLOYMENT": "lake.toml"}
        _make_certificate()
        minio = {"MINIO_ROOT_USER": USER, "MINIO_ROOT_PASSWORD": PASSWORD, "MINIO_BROWSER": "off"}
        minio |= {"MINIO_UPDATE": "off", "HOME": "/run"}
        command = [Minio.require(), "server", "--quiet", "--address", f":{S3_PORT}", "/run/s3"]
        self.minio = network.start("s3", "minio", *command, env=minio)
        self.database = (databases.Patroni if layout.patroni else databases.Database)(self.net, layout.pgbouncer)
        endpoint = f"http://bucket.test:{S3_PORT}"
        wait_for("the bucket", lambda: s3_requests.send(endpoint, credentials, "PUT", "/lake").status == 200)
        self._configure(["db"] if layout.one_name else self.database.members, endpoint)
        run("admin", self.binary, "user", "create", USER, "--admin", input=PASSWORD, env=os.environ | self._environment)
        for host in self.gateways:
            self.start(host)
        self.await_gateways()

    def _configure(self, servers, endpoint):
        hosts = ",".join(f"{host}.test:{self.database.port}" for host in servers)
        Path("lake.toml").write_text(
            f'metadata = "postgres://lake@{hosts}/lake?sslmode=verify-full&sslrootcert={CERTIFICATE}"\n'
            f'wal = "s3://lake/wal?endpoint={endpoint}"\n'
            f'compacted = "s3://lake/compacted?endpoint={endpoint}"\n'
            'scratch = "/run"\n'
            "[postgres]\n"
            "synchronous_failover = true\n"
            "[gateway]\n"
            f'listeners = "SASL_SSL://0.0.0.0:{KAFKA_PORT}"\n'
            f'ssl.certificate.location = "{CERTIFICATE}"\n'
            f'ssl.key.location = "{KEY}"\n'
            f'metrics.address = "0.0.0.0:{METRICS_PORT}"\n'
            'cluster.mismatch.policy = "refuse"\n'
        )

    @staticmethod
    def address(host):
        return f"{host}.test:{KAFKA_PORT}"

    def start(self, host, clock_shift=0):
        environment = (_shifted_clock(clock_shift) if clock_shift else {}) | self._environment
        command = [self.binary, "serve", "--advertise", f"SASL_SSL://{self.address(host)}"]
        self._processes[host] = network.start(host, host, *command, env=environment)

    def stop(self, host):
        self._processes[host].terminate()
        wait_for(f"{host} to exit", lambda: not self.runs(host))

    def runs(self, host):
        return self._processes[host].poll() is None

    def is_ready(self, host):
        try:
            with urllib.request.urlopen(f"http://{host}.test:{METRICS_PORT}/ready", timeout=10):
                return True
        except OSError:
            return False

    def await_gateways(self):
        """Waits until all are ready, and each lists them all."""

        def lists_all(host):
            if not self.runs(host):
                raise network.Stuck(f"{host} has exited: {Path(f'{host}.log').read_text()[-600:]}")
            return self.is_ready(host) and len(self._metadata(host, []).brokers) == len(self.gateways)

        for host in self.gateways:
            wait_for(f"{host} to join the cluster", lambda host=host: lists_all(host))

    def connect(self, host):
        tls, login = ssl.create_default_context(cafile=CERTIFICATE), ("SCRAM-SHA-512", USER, PASSWORD)
        try:
            return wire.Connection(self.address(host), tls=tls, sasl=login)
        except wire.AuthenticationError as error:
            raise network.CommandFailed(f"the login at {host} failed: {error}") from error

    def _metadata(self, host, topics):
        with self.connect(host) as connection:
            return connection.call("Metadata", 12, topics=[{"name": name} for name in topics])

    def leader(self, topic):
        """The host that leads the topic's first partition."""

        def known():
            response = self._metadata(self.gateways[0], [topic])
            hosts = {broker.node_id: broker.host.removesuffix(".test") for broker in response.brokers}
            leaders = {each.partition_index: each.leader_id for each in response.topics[0].partitions}
            return hosts.get(leaders.get(0))

        return wait_for(f"a leader of {topic}", known)

    def command(self, *arguments):
        """Runs `lakestream` on the host "admin"."""
        return network.attempt("admin", self.binary, *arguments, env=os.environ | self._environment)
