"""The .deb on a Debian 12 that systemd-nspawn boots. It shares a network with the test, which has only loopback."""

import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from testlib import image
from testlib.common import NO_METADATA, skip, wait_until
from testlib.launcher import GatewayTest, kcat
from testlib.packages import package
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_server import Minio

from debian_root import unpack_debian

SERVER, MAINTENANCE, ADDRESS = "lakestream-server", "lakestream", "127.0.0.1:9092"
ENV = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}


class SystemdDeep(GatewayTest):
    @classmethod
    def setUpClass(cls):
        if os.geteuid() != 0:
            skip("a container needs root")
        nspawn = image.program("systemd-nspawn")
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="lakestream-systemd-")))
        cls.root = folder / "root"
        cls.root.mkdir()
        unpack_debian("bookworm", cls.root)
        shutil.copy(package("deb"), cls.root / "lakestream.deb")
        apt = ["unshare", "--mount-proc=/proc", f"--root={cls.root}", "apt-get"]
        image.run(*apt, "update")
        image.run(*apt, "install", "--yes", "--no-install-recommends", "systemd-sysv", "adduser")

        image.isolate()
        log = folder / "log"
        command = [nspawn, "--boot", f"--directory={cls.root}", "--register=no", "--keep-unit", "--console=pipe"]
        command += ["--resolv-conf=off", "--timezone=off", "--link-journal=no"]
        with log.open("w") as output:
            machine = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=ENV)
        cls.addClassCleanup(machine.wait, 300)
        cls.addClassCleanup(machine.terminate)

        def has_booted():
            assert machine.poll() is None, log.read_text()
            children = Path(f"/proc/{machine.pid}/task/{machine.pid}/children").read_text().split()
            if not children or not Path(f"/proc/{children[-1]}/root/run/systemd/private").exists():
                return False
            cls.init = children[-1]
            return cls.inside("systemctl", "is-system-running", check=False).stdout.strip() in ("running", "degraded")

        wait_until(has_booted, 300)
        cls.inside("dpkg", "--install", "/lakestream.deb")

    @classmethod
    def inside(cls, *command, **options):
        return image.run("nsenter", f"--target={cls.init}", "--mount", "--pid", "--root", *command, env=ENV, **options)

    def setUp(self):
        super().setUp()
        self.addCleanup(self.systemctl, "stop", SERVER, MAINTENANCE)

    def systemctl(self, *arguments, succeeds=True):
        done = self.inside("systemctl", *arguments, check=False)
        self.assertEqual(done.returncode == 0, succeeds, self.inside("journalctl", "-n", "30").stdout)
        return done.stdout.strip()

    def state(self, name, unit=SERVER):
        return self.systemctl("show", "--value", f"--property={name}", unit)

    def configure(self, deployment, options="", **variables):
        variables |= NO_METADATA | {"LAKESTREAM_DEPLOYMENT": deployment, "LAKESTREAM_SERVE_OPTIONS": options}
        (self.root / "etc/default/lakestream").write_text("".join(f"{k}={v}\n" for k, v in variables.items()))

    def check_serves(self):
        kcat(ADDRESS, "-P", "-t", "orders", input="one\n")
        self.assertEqual(kcat(ADDRESS, "-C", "-t", "orders", "-o", "-1", "-e").stdout, "one\n")

    def test_a_restart_fails_with_the_gateway(self):
        self.configure("/var/lib/lakestream/restart")
        self.systemctl("start", SERVER)
        self.assertEqual(self.state("StatusText"), "ready for Kafka clients")
        self.check_serves()
        self.configure("/var/lib/lakestream/restart", "--set num.partitons=3")
        self.systemctl("restart", SERVER, succeeds=False)
        self.assertEqual(self.state("ActiveState"), "failed")
        self.configure("/var/lib/lakestream/restart")
        self.systemctl("restart", SERVER)
        self.check_serves()

    def test_sighup_ends_no_service_and_an_upgrade_restarts_them(self):
        self.configure("/var/lib/lakestream/missing")
        self.systemctl("start", MAINTENANCE, succeeds=False)
        self.configure("/var/lib/lakestream/signals")
        before = {}
        for unit in (SERVER, MAINTENANCE):
            self.systemctl("start", unit)
            before[unit] = self.state("MainPID", unit)
            self.systemctl("kill", "--signal=HUP", unit)
        self.check_serves()
        self.assertEqual({unit: self.state("MainPID", unit) for unit in before}, before)
        self.inside("dpkg", "--install", "/lakestream.deb")
        for unit, pid in before.items():
            self.assertEqual(self.state("ActiveState", unit), "active")
            self.assertNotEqual(self.state("MainPID", unit), pid)

    def test_a_gateway_comes_up_after_its_database(self):
        database = self.enterContext(Postgres())
        roots = "".join(f'{root} = "file:///var/lib/lakestream/late/{root}"\n' for root in ("wal", "compacted"))
        (self.root / "etc/late.toml").write_text(f'metadata = "{database.new_url()}"\n{roots}')
        self.configure("/etc/late.toml")
        database.shut_down()
        self.systemctl("start", SERVER, succeeds=False)
        # By default, systemd gives up after five.
        wait_until(lambda: int(self.state("NRestarts")) > 6, 600)
        database.restart()
        wait_until(lambda: self.state("ActiveState") == "active", 300)
        self.check_serves()
        self.systemctl("stop", SERVER)

    def test_a_standby_counts_as_started_and_takes_over(self):
        minio = self.enterContext(Minio())
        holder = self.gateway(deployment=minio.url("lake"), env=minio.environment() | {"TMPDIR": str(self.tmp)})
        self.configure(minio.url("lake"), "--standby", **minio.credentials.environment())
        self.systemctl("start", SERVER)
        self.assertEqual(self.state("StatusText"), "standing by")
        holder.process.send_signal(signal.SIGTERM)
        wait_until(lambda: self.state("StatusText") == "ready for Kafka clients", 300)
        self.check_serves()
        self.systemctl("stop", SERVER)


if __name__ == "__main__":
    unittest.main()
