"""SASL OAUTHBEARER, and bearer tokens on the HTTP address."""

import base64
import hmac
import http.client
import json
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

from testlib import wheels
from testlib.cases.security_case import SecureTestCase, may_describe
from testlib.common import make_certificate, wait_until
from testlib.kafka import wire
from testlib.kafka.accounts import PASSWORD, acl, credential, must
from testlib.kafka.producing import create_topic
from testlib.kafka.registry_client import record
from testlib.servers.apache_kafka import QUICK_JVM, run_tool
from testlib.servers.identity import AUDIENCE, SECRET, OidcProvider, StandIn, key, part, public

import confluent_kafka

NO_VERDICT = "disconnected"
SUCCESSES = 'lakestream_gateway_authentications_total{result="success"}'
FETCHES = 'lakestream_gateway_jwks_fetches_total{{result="{}"}}'


def message(token, header="n,,", extensions=""):
    return f"{header}\1auth=Bearer {token}\1{extensions}\1".encode()


def exchange(connection, data):
    must(connection, "SaslHandshake", 1, mechanism="OAUTHBEARER")
    return connection.call("SaslAuthenticate", 2, auth_bytes=data)


def is_open(connection):
    try:
        return bool(connection.call("Metadata", 12, topics=[]).brokers)
    except ConnectionError:
        return False


class OAuthTestCase(SecureTestCase):
    def start(self, settings, **options):
        """Ann may use the topic "ann", and Bob the topic "bob"."""
        self.g = self.secure_gateway(settings, **options)
        self.admin = self.connect(self.g)
        must(self.admin, "CreateAcls", 3, creations=[acl(user, f"All Topic:{user}") for user in ("ann", "bob")])
        wait_until(lambda: self.fetches("success") + self.fetches("failure"))

    def fetches(self, result):
        return self.g.metrics()[FETCHES.format(result)]

    def login(self, token):
        connection = self.connect(self.g, "SASL_PLAINTEXT")
        connection.response = exchange(connection, message(token))
        self.assertEqual(connection.response.error_code, 0, connection.response)
        return connection

    def verdict(self, token=None, data=None, listener="SASL_PLAINTEXT"):
        """Returns "ok", the reason of a refusal, or NO_VERDICT."""
        with wire.Connection(self.g.addresses[listener]) as connection:
            try:
                response = exchange(connection, message(token) if data is None else data)
            except ConnectionError:
                return NO_VERDICT
            if response.error_code == 0:
                return "ok"
            self.assertEqual(response.error_code, 58)
            self.assertTrue(connection.is_closed())
            return response.error_message

    def final_verdict(self, token):
        return wait_until(lambda: (verdict := self.verdict(token)) != NO_VERDICT and verdict)

    def http(self, authorization, path="/subjects", connection=None):
        if connection is None:
            connection = http.client.HTTPConnection(urlsplit(self.g.http_url).netloc, timeout=60)
            self.addCleanup(connection.close)
        connection.request("GET", path, headers={"Authorization": authorization} if authorization else {})
        response = connection.getresponse()
        response.json = json.loads(response.read())
        return response


class StandInTestCase(OAuthTestCase):
    def setUp(self):
        super().setUp()
        self.p = self.enterContext(StandIn())


