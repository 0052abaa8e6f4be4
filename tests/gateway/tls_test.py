"""TLS, mutual TLS and certificate reload."""

import json
import re
import shutil
import socket
import ssl
import struct
import subprocess
import unittest
import urllib.request

from testlib.common import AUTHORITY_KEY_USAGE, ROOT, issue_certificate, skip, wait_until
from testlib.kafka import group_members, producing, share_members, wire
from testlib.launcher import GatewayTest, kcat

TOPIC_AUTHORIZATION_FAILED = 29


class TlsTestCase(GatewayTest):
    def setUp(self):
        super().setUp()
        issue_certificate(self.tmp, "ca", "/CN=ca")
        issue_certificate(self.tmp, "server", "/CN=server", "ca")

    def secure_gateway(self, settings=None):
        files = {"certificate": "server.pem", "key": "server.key", "ca": "ca.pem"}
        locations = {f"ssl.{what}.location": self.tmp / file for what, file in files.items()}
        return self.gateway(listeners=["SSL"], settings={**locations, **(settings or {})})

    def connect(self, gateway, identity=None, newest=ssl.TLSVersion.TLSv1_3):
        context = ssl.create_default_context(cafile=self.tmp / "ca.pem")
        context.maximum_version = newest
        if identity:
            context.load_cert_chain(self.tmp / f"{identity}.pem", self.tmp / f"{identity}.key")
        return wire.Connection(gateway.address, tls=context)


class Tls(TlsTestCase):
    def test_kcat_produces_and_consumes(self):
        gateway = self.secure_gateway()
        tls = ["-X", "security.protocol=ssl", "-X", f"ssl.ca.location={self.tmp}/ca.pem"]
        lines = "".join(f"{i:0999}\n" for i in range(20_000))
        kcat(gateway, *tls, "-P", "-t", "t", input=lines)
        self.assertTrue(kcat(gateway, *tls, "-C", "-t", "t", "-e").stdout == lines)

    def test_tls_1_2_works_and_plaintext_does_not(self):
        gateway = self.secure_gateway()
        with wire.Connection(gateway.address) as plain:
            plain.send("ApiVersions", 0)
            self.assertRaises(ConnectionError, plain.receive)
        with self.connect(gateway, newest=ssl.TLSVersion.TLSv1_2) as connection:
            self.assertEqual(connection.call("ApiVersions", 0).error_code, 0)

    def test_a_handshake_that_never_starts_times_out(self):
        gateway = self.secure_gateway({"connections.authentication.timeout.ms": 100})
        with wire.Connection(gateway.address) as silent:
            self.assertTrue(silent.is_closed())

    def test_the_certificate_subject_is_the_principal(self):
        issue_certificate(self.tmp, "admin", "/O=Example/CN=admin", "ca")
        issue_certificate(self.tmp, "guest", "/O=Example/CN=guest", "ca")
        issue_certificate(self.tmp, "impostor", "/O=Example/CN=admin")
        gateway = self.secure_gateway({"ssl.client.auth": "required", "super.users": "User:CN=admin,O=Example"})
        topics = [{"name": "t", "num_partitions": 1, "replication_factor": 1}]
        for identity, expected in (("guest", TOPIC_AUTHORIZATION_FAILED), ("admin", 0)):
            with self.connect(gateway, identity) as connection:
                self.assertEqual(connection.call("CreateTopics", 7, topics=topics).topics[0].error_code, expected)
        for identity in (None, "impostor"):
            with self.assertRaises(OSError), self.connect(gateway, identity) as connection:
                connection.call("ApiVersions", 0)

    def test_a_certificate_without_a_subject_is_not_anonymous(self):
        issue_certificate(self.tmp, "nameless", "/", "ca")
        gateway = self.secure_gateway({"ssl.client.auth": "requested", "super.users": "User:ANONYMOUS"})
        topics = [{"name": "t", "num_partitions": 1, "replication_factor": 1}]
        for identity, expected in (("nameless", TOPIC_AUTHORIZATION_FAILED), (None, 0)):
            with self.connect(gateway, identity) as connection:
                self.assertEqual(connection.call("CreateTopics", 7, topics=topics).topics[0].error_code, expected)

    def test_certificates_are_reloaded_and_broken_ones_are_ignored(self):
        gateway = self.secure_gateway({"ssl.reload.interval.ms": 20})

        def subject():
            with self.connect(gateway) as connection:
                return connection.socket.getpeercert()["subject"][0][0][1]

        with self.connect(gateway) as old:
            issue_certificate(self.tmp, "renewed", "/CN=renewed", "ca")
            shutil.copy(self.tmp / "renewed.pem", self.tmp / "server.pem")
            wait_until(lambda: "keeping the previous TLS certificates" in gateway.log())
            self.assertEqual(subject(), "server")
            shutil.copy(self.tmp / "renewed.key", self.tmp / "server.key")
            wait_until(lambda: subject() == "renewed")
            self.assertEqual(old.call("ApiVersions", 0).error_code, 0)
        self.assertNotIn((self.tmp / "renewed.key").read_text().splitlines()[1], gateway.log())

    def test_an_expired_certificate_replaces_no_valid_one(self):
        gateway = self.secure_gateway({"ssl.reload.interval.ms": 20})
        expire = ["openssl", "x509", "-new", "-key", "server.key", "-subj", "/CN=server", "-days", "0"]
        subprocess.run([*expire, "-out", "expired.pem"], cwd=self.tmp, check=True, capture_output=True)
        (self.tmp / "expired.pem").rename(self.tmp / "server.pem")
        wait_until(lambda: re.search("keeping the previous.*has expired", gateway.log()))
        self.connect(gateway).close()
        gateway.stop()
        self.assertRegex(gateway.start().log(), "may refuse to connect.*has expired")

    def test_a_missing_file_is_named(self):
        (self.tmp / "server.key").unlink()
        with self.assertRaisesRegex(AssertionError, "exited with 2(.|\n)*ssl.key.location.*No such file"):
            self.secure_gateway()


