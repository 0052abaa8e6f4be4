"""The archive in a root without a C library, and the .deb on each Debian, as an ordinary user.

$LAKESTREAM_PREVIOUS_DEB names the package that Debian 12 upgrades from. Otherwise the new one replaces itself.
"""

import json
import os
import re
import shlex
import shutil
import socketserver
import struct
import subprocess
import tempfile
import threading
import unittest
import unittest.mock
from pathlib import Path

from testlib import launcher
from testlib.common import NO_METADATA, ROOT, make_certificate, skip, wait_until
from testlib.image import run
from testlib.launcher import kcat
from testlib.packages import package
from testlib.servers.oxia_server import Oxia
from testlib.servers.postgres_server import Postgres
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio

from debian_root import unpack_debian

# Nothing is inherited, since a variable such as SSL_CERT_FILE would stand in for the system's authorities.
ENV = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LAKESTREAM_HTTP_ADDRESS": "127.0.0.1:0", **NO_METADATA}


class NameServer(socketserver.BaseRequestHandler):
    """Every name has the address 127.0.0.1."""

    def handle(self):
        query, server = self.request
        question = query[12 : query.index(0, 12) + 5]
        is_ipv4 = question[-4:-2] == b"\0\1"
        record = struct.pack("!HHHIH4B", 0xC00C, 1, 1, 60, 4, 127, 0, 0, 1) * is_ipv4
        header = query[:2] + struct.pack("!5H", 0x8180, 1, is_ipv4, 0, 0)
        server.sendto(header + question + record, self.client_address)


