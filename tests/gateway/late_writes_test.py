"""A write to Oxia is held up on its way, fails for its client, and arrives after a later change was acknowledged."""

import contextlib
import hashlib
import socket
import threading
import types
import unittest

from testlib.common import wait_until
from testlib.kafka import group_members as gm
from testlib.kafka.accounts import ANY_ACL, acl, count_acls, must
from testlib.kafka.group_members import commit, committed
from testlib.kafka.kafka_calls import Client
from testlib.launcher import GatewayTest, oxia_deployment
from testlib.servers.oxia_server import Oxia

TOPIC, BROKER, DELETE = 2, 4, 1


class HoldingProxy:
    """A TCP proxy that acknowledges data and can hold it back, as a sidecar or a load balancer does."""

    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        self._target = (host, int(port))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self._matches = None
        self._writers, self._sockets = set(), []
        self._flowing, self.holding, self.answered = threading.Event(), threading.Event(), threading.Event()
        self._flowing.set()
        threading.Thread(target=self._accept, daemon=True).start()

    def hold(self, matches):
        """Holds everything from the first data for which `matches` is true."""
        self._matches = matches

    def release(self):
        self._flowing.set()

    def close(self):
        self.release()
        self._listener.shutdown(socket.SHUT_RDWR)
        for end in (self._listener, *self._sockets):
            end.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                server = socket.create_connection(self._target)
                self._sockets += [client, server]
                for ends in ((client, server, True), (server, client, False)):
                    ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self._forward, args=ends, daemon=True).start()

    def _forward(self, source, sink, upstream):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                if upstream and self._matches and self._matches(data):
                    self._matches = None
                    self._flowing.clear()
                    self.holding.set()
                    self._flowing.wait()
                    self._writers.add(sink)
                    # What follows would cancel the call.
                    sink.sendall(data)
                    return
                if source in self._writers:
                    self.answered.set()
                    continue
                self._flowing.wait()
                with contextlib.suppress(OSError):
                    sink.sendall(data)


class LateWriteTestCase(GatewayTest):
    """The first gateway reaches Oxia through the proxy, and is killed once its write is held."""

    settings = {"broker.session.timeout.ms": 3000, "authorizer.enable": True, "super.users": "User:ANONYMOUS"}

    def setUp(self):
        super().setUp()
        self.oxia = self.enterContext(Oxia(1))
        self.proxy = HoldingProxy(self.oxia.addresses[0])
        self.addCleanup(self.proxy.close)
        proxied = types.SimpleNamespace(url=self.oxia.url.replace(self.oxia.addresses[0], self.proxy.address))
        self.start(proxied)
        self.c.create("t", 2)

    def start(self, oxia):
        self.g = self.gateway(settings=self.settings, deployment=oxia_deployment(self.tmp, oxia))
        self.c = self.enterContext(Client(self.g.address))

    def serving(self):
        wait_until(lambda: self.g.metrics()["lakestream_gateway_group_slots"] == 32, 60)

    @contextlib.contextmanager
    def delayed(self, matches, api, version, **fields):
        """Runs the block on a second gateway while the request's write is held, and restarts that gateway after it."""
        self.proxy.hold(matches)
        self.c.send(api, version, **fields)
        self.assertTrue(self.proxy.holding.wait(60))
        self.g.kill()
        self.start(self.oxia)
        self.serving()
        yield
        self.proxy.release()
        self.assertTrue(self.proxy.answered.wait(60))
        self.g.stop()
        self.start(self.oxia)
        self.serving()


class LateGroupWrites(LateWriteTestCase):
    def setUp(self):
        super().setUp()
        self.serving()
        self.assertEqual(commit(self.c, "g", {("t", 0): 100}), [0])

    def delayed_commit(self, offsets):
        fields = gm.commit_fields("g", offsets, metadata="HELD")
        return self.delayed(lambda data: b"HELD" in data, "OffsetCommit", 8, **fields)

    def test_commit_of_the_stored_offset_is_not_replaced(self):
        with self.delayed_commit({("t", 0): 200}):
            self.assertEqual(commit(self.c, "g", {("t", 0): 100}), [0])
        self.assertEqual(committed(self.c, "g"), {("t", 0): 100})

    def test_deletion_of_an_absent_offset_is_not_undone(self):
        with self.delayed_commit({("t", 1): 200}):
            topics = [{"name": "t", "partitions": [{"partition_index": 1}]}]
            must(self.c, "OffsetDelete", 0, group_id="g", topics=topics)
        self.assertEqual(committed(self.c, "g"), {("t", 0): 100})

    def test_commit_survives_a_late_deletion_of_its_group(self):
        key = f"/{hashlib.sha256(b'g').hexdigest()}".encode()
        pages = []

        def follows_the_pages(data):
            if key + b"-0" in data:
                pages.append(data)
                return False
            return pages and key in data

        with self.delayed(follows_the_pages, "DeleteGroups", 2, groups_names=["g"]):
            self.assertEqual(commit(self.c, "g", {("t", 0): 300}), [0])
        self.assertEqual(committed(self.c, "g"), {("t", 0): 300})


class LateAdminWrites(LateWriteTestCase):
    def test_deleted_acl_is_not_created_later(self):
        must(self.c, "CreateAcls", 3, creations=[acl("kept", "Read Topic:t")])
        creations = [acl("HELD", "Read Topic:t")]
        with self.delayed(lambda data: b"HELD" in data, "CreateAcls", 3, creations=creations):
            must(self.c, "DeleteAcls", 3, filters=[ANY_ACL | {"principal_filter": "User:HELD"}])
        self.assertEqual(count_acls(self.c), 1)

    def check_config(self, kind, resource, name):
        def change(**config):
            return [{"resource_type": kind, "resource_name": resource, "configs": [{"name": name, **config}]}]

        before = self.c.configs(resource, kind).get(name)
        late = change(value="987654321")
        with self.delayed(lambda data: b"987654321" in data, "IncrementalAlterConfigs", 1, resources=late):
            must(self.c, "IncrementalAlterConfigs", 1, resources=change(config_operation=DELETE))
        self.assertEqual(self.c.configs(resource, kind).get(name), before)

    def test_topic_config_that_was_set_back_stays(self):
        self.check_config(TOPIC, "t", "retention.ms")

    def test_broker_config_that_was_set_back_stays(self):
        self.check_config(BROKER, "", "log.retention.ms")


if __name__ == "__main__":
    unittest.main()
