"""A bucket in memory, with S3's delays. It checks no signatures or checksums, so it leaves the CPU to the gateways."""

import asyncio
import email.utils
import itertools
import re
import time
import urllib.parse
from typing import NamedTuple
from xml.sax.saxutils import escape, unescape

from rig import helper
from testlib.servers.s3_proxy import Latency

# By S3's two prices: a HEAD counts as a GET, a POST or a listing counts as a PUT, and deletions are free.
COUNTERS = ("GETs", "PUTs", "MiB from the bucket", "MiB to the bucket")
CHECKSUM = "x-amz-checksum-crc32c"
Fields = dict[str, str]
Response = tuple[int, Fields, bytes | memoryview]


class Stored(NamedTuple):
    data: bytes
    headers: Fields
    modified: str


state = dict.fromkeys(COUNTERS, 0.0) | {"delay_factor": 1}
objects: dict[str, Stored] = {}
uploads: dict[str, tuple[Fields, dict[int, bytes]]] = {}
serials, reads, writes = itertools.count(), itertools.count(1), itertools.count(1)


def xml(name: str, *children: str, **leaves: object) -> str:
    content = "".join(f"<{leaf}>{escape(str(value))}</{leaf}>" for leaf, value in leaves.items())
    return f"<{name}>{content}{''.join(children)}</{name}>"


def error(status: int, code: str) -> Response:
    return status, {}, xml("Error", Code=code).encode()


def store(key: str, data: bytes, headers: Fields) -> Fields:
    kept = {name: value for name, value in headers.items() if name.startswith(("x-amz-meta-", CHECKSUM))}
    kept |= {"etag": f'"{next(serials)}"', "last-modified": email.utils.formatdate(usegmt=True)}
    objects[key] = Stored(data, kept, time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime()))
    return kept


def on_bucket(query: Fields, body: bytes) -> Response:
    if "delete" in query:
        for key in re.findall("<Key>(.*?)</Key>", body.decode()):
            objects.pop(unescape(key), None)
        return 200, {}, xml("DeleteResult").encode()
    if "uploads" in query:
        return 200, {}, xml("ListMultipartUploadsResult", IsTruncated="false").encode()
    if "list-type" not in query:
        return error(501, "NotImplemented")
    after, limit = query.get("continuation-token", query.get("start-after", "")), int(query.get("max-keys", 1000))
    keys = sorted(key for key in objects if key > after and key.startswith(query.get("prefix", "")))
    page = [xml("Contents", Key=k, Size=len(objects[k].data), LastModified=objects[k].modified) for k in keys[:limit]]
    more = {"NextContinuationToken": keys[limit - 1]} if len(keys) > limit else {}
    return 200, {}, xml("ListBucketResult", *page, IsTruncated=str(bool(more)).lower(), **more).encode()


def write(method: str, key: str, query: Fields, headers: Fields, body: bytes) -> Response:
    if "uploads" in query:
        uploads[upload := str(next(serials))] = headers, {}
        return 200, {}, xml("InitiateMultipartUploadResult", UploadId=upload).encode()
    if (upload := query.get("uploadId", "")) and upload not in uploads:
        return error(404, "NoSuchUpload")
    if "partNumber" in query:
        uploads[upload][1][int(query["partNumber"])] = body
        return 200, {"etag": '"part"', CHECKSUM: headers.get(CHECKSUM, "")}, b""
    if method == "DELETE":
        if not uploads.pop(upload, None):
            objects.pop(key, None)
        return 204, {}, b""
    if "if-none-match" in headers and key in objects:
        return error(412, "PreconditionFailed")
    if not upload:
        return 200, store(key, body, headers), b""
    first, parts = uploads.pop(upload)
    kept = store(key, b"".join(parts[number] for number in sorted(parts)), first | headers)
    return 200, {}, xml("CompleteMultipartUploadResult", ETag=kept["etag"]).encode()


def read(key: str, headers: Fields) -> Response:
    if key not in objects:
        return error(404, "NoSuchKey")
    data, kept, _ = objects[key]
    if "range" not in headers:
        return 200, kept, data
    low, high = headers["range"].removeprefix("bytes=").split("-")
    begin = int(low) if low else max(0, len(data) - int(high))
    end = min(len(data), int(high) + 1) if low and high else len(data)
    if begin >= len(data):
        return error(416, "InvalidRange")
    kept = {name: value for name, value in kept.items() if name != CHECKSUM}
    return 206, kept | {"content-range": f"bytes {begin}-{end - 1}/{len(data)}"}, memoryview(data)[begin:end]


async def delay(milliseconds: float, number: int, size: int) -> None:
    seconds = milliseconds / 1000 * (1 if number % Latency.slow_every else Latency.slow_factor)
    await asyncio.sleep(state["delay_factor"] * (seconds + size / 2**20 / Latency.mib_per_second))


def count(kind: str, key: str) -> None:
    """Also counts the request for its folder, as in "GETs in d/wal"."""
    for name in (kind, f"{kind} in {'/'.join(key.split('/')[:2])}"):
        state[name] = state.get(name, 0) + 1


async def respond(method: str, target: str, headers: Fields, body: bytes) -> Response:
    path, _, parameters = target.partition("?")
    key, query = urllib.parse.unquote(path[1:].partition("/")[2]), dict(urllib.parse.parse_qsl(parameters, True))
    if method in ("GET", "HEAD"):
        response = read(key, headers) if key else on_bucket(query, body)
        size = len(response[2]) if method == "GET" else 0
        count("GETs" if key else "PUTs", key)
        state["MiB from the bucket"] += size / 2**20
        await delay(Latency.get_ms, next(reads), size)
        return response
    if method != "DELETE" and "delete" not in query:
        count("PUTs", key)
    state["MiB to the bucket"] += len(body) / 2**20
    await delay(Latency.put_ms, next(writes), len(body))
    return write(method, key, query, headers, body) if key else on_bucket(query, body)


async def connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        while True:
            first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().split("\r\n")[:-2]
            method, target, _ = first.split()
            headers = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}
            if "expect" in headers:
                writer.write(b"HTTP/1.1 100 Continue\r\n\r\n")
            body = await reader.readexactly(int(headers.get("content-length", 0)))
            status, fields, content = await respond(method, target, headers, body)
            head = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
            writer.write(f"HTTP/1.1 {status} -\r\ncontent-length: {len(content)}\r\n{head}\r\n".encode())
            if method != "HEAD" and not writer.is_closing():
                writer.write(content)
            await writer.drain()
    except (asyncio.IncompleteReadError, OSError):
        pass
    finally:
        writer.close()


async def main() -> None:
    await helper.serve(await asyncio.start_server(connection, "127.0.0.1", 0, backlog=1024, limit=4 << 20), state)


if __name__ == "__main__":
    asyncio.run(main())
