"""append with input that is not plain lines of text."""

import gzip
import json
import os
import pathlib
import sys
import unittest

from testlib import harness

ROWS = "".join(f'{n},"Köln\n😀"\n' for n in range(30_000))


class EncodedInput(harness.TestCase):
    def append(self, stream, content, *options):
        """Returns the result, and what the stream has then."""
        self.ok("stream", "create", stream)
        file = pathlib.Path(self.folder, "input")
        file.write_bytes(content)
        return self.command("append", stream, file, *options), self.ok("read", stream)

    def test_csv_in_gzip_and_utf_16(self):
        big_endian = ("\ufeff" + ROWS).encode("utf-16-be")
        contents = [gzip.compress(ROWS.encode()), ROWS.encode("utf-16"), gzip.compress(big_endian)]
        for number, content in enumerate(contents):
            result, stored = self.append(f"s{number}", content, "--format", "csv", "--json")
            self.assertEqual((result.returncode, stored), (0, ROWS.encode()), result.stderr)
            self.assertNotIn(b"fragments", result.stderr)

    def test_incomplete_gzip_fails_after_whole_rows(self):
        result, stored = self.append("s", gzip.compress(ROWS.encode())[:-2000], "--format", "csv")
        self.assertIn(b"damaged or incomplete gzip", result.stderr)
        self.assertEqual(result.returncode, 3)
        self.assertTrue(stored.endswith('😀"\n'.encode()) and ROWS.encode().startswith(stored))

    def test_other_input_is_stored_with_a_warning_that_has_the_remedy(self):
        inputs = {"zcat": gzip.compress(b"a\n"), "iconv": "a\n".encode("utf-16"), "--raw": b"\0\1\n\2"}
        inputs["jq -c '.[]'"] = json.dumps([{"a": 1}], indent=1).encode()
        for number, (remedy, content) in enumerate(inputs.items()):
            result, stored = self.append(f"s{number}", content + b"\n")
            self.assertEqual((result.returncode, stored), (0, content + b"\n"))
            self.assertIn(remedy.encode(), result.stderr.splitlines()[0])
        self.assertIn(b"zcat", self.append("keyed", inputs["zcat"], "--key-separator", ":")[0].stderr)
        self.assertNotIn(b"fragments", self.append("whole", inputs["zcat"], "--raw")[0].stderr)


if __name__ == "__main__":
    harness.BINARY = os.path.abspath(sys.argv.pop(1))
    unittest.main(verbosity=2)
