"""A source table in MySQL that changes at random, and the comparison of its cells with those of a mirror."""

import datetime
import json

from testlib.tables import rows

# Each type with values for it, and the types to which ALTER TABLE can change it without changing them.
TYPES = {
    "boolean": ([0, 1], ["boolean"]),
    "tinyint": ([-128, 2], ["int"]),
    "int": ([-(2**31), 0, 7], ["bigint", "decimal(65,30)", "varchar(80)"]),
    "int unsigned": ([2**32 - 1, 0], ["bigint unsigned"]),
    "bigint": ([2**63 - 1, -1], ["decimal(65,30)"]),
    "bigint unsigned": ([2**64 - 1, 1], []),
    "decimal(10,2)": (["19.99", "-0.01"], ["decimal(14,4)", "decimal(65,30)"]),
    "decimal(14,4)": (["0.0001", "-9999999999.9999"], ["decimal(65,30)"]),
    "decimal(65,30)": (["250000000.5", "-90000000", "0", "9" * 20 + "." + "9" * 18], []),
    "decimal(50,0)": (["9" * 38, "-5"], []),
    "double": ([0.1, -1e-300, 2e23], []),
    "varchar(80)": (["007", "", 'é "\\ 😀'], ["text"]),
    "text": (["large" * 2000, "2026-03-31"], []),
    "enum('good','bad')": (["good", "bad"], ["varchar(80)"]),
    "set('a','b')": (["a,b", ""], []),
    "json": (['{"a": [1, null]}', "[]"], []),
    "varbinary(9)": ([b"\0\xff\x80", b""], []),
    "bit(9)": ([1, 256], []),
    "year": ([1901, 2026], []),
    "date": (["1815-12-10", "2026-03-31"], ["datetime(6)"]),
    "datetime": (["1969-12-31 23:59:59", "9999-12-31 00:00:00"], ["datetime(6)"]),
    "datetime(6)": (["2026-03-31 10:00:00.123456"], []),
    "timestamp(3)": (["2026-03-31 10:00:00.123"], []),
    "time(6)": (["-838:59:59", "14:30:00.25"], []),
}


def _as_mysql_returns(kind, cell):
    if cell is None:
        return None
    if kind.startswith("time("):
        hours, minutes, seconds = map(float, cell.lstrip("-").split(":"))
        return datetime.timedelta(hours=hours, minutes=minutes, seconds=seconds) * (-1 if cell[0] == "-" else 1)
    if kind.startswith("timestamp"):
        return cell.replace(tzinfo=None)
    if kind == "json":
        return json.dumps(json.loads(cell))
    return cell[::-1] if kind.startswith("bit") else cell


class RandomTable:
    def __init__(self, sql, chance):
        self.sql, self.chance, self.serial = sql, chance, 0
        self.columns = {f"c{self.next_number()}": kind for kind in TYPES}
        columns = ", ".join(f"{name} {kind}" for name, kind in self.columns.items())
        sql(f"create table wide (id int primary key, sent int default 0, never text, {columns})")
        for _ in range(30):
            self.insert()

    def next_number(self):
        self.serial += 1
        return self.serial

    def assign(self, statement, names):
        values = [self.chance.choice([*TYPES[self.columns[name]][0], None]) for name in names]
        self.sql(statement.format(", ".join(f"{name} = %s" for name in names)), values)

    def insert(self):
        self.assign(f"insert into wide set id = {self.next_number()}, {{}}", list(self.columns))

    def change_rows(self):
        updated, moved, deleted = (row["id"] for row in self.chance.sample(self.sql("select id from wide"), 3))
        self.assign(f"update wide set {{}} where id = {updated}", self.chance.sample(list(self.columns), 5))
        self.sql(f"update wide set id = {self.next_number()} where id = {moved}")
        self.sql(f"delete from wide where id = {deleted}")
        self.insert()

    def change_column(self):
        action = self.chance.choice(["add", "add", "drop", "rename", "modify", "modify", "modify"])
        old = self.chance.choice([name for name, kind in self.columns.items() if action != "modify" or TYPES[kind][1]])
        new = f"c{self.next_number()}"
        if action == "add":
            self.columns[new] = self.chance.choice(list(TYPES))
            self.sql(f"alter table wide add {new} {self.columns[new]} after {old}")
        elif action == "drop":
            del self.columns[old]
            self.sql(f"alter table wide drop {old}")
        elif action == "rename":
            self.columns[new] = self.columns.pop(old)
            self.sql(f"alter table wide rename column {old} to {new}")
            self.sql("update wide set sent = sent + 1")  # as the guide advises
        else:
            self.columns[old] = kind = self.chance.choice(TYPES[self.columns[old]][1])
            self.sql(f"alter table wide modify {old} {kind}")
            # A column becomes text only with a value.
            self.sql(f"insert into wide set id = {self.next_number()}, {old} = %s", TYPES[kind][0][:1])

    def differences(self, table):
        expected = self.sql("select * from wide order by id")
        found = sorted(rows(table), key=lambda row: row["id"])
        ids = [[row["id"] for row in each] for each in (found, expected)]
        if ids[0] != ids[1] or not set(expected[0]) <= set(found[0]):
            return [(ids, list(found[0]))]
        return [row["parse_error"] for row in found if row["parse_error"]] + [
            (original["id"], name, self.columns.get(name), mirrored[name], want)
            for mirrored, original in zip(found, expected, strict=True)
            for name, want in original.items()
            if _as_mysql_returns(self.columns.get(name, ""), mirrored[name]) != want
        ]
