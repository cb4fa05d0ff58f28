"""Makes the flash of three boards whose logs are as full as they ever get."""

import subprocess
from dataclasses import astuple, dataclass
from pathlib import Path

from monitor import HERE, ROOT


@dataclass(frozen=True)
class Pages:
    """The layout of a log, as in `quoring_flash_t`."""

    size: int
    word: int
    log: int
    snapshot: int = 1
    writes_in_order: bool = True


def build(name: str, *options: str | Path) -> Path:
    """Builds the programs of this folder, and returns where they are."""
    cargo = ROOT / "target/c"
    folder = cargo / "renode" / name
    configure: list[str | Path] = ["-B", folder, "-S", HERE, f"-DQUORING_CARGO_DIR={cargo}", *options]
    for arguments in (configure, ["--build", folder]):
        subprocess.run(["cmake", *arguments], check=True, stdout=subprocess.DEVNULL)
    return folder


def fill_logs(folder: Path, layouts: list[Pages], *, cluster: int, frame: int, state_bytes: int) -> list[Path]:
    """Returns a file in `folder` for each board. See fill.c."""
    files = [folder / f"log{number}" for number in range(len(layouts))]
    arguments: list[Path | int] = [build("host") / "fill", cluster, frame, state_bytes]
    for file, pages in zip(files, layouts):
        arguments += [file, *map(int, astuple(pages))]
    subprocess.run(list(map(str, arguments)), check=True)
    return files
