"""The steps of an append."""

import contextlib
import sys
import threading
import time
from collections.abc import Generator, Iterable, Mapping

from . import _native
from ._errors import InvalidArgumentError, PartialAppendError
from ._steps import Steps, locked, warn
from ._types import Compression, NewRecord, Record, Span

_CODECS = ("none", "gzip", "snappy", "lz4", "zstd")  # in Kafka's numbering
_RECORDS_PER_CHUNK = 256
_MAX_HELD_LENGTH = 65_536
_LINGER_SECONDS = 0.05
_MAX_LINGERS = 20


def _can_be_held(item: object) -> bool:
    """Whether it is small and cannot change. An iterator may reuse any other object for its next record."""
    if isinstance(item, (bytes, str)):
        return len(item) <= _MAX_HELD_LENGTH
    if isinstance(item, (NewRecord, Record)):
        return item.headers == () and _can_be_held(item.value) and _can_be_held(item.key)
    return item is None


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


class _Source:
    """Cuts an iterator into chunks. While it keeps the caller's thread waiting, another writes what has accumulated.

    The iterator stays on the caller's thread, to which a database cursor, for example, may be bound.
    """

    def __init__(self, call: _native.Append, records: Iterable[object]) -> None:
        self._call = call
        self._records = iter(records)
        self._held: list[object] = []
        self._limit = _RECORDS_PER_CHUNK
        self._taken = 0  # records that have left `_held`
        self._waiting = False  # only then may the other thread use the call
        self._failure: Exception | None = None
        self._lock = threading.RLock()
        self._done = threading.Event()

    def chunks(self) -> Generator[tuple[object, ...], None, None]:
        if not sys.is_finalizing():  # starting a thread would wait for ever
            with contextlib.suppress(RuntimeError):  # Python 3.12 starts none for an exit handler
                threading.Thread(target=self._linger, name="lakestream-linger", daemon=True).start()
        held, more = self._held, True
        try:
            while more:
                self._waiting = True
                for record in self._records:
                    held.append(record)
                    if len(held) >= self._limit or not _can_be_held(record):
                        break
                else:
                    more = False
                locked(self._lock, self._stop_waiting)
                if self._failure:
                    raise self._failure
                yield self._take()
        finally:
            self._done.set()
            locked(self._lock, self._stop_waiting)

    def _stop_waiting(self) -> None:
        self._waiting = False

    def _take(self) -> tuple[object, ...]:
        chunk = tuple(self._held)
        del self._held[: len(chunk)]
        self._taken += len(chunk)
        return chunk

    def _linger(self) -> None:
        seen = written = ticks = 0
        while not self._done.wait(_LINGER_SECONDS):
            with self._lock:  # no signal handler runs on this thread
                before, seen = seen, self._taken + len(self._held)
                ticks = ticks + 1 if before > written else 0
                if not self._waiting:
                    continue
                try:
                    # A fast source fills its batches, which matters with many partitions.
                    if ticks >= (1 if seen - before < _RECORDS_PER_CHUNK else _MAX_LINGERS):
                        chunk, index = self._take(), 0
                        while index < len(chunk):
                            index = self._call.add(chunk, index, _now_ms())
                        self._call.seal()
                        written = self._taken
                    self._call.submit()
                except Exception as error:
                    self._failure, self._limit = error, 0
                    return


def _add(call: _native.Append, chunks: Iterable[tuple[object, ...]]) -> Steps[None]:
    last_ms = None
    for chunk in chunks:
        index = 0
        while index < len(chunk):
            now_ms = _now_ms()
            if last_ms not in (None, now_ms):
                yield 0.0  # lets other tasks run
                now_ms = _now_ms()
            last_ms = now_ms
            index = call.add(chunk, index, now_ms)
            warn(call.warning())
            while blocker := call.submit():
                yield blocker


def _submit(call: _native.Append, records: Iterable[object]) -> Steps[None]:
    if isinstance(records, list | tuple):
        chunk = tuple(records)
        call.validate(chunk)
        yield from _add(call, [chunk])
    else:
        with contextlib.closing(_Source(call, records).chunks()) as chunks:
            yield from _add(call, chunks)
        warn(call.warning())
    call.seal()
    yield from iter(call.submit, None)


def append(
    stream: _native.Stream, records: Iterable[object], partition: int | None, compression: Compression
) -> Steps[list[Span]]:
    if isinstance(records, (str, bytes, bytearray, memoryview, Mapping, NewRecord, Record)):
        raise TypeError(f"expected a list or an iterator of records, not {type(records).__name__}")
    if compression not in _CODECS:
        raise InvalidArgumentError(f"compression must be one of {', '.join(_CODECS)}, got {compression!r}")
    call = _native.Append(stream, partition, _CODECS.index(compression))
    try:
        try:
            yield from _submit(call, records)
        except Exception:
            # Whether anything was stored decides which error it is.
            yield from iter(call.unfinished, None)
            call.check()
            raise
        yield from iter(call.unfinished, None)
        call.check()
    except Exception as error:
        stored = [Span(*span) for span in call.stored()]
        if not stored:
            raise
        count = sum(span.end - span.start for span in stored)
        partial = PartialAppendError(f"{count} records were stored before the append failed: {error}")
        partial.stored = stored
        raise partial from error
    except BaseException:
        call.cancel()
        raise
    return [Span(*span) for span in call.stored()]
