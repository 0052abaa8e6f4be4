"""The principals of client certificates. The deep tier checks the expectations against Kafka's own classes."""

import json
import ssl
import subprocess
import unittest

from testlib import wheels
from testlib.common import AUTHORITY_KEY_USAGE, wait_until
from testlib.kafka import accounts, wire
from testlib.launcher import GatewayTest

EMAIL = "/O=Example/CN=orders/emailAddress=a@example.org"
JAVA_EMAIL = "1.2.840.113549.1.9.1=#160d61406578616d706c652e6f7267,CN=orders,O=Example"
# Subjects as the openssl command takes them, and the principal of each; None if the client is refused.
CASES = {
    "DEFAULT": {
        EMAIL: JAVA_EMAIL,
        "/DC=org/C=DE/ST=S/L=Köln/street=Main 1": "STREET=Main 1,L=Köln,ST=S,C=DE,DC=org",
        "/UID=u/serialNumber=7": "2.5.4.5=#130137,UID=u",
        '/O=a=b#c, "d"; <e>/CN= x ': r"CN=\ x\ ,O=a\=b\#c\, \"d\"\; \<e\>",
        "/O=z/CN=a+OU=b/L=y": "L=y,CN=a+OU=b,O=z",
    },
    r"RULE:^CN=([^,]+),OU=Ops,.*$/$1/, RULE:^CN=(?!root)(?<n>.*?),OU=(.*?),.*$/${n}@$2\/$3$21/L ,,"
    r"RULE:^CN=(.*),O=Upper$/$1/U,RULE:L=(.*?)/<$1>/,RULE:(.*Twice)?/[$1]/": {
        "/O=Example/OU=Ops/CN=orders": "orders",
        "/O=Example/OU=Dev/CN=ÄNN": "änn@dev/$3dev1",
        "/O=Upper/CN=köln": "KÖLN",
        "/L=lazy": "<>lazy",
        "/O=Twice": "[O=Twice][]",
        "/O=Example/OU=Dev/CN=root": None,
    },
}
ORACLE = """
import java.io.*;
import java.security.cert.*;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

class Oracle {
  public static void main(String[] words) throws Exception {
    PrintStream out = new PrintStream(System.out, true, "UTF-8");
    for (int i = 0; i < words.length; i += 2) {
      var certificate = CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(words[i + 1]));
      String subject = ((X509Certificate) certificate).getSubjectX500Principal().getName();
      try {
        out.println(SslPrincipalMapper.fromRules(words[i]).getName(subject));
      } catch (SslPrincipalMapper.NoMatchingRule refused) {
        out.println("None");
      }
    }
  }
}
"""


class PrincipalsTestCase(GatewayTest):
    def setUp(self):
        super().setUp()
        self.issued = 0
        self.ca = self.issue("/CN=ca", signed=False)

    def issue(self, subject, signed=True):
        """Returns the certificate's file. The key's has the suffix .key."""
        self.issued += 1
        path = self.tmp / f"{self.issued}.pem"
        command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-utf8"]
        command += ["-multivalue-rdn", "-subj", subject, "-keyout", path.with_suffix(".key"), "-out", path]
        command += ["-addext", AUTHORITY_KEY_USAGE]
        if signed:
            command += ["-CA", self.ca, "-CAkey", self.ca.with_suffix(".key"), "-addext", "subjectAltName=IP:127.0.0.1"]
        subprocess.run(command, check=True, capture_output=True)
        return path


class Principals(PrincipalsTestCase):
    def serve(self, settings):
        server = self.issue("/CN=server")
        files = {"certificate": server, "key": server.with_suffix(".key"), "ca": self.ca}
        settings = {f"ssl.{what}.location": file for what, file in files.items()} | settings
        return self.gateway(listeners=["PLAINTEXT", "SSL"], settings={"ssl.client.auth": "required", **settings})

    def create(self, gateway, certificate, topic):
        context = ssl.create_default_context(cafile=self.ca)
        context.load_cert_chain(certificate, certificate.with_suffix(".key"))
        with wire.Connection(gateway.addresses["SSL"], tls=context) as connection:
            topics = [{"name": topic, "num_partitions": 1, "replication_factor": 1}]
            return connection.call("CreateTopics", 7, topics=topics).topics[0].error_code

    def test_are_those_of_kafka(self):
        for rules, principals in CASES.items():
            gateway = self.serve({"ssl.principal.mapping.rules": rules, "authorizer.enable": False})
            for subject, expected in principals.items():
                certificate = self.issue(subject)
                if expected is None:
                    self.assertRaises(OSError, self.create, gateway, certificate, "refused")
                    wait_until(
                        lambda gateway=gateway: "no rule of ssl.principal.mapping.rules matches" in gateway.log()
                    )
                    continue
                self.assertEqual(self.create(gateway, certificate, certificate.stem), 0)
                logged = gateway.log().split(f"resource=Topic:{certificate.stem} principal=")[1].split(" host=")[0]
                self.assertEqual(json.loads(logged) if logged[0] == '"' else logged, "User:" + expected)
                self.assertIn(f"login principal={logged} host=127.0.0.1 mechanism=certificate", gateway.log())
            gateway.stop()

    def test_acls_of_kafka_and_of_earlier_releases_both_apply(self):
        former = "emailAddress=a@example.org,CN=orders,O=Example"
        certificate, boss = self.issue(EMAIL), self.issue("/CN=boss/title=Chief")
        gateway = self.serve({"super.users": "User:ANONYMOUS;User:title=Chief,CN=boss"})
        rules = [(JAVA_EMAIL, "Create Topic:java..."), (former, "Create Topic:former")]
        rules += [(former, "Deny Create Topic:java.denied")]
        with wire.Connection(gateway.address) as admin:
            accounts.must(admin, "CreateAcls", 3, creations=[accounts.acl(*rule) for rule in rules])
        topics = ("java", "former", "java.denied", "other")
        self.assertEqual([self.create(gateway, certificate, topic) for topic in topics], [0, 0, 29, 29])
        self.assertEqual(self.create(gateway, boss, "other"), 0)

    def test_invalid_rules_are_refused_at_the_start(self):
        for rules in ("default", "DEFAULT/L", "RULE:(.*)/$1", "RULE:(.*)/$1/LU", "RULE:(/x/", "RULE:a/$1/", ","):
            with self.assertRaisesRegex(
                AssertionError, "exited with 2(.|\n)*ssl.principal.mapping.rules must", msg=rules
            ):
                self.serve({"ssl.principal.mapping.rules": rules})


class PrincipalsDeep(PrincipalsTestCase):
    def test_kafka_agrees_with_the_expectations(self):
        (self.tmp / "Oracle.java").write_text(ORACLE)
        words = [word for rules, cases in CASES.items() for subject in cases for word in (rules, self.issue(subject))]
        command = [
            "java",
            "-XX:TieredStopAtLevel=1",
            "-cp",
            f"{wheels.installed('kafka-clients')}/*",
            "Oracle.java",
            *words,
        ]
        printed = subprocess.run(command, cwd=self.tmp, stdout=subprocess.PIPE, check=True, timeout=300).stdout.decode()
        self.assertEqual(printed.splitlines(), [str(name) for cases in CASES.values() for name in cases.values()])


if __name__ == "__main__":
    unittest.main()
