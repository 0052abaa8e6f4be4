"""The Python side of the shape `python`: python_work.py FOLDER WORK topic|raw RECORDS."""

import sys
import time

import lakestream
import pyarrow

VALUE_BYTES = 1024


def measure(folder: str, work: str, kind: str, count: int) -> None:
    """Prints the wall and CPU seconds of the work, as python_peer does."""
    with lakestream.open(folder) as lake:
        log = lake.create_stream(kind, raw=kind == "raw", exist_ok=True).log()
        values = [n.to_bytes(8, "big").ljust(VALUE_BYTES, b"v") for n in range(count if work == "append" else 0)]
        wall, cpu = time.perf_counter(), time.process_time()
        if work == "append":
            done = sum(span.end - span.start for span in log.append_many(values))
        elif work == "arrow":
            batches = pyarrow.RecordBatchReader.from_stream(log.arrow())
            done = sum(batch["value"].total_values_length for batch in batches) // VALUE_BYTES
        elif work == "table":
            table = pyarrow.table(log.arrow())
            done = table.num_rows
        else:
            done = sum(len(record.value or b"") for record in log.read()) // VALUE_BYTES
        print(time.perf_counter() - wall, time.process_time() - cpu)
        if done != count:
            sys.exit(f"{work} handled {done} records instead of {count}")


if __name__ == "__main__":
    measure(sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4]))
