"""The build backend: scikit-build-core, between a check of the system's packages and `auditwheel repair`.

Every wheel is repaired, also that of `pip install .`, because it links the Arrow of pip's temporary build environment.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
_NOT_NEEDED = {"ccache", "ninja-build"}  # pip provides Ninja if it is missing


def missing_packages() -> list[str]:
    """The Debian packages of tools/setup.sh that the build lacks. Elsewhere, CMake reports what it cannot find."""
    if not shutil.which("dpkg-query") or "lakestream/conda-forge" in os.environ.get("CMAKE_PREFIX_PATH", ""):
        return []
    table = subprocess.check_output(["bash", ROOT / "tools/setup.sh", "--list", "run"], text=True)
    needed = [name for name in re.findall(r"^package (\S+)", table, re.MULTILINE) if name not in _NOT_NEEDED]
    query = ["dpkg-query", "--show", "--showformat=${Package} ${db:Status-Status}\n", *needed]
    states = subprocess.run(query, capture_output=True, text=True, check=False).stdout.splitlines()
    return [name for name in needed if f"{name} installed" not in states]


def _require_packages() -> None:
    if not (missing := missing_packages()):
        return
    message = f"Building lakestream needs system packages. Run:\n\n    sudo apt-get install {' '.join(missing)}\n"
    # Other releases and distributions may have them under other names.
    if "VERSION_CODENAME=bookworm" in Path("/etc/os-release").read_text():
        sys.exit(message)
    print(message, file=sys.stderr)


def _scikit_build() -> Any:
    import scikit_build_core.build

    return scikit_build_core.build


def get_requires_for_build_wheel(config_settings: dict[str, Any] | None = None) -> Any:
    _require_packages()
    return _scikit_build().get_requires_for_build_wheel(config_settings)


def prepare_metadata_for_build_wheel(metadata_directory: str, config_settings: dict[str, Any] | None = None) -> Any:
    return _scikit_build().prepare_metadata_for_build_wheel(metadata_directory, config_settings)


def build_wheel(
    wheel_directory: str, config_settings: dict[str, Any] | None = None, metadata_directory: str | None = None
) -> str:
    _require_packages()
    # Ninja's default would exhaust the memory of a small machine.
    jobs = subprocess.check_output(["bash", ROOT / "tools/build-jobs.sh"], text=True).strip()
    os.environ.setdefault("CMAKE_BUILD_PARALLEL_LEVEL", jobs)
    with tempfile.TemporaryDirectory() as folder:
        built = Path(folder, _scikit_build().build_wheel(folder, config_settings, metadata_directory))
        repaired = Path(folder, "repaired")
        subprocess.run([sys.executable, "-m", "auditwheel", "repair", "--wheel-dir", repaired, built], check=True)
        (wheel,) = repaired.iterdir()
        os.makedirs(wheel_directory, exist_ok=True)
        shutil.move(wheel, Path(wheel_directory, wheel.name))
        return wheel.name


def build_sdist(sdist_directory: str, config_settings: dict[str, Any] | None = None) -> Any:
    return _scikit_build().build_sdist(sdist_directory, config_settings)
