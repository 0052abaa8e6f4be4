"""Drives the Oxia client through the program oxia_driver, and issues tokens for it."""

import base64
import http.server
import json
import subprocess
import tempfile
import threading
import time
import unittest
from pathlib import Path

DRIVER = ""


class Client:
    def __init__(self, url, environment=None, **options):
        arguments = [str(word) for pair in options.items() for word in pair]
        self.process = subprocess.Popen(
            [DRIVER, url, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment
        )
        self.opened = self.process.stdout.readline().strip()

    def __call__(self, line):
        print(line, file=self.process.stdin, flush=True)
        return self.process.stdout.readline().strip()

    def close(self):
        self.process.kill()
        self.process.communicate()


class Case(unittest.TestCase):
    def connect(self, url, expect="^ok$", **options):
        client = Client(url, **options)
        self.addCleanup(client.close)
        self.assertRegex(client.opened, expect)
        return client

    def eventually(self, client, line, expect):
        deadline = time.monotonic() + 90
        while not (result := client(line)).startswith(expect):
            self.assertLess(time.monotonic(), deadline, f"{line}: {result}")
            time.sleep(0.02)

    def directory(self):
        return Path(self.enterContext(tempfile.TemporaryDirectory()))


class Issuer(http.server.ThreadingHTTPServer):
    """An OIDC issuer with one RSA key."""

    def __init__(self, directory):
        self.key = directory / "issuer.pem"
        subprocess.run(["openssl", "genrsa", "-out", self.key, "2048"], check=True, capture_output=True)
        modulus = subprocess.check_output(["openssl", "rsa", "-in", self.key, "-noout", "-modulus"], text=True)
        keys = [{"kty": "RSA", "alg": "RS256", "e": "AQAB", "n": self.encode(bytes.fromhex(modulus.split("=")[1]))}]
        issuer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(200)
                self.send_header("Content-Type", "application/json")
                self.end_headers()
                self.wfile.write(json.dumps({"issuer": issuer.url, "jwks_uri": issuer.url, "keys": keys}).encode())

            def log_message(self, *_):
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    @staticmethod
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=").decode()

    def token(self, audience):
        claims = {"iss": self.url, "sub": "test", "aud": audience, "exp": int(time.time()) + 3600}
        signed = ".".join(self.encode(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims))
        signature = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", self.key], input=signed.encode())
        return f"{signed}.{self.encode(signature)}"

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
