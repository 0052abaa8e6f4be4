"""Helpers and the base class of tests that read and change a gateway's settings."""

import subprocess

from testlib.common import wait_until
from testlib.kafka.kafka_calls import EARLIEST, Client, ClientTestCase
from testlib.launcher import LAKESTREAM, Gateway

DYNAMIC_DEFAULT, STATIC, DEFAULT = 3, 4, 5


def run(*arguments, env=None):
    return subprocess.run([LAKESTREAM, *map(str, arguments)], capture_output=True, text=True, timeout=60, env=env)


def alter(client, kind, name, config, value):
    """Sets a config, or deletes it if the value is None."""
    change = {"name": config, "value": value, "config_operation": int(value is None)}
    resources = [{"resource_type": kind, "resource_name": name, "configs": [change]}]
    return client.call("IncrementalAlterConfigs", 1, resources=resources).responses[0].error_code


def brokers(address):
    with Client(address) as client:
        return {f"{broker.host}:{broker.port}" for broker in client.call("Metadata", 12, topics=[]).brokers}


class _Bare(Gateway):
    """Gets no options but its `arguments`."""

    def command(self):
        return [LAKESTREAM, "serve", *self.arguments]


class SettingsTestCase(ClientTestCase):
    def bare(self, *arguments, env=None):
        gateway = _Bare(arguments=arguments, env=env)
        self.addCleanup(gateway.close)
        return gateway.start()

    def toml(self, gateway):
        roots = f'metadata = "lmdb://{self.tmp}/m"\nwal = "file://{self.tmp}/w"\ncompacted = "file://{self.tmp}/c"\n'
        (self.tmp / "lake.toml").write_text(f"{roots}[gateway]\n{gateway}")
        return self.tmp / "lake.toml"

    def filled(self, client, name, **options):
        self.assertEqual(client.create(name, **options).error_code, 0)
        client.produce(name, [b"v"] * 5)

    def await_retention_pass(self, client):
        """A topic with a limit of its own shows that a pass has begun and ended."""
        for name in ("first-witness", "second-witness"):
            self.filled(client, name, configs={"retention.ms": "0"})
            wait_until(lambda name=name: client.offset(name, EARLIEST).offset == 5)
            client.delete(name)
