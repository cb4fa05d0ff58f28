#!/usr/bin/env python3
"""Measures the startup time with a full log in Renode, and compares it with c-on-stm32.md.

usage: starts.py
"""

import re
from dataclasses import replace
from pathlib import Path

from full_logs import Pages, build, fill_logs
from monitor import ROOT, Monitor, address_of, start_renode
from stm32 import STM32G0B1, STM32H743, Chip, connect_boards

GUIDE = ROOT / "drivers/guide/c-on-stm32.md"
CLUSTER, FRAME, STATE_BYTES = 7, 128, 8

# The hook is due after 20 ms, and the work between two reads may add as much as a poll takes.
LONGEST_STRETCH_US = 30_000

# The figures are rounded, and change a little with the compiler.
TOLERANCE = 1.2

STM32G0B1_WITH_LARGE_LOG = replace(STM32G0B1, log=range(0x0803_0000, 0x0804_0000))

ROWS = [
    ("stm32g0b1", STM32G0B1_WITH_LARGE_LOG, Pages(2 << 10, word=8, log=10)),
    ("stm32g0b1", STM32G0B1_WITH_LARGE_LOG, Pages(2 << 10, word=8, log=30)),
    ("stm32h743", STM32H743, Pages(128 << 10, word=32, log=6)),
    ("stm32g0b1", STM32G0B1_WITH_LARGE_LOG, Pages(4 << 10, word=4, log=10)),
]


def measure(monitor: Monitor, chip: Chip, program: Path, pages: Pages) -> tuple[int, int]:
    """Returns the microseconds of the start, and of its longest part without `idle`."""
    [board] = connect_boards(monitor, [(chip, program)])
    board.load_log(fill_logs(monitor.folder, [pages] * 3, cluster=CLUSTER, frame=FRAME, state_bytes=STATE_BYTES)[0])
    settings = address_of(program, "settings")
    for at, value in enumerate([CLUSTER, STATE_BYTES, chip.log.start, pages.size, pages.word, pages.log]):
        board.ask(f"sysbus WriteDoubleWord {settings + 4 * at} {value}")
    monitor.run(10)
    assert board.read("start_us") > 0, f"the node has not started: {board.last_error()}"
    return board.read("start_us"), board.read("stretch_us")


def main() -> None:
    programs = build("chips", "--toolchain", ROOT / "drivers/c/examples/boards/arm.cmake")
    for name, chip, pages in ROWS:
        with start_renode() as monitor:
            start_us, stretch_us = measure(monitor, chip, programs / f"{name}.elf", pages)
        log = f"{pages.log} × {pages.size >> 10} KiB"
        print(f"{log}: a start takes {start_us / 1e6:.2f} s, and {stretch_us // 1000} ms without idle", flush=True)
        assert stretch_us <= LONGEST_STRETCH_US
        [published] = re.findall(rf"\| {log} \| \d+ \| ([\d.]+) \|$", GUIDE.read_text(), re.MULTILINE)
        assert 1 / TOLERANCE < float(published) * 1e6 / start_us < TOLERANCE, f"{GUIDE.name} says {published} s"


if __name__ == "__main__":
    main()