class BundleTestCase(launcher.GatewayTest):
    """A subclass's `install` fills the root, and sets `prefix` to the place of the bundle in it."""

    authorities = "etc/ssl/certs/ca-certificates.crt"

    @classmethod
    def setUpClass(cls):
        if os.geteuid() != 0:
            skip("a chroot needs root")
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="lakestream-bundle-")))
        cls.root = cls.folder / "root"
        cls.root.mkdir()
        # The mount exists only in the namespace of the command.
        cls.enter = ["unshare", "--mount-proc=/proc", f"--root={cls.root}"]
        cls.install()
        cls.command = cls.folder / "lakestream"
        enter = shlex.join([*cls.enter, "--setuid=65534", "--setgid=65534", "--wd=/tmp"])
        cls.command.write_text(f'#!/bin/sh\nexec {enter} lakestream "$@"\n')
        cls.command.chmod(0o755)
        cls.enterClassContext(unittest.mock.patch.object(launcher, "LAKESTREAM", str(cls.command)))

    def write(self, path, content):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(content)
        return f"/{path}"

    def trust(self, certificate):
        self.write(self.authorities, certificate.read_text())

    def configuration(self, name, metadata, more=""):
        roots = "".join(f'{root} = "file:///tmp/{name}/{root}"\n' for root in ("wal", "compacted"))
        return self.write(f"etc/{name}.toml", f'metadata = "{metadata}"\n{roots}{more}')

    def check_round_trip(self, deployment, env=ENV):
        with launcher.Gateway(deployment=deployment, env=env) as gateway:
            kcat(gateway, "-P", "-t", "orders", input="one\n")
            gateway.run("compact", "--now")
            self.assertEqual(kcat(gateway, "-C", "-t", "orders", "-e").stdout, "one\n")
            self.assertEqual(Path(f"/proc/{gateway.process.pid}/comm").read_text(), "lakestream\n")
            loaded = re.findall(r" (/.*\.so\b.*)", Path(f"/proc/{gateway.process.pid}/maps").read_text())
            self.assertEqual({"/libexec/lakestream/lib/" in path for path in loaded}, {True}, loaded)

    def test_kafka_clients(self):
        self.check_round_trip("/tmp/folder")

    def test_a_bucket_over_tls(self):
        minio, certificate = self.enterContext(Minio()), make_certificate(self.tmp)
        proxy = self.enterContext(S3Proxy(minio.endpoint, certificate=certificate))
        self.trust(certificate[0])
        self.check_round_trip(minio.url("lake", proxy.tls_endpoint), ENV | minio.credentials.environment())

    def test_postgres_over_tls_by_a_name_from_dns(self):
        address = f"127.53.{os.getpid() >> 8 & 255}.{os.getpid() & 255}"
        names = self.enterContext(socketserver.UDPServer((address, 53), NameServer))
        threading.Thread(target=names.serve_forever).start()
        self.addCleanup(names.shutdown)
        self.write("etc/resolv.conf", f"nameserver {address}\n")
        # As with systemd, whose modules the bundle lacks.
        self.write("etc/nsswitch.conf", "hosts: files myhostname resolve [!UNAVAIL=return] dns\n")
        server = self.enterContext(Postgres(tls=True))
        self.trust(server.certificate)
        url = f"postgres://lake@db.test:{server.port}/lake?sslmode=verify-ca&sslrootcert=/{self.authorities}"
        self.check_round_trip(self.configuration("postgres", url))

    def test_oxia_over_tls(self):
        server = self.enterContext(Oxia(tls=True))
        self.trust(server.certificate)
        self.check_round_trip(self.configuration("oxia", server.url, "[oxia]\ntls = true\n"))

    def test_a_table(self):
        gateway = self.gateway(deployment="/tmp/tables", env=ENV)
        configs = ["--set", "lakestream.table=json", "--set", "lakestream.table.commit.interval.ms=1000"]
        gateway.run("stream", "create", "trips", *configs)
        kcat(gateway, "-P", "-t", "trips", input='{"km": 4}\n{"km": 9}\n')
        wait_until(lambda: re.search(r"trips +active +2 ", gateway.run("table", "list").stdout), 120)

    def test_a_mirror_over_tls_from_a_gateway_with_an_old_key_store(self):
        certificate, key = make_certificate(self.tmp)
        store = self.root / "etc/old.p12"
        run(
            *"openssl pkcs12 -export -legacy -passout pass:secret -in".split(),
            certificate,
            "-inkey",
            key,
            "-out",
            store,
        )
        store.chmod(0o644)
        settings = {"ssl.keystore.location": "/etc/old.p12", "ssl.keystore.password": "secret"}
        source = self.gateway(settings=settings, listeners=["SSL"], deployment="/tmp/source", env=ENV)
        kcat(
            source,
            "-X",
            "security.protocol=ssl",
            "-X",
            f"ssl.ca.location={certificate}",
            "-P",
            "-t",
            "t",
            input="one\n",
        )
        client = self.write("etc/source.properties", f"bootstrap.servers={source.address}\nsecurity.protocol=SSL\n")
        copy = self.gateway(deployment="/tmp/copy", env=ENV)
        self.assertIn("not trusted", copy.run("mirror", "run", client, "--dry-run", check=False).stderr)
        self.trust(certificate)
        command = [self.command, "mirror", "run", client, "--deployment", copy.deployment]
        mirror = self.enterContext(subprocess.Popen(command, env=ENV, stdout=subprocess.DEVNULL))
        self.addCleanup(mirror.kill)
        wait_until(lambda: mirror.poll() is not None or copy.run("read", "t", check=False).stdout, 120)
        self.assertEqual(copy.run("read", "t").stdout, "one\n")

    def test_the_command_and_the_benchmarks_find_each_other(self):
        self.assertTrue(
            json.loads(run(self.command, "bench", "processes", "--scale", "0.001", "--json", env=ENV).stdout)
        )

    def test_licenses_and_alerts(self):
        licenses = self.prefix / "share/doc/lakestream/third-party"
        listed = re.findall(r"^(\S+) \S+ https://\S+$", (licenses / "INDEX.txt").read_text(), re.M)
        self.assertTrue(all(any((licenses / name).iterdir()) for name in listed))
        owned = run("dpkg-query", "--listfiles", *(set(listed) - {"arrow", "gcc"})).stdout
        others = [path.name for path in self.prefix.glob("libexec/*/lib/*.so*") if f"/{path.name}\n" not in owned]
        self.assertEqual(
            sorted(name.partition(".")[0] for name in others), ["libarrow", "libgcc_s", "libparquet", "libstdc++"]
        )
        self.assertLessEqual({"arrow", "gcc"}, set(listed))
        self.assertIn("alert:", (self.prefix / "share/lakestream/alerts.yml").read_text())


