"""Packs and unpacks a folder with what a deployment depends on: file times and checksum attributes."""

import os
import pathlib
import tarfile

ATTRIBUTE_HEADER = "SCHILY.xattr."  # as GNU tar --xattrs writes them


def pack(folder: pathlib.Path, archive: pathlib.Path) -> None:
    def describe(member: tarfile.TarInfo) -> tarfile.TarInfo:
        path = folder / member.name
        member.uid = member.gid = 0
        member.uname = member.gname = ""
        member.pax_headers = {ATTRIBUTE_HEADER + name: os.getxattr(path, name).decode() for name in os.listxattr(path)}
        return member

    with tarfile.open(archive, "w:xz", format=tarfile.PAX_FORMAT) as tar:
        for name in sorted(os.listdir(folder)):
            tar.add(folder / name, name, filter=describe)


def unpack(archive: pathlib.Path, folder: pathlib.Path) -> None:
    with tarfile.open(archive) as tar:
        for member in tar:
            path = folder / member.name
            content = tar.extractfile(member)
            if content is None:
                path.mkdir(parents=True)
                continue
            path.write_bytes(content.read())
            for name, value in member.pax_headers.items():
                if name.startswith(ATTRIBUTE_HEADER):
                    os.setxattr(path, name.removeprefix(ATTRIBUTE_HEADER), value.encode())
            os.utime(path, (member.mtime, member.mtime))
