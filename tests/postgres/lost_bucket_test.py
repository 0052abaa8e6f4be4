"""A gateway loses the bucket but not PostgreSQL, where only the end of its session fences its writes."""

import unittest

from gateway import cut_off_test
from testlib.cases.postgres_case import PostgresTestCase


class CutOffZoneDeep(PostgresTestCase, cut_off_test.CutOffZone):
    def metadata_url(self):
        return self.url


if __name__ == "__main__":
    unittest.main()
