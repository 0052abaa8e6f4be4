"""`PREFIX` runs a command under a seccomp filter that fails socket(AF_INET6, ...) as a kernel without IPv6 does."""

import sys

_FILTER = """
import ctypes, errno, os, platform, socket, struct, sys
LOAD, UNLESS, RETURN = 0x20, 0x15, 0x06
call = {"x86_64": 41, "aarch64": 198}[platform.machine()]
steps = [(LOAD, 0, 0, 0), (UNLESS, 0, 3, call), (LOAD, 0, 0, 16), (UNLESS, 0, 1, socket.AF_INET6),
         (RETURN, 0, 0, 0x50000 | errno.EAFNOSUPPORT), (RETURN, 0, 0, 0x7FFF0000)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
prctl = ctypes.CDLL(None).prctl
assert prctl(38, 1, 0, 0, 0) == prctl(22, 2, struct.pack("HP", len(steps), ctypes.addressof(code)), 0, 0) == 0
os.execvp(sys.argv[1], sys.argv[1:])
"""
PREFIX = [sys.executable, "-c", _FILTER]
