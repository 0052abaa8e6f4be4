"""The rules that everything observed in a chaos run must satisfy. They are a pure function of the run's evidence.

The evidence is JSON:
    events     what the clients did and were told
    samples    what `read` and table queries returned during the faults
    final      after the faults: `logs` by a consumer, `commands` by `read`, `tables`, and each gateway's `schemas`
    restore    when the backup began and the restore ended, the `cut` that it left, a second `final`, and the table of
               `events` if it had to be `rebuilt`
A row is [offset, record ID, key, value]; tables have only the first two.
"""

import collections
import itertools
import json

from topics import MONEY, PARTITIONS, RETENTION_SECONDS

NO_END = 1 << 62


class Verdict(collections.defaultdict):
    """Maps each rule that was broken to the details."""

    def __init__(self):
        super().__init__(list)

    def wrong(self, rule, detail):
        self[rule].append(str(detail))


def transaction_of(record):
    return record.rpartition("/")[0] if record.count("/") == 2 else None


def role_of(client):
    return client.split(".")[0]


def offsets_in(topics):
    return {row[1]: row[0] for partitions in topics for rows in partitions for row in rows}


class History:
    """The committed records of each partition, as they follow from what clients were told.

    `logs` decides the writes whose outcome no client learned. `offsets` places records that the logs no longer have.
    """

    def __init__(self, events, logs, offsets, verdict):
        self.wrong, self.ops = verdict.wrong, collections.defaultdict(list)
        for event in sorted(events, key=lambda event: event["t"]):
            self.ops[event["op"]].append(event)
        self.sent, self.acks = ({e["id"]: e for e in self.ops[op]} for op in ("send", "ack"))
        self.begun, self.asked, committed, aborted = (
            {e["txn"]: e for e in self.ops[op]} for op in ("begin", "commit", "committed", "aborted")
        )
        visible = offsets_in(log["rows"] for log in logs.values())
        in_doubt = self.asked.keys() - aborted.keys()
        self.committed = committed.keys() | (in_doubt & set(map(transaction_of, visible)))
        self.offsets, self.acks_by_partition = offsets | visible, collections.defaultdict(list)
        for record, ack in self.acks.items():
            if ack["offset"] is not None:
                self.offsets[record] = ack["offset"]
                self.acks_by_partition[self.sent[record]["topic"], self.sent[record]["p"]].append(ack)
        self.truth = collections.defaultdict(list)
        for record, event in self.sent.items():
            txn = transaction_of(record)
            if txn not in self.committed if txn else record not in self.acks and record not in visible:
                continue
            if record in self.offsets:
                row = [self.offsets[record], record, event["key"], event["value"]]
                self.truth[event["topic"], event["p"]].append(row)
            else:
                self.wrong("lost", f"{record} is nowhere")
        for rows in self.truth.values():
            rows.sort(key=lambda row: row[0])

    def check_order(self):
        for partition, rows in self.truth.items():
            for before, row in itertools.pairwise(rows):
                if before[0] == row[0]:
                    self.wrong("offset assigned twice", f"{partition} {before[:2]} {row[:2]}")
            latest = {}
            for row in rows:
                event = self.sent[row[1]]
                if event["t"] < latest.get(event["by"], 0):
                    self.wrong("reordered", f"{partition} {row[:2]}")
                latest[event["by"]] = event["t"]

    def compare(self, source, topic, p, rows, start=0, end=NO_END, complete=True):
        """`rows` is what a reader got for the offsets from `start` to `end`."""
        where = f"{source} {topic}[{p}]"
        expected = {row[1]: row for row in self.truth[topic, p] if start <= row[0] < end}
        counts = collections.Counter(row[1] for row in rows)
        for before, row in zip([None, *rows], rows):
            txn = transaction_of(row[1])
            if counts[row[1]] > 1:
                self.wrong("doubled", f"{where} {row[:2]}")
            elif before and before[0] >= row[0]:
                self.wrong("offsets do not rise", f"{where} {before[:2]} {row[:2]}")
            elif txn and txn not in self.committed:
                self.wrong("aborted record read", f"{where} {row[:2]}")
            elif row != expected.get(row[1], [])[: len(row)]:
                self.wrong("moved or changed", f"{where} {row}, not {expected.get(row[1])}")
        for record in sorted(expected.keys() - counts.keys()) if complete else ():
            self.wrong("lost", f"{where} {expected[record][:2]}")

    def check_snapshot(self, source, seen):
        topic = seen["topic"]
        for p, (rows, (start, end), reached) in enumerate(zip(seen["rows"], seen["ranges"], seen["reached"])):
            where, truth = f"{source} {topic}[{p}]", self.truth[topic, p]
            self.compare(source, topic, p, rows, start, reached, complete=topic != "accounts")
            if topic == "accounts":
                view, model = (
                    {item for item in {row[2]: row[3] for row in each if row[0] < reached}.items() if item[1]}
                    for each in (rows, truth)
                )
                if view != model:
                    self.wrong("compacted view differs", f"{where} to {reached}: {sorted(view ^ model)[:4]}")
            if start > 0 and topic != "expiring":
                self.wrong("start offset rose", f"{where} {start}")
            for ack in self.acks_by_partition[topic, p]:
                if ack["t"] < seen["began"] and ack["offset"] >= end:
                    self.wrong("stale end offset", f"{where} {end}, after {ack['id']} at {ack['offset']}")
            # A record's retention starts with its append, which follows its sending.
            if any(row[0] < start and self.sent[row[1]]["t"] > seen["t"] - RETENTION_SECONDS for row in truth):
                self.wrong("expired early", f"{where} {start}")

    def check_money(self, source, accounts):
        totals = collections.Counter()
        for key, value in {row[2]: row[3] for rows in accounts["rows"] for row in rows}.items():
            if key.startswith("teller"):
                totals[key.split("-")[0]] += json.loads(value)["balance"] if value else 0
        if set(totals.values()) != {MONEY}:
            self.wrong("money changed", f"{source} {dict(totals)}")
        writers = {}
        for p in range(PARTITIONS["accounts"]):
            for _, record, key, value in self.truth["accounts", p]:
                if key.startswith("teller"):
                    read = self.begun[transaction_of(record)]["read"][key]
                    if read != writers.get(key):
                        self.wrong("lost update", f"{record} follows {writers.get(key)}, but read {read}")
                    writers[key] = transaction_of(record) if value else None

    def check_copies(self, source, logs):
        for p, (originals, copies) in enumerate(zip(logs["events"]["rows"], logs["copies"]["rows"])):
            wanted, got = [row[1] for row in originals], [json.loads(row[3])["of"] for row in copies]
            if wanted != got:
                counts = f"{len(set(wanted) - set(got))} missing and {len(got) - len(set(got))} doubled"
                self.wrong("not copied exactly once", f"{source} [{p}]: {counts} of {len(wanted)}")

    def check_queue(self, source):
        """The share group gets every record of `events`, and none that it asks for after a confirmed acceptance."""
        accepted = {record: event["t"] for event in reversed(self.ops["accepted"]) for record in event["ids"]}
        for event in self.ops["delivered"]:
            if event["asked"] > accepted.get(event["row"][1], NO_END):
                self.wrong("delivered after its acknowledgement", f"{source} {event['row'][:2]} to {event['by']}")
        delivered = {event["row"][1] for event in self.ops["delivered"]}
        for p in range(PARTITIONS["events"]):
            for row in self.truth["events", p]:
                if row[1] not in delivered:
                    self.wrong("never delivered to the share group", f"{source} [{p}] {row[:2]}")

    def check_fencing(self):
        asked, ready = ({e["by"]: e["t"] for e in self.ops[op]} for op in ("init", "initialized"))
        for txn in self.committed:
            old, at = self.asked[txn]["by"], self.asked[txn]["t"]
            for new in ready:
                if role_of(new) == role_of(old) and ready[old] < asked[new] and ready[new] < at:
                    self.wrong("fenced producer committed", f"{txn} after {new}")

    def check_schemas(self, source, listings):
        for event in self.ops["schema_refused"]:
            self.wrong("valid schema refused", event)
        stored = [(s["subject"], json.loads(s["schema"])["fields"][0]["name"], s["id"]) for s in listings[0]]
        acknowledged = {(e["subject"], e["field"], e["id"]) for e in self.ops["schema"]}
        pairs = {(field, number) for _, field, number in [*stored, *acknowledged]}
        if not len(pairs) == len({field for field, _ in pairs}) == len({number for _, number in pairs}):
            self.wrong("schema IDs are not one to one", source)
        if missing := acknowledged - set(stored):
            self.wrong("schema lost", f"{source} {sorted(missing)[:3]}")
        versions = collections.defaultdict(list)
        for schema in listings[0]:
            versions[schema["subject"]].append(schema["version"])
        if len(set(stored)) < len(stored) or any(sorted(v) != list(range(1, len(v) + 1)) for v in versions.values()):
            self.wrong("schema versions are doubled or have gaps", source)
        if any(listing != listings[0] for listing in listings):
            self.wrong("gateways differ in their schemas", source)

    def check_final(self, source, final):
        self.check_order()
        for topic in PARTITIONS:
            self.check_snapshot(source, final["logs"][topic])
            self.check_snapshot(f"{source} `read`", final["commands"][topic])
        self.check_money(source, final["logs"]["accounts"])
        self.check_copies(source, final["logs"])
        self.check_queue(source)
        self.check_schemas(source, final["schemas"])
        for event in self.ops["fail"] + self.ops["fatal"] + [e for e in self.ops["flushed"] if e["left"]]:
            if event["by"].startswith(("idempotent", "filler")):
                self.wrong("idempotent producer failed", event)

    def check_table(self, source, topic, table):
        if table["missing"] or table["bad_rows"]:
            self.wrong("table has a gap or a bad row", f"{source} {topic} {table['missing']} {table['bad_rows'][:2]}")
        for p, rows in enumerate(table["rows"]):
            self.compare(source, topic, p, rows)

    def check_readers(self, samples):
        """What was read while the faults went on."""
        for event in self.ops["snapshot"]:
            self.check_snapshot(event["by"], event)
        for sample in samples:
            source, topic = sample["source"], sample["topic"]
            for p, rows in enumerate(sample["rows"]):
                if rows:
                    start = rows[0][0] if (source, topic) == ("read", "expiring") else 0
                    complete = (source, topic) != ("read", "accounts")
                    self.compare(f"`{source}` during the faults", topic, p, rows, start, rows[-1][0] + 1, complete)
        for p in range(PARTITIONS["events"]):
            rows = {tuple(event["row"]) for event in self.ops["delivered"] if event["p"] == p}
            self.compare("share group", "events", p, sorted(map(list, rows), key=lambda row: row[0]), complete=False)
        tails = collections.defaultdict(list)
        for event in self.ops["read"]:
            tails[event["by"], event["topic"], event["p"]].append(event["row"])
        overtaken = {(e["by"], e["topic"], e["p"]) for e in self.ops["out_of_range"]}
        for name, topic, p in overtaken:
            if topic != "expiring":
                self.wrong("offset out of range", f"{name} {topic}[{p}]")
        for name in (event["by"] for event in self.ops["tailing"]):
            for topic, p in list(self.truth):
                complete = topic != "accounts" and (name, topic, p) not in overtaken
                self.compare(name, topic, p, tails[name, topic, p], complete=complete)


