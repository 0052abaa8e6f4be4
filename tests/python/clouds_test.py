"""The package on the emulators of Azure Blob Storage and Google Cloud Storage."""

import os
import unittest
from unittest import mock

from case import PackageTestCase, lakestream, values
from testlib.servers.cloud_servers import Azurite, FakeGcs


class Clouds(PackageTestCase):
    def check(self, server_class):
        server = self.enterContext(server_class())
        self.enterContext(mock.patch.dict(os.environ, server.environment() | {"TMPDIR": str(self.tmp)}, clear=True))
        with lakestream.open(server.url("lake")) as writer:
            writer.create_stream("t").append_many(["one", "two"])
        self.assertTrue(server.keys("lake/meta/journal/"))
        with lakestream.open(server.url("lake"), read_only=True) as reader:
            self.assertEqual(values(reader.stream("t").read()), [b"one", b"two"])

    def test_azure(self):
        self.check(Azurite)

    def test_google_cloud(self):
        self.check(FakeGcs)


if __name__ == "__main__":
    unittest.main()
