"""Starts the clients of a chaos run, restarts the transactional ones as an orchestrator would, and reads their logs."""

import collections
import json
import random
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

from testlib import wheels
from testlib.servers.apache_kafka import QUICK_JVM, java_command

HERE = Path(__file__).resolve().parent
PRODUCERS = ["idempotent0", "idempotent1", "idempotent2"]
TELLERS = ["teller0", "teller1"]
JAVA = "java"
COPIERS = ["copier", JAVA]
TAILS = ["tail0", "tail1"]
WORKERS = ["worker0", "worker1"]
# A client that logs nothing for this long is restarted, as by a liveness probe.
SILENCE_SECONDS = 30


def compile_java(classes):
    command = ["javac", *(f"-J{flag}" for flag in QUICK_JVM), "-proc:none", "-d", classes, HERE / "Copier.java"]
    subprocess.run([*command, "-cp", f"{wheels.installed('kafka-clients')}/*"], check=True)


class _Process(subprocess.Popen):
    def __init__(self, command, history, log):
        history.touch()
        super().__init__(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.history, self.bytes_read, self.last_heard = history, 0, time.monotonic()

    def new_events(self):
        with self.history.open("rb") as file:
            file.seek(self.bytes_read)
            # In one read, since a second one could return the rest of an unfinished line.
            lines = [line for line in file.read().splitlines(keepends=True) if line.endswith(b"\n")]
        self.bytes_read += sum(map(len, lines))
        if lines:
            self.last_heard = time.monotonic()
        return map(json.loads, lines)


class Workload:
    def __init__(self, folder, bootstrap, seed, java_classes):
        self.protocol = "classic" if seed % 2 else "consumer"
        self._folder, self._bootstrap, self._seed, self._java_classes = folder, bootstrap, seed, java_classes
        self._log = (folder / "clients.log").open("ab")
        self._processes = collections.defaultdict(list)
        self._supervised, self._events = [], []
        self._lock, self._closed = threading.RLock(), threading.Event()
        self._supervisor = threading.Thread(target=self._supervise)
        self._supervisor.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._closed.set()
        self._supervisor.join()
        self.signal(list(self._processes), signal.SIGKILL)
        for processes in self._processes.values():
            for process in processes:
                process.wait()
        self._log.close()

    def start(self):
        zones = random.Random(self._seed).sample("abc", 3)
        for role, zone in zip(PRODUCERS, [None, *zones]):
            self.launch(role, zone=zone)
        self.launch(TAILS[0], zone=zones[2])
        self.launch(TAILS[1], zone=None, rack=zones[0])
        for role in ["replayer", *WORKERS]:
            self.launch(role)
        self.supervise(TELLERS + COPIERS)

    def launch(self, role, **options):
        """Without the option `zone`, each instance of a role draws one."""
        with self._lock:
            name = f"{role}.{sum(map(len, self._processes.values()))}"
            history = self._folder / f"{name}.jsonl"
            options.setdefault("zone", random.Random(f"{self._seed} {name}").choice([None, *"abc"]))
            if role == JAVA:
                command = self._java(self._bootstrap, role, name, options["zone"] or "", self.protocol, history)
            else:
                options |= {"role": role, "name": name, "seed": self._seed, "protocol": self.protocol}
                options |= {"bootstrap": self._bootstrap, "history": str(history)}
                command = [sys.executable, "-B", HERE / "client_process.py", json.dumps(options)]
            self._processes[role].append(_Process(command, history, self._log))

    def _java(self, *arguments):
        # Without the broker's jars and a logging back end, it starts in a fraction of the time.
        jars = [jar for name in ("slf4j-api", "lz4", "zstd") for jar in wheels.installed("kafka").glob(f"{name}-*.jar")]
        # It gets killed, and so does not delete its temporary files.
        jvm = (*QUICK_JVM, "-XX:-UsePerfData", f"-Djava.io.tmpdir={self._folder}")
        path = [self._java_classes, *jars]
        return java_command("chaos.Copier", *arguments, jvm=jvm, jars="kafka-clients", class_path=path)

    def running(self, roles):
        with self._lock:
            return [process for role in roles for process in self._processes[role] if process.poll() is None]

    def crashed(self):
        """Clients that ended by a defect of their own, since Kafka's errors make them exit with 0."""
        with self._lock:
            return [p.history.stem for each in self._processes.values() for p in each if (p.poll() or 0) > 0]

    def signal(self, roles, number):
        for process in self.running(roles):
            process.send_signal(number)

    def replace(self, role, number=None):
        """Starts another instance of a role, after signalling the running ones. Returns those."""
        with self._lock:
            old = self.running([role])
            if number:
                self.signal([role], number)
            self.launch(role)
            return old

    def supervise(self, roles):
        """From now on, keeps exactly these roles running."""
        with self._lock:
            self._supervised = roles
            self._restart_ended()

    def _restart_ended(self):
        for role in self._supervised:
            if not self.running([role]):
                self.launch(role)

    def _supervise(self):
        while not self._closed.wait(1):
            with self._lock:
                self.events()
                for process in self.running(self._supervised):
                    if time.monotonic() > process.last_heard + SILENCE_SECONDS:
                        process.kill()
                self._restart_ended()

    def events(self):
        """Everything that the clients have logged."""
        with self._lock:
            for processes in self._processes.values():
                for process in processes:
                    self._events += process.new_events()
            return list(self._events)

    def stalled(self, since, roles):
        """Those of the roles that have not begun and finished a write since that time."""
        events = [event for event in self.events() if event["t"] > since]
        sent = {e["id"] for e in events if e["op"] == "send" and e["id"].count("/") == 1}
        begun = {e["txn"] for e in events if e["op"] == "begin"}
        done = [e for e in events if e["op"] == "ack" and e["id"] in sent]
        done += [e for e in events if e["op"] == "committed" and e["txn"] in begun]
        return sorted(set(roles) - {e["by"].split(".")[0] for e in done})
