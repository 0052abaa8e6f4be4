"""name_server.py ZONE: answers DNS queries from a JSON file that maps names to IPv4 addresses, and may change."""

import json
import socket
import struct
import sys
from pathlib import Path

HEADER_SIZE, TYPE_A, TTL_SECONDS = 12, 1, 5
RESPONSE, NO_SUCH_NAME, POINTER_TO_QUESTION = 0x8180, 3, 0xC00C


def respond(query, zone):
    labels, at = [], HEADER_SIZE
    while size := query[at]:
        labels.append(query[at + 1 : at + 1 + size].decode().lower())
        at += 1 + size
    (kind,) = struct.unpack_from(">H", query, at + 1)
    address, answer = zone.get(".".join(labels)), b""
    if address and kind == TYPE_A:
        answer = struct.pack(">3HIH", POINTER_TO_QUESTION, TYPE_A, 1, TTL_SECONDS, 4) + socket.inet_aton(address)
    header = struct.pack(">5H", RESPONSE | (0 if address else NO_SUCH_NAME), 1, bool(answer), 0, 0)
    return query[:2] + header + query[HEADER_SIZE : at + 5] + answer


def main():
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("0.0.0.0", 53))
    while True:
        query, peer = server.recvfrom(512)
        server.sendto(respond(query, json.loads(Path(sys.argv[1]).read_text())), peer)


if __name__ == "__main__":
    main()