class ArchiveDeep(BundleTestCase):
    authorities = "etc/pki/tls/certs/ca-bundle.crt"  # as in Red Hat's family

    @classmethod
    def install(cls):
        run("mkdir", "-p", "bin", "dev", "etc", "proc", "opt/any: name", cwd=cls.root)
        run("mkdir", "-p", "-m", "1777", "tmp", "var/tmp", cwd=cls.root)
        run("cp", "-a", "/dev/null", "/dev/urandom", cls.root / "dev")
        # Unpacked instead of installed, since it conflicts with the image's BusyBox.
        run("apt-get", "download", "busybox-static", cwd=cls.folder)
        run("dpkg-deb", "--extract", *cls.folder.glob("busybox*.deb"), cls.folder / "busybox")
        for applet in ("sh", "readlink"):
            shutil.copy(next(cls.folder.glob("busybox/**/bin/busybox")), cls.root / "bin" / applet)
        cls.prefix = cls.root / "opt/any: name"
        run("tar", "-xf", package("archive"), "--strip-components=1", "-C", cls.prefix)
        (cls.root / "bin/lakestream").symlink_to("/opt/any: name/bin/lakestream")


class DebianTestCase(BundleTestCase):
    previous = None

    @classmethod
    def install(cls):
        unpack_debian(cls.release, cls.root)
        cls.prefix = cls.root / "usr"
        cls.inside("apt-get", "update")
        cls.apt_install(cls.previous or package("deb"))
        cls.as_service("stream", "create", "kept")
        cls.as_service("append", "kept", input="one\n")
        with (cls.root / "etc/default/lakestream").open("a") as settings:
            settings.write("LAKESTREAM_LOG=debug\n")
        cls.apt_install(package("deb"))
        (cls.root / "etc/resolv.conf").write_text("")

    @classmethod
    def inside(cls, *command, **options):
        return run(*cls.enter, *command, **options).stdout

    @classmethod
    def apt_install(cls, file):
        shutil.copy(file, cls.root / "lakestream.deb")
        cls.inside(
            "apt-get", "install", "--yes", "--reinstall", "--allow-downgrades", "--autoremove", "/lakestream.deb"
        )

    @classmethod
    def as_service(cls, *arguments, **options):
        user = ["setpriv", "--reuid=lakestream", "--regid=lakestream", "--clear-groups"]
        return cls.inside(
            *user, "lakestream", *arguments, "--deployment", "/var/lib/lakestream/data", env=ENV, **options
        )

    def test_the_folder_of_the_production_checklist_exists(self):
        self.assertTrue((self.root / "etc/lakestream").is_dir())

    def test_an_upgrade_keeps_the_data_the_settings_and_the_library(self):
        self.assertEqual(self.as_service("read", "kept"), "one\n")
        self.assertIn("LAKESTREAM_LOG=debug\n", (self.root / "etc/default/lakestream").read_text())
        self.assertIn("User=lakestream\n", (self.root / "lib/systemd/system/lakestream-server.service").read_text())
        flags = ["-std=c++20", f"-I{self.prefix}/include", f"-L{self.prefix}/lib", "-llakestream"]
        # Debian's own compiler, since the system inside has only its runtime.
        run("/usr/bin/g++", ROOT / "examples/quickstart.cc", "-o", self.root / "quickstart", *flags)
        self.assertEqual(self.inside("/quickstart", "/tmp/library"), "0: hello, world\n")


class Debian12Deep(DebianTestCase):
    release = "bookworm"
    previous = os.environ.get("LAKESTREAM_PREVIOUS_DEB")


class Debian13Deep(DebianTestCase):
    release = "trixie"


del BundleTestCase, DebianTestCase

if __name__ == "__main__":
    unittest.main()
