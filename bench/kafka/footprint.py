"""Samples what an embedded deployment keeps on its disk."""

import contextlib
import os
import threading
import time
from collections.abc import Iterator
from pathlib import Path

FOLDERS = ("wal", "compacted", "meta")
Sample = dict[str, float]


def _usage(folder: Path) -> tuple[int, int]:
    """Files and allocated bytes. Unlike du, this tolerates files that are deleted meanwhile."""
    files = allocated = 0
    for parent, _, names in os.walk(folder):
        for name in (".", *names):
            with contextlib.suppress(FileNotFoundError):
                allocated += os.stat(os.path.join(parent, name)).st_blocks * 512
                files += name != "."
    return files, allocated


@contextlib.contextmanager
def sampled(deployment: Path, interval: float) -> Iterator[list[Sample]]:
    """Prints and collects a sample every `interval` seconds, and one at the end."""
    samples: list[Sample] = []
    began, done = time.monotonic(), threading.Event()

    def take() -> None:
        sample = {"seconds": time.monotonic() - began, "MiB": 0.0}
        for folder in FOLDERS:
            files, allocated = _usage(deployment / folder)
            sample |= {f"{folder} files": files, f"{folder} MiB": allocated / (1 << 20)}
            sample["MiB"] += allocated / (1 << 20)
        samples.append(sample)
        print("  ".join(f"{name}: {value:.0f}" for name, value in sample.items()), flush=True)

    def keep_taking() -> None:
        while not done.wait(interval):
            take()

    thread = threading.Thread(target=keep_taking)
    thread.start()
    try:
        yield samples
    finally:
        done.set()
        thread.join()
    take()


def peak(samples: list[Sample], column: str, until: float = 1) -> float:
    """The highest value in the first `until` of the run."""
    end = until * samples[-1]["seconds"]
    return max((sample[column] for sample in samples if sample["seconds"] <= end), default=samples[0][column])


def late_growth(samples: list[Sample], column: str) -> float:
    """How much the last third of the run raised the peak: 1 if it has levelled off, 1.5 for steady growth."""
    return max(peak(samples, column), 1) / max(peak(samples, column, 2 / 3), 1)
