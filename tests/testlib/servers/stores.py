"""Metadata stores for the gateways in containers."""

from testlib.servers.oxia_server import Oxia
from testlib.servers.postgres_server import Postgres


def metadata_store(test, kind):
    """Starts "oxia" or "postgres", and returns its URL and the environment variables of its clients."""
    if kind == "oxia":
        return test.enterContext(Oxia()).url, {}
    server = test.enterContext(Postgres())
    server.sql("create role guarded login password 'secret' in role lake")
    return f"postgres://guarded@{server.address}/lake", {"PGPASSWORD": "secret"}
