"""A byte that changes on its way is never acknowledged, returned or called damage, whatever the server verifies.

Usage: integrity_test.py LAKESTREAM CLASS
"""

import json
import random
import time
from xml.etree import ElementTree

from testlib import harness
from testlib.cases.proxied_case import LARGE, ProxiedTestCase, main
from testlib.servers.s3_server import Seaweedfs

SMALL = b"0123456789" * 10


class IntegrityTestCase(ProxiedTestCase):
    checksum_check = ("", "")  # what doctor reports: the status, and words of the detail or remedy

    def flip(self, action, contains, count=1):
        method = "GET" if action == "corrupt" else "PUT"
        self.proxy.add_fault(action, method=method, contains=contains, count=count, offset=-20)

    def expect_flips(self):
        self.assertGreater(self.proxy.stats()["faults"], 0)
        self.proxy.reset()

    def rewrite(self, key, keep_metadata, change=lambda body: body):
        """Without its metadata, an object is as release 4a495f1 wrote it."""
        path = f"/{self.server.bucket}/{key}"
        stored = self.server.request("GET", path)
        headers = {k: v for k, v in stored.headers.items() if k.startswith("x-amz-meta-") and keep_metadata}
        if not keep_metadata and not self.ignored_headers and "x-amz-meta-lakestream-crc32c" in stored.headers:
            headers["x-amz-checksum-crc32c"] = stored.headers["x-amz-meta-lakestream-crc32c"]
        self.assertEqual(self.server.request("PUT", path, body=change(stored.body), headers=headers).status, 200)

    def test_a_changed_upload(self):
        for options in ("", "&checksums=false"):
            self.configure(options)
            self.flip("corrupt_request", "/wal/", count=2)
            self.append(SMALL)
            self.expect_flips()
        self.flip("corrupt_request", ".parquet")
        self.flip("corrupt_request", ".index")
        self.expect_compacted(SMALL * 2)

    def test_a_changed_part(self):
        for count, options in enumerate(("", "&checksums=false"), 1):
            self.configure(options)
            self.append(LARGE)
            self.flip("corrupt_request", "partNumber=1")
            self.ok("compact", "--now")
            self.expect_flips()
            self.expect_compacted(LARGE * count)

    def test_a_changed_download(self):
        self.append(SMALL)
        self.flip("corrupt", "/wal/")
        self.expect_stream(SMALL)
        self.expect_flips()
        self.proxy.add_fault("pass", contains="list-type", count=-1)
        self.flip("corrupt", "/wal/")
        self.expect_compacted(SMALL)

    def test_a_changed_range(self):
        lines = [b"%d" % random.Random(i).getrandbits(3000) for i in range(3000)]
        self.ok("stream", "create", "wide", "--partitions", "8", "--binding", "raw")
        self.ok("append", "wide", stdin=b"\n".join(lines) + b"\n")
        expected = self.ok("read", "wide", "--partition", "3")
        for released in (False, True) if self.ignored_headers or self.server_class is Seaweedfs else (False,):
            for key in self.objects("wal") if released else ():
                self.rewrite(key, keep_metadata=False)
            for skipped in range(3):
                self.proxy.reset()
                self.proxy.add_fault("pass", method="GET", with_header="range", count=skipped)
                self.proxy.add_fault("corrupt", method="GET", with_header="range", offset=70_000)
                self.assertTrue(self.ok("read", "wide", "--partition", "3") == expected, (released, skipped))
                self.assertTrue(skipped > 1 or self.proxy.stats()["faults"] == 1)

    def test_objects_of_the_previous_release(self):
        self.append(SMALL)
        self.ok("compact", "--now")
        self.append(SMALL)
        for key in self.objects("wal") + self.objects("compacted"):
            self.rewrite(key, keep_metadata=False)
        for key in self.objects("wal") + self.objects("compacted"):
            self.flip("corrupt", key)
        self.expect_stream(SMALL * 2)
        self.expect_flips()
        self.ok("fsck", "--deep")
        for key in self.objects("wal"):
            self.flip("corrupt", key)
        self.expect_compacted(SMALL * 2)

    def test_fsck_tells_a_bad_response_from_damage(self):
        self.append(LARGE)
        self.ok("compact", "--now")
        [key] = self.objects("wal")
        [file] = [name for name in self.objects("compacted") if name.endswith(".parquet")]
        for keep_metadata in (True, False):
            self.rewrite(key, keep_metadata)
            for skipped in range(3):
                for name in (key, file):
                    self.proxy.add_fault("pass", method="GET", contains=name, count=skipped)
                    self.proxy.add_fault("corrupt", method="GET", contains=name)
                self.ok("fsck", "--deep")
                self.expect_flips()
        self.append(bytes(3 << 20))
        [key] = set(self.objects("wal")) - {key}
        self.rewrite(key, True, lambda body: body[:-1] + b"!")
        result = self.command("fsck", "--deep", "--json")
        self.assertEqual(result.returncode, 5, result.stdout)
        findings = json.loads(result.stdout)["findings"]
        self.assertEqual(
            [(f["kind"], f["object"] in key) for f in findings if f["severity"] == "damage"], [("damaged_object", True)]
        )
        self.assertEqual(self.command("read", "s", "--format", "raw").returncode, 5)

    def test_an_export_continues_after_a_bad_response(self):
        self.ok("stream", "create", "lines")
        self.ok("append", "lines", stdin=b"a\nb\n")
        export = ("export", "lines", self.server.url(f"{self.prefix}/table", self.proxy.endpoint))
        self.ok(*export)
        [key] = self.objects("table")
        self.rewrite(key, keep_metadata=False)
        self.proxy.add_fault("corrupt", method="GET", contains=key)
        self.ok(*export)
        self.expect_flips()
        self.assertEqual(self.objects("table"), [key])

    def test_doctor(self):
        before = self.server.keys(self.prefix)
        checks = self.doctor()
        status, words = self.checksum_check
        self.assertEqual(checks["wal.checksums"]["status"], status)
        self.assertIn(words, json.dumps(checks["wal.checksums"]))
        self.assertEqual({checks[f"compacted.{name}"]["status"] for name in ("multipart", "abandoned_uploads")}, {"ok"})
        if words == "checksums=false":
            self.configure("&checksums=false")
            self.assertEqual(self.doctor()["wal.checksums"]["status"], "ok")
        self.assertEqual(self.server.keys(self.prefix), before)


