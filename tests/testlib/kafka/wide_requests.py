"""Request bodies with very many elements, which the general encoder would take too long to build."""

import struct

from testlib.kafka import wire


def varint(number):
    out = bytearray()
    while number > 127:
        out.append(number & 127 | 128)
        number >>= 7
    return bytes([*out, number])


def text(value):
    return varint(len(value) + 1) + value


def array(items):
    return varint(len(items) + 1) + b"".join(items)


def bodies(count, prefix=b"team."):
    """Maps each API to a version and a function that builds a body with `count` names or partitions."""

    def names(tail=b"", head=b""):
        return array([head + text(b"%s%06x" % (prefix, i)) + tail for i in range(count)])

    def topic(partition):
        return array([text(prefix + b"t") + array([partition(i) for i in range(count)]) + b"\0"])

    def numbered(layout, *values):
        return topic(lambda i: struct.pack(">i" + layout, i, *values))

    def shared():
        return array([b"\7" * 16 + array([struct.pack(">ibb", i, 1, 0) for i in range(count)]) + b"\0"])

    session = text(prefix + b"g") + text(b"m")
    timeout, batch = struct.pack(">i", 60_000), text(wire.batch([b"x"]))
    fetch = struct.pack(">iiiibii", -1, 0, 0, 1 << 20, 0, 0, -1)
    commit = text(prefix + b"g") + b"\xff\xff\xff\xff\1\0"
    return {
        "Produce": (9, lambda: b"\0\xff\xff" + timeout + topic(lambda _: bytes(4) + batch + b"\0") + b"\0"),
        "Fetch": (12, lambda: fetch + numbered("iqiqib", -1, 0, -1, -1, 1000, 0) + b"\1\1\0"),
        "ListOffsets": (7, lambda: b"\xff\xff\xff\xff\0" + numbered("iqb", -1, 0, 0) + b"\0"),
        "DeleteRecords": (2, lambda: topic(lambda _: struct.pack(">iqb", 0, 1, 0)) + timeout + b"\0"),
        "DescribeProducers": (0, lambda: topic(lambda _: bytes(4)) + b"\0"),
        "ElectLeaders": (2, lambda: b"\0" + numbered("") + timeout + b"\0"),
        "OffsetCommit": (8, lambda: commit + numbered("qibb", 1, -1, 1, 0) + b"\0"),
        "OffsetFetch": (8, lambda: names(b"\0\0") + b"\0\0"),
        "FindCoordinator": (4, lambda: b"\0" + names() + b"\0"),
        "DescribeGroups": (5, lambda: names() + b"\0\0"),
        "ConsumerGroupDescribe": (0, lambda: names() + b"\0\0"),
        "ShareGroupDescribe": (1, lambda: names() + b"\0\0"),
        "DescribeShareGroupOffsets": (0, lambda: names(b"\0\0") + b"\0"),
        "AlterShareGroupOffsets": (0, lambda: text(prefix + b"g") + numbered("qb", 0, 0) + b"\0"),
        "DeleteShareGroupOffsets": (0, lambda: text(prefix + b"g") + names(b"\0") + b"\0"),
        "ShareFetch": (1, lambda: session + struct.pack(">6i", 0, 0, 0, 1 << 20, 500, 500) + shared() + b"\1\0"),
        "ShareAcknowledge": (1, lambda: session + struct.pack(">i", 1) + shared() + b"\0"),
        "DeleteGroups": (2, lambda: names() + b"\0"),
        "Metadata": (9, lambda: names(b"\0") + b"\0\0\1\0"),
        "DescribeTopicPartitions": (0, lambda: names(b"\0") + timeout + b"\xff\0"),
        "DescribeConfigs": (4, lambda: names(b"\0\0", b"\2") + b"\0\0\0"),
        "AlterConfigs": (2, lambda: names(b"\1\0", b"\2") + b"\0\0"),
        "CreateTopics": (7, lambda: names(b"\0\0\0\1\0\1\1\1\0") + timeout + b"\1\0"),
        "DeleteTopics": (5, lambda: names() + timeout + b"\0"),
    }
