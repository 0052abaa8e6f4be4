"""The HTTP address and the metrics address: the protocol, its limits, and who is admitted."""

import base64
import http.client
import socket
import ssl
import subprocess
import unittest
from urllib.parse import urlsplit

from testlib.common import issue_certificate, wait_until
from testlib.kafka.accounts import PASSWORD
from testlib.launcher import LAKESTREAM, GatewayTest

# No service has this path, so 404 means that a request passed the access checks.
ADMITTED = 404
PATH = "/no/such/path"


class HttpTestCase(GatewayTest):
    def open(self, url, tls=None):
        address = urlsplit(url).netloc
        connection = (
            http.client.HTTPSConnection(address, timeout=30, context=tls)
            if tls
            else http.client.HTTPConnection(address, timeout=30)
        )
        self.addCleanup(connection.close)
        return connection

    def socket(self, url):
        parts = urlsplit(url)
        return self.enterContext(socket.create_connection((parts.hostname, parts.port), timeout=30))

    def exchange(self, url, request):
        """Returns all that the server sends until it closes."""
        with self.socket(url) as raw:
            raw.sendall(request)
            return raw.makefile("rb").read()


def status(connection, method="GET", path=PATH, body=None, user=None, password=PASSWORD, **headers):
    if user is not None:
        headers["Authorization"] = "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()
    connection.request(method, path, body, headers)
    response = connection.getresponse()
    response.read()
    return response.status


class HttpProtocol(HttpTestCase):
    def test_pipelined_requests_with_every_kind_of_body(self):
        answer = self.exchange(
            self.gateway().status_url,
            b"GET /health HTTP/1.1\r\n\r\n"
            b"HEAD /h%65alth?a=b HTTP/1.1\r\n\r\n"
            b"POST /health HTTP/1.1\r\nContent-Length: 100000\r\n\r\n" + b"x" * 100_000 +
            b"POST /health HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n"
            b"DELETE /health HTTP/1.1\r\n\r\n"
            b"GET /health%2F HTTP/1.0\r\n\r\n",
        )  # fmt: skip
        responses = answer.split(b"HTTP/1.1 ")[1:]
        self.assertEqual([int(response[:3]) for response in responses], [200, 200, 200, 200, 405, 404])
        self.assertEqual([response.endswith(b"ok\n") for response in responses[:4]], [True, False, True, True])

    def test_a_client_that_waits_before_its_body_is_told_to_continue(self):
        raw = self.socket(self.gateway().status_url)
        raw.sendall(b"POST /health HTTP/1.1\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n")
        self.assertIn(b" 100 ", raw.recv(1000))
        raw.sendall(b"x")
        self.assertIn(b" 200 ", raw.recv(1000))

    def test_bad_requests_are_refused(self):
        url = self.gateway().http_url
        chunked = b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
        for expected, request in (
            (400, b"\x00\x00\x00\x10 not HTTP\r\n\r\n"),
            (400, b"GET /%zz HTTP/1.1\r\n\r\n"),
            (400, b"GET /a% HTTP/1.1\r\n\r\n"),
            (400, b"POST / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"),
            (413, b"POST / HTTP/1.1\r\nContent-Length: 8388609\r\n\r\n" + b"x" * 200_000),
            (413, chunked + b"800001\r\n"),
            (431, b"GET / HTTP/1.1\r\nA: " + b"a" * 40_000 + b"\r\n\r\n"),
            (431, chunked + b"1;" + b"a" * 100_000),
        ):
            with self.subTest(request[:60]):
                self.assertEqual(int(self.exchange(url, request)[9:12]), expected)

    def test_silent_connections_displace_only_each_other(self):
        gateway = self.gateway()
        client = self.open(gateway.http_url)
        self.assertEqual(status(client), ADMITTED)
        silent = [self.socket(gateway.http_url) for _ in range(250)]
        self.assertEqual(silent[0].recv(1), b"")
        self.assertEqual(status(client), ADMITTED)
        self.assertEqual(status(self.open(gateway.http_url)), ADMITTED)
        gateway.stop()

    def test_a_taken_address_is_an_error_only_if_it_was_given(self):
        first = self.gateway()
        command = [LAKESTREAM, "serve", "--deployment", self.tmp / "other", "--listen", "127.0.0.1:0", "--http"]
        for address, code, message in (
            (urlsplit(first.http_url).netloc, 1, "choose another with --http"),
            (str(urlsplit(first.http_url).port), 1, "choose another with --http"),
            ("0.0.0.0:0", 2, "--allow-unauthenticated"),
            ("http://127.0.0.1:0", 2, "must be HOST:PORT"),
        ):
            done = subprocess.run([*command, address], capture_output=True, text=True, timeout=60)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertIn(message, done.stderr)
        self.assertFalse((self.tmp / "other").exists())
        self.assertIsNone(self.gateway(arguments=["--http", "off"]).http_url)
        self.assertEqual(urlsplit(self.gateway(settings={"http.address": 0}).http_url).hostname, "127.0.0.1")