class OAuthTokens(StandInTestCase):
    def test_every_algorithm(self):
        curves = {"ES256": "P-256", "ES384": "P-384", "ES512": "P-521", "EdDSA": "Ed25519", "Ed25519": "Ed25519"}
        signers = {name: key(curve, curve) for name, curve in curves.items()}
        signers |= {f"{padding}{bits}": key("first") for padding in ("RS", "PS") for bits in (256, 384, 512)}
        self.p.keys = [{"kty": "unknown"}, 7, *map(public, {k.kid: k for k in signers.values()}.values())]
        self.start(self.p.settings())
        for name, signer in signers.items():
            with self.subTest(name):
                # ECDSA's numbers are random, and their encoding depends on the leading bits.
                for _ in range(10):
                    self.assertEqual(self.verdict(token := self.p.token(signer, {"alg": name})), "ok")
                header, _, signature = token.split(".")
                forged = f"{header}.{part(self.p.claims(sub='bob'))}.{signature}"
                for bad in (forged, token[:-8], token.rpartition(".")[0] + "."):
                    self.assertIn("signature is invalid", self.verdict(bad))
                self.assertEqual(self.verdict(self.p.token(signer, {"alg": name, "kid": None})), "ok")

    def test_keys_as_providers_publish_them(self):
        names = ("padded", "standard")
        numbers = {name: base64.urlsafe_b64decode(public(key(name))["n"] + "==") for name in names}
        self.p.keys = [
            public(key("padded"), n=base64.urlsafe_b64encode(numbers["padded"]).decode()),
            public(key("standard"), n=base64.b64encode(numbers["standard"]).decode()),
        ]
        url = self.p.keys_url.replace("/keys", "/jwk/app@project.example")
        self.start(self.p.settings(jwks_endpoint_url=url))
        self.assertEqual([self.verdict(self.p.token(key(name))) for name in names], ["ok", "ok"])

    def test_the_audience_is_waived_only_if_none_is_expected(self):
        self.start(self.p.settings(expected_audience=None, allow_unverified_audience=True))
        self.assertEqual([self.verdict(self.p.token(aud=audience)) for audience in (None, "other")], ["ok", "ok"])
        self.assertIn("issuer", self.verdict(self.p.token(aud=None, iss="https://other.example")))
        self.g.stop()
        self.g.settings["sasl.oauthbearer.expected.audience"] = AUDIENCE
        self.g.start()
        self.assertEqual(self.final_verdict(self.p.token()), "ok")
        for audience in (None, "other"):
            self.assertIn("audience", self.verdict(self.p.token(aud=audience)))

    def test_refusals(self):
        p, now, first, curve = self.p, int(time.time()), key("first"), key("curve", "P-256")
        p.keys += [public(first, kid="pinned", alg="RS256"), public(curve), public(key("weak", 1024))]
        p.keys += [public(first, kid="encrypts", use="enc"), public(first, kid="wraps", key_ops=["wrapKey"])]
        p.keys += [{"kty": "oct", "kid": "secret", "k": part(b"secret")}]
        self.start(p.settings(jwks_endpoint_refresh_min_ms=1))
        must(self.admin, "AlterUserScramCredentials", 0, upsertions=[credential("root")])

        def with_hmac(secret, kid):
            signed = f"{part({'alg': 'HS256', 'kid': kid})}.{part(p.claims())}"
            return f"{signed}.{part(hmac.digest(secret, signed.encode(), 'sha256'))}"

        header, claims, signature = p.token().split(".")
        own = key("own")
        two_subjects = json.dumps(p.claims())[:-1].encode() + b', "sub": "bob"}'
        refusals = {
            "not signed with RSA": [
                *(f"{part({'alg': name, 'kid': 'first'})}.{claims}." for name in ("none", "None", "rs256", 1, None)),
                with_hmac(first.as_pem(private=False), "first"),
                with_hmac(b"secret", "secret"),
            ],
            "algorithm is not that of its key": [
                p.token(first, {"alg": "PS256", "kid": "pinned"}),
                p.token(first, {"kid": "curve"}),
                p.token(curve, {"alg": "ES256", "kid": "first"}),
                f"{part({'alg': 'ES384', 'kid': 'curve'})}.{claims}.{part(bytes(96))}",
            ],
            "signature is invalid": [
                p.token(own, {"kid": "first", "jwk": public(own)}),
                f"{part({'alg': 'ES256', 'kid': 'curve'})}.{claims}.{part(bytes(64))}",
            ],
            "not in the provider's key set": [
                p.token(own, {"jwk": public(own)}),
                p.token(key("weak", 1024)),
                *(p.token(first, {"kid": kid}) for kid in ("encrypts", "wraps")),
            ],
            "has no key ID": [p.token(first, {"kid": None})],
            "unsupported extension": [p.token(first, {"crit": ["b64"], "b64": False})],
            "issuer": [p.token(iss=value) for value in (None, p.issuer + "/", p.issuer.upper(), [p.issuer])],
            "audience": [p.token(aud=value) for value in (None, "", [], "other", [[AUDIENCE]], AUDIENCE + "2")],
            "has expired": [p.token(exp=value) for value in (now - 31, 0, -(2**63), -1e300)],
            "no expiration time": [p.token(exp=value) for value in (None, str(now + 60), True)],
            "not valid yet": [p.token(nbf=value) for value in (now + 600, 1e300, "0")],
            "lacks the claim": [p.token(sub=value) for value in (None, "", 7, ["ann"])],
            "a user name must be": [p.token(sub=value) for value in ("a\nb", "a\0", "a" * 1025)],
            "ANONYMOUS": [p.token(sub="ANONYMOUS")],
            "a user with a password": [p.token(sub="root")],
            "not a signed JSON Web Token": [
                "opaque",
                f"{header}.{claims}",
                f"{header}.{claims}.{signature}..",
                f"{header}.{part([])}.{signature}",
                f"{header}.{part(b'[' * 5000)}.{signature}",
                f"{header}.{part(two_subjects)}.{signature}",
            ],
        }
        for reason, tokens in refusals.items():
            for number, token in enumerate(tokens):
                with self.subTest(reason, number=number):
                    self.assertIn(reason, self.final_verdict(token))
                    response = wait_until(lambda t=token: (r := self.http(f"Bearer {t}")).status != 503 and r)
                    self.assertEqual(response.status, 401)
                    self.assertIn(reason, response.json["message"])
        self.assertEqual(self.g.metrics()[SUCCESSES], 0)
        self.assertNotIn("eyJ", self.g.log())

    def test_accepted_claims(self):
        p, now = self.p, int(time.time())
        self.start(p.settings(expected_audience=f"other,{AUDIENCE}", clock_skew_seconds=600))
        valid = [{"aud": ["x", AUDIENCE]}, {"aud": "other"}, {"exp": now - 60}, {"nbf": now + 60}, {"exp": now + 60.5}]
        for claims in [*valid, {"exp": 2**63 - 1}, {"exp": 1e300}, {"groups": ["g" * 40] * 200}]:
            with self.subTest(str(claims)[:40]):
                ann = self.login(p.token(**claims))
                self.assertEqual([may_describe(ann, topic) for topic in ("ann", "bob")], [True, False])
                self.assertTrue(0 < ann.response.session_lifetime_ms <= 3651 * 86_400_000)

    def test_another_claim_and_stored_users(self):
        self.start(self.p.settings(sub_claim_name="client_id", allow_stored_users=True))
        must(self.admin, "AlterUserScramCredentials", 0, upsertions=[credential("bob")])
        bob = self.login(self.p.token(client_id="bob"))
        self.assertEqual([may_describe(bob, topic) for topic in ("ann", "bob")], [False, True])
        self.assertIn("lacks the claim", self.verdict(self.p.token()))
        self.assertIn("ANONYMOUS", self.verdict(self.p.token(client_id="ANONYMOUS")))

    def test_a_token_cannot_name_a_jaas_user(self):
        users = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="secret";'
        self.start(self.p.settings() | {"sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", "sasl.jaas.config": users})
        self.assertIn("a user with a password", self.verdict(self.p.token(sub="bob")))

    def test_messages(self):
        self.start(self.p.settings())
        token = self.p.token(sub="a,=b")
        for data in (message(token, "n,a=a=2C=3Db,"), message(token, extensions="logicalCluster=x\1")):
            self.assertEqual(self.verdict(data=data), "ok")
        self.assertIn("authorization ID", self.verdict(data=message(token, "n,a=bob,")))
        self.assertIn("16 KiB", self.verdict(self.p.token(padding="x" * 16384)))
        malformed = [b"", b"\1", b"\1\1", b"n,,\1\1", message(""), message(token)[:-1], message(token, "p=tls,,")]
        malformed += [message(token).replace(b"Bearer", b"Basic"), message(token, extensions="auth=Bearer x\1")]
        for data in malformed:
            self.assertIn("malformed", self.verdict(data=data))
        raw = self.connect(self.g, "SASL_PLAINTEXT")
        must(raw, "SaslHandshake", 0, mechanism="OAUTHBEARER")
        raw.send_raw(wire.frame(message(self.p.token())))
        self.assertEqual(raw.receive_frame(), b"")
        self.assertTrue(may_describe(raw, "ann"))

    def test_a_session_ends_with_its_token_unless_it_is_renewed(self):
        self.start(self.p.settings(clock_skew_seconds=0) | {"sasl.user.check.interval.ms": 10})
        brief = self.p.token(exp=time.time() + 5)
        renewed, changed, lapsing = (self.login(brief) for _ in range(3))
        web = http.client.HTTPConnection(urlsplit(self.g.http_url).netloc, timeout=60)
        self.addCleanup(web.close)
        self.assertEqual(self.http(f"Bearer {brief}", connection=web).status, 200)
        self.assertTrue(0 < lapsing.response.session_lifetime_ms <= 5000)
        self.assertGreater(exchange(renewed, message(self.p.token())).session_lifetime_ms, 3_000_000)
        self.assertIn("cannot change the user", exchange(changed, message(self.p.token(sub="bob"))).error_message)
        wait_until(lambda: self.http(f"Bearer {brief}", connection=web) and not is_open(lapsing))
        wait_until(lambda: self.verdict(brief) != "ok")
        self.assertEqual(self.http(f"Bearer {brief}", connection=web).status, 401)
        self.assertTrue(may_describe(renewed, "ann"))

    def test_the_shorter_lifetime_applies(self):
        self.start(self.p.settings() | {"connections.max.reauth.ms": 600_000})
        self.assertEqual(self.login(self.p.token()).response.session_lifetime_ms, 600_000)
        self.assertLessEqual(self.login(self.p.token(exp=time.time() + 300)).response.session_lifetime_ms, 300_000)


