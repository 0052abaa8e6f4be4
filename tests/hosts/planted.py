"""Violations that are planted in the evidence of a good run. The judge must report each under its rule."""

import copy

from judge import TRANSACTION_TIMEOUT, events_of, judge

PLANTED = {}


def _breaks(rule):
    return lambda plant: PLANTED.setdefault(plant.__name__.replace("_", "-"), (plant, rule))


def _first(evidence, role, kind):
    app = next(app for app in evidence["applications"] if app["role"] == role)
    return next(event for event in events_of(evidence, app) if event.kind == kind)


def _append(evidence, event, **changes):
    evidence["events"].append(event._replace(time=evidence["events"][-1].time, **changes))


def _row(evidence, topic, value):
    return next(row for row in evidence["logs"][topic] if row[2] == value)


@_breaks("lost")
def lose_a_record(evidence):
    evidence["logs"]["single"].remove(_row(evidence, "single", _first(evidence, "produce", "acked").value))


@_breaks("acknowledged at another offset")
def move_an_acknowledgement(evidence):
    _append(evidence, _first(evidence, "produce", "acked"), offset=10**9)


@_breaks("doubled or reordered")
def store_a_record_twice(evidence):
    evidence["logs"]["single"].append((0, 10**9, _first(evidence, "produce", "acked").value))


@_breaks("an aborted transaction is visible")
def abort_a_stored_transaction(evidence):
    _append(evidence, _first(evidence, "transact", "committed"), kind="aborted")


@_breaks("a part of a transaction is visible")
def tear_a_transaction(evidence):
    evidence["logs"]["ledger"].remove(_row(evidence, "ledger", _first(evidence, "transact", "committed").value))


@_breaks("read what is not stored")
def change_a_value(evidence):
    _append(evidence, _first(evidence, "consume", "read"), value="other:0")


@_breaks("skipped")
def skip_a_record(evidence):
    evidence["events"].remove(_first(evidence, "consume", "read"))


@_breaks("sent back")
def rewind_a_consumer(evidence):
    _append(evidence, _first(evidence, "consume", "read"))


@_breaks("sent back")
def forget_a_commit(evidence):
    read = _first(evidence, "subscribe", "read")
    _append(evidence, read, kind="position", offset=read.offset + 1)
    _append(evidence, read, kind="assigned")
    _append(evidence, read)


@_breaks("a fatal error")
def fence_a_producer(evidence):
    begin = _first(evidence, "transact", "begin")
    _append(evidence, begin)
    _append(evidence, begin, kind="fatal")


@_breaks("a fatal error")
def fence_long_after_an_expiry(evidence):
    """An expired transaction excuses a fencing only until the producer has written again."""
    begin = _first(evidence, "transact", "begin")
    _append(evidence, begin)
    later = evidence["events"][-1].time + TRANSACTION_TIMEOUT
    evidence["events"] += [begin._replace(time=later, kind=kind) for kind in ("aborted", "begin", "acked", "fatal")]


@_breaks("a failed send")
def fail_a_send(evidence):
    _append(evidence, _first(evidence, "produce", "acked"), kind="failed")


@_breaks("stalled")
def stall_everyone(evidence):
    period = evidence["periods"][-1]
    period["end"] = evidence["events"][-1].time + period["stall_limit"] + 1


@_breaks("noticed a fault that it should not")
def show_an_error(evidence):
    _append(evidence, _first(evidence, "consume", "read"), kind="error")
    evidence["periods"][-1] |= {"unnoticed": True, "end": evidence["events"][-1].time}


def plant(name, evidence):
    """Returns a copy of the evidence with the violation."""
    planted = copy.deepcopy(evidence | {"events": None}) | {"events": list(evidence["events"])}
    PLANTED[name][0](planted)
    return planted


def overlooked(evidence):
    return [name for name, (_, rule) in PLANTED.items() if rule not in judge(plant(name, evidence))]
