"""Compares what each application was told with what is stored, and with what the faults allow.

The evidence has "applications", their "events" in order of time, "logs" with the committed records of each topic, and
"periods" with the times of each fault. "logs" is None if the run did not finish.
"""

import collections
import itertools

PROGRESS = {"produce": "acked", "transact": "committed", "consume": "read", "subscribe": "read"}
# The clients' default of transaction.timeout.ms. A client may give a transaction up slightly before that.
TRANSACTION_TIMEOUT, TIMEOUT_MARGIN = 60, 2


class Event(collections.namedtuple("Event", "time client kind partition offset value")):
    def __str__(self):
        return " ".join(map(str, self))[:240]


def lanes(app):
    """What makes progress separately: each partition, or each transactional producer."""
    return app["clients"] if app["role"] == "transact" else range(app["partitions"])


def events_of(evidence, app):
    return [event for event in evidence["events"] if event.client in app["clients"]]


def _of_kind(events, *kinds):
    return [event for event in events if event.kind in kinds]


def _repeats(events):
    seen = set()
    for event in _of_kind(events, "read"):
        if (event.partition, event.offset) in seen:
            yield event
        seen.add((event.partition, event.offset))


def experience(app, events, period):
    """The application's longest stall during the period, and the counts of what else it noticed."""
    begin, end = period["begin"], period["end"]
    repeats = set(_repeats(events))
    during = [event for event in events if begin <= event.time <= end]
    times = {lane: [begin] for lane in lanes(app)}
    for event in _of_kind(during, PROGRESS[app["role"]]):
        if event not in repeats:
            times[event.client if app["role"] == "transact" else event.partition].append(event.time)
    stall = max(b - a for each in times.values() for a, b in itertools.pairwise([*each, end]))
    noticed = collections.Counter(event.kind for event in _of_kind(during, "failed", "error", "fatal"))
    noticed["repeated"] = sum(event in repeats for event in during)
    return stall, +noticed


def _judge_producer(app, events, stored):
    own = [(partition, value) for (partition, _), value in sorted(stored.items()) if _writer(value) in app["clients"]]
    present = set(own)
    committed = {event.value for event in _of_kind(events, "committed")}
    for event in _of_kind(events, "acked"):
        if app["role"] == "transact" and event.value not in committed:
            continue
        if (event.partition, event.value) not in present:
            yield "lost", event
        elif event.offset >= 0 and stored.get((event.partition, event.offset)) != event.value:
            yield "acknowledged at another offset", event
    if app["idempotent"]:
        last = {}
        for partition, value in own:
            key, number = (partition, _writer(value)), int(value.rpartition(":")[2])
            if number <= last.get(key, -1):
                yield "doubled or reordered", (partition, value)
            last[key] = number
    if app["role"] == "transact":
        requested = {event.value for event in _of_kind(events, "committing")}
        aborted = {event.value for event in _of_kind(events, "aborted")}
        for value, count in collections.Counter(value for _, value in present).items():
            if value in aborted or value not in requested:
                yield "an aborted transaction is visible", value
            elif count != app["partitions"]:
                yield "a part of a transaction is visible", value


def _writer(value):
    return value.rpartition(":")[0]


def _judge_consumer(events, stored):
    read = set()
    for event in _of_kind(events, "read"):
        read.add((event.partition, event.offset))
        if stored.get((event.partition, event.offset)) != event.value:
            yield "read what is not stored", event
    for position in sorted(stored.keys() - read):
        yield "skipped", position


def _judge_order(events):
    """A consumer goes back only when it is assigned a partition, and then no further than its group has committed."""
    lowest, committed = collections.Counter(), collections.Counter()
    for event in events:
        key = event.client, event.partition
        if event.kind == "position":
            committed[event.partition] = event.offset
        elif event.kind == "assigned":
            lowest[key] = committed[event.partition]
        elif event.kind == "read":
            if event.offset < lowest[key]:
                yield "sent back", event
            lowest[key] = event.offset + 1


def _judge_errors(app, events):
    """Only a transaction that has outlasted its timeout may fail.

    Aborting it succeeds, so the producer then learns in its next transaction that it was fenced.
    """
    began, aborted_late = {}, set()
    for event in events:
        if event.kind == "begin":
            began[event.client] = event.time
        late = event.time - began.get(event.client, event.time) > TRANSACTION_TIMEOUT - TIMEOUT_MARGIN
        expired = late or event.client in aborted_late
        if event.kind == "aborted" and late:
            aborted_late.add(event.client)
        elif event.kind in ("acked", "fatal"):
            aborted_late.discard(event.client)
        if event.kind == "fatal" and not expired:
            yield "a fatal error", event
        elif event.kind == "failed" and app["retries"] and not expired:
            yield "a failed send", event


def _judge_periods(app, events, periods):
    for period in periods:
        stall, noticed = experience(app, events, period)
        if stall > period["stall_limit"]:
            yield "stalled", f"{stall:.0f} s during {period['fault']}"
        if period["unnoticed"] and noticed and app["retries"]:
            yield "noticed a fault that it should not", f"{dict(noticed)} during {period['fault']}"


def judge(evidence):
    """Maps each broken rule to its violations."""
    verdict = collections.defaultdict(list)
    for app in evidence["applications"]:
        events = events_of(evidence, app)
        findings = [_judge_order(events), _judge_errors(app, events), _judge_periods(app, events, evidence["periods"])]
        if evidence["logs"]:
            stored = {(partition, offset): value for partition, offset, value in evidence["logs"][app["topic"]]}
            writes = app["role"] in ("produce", "transact")
            findings.append(_judge_producer(app, events, stored) if writes else _judge_consumer(events, stored))
        for rule, detail in itertools.chain(*findings):
            verdict[rule].append(f"{app['name']}: {detail}")
    return verdict
