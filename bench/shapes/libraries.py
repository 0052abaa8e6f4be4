"""The C++ and Python libraries. These shapes run programs that are built beside each side's command."""

import json
import shlex
import subprocess
import sys
from pathlib import Path

from rig.session import Run, shape
from testlib import wheels

CPP = "C++"
# Python's work, the kind of stream, and the work of C++ that it is compared with.
WORK = [
    ("append", "topic", "append"),
    ("append", "raw", "append"),
    ("arrow", "topic", "read"),
    ("table", "topic", "keep"),
    ("records", "topic", "read"),
]


def built(run: Run, pattern: str, target: str) -> Path:
    folder = Path(run.side.program).resolve().parent
    if not (file := next(folder.glob(pattern), None)):
        sys.exit(f"{folder / pattern} is missing; build the target {target}")
    run.identify(file)
    return file


@shape("libraries")
def library(run: Run) -> None:
    """The benchmark of lakestream-bench that --library names."""
    command = [str(built(run, "lakestream-bench", "lakestream-bench")), *shlex.split(run.options.library)]
    # It keeps the caller's environment, which names the bucket of the benchmarks on S3.
    output = subprocess.check_output([*command, "--json", "--scale", str(run.scale), "--dir", str(run.folder)])
    for figure in (figure for report in json.loads(output)["benchmarks"] for figure in report["figures"]):
        label = f"{figure['what']}: {figure['unit']}"
        while label in run.figures:  # a benchmark may use one label for different figures
            label += "'"
        run.record(label, figure["value"])


@shape("libraries", CPP)
def python(run: Run) -> None:
    """The Python package beside the C++ library, with records of 1 KiB in a folder."""
    records, data, is_peer = run.scaled(150_000), run.folder / "data", run.side.name == CPP
    for stream in (["topic"], ["raw", "--binding", "raw"]):
        run.execute(run.side.program, "stream", "create", *stream, "--deployment", data, "--quiet")
    if is_peer:
        program: list[object] = [built(run, "python_peer", "python_peer")]
    else:
        package = built(run, "../python/lakestream/*.so", "lakestream_python").parents[1]
        path = ":".join([str(package), *wheels.site_packages("pyarrow")])
        program = ["env", f"PYTHONPATH={path}", sys.executable, "-BP", Path(__file__).with_name("python_work.py")]
    for work, kind, peer_work in WORK:
        output = run.execute(*program, data, peer_work if is_peer else work, kind, records)
        for clock, seconds in zip(("second", "CPU second"), output.split(), strict=True):
            run.record(f"{work}, {kind}: MiB per {clock}", records / 1024 / float(seconds))
