"""Zones on PostgreSQL, where a lost zone's sessions must expire before another zone takes over."""

import unittest

from gateway import zones_test
from testlib.cases.postgres_case import PostgresTestCase


class ZoneLossDeep(PostgresTestCase, zones_test.ZoneLoss):
    session_timeout_ms = 4000


class ZoneTrafficDeep(PostgresTestCase, zones_test.ZoneTraffic):
    pass


if __name__ == "__main__":
    unittest.main()
