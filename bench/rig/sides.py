"""The sides of a comparison, and the check that two builds differ."""

import hashlib
from dataclasses import dataclass
from pathlib import Path

OURS, BASELINE, KAFKA, KAFKA_FSYNC = "this build", "baseline", "Kafka", "Kafka, fsync"


@dataclass(frozen=True)
class Side:
    """A build, Apache Kafka, or another peer, which its shape recognizes by its name."""

    name: str
    program: str

    @property
    def is_kafka(self) -> bool:
        return self.name in (KAFKA, KAFKA_FSYNC)


class SameBuild(Exception):
    pass


class Builds:
    def __init__(self, may_be_equal: bool) -> None:
        self.may_be_equal = may_be_equal
        self.digests: dict[str, dict[str, str]] = {OURS: {}, BASELINE: {}}  # of each side's executables

    def identify(self, side: Side, executable: Path) -> None:
        """Prints the digest of an executable of a side. Pass /proc/PID/exe to see through a script."""
        if side.name not in self.digests:
            return
        with executable.open("rb") as file:
            digest, path = hashlib.file_digest(file, "sha256").hexdigest()[:16], str(executable.resolve())
        if path not in self.digests[side.name]:
            print(f"{side.name}: sha256 {digest} {path}", flush=True)
        if self.digests[side.name].setdefault(path, digest) != digest:
            raise RuntimeError(f"{path} has changed during the run")
        if not self.may_be_equal and all(digest in each.values() for each in self.digests.values()):
            raise SameBuild(f"both sides run the same executable, {path}; to measure the noise, use --noise")