class OAuthKeys(StandInTestCase):
    def test_a_new_key_is_fetched_on_demand(self):
        self.start(self.p.settings(jwks_endpoint_refresh_min_ms=1))
        old = self.login(self.p.token())
        self.p.keys = [public(key("second"))]
        self.assertEqual(self.verdict(self.p.token(key("second"))), "ok")
        self.assertEqual(self.p.fetches, 2)
        self.assertIn("not in the provider's key set", self.final_verdict(self.p.token()))
        self.assertTrue(is_open(old))

    def test_a_withdrawn_key_is_noticed_in_a_file(self):
        file = self.tmp / "the keys.json"
        settings = self.p.settings(jwks_endpoint_url=file.as_uri(), jwks_endpoint_refresh_ms=20)
        with self.assertRaisesRegex(AssertionError, "no such file.*jwks.endpoint.url"):
            self.start(settings)
        file.write_text(json.dumps({"keys": self.p.keys}))
        self.start(settings)
        file.write_text("{")
        wait_until(lambda: self.fetches("failure"))
        self.assertEqual(self.verdict(self.p.token()), "ok")
        file.write_text('{"keys": []}')
        wait_until(lambda: "no usable signing key" in self.g.log())
        wait_until(lambda: self.verdict(self.p.token()) != "ok")

    def test_a_flood_reaches_neither_the_provider_nor_other_clients(self):
        self.start(self.p.settings(jwks_endpoint_refresh_min_ms=3_600_000))
        _, claims, signature = self.p.token().split(".")
        headers = [{"alg": "RS256", "kid": f"k{n}" if n % 2 else "first", "jku": self.p.keys_url} for n in range(400)]
        with ThreadPoolExecutor(16) as pool:
            flood = pool.map(self.verdict, [f"{part(header)}.{claims}.{signature}" for header in headers])
            self.assertEqual([self.verdict(self.p.token()) for _ in range(10)], ["ok"] * 10)
            self.assertEqual(set(flood), {NO_VERDICT, "Authentication failed: the token's signature is invalid"})
        self.assertEqual(self.p.fetches, 1)

    def test_logins_that_wait_for_a_stalled_provider_share_a_fetch_and_block_nobody(self):
        self.start(self.p.settings(jwks_endpoint_refresh_min_ms=1))
        self.p.responding.clear()
        self.p.keys.append(public(key("second")))
        waiting = [self.connect(self.g, "SASL_PLAINTEXT") for _ in range(20)]
        data = message(self.p.token(key("second")))
        for connection in waiting:
            must(connection, "SaslHandshake", 1, mechanism="OAUTHBEARER")
        for connection in waiting:
            connection.send("SaslAuthenticate", 2, auth_bytes=data)
        wait_until(lambda: self.p.fetches == 2)
        self.assertEqual(self.verdict(self.p.token()), "ok")
        self.p.responding.set()
        self.assertEqual([connection.receive().error_code for connection in waiting], [0] * 20)
        self.assertEqual(self.p.fetches, 2)

    def test_an_outage_ends_no_connection(self):
        fast = {"jwks_endpoint_refresh_ms": 20, "jwks_endpoint_retry_backoff_max_ms": 20}
        self.start(self.p.settings(**fast))
        ann = self.login(self.p.token())
        large = json.dumps({"keys": [], "padding": "x" * (1 << 20)}).encode()
        for response in ((500, b'{"keys": []}'), (302, b""), (200, b"<html>"), (200, b"{}"), (200, large), None):
            failures = self.fetches("failure")
            if response:
                self.p.response = response
            else:
                self.p.stop()
            wait_until(lambda before=failures: self.fetches("failure") >= before + 2)
            self.assertEqual(exchange(ann, message(self.p.token())).error_code, 0)
            self.assertEqual(self.verdict(self.p.token()), "ok")
            self.assertEqual(self.verdict(self.p.token(key("second"))), NO_VERDICT)
        self.assertEqual(self.http(f"Bearer {self.p.token(key('second'))}").status, 503)
        self.assertEqual(self.g.log().count("cannot fetch the identity provider's keys"), 1)

    def test_the_first_backoff_after_a_failed_fetch(self):
        self.p.response = (404, b"")
        self.start(self.p.settings(jwks_endpoint_retry_backoff_ms=600_000, jwks_endpoint_retry_backoff_max_ms=600_000))
        usual = self.secure_gateway(self.p.settings())
        wait_until(lambda: usual.metrics()[FETCHES.format("failure")] >= 3)
        self.assertEqual(self.fetches("failure"), 1)

    def test_a_gateway_starts_and_stops_without_the_provider(self):
        self.p.response = (503, b"")
        self.start(self.p.settings(jwks_endpoint_retry_backoff_max_ms=20, jwks_endpoint_refresh_ms=20))
        self.assertEqual(self.verdict(self.p.token()), NO_VERDICT)
        self.p.response = None
        self.assertEqual(self.final_verdict(self.p.token()), "ok")
        self.p.responding.clear()
        wait_until(lambda: self.p.fetches > self.fetches("success") + self.fetches("failure"))
        self.g.stop()

    def test_the_providers_certificate_is_verified(self):
        certificate = make_certificate(self.tmp)
        p = self.enterContext(StandIn(certificate))
        self.start(p.settings())
        self.assertEqual((self.verdict(p.token()), p.fetches), (NO_VERDICT, 0))
        self.g.stop()
        self.start(p.settings(jwks_endpoint_ca_location=certificate[0]))
        self.assertEqual(self.verdict(p.token()), "ok")

    def test_malformed_addresses(self):
        for url in ("keys.json", "file:keys.json", "ftp://127.0.0.1/keys", "http://user:secret@127.0.0.1/keys"):
            with self.assertRaisesRegex(AssertionError, "jwks.endpoint.url is not a valid URL") as raised:
                self.start(self.p.settings(jwks_endpoint_url=url))
            self.assertNotIn("secret", str(raised.exception))


