"""What the checks of `Service` and of `quoring serve` share."""

import subprocess
import tarfile
import time
from collections.abc import Callable
from pathlib import Path

from store import anonymous

STORED = Path(__file__).resolve().with_name("stored")


def until(condition: Callable[[], object], wish: str) -> None:
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end, f"not within a minute: {wish}"
        time.sleep(0.1)


def pack(folder: Path, case: str) -> None:
    (STORED / case).mkdir()
    with tarfile.open(STORED / case / "folders.tar.xz", "x:xz") as archive:
        archive.add(folder, ".", filter=anonymous)


def unpack(case: str, folder: Path) -> None:
    folder.mkdir(exist_ok=True)
    subprocess.run(["tar", "xf", STORED / case / "folders.tar.xz", "-C", folder], check=True)
