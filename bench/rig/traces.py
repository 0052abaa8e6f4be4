"""What producers were told and what consumers got, and the check that the two agree."""

from collections.abc import Iterable
from typing import NamedTuple


class Row(NamedTuple):
    """A record that was acknowledged or received. Times are seconds of the machine's monotonic clock."""

    topic: str
    partition: int
    offset: int
    identity: int  # the value's first eight bytes, which are random
    checksum: int  # of the key and the value
    timestamp: int
    size: int
    due: float  # when it should have been sent, so that a blocked producer hides no delay
    done: float

    @staticmethod
    def parse(line: str) -> "Row":
        topic, *numbers, due, done = line.split()
        return Row._make([topic, *map(int, numbers), int(due) / 1e9, int(done) / 1e9])

    @property
    def milliseconds(self) -> float:
        return (self.done - self.due) * 1000


def mib(rows: Iterable[Row]) -> float:
    return sum(row.size for row in rows) / 2**20


def verify(sent: list[Row], received: list[Row], complete: bool = True, repeatable: Iterable[Row] = ()) -> None:
    """Fails unless a consumer got the acknowledged records unchanged, at their offsets and in order.

    Unless `complete`, it may have stopped early in each partition. The records of a producer without idempotence are
    `repeatable`: a retry can store them again.
    """
    unread = {row[:3]: row for row in sent}
    if len(unread) != len(sent):
        raise RuntimeError("two records were acknowledged with the same offset")
    copies = {(row.identity, row.checksum) for row in repeatable}
    last: dict[tuple[str, int], int] = {}
    for row in received:
        if row.offset <= last.get(row[:2], -1):
            raise RuntimeError(f"a record arrived twice or out of order: {row}")
        last[row[:2]] = row.offset
        expected = unread.pop(row[:3], None)
        if not (row[:7] == expected[:7] if expected else (row.identity, row.checksum) in copies):
            raise RuntimeError(f"expected {expected}, got {row}")
    seen = {row.identity for row in received}
    for row in unread.values():
        if row.offset < last.get(row[:2], -1) or (complete and row.identity not in seen):
            raise RuntimeError(f"a record was skipped: {row}")
