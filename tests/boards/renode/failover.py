#!/usr/bin/env python3
"""Measures the failover of three boards that keep the log in a flash bank without code. Erases,
writes and the boards' CAN frames take their real time.

usage: failover.py {pump|doser} {g0b1re|g474re} PROGRAM [PROGRAM_IN_BOTH_BANKS]

`pump` is the example in C, and `doser` the one in Rust. The second program reaches into the bank of
the log, and must refuse to start. All times are those of the boards.
"""

import struct
import sys
from collections.abc import Callable
from dataclasses import dataclass, replace
from itertools import pairwise
from pathlib import Path
from statistics import median

import rtt
from doser import paint_stack, peak_stack
from monitor import BOOLEANS, Monitor, start_renode
from stm32 import STM32G0B1RE, STM32G474RE, Board, Chip, connect_boards, with_pll

MS = 1000

# A button must be held for 3 s. A blank board listens to an id for as long, and then starts.
HOLD, JOINING = 3.1, 9

# The seconds in which a board starts and catches up.
RETURN = 1

# The microseconds of an erase and of a write.
TYPICAL = (22_000, 82)
WORST = {"g0b1re": (40_000, 125), "g474re": (24_500, 84)}

# Both examples send this frame with this period, and a poll may delay it. Only the doser also
# drives the pin.
ACTUATOR, PERIOD, JITTER = 0x202, 50 * MS, 15 * MS

CUTS = 3

# The seconds before a cut, for different phases of the heartbeats.
PHASES = [0.007 * (cut + 1) for cut in range(2 * CUTS)]

# The seconds in which a command is sent and applied.
PAUSE = 0.1

# The median gap on the G474 is shorter than this if no commands arrive.
USUAL_GAP = 100 * MS

# The pages of the two snapshots. The last page of the flash, with the machine id, follows them.
SNAPSHOTS = (0x0807_E800, 0x0807_F000)

# As in quoring.h.
E_PAGE = -31


@dataclass(frozen=True)
class Example:
    # The identifier and the byte of a command that makes the actuator run.
    command: tuple[int, int]
    chips: dict[str, Chip]
    longest_gap: Callable[[Board], int]
    has_refused: Callable[[Board], bool]
    # Why its median gap misses `USUAL_GAP`, if it is known to.
    known_failure: str | None = None


PUMP = Example(
    command=(0x302, 1),
    chips={
        "g0b1re": with_pll(STM32G0B1RE, megahertz=64),
        "g474re": with_pll(replace(STM32G474RE, id_pins=(("A", 4), ("A", 7))), megahertz=144),
    },
    longest_gap=lambda board: board.read("longest_gap_us"),
    has_refused=lambda board: board.last_error() == E_PAGE,
)
DOSER = Example(
    command=(0x210, 255),
    chips={
        "g0b1re": with_pll(STM32G0B1RE, megahertz=64),
        "g474re": with_pll(replace(STM32G474RE, id_pins=(("A", 4), ("A", 7))), megahertz=144),
    },
    longest_gap=lambda board: struct.unpack_from("<QQ", rtt.arguments_of(board, "longest gap"))[1],
    has_refused=lambda board: any(b"would stall the program" in frame for frame in rtt.read_frames(board)),
    known_failure="the restart penalty of both standbys delays the election",
)


def flash(board: Board, query: str) -> int:
    return int(board.ask(f"timedFlash {query}"), 16)


