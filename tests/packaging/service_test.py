"""The commands of the Debian package's systemd units. systemd_test.py runs them under the real systemd."""

import re
import signal
import socket
import subprocess
import unittest

from testlib import image
from testlib.common import ROOT, wait_until
from testlib.launcher import LAKESTREAM, GatewayTest, kcat

DEBIAN = ROOT / "packaging/debian"


def assignments(file):
    return dict(re.findall(r"^(\w+)=(.*)$", (DEBIAN / file).read_text(), re.M))


class Service(GatewayTest):
    def start(self, unit, **variables):
        env = assignments("default") | {"LAKESTREAM_DEPLOYMENT": str(self.tmp / "data")} | variables
        command = assignments(unit)["ExecStart"].replace("/usr/bin/lakestream", LAKESTREAM)
        log = self.tmp / unit
        with log.open("w") as output:
            process = subprocess.Popen(["/bin/sh", "-c", f"exec {command}"], env=env, cwd=self.tmp, stderr=output)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process, log

    def test_the_server_serves_and_stops_cleanly(self):
        options = "--listen 127.0.0.1:0 --metrics 127.0.0.1:0 --http off"
        process, log = self.start("lakestream-server.service", LAKESTREAM_SERVE_OPTIONS=options)
        address = wait_until(lambda: re.search(r"ready for Kafka clients listen=\w+://(\S+) ", log.read_text()), 120)[1]
        kcat(address, "-P", "-t", "orders", input="one\n")
        self.assertEqual(kcat(address, "-C", "-t", "orders", "-e").stdout, "one\n")
        process.terminate()
        self.assertEqual(process.wait(120), 0)
        self.assertNotRegex(log.read_text(), "ignoring|LAKESTREAM_")

    def notifications(self, name):
        receiver = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        receiver.bind(name.replace("@", "\0"))
        receiver.settimeout(120)
        return receiver

    def test_a_service_reports_its_start_and_outlives_sighup(self):
        options = {"LAKESTREAM_SERVE_OPTIONS": "--listen 127.0.0.1:0 --metrics 127.0.0.1:0 --http off"}
        for unit, name in (("lakestream-server.service", f"{self.tmp}/notify"), ("lakestream.service", f"@{self.tmp}")):
            self.assertEqual(assignments(unit)["Type"], "notify")
            receiver = self.notifications(name)
            process, _ = self.start(unit, NOTIFY_SOCKET=name, **options)
            self.assertIn(b"READY=1", receiver.recv(4096).splitlines())
            process.send_signal(signal.SIGHUP)
            process.terminate()
            self.assertEqual(process.wait(120), 0)

    def test_a_start_that_fails_late_is_not_reported(self):
        receiver = self.notifications(f"{self.tmp}/notify")
        taken = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        options = f"--listen 127.0.0.1:0 --http off --metrics 127.0.0.1:{taken.getsockname()[1]}"
        process, _ = self.start(
            "lakestream-server.service", NOTIFY_SOCKET=f"{self.tmp}/notify", LAKESTREAM_SERVE_OPTIONS=options
        )
        self.assertEqual(process.wait(120), 1)
        receiver.setblocking(False)
        self.assertRaises(BlockingIOError, receiver.recv, 4096)

    def test_errors_that_a_restart_cannot_fix_stop_the_service(self):
        for unit in ("lakestream-server.service", "lakestream.service"):
            process, _ = self.start(unit, LAKESTREAM_SERVE_OPTIONS="--set num.partitions=many --listen 127.0.0.1:0")
            self.assertIn(str(process.wait(120)), assignments(unit)["RestartPreventExitStatus"].split())


class ServiceDeep(GatewayTest):
    def test_systemd_accepts_the_units(self):
        for unit in DEBIAN.glob("*.service"):
            (self.tmp / unit.name).write_text(unit.read_text().replace("/usr/bin/lakestream", LAKESTREAM))
            result = image.run(image.program("systemd-analyze"), "verify", "--man=no", self.tmp / unit.name)
            self.assertNotIn(unit.name, result.stdout + result.stderr)


if __name__ == "__main__":
    unittest.main()
