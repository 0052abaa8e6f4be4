"""Runs the gateways of each compose file in the image, as Compose resolves them. The stores are local servers."""

import json
import unittest

from testlib import image
from testlib.common import ROOT
from testlib.launcher import kcat
from testlib.servers.s3_server import Minio
from testlib.servers.stores import metadata_store


class ComposeDeep(unittest.TestCase):
    def check(self, kind):
        file = ROOT / f"packaging/compose/{kind}.yaml"
        compose = image.program("docker-compose")
        services = json.loads(image.run(compose, "-f", file, "config", "--format=json").stdout)["services"]
        self.assertCountEqual(services, ["gateway-1", "gateway-2", "minio", kind])
        image.build()
        image.resolve_to_loopback(*services)
        minio = self.enterContext(Minio())
        url, credentials = metadata_store(self, kind)

        # They share one network here, so they take turns.
        for turn, name in enumerate(["gateway-1", "gateway-2"], 1):
            service = services[name]
            build = service["build"]
            self.assertEqual(f"{build['context']}/{build['dockerfile']}", f"{ROOT}/packaging/Containerfile")
            env = {k: v.replace("minio:9000", f"minio:{minio.port}") for k, v in service["environment"].items()}
            self.assertRegex(env["LAKESTREAM_METADATA"], f"^{kind}://")
            env |= {"LAKESTREAM_METADATA": url, **credentials, **minio.credentials.environment()}
            with image.container(*service["command"], env=env) as gateway:
                probe = service["healthcheck"]["test"][1:]
                gateway.wait_for(lambda probe=probe: gateway.exec(*probe, check=False).returncode == 0)
                kcat(f"{name}:19092", "-P", "-t", "orders", input="one\n")
                self.assertEqual(kcat(f"{name}:19092", "-C", "-t", "orders", "-e").stdout, "one\n" * turn)
                port, http = service["ports"]
                self.assertEqual(http["host_ip"], "127.0.0.1")
                gateway.exec("wget", "-q", "-O", "/dev/null", f"http://{name}:{http['target']}/subjects")
                listed = kcat(f"127.0.0.1:{port['target']}", "-L").stdout
                self.assertIn(f" at {port['host_ip']}:{port['published']}", listed)

    def test_oxia(self):
        self.check("oxia")

    def test_postgres(self):
        self.check("postgres")


if __name__ == "__main__":
    unittest.main()
