"""Builds the wheel, and uses it in a Debian that has only Python. $LAKESTREAM_WHEEL names one that is built already."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import unittest.mock
import zipfile
from pathlib import Path

from testlib import launcher
from testlib.common import CACHE, ROOT, make_certificate, skip
from testlib.image import program, run
from testlib.servers.cloud_servers import Azurite, FakeGcs
from testlib.servers.s3_proxy import S3Proxy
from testlib.servers.s3_server import Minio
from testlib.servers.stores import metadata_store
from testlib.wheels import installed

# With the options of the preset `release`, ccache has the objects already.
SETTINGS = [
    "build-dir=build/wheel",
    "cmake.define.CMAKE_CXX_COMPILER=g++",
    "cmake.define.CMAKE_CXX_FLAGS_RELEASE=-O2",
    "cmake.define.LAKESTREAM_WERROR=ON",
]


def build_wheel(folder):
    """From a git URL, which is `pip install .` in a fresh clone. The commit includes uncommitted changes."""
    repository = folder / "repository"
    run("git", "init", "--bare", repository)
    git = ["git", f"--git-dir={repository}", f"--work-tree={ROOT}", "-c", "user.name=test", "-c", "user.email=test"]
    run(*git, "add", "--all", cwd=ROOT)
    run(*git, "commit", "--no-gpg-sign", "--no-verify", "--message=Snapshot", cwd=ROOT)
    run(sys.executable, "-m", "venv", folder / "venv")
    settings = [f"--config-settings={setting}" for setting in SETTINGS]
    # pip clones into TMPDIR. With that as its base, ccache reuses some of the objects of build/release.
    env = os.environ | {"TMPDIR": str(folder), "CCACHE_BASEDIR": str(folder), "CCACHE_NOHASHDIR": "1"}
    pip = [folder / "venv/bin/pip", "wheel", f"git+file://{repository}", "-w", folder / "dist", *settings]
    subprocess.run(pip, env=env, check=True)
    return next((folder / "dist").glob("lakestream-*.whl"))


def debian_with_python():
    base = CACHE / "debian-python.tar"
    if not base.exists():
        partial = CACHE / f"debian-python.part{os.getpid()}.tar"
        run(program("mmdebstrap"), "--variant=apt", "--include=python3-venv", "bookworm", partial)
        partial.rename(base)
    return base


class WheelDeep(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if os.geteuid() != 0:
            skip("a chroot needs root")
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="lakestream-wheel-")))
        cls.wheel = Path(os.environ.get("LAKESTREAM_WHEEL") or build_wheel(folder))
        cls.root = folder / "root"
        cls.root.mkdir()
        run("tar", "-xf", debian_with_python(), "-C", cls.root)
        shutil.copy(cls.wheel, cls.root)
        # The mount exists only in the namespace of the command.
        cls.enter = folder / "enter"
        cls.enter.write_text(f'#!/bin/sh\nexec unshare --mount-proc=/proc --root={cls.root} "$@"\n')
        cls.command = folder / "lakestream"
        cls.command.write_text(f'#!/bin/sh\nexec {cls.enter} /venv/bin/lakestream "$@"\n')
        for script in (cls.enter, cls.command):
            script.chmod(0o755)
        # Debian's Python is too old. This one comes without its C++ runtime, so that the wheel must work with Debian's.
        runtime = shutil.ignore_patterns("libstdc++*", "libgcc_s*")
        shutil.copytree(sys.base_prefix, cls.root / "python", symlinks=True, ignore=runtime)
        run(cls.enter, "/python/bin/python3", "-m", "venv", "/venv")
        run(cls.enter, "/venv/bin/pip", "--isolated", "install", "--no-index", f"/{cls.wheel.name}")

    def python(self, code, **options):
        return run(self.enter, "/venv/bin/python", "-c", code, **options).stdout

    def check_round_trip(self, deployment, env):
        """A Kafka client and the package see each other's records, also after compaction."""
        with unittest.mock.patch.object(launcher, "LAKESTREAM", str(self.command)):
            with launcher.Gateway(deployment=deployment, env=env) as gateway:
                launcher.kcat(gateway, "-P", "-t", "t", input="kafka\n")
                topic = f"import lakestream; topic = lakestream.open({deployment!r}).stream('t')\n"
                self.python(topic + "topic.append('python')", env=env)
                self.assertEqual(launcher.kcat(gateway, "-C", "-t", "t", "-e").stdout, "kafka\npython\n")
            gateway.run("compact", "--now")
        self.assertEqual(
            self.python(topic + "print(*[r.value for r in topic.read()])", env=env), "b'kafka' b'python'\n"
        )

    def test_the_system_has_none_of_the_libraries(self):
        self.assertFalse((self.root / "usr/bin/gcc").exists())
        for name in ("curl", "pq", "grpc", "lmdb", "arrow"):
            self.assertEqual(list(self.root.glob(f"usr/lib/*/lib{name}*")), [])

    def test_size_and_licenses(self):
        self.assertLess(self.wheel.stat().st_size, 50_000_000)
        with zipfile.ZipFile(self.wheel) as wheel:
            names = wheel.namelist()
            (index,) = [name for name in names if name.endswith("dist-info/licenses/third-party/INDEX.txt")]
            text = wheel.read(index).decode()
        self.assertNotIn("NO LICENSE", text)
        licenses = dict(re.findall(r"^([^\s.]+)\S*: (\S+\.txt)", text, re.MULTILINE))
        bundled = re.findall(r"^lakestream\.libs/(.+)-[0-9a-f]{8}\.", "\n".join(names), re.MULTILINE)
        self.assertLessEqual({"libarrow", "libcurl", "libgrpc", "libpq"}, set(bundled))
        for library in bundled:
            self.assertIn(index.replace("INDEX.txt", licenses[library]), names)

    def test_a_folder(self):
        self.check_round_trip("/data", None)

    def test_s3_over_tls_with_postgres_and_with_oxia(self):
        server = self.enterContext(Minio())
        certificate = make_certificate(Path(self.enterContext(tempfile.TemporaryDirectory())))
        proxy = self.enterContext(S3Proxy(server.endpoint, certificate=certificate))
        # Where Debian keeps its certificates, and then where Fedora does.
        for kind, bundle in (("postgres", "ssl/certs/ca-certificates.crt"), ("oxia", "pki/tls/certs/ca-bundle.crt")):
            with self.subTest(kind):
                shutil.rmtree(self.root / "etc/ssl/certs", ignore_errors=True)
                (self.root / "etc" / bundle).parent.mkdir(parents=True)
                shutil.copy(certificate[0], self.root / "etc" / bundle)
                url, env = metadata_store(self, kind)
                roots = [
                    f'{root} = "{server.url(f"{kind}/{root}", proxy.tls_endpoint)}"\n' for root in ("wal", "compacted")
                ]
                (self.root / f"{kind}.toml").write_text(f'metadata = "{url}"\n{"".join(roots)}')
                self.check_round_trip(f"/{kind}.toml", server.environment() | env)
                self.assertTrue(server.keys(f"{kind}/wal/"))

    def test_azure_and_google_cloud(self):
        for server_class in (Azurite, FakeGcs):
            with self.subTest(server_class.name), server_class() as server:
                self.check_round_trip(server.url("lake"), server.environment() | {"TMPDIR": "/var/tmp"})
                self.assertTrue(server.keys("lake/meta/journal/"))

    def test_beside_pyarrow(self):
        shutil.copytree(next(installed("pyarrow").glob("lib/*/site-packages/pyarrow")), self.root / "own/pyarrow")
        self.python("import lakestream; lakestream.open('/arrow').create_stream('t').append_many(['a', 'b'])")
        run(self.command, "compact", "--now", "--deployment", "/arrow")
        globally = "sys.setdlopenflags(os.RTLD_GLOBAL | os.RTLD_NOW); import lakestream, pyarrow.parquet"
        for imports in ("import lakestream, pyarrow.parquet", "import pyarrow.parquet, lakestream", globally):
            code = f"""if True:
                import os, re, sys
                sys.path.append("/own")
                {imports}
                pyarrow.parquet.write_table(pyarrow.table(lakestream.open("/arrow").stream("t").arrow()), "/t.parquet")
                print(pyarrow.parquet.ParquetFile("/t.parquet").read()["value"].to_pylist())
                print(len(set(re.findall(r"/libarrow[-.]\\S+", open("/proc/self/maps").read()))))
            """
            self.assertEqual(self.python(code), "[b'a', b'b']\n2\n")


if __name__ == "__main__":
    unittest.main()
