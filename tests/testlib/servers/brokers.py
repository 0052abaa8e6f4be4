"""What the suites run against: gateways or Apache Kafka, set up alike."""

import contextlib
import json
import os
import socketserver
import subprocess
import threading
import urllib.request
from pathlib import Path

from testlib.common import free_ports, wait_until
from testlib.kafka import wire
from testlib.launcher import Gateway
from testlib.servers.apache_kafka import ApacheKafka

USER, PASSWORD = "suite", "suite-password"
SARAMA_PORT = 29090  # sarama's tests expect broker N at this port plus N
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))

# Authorization is on, so that ACLs can be managed, but it lets the suites do everything.
_COMMON = {
    "num.partitions": 4,
    "group.min.session.timeout.ms": 1000,
    "group.initial.rebalance.delay.ms": 0,
    "allow.everyone.if.no.acl.found": "true",
    "super.users": "User:ANONYMOUS",
}
_KAFKA_AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}


def http(method, url, body=None):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"}, method=method)
    with HTTP.open(request, timeout=120) as response:
        return json.loads(response.read() or "null")


def answers(url, method="GET", body=None):
    try:
        http(method, url, body)
    except OSError:
        return False
    return True


@contextlib.contextmanager
def background(command, **options):
    """Runs a process until the block ends."""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, **options) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def single(kind, log):
    """Yields one broker, with ID 0, a PLAINTEXT and a SASL_PLAINTEXT listener."""
    if kind == "kafka":
        broker = ApacheKafka(_COMMON | _KAFKA_AUTHORIZER, users={USER: PASSWORD})
    else:
        broker = Gateway(_COMMON | {"node.id": 0}, listeners=("PLAINTEXT", "SASL_PLAINTEXT"))
    with broker:
        if kind == "gateway":
            broker.run("user", "create", USER, input=PASSWORD + "\n")
        try:
            yield broker
        finally:
            log.with_suffix(".broker.log").write_text(broker.log())


def _sarama_node(kind, node, first, folder):
    advertised = f"127.0.0.1:{SARAMA_PORT + node}"
    settings = {
        "node.id": node,
        "broker.rack": node,
        "auto.create.topics.enable": "false",
        "group.initial.rebalance.delay.ms": 0,
    }
    if kind == "gateway":
        return Gateway(settings, deployment=folder / "data", arguments=["--advertise", advertised])
    settings["replica.selector.class"] = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
    for name in ("default", "offsets.topic", "transaction.state.log"):
        settings[f"{name}.replication.factor"] = 2
    return ApacheKafka(settings, advertised=advertised, joins=first)


def _coordinates(address, group):
    with wire.Connection(address) as connection:
        found = connection.call("FindCoordinator", 3, key=group)
    if found.error_code:
        return False
    with wire.Connection(f"{found.host}:{found.port}") as connection:
        return connection.call("OffsetFetch", 7, group_id=group, topics=None).error_code == 0


@contextlib.contextmanager
def sarama_cluster(kind, log, folder, toxiproxy):
    """Starts five brokers behind Toxiproxy, and yields the environment for sarama's tests."""
    (port,) = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    nodes = {}
    with contextlib.ExitStack() as stack:
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        stack.enter_context(background([toxiproxy, "-host", "127.0.0.1", "-port", str(port)], **quiet))
        wait_until(lambda: answers(url + "/proxies"))
        for node in range(1, 6):
            broker = stack.enter_context(_sarama_node(kind, node, nodes.get("kafka-1"), folder))
            nodes[f"kafka-{node}"] = broker
            stack.callback(lambda b=broker, n=node: log.with_suffix(f".broker{n}.log").write_text(b.log()))
            proxy = {"name": f"kafka{node}", "listen": f"127.0.0.1:{SARAMA_PORT + node}", "upstream": broker.address}
            http("POST", url + "/proxies", proxy)
        # Apache Kafka loads its 50 coordinators on first use, and the first tests do not wait for that.
        wait_until(lambda: all(_coordinates(broker.address, chr(48 + n)) for n in range(50)), 120)
        stack.enter_context(_docker_compose(nodes, folder))
        yield {"TOXIPROXY_ADDR": url, "KAFKA_VERSION": "4.1.0", "PATH": f"{folder}:{os.environ['PATH']}"}


@contextlib.contextmanager
def _docker_compose(nodes, folder):
    """Some tests run `docker compose stop|start|logs kafka-N`. This puts a `docker` that does so into `folder`."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            _, verb, *_, service = self.rfile.readline().decode().split()
            broker = nodes[service]
            if verb == "stop":
                broker.stop()
            elif verb == "start" and broker.process.poll() is not None:
                broker.start()
            self.wfile.write(b"ok\n" + (broker.log().encode() if verb == "logs" else b""))

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        script = Path(folder, "docker")
        connect = f"exec 3<>/dev/tcp/127.0.0.1/{server.server_address[1]}"
        script.write_text(f'#!/bin/bash -e\n{connect}\necho "$*" >&3\nread -r <&3\ncat <&3\n')
        script.chmod(0o755)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
