"""The Oxia client against failing, secured and misconfigured servers. usage: client_test.py OXIA_DRIVER"""

import contextlib
import os
import socket
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from testlib.cases import oxia_case
from testlib.cases.oxia_case import Case, Issuer
from testlib.common import make_certificate
from testlib.servers.oxia_server import COORDINATOR, FakeOxia, Oxia, OxiaCluster

READ_LEASE_SECONDS = 0.02


class Connecting(Case):
    def test_bad_urls(self):
        for url in ("oxia://", "oxia://h:0", "oxia://h:x", "oxia://a,,b", "oxia://h/a/b", "oxia://u:secret@h", "h:1"):
            self.assertNotIn("secret", self.connect(url, "^invalid_argument").opened)

    def test_unreachable_and_silent_servers(self):
        with socket.socket() as port:
            port.bind(("127.0.0.1", 0))
            address = f"127.0.0.1:{port.getsockname()[1]}"
            self.connect(f"oxia://{address}", f"^unavailable: .*server={address}", connect_ms=300)
            with Oxia() as server:
                self.assertEqual(self.connect(f"oxia://{address},{server.addresses[0]}")("put 1 k"), "ok")
            port.listen()
            self.connect(f"oxia://{address}", f"^unavailable: Oxia did not respond server={address}", connect_ms=300)

    def test_unknown_namespace(self):
        with Oxia() as server:
            self.connect(f"oxia://{server.addresses[0]}/other", "^invalid_argument: .*does not exist.*namespace=other")

    def test_proxy_variables_are_ignored(self):
        with Oxia() as server, socket.create_server(("127.0.0.1", 0)) as proxy:
            names = ("grpc_proxy", "https_proxy", "http_proxy")
            environment = {k: v for k, v in os.environ.items() if "_proxy" not in k.lower()}
            environment |= dict.fromkeys(names, f"http://127.0.0.1:{proxy.getsockname()[1]}")
            self.assertEqual(self.connect(server.url, environment=environment)("put 1 k"), "ok")

    def test_routing_matches_oxias_hash(self):
        with Oxia(shards=4) as server:
            client = self.connect(server.url)
            shards = [client(f"shard {key}") for key in ("foo", "bar", "baz", "b", "my-key")]
            self.assertEqual(shards, ["ok 0", "ok 2", "ok 0", "ok 1", "ok 3"])
            self.assertEqual([client("stop"), client("stop")], ["ok", "ok"])
            for line in ("put 1 k", "get 1 k", "barrier 1"):
                self.assertRegex(client(line), "^unavailable: .*stopped")


class Security(Case):
    def test_tls(self):
        with Oxia(tls=True) as server:
            self.assertEqual(self.connect(server.url, ca_file=server.certificate)("put 1 k"), "ok")
            rejected = "^permission_denied: TLS handshake"
            self.connect(server.url, rejected, ca_file=make_certificate(self.directory())[0])
            self.connect(server.url, rejected, ca_file=server.certificate, server_name="another.invalid")
            self.connect(server.url, rejected, tls=1)
            self.connect(server.url, "^unavailable", connect_ms=300)
            self.connect(server.url, "^invalid_argument: .*ca_file=", ca_file=self.directory() / "missing")
            (server.directory / "junk").write_text("junk")
            self.connect(server.url, "^invalid_argument: .*PEM", ca_file=server.directory / "junk")
        with Oxia() as server:
            self.connect(server.url, "^(permission_denied|unavailable)", tls=1, connect_ms=300)

    def test_client_certificate(self):
        with Oxia(tls=True, client_certificates=True) as server:
            client = self.connect(
                server.url, ca_file=server.certificate, cert_file=server.certificate, key_file=server.key
            )
            self.assertEqual(client("put 1 k"), "ok")
            self.connect(server.url, "^(permission_denied|unavailable)", ca_file=server.certificate, connect_ms=500)
            self.connect(server.url, "^invalid_argument: .*key_file", cert_file=server.certificate)

    def test_bearer_token(self):
        directory = self.directory()
        with Issuer(directory) as issuer:
            good, bad = issuer.token("lakestream"), issuer.token("other")
            with OxiaCluster(1, replicas=1, tls=True, oidc=(issuer.url, good)) as server:
                tls = {"ca_file": server.certificate}
                self.connect(server.url, "^permission_denied: .*bearer token", **tls)
                self.assertNotIn(bad, self.connect(server.url, "^permission_denied", token=bad, **tls).opened)
                self.connect(server.url, "^invalid_argument: .*token", token="two\nlines", **tls)
                self.assertEqual(self.connect(server.url, token=good, **tls)("put 1 k"), "ok")

                file = directory / "token"
                file.write_text(good + "\n")
                client = self.connect(server.url, token_file=file, **tls)
                file.write_text(bad)
                self.eventually(client, "get 1 k", "permission_denied")
                file.write_text(good)
                self.eventually(client, "get 1 k", "ok v")


