"""Starts the cluster and the applications, injects faults one after another, and gathers the evidence."""

import time
from pathlib import Path

import network
import workload
from cluster import Cluster
from faults import FAULTS, WITNESS_SECONDS, Wrong


class Scenario:
    """`problems` has what went wrong apart from the applications' events, which the judge reads."""

    def __init__(self, binary, layout, all_clients):
        compiler = workload.start_compiler()
        self.cluster = Cluster(binary, layout)
        if compiler.wait():
            raise network.CommandFailed(Path("javac.log").read_text())
        self.load = workload.Workload(self.cluster, all_clients)
        self.periods, self.problems, self._logs = [], [], None

    def _say(self, text):
        print(f"{time.strftime('%H:%M:%S')} {text}", flush=True)

    def _repair_database(self):
        if self.cluster.database.repair():
            time.sleep(WITNESS_SECONDS)  # until the gateways have recorded that commits wait for a standby server

    def _repair_gateways(self):
        for host in self.cluster.gateways:
            if not self.cluster.runs(host):
                self.cluster.start(host)
        self.cluster.await_gateways()

    def _prepare(self, fault):
        self._repair_database()
        database = self.cluster.database
        if fault.first_is_primary and database.primary != database.members[0]:
            database.switch_over()
            self._repair_database()
        self._repair_gateways()
        self.load.await_progress()

    def _inject(self, name):
        fault = FAULTS[name]
        self._prepare(fault)
        self._say(name)
        self.load.begin_period()
        try:
            fault.inject(self.cluster, self.load)
        except (network.Stuck, Wrong) as error:
            self.problems.append(f"{name}: {error}")
            self._say(f"  {error}")
        limits = {"stall_limit": fault.stall_limit, "unnoticed": fault.unnoticed}
        self.periods.append({"fault": name, "begin": self.load.period_began, "end": time.monotonic(), **limits})
        self.cluster.net.heal()

    def _audit(self):
        self._say("reading the stored records")
        self.cluster.database.repair()
        self._repair_gateways()
        self._logs = self.load.finish()
        if (done := self.cluster.command("fsck", "--deep")).returncode:
            self.problems.append(f"fsck: {done.stdout[-600:]}{done.stderr[-600:]}")

    def run(self, faults):
        """Returns the evidence."""
        try:
            for name in faults:
                self._inject(name)
            self._audit()
        except (network.Stuck, network.CommandFailed) as error:
            self.problems.append(f"the run did not finish: {error}")
        return {
            "applications": [app.describe() for app in self.load.applications],
            "events": sorted(self.load.events, key=lambda event: event.time),
            "logs": self._logs,
            "periods": self.periods,
            "problems": self.problems,
        }