class Machine:
    def __init__(self, monitor: Monitor, example: Example, chip: Chip, program: Path) -> None:
        self.monitor = monitor
        self.example = example
        self.boards = connect_boards(monitor, [(chip, program)] * 3)
        self.boards[0].add_devices("FailoverDevices")
        for board in self.boards:
            board.ask(f"can ClockMegahertz {chip.megahertz}")
            if example is DOSER:
                paint_stack(board)
        monitor.run(0.1)
        self.longest_gap = example.longest_gap(self.boards[0])

    def devices(self, command: str) -> str:
        return self.boards[0].ask(f"devices {command}")

    def take_arrivals(self) -> list[int]:
        return [int(time) for time in self.devices("TakeArrivals").split()]

    def now(self) -> int:
        return int(self.devices("Micros"), 16)

    def active(self) -> Board:
        [board] = [board for board in self.boards if BOOLEANS[board.ask(f"can IsLastSenderOf {ACTUATOR}")]]
        return board

    def set_flash_times(self, erase: int, write: int) -> None:
        for board in self.boards:
            board.ask(f"timedFlash EraseMicros {erase}; timedFlash WriteMicros {write}")

    def start_commands(self) -> None:
        self.devices("Repeat {} {}".format(*self.example.command))

    def commission(self) -> None:
        self.monitor.run(1)
        self.boards[0].press(HOLD)
        self.start_commands()
        deadline = self.now() + JOINING * 1000 * MS
        while not self.take_arrivals():
            assert self.now() < deadline, "the machine does not start"
            self.monitor.run(0.5)
        # Renode delivers a frame at the end of a quantum.
        self.monitor.ask('emulation SetGlobalQuantum "0.0002"')
        self.monitor.run(RETURN)

    def run_without_drop(self, is_done: Callable[[], bool], step: float) -> int:
        """Runs until a condition holds. Returns the longest time between two output frames."""
        active = self.active()
        drops = active.ask("time Drops")
        self.take_arrivals()
        begin = self.now()
        while not is_done():
            assert self.now() < begin + 120_000 * MS, "the condition is never met"
            self.monitor.run(step)
            assert active.ask("time Drops") == drops, f"the pin has dropped before {self.now()} us"
        assert self.active() is active, "the output has moved to another board"
        longest = max(second - first for first, second in pairwise([begin, *self.take_arrivals(), self.now()]))
        assert longest <= PERIOD + JITTER, f"the actuator had no frame for {longest} us"
        self.check()
        return longest

    def wait(self, seconds: float) -> None:
        end = self.now() + round(seconds * 1000 * MS)
        self.run_without_drop(lambda: self.now() >= end, seconds)

    def measure_load(self) -> float:
        active = self.active()
        before = int(active.ask("cpu ExecutedInstructions"), 16)
        self.wait(1)
        return (int(active.ask("cpu ExecutedInstructions"), 16) - before) / 1e6

    def wait_for_snapshots(self) -> int:
        """Runs until each board has erased pages and written a snapshot."""

        def counts() -> list[int]:
            erases = [flash(board, "Erases") for board in self.boards]
            return erases + [sum(flash(board, f"WritesTo {page}") for page in SNAPSHOTS) for board in self.boards]

        before = counts()
        return self.run_without_drop(lambda: all(new > old for old, new in zip(before, counts())), 1)

    def wait_for_erase_of_standby(self) -> None:
        """Runs until a standby is in the first half of an erase."""
        active = self.active()
        standbys = [board for board in self.boards if board is not active]
        half = flash(active, "EraseMicros") // 2
        self.run_without_drop(lambda: any(flash(board, "EraseRemainder") > half for board in standbys), half / 1e6)

    def cut_power(self) -> int:
        """Returns the time from the active board's power loss to the next board's first frame."""
        old = self.active()
        old.switch_off()
        cut = self.now()
        self.monitor.run(0.001)  # for a frame that has just left
        self.take_arrivals()
        self.monitor.run(2 * self.longest_gap / 1e6)
        arrivals = self.take_arrivals()
        assert arrivals, "no board has taken over"
        assert self.active() is not old
        old.switch_on()
        self.wait(RETURN)
        return arrivals[0] - cut

    def cut_after(self, seconds: float) -> int:
        self.wait(seconds)
        return self.cut_power()

    def cut_without_commands(self, phase: float) -> int:
        self.devices("StopCommands")
        gap = self.cut_after(PAUSE + phase)
        # A doser that has restarted needs a new dose.
        self.start_commands()
        self.wait(PAUSE)
        return gap

    def check(self) -> None:
        assert not BOOLEANS[self.boards[0].ask("time HasOverlapped")], "split brain"
        for board in self.boards:
            violation = board.ask("timedFlash Violation")
            assert violation == "none", f"board {board.number}: {violation}"

    def report(self, name: str, gaps: list[int]) -> None:
        print(f"{name}:", *(f"{gap / MS:.0f}" for gap in gaps), f"ms, median {median(gaps) / MS:.0f} ms", flush=True)
        assert max(gaps) <= self.longest_gap


def check_median(example: Example, gap: float) -> None:
    if example.known_failure:
        assert gap >= USUAL_GAP, "the median gap is short enough now: delete the example's `known_failure`"
        print(f"known failure: the median gap is not below {USUAL_GAP // MS} ms: {example.known_failure}", flush=True)
    else:
        assert gap < USUAL_GAP, f"the median gap is not below {USUAL_GAP // MS} ms"


def measure(example: Example, chip_name: str, program: Path) -> None:
    with start_renode() as monitor:
        machine = Machine(monitor, example, example.chips[chip_name], program)
        bit_rate = int(machine.boards[0].ask("can BitRate"), 16)
        print(f"{bit_rate // 1000} kbit/s, reported longest gap {machine.longest_gap / MS:.0f} ms", flush=True)
        machine.commission()
        machine.set_flash_times(*WORST[chip_name])
        print(f"the active board executes {machine.measure_load():.1f} million instructions a second", flush=True)
        interval = machine.wait_for_snapshots()
        print(f"no drop during erases and snapshots; frames at most {interval / MS:.0f} ms apart", flush=True)
        gaps = []
        for _ in range(CUTS):
            machine.wait_for_erase_of_standby()
            gaps.append(machine.cut_power())
        machine.report("gaps while a standby erases, with the worst flash times", gaps)
        machine.set_flash_times(*TYPICAL)
        gaps = [machine.cut_after(phase) for phase in PHASES]
        machine.report("gaps at other times, with typical flash times", gaps)
        gaps = [machine.cut_without_commands(phase) for phase in PHASES]
        machine.report("the same without commands", gaps)
        if chip_name == "g474re":
            check_median(example, median(gaps))
        if example is DOSER:
            print(f"peak stack: {max(map(peak_stack, machine.boards))} bytes", flush=True)


def check_refusal(example: Example, chip: Chip, program: Path) -> None:
    executable_bank = (
        "sysbus Unregister bank",
        'machine LoadPlatformDescriptionFromString "code: Memory.MappedMemory @ sysbus 0x08040000 { size: 0x40000 }"',
    )
    with start_renode() as monitor:
        [board] = connect_boards(monitor, [(replace(chip, corrections=chip.corrections + executable_bank), program)])
        monitor.run(0.02)
        assert example.has_refused(board)
        assert not board.drives() and flash(board, "Erases") == 0
        print("a program that reaches into the bank of the log refuses to start", flush=True)


def main() -> None:
    match sys.argv[1:]:
        case ["pump" | "doser" as name, "g0b1re" | "g474re" as chip_name, program, *others] if len(others) <= 1:
            example = PUMP if name == "pump" else DOSER
            for other in others:
                check_refusal(example, example.chips[chip_name], Path(other).resolve())
            measure(example, chip_name, Path(program).resolve())
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
