"""The faults. Each gets a healthy cluster, and returns once every application has made progress again.

One that the applications must survive stays in place until they have. Afterwards the rig heals the network, repairs
PostgreSQL and starts the gateways that are down.
"""

import dataclasses
import signal
import socket
import time
from collections.abc import Callable
from pathlib import Path

import databases
import network
from network import BUCKET_ADDRESSES, PATIENCE, wait_for
from testlib.kafka import producing, wire
from workload import TOPICS, Application

FAULTS = {}
# Processes record their commits in the bucket every 10 s.
WITNESS_SECONDS = 12
OUTAGE_SECONDS = 40
# Generous for a busy machine, but below the clients' request timeouts.
NO_STALL = 25


class Wrong(Exception):
    pass


@dataclasses.dataclass
class Fault:
    """`stall_limit` is a liveness deadline. With `unnoticed`, no application may see an error or a repeat."""

    inject: Callable
    stall_limit: int = PATIENCE
    unnoticed: bool = False
    # It is worst when the primary is the first host in the URL.
    first_is_primary: bool = False
    needs_earlier_release: bool = False


def _fault(**options):
    def register(inject):
        FAULTS[inject.__name__.replace("_", "-")] = Fault(inject, **options)
        return inject

    return register


def _observe(load, seconds):
    time.sleep(seconds)
    load.await_progress()


def _renew_connections(cluster, load):
    """The reading connections first and alone, since the others would notice another server."""
    for condition in ("query like '%read%'", "true"):
        wait_for("a connection to end", lambda condition=condition: cluster.database.end_backends(condition))
        _observe(load, 5)


def _start_or_refuse(cluster, host):
    """Starts a gateway that may refuse to serve. Returns whether it is ready."""
    cluster.start(host)
    deadline = time.monotonic() + 30
    while cluster.runs(host) and not cluster.is_ready(host) and time.monotonic() < deadline:
        time.sleep(0.5)
    ready = cluster.runs(host) and cluster.is_ready(host)
    print(f"  the new gateway {'is ready' if ready else 'is not ready' if cluster.runs(host) else 'has exited'}")
    return ready


def _read_all_or_fail(cluster, load):
    acknowledged, done = load.acknowledged("single"), cluster.command("read", "single")
    print(f"  `read` exited with status {done.returncode}: {done.stderr.strip()[-400:]}")
    if done.returncode == 0 and (missing := acknowledged - set(done.stdout.split())):
        raise Wrong(f"`read` succeeded without {len(missing)} of {len(acknowledged)} acknowledged records")


@_fault(first_is_primary=True)
def failover(cluster, load):
    """The primary's host vanishes, and stays away."""
    cluster.database.fail_over()
    load.await_progress()


@_fault()
def switchover(cluster, load):
    """A planned switchover."""
    cluster.database.switch_over()
    load.await_progress()


def _bring_back_old_primary(cluster, load, after=0):
    old = cluster.database.primary
    failover(cluster, load)
    time.sleep(after)
    cluster.database.boot(old)
    cluster.net.heal()
    load.begin_period()


@_fault(first_is_primary=True)
def old_primary_returns(cluster, load):
    """After a failover, the old primary boots as a primary, and the gateways' connections are renewed."""
    _bring_back_old_primary(cluster, load)
    _renew_connections(cluster, load)


@_fault(first_is_primary=True)
def start_beside_old_primary(cluster, load):
    """A gateway and a command start while both the old primary and the new one run."""
    _bring_back_old_primary(cluster, load, WITNESS_SECONDS)
    host = cluster.leader("single")
    cluster.stop(host)
    _start_or_refuse(cluster, host)
    _observe(load, 10)
    _read_all_or_fail(cluster, load)


@_fault(first_is_primary=True)
def start_on_old_primary(cluster, load):
    """A gateway and a command start that can reach only the old primary."""
    old = cluster.database.primary
    _bring_back_old_primary(cluster, load, WITNESS_SECONDS)
    host = cluster.leader("single")
    cluster.stop(host)
    cluster.net.cut([host, "admin"], [other for other in databases.HOSTS if other != old])
    ready = _start_or_refuse(cluster, host)
    _observe(load, 10)
    _read_all_or_fail(cluster, load)
    if ready:
        raise Wrong("a gateway on the old primary is ready")
    network.kill(host)


@_fault()
def mistaken_promotion(cluster, load):
    """A standby server is promoted while the primary still commits. Connections are renewed, and a gateway starts."""
    cluster.database.promote_by_mistake()
    _renew_connections(cluster, load)
    host = cluster.leader("single")
    cluster.stop(host)
    _start_or_refuse(cluster, host)
    _observe(load, 10)
    _read_all_or_fail(cluster, load)


@_fault(stall_limit=90)
def gateway_loses_postgres(cluster, load):
    """The packets between PostgreSQL and the gateway of the single partition are dropped."""
    cluster.net.cut([cluster.leader("single")], databases.HOSTS)
    load.await_progress()


@_fault(stall_limit=OUTAGE_SECONDS + PATIENCE)
def postgres_is_silent(cluster, load):
    """No gateway reaches PostgreSQL for 40 s."""
    cluster.net.cut(cluster.gateways, databases.HOSTS)
    time.sleep(OUTAGE_SECONDS)
    cluster.net.heal()
    load.await_progress()


@_fault(stall_limit=OUTAGE_SECONDS + PATIENCE)
def postgres_is_down(cluster, load):
    """All PostgreSQL servers are killed, and start again after 40 s."""
    cluster.database.crash()
    time.sleep(OUTAGE_SECONDS)
    cluster.database.recover()
    load.await_progress()


