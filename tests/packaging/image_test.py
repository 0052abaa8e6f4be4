"""The container image, as docs/guides/containers.md runs it."""

import json
import re
import shlex
import ssl
import unittest

from testlib import image
from testlib.common import ROOT
from testlib.launcher import kcat
from testlib.servers.cloud_servers import AzuriteWithTokens, FakeGcs
from testlib.servers.s3_server import Minio


class ImageDeep(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        image.build()

    def test_size_and_user(self):
        (details,) = json.loads(image.podman("image", "inspect", "lakestream").stdout)
        print(f"the image has {details['Size'] / 1e6:.0f} MB")
        self.assertLessEqual(details["Size"], 200e6)
        self.assertEqual(details["Config"]["User"], f"{image.USER}:{image.USER}")

    def test_records_outlive_the_container(self):
        page = (ROOT / "docs/guides/containers.md").read_text().replace("\\\n", "")
        words = shlex.split(re.search(r"docker run .*", page)[0])
        volume, arguments = words[words.index("-v") + 1], words[words.index("serve") :]
        with image.container(*arguments, options=["-v", volume]) as first:
            kcat("localhost:9092", "-P", "-t", "orders", input="one\n")
            # Not the container's 127.0.0.1, which a published port does not reach.
            first.exec("wget", "-q", "-O", "/dev/null", "http://127.0.0.2:9465/ui/")
            first.exec("lakestream", "compact", "--now")
            first.exec("lakestream", "backup", "monday")
            self.assertIn("Read-only", first.exec("sh", "-c", "echo >/tmp/file", check=False).stderr)
        with image.container(*arguments, options=["-v", volume]):
            kcat("localhost:9092", "-P", "-t", "orders", input="two\n")
            self.assertEqual(kcat("localhost:9092", "-C", "-t", "orders", "-e").stdout, "one\ntwo\n")

    def test_a_bucket_needs_no_volume(self):
        with Minio() as minio:
            self.check_bucket(minio.url("lake"), minio.credentials.environment())

    def test_azure_over_tls_with_the_images_certificates(self):
        with AzuriteWithTokens() as azurite:
            url = azurite.url("lake").partition("&ca_bundle=")[0]
            trust = ["-v", f"{azurite.ca_bundle}:/etc/ssl/certs/ca-certificates.crt:ro"]
            self.check_bucket(url, {"AZURE_STORAGE_KEY": azurite.key}, trust)
        # Azure's and Google's own certificates lead to these.
        with image.container() as plain:
            bundle = plain.exec("cat", "/etc/ssl/certs/ca-certificates.crt").stdout
        trusted = ssl.create_default_context(cadata=bundle).get_ca_certs()
        names = {value for certificate in trusted for ((_, value), *_) in certificate["subject"]}
        self.assertLessEqual({"DigiCert Global Root G2", "GTS Root R1"}, names)

    def test_google_cloud(self):
        with FakeGcs() as server:
            self.check_bucket(server.url("lake"), {"STORAGE_EMULATOR_HOST": server.endpoint})

    def check_bucket(self, url, env, options=()):
        with image.container("serve", url, env=env, options=options):
            kcat("localhost:9092", "-P", "-t", "orders", input="one\n")
        with image.container("serve", url, env=env, options=options) as second:
            self.assertEqual(second.exec("lakestream", "read", "orders", "--deployment", url).stdout, "one\n")

    def test_it_replaces_a_kafka_image(self):
        for volume, prefix in (("confluent:/var/lib/kafka/data", "KAFKA"), ("bitnami:/bitnami", "KAFKA_CFG")):
            env = {"LAKESTREAM_KAFKA_ENV": "true", f"{prefix}_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092"}
            with image.container(env=env, options=["-v", volume]):
                kcat("localhost:9092", "-P", "-t", "orders", input="one\n")
            with image.container(env=env, options=["-v", volume]) as second:
                self.assertEqual(second.exec("lakestream", "read", "orders").stdout, "one\n")


if __name__ == "__main__":
    unittest.main()
