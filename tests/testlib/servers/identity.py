"""Identity providers on loopback: npm's oidc-provider, and a stand-in that signs anything and fails on request."""

import base64
import functools
import http.server
import json
import re
import shutil
import ssl
import subprocess
import threading
import time
import urllib.request
import warnings

from testlib import wheels
from testlib.common import ROOT, skip, wait_until

wheels.use("joserfc")
from joserfc import jwk, jws

warnings.filterwarnings("ignore", "Key size should be|EdDSA is deprecated")  # these are tested on purpose

AUDIENCE = "lakestream"
SECRET = "client-secret"
_HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


@functools.cache
def key(name, kind=2048):
    """`kind` is the size of an RSA key, or a curve."""
    family = jwk.RSAKey if isinstance(kind, int) else jwk.OKPKey if kind == "Ed25519" else jwk.ECKey
    return family.generate_key(kind, {"kid": name})


def public(signer, **members):
    return signer.as_dict(private=False) | members


def part(value):
    data = value if isinstance(value, bytes) else json.dumps(value).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def _present(members):
    return {name: value for name, value in members.items() if value is not None}


class _Provider:
    def settings(self, **more):
        """The gateway's. In `more`, a_b stands for sasl.oauthbearer.a.b."""
        own = {"jwks_endpoint_url": self.keys_url, "expected_issuer": self.issuer, "expected_audience": AUDIENCE} | more
        named = {"sasl.oauthbearer." + name.replace("_", "."): value for name, value in own.items()}
        return {"sasl.enabled.mechanisms": "OAUTHBEARER,PLAIN"} | named

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()


class StandIn(_Provider):
    """Serves `keys`, or else `response`, a status and a body. It holds requests while `responding` is clear."""

    issuer = "https://login.example"

    def __init__(self, certificate=None):
        self.keys = [public(key("first"))]
        self.response = None
        self.fetches = 0
        self.responding = threading.Event()
        self.responding.set()
        provider = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                provider.fetches += 1
                provider.responding.wait(120)
                status, body = provider.response or (200, json.dumps({"keys": provider.keys}).encode())
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self._server.handle_error = lambda *_: None  # the gateway abandons some responses
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self._server.socket = context.wrap_socket(self._server.socket, server_side=True)
        self.keys_url = f"{'https' if certificate else 'http'}://127.0.0.1:{self._server.server_port}/keys?tenant=1"
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def claims(self, **claims):
        """A claim that is None is left out."""
        return _present({"iss": self.issuer, "aud": AUDIENCE, "sub": "ann", "exp": int(time.time()) + 3600} | claims)

    def token(self, signer=None, header=None, **claims):
        signer = signer or key("first")
        header = _present({"alg": "RS256", "kid": signer.kid} | (header or {}))
        signed = f"{part(header)}.{part(self.claims(**claims))}"
        algorithm = jws.JWSRegistry.algorithms[header["alg"]]
        return f"{signed}.{part(algorithm.sign(signed.encode(), signer))}"

    def stop(self):
        self.responding.set()
        self._server.shutdown()
        self._server.server_close()


class OidcProvider(_Provider):
    """Its clients "ann" and "bob" have the secret SECRET. Its tokens last `seconds`."""

    def __init__(self, folder, seconds=3600):
        if not shutil.which("node"):
            skip("Node.js is not installed")
        try:
            self._modules = wheels.installed("oidc-provider") / "node_modules"
        except SystemExit as missing:
            skip(str(missing))
        self._log = folder / "provider.log"
        self._configuration = {"clients": ["ann", "bob"], "secret": SECRET, "audience": AUDIENCE, "seconds": seconds}
        self._port = 0
        self.start(key("first"))
        with _HTTP.open(self.issuer + "/.well-known/openid-configuration", timeout=60) as response:
            discovered = json.load(response)
        self.keys_url, self.token_url = discovered["jwks_uri"], discovered["token_endpoint"]

    def start(self, *keys):
        """The first key signs. A restart keeps the port."""
        configuration = self._configuration | {"port": self._port, "keys": [k.as_dict(private=True) for k in keys]}
        command = ["node", ROOT / "tests/servers/oidc_provider.mjs", self._modules, json.dumps(configuration)]
        with self._log.open("w") as log:
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log)

        def listening():
            assert self._process.poll() is None, self._log.read_text()
            return re.search(r"^issuer (\S+:(\d+))\n", self._log.read_text(), re.MULTILINE)

        found = wait_until(listening, 120)
        self.issuer, self._port = found[1], int(found[2])

    def token(self, client="ann"):
        login = {"Authorization": "Basic " + base64.b64encode(f"{client}:{SECRET}".encode()).decode()}
        request = urllib.request.Request(self.token_url, b"grant_type=client_credentials", login)
        with _HTTP.open(request, timeout=60) as response:
            return json.load(response)["access_token"]

    def stop(self):
        self._process.kill()
        self._process.communicate()
