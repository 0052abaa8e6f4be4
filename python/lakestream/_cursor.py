"""Durable cursors."""

import collections
from collections.abc import Iterable, Mapping
from typing import SupportsIndex

from . import _native
from ._errors import Error, IndeterminateError, InvalidArgumentError
from ._read import Reader, check_offset, new_scan
from ._steps import Steps, asynchronous, blocking, locked, result_of
from ._types import Position, Record, Span


class Cursor(Reader):
    """A reader of one log that remembers which records were acknowledged. Obtain it from `Log.cursor`.

    It returns the records that are not acknowledged, and skips trimmed ones. An acknowledgement is durable when its
    call returns. Once the cursor is opened again, in any process, this holder's acknowledgements raise FencedError.
    """

    def __init__(self, stream: _native.Stream, partition: int, cursor: _native.Cursor, follow: bool) -> None:
        self._stream = stream
        self._partition = partition
        self._cursor = cursor
        self._expected = cursor.position
        self._taken: collections.deque[Record] = collections.deque()  # not yet filtered
        # Offsets without a record (aborted, superseded or trimmed) would hold the position back for ever, so they are
        # acknowledged with the next record. This maps that record's offset to the first of them, in rising order.
        self._gaps: collections.OrderedDict[int, int] = collections.OrderedDict()
        super().__init__(self._scan_from(self._expected), follow)

    def _scan_from(self, offset: int) -> _native.Scan:
        return new_scan(self._stream, [Span(self._partition, offset, offset)], open_ended=True, skip_trimmed=True)

    def _take(self, scan: _native.Scan) -> None:
        if not self._taken:
            scan.take(self._taken)
        position, has_gaps = self._cursor.position, self._cursor.has_gaps
        while self._gaps and next(iter(self._gaps)) < position:
            self._gaps.popitem(last=False)
        while self._taken:
            # It is removed last: if Ctrl-C dropped it, it would count as an offset without a record.
            record = self._taken[0]
            if record.offset >= position and not (has_gaps and self._cursor.is_acknowledged(record.offset)):
                if self._expected < record.offset:
                    self._gaps[record.offset] = self._expected
                self._records.append(record)
                self._expected = record.offset + 1
            self._taken.popleft()

    def _offset_of(self, record: Record | SupportsIndex) -> int:
        if not isinstance(record, Record):
            return check_offset(record)
        if record.partition != self._partition:
            raise InvalidArgumentError(f"the record is of partition {record.partition}, not {self._partition}")
        return check_offset(record.offset)

    @property
    def position(self) -> int:
        """The lowest offset that is not acknowledged."""
        return self._cursor.position

    @blocking
    def commit(self, record: Record | SupportsIndex) -> Steps[None]:
        """Acknowledges a record, or an offset, and everything before it."""
        yield from result_of(self._cursor.commit(self._offset_of(record)))

    commit_async = asynchronous(commit)

    @blocking
    def ack(self, records: Record | SupportsIndex | Iterable[Record | SupportsIndex]) -> Steps[None]:
        """Acknowledges only these records or offsets, in any order."""
        if isinstance(records, bytes | bytearray | memoryview | Mapping | Position | Span):  # their items are integers
            raise TypeError(f"expected records or offsets, not {type(records).__name__}")
        several = records if isinstance(records, Iterable) and not isinstance(records, Record) else [records]
        offsets = [self._offset_of(each) for each in several]
        started = [self._cursor.acknowledge(self._gaps.get(offset, offset), offset + 1) for offset in offsets]
        failures: list[Error] = []
        for pending in started:
            try:
                yield from result_of(pending)
            except Error as error:
                failures.append(error)
        if len(failures) == len(started) > 0 and not any(isinstance(each, IndeterminateError) for each in failures):
            raise failures[0]
        if failures:
            raise IndeterminateError(f"some records may have been acknowledged: {failures[0]}") from failures[0]

    ack_async = asynchronous(ack)

    @blocking
    def reset(self, offset: int) -> Steps[None]:
        """Continues at `offset`. Everything before it then counts as acknowledged, and nothing from it on."""
        offset = check_offset(offset)
        yield from result_of(self._cursor.reset(offset))
        locked(self._lock, lambda: self._restart_at(offset))

    reset_async = asynchronous(reset)

    def _restart_at(self, offset: int) -> None:
        self._open_scan()
        self._records.clear()
        self._taken.clear()
        self._gaps.clear()
        self._expected = offset
        self._scan = self._scan_from(offset)

    def _close(self) -> Steps[None]:
        yield from super()._close()
        yield from result_of(self._cursor.close())
