"""Durable, ordered logs in a folder or a bucket, with no server.

    with lakestream.open("data") as lake:
        events = lake.create_stream("events", exist_ok=True)
        events.append("hello", key="greeting")
        for record in events.read():
            print(record.offset, record.value)

Each operation that waits also has a form for asyncio, whose name ends in `_async`.
"""

import os
import sys

# With RTLD_GLOBAL, a pyarrow that is imported later would bind to this package's Arrow, and crash.
_flags = sys.getdlopenflags()
sys.setdlopenflags(_flags & ~os.RTLD_GLOBAL)
try:
    from . import _native
finally:
    sys.setdlopenflags(_flags)

from ._catalog import Catalog, open, open_async
from ._cursor import Cursor
from ._errors import (
    AlreadyExistsError,
    CancelledError,
    CorruptError,
    DeadlineExceededError,
    Error,
    FencedError,
    ForkError,
    IndeterminateError,
    InternalError,
    InvalidArgumentError,
    NotFoundError,
    PartialAppendError,
    PermissionDeniedError,
    PreconditionFailedError,
    ResourceExhaustedError,
    UnavailableError,
    UnimplementedError,
)
from ._read import ArrowRange, Reader
from ._stream import Log, Stream
from ._types import NewRecord, Position, Record, Span

__version__: str = _native.version
__all__ = [
    "AlreadyExistsError",
    "ArrowRange",
    "CancelledError",
    "Catalog",
    "CorruptError",
    "Cursor",
    "DeadlineExceededError",
    "Error",
    "FencedError",
    "ForkError",
    "IndeterminateError",
    "InternalError",
    "InvalidArgumentError",
    "Log",
    "NewRecord",
    "NotFoundError",
    "PartialAppendError",
    "PermissionDeniedError",
    "Position",
    "PreconditionFailedError",
    "Reader",
    "Record",
    "ResourceExhaustedError",
    "Span",
    "Stream",
    "UnavailableError",
    "UnimplementedError",
    "open",
    "open_async",
]

# Tracebacks, help() and pickles then use the public names.
for _name in __all__:
    globals()[_name].__module__ = __name__
