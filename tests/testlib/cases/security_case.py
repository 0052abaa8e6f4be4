"""The base class of tests with authenticated listeners."""


from testlib.kafka import wire
from testlib.launcher import GatewayTest


class SecureTestCase(GatewayTest):
    def secure_gateway(self, settings=None, **options):
        """Clients of the PLAINTEXT listener are super users."""
        defaults = {"super.users": "User:ANONYMOUS", "connection.failed.authentication.delay.ms": 0}
        defaults["sasl.user.check.interval.ms"] = 600_000
        listeners = ("PLAINTEXT", "SASL_PLAINTEXT")
        return self.gateway(settings={**defaults, **(settings or {})}, listeners=listeners, **options)

    def connect(self, server, protocol="PLAINTEXT", **options):
        return self.enterContext(wire.Connection(server.addresses[protocol], **options))

    def assert_rejected(self, gateway, *credentials):
        connection = self.connect(gateway, "SASL_PLAINTEXT")
        with self.assertRaises(wire.AuthenticationError) as raised:
            connection.authenticate(*credentials)
        self.assertEqual(raised.exception.response.error_code, 58)
        self.assertTrue(connection.is_closed())
        return raised.exception.response.error_message


def may_describe(connection, topic):
    response = connection.call("Metadata", 12, topics=[{"name": topic}], allow_auto_topic_creation=False)
    return response.topics[0].error_code != 29
