"""licenses.py BINARIES OUTPUT: collects the licenses of what the binaries in a folder link or have compiled in.

OUTPUT/INDEX.txt names each library's package, version and source package.
"""

import importlib.metadata
import re
import shutil
import subprocess
import sys
from pathlib import Path

# auditwheel does not bundle these.
_OF_THE_SYSTEM = re.compile(r"lib(c|m|dl|rt|pthread|resolv|gcc_s|stdc\+\+|z)\.so")
_BOOST = [path.name for path in Path("/usr/share/doc").glob("libboost1.*[0-9]-dev")] or ["libboost-dev"]
_HEADER_PACKAGES = [*_BOOST, "libcli11-dev", "libfmt-dev", "libtomlplusplus-dev", "nlohmann-json3-dev"]


def output_of(*command: str | Path) -> str:
    """Empty if the program is missing."""
    if not shutil.which(command[0]):
        return ""
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


def linked_libraries(folder: Path) -> dict[str, Path]:
    binaries = [path for path in folder.iterdir() if path.suffix in ("", ".so") and path.is_file()]
    found = re.findall(r"^\s*(\S+) => (/.*) \(0x", output_of("ldd", *binaries), re.MULTILINE)
    return {name: Path(path) for name, path in found if not _OF_THE_SYSTEM.match(name)}


def debian_packages(libraries: dict[str, Path]) -> dict[str, str]:
    """Maps libraries to their packages. dpkg knows some below /lib, and others below /usr/lib."""
    paths: dict[str, str] = {}
    for name, path in libraries.items():
        real = str(path.resolve())
        paths |= {real: name, real.removeprefix("/usr"): name}
    found = re.findall(r"^([^\s:,]+)\S*: (/.*)$", output_of("dpkg-query", "--search", *paths), re.MULTILINE)
    return {paths[path]: package for package, path in found}


def copy_debian(package: str, output: Path) -> str | None:
    copyright_file = Path("/usr/share/doc", package, "copyright")
    if not copyright_file.exists():
        return None
    shutil.copyfile(copyright_file, output / f"{package}.txt")
    version = output_of("dpkg-query", "--show", "--showformat=${Version}, source ${source:Package}\n", package)
    return f"{package}.txt (Debian {version.splitlines()[0]})"


def copy_wheel(distribution: importlib.metadata.Distribution, output: Path) -> str | None:
    files = [file for file in distribution.files or [] if re.search(r"dist-info/(.*/)?(LICENSE|NOTICE)", str(file))]
    name = distribution.metadata["Name"]
    if not files:
        return None
    (output / f"{name}.txt").write_bytes(b"\n".join(file.read_binary() for file in files))
    return f"{name}.txt (PyPI {distribution.version})"


def main() -> None:
    binaries, output = Path(sys.argv[1]), Path(sys.argv[2])
    output.mkdir(parents=True, exist_ok=True)
    libraries = linked_libraries(binaries)
    packages = debian_packages(libraries) | {package: package for package in _HEADER_PACKAGES}
    notes = {name: copy_debian(package, output) for name, package in packages.items()}
    nanobind = importlib.metadata.distribution("nanobind")
    notes["nanobind"] = copy_wheel(nanobind, output)
    source = Path(str(nanobind.locate_file("nanobind/ext/robin_map/include/tsl/robin_map.h"))).read_text()
    (output / "robin_map.txt").write_text(source.partition("#ifndef")[0])  # its license is its first comment
    notes["robin_map"] = "robin_map.txt (part of nanobind)"
    for name in libraries.keys() - packages.keys():
        beside = importlib.metadata.distributions(name="pyarrow", path=[str(libraries[name].parents[1])])
        notes[name] = next((copy_wheel(distribution, output) for distribution in beside), None)
    # Debian's copyright files refer to these texts.
    if Path("/usr/share/common-licenses").is_dir():
        shutil.copytree("/usr/share/common-licenses", output / "common-licenses", dirs_exist_ok=True)
    lines = [f"{name}: {note or 'NO LICENSE FOUND'}\n" for name, note in sorted(notes.items())]
    header = "The libraries are separate files in lakestream.libs, and may be replaced.\n"
    header += "`apt-get source NAME` on the Debian release of the build gives a package's source.\n\n"
    (output / "INDEX.txt").write_text(header + "".join(lines))
    if unknown := sorted(name for name, note in notes.items() if not note):
        print(f"WARNING: no license found for {', '.join(unknown)}; do not distribute this wheel", file=sys.stderr)


if __name__ == "__main__":
    main()
