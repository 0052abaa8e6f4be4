"""Registers shapes, gives each run its servers and clients, and alternates the sides."""

import argparse
import contextlib
import functools
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from rig.clients import Java, Librdkafka
from rig.clusters import Cluster, Costs, Gateways, Kafka, KafkaBroker, Settings, Storage, environment
from rig.report import Figures
from rig.sides import KAFKA_FSYNC, Builds, Side

Function = Callable[["Run"], None]


@dataclass(frozen=True)
class Shape:
    group: str
    name: str
    function: Function
    peers: tuple[str, ...]


SHAPES: list[Shape] = []


def shape(group: str, *peers: str) -> Callable[[Function], Function]:
    """Registers a function that measures one side once. The first line of its docstring appears in --list."""

    def register(function: Function) -> Function:
        SHAPES.append(Shape(group, function.__name__.replace("_", "-"), function, peers))
        return function

    return register


class Session(contextlib.ExitStack):
    """Owns the JVMs, which outlive the runs so that they stay warm."""

    def __init__(self, options: argparse.Namespace, builds: Builds) -> None:
        super().__init__()
        self.options, self.builds = options, builds
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="lakestream-bench-")))
        self.kafka = self.enter_context(KafkaBroker())

    @functools.cached_property
    def java(self) -> Java:
        return self.enter_context(Java(self.folder))

    def alternate(self, shape: Shape, sides: list[Side], figures: Figures) -> None:
        """Adds each complete round to `figures`. If the first one has used a JVM, it was only the warm-up."""
        number, is_warm = 0, self.options.no_warm_up
        while number < self.options.rounds:
            runs = {}
            # The order changes, because a run leaves work for the disk.
            for side in sides[:: -1 if number % 2 else 1]:
                print(label := f"{shape.name}, round {number + 1}, {side.name}", file=sys.stderr, flush=True)
                with Run(self, side, label) as runs[side]:
                    shape.function(runs[side])
            if is_warm or not any(run.uses_jvm for run in runs.values()):
                for side in sides:
                    for figure, value in runs[side].figures.items():
                        rounds = figures.setdefault(figure, {}).setdefault(side.name, [None] * self.options.rounds)
                        rounds[number] = value
                number += 1
            else:
                print("That round has warmed up the JVMs, and does not count.", file=sys.stderr)
            is_warm = True


class Run(contextlib.ExitStack):
    """One round of one shape on one side. Whatever it starts ends with it."""

    def __init__(self, session: Session, side: Side, label: str) -> None:
        super().__init__()
        self._session, self._label, self._steps = session, label, 0
        self.side, self.options = side, session.options
        self.scale: float = session.options.scale
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(dir=session.folder)))
        self.librdkafka = self.enter_context(Librdkafka(self.folder))
        self.figures: dict[str, float] = {}
        self.uses_jvm = False

    @property
    def java(self) -> Java:
        self.uses_jvm = True
        return self._session.java

    def scaled(self, amount: float, at_least: int = 1) -> int:
        return max(round(amount * self.scale), at_least)

    def identify(self, executable: Path) -> None:
        self._session.builds.identify(self.side, executable)

    def gateways(self, storage: Storage = Storage.STANDARD, settings: Settings | None = None, **more: Any) -> Gateways:
        """A new deployment. For `more`, see Gateways.deploy."""
        settings = (settings or {}) | dict(setting.split("=", 1) for setting in self.options.set)
        cluster = self.enter_context(Gateways(self.side.program, Path(tempfile.mkdtemp(dir=self.folder)), settings))
        cluster.deploy(storage, **more)
        self.identify(Path(f"/proc/{cluster.servers[0].process.pid}/exe"))
        if storage is not Storage.FOLDER:
            time.sleep(5 * min(self.scale, 1))  # a new gateway first probes the bucket and writes a backup
        return cluster

    def kafka(self, settings: Settings | None = None) -> Kafka:
        self.uses_jvm = True
        self._session.kafka.configure(settings or {})
        return self.enter_context(Kafka(self._session.kafka, syncs=self.side.name == KAFKA_FSYNC))

    def cluster(self, storage: Storage = Storage.STANDARD, settings: Settings | None = None, **more: Any) -> Cluster:
        """Gateways or Apache Kafka, according to the side. Both get `settings`."""
        return self.kafka(settings) if self.side.is_kafka else self.gateways(storage, settings, **more)

    def execute(self, *command: object, **options: Any) -> str:
        """Runs a program without the caller's settings, and returns its output."""
        return str(subprocess.check_output(list(map(str, command)), text=True, env=environment(), **options))

    def record(self, figure: str, value: float) -> None:
        if figure in self.figures:
            raise RuntimeError(f"the figure {figure!r} was recorded twice")
        self.figures[figure] = value

    def record_costs(self, label: str, costs: Costs, amount: float = 1, unit: str = "") -> None:
        """Records the CPU time, requests, bytes and statements for each of `amount` units of work."""
        for name, value in costs.items():
            if name != "seconds" and amount:
                self.record(f"{label}: {name}{unit and f' per {unit}'}", value / amount)

    @contextlib.contextmanager
    def measured(self, cluster: Cluster) -> Iterator[Costs]:
        """After the block, the result has what the cluster's counters have added."""
        costs: Costs = {}
        self._steps += 1
        with contextlib.ExitStack() as stack:
            if (folder := self.options.profile) and cluster.servers and not self.side.is_kafka:
                os.makedirs(folder, exist_ok=True)
                file = folder / re.sub(r"\W+", "-", f"{self._label}, step {self._steps}")
                pids = ",".join(str(server.process.pid) for server in cluster.servers)
                perf = stack.enter_context(subprocess.Popen(["perf", "record", "-qgF999", "-o", file, "-p", pids]))
                stack.callback(perf.send_signal, signal.SIGINT)
            before = cluster.counters()
            yield costs
            costs |= {name: value - before[name] for name, value in cluster.counters().items()}