class HonoredChecksums(IntegrityTestCase):
    checksum_check = ("ok", "CRC-32C")

    def test_no_request_or_md5_is_added(self):
        self.proxy.reset()
        self.append(LARGE)
        self.ok("compact", "--now")
        requests = [r for r in self.proxy.requests() if "list-type" not in r["target"] and "owner" not in r["target"]]
        # A WAL object and its read; a file of two parts; a companion.
        self.assertEqual(sorted(r["method"] for r in requests), ["GET", "POST", "POST", "PUT", "PUT", "PUT", "PUT"])
        self.assertFalse([r for r in requests if "content-md5" in r["headers"]])


class IgnoredCrc32c(IntegrityTestCase):
    ignored_headers = ("x-amz-checksum",)
    checksum_check = ("warning", "checksums=false")


class IgnoredChecksums(IntegrityTestCase):
    """The ETags of this MinIO are no MD5 either, so only reading back can confirm an upload."""

    ignored_headers = ("x-amz-checksum", "content-md5")
    checksum_check = ("warning", "read back")


class SeaweedfsDeep(IntegrityTestCase):
    server_class = Seaweedfs
    checksum_check = ("warning", "checksums=false")

    def test_gc_aborts_an_abandoned_upload(self):
        self.tables = '[times]\npublish_deadline = "400ms"\nindex_deadline = "200ms"\ngrace = "6s"\n'
        self.prefix += "-short-grace"
        self.folder += "/short-grace"
        self.configure()
        self.ok("stream", "create", "s")
        path = f"/{self.server.bucket}/{self.prefix}/compacted/abandoned.parquet"
        created = self.server.request("POST", path, query={"uploads": ""})
        upload = ElementTree.fromstring(created.body).findtext("{*}UploadId")
        self.server.request("PUT", path, query={"uploadId": upload, "partNumber": "1"}, body=SMALL)
        self.assertIn("from their parts", self.doctor()["compacted.abandoned_uploads"]["detail"])
        deadline = time.monotonic() + harness.TIMEOUT
        while upload.encode() in self.server.request("GET", f"/{self.server.bucket}", query={"uploads": ""}).body:
            self.assertLess(time.monotonic(), deadline)
            time.sleep(1)
            self.command("gc")


if __name__ == "__main__":
    main()
