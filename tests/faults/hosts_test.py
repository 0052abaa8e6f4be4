"""Runs the command on hosts that differ from a developer's: limits, several users, containers, other file systems."""

import fcntl
import os
import pathlib
import resource
import shutil
import struct
import subprocess
import sys
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]
from testlib import archive, harness

GROUP = 61000
ALICE = {"user": 61001, "group": 61001, "extra_groups": [GROUP], "umask": 0o002}
BOB = {"user": 61002, "group": 61002, "extra_groups": [GROUP], "umask": 0o002}
ROOT = {"umask": 0o077}


class Hosts(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.binary = harness.BINARY

    def attempt(self, *arguments, stdin=b"", prefix=(), **how):
        # Other users may not reach the folder for sanitizer reports, which clang takes from either variable.
        return subprocess.run([*prefix, self.binary, *arguments], input=stdin, capture_output=True, cwd="/",
                              env=harness.environment(ASAN_OPTIONS="detect_leaks=0", UBSAN_OPTIONS="halt_on_error=1",
                                                      LAKESTREAM_DEPLOYMENT=self.deployment),
                              timeout=harness.TIMEOUT, check=False, **how)

    def succeeds(self, *arguments, **how):
        result = self.attempt(*arguments, **how)
        self.assertEqual(result.returncode, 0, (arguments, result.stderr))
        return result.stdout

    def use(self, stream, **how):
        """Writes to every place that a deployment has, and checks that nothing was lost."""
        before = self.succeeds("read", stream, **how)
        self.succeeds("append", stream, stdin=b"more\n", **how)
        self.succeeds("compact", "--now", **how)
        self.succeeds("gc", **how)
        self.assertEqual(self.succeeds("read", stream, **how), before + b"more\n")
        self.succeeds("fsck", "--deep", **how)

    def test_an_address_space_limit(self):
        if os.environ.get("LAKESTREAM_SANITIZED"):
            self.skipTest("sanitizers need terabytes of address space")
        limited = {"preexec_fn": lambda: resource.setrlimit(resource.RLIMIT_AS, (4 << 30, 4 << 30))}
        self.succeeds("stream", "create", "s", **limited)
        self.use("s", **limited)
        # The released version recorded a map of 64 GiB in the store and in its backups.
        archive.unpack(TESTS / "compatibility/646c76b/deployment.tar.xz", pathlib.Path(self.folder))
        self.deployment = f"{self.folder}/data"
        self.use("empty", **limited)
        shutil.rmtree(f"{self.deployment}/meta")
        self.succeeds("restore", f"{self.folder}/backup", "--to", self.deployment, **limited)

    def prepare_users(self, owner, group, mode):
        if os.geteuid() != 0:
            self.skipTest("switching users needs root")
        os.chmod(self.folder, 0o755)
        self.binary = shutil.copy(harness.BINARY, self.folder)
        os.mkdir(self.deployment)
        os.chown(self.deployment, owner, group)
        os.chmod(self.deployment, mode)
        # The binary may load libraries from root's home directory.
        libraries = subprocess.run(["ldd", self.binary], capture_output=True, text=True, check=True).stdout.split()
        for library in libraries:
            if library.startswith(str(pathlib.Path.home()) + "/"):
                try:
                    os.link(os.path.realpath(library), f"{self.folder}/{os.path.basename(library)}")
                except OSError:
                    shutil.copy(library, self.folder)
        return ("env", f"LD_LIBRARY_PATH={self.folder}")

    def test_a_group_shares_a_deployment(self):
        prefix = self.prepare_users(0, GROUP, 0o2775)
        self.succeeds("stream", "create", "s", prefix=prefix, **ALICE)
        for user in (BOB, ALICE, {**BOB, "umask": 0o022}, ALICE):
            self.use("s", prefix=prefix, **user)

    def test_root_does_not_lock_the_owner_out(self):
        prefix = self.prepare_users(ALICE["user"], ALICE["group"], 0o700)
        self.succeeds("stream", "create", "s", prefix=prefix, **ALICE)
        meta = pathlib.Path(self.deployment, "meta")
        shutil.rmtree(meta / "sessions")
        (meta / "lock.mdb").unlink()
        self.use("s", **ROOT)
        self.use("s", prefix=prefix, **ALICE)
        self.succeeds("backup", f"{self.folder}/backup", **ROOT)
        shutil.rmtree(meta)
        self.succeeds("restore", f"{self.folder}/backup", "--to", self.deployment, **ROOT)
        self.assertEqual({path.stat().st_uid for path in pathlib.Path(self.deployment).rglob("*")}, {ALICE["user"]})
        self.use("s", prefix=prefix, **ALICE)

    def test_root_writes_into_a_directory_that_another_thread_has_just_created(self):
        prefix = self.prepare_users(ALICE["user"], ALICE["group"], 0o700)
        self.succeeds("stream", "create", "s", prefix=prefix, **ALICE)
        not_given_away = pathlib.Path(self.deployment, "compacted/default")
        not_given_away.mkdir()
        self.use("s", **ROOT)
        self.assertEqual({path.stat().st_uid for path in not_given_away.rglob("*")}, {ALICE["user"]})

    def test_two_containers_that_are_each_pid_1(self):
        container = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
        if subprocess.run([*container, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("PID namespaces are not allowed here")
        self.ok("stream", "create", "s")
        self.ok("append", "s", stdin=b"a\n")
        first = subprocess.Popen([*container, self.binary, "read", "s", "--follow", "--deployment", self.deployment],
                                 stdout=subprocess.PIPE)
        self.addCleanup(self._end, first)
        self.assertEqual(first.stdout.readline(), b"a\n")
        self.assertIn("another PID namespace", self.one_line(self.attempt("read", "s", prefix=container)))

    @staticmethod
    def failing(**errors):
        injections = [f"--inject={call}:error={error}" for call, error in errors.items()]
        return ["strace", "-f", "--seccomp-bpf", "-o", os.devnull, f"--trace={','.join(errors)}", *injections]

    def test_a_file_system_without_hard_links(self):
        self.succeeds("stream", "create", "s", prefix=self.failing(linkat="EPERM"))
        self.use("s", prefix=self.failing(linkat="EPERM"))
        self.assertEqual(list(pathlib.Path(self.deployment).glob("*/.tmp/*")), [])
        result = self.attempt("append", "s", stdin=b"a\n", prefix=self.failing(linkat="EPERM", renameat2="EINVAL"))
        self.assertEqual(result.returncode, 1)
        self.assertIn(b"neither hard links", result.stderr)

    def test_an_empty_metadata_file_is_left_for_restore(self):
        self.ok("stream", "create", "s")
        for written in (b"", b"a\n"):
            self.ok("append", "s", stdin=written)
            backup = f"{self.folder}/backup{len(written)}"
            self.ok("backup", backup)
            data = pathlib.Path(self.deployment, "meta", "data.mdb")
            data.write_bytes(b"")
            for arguments in (["read", "s"], ["stream", "create", "t"]):
                self.assertIn("lakestream restore", self.refused(5, *arguments))
            self.assertEqual(data.stat().st_size, 0)
            self.succeeds("restore", backup, "--to", self.deployment)
            self.assertEqual(self.ok("read", "s"), written)
            self.ok("gc")

    def test_opening_while_another_process_closes(self):
        """Reproduces the moment at which LMDB 0.9.26 and later have destroyed their mutexes but still hold the file."""
        self.ok("stream", "create", "s")
        with open(f"{self.deployment}/meta/lock.mdb", "r+b", buffering=0) as lock:
            fcntl.lockf(lock, fcntl.LOCK_SH, 1)
            lock.seek(8 + 16)  # the kind of the readers' mutex, which glibc sets to -1 when it is destroyed
            lock.write(struct.pack("i", -1))
            self.assertIn("lock file is unusable", self.refused(1, "stream", "list"))
            reader = self.start("stream", "list")
            with self.assertRaises(subprocess.TimeoutExpired):
                reader.wait(0.3)
        self.assertIn(b"default/s", reader.communicate(timeout=harness.TIMEOUT)[0])


if __name__ == "__main__":
    harness.BINARY = os.path.abspath(sys.argv.pop(1))
    unittest.main(verbosity=2)