class OAuthListeners(StandInTestCase):
    BASIC = "Basic " + base64.b64encode(f"root:{PASSWORD}".encode()).decode()

    def test_it_is_off_unless_listed(self):
        self.g = self.secure_gateway(self.p.settings() | {"sasl.enabled.mechanisms": None})
        response = self.connect(self.g, "SASL_PLAINTEXT").call("SaslHandshake", 1, mechanism="OAUTHBEARER")
        self.assertEqual((response.error_code, "OAUTHBEARER" in response.mechanisms), (33, False))
        response = self.http(f"Bearer {self.p.token()}")
        self.assertEqual((response.status, self.p.fetches), (401, 0))
        self.assertNotIn("Bearer", response.getheader("WWW-Authenticate"))

    def test_passwords_are_off_on_http_if_only_tokens_are_listed(self):
        self.start(self.p.settings() | {"sasl.enabled.mechanisms": "OAUTHBEARER"})
        must(self.admin, "AlterUserScramCredentials", 0, upsertions=[credential("root")])
        for authorization in (self.BASIC, None, "Bearer"):
            response = self.http(authorization)
            self.assertEqual(response.status, 401)
            self.assertEqual(response.getheader("WWW-Authenticate"), 'Bearer realm="Lakestream"')
        self.assertIn('error="invalid_token"', self.http("Bearer x").getheader("WWW-Authenticate"))
        self.assertEqual(self.http(f"bearer {self.p.token()}").status, 200)

    def test_each_listener_has_its_own_rules(self):
        settings = self.p.settings() | {
            "listener.security.protocol.map": "A:SASL_PLAINTEXT,B:SASL_PLAINTEXT,C:SASL_PLAINTEXT",
            "listener.name.a.sasl.enabled.mechanisms": "PLAIN",
            "listener.name.c.oauthbearer.sasl.oauthbearer.expected.audience": "other",
        }
        self.g = self.gateway(settings=settings, listeners=("A", "B", "C"))
        self.g.run("user", "create", "root", input=PASSWORD)
        tokens = self.p.token(), self.p.token(aud="other")
        accepted = [self.verdict(token, listener=name) == "ok" for name in "BC" for token in tokens]
        self.assertEqual(accepted, [True, False, False, True])
        logins = [self.BASIC, *(f"Bearer {token}" for token in tokens)]
        self.assertEqual([self.http(login).status for login in logins], [200, 200, 401])
        self.assertEqual(self.p.fetches, 1)

    def test_one_http_connection_serves_several_principals(self):
        self.start(self.p.settings())
        connection = http.client.HTTPConnection(urlsplit(self.g.http_url).netloc, timeout=60)
        self.addCleanup(connection.close)
        for user, status in (("ann", 404), ("bob", 403), ("ann", 404)):
            response = self.http(f"Bearer {self.p.token(sub=user)}", "/subjects/ann-value/versions", connection)
            self.assertEqual(response.status, status)
        self.assertEqual(self.http(None, connection=connection).status, 401)


