"""Starts Renode, and gives it commands."""

import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
RENODE = ROOT / "target/renode"

BOOLEANS = {"True": True, "False": False}


class Monitor:
    """Renode, which takes commands through a pipe. It keeps its settings in `folder`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        paths = {"CONDA_PREFIX": RENODE, "DOTNET_ROOT": RENODE / "lib/dotnet", "XDG_CONFIG_HOME": folder, "TMPDIR": folder}
        self.process = subprocess.Popen(
            [RENODE / "bin/renode", "--disable-gui", "--console", "--plain", "--hide-log"],
            cwd=RENODE / "share/renode-cli",
            env=os.environ | {name: str(path) for name, path in paths.items()},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )

    def ask(self, command: str) -> str:
        """Runs a command, and returns the last line of its answer."""
        assert self.process.stdin
        assert self.process.stdout
        print(command, 'echo "done"', sep="\n", file=self.process.stdin, flush=True)
        lines = [""]
        for line in map(str.strip, self.process.stdout):
            if line == "done":
                break
            if line and not line.endswith((command, 'echo "done"')):
                lines.append(line)
        else:
            sys.exit(f"Renode has ended at `{command}`:" + "\n".join(lines))
        answer = "\n".join(lines)
        assert "error" not in answer.lower(), f"`{command}` has failed:{answer}"
        return lines[-1]

    def run(self, seconds: float) -> None:
        self.ask(f'emulation RunFor "{seconds}"')

    def blank(self, size: int) -> Path:
        """Returns a file with this many bytes of erased flash."""
        path = self.folder / "blank"
        path.write_bytes(b"\xff" * size)
        return path


@contextmanager
def start_renode() -> Iterator[Monitor]:
    """Starts an emulation that runs in the same way each time."""
    with tempfile.TemporaryDirectory() as folder:
        monitor = Monitor(Path(folder))
        try:
            monitor.ask("logLevel 3")
            monitor.ask("emulation SetSeed 1")
            monitor.ask("emulation SetGlobalSerialExecution true")
            monitor.ask("emulation SetGlobalAdvanceImmediately true")
            monitor.ask('emulation SetGlobalQuantum "0.002"')
            yield monitor
        finally:
            monitor.process.kill()
            monitor.process.wait()


def set_speed(megahertz: int) -> str:
    """Returns the command that gives a processor its real speed: about three instructions in four
    cycles, because branches, loads and the flash take more than one. Renode's default is
    100 million.
    """
    return f"cpu PerformanceInMips {megahertz * 3 // 4}"


def address_of(program: Path, pattern: str) -> int:
    """Returns the address of the one symbol that matches a pattern."""
    symbols = subprocess.check_output(["arm-none-eabi-nm", program], text=True)
    [address] = re.findall(rf"^(\w+) . {pattern}$", symbols, re.MULTILINE)
    return int(address, 16)
