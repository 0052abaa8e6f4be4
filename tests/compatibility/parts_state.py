"""What record_parts.py and cluster_release_test.py share: stored records, groups that advance, and a table's counts."""

import json

from testlib.cases.console_case import join
from testlib.common import wait_until

PACES = "/gateway/commit-paces"
FREQUENT_SURVEYS = {"metrics.usage.interval.ms": 100}
OPENING_NOTICE = b"\x82\x80\x00"


def stored(database, key_part):
    """The first 100 bytes of each record whose key contains `key_part`, in the order of the keys."""
    rows = database.sql(
        f"select substr(value, 1, 100) from lakestream.records where position('{key_part}' in key) > 0 order by key"
    )
    return [bytes.fromhex(row.removeprefix("\\x")) for row in rows.splitlines()]


def advance(gateway, client, group):
    """A member commits each of the two records of "events", and a survey sees each commit. Returns the member."""
    member = join(gateway, group, {"events": [0]}, connection=client)
    lag = f'lakestream_gateway_group_lag_records{{group="{group}",topic="events"}}'
    for offset in (1, 2):
        assert member.commit({("events", 0): offset}) == [0]
        wait_until(lambda left=2 - offset: gateway.metrics().get(lag) == left, 60)
    return member


def sparse_additions(deployment, gateway):
    """The count of the column `tags` in the checkpoint of the table "maps"."""
    table = deployment.catalog(gateway).load_table("default.maps")
    columns = json.loads(table.properties["lakestream.checkpoint"])["columns"]
    return next(column for column in columns if column["name"] == "tags").get("sparse_additions")
