"""Faults that are planted in the evidence of a good run. The judge must report each under the rule that it breaks."""

import json

from judge import judge, transaction_of

PLANTED = {}


def _breaks(rule):
    def register(plant):
        PLANTED[plant.__name__.replace("_", "-")] = (plant, rule)
        return plant

    return register


def _events(evidence, op, by=""):
    return [event for event in evidence["events"] if event["op"] == op and event["by"].startswith(by)]


def _log(final, topic):
    """The longest partition."""
    return max(final["logs"][topic]["rows"], key=len)


@_breaks("lost")
def lose_a_record(evidence):
    rows = _log(evidence["final"], "events")
    rows.remove(next(row for row in rows if not transaction_of(row[1])))


@_breaks("lost")
def skip_a_record_in_a_tail(evidence):
    evidence["events"].remove(next(event for event in _events(evidence, "read") if event["topic"] == "events"))


@_breaks("doubled")
def double_a_table_row(evidence):
    rows = max(evidence["final"]["tables"]["accounts"]["rows"], key=len)
    rows.insert(0, rows[0])


@_breaks("moved or changed")
def change_a_value(evidence):
    max(evidence["final"]["commands"]["events"]["rows"], key=len)[0][3] = "{}"


@_breaks("offset assigned twice")
def acknowledge_an_offset_twice(evidence):
    first, second = [row for row in _log(evidence["final"], "events") if not transaction_of(row[1])][:2]
    next(ack for ack in _events(evidence, "ack") if ack["id"] == second[1])["offset"] = first[0]


@_breaks("aborted record read")
def expose_an_aborted_transaction(evidence):
    _events(evidence, "committed", "java")[0]["op"] = "aborted"


@_breaks("compacted view differs")
def compact_a_live_key_away(evidence):
    for rows in evidence["final"]["logs"]["accounts"]["rows"]:
        rows[:] = [row for row in rows if row[2] != "java"]


@_breaks("money changed")
def change_a_balance(evidence):
    latest = {row[2]: row for rows in evidence["final"]["logs"]["accounts"]["rows"] for row in rows}
    row = next(row for key, row in latest.items() if key.startswith("teller") and row[3])
    row[3] = json.dumps({"balance": json.loads(row[3])["balance"] + 1})


@_breaks("not copied exactly once")
def copy_a_record_twice(evidence):
    rows = _log(evidence["final"], "copies")
    rows.append([rows[-1][0] + 1, *rows[-1][1:]])


@_breaks("never delivered to the share group")
def skip_a_record_in_the_queue(evidence):
    skipped = _events(evidence, "delivered")[0]["row"]
    evidence["events"] = [e for e in evidence["events"] if e["op"] != "delivered" or e["row"] != skipped]


@_breaks("delivered after its acknowledgement")
def forget_an_acknowledgement(evidence):
    accepted = next(event for event in _events(evidence, "accepted") if event["ids"])
    delivery = next(event for event in _events(evidence, "delivered") if event["row"][1] in accepted["ids"])
    evidence["events"].append(delivery | {"asked": accepted["t"] + 0.001, "t": accepted["t"] + 0.002})


@_breaks("fenced producer committed")
def commit_after_a_takeover(evidence):
    first = _events(evidence, "committed", "teller")[0]
    began = next(event["t"] for event in _events(evidence, "begin") if event["txn"] == first["txn"])
    successor = first["by"] + "0000"
    evidence["events"] += [{"op": op, "by": successor, "t": began} for op in ("init", "initialized")]


@_breaks("schema lost")
def lose_a_schema(evidence):
    lost = _events(evidence, "schema")[0]["id"]
    for listing in evidence["final"]["schemas"]:
        listing[:] = [schema for schema in listing if schema["id"] != lost]


@_breaks("lost")
def restore_too_little(evidence):
    rows = _log(evidence["restore"]["final"], "events")
    acknowledged = {ack["id"] for ack in _events(evidence, "ack") if ack["t"] < evidence["restore"]["backup_began"]}
    rows.remove(next(row for row in rows if row[1] in acknowledged))


@_breaks("table differs silently after a restore")
def restore_under_a_table(evidence):
    evidence["restore"]["final"]["tables"]["events"] = evidence["final"]["tables"]["events"]


def plant(name, evidence):
    """Returns a copy of the evidence with the fault."""
    changed = json.loads(json.dumps(evidence))
    PLANTED[name][0](changed)
    return changed


def overlooked(evidence):
    """Returns the names of the planted faults that the judge does not report."""
    names = [name for name in PLANTED if "restore" in evidence or not name.startswith("restore")]
    return [name for name in names if PLANTED[name][1] not in judge(plant(name, evidence))]
