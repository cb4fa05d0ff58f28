"""What the checks of `Service` and of `quoring serve` share."""

import subprocess
import tarfile
import time
from collections.abc import Callable
from pathlib import Path


def until(condition: Callable[[], object], wish: str) -> None:
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end, f"not within a minute: {wish}"
        time.sleep(0.1)


def pack(folder: Path, stored: Path) -> None:
    def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        return entry.replace(uid=0, gid=0, uname="", gname="", mtime=0, deep=False)

    stored.mkdir()
    with tarfile.open(stored / "folders.tar.xz", "x:xz") as archive:
        archive.add(folder, ".", filter=anonymous)


def unpack(stored: Path, folder: Path) -> None:
    folder.mkdir(exist_ok=True)
    subprocess.run(["tar", "xf", stored / "folders.tar.xz", "-C", folder], check=True)