class OAuthClients(OAuthTestCase):
    """Clients log in at a real provider with their own code."""

    def start_with_provider(self, seconds, **settings):
        self.p = self.enterContext(OidcProvider(self.tmp, seconds))
        self.start(self.p.settings(**settings))
        create_topic(self.admin, "ann")

    def producer(self, client="ann", **more):
        settings = {
            "bootstrap.servers": self.g.addresses["SASL_PLAINTEXT"],
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "OAUTHBEARER",
            "sasl.oauthbearer.method": "oidc",
            "sasl.oauthbearer.client.id": client,
            "sasl.oauthbearer.client.secret": SECRET,
            "sasl.oauthbearer.token.endpoint.url": self.p.token_url,
            "log_level": 0,
        }
        return confluent_kafka.Producer(settings | more)

    def produce(self, producer):
        """Returns the error's name, or None."""
        errors = []
        producer.produce("ann", b"v", on_delivery=lambda error, _: errors.append(error and error.name()))
        self.assertEqual(producer.flush(60), 0)
        return errors[0]

    def test_librdkafka_outlives_its_tokens_and_a_rotation(self):
        self.start_with_provider(4, jwks_endpoint_refresh_min_ms=100, clock_skew_seconds=3)
        producer = self.producer(**{"enable.idempotence": True})
        produced = [self.produce(producer)]

        def keep_producing(condition):
            wait_until(lambda: produced.append(self.produce(producer)) or condition(), 120)

        witness = self.p.token()
        self.p.stop()
        self.p.start(key("second"), key("first"))
        keep_producing(lambda: "expired" in self.verdict(witness))
        keep_producing(lambda: self.fetches("success") == 2)
        self.assertEqual(set(produced), {None})
        self.assertEqual(self.g.run("read", "ann").stdout, "v\n" * len(produced))
        self.assertEqual(self.produce(self.producer("bob")), "TOPIC_AUTHORIZATION_FAILED")

    def test_librdkafka_reports_the_reason_of_a_refusal(self):
        self.start_with_provider(3600, expected_audience="other")
        errors = []
        producer = self.producer(error_cb=lambda error: errors.append(error.str()))
        producer.produce("ann", b"v")
        wait_until(lambda: producer.poll(0.1) and any("token's audience" in error for error in errors), 60)

    def test_java_authenticates_again_on_the_same_connection(self):
        self.start_with_provider(4)
        (self.tmp / "client.properties").write_text(
            "security.protocol=SASL_PLAINTEXT\n"
            "sasl.mechanism=OAUTHBEARER\n"
            "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;\n"
            "sasl.login.callback.handler.class="
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n"
            "sasl.login.refresh.buffer.seconds=0\n"
            "sasl.login.refresh.min.period.seconds=0\n"
            "sasl.login.refresh.window.factor=0.5\n"
            "sasl.oauthbearer.client.credentials.client.id=ann\n"
            f"sasl.oauthbearer.client.credentials.client.secret={SECRET}\n"
            f"sasl.oauthbearer.token.endpoint.url={self.p.token_url}\n"
        )
        arguments = ["--bootstrap-server", self.g.addresses["SASL_PLAINTEXT"], "--topic", "ann", "--print-metrics"]
        arguments += ["--command-config", self.tmp / "client.properties"]
        arguments += ["--num-records", 100, "--throughput", 10, "--record-size", 10]
        jvm = [*QUICK_JVM, f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={self.p.token_url}"]
        lines = run_tool("ProducerPerformance", *arguments, jvm=jvm).stdout.splitlines()
        metrics = {line.split(":")[1]: line.split()[-1] for line in lines if line.startswith("producer-metrics:")}
        self.assertGreater(float(metrics["successful-reauthentication-total"]), 0)
        self.assertEqual(float(metrics["failed-reauthentication-total"]), 0)
        self.assertEqual(len(self.g.run("read", "ann").stdout.splitlines()), 100)

    def test_clients_of_the_registry_and_the_catalog(self):
        wheels.use("pyiceberg")
        from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, SchemaRegistryError
        from pyiceberg.catalog.rest import RestCatalog
        from pyiceberg.exceptions import UnauthorizedError

        self.start_with_provider(3600)
        login = {"client.id": "ann", "client.secret": SECRET, "issuer.endpoint.url": self.p.token_url}
        login |= {"credentials.source": "OAUTHBEARER", "scope": "kafka"}
        login |= {"logical.cluster": "unused", "identity.pool.id": "unused"}
        registry = SchemaRegistryClient({"url": self.g.http_url} | {f"bearer.auth.{k}": v for k, v in login.items()})
        schema = Schema(json.dumps(record(("n", "int"))), "AVRO")
        self.assertEqual(registry.register_schema("ann-value", schema), 1)
        with self.assertRaises(SchemaRegistryError) as raised:
            registry.register_schema("bob-value", schema)
        self.assertEqual(raised.exception.http_status_code, 403)

        uri = self.g.http_url + "/iceberg"
        login = {"client_id": "ann", "client_secret": SECRET, "token_url": self.p.token_url}
        catalog = RestCatalog("lake", uri=uri, auth={"type": "oauth2", "oauth2": login})
        self.assertEqual(catalog.list_namespaces(), [("default",)])
        with self.assertRaises(UnauthorizedError):
            RestCatalog("lake", uri=uri, token=self.p.token()[:-8])


if __name__ == "__main__":
    unittest.main()