class TlsMistakes(TlsTestCase):
    def failures(self, gateway):
        return re.findall(r"TLS handshake failed: (.*) host=127.0.0.1 listener=(\w+)", gateway.log())

    def check_logged(self, gateway, reason, listener="SSL"):
        wait_until(lambda: any(reason in why and name == listener for why, name in self.failures(gateway)), 60, reason)

    def fail_with(self, gateway, context):
        with self.assertRaises(OSError), wire.Connection(gateway.address, tls=context) as connection:
            connection.call("ApiVersions", 0)

    def fail_over_http(self, url):
        with self.assertRaises(OSError):
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=60)

    def test_each_failed_handshake_has_its_reason(self):
        gateway = self.secure_gateway({"ssl.client.auth": "required"})
        self.fail_with(gateway, None)
        self.check_logged(gateway, "the client does not use TLS")
        self.fail_with(gateway, ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
        self.check_logged(gateway, "the client does not trust the authority")
        trusting = ssl.create_default_context(cafile=self.tmp / "ca.pem")
        host, port = gateway.address.split(":")
        with self.assertRaises(ssl.SSLError), socket.create_connection((host, port)) as plain:
            trusting.wrap_socket(plain, server_hostname="other.invalid")
        self.check_logged(gateway, "the client does not accept the gateway's certificate")
        self.fail_with(gateway, trusting)
        self.check_logged(gateway, "the client sent no certificate")
        issue_certificate(self.tmp, "stranger", "/CN=stranger")
        trusting.load_cert_chain(self.tmp / "stranger.pem", self.tmp / "stranger.key")
        self.fail_with(gateway, trusting)
        self.check_logged(gateway, "the gateway does not accept the client's certificate: self-signed")
        trusting.maximum_version = ssl.TLSVersion.TLSv1_2
        trusting.set_ciphers("AES128-SHA")
        self.fail_with(gateway, trusting)
        self.check_logged(gateway, "the client offers no TLS version or cipher")
        self.fail_over_http(gateway.http_url.replace("https:", "http:"))
        self.check_logged(gateway, "the client does not use TLS", "HTTP")

    def test_tls_on_a_listener_without_it(self):
        gateway = self.gateway()
        self.fail_with(gateway, ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
        self.check_logged(gateway, "the client uses TLS, but this listener does not", "PLAINTEXT")
        self.fail_over_http(gateway.http_url.replace("http:", "https:"))
        self.check_logged(gateway, "the client uses TLS, but this listener does not", "HTTP")

    def test_health_checks_log_nothing_and_retries_log_once(self):
        gateway = self.secure_gateway()
        for address in (gateway.address, gateway.http_url):
            for reset in (0, 1):
                with socket.create_connection(("127.0.0.1", address.rpartition(":")[2])) as check:
                    check.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", reset, 0))
        self.connect(gateway).close()
        for _ in range(20):
            self.fail_with(gateway, None)
        gateway.stop()
        self.assertEqual(self.failures(gateway), [("the client does not use TLS; check its security.protocol", "SSL")])
        self.assertNotIn("may refuse", gateway.log())

    def certify(self, *extensions):
        command = "openssl req -x509 -key server.key -subj /CN=one.test.invalid -out new.pem".split()
        subprocess.run([*command, *(f"-addext={each}" for each in extensions)], cwd=self.tmp, check=True)
        (self.tmp / "new.pem").rename(self.tmp / "server.pem")

    def test_a_doubtful_certificate_is_a_warning(self):
        settings = {"advertised.listeners": "SSL://one.test.invalid:1", "ssl.reload.interval.ms": 20}
        gateway = self.secure_gateway(settings)
        settings |= {"listeners": "SSL://127.0.0.1:0", "ssl.key.location": self.tmp / "server.key"}
        settings |= {"ssl.certificate.location": self.tmp / "server.pem"}

        def doctor():
            lines = gateway.run("doctor", "--json", *(f"--set={name}={value}" for name, value in settings.items()))
            (row,) = [
                row for row in map(json.loads, lines.stdout.splitlines()) if row["check"] == "gateway.certificate"
            ]
            return f"{row['status']} {row['detail']}"

        def check_warned(problem):
            self.assertRegex(doctor(), f"^warning .*{problem}.* host=one.test.invalid ")
            wait_until(lambda: problem in gateway.log())

        check_warned("not valid for the advertised host")
        self.certify()
        check_warned("only as its common name")
        self.certify("subjectAltName=DNS:one.test.invalid", "extendedKeyUsage=clientAuth")
        check_warned("not for a server")
        self.certify("subjectAltName=DNS:*.test.invalid")
        self.assertRegex(doctor(), "^ok ")
        self.assertEqual(gateway.log().count("clients may refuse to connect"), 3)


class DocumentedMetrics(TlsTestCase):
    """Joins a share group, which the tests of tests/short.txt cannot."""

    def test_every_metric_is_documented(self):
        # With mutual TLS, because some metrics exist only with TLS or authorization.
        gateway = self.secure_gateway(
            {"ssl.client.auth": "requested", "super.users": "User:ANONYMOUS", "metrics.usage.interval.ms": 50}
        )
        with self.connect(gateway) as connection:
            topic_id = producing.create_topic(connection, "t")
            share_members.Member(connection, "queue", "t", topic_id).join()
            gateway.run("append", "t", input="deleted\n")
            topics = [{"name": "t", "partitions": [{"partition_index": 0, "offset": 1}]}]
            connection.call("DeleteRecords", 2, topics=topics, timeout_ms=60_000)
            wait_until(lambda: group_members.commit(connection, "behind", {("t", 0): 0}) == [0])
            wait_until(lambda: group_members.commit(connection, "ahead", {("t", 0): 9}) == [0])
        surveyed = ("share_group_members", "group_deleted_unread_records", "group_offsets_out_of_range")
        wait_until(lambda: all(name in gateway.get("/metrics") for name in surveyed))
        served = gateway.get("/metrics")
        page = (ROOT / "docs/reference/metrics.md").read_text()
        # These have a series only while a client is in trouble.
        page = re.sub(r"`lakestream_gateway_(lagging_producer|group_stuck_seconds|group_lag_is_lower_bound)`", "", page)
        self.assertEqual(
            sorted(re.findall(r"^# TYPE (lakestream_gateway_\w+) (\w+)$", served, re.MULTILINE)),
            sorted(re.findall(r"^\| `(lakestream_gateway_\w+)` \| (\w+) \|", page, re.MULTILINE)),
        )


class KeyStores(TlsTestCase):
    """The server's certificate comes from an intermediate authority, so clients need the chain from the store."""

    def setUp(self):
        super().setUp()
        files = "-CA ca.pem -CAkey ca.key -keyout mid.key -out mid.pem"
        self.openssl(f"req -x509 -newkey rsa -nodes -subj /CN=mid -addext {AUTHORITY_KEY_USAGE} {files}")
        issue_certificate(self.tmp, "server", "/CN=server", "mid")
        issue_certificate(self.tmp, "clients", "/CN=clients")
        issue_certificate(self.tmp, "ann", "/CN=ann", "clients")
        issue_certificate(self.tmp, "sibling", "/CN=sibling", "mid")
        self.export("store.p12")

    def openssl(self, line):
        subprocess.run(["openssl", *line.split()], cwd=self.tmp, check=True, capture_output=True)

    def keytool(self, line):
        if not shutil.which("keytool"):
            skip("keytool is not installed; to run this test: tools/setup.sh test")
        command = ["keytool", "-J-XX:TieredStopAtLevel=1", "-noprompt", *line.split()]
        subprocess.run(command, cwd=self.tmp, check=True, capture_output=True)

    def export(self, name, options=""):
        source = "-in server.pem -inkey server.key -certfile mid.pem"
        self.openssl(f"pkcs12 -export {source} -passout pass:changeit -out {name} {options}")

    def start(self, store, settings=None):
        usual = {"ssl.keystore.location": self.tmp / store, "ssl.keystore.password": "changeit"}
        return self.gateway(listeners=["SSL"], settings=usual | (settings or {}))

    def admits(self, gateway, identity=None):
        try:
            with self.connect(gateway, identity) as connection:
                return connection.call("ApiVersions", 0).error_code == 0
        except OSError:
            return False

    def check_as_both_stores(self, store, settings):
        self.keytool(f"-importcert -file clients.pem -alias clients -keystore {store} -storepass changeit")
        trust = {"ssl.truststore.location": self.tmp / store, "ssl.truststore.password": "changeit"}
        gateway = self.start(store, settings | trust | {"ssl.client.auth": "required"})
        # As in Java, the issuer of the server's own certificate is not trusted.
        self.assertEqual([self.admits(gateway, name) for name in ("ann", "sibling", None)], [True, False, False])
        self.assertNotIn("changeit", gateway.log())
        with self.assertRaisesRegex(AssertionError, "exited with 2:\n.*store's password is wrong"):
            self.start(store, {"ssl.keystore.password": "other"})
        (self.tmp / "cut").write_bytes((self.tmp / store).read_bytes()[:-100])
        with self.assertRaisesRegex(AssertionError, "exited with 2:\n.*cannot use the key store"):
            self.start("cut", settings | {"ssl.keystore.password": ""})

    def test_pkcs12(self):
        self.check_as_both_stores("store.p12", {"ssl.keystore.type": "PKCS12"})

    def test_jks(self):
        source = "-srckeystore store.p12 -srcstorepass changeit -srcalias 1"
        target = "-destkeystore store.jks -deststoretype JKS -deststorepass changeit -destkeypass key-secret"
        self.keytool(f"-importkeystore {source} {target}")
        self.check_as_both_stores("store.jks", {"ssl.key.password": "key-secret"})
        with self.assertRaisesRegex(AssertionError, "key's password is wrong"):
            self.start("store.jks")

    def test_older_encryption_and_an_encrypted_pem_key(self):
        self.export("old.p12", "-legacy")
        self.assertTrue(self.admits(self.start("old.p12")))
        self.openssl("pkcs12 -in store.p12 -passin pass:changeit -passout pass:key-secret -out store.pem")
        self.assertTrue(self.admits(self.start("store.pem", {"ssl.key.password": "key-secret"})))
        with self.assertRaisesRegex(AssertionError, "exited with 2:\n.*ssl.key.password"):
            self.start("store.pem", {"ssl.keystore.password": ""})


if __name__ == "__main__":
    unittest.main()