class NewerServers(Case):
    """The error model of Oxia 0.17. Every get of the fake server returns the number of puts that it has received.

    A stream's first put comes with two of the witness.
    """

    def setUp(self):
        self.server = self.enterContext(FakeOxia())
        self.client = self.connect(self.server.url)

    def test_opening(self):
        address = self.server.addresses[0]
        self.connect(f"oxia://{address}/starting")
        self.connect(f"oxia://{address}/other", "^invalid_argument: Oxia namespace does not exist")
        self.connect(f"oxia://localhost:{address.split(':')[1]}", "^permission_denied: .*addresses")

    def test_a_leader_hint_is_followed(self):
        self.assertEqual([self.client("put 1 k"), self.client("get 1 k")], ["ok", "ok 3"])

    def test_a_write_that_the_server_ended_is_settled_and_not_repeated(self):
        self.assertRegex(self.client("put 1 lost"), "^indeterminate")
        self.assertEqual([self.client("barrier 1"), self.client("get 1 k")], ["ok", "ok 3"])

    def test_other_lost_writes_are_not_settled_by_the_same_leader(self):
        for count, key in enumerate(("reset", "garbled"), 1):
            client = self.connect(self.server.url)
            self.assertRegex(client(f"put 1 {key}"), "^indeterminate")
            self.assertRegex(client("barrier 1"), "^unavailable: a write on a lost connection")
            self.assertEqual(client("get 1 k"), f"ok {3 * count}")

    def test_an_unknown_status_is_an_error(self):
        self.assertRegex(self.client("put 1 newstatus"), "^invalid_argument: .*status=4")

    def test_a_split_changes_the_routing_and_keeps_doubts(self):
        self.assertRegex(self.client("put 1 reset"), "^indeterminate")
        self.assertEqual([self.client("epoch"), self.client("shard bar")], ["ok 0", "ok 5"])
        self.connect(self.server.url)("put 1 split")
        self.eventually(self.client, "epoch", "ok 1")
        self.assertEqual([self.client("shard foo"), self.client("shard bar")], ["ok 6", "ok 7"])
        self.assertEqual(self.client("put bar k"), "ok")
        self.assertRegex(self.client("barrier bar"), "^unavailable: a write on a lost connection")

    def test_hints_keep_changing_without_notifications(self):
        self.client("put 1 k")
        seen = int(self.client("hint 2").split()[1])
        self.eventually(self.client, "hint 2", f"ok {seen + 2}")

    def test_a_notification_that_the_server_holds_arrives_without_another_put(self):
        url = f"oxia://{self.server.addresses[0]}/direct"
        watcher = self.connect(url)
        self.assertEqual(self.connect(url)("put 7 notify"), "ok")
        self.eventually(watcher, "hint 7", "ok 1")  # the subscription changes every hint
        for hint in (2, 3):
            # An earlier writer would follow this put with a note of the witness.
            self.assertEqual(self.connect(url)("put 7 held/7"), "ok")
            self.eventually(watcher, "hint 7", f"ok {hint}")
        self.assertEqual(watcher("hint 8"), "ok 1", "the watcher subscribed again")

    def test_an_unknown_session_ends(self):
        self.client("session - 2000")
        self.client("ephemeral 1 /e")
        self.eventually(self.client, "alive", "ok no")
        self.assertEqual(self.client("close"), "ok")