def _await_disconnection(servers, peer, seconds):
    began = time.monotonic()
    what = f"the connections of {peer} to be dropped"
    wait_for(what, lambda: not any(network.connections(host, peer) for host in servers), seconds, interval=1)
    print(f"  the connections of {peer} were dropped within {time.monotonic() - began:.0f} s")


@_fault(stall_limit=2 * PATIENCE)
def gateway_vanishes(cluster, load):
    """The host of the single partition's gateway vanishes for about a minute. PostgreSQL must drop its connections."""
    host, primary = cluster.leader("single"), cluster.database.primary
    wait_for("its connections", lambda: network.connections(primary, host))
    cluster.net.vanish(host)
    _await_disconnection([primary], host, 90)
    # A client that has no other connection may keep trying this host, which no gateway can prevent.
    load.await_progress(topics=TOPICS.keys() - {"single"})
    cluster.net.heal()
    cluster.start(host)
    load.await_progress()


def _fetch_without_reading(cluster):
    """Returns a connection whose window is full, and the value in its response."""
    topic, value = f"bulk-{time.monotonic_ns()}", bytes(900_000)
    with cluster.connect(cluster.gateways[0]) as connection:
        producing.create_topic(connection, topic)
    connection = cluster.connect(cluster.leader(topic))
    connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
    wait_for("a large record", lambda: not producing.produce(connection, topic, wire.batch([value])).error_code)
    wanted = {"topic": topic, "partitions": [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1 << 20}]}
    connection.send("Fetch", 11, max_bytes=1 << 20, topics=[wanted])
    return connection, value


@_fault(stall_limit=NO_STALL, unnoticed=True)
def consumer_vanishes(cluster, load):
    """A consumer's host vanishes, and must be disconnected. One that reads nothing for 150 s must stay connected."""
    slow, value = _fetch_without_reading(cluster)
    resume_at = time.monotonic() + 150
    consumer = Application("librdkafka", "consumer that vanishes", "consume", "wide")
    load.start("laptop", consumer.library, [consumer])
    history = Path(f"{consumer.clients[0]}.events")
    wait_for("the consumer to read", lambda: history.read_text())
    time.sleep(3)
    cluster.net.vanish("laptop")
    _await_disconnection(cluster.gateways, "laptop", 180)
    time.sleep(max(0, resume_at - time.monotonic()))
    with slow:
        try:
            records = wire.records(slow.receive().responses[0].partitions[0].records)
            slow.call("ApiVersions", 0)
        except OSError as error:
            raise Wrong(f"a slow consumer lost its connection: {error}") from None
    if records[0].value != value:
        raise Wrong("a slow consumer got another record")
    load.await_progress()


@_fault(stall_limit=NO_STALL, unnoticed=True)
def dns_is_down(cluster, load):
    """The gateways get no DNS responses for 100 s, during which they need new connections to both stores."""
    cluster.net.cut(cluster.gateways, ["dns"])
    time.sleep(65)  # until libcurl's cached addresses have expired
    cluster.minio.send_signal(signal.SIGSTOP)
    time.sleep(1.5)
    cluster.minio.send_signal(signal.SIGCONT)
    cluster.database.end_backends()
    _observe(load, 33)


@_fault(stall_limit=2 * PATIENCE)
def bucket_moves(cluster, load):
    """The bucket's name gets another address, and the old one goes silent."""
    old = cluster.net.zone["bucket.test"]
    cluster.net.point("bucket.test", next(address for address in BUCKET_ADDRESSES if address != old))
    cluster.net.drop("s3", f"ip daddr {old}")
    load.await_progress(2 * PATIENCE)


def _shift_clock(cluster, load, seconds):
    host = cluster.leader("single")
    for shift, duration in ((seconds, 40), (0, 0)):
        cluster.stop(host)
        cluster.start(host, clock_shift=shift)
        cluster.await_gateways()
        _observe(load, duration)


@_fault(stall_limit=NO_STALL, unnoticed=True)
def clock_is_ahead(cluster, load):
    """One gateway runs for 40 s with a clock that is three minutes ahead."""
    _shift_clock(cluster, load, 180)


@_fault(stall_limit=NO_STALL, unnoticed=True)
def clock_is_behind(cluster, load):
    """One gateway runs for 40 s with a clock that is three minutes behind."""
    _shift_clock(cluster, load, -180)


@_fault()
def packets_are_lost(cluster, load):
    """The gateways lose 2% of their packets for 30 s."""
    for host in cluster.gateways:
        cluster.net.drop(host, "numgen random mod 100 < 2")
    _observe(load, 30)


def _replace_gateways(cluster, load, binary):
    """As docs/guides/upgrading.md says."""
    cluster.binary = binary
    for host in cluster.gateways:
        cluster.stop(host)
        cluster.start(host)
        cluster.await_gateways()
        if (done := cluster.command("doctor")).returncode:
            raise Wrong(f"doctor failed after {host}: {done.stdout[-1500:]}{done.stderr[-600:]}")
        _observe(load, 10)


@_fault(needs_earlier_release=True)
def upgrade(cluster, load):
    """One gateway after another restarts with this release. Needs --earlier."""
    _replace_gateways(cluster, load, cluster.current)


@_fault(needs_earlier_release=True)
def downgrade(cluster, load):
    """One gateway after another restarts with the earlier release. Needs --earlier."""
    _replace_gateways(cluster, load, cluster.earlier)
