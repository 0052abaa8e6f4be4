"""How export and the gateway log in at the user's catalog."""

import unittest
import urllib.parse

from testlib import tables
from testlib.servers.json_server import serving
from testlib.servers.s3_proxy import S3Proxy
from testlib.tables import CATALOG_TOKEN, TableTestCase


def serving_forms(respond):
    """Yields the URL of a server whose status and JSON body are `respond(path, form)`."""
    return serving(lambda request: respond(request.path, dict(urllib.parse.parse_qsl(request.body.decode()))))


class CatalogLogin(TableTestCase):
    @classmethod
    def setUpClass(cls):
        cls.uri = cls.enterClassContext(tables.rest_catalog_server())

    def setUp(self):
        super().setUp()
        self.proxy = self.enterContext(S3Proxy(self.uri))
        self.name = "logins." + self.tmp.name
        self.create()
        self.append_numbers(0, 3)

    def arguments(self, catalog=None):
        return "export", "s", self.table, "--iceberg", "--catalog", catalog or self.proxy.endpoint, "--table", self.name

    def assert_exported(self):
        self.assert_numbers_once(tables.user_catalog(self.uri).load_table(self.name), 0, 3)

    def test_an_identity_provider_grants_and_renews_the_token(self):
        grants = []

        def provider(path, form):
            if (path, form["client_secret"]) != ("/realms/x/token", "right"):
                return 401, {"error": "invalid_client", "error_description": "the secret has expired"}
            grants.append(form["scope"])
            return 200, {"access_token": CATALOG_TOKEN, "token_type": "bearer"}

        self.env["LAKESTREAM_CATALOG_OAUTH2_SERVER_URI"] = (
            self.enterContext(serving_forms(provider)) + "/realms/x/token"
        )
        self.env["LAKESTREAM_CATALOG_SCOPE"] = "lake"
        self.env["LAKESTREAM_CATALOG_CREDENTIAL"] = "client:wrong"
        self.assertIn("invalid_client: the secret has expired", self.run_command(*self.arguments(), status=1).stderr)
        self.env["LAKESTREAM_CATALOG_CREDENTIAL"] = "client:right"
        self.proxy.add_fault("respond", method="POST", contains="/tables", count=1, status=401)
        self.run_command(*self.arguments())
        self.assertEqual(grants, ["lake", "lake"])
        self.assert_exported()
        self.env["LAKESTREAM_CATALOG_OAUTH2_SERVER_URI"] = "127.0.0.1/token"
        self.assertIn("OAUTH2_SERVER_URI must be an http", self.run_command(*self.arguments(), status=2).stderr)

    def test_a_token_file_is_read_again_when_a_request_is_refused(self):
        file = self.tmp / "token"
        self.env["LAKESTREAM_CATALOG_TOKEN_FILE"] = str(file)
        self.assertIn("cannot read LAKESTREAM_CATALOG_TOKEN_FILE", self.run_command(*self.arguments(), status=2).stderr)
        file.write_text(CATALOG_TOKEN + "\n")
        self.run_command(*self.arguments())
        self.assert_exported()

        def refusing(path, _form):
            if path == "/v1/config":
                return 200, {"defaults": {}, "overrides": {}}
            if not file.exists():
                return 401, {}
            file.unlink()
            return 404, {}

        # The first request succeeds, and the next is refused when the file is gone.
        refused = self.run_command(*self.arguments(self.enterContext(serving_forms(refusing))), status=2)
        self.assertIn("cannot read LAKESTREAM_CATALOG_TOKEN_FILE", refused.stderr)

    def test_the_configuration_overrides_the_uri(self):
        def front(path, _form):
            return 200 if path == "/v1/config" else 500, {"overrides": {"uri": self.uri + "/", "prefix": "main"}}

        self.env["LAKESTREAM_CATALOG_TOKEN"] = CATALOG_TOKEN
        self.run_command(*self.arguments(self.enterContext(serving_forms(front))))
        self.assert_exported()


if __name__ == "__main__":
    unittest.main(verbosity=2)