class Route:
    """A TCP proxy that can fail as a network does: the client sees a broken connection, while what it sent last is
    still on its way to the server."""

    def __init__(self, upstream):
        self.upstream = ("127.0.0.1", int(upstream.rpartition(":")[2]))
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.clients, self.servers = [], []
        self.flowing = threading.Event()
        self.flowing.set()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                self.clients.append(client := self.listener.accept()[0])
                self.servers.append(server := socket.create_connection(self.upstream))
                for source, sink in ((client, server), (server, client)):
                    threading.Thread(target=self.forward, args=(source, sink), daemon=True).start()

    def forward(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                if b"doubtful" in data:
                    self.flowing.clear()
                    self.disconnect([self.listener, *self.clients])
                self.flowing.wait()
                sink.sendall(data)

    @staticmethod
    def disconnect(sockets):
        for one in sockets:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.flowing.set()
        sockets = [self.listener, *self.clients, *self.servers]
        self.disconnect(sockets)
        for one in sockets:
            one.close()


class Faults(Case):
    def test_a_second_name_of_the_same_server_settles_nothing(self):
        with Oxia() as server, Route(server.addresses[0]) as route:
            client = self.connect(f"oxia://{route.address},{server.addresses[0]}")
            self.assertEqual(client("put 1 first"), "ok")
            self.assertRegex(client("put 1 doubtful"), "^indeterminate")
            self.eventually(client, "put 1 later", "ok")
            self.assertRegex(client("barrier 1"), "^unavailable: a write on a lost connection")
            # A successful barrier would have been wrong: the server applies the write after later ones.
            self.assertEqual(client("get 1 doubtful"), "ok none")
            route.flowing.set()
            self.eventually(client, "get 1 doubtful", "ok v")

    def test_heartbeats_keep_a_session_until_its_process_dies(self):
        with Oxia() as server:
            owner, witness = self.connect(server.url), self.connect(server.url)
            self.assertEqual([owner("session - 4000"), owner("ephemeral 1 /e")], ["ok", "ok"])
            time.sleep(4.5)
            self.assertEqual([owner("alive"), witness("get 1 /e")], ["ok yes", "ok e"])
            owner.close()
            self.eventually(witness, "get 1 /e", "ok none")

    def test_a_paused_server_settles_a_write_on_the_open_stream(self):
        with Oxia() as server:
            client = self.connect(server.url)
            client("put 1 first")
            server.pause()
            self.assertRegex(client("put 1 sent 200"), "^indeterminate")
            self.assertRegex(client("put 1 queued 50"), "^deadline_exceeded")
            self.assertRegex(client("barrier 1 - 50"), "^deadline_exceeded")
            server.resume()
            self.assertEqual(
                [client("barrier 1"), client("get 1 sent"), client("get 1 queued")], ["ok", "ok v", "ok none"]
            )

    def test_a_dead_server_gives_an_error_until_it_is_back(self):
        with Oxia() as server:
            client = self.connect(server.url, connect_ms=2000)
            self.assertEqual(client("put 1 k"), "ok")
            server.kill()
            for line in ("get 1 k", "put 1 later"):
                self.assertRegex(client(line), f"^unavailable: .*server={server.addresses[0]}")
            server.restart()
            self.eventually(client, "get 1 k", "ok v")
            self.assertEqual(client("get 1 later"), "ok none")

    def test_a_new_leader_settles_a_write_and_keeps_the_session(self):
        with OxiaCluster(shards=1) as cluster:
            client = self.connect(cluster.url)
            self.assertEqual([client("session - 60000"), client("ephemeral 1 /e")], ["ok", "ok"])
            old = cluster.wait_for_leader()
            cluster.pause(old)
            self.assertRegex(client("put 1 doubtful 200"), "^indeterminate")
            cluster.kill(old)
            self.eventually(client, "barrier 1", "ok")
            self.assertEqual(
                [client("get 1 doubtful"), client("alive"), client("get 1 /e")], ["ok none", "ok yes", "ok e"]
            )
            self.assertEqual([client("close"), client("get 1 /e")], ["ok", "ok none"])

    def test_a_leader_that_is_cut_off_serves_no_stale_read(self):
        with OxiaCluster(shards=1, partitionable=True) as cluster:
            old = cluster.wait_for_leader()
            # These two follow the assignments of the old leader, which never learns of its successor.
            url = f"oxia://{','.join(sorted(cluster.addresses, key=lambda a: a != cluster.addresses[old]))}"
            reader, writer = self.connect(url), self.connect(url)
            self.assertEqual([reader("get 1 new"), writer("put 1 first")], ["ok none", "ok"])
            cluster.cut_off(old)
            self.assertRegex(writer("put 1 doubtful"), "^indeterminate")
            self.assertEqual([writer("barrier 1"), writer("put 1 new")], ["ok", "ok"])
            self.assertEqual(reader("get 1 new"), "ok v")
            cluster.heal()
            self.assertEqual([writer("barrier 1"), writer("get 1 doubtful")], ["ok", "ok none"])

    def test_a_read_needs_a_quorum_once_the_lease_has_ended(self):
        """Oxia can replace a silent leader at any moment, not only after its health check has timed out."""
        with OxiaCluster(shards=1, partitionable=True) as cluster:
            client = self.connect(cluster.url)
            self.assertEqual([client("put 1 k"), client("get 1 k")], ["ok", "ok v"])
            leader = cluster.wait_for_leader()
            cluster.kill(COORDINATOR)
            self.assertEqual(client("put 1 last"), "ok")
            cluster.cut_off(leader)
            time.sleep(READ_LEASE_SECONDS)
            self.assertRegex(client("get 1 k 500"), "^deadline_exceeded")
            cluster.heal()
            self.eventually(client, "get 1 k", "ok v")

    def test_a_new_stream_waits_until_the_leases_on_any_earlier_leader_have_ended(self):
        with Oxia(shards=4) as server:
            for command in ("put", "get"):
                client = self.connect(server.url)
                for partition in ("foo", "bar", "b", "my-key"):  # one on each shard
                    started = time.monotonic()
                    self.assertRegex(client(f"{command} {partition} k"), "^ok")
                    self.assertGreater(time.monotonic() - started, READ_LEASE_SECONDS)


if __name__ == "__main__":
    oxia_case.DRIVER = sys.argv[1]
    Oxia.require()
    cases = [case for suite in unittest.defaultTestLoader.loadTestsFromModule(sys.modules[__name__]) for case in suite]
    # Most of the time is spent waiting for timeouts, and each case has its own servers.
    with ThreadPoolExecutor(4) as pool:
        problems = [
            problem for result in pool.map(unittest.TestCase.run, cases) for problem in result.errors + result.failures
        ]
    for case, trace in problems:
        print(f"FAILED: {case}\n{trace}")
    print(f"{len(cases)} cases, {len(problems)} failures")
    sys.exit(1 if problems or not cases else 0)
