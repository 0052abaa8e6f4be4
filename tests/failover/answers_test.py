"""Gives each transient answer of the gateway to each client library, once and for some seconds.

One process runs all applications of a library, with default settings. An application's name begins with its role, and
is also its client ID, group and transactional ID. It prints "NAME fatal WHY" if an error ends it.

  subscribe, subscribe2, assign   read both partitions of "in", and print "NAME read PARTITION OFFSET". subscribe2 uses
                                  the consumer protocol. Their group has committed START in partition 0, and none in 1.
  produce, transact               write "NAME:NUMBER" to "out" every second, and print "NAME acked NUMBER" or
                                  "NAME failed NUMBER WHY". A transaction also commits an offset.
"""

import collections
import contextlib
import subprocess
import threading
import time
import unittest

from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.kafka.group_members import committed
from testlib.launcher import Gateway, GatewayTest

import pumps
from answer_proxy import CLOSED, CODES, AnswerProxy, Injection, listed_answers

START, SECONDS = 3, 4
# Longer than the intervals of heartbeats and commits, after which an application has used each of its APIs.
SETTLING = 12
READING = ["Metadata", "Fetch", "ListOffsets", "OffsetForLeaderEpoch", "FindCoordinator", "OffsetCommit", "OffsetFetch"]
WRITING = ["Metadata", "Produce", "InitProducerId"]
APIS = {
    "subscribe": [*READING, "JoinGroup", "SyncGroup", "Heartbeat"],
    "subscribe2": ["FindCoordinator", "OffsetCommit", "OffsetFetch", "ConsumerGroupHeartbeat"],
    "assign": READING,
    "produce": WRITING,
    "transact": [*WRITING, "FindCoordinator", "AddPartitionsToTxn", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn"],
}
# docs/reference/kafka.md lists these, which no answer can cure.
INCURABLE = {
    "franz-go": {"produce-InitProducerId-CLOSED-0"},
    "java-2.8.2": {f"assign-OffsetCommit-NOT_COORDINATOR-{SECONDS}"},
    "librdkafka-2.16.2": {"subscribe-Metadata-CLOSED-0", "transact-Produce-CLOSED-0"},
}
WITHOUT_IDEMPOTENCE = (*pumps.MAY_FAIL, *pumps.PLAIN)


def roles_of(client):
    """franz-go and Sarama commit offsets only as members of a group."""
    library = client.partition("-")[0]
    roles = {"plain": ["produce"], "sarama": ["subscribe", "produce"], "franz": ["subscribe", "produce", "transact"]}
    roles["python"] = ["subscribe", "assign", "produce"]
    newest = ["subscribe2"] * (client in ("librdkafka-2.16.2", "java-4.4.0"))
    return roles.get(library, ["subscribe", "assign", "produce", "transact", *newest])


class Application:
    def __init__(self, name, injection):
        self.name, self.role, self.injection = name, name.partition("-")[0], injection
        self.reads = self.role not in ("produce", "transact")
        self.read, self.acked, self.failed, self.fatal = collections.defaultdict(list), [], [], None
        self.first_progress = None

    def note(self, kind, *words):
        if kind == "read":
            self.read[int(words[0])].append(int(words[1]))
        elif kind == "acked":
            self.acked.append(int(words[0]))
        elif kind == "failed":
            self.failed.append(" ".join(words))
        else:
            self.fatal = " ".join(words)
        self.first_progress = self.first_progress or time.monotonic()

    def settled(self):
        unused = self.injection.began is None and time.monotonic() > (self.first_progress or float("inf")) + SETTLING
        return self.fatal or unused or self.injection.over()


class Run:
    """All applications of one client."""

    def __init__(self, test, client, answers, durations):
        self.client, self.end, self.apps = client, 0, {}
        proxy = test.enterContext(contextlib.closing(AnswerProxy()))
        settings = {"advertised.listeners": f"PLAINTEXT://{proxy.address}"}
        gateway = test.enterContext(contextlib.closing(Gateway(settings, test.tmp / client))).start()
        proxy.upstream = gateway.address
        self.connection = test.enterContext(wire.Connection(gateway.address))
        for role in roles_of(client):
            for answer in (answer for answer in answers if answer.api in APIS[role]):
                # A shutdown closes a connection once. Only for OffsetFetch does the gateway choose that answer.
                for seconds in durations if answer.error != CLOSED or answer.api == "OffsetFetch" else [0]:
                    name = f"{role}-{answer.api}-{answer.error}-{seconds}"
                    proxy.injections[name] = Injection(answer, seconds, client.partition("-")[0])
                    self.apps[name] = Application(name, proxy.injections[name])
        self._prepare()
        command, environment = pumps.launch(client, "apps")
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        with (test.tmp / f"{client}.log").open("w") as log:
            self.process = subprocess.Popen([*command, proxy.address, *self.apps], env=environment, stderr=log, **pipes)
        self._listener = threading.Thread(target=self._listen)
        self._listener.start()
        self.gateway = gateway

    def _prepare(self):
        p.create_topic(self.connection, "in", 2)
        p.create_topic(self.connection, "out", 1)
        while self.end < 2 * START:
            self.feed()
        (topic,) = self.connection.call("Metadata", 9, topics=[{"name": "in"}]).topics
        # With an epoch, consumers validate the position.
        position = {"committed_offset": START, "committed_leader_epoch": topic.partitions[0].leader_epoch}
        for app in (app for app in self.apps.values() if app.reads):
            topics = [{"name": "in", "partitions": [position]}]
            response = self.connection.call("OffsetCommit", 8, group_id=app.name, topics=topics)
            assert response.topics[0].partitions[0].error_code == 0, response

    def _listen(self):
        for name, *event in map(str.split, self.process.stdout):
            self.apps[name].note(*event)

    def feed(self):
        self.connection.call("Produce", 9, **p.request("in", dict.fromkeys((0, 1), wire.batch([b"x"]))))
        self.end += 1

    def close(self):
        self.process.kill()
        self._listener.join()
        with self.process:
            self.gateway.stop()

    def _await(self, condition):
        """Keeps writing, since some clients commit only what is new."""
        deadline = time.monotonic() + pumps.PATIENCE
        while [app for app in self.apps.values() if not condition(app)] and time.monotonic() < deadline:
            self.feed()
            time.sleep(1)

    def _has_gone_on(self, app, end, acked):
        if not app.reads:
            return len(app.acked) > acked[app.name] + 1
        offsets = committed(self.connection, app.name)
        return all(end in app.read[each] and offsets.get(("in", each), 0) > end for each in (0, 1))

    def findings(self):
        """Maps an application's name to what went wrong."""
        self._await(Application.settled)
        end, acked, gone_on = self.end, {app.name: len(app.acked) for app in self.apps.values()}, set()

        def done(app):
            if app.name not in gone_on and self._has_gone_on(app, end, acked):
                gone_on.add(app.name)
            return app.fatal or app.name in gone_on

        self._await(done)
        acked = {app.name: set(app.acked) for app in self.apps.values()}
        stored = collections.defaultdict(list)
        for value in p.values(self.connection, "out"):
            name, _, number = value.decode().rpartition(":")
            stored[name].append(int(number))
        found = {}
        for app in self.apps.values():
            stuck = app.name not in gone_on and self._describe_stop(app)
            if finding := app.fatal or self._misread(app) or self._miswrote(app, acked[app.name], stored) or stuck:
                found[app.name] = finding
        return found

    def _describe_stop(self, app):
        if not app.reads:
            return f"stopped after {len(app.acked)} records"
        read = {partition: offsets[-1:] for partition, offsets in app.read.items()}
        return f"stopped: read {read} of {self.end}, and committed {committed(self.connection, app.name)}"

    @staticmethod
    def _misread(app):
        """A rebalance may repeat records, but none from before the committed offset."""
        for partition, start in ((0, START), (1, 0)):
            offsets = sorted(set(app.read[partition]))
            if offsets != list(range(start, start + len(offsets))):
                return f"read {offsets} in partition {partition}"
        return None

    def _miswrote(self, app, acked, stored):
        numbers = stored[app.name]
        if acked - set(numbers):
            return f"lost {acked - set(numbers)}"
        if app.failed and self.client not in pumps.MAY_FAIL:
            return f"failed to send {app.failed[0]}"
        if self.client not in WITHOUT_IDEMPOTENCE and numbers != list(range(len(numbers))):
            return f"stored {numbers}"
        return None


class AnswersTestCase(GatewayTest):
    def check(self, client, answers, durations=(0, SECONDS)):
        """Returns the answers that the client was given."""
        with contextlib.closing(Run(self, client, answers, durations)) as run:
            findings = {name: why for name, why in run.findings().items() if name not in INCURABLE.get(client, ())}
        given = [app.injection.answer for app in run.apps.values() if app.injection.began]
        print(f"{client}: {len(given)} of {len(run.apps)} applications got their answer", flush=True)
        with self.subTest(client):
            self.assertGreater(len(given), len(run.apps) / 2, (self.tmp / f"{client}.log").read_text()[-2000:])
            self.assertEqual(len(findings), 0, "".join(f"\n{name}: {why[:200]}" for name, why in findings.items()))
        return set(given)


class Answers(AnswersTestCase):
    def test_librdkafka_asks_for_its_offsets_again(self):
        self.check("librdkafka-2.16.2", [answer for answer in listed_answers() if answer.api == "OffsetFetch"], [0])

    def test_the_gateway_disconnects_librdkafka_instead_of_saying_not_coordinator(self):
        gateways = [self.enterContext(Gateway({}, self.tmp / "data")) for _ in range(2)]
        p.await_cluster(gateways)
        with wire.Connection(gateways[0].address) as connection:
            port = connection.call("FindCoordinator", 3, key="g", key_type=0).port
        (other,) = (gateway for gateway in gateways if gateway.port != port)

        def fetch_offsets(software):
            with wire.Connection(other.address) as connection:
                connection.call("ApiVersions", 3, client_software_name=software, client_software_version="2.16.0")
                return connection.call("OffsetFetch", 7, group_id="g", topics=None).error_code

        self.assertEqual(fetch_offsets("apache-kafka-java"), CODES["NOT_COORDINATOR"])
        with self.assertRaises(ConnectionError):
            fetch_offsets("librdkafka")


class AnswersDeep(AnswersTestCase):
    def test_every_client_survives_every_answer(self):
        given = set().union(*(self.check(client, listed_answers()) for client in (*pumps.ALL, *pumps.PLAIN)))
        self.assertEqual(given, set(listed_answers()))


if __name__ == "__main__":
    unittest.main()
