"""Control groups of version 1 for a Kubernetes node. They are below the caller's, whose limits still apply."""

import contextlib
import subprocess
from pathlib import Path

from testlib.common import skip

_MOUNTS = Path("/sys/fs/cgroup")
# A group has the weight of one process by default, and this one holds a whole cluster.
_CPU_SHARES = 8 * 1024
_JOIN = 'while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs" || exit; shift; done; shift; exec unshare --cgroup "$@"'
# Its input ends when the caller exits or is killed. A group can be removed once its processes have ended.
_REMOVE = """read -r _
scratch=$1 && shift
for group; do
  for _ in $(seq 60); do
    [ -d "$group" ] && ! find "$group" -depth -type d -exec rmdir {} + 2>/dev/null && sleep 1 || break
  done
done
rm -rf --one-file-system "$scratch"
"""


def _own():
    """This process's group in each hierarchy."""
    rows = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    return {controllers: path.lstrip("/") for _, controllers, path in rows if controllers}


def _mount_point(controllers):
    return _MOUNTS / controllers.removeprefix("name=")


@contextlib.contextmanager
def created(name, scratch):
    """Yields the words that run a command in new groups, which it sees as the roots.

    The groups and the folder `scratch` are removed afterwards, also if this process is killed.
    """
    if "memory" not in _own():
        skip("the Kubernetes node needs control groups of version 1")
    groups = [_mount_point(controllers) / path / name for controllers, path in _own().items()]
    # It is not a descendant, since ctest kills those too.
    remover = ["setsid", "--fork", "sh", "-c", _REMOVE, "sh", scratch, *groups]
    with subprocess.Popen(remover, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            _create(groups)
            yield ["sh", "-c", _JOIN, "sh", *groups, "--"]
        finally:
            process.communicate()


def _create(groups):
    try:
        for group in groups:
            group.mkdir()
    except OSError as error:
        skip(f"control groups cannot be created here: {error}")
    for group in groups:
        for file in (group / "cpuset.cpus", group / "cpuset.mems"):
            if file.exists():
                file.write_text((group.parent / file.name).read_text())
        if (group / "cpu.shares").exists():
            (group / "cpu.shares").write_text(str(_CPU_SHARES))


def mount_as_roots():
    """In a private mount namespace, hides all other groups of the machine."""
    subprocess.run(["mount", "-n", "-t", "tmpfs", "tmpfs", _MOUNTS], check=True)
    for controllers in _own():
        _mount_point(controllers).mkdir()
        options = controllers.replace("name=", "none,name=")
        subprocess.run(["mount", "-n", "-t", "cgroup", "-o", options, "cgroup", _mount_point(controllers)], check=True)