class HttpAccess(HttpTestCase):
    def add_user(self, gateway, name):
        gateway.run("user", "create", name, input=PASSWORD)

    def test_web_pages_of_other_sites_are_refused(self):
        gateway = self.gateway(settings={"http.allowed.hosts": "registry.example"})
        connection = self.open(gateway.http_url)
        for host in ("localhost:1", "[::1]:1", "192.0.2.1", "Registry.Example:1"):
            self.assertEqual(status(connection, Host=host), ADMITTED, host)
        for host in ("other.example", "localhost.other.example", "127.0.0.1.other.example:1"):
            self.assertEqual(status(connection, Host=host), 403, host)
        self.assertEqual(status(connection, "POST", Origin=gateway.http_url), ADMITTED)
        for origin in ("http://other.example", "null", "http://127.0.0.1:1"):
            self.assertEqual(status(connection, "POST", Origin=origin), 403, origin)

    def test_a_password_is_required_beside_a_plaintext_listener(self):
        gateway = self.gateway(listeners=["PLAINTEXT", "SASL_PLAINTEXT"])
        self.add_user(gateway, "ann")
        connection = self.open(gateway.http_url)
        self.assertEqual(status(connection, user="ann"), ADMITTED)
        # Each follows an admitted request on the same connection.
        for login in ({}, {"user": "ann", "password": "wrong"}, {"user": "bob"}, {"user": "\0ann"}, {"user": ""}):
            self.assertEqual(status(connection, **login), 401, login)
            self.assertEqual(status(connection, user="ann"), ADMITTED)
        self.assertIn("authentication failed", gateway.log())
        self.assertNotIn(PASSWORD, gateway.log())
        gateway.run("user", "delete", "ann")
        wait_until(lambda: status(connection, user="ann") == 401)

    def test_it_has_the_tls_of_the_strictest_listener(self):
        for name, issuer in (("ca", None), ("server", "ca"), ("client", "ca")):
            issue_certificate(self.tmp, name, f"/CN={name}", issuer)
        files = {"certificate": "server.pem", "key": "server.key", "ca": "ca.pem"}
        settings = {f"ssl.{what}.location": self.tmp / file for what, file in files.items()}
        gateway = self.gateway(listeners=["PLAINTEXT", "SSL"], settings={**settings, "ssl.client.auth": "required"})
        self.assertTrue(gateway.http_url.startswith("https://"))
        context = ssl.create_default_context(cafile=self.tmp / "ca.pem")
        for refused in (self.open(gateway.http_url), self.open(gateway.http_url, context)):
            self.assertRaises((OSError, http.client.HTTPException), status, refused)
        context.load_cert_chain(self.tmp / "client.pem", self.tmp / "client.key")
        self.assertEqual(status(self.open(gateway.http_url, context), "POST", body=b"x" * 3_000_000), ADMITTED)


if __name__ == "__main__":
    unittest.main()
