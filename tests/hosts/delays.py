"""How long records took to arrive, and whether a client meanwhile waited at an address that had vanished.

A busy machine delays records too, so a delay alone proves nothing. But the kernel accepts or refuses a connection
however busy its processes are. An attempt that gets no response has therefore gone to an address that nobody has.
"""

import collections
import threading
import time
from pathlib import Path

from judge import events_of

# What a planned restart may cost on an idle machine.
DELAY_LIMIT = 10
# Java gives up its first attempt after 8 to 12 s, and librdkafka after 30 s.
UNANSWERED_LIMIT = 7
_SYN_SENT, _KAFKA_PORT = "02", ":2384"


class Attempts:
    """Watches the sockets of this network namespace that are connecting to a Kafka port."""

    def __init__(self):
        self._seen = {}
        threading.Thread(target=self._watch, daemon=True).start()

    def _watch(self):
        tables = [file for file in (Path("/proc/net/tcp"), Path("/proc/net/tcp6")) if file.exists()]
        while True:
            now = time.monotonic()
            for row in (line.split() for table in tables for line in table.read_text().splitlines()):
                if row[3] == _SYN_SENT and row[2].endswith(_KAFKA_PORT):
                    self._seen.setdefault((row[1], row[2], row[9]), [now, now])[1] = now
            time.sleep(0.5)

    def spans(self):
        """When each attempt was first and last seen."""
        return list(self._seen.values())


def _journeys(evidence):
    """(time sent, time first received, application) for each record and each application that received it."""
    sent = {event.value: event.time for event in evidence["events"] if event.kind == "sent"}
    for app in evidence["applications"]:
        received = {}
        for event in events_of(evidence, app):
            if event.kind == "read":
                received.setdefault((event.partition, event.value), event.time)
        yield from ((sent[value], at, app["name"]) for (_, value), at in received.items())


Step = collections.namedtuple("Step", "name planned delay reader unanswered stranded")


def steps(evidence):
    """`stranded` says that a late record was in flight during a long, unanswered attempt."""
    journeys = list(_journeys(evidence))
    for period in evidence["periods"]:
        during = [each for each in journeys if period["begin"] <= each[0] <= period["end"]]
        delay, reader = max(((end - begin, reader) for begin, end, reader in during), default=(0, "-"))
        attempts = [span for span in evidence["attempts"] if period["begin"] <= span[0] <= period["end"]]
        unanswered = max((last - first for first, last in attempts), default=0)
        overlaps = (min(last, end) - max(first, begin) for first, last in attempts for begin, end, _ in during)
        stranded = delay > DELAY_LIMIT and max(overlaps, default=0) > UNANSWERED_LIMIT
        yield Step(period["fault"], period["planned"], delay, reader, unanswered, stranded)


def report(evidence, idle):
    """Prints a row for each step, and returns what is wrong."""
    wrong = []
    print("| Step | Longest delay, s | Received by | Longest unanswered connection attempt, s |\n" + "| --- " * 4 + "|")
    for step in steps(evidence):
        print(f"| {step.name} | {step.delay:.1f} | {step.reader} | {step.unanswered:.0f} |")
        if step.planned and step.stranded:
            wrong.append(f"{step.name}: a record took {step.delay:.0f} s, while a client dialed a vanished address")
        elif step.planned and idle and step.delay > DELAY_LIMIT:
            wrong.append(f"{step.name}: a record took {step.delay:.0f} s")
    return wrong
