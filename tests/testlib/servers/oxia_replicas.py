"""Reads, compares and alters Oxia 0.15's replicas, and forces elections."""

import contextlib
import io
import json
import re
import shutil
import struct
import subprocess

from testlib.servers.oxia_server import COORDINATOR

_HEADER = struct.Struct(">III")  # the size, the previous checksum and this one
# The term and the offset, each absent if it is 0, and the rest.
_ENTRY = re.compile(rb"((?:\x08[\x80-\xff]*[\x00-\x7f])?(?:\x10[\x80-\xff]*[\x00-\x7f])?)(.*)", re.DOTALL)


def replica_folders(oxia, node, shard=0):
    """The database and the log."""
    return [oxia.directory / f"node-{node}/{part}/default/shard-{shard}" for part in ("db", "wal")]


def _read_segment(path):
    with path.open("rb") as file:
        while len(header := file.read(_HEADER.size)) == _HEADER.size and (size := _HEADER.unpack(header)[0]):
            yield file.read(size)


def read_log(oxia, node, shard=0):
    """Maps offsets to entries."""
    segments = replica_folders(oxia, node, shard)[1].glob("*.txnx")
    return {at: entry for path in segments for at, entry in enumerate(_read_segment(path), int(path.stem))}


def diverged_offsets(oxia, shard=0):
    """Where two logs differ although they agree later. A different tail is harmless, since Oxia truncates it."""
    logs = [read_log(oxia, node, shard) for node in range(len(oxia.addresses))]
    found = set()
    for i, one in enumerate(logs):
        for other in logs[:i]:
            shared = one.keys() & other.keys()
            last_equal = max((at for at in shared if one[at] == other[at]), default=-1)
            found |= {at for at in shared if at < last_equal and one[at] != other[at]}
    return sorted(found)


def _checksum(previous, data):
    crc = previous ^ 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    crc ^= 0xFFFFFFFF
    return ((crc >> 15 | crc << 17) + 0xA282EAD8) & 0xFFFFFFFF


def repeat_put(oxia, node, key, shard=0):
    """Gives a killed server the log that a bad election leaves: a put in place of an empty write.

    That is the key's last put but one. The server builds its database from that log when it starts.
    """
    database, log = replica_folders(oxia, node, shard)
    (segment,) = log.glob("*.txnx")
    entries = list(_read_segment(segment))
    put = [i for i, entry in enumerate(entries) if b"\x0a%c%s" % (len(key), key.encode()) in entry][-2]
    empty = max(i for i in range(put) if len(entries[i]) < 30)
    entries[empty] = _ENTRY.fullmatch(entries[empty])[1] + _ENTRY.fullmatch(entries[put])[2]
    crc = 0
    with segment.open("r+b") as file:
        for entry in entries:
            file.write(_HEADER.pack(len(entry), crc, crc := _checksum(crc, entry)) + entry)
    shutil.rmtree(database)


def force_election(cluster):
    """Restarts the coordinator in the middle of an election of every shard. Returns the new leader of shard 0."""
    cluster.wait_for_leader()
    cluster.kill(COORDINATOR)
    path = cluster.directory / "coordinator/cluster-status.json"
    status = json.loads(path.read_text())
    for shard in status["clusterStatus"]["namespaces"]["default"]["shards"].values():
        shard |= {"status": "Election", "leader": None}
    path.write_text(json.dumps(status))
    cluster.restart(COORDINATOR)
    return [cluster.wait_for_leader(shard) for shard in range(cluster.shards)][0]


def field(number, data):
    """A protobuf field of fewer than 128 bytes."""
    return bytes([number << 3 | 2, len(data)]) + data


def call(oxia, node, method, request, shard=0):
    """Calls a server without this project's client, and returns its messages, concatenated."""
    request = bytes([8, shard]) + request
    command = ["curl", "-sS", "--noproxy", "*", "--http2-prior-knowledge", "-D", "/dev/stderr", "--data-binary", "@-"]
    command += ["-H", "content-type: application/grpc", "-H", "te: trailers"]
    command.append(f"http://{oxia.addresses[node]}/io.oxia.proto.v1.OxiaClient/{method}")
    frame = struct.pack(">BI", 0, len(request)) + request
    done = subprocess.run(command, input=frame, capture_output=True, timeout=60, check=False)
    if b"grpc-status: 0" not in done.stderr:
        raise RuntimeError(f"{method} failed on node {node}: {done.stderr}")
    frames, messages = io.BytesIO(done.stdout), b""
    while header := frames.read(5):
        messages += frames.read(int.from_bytes(header[1:], "big"))
    return messages


def read_databases(cluster):
    """For each shard, maps nodes to their records without a slash, such as the index. Nothing may be writing.

    Equal logs are not enough, since a leader can skip an entry of its own. Only a leader answers, so this holds
    elections. A server that wins none is left out.
    """
    found = [{} for _ in range(cluster.shards)]
    for _ in range(60):
        force_election(cluster)
        for shard, replicas in enumerate(found):
            node = cluster.wait_for_leader(shard)
            with contextlib.suppress(RuntimeError):  # the coordinator may be moving the leader
                call(cluster, node, "Write", b"", shard)
                replicas[node] = call(cluster, node, "RangeScan", field(2, b"0") + field(3, b"~"), shard)
        if all(len(replicas) == cluster.replicas for replicas in found):
            break
    return found
