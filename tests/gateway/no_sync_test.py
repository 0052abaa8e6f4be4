"""serve --no-sync. tests/powercut checks its syncs, and what a power cut leaves of it."""

import unittest
from pathlib import Path

from testlib.kafka import producing as p
from testlib.kafka import wire
from testlib.launcher import Gateway, GatewayTest

NOTICE = "this is a --no-sync deployment"
REFUSAL = "the machine went down"
VALUES = [b"small", b"x" * 700_000]


class NoSync(GatewayTest):
    def filled(self, *arguments):
        gateway = self.gateway(arguments=arguments)
        with wire.Connection(gateway.address) as connection:
            p.create_topic(connection, "t")
            for value in VALUES:
                self.assertEqual(p.produce(connection, "t", wire.batch([value])).error_code, p.NONE)
        return gateway

    def reboot(self):
        """Makes the mark look as if it had been written in an earlier boot."""
        boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        mark = self.tmp / "data/meta/no-sync"
        mark.write_text(mark.read_text().replace(boot, "0" * len(boot)))

    def expect_values(self, gateway):
        self.assertEqual(gateway.run("read", "t").stdout.encode().split(), VALUES)

    def expect_no_start(self, message, deployment, *arguments):
        with self.assertRaisesRegex(AssertionError, message), Gateway(deployment=deployment, arguments=arguments):
            pass

    def test_it_survives_a_kill_and_a_reboot_after_a_clean_stop(self):
        gateway = self.filled("--no-sync")
        gateway.kill()
        self.expect_values(gateway)
        gateway.start().stop()
        self.assertEqual(gateway.log().count(NOTICE), 2)
        self.reboot()
        without_flag = self.gateway()
        self.assertIn(NOTICE, without_flag.log())
        self.expect_values(without_flag)
        self.assertIn("a power cut destroys it", without_flag.run("doctor", check=False).stdout)

    def test_every_command_refuses_it_after_a_power_cut(self):
        gateway = self.filled("--no-sync")
        self.expect_values(gateway)  # closes the deployment, but is not the last to
        gateway.kill()
        self.reboot()
        commands = (["read", "t"], ["append", "t"], ["stream", "create", "u"], ["inspect", "meta"], ["fsck"], ["gc"])
        for command in (*commands, ["backup", self.tmp / "backup"], ["upgrade"], ["doctor"]):
            result = gateway.run(*command, check=False)
            self.assertEqual(result.returncode, 1, command)
            self.assertIn(REFUSAL, result.stdout + result.stderr, command)
        self.expect_no_start(REFUSAL, gateway.deployment)
        self.expect_no_start(REFUSAL, gateway.deployment, "--no-sync")

    def test_it_cannot_be_applied_to_a_durable_deployment(self):
        gateway = self.filled()
        self.expect_no_start("cannot be applied to a durable deployment", gateway.deployment, "--no-sync")
        self.assertNotIn(NOTICE, gateway.log() + gateway.run("read", "t").stderr)

    def test_the_mark_of_an_interrupted_creation_is_ignored(self):
        (self.tmp / "data/meta").mkdir(parents=True)
        (self.tmp / "data/meta/no-sync").touch()
        self.assertNotIn(NOTICE, self.gateway().log())

    def test_it_needs_local_metadata(self):
        roots = "".join(f'{root} = "file://{self.tmp}/{root}"\n' for root in ("wal", "compacted"))
        (self.tmp / "lake.toml").write_text(f'metadata = "postgres://lake@127.0.0.1:1/lake"\n{roots}')
        self.expect_no_start("needs metadata in a local folder", self.tmp / "lake.toml", "--no-sync")


if __name__ == "__main__":
    unittest.main()
