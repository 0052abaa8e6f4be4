"""Installs third-party suites and applications on first use."""


from testlib import wheels
from testlib.common import skip


def package(name):
    try:
        return wheels.installed(name)
    except SystemExit:
        return skip(f"{name} is not installed; run: tools/setup.sh long")