def _judge_restore(earlier, events, restore, verdict):
    """The restore must leave a consistent cut of the history, with all that was acknowledged before the backup."""
    cut, final = restore["cut"], restore["final"]
    kept = set(map(transaction_of, offsets_in(log["rows"] for log in cut.values()))) - {None}
    for txn in kept - earlier.committed:
        verdict.wrong("aborted record read", f"{txn} after the restore")

    def stands(event):
        """What clients were told between the start of the backup and the restore may be undone."""
        if not restore["backup_began"] <= event["t"] <= restore["ended"]:
            return True
        if event["op"] == "ack":
            sent = earlier.sent[event["id"]]
            return earlier.offsets.get(event["id"], NO_END) < cut[sent["topic"]]["ranges"][sent["p"]][1]
        return event["txn"] in kept if event["op"] == "committed" else event["op"] not in ("schema", "accepted")

    history = History(filter(stands, events), final["logs"], earlier.offsets, verdict)
    history.check_final("restored", final)
    if "rebuilt" in restore:
        history.check_table("rebuilt table", "events", restore["rebuilt"])
    for topic, table in final["tables"].items():
        if table["failed_in_list"] != table["damaged_in_fsck"]:
            verdict.wrong("`table list` and fsck disagree", f"restored {topic}: {table['report']}")
        elif not table["failed_in_list"]:
            differences = Verdict()
            history.wrong = differences.wrong
            history.check_table("table", topic, table)
            if differences:
                summary = {rule: (len(details), details[0]) for rule, details in differences.items()}
                verdict.wrong("table differs silently after a restore", f"{summary} {table['report']}")


def judge(evidence):
    verdict, final, restore = Verdict(), evidence["final"], evidence.get("restore")
    before = [event for event in evidence["events"] if not restore or event["t"] < restore["ended"]]
    offsets = offsets_in(table["rows"] for table in final["tables"].values())
    history = History(before, final["logs"], offsets, verdict)
    history.check_final("final", final)
    history.check_fencing()
    history.check_readers(evidence["samples"])
    for topic, table in final["tables"].items():
        history.check_table("table", topic, table)
        if table["failed_in_list"] or table["damaged_in_fsck"]:
            verdict.wrong("table failed", f"{topic}: {table['report']}")
    if restore:
        _judge_restore(history, evidence["events"], restore, verdict)
    return verdict
