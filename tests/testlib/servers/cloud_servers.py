"""Emulators of Azure Blob Storage and Google Cloud Storage on loopback, with the interface of S3Server."""

import base64
import hmac
import http.client
import json
import shutil
import ssl
import sys
import urllib.parse
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from testlib.common import CACHE, ROOT, make_certificate
from testlib.servers.s3_requests import Credentials, Response
from testlib.servers.s3_server import S3Server


class _Emulator(S3Server):
    """Keeps its objects in memory, so it is empty after a restart."""

    install_hint = "tools/setup.sh test"

    def request(self, method: str, path: str, **options: Any) -> Response:
        """Sends `path`, with its query, as it is. The options are those of HTTPConnection.request."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        if self.ca_bundle:
            context = ssl.create_default_context(cafile=self.ca_bundle)
            connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=60, context=context)
        try:
            connection.request(method, path, **options)
            response = connection.getresponse()
            return Response(response.status, {k.lower(): v for k, v in response.getheaders()}, response.read())
        finally:
            connection.close()


class Azurite(_Emulator):
    """Checks account keys and SAS."""

    name = "azurite"
    account = "testaccount"
    host = f"{account}.dfs.core.windows.net"  # for abfss:// URLs, whose endpoint still decides where requests go
    key = base64.b64encode(b"the key of the account for tests").decode()

    @classmethod
    def find(cls) -> str | None:
        program = CACHE / "azurite-3.38.0/node_modules/azurite/dist/src/blob/main.js"
        return str(program) if program.exists() and shutil.which("node") else None

    def _command(self, data: Path) -> tuple[list[str], dict[str, str]]:
        command = [str(shutil.which("node")), self.program, "--blobHost", "127.0.0.1", "--blobPort", str(self.port)]
        command += ["--inMemoryPersistence", "--disableTelemetry", "--silent", "--blobKeepAliveTimeout", "600"]
        return command, {"AZURITE_ACCOUNTS": f"{self.account}:{self.key}"}

    def url(self, prefix: str, endpoint: str | None = None) -> str:
        options = f"account={self.account}&endpoint={endpoint or self.endpoint}/{self.account}"
        return f"az://{self.bucket}/{prefix}?{options}" + (f"&ca_bundle={self.ca_bundle}" if self.ca_bundle else "")

    def environment(self, credentials: Credentials | None = None) -> dict[str, str]:
        return {**super().environment(credentials), "AZURE_STORAGE_KEY": self.key}

    def sas(self, permissions: str = "rcwdl", expiry: str = "2200-01-01T00:00:00Z") -> str:
        """A SAS for the account."""
        fields = {"sp": permissions, "ss": "b", "srt": "co", "se": expiry, "sv": "2020-12-06"}
        text = "\n".join([self.account, permissions, "b", "co", "", expiry, "", "", fields["sv"], "", ""])
        signature = hmac.digest(base64.b64decode(self.key), text.encode(), "sha256")
        return urllib.parse.urlencode({**fields, "sig": base64.b64encode(signature)})

    def _create_bucket(self) -> Response:
        return self.request("PUT", f"/{self.account}/{self.bucket}?restype=container&{self.sas()}")

    def keys(self, prefix: str = "") -> list[str]:
        query = f"restype=container&comp=list&prefix={urllib.parse.quote(prefix)}&{self.sas()}"
        page = ElementTree.fromstring(self.request("GET", f"/{self.account}/{self.bucket}?{query}").body)
        assert not page.findtext("NextMarker")
        return [name.text or "" for name in page.findall("Blobs/Blob/Name")]


class AzuriteWithTokens(Azurite):
    """Serves TLS, and also accepts bearer tokens, of which it checks the issuer, the audience and the expiry."""

    scheme = "https"

    def _command(self, data: Path) -> tuple[list[str], dict[str, str]]:
        self.ca_bundle = self.ca_bundle or str(make_certificate(self.directory)[0])
        command, variables = super()._command(data)
        command += ["--oauth", "basic", "--cert", self.ca_bundle, "--key", str(self.directory / "key.pem")]
        return command, variables


class FakeGcs(_Emulator):
    """Checks no credentials."""

    name = "fake-gcs-server"

    def _command(self, data: Path) -> tuple[list[str], dict[str, str]]:
        command = [self.program, "-scheme", "http", "-host", "127.0.0.1", "-port", str(self.port)]
        command += ["-public-host", "127.0.0.1", "-backend", "memory", "-log-level", "error"]
        return command, {"TZ": "UTC"}

    def url(self, prefix: str, endpoint: str | None = None) -> str:
        return f"gs://{self.bucket}/{prefix}?endpoint={endpoint or self.endpoint}"

    def environment(self, credentials: Credentials | None = None) -> dict[str, str]:
        return {**super().environment(credentials), "STORAGE_EMULATOR_HOST": self.endpoint}

    def _create_bucket(self) -> Response:
        return self.request("POST", "/storage/v1/b", body=json.dumps({"name": self.bucket}))

    def keys(self, prefix: str = "") -> list[str]:
        page = self.request("GET", f"/storage/v1/b/{self.bucket}/o?prefix={urllib.parse.quote(prefix)}")
        return [item["name"] for item in json.loads(page.body).get("items", [])]


class _StandIn(_Emulator):
    """Runs cloud_stand_in.py in place of an emulator."""

    @classmethod
    def find(cls) -> str | None:
        return sys.executable

    def _command(self, data: Path) -> tuple[list[str], dict[str, str]]:
        return [self.program, str(ROOT / "tests/servers/cloud_stand_in.py"), self.name, str(self.port)], {}


class AzureStandIn(_StandIn, Azurite):
    name = "azure"


class DataLakeStandIn(_StandIn, Azurite):
    """An account with a hierarchical namespace, which Azurite lacks."""

    name = "data-lake"

    def keys(self, prefix: str = "", kind: str = "file") -> list[str]:
        query = f"restype=container&comp=list&maxresults=5000&prefix={urllib.parse.quote(prefix)}"
        page = ElementTree.fromstring(self.request("GET", f"/{self.account}/{self.bucket}?{query}").body)
        blobs = page.findall("Blobs/Blob")
        return [blob.findtext("Name", "") for blob in blobs if blob.findtext("Properties/ResourceType") == kind]


class GcsStandIn(_StandIn, FakeGcs):
    name = "gcs"
