#!/usr/bin/env python3
"""Runs the example `cold_room` on three STM32G474RE, and lets the active board hang with each of its
two pins on.

usage: cold_room.py PROGRAM

Build the program with the feature `cold-room/short-min-off`. All times are those of the boards.
"""

import struct
import sys
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

import rtt
from doser import paint_stack, peak_stack
from failover import DOSER, HOLD, JOINING, MS, RETURN
from monitor import BOOLEANS, HERE, Monitor, start_renode
from stm32 import Board, connect_boards

# The keys of the panel.
COOL, DEFROST = 1, 2
SET_POINT = 4

# The registers of port A, and the mode of an alternate function.
MODER, AFRL, ALTERNATE = 0x4800_0000, 0x4800_0020, 2

# Longer than the period of the counter of TIM3.
WRAP = 7


@dataclass(frozen=True)
class Load:
    name: str
    timer: str
    # The number of its pin in port A, and the alternate function of the timer there.
    pin: int
    function: int
    release: int
    min_off: int

    def is_connected(self, board: Board) -> bool:
        modes, functions = (int(board.ask(f"sysbus ReadDoubleWord {at}"), 16) for at in (MODER, AFRL))
        return (modes >> 2 * self.pin & 3, functions >> 4 * self.pin & 15) == (ALTERNATE, self.function)

    def is_on(self, board: Board) -> bool:
        return BOOLEANS[board.ask(f"{self.timer} IsHigh")]

    def drops(self, board: Board) -> int:
        return int(board.ask(f"{self.timer} Drops"), 16)

    def last_edge(self, board: Board) -> int:
        return int(board.ask(f"{self.timer} LastEdge"), 16)


COMPRESSOR = Load("compressor", "time", pin=1, function=1, release=50 * MS, min_off=2000 * MS)
HEATER = Load("heater", "pinTimer", pin=7, function=2, release=10 * MS, min_off=0)


def display(board: Board) -> tuple[bool, bool]:
    """Returns whether the board is active and defrosts, as the task with the handle has logged."""
    is_active, is_defrosting = rtt.all_arguments_of(board, "defrosting")[-1][:2]
    return bool(is_active), bool(is_defrosting)


class Room:
    def __init__(self, monitor: Monitor, program: Path) -> None:
        self.monitor = monitor
        chip = replace(DOSER.chips["g474re"], id_pins=(("B", 4), ("B", 5)))
        self.boards = connect_boards(monitor, [(chip, program)] * 3)
        self.boards[0].add_devices("ColdRoomDevices")
        monitor.ask(f'include "{HERE / "PinTimer.cs"}"')
        for board in self.boards:
            timer = "pinTimer: Timers.PinTimer @ sysbus 0x40000400 { channel: 2; hertz: 144000000 }"
            board.ask(f'machine LoadPlatformDescriptionFromString "{timer}"')
            board.ask(f"can ClockMegahertz {board.chip.megahertz}")
            paint_stack(board)
        monitor.run(0.1)
        self.timeout, self.longest_gap = struct.unpack_from("<QQ", rtt.arguments_of(self.boards[0], "longest gap"))

    def devices(self, command: str) -> str:
        return self.boards[0].ask(f"devices {command}")

    def now(self) -> int:
        return int(self.devices("Micros"), 16)

    def run_until(self, is_done: Callable[[], bool], problem: str) -> None:
        deadline = self.now() + JOINING * 1000 * MS
        while not is_done():
            assert self.now() < deadline, problem
            self.monitor.run(0.1)

    def wait_for(self, load: Load) -> Board:
        """Runs until a board drives a load, and returns that board."""
        self.run_until(lambda: any(map(load.is_on, self.boards)), f"no board drives the {load.name}")
        [board] = filter(load.is_on, self.boards)
        return board

    def commission(self) -> None:
        self.monitor.run(1)
        assert all(load.is_connected(board) for load in (COMPRESSOR, HEATER) for board in self.boards)
        self.boards[0].press(HOLD)
        self.run_until(lambda: BOOLEANS[self.devices("HasFanFrame")], "the machine does not start")
        # Renode delivers a frame at the end of a quantum.
        self.monitor.ask('emulation SetGlobalQuantum "0.0005"')
        self.monitor.run(RETURN)

    def check_steady(self, load: Load, seconds: float) -> None:
        active = self.wait_for(load)
        drops = load.drops(active)
        self.monitor.run(seconds)
        assert load.is_on(active) and load.drops(active) == drops, f"the {load.name} has dropped"
        other = HEATER if load is COMPRESSOR else COMPRESSOR
        assert not any(map(other.is_on, self.boards)), "both loads are on"
        assert list(map(display, self.boards)) == [(board is active, load is HEATER) for board in self.boards]

    def hang(self, load: Load) -> None:
        """Stops the active board's processor, so that no interrupt handler runs either."""
        old = self.wait_for(load)
        old.hang()
        start = self.now()
        # The watchdog needs much longer.
        self.monitor.run(self.timeout / 1e6)
        off = load.last_edge(old)
        assert not load.is_on(old) and start < off <= start + self.timeout - load.release, "the pin outlasts the lease"
        new = self.wait_for(load)
        on = load.last_edge(new)
        print(f"{load.name}: off {(off - start) / MS:.1f} ms after a hang, on again {(on - off) / MS:.1f} ms later")
        assert new is not old and on >= off + load.release + load.min_off, "the next board is too early"
        # The minimum off time starts with the new lease, and has a margin for the clock's drift.
        assert on <= start + self.longest_gap + load.release + load.min_off + MS, "the next board is too late"
        old.switch_off()
        old.switch_on()
        self.check_steady(load, RETURN)

    def check(self) -> None:
        for load in (COMPRESSOR, HEATER):
            assert not BOOLEANS[self.boards[0].ask(f"{load.timer} HasOverlapped")], f"split brain at the {load.name}"
        assert all(board.ask("timedFlash Violation") == "none" for board in self.boards)


def run(program: Path) -> None:
    with start_renode() as monitor:
        room = Room(monitor, program)
        print(f"election timeout {room.timeout / MS:.0f} ms, longest gap {room.longest_gap / MS:.0f} ms", flush=True)
        room.commission()
        room.devices(f"Press {COOL} {SET_POINT}")
        room.check_steady(COMPRESSOR, 0.5)
        room.hang(COMPRESSOR)

        room.devices(f"Press {DEFROST} 0")
        active = room.wait_for(HEATER)
        assert HEATER.last_edge(active) >= COMPRESSOR.last_edge(active) + COMPRESSOR.release, "the loads overlap"
        room.check_steady(HEATER, WRAP)
        room.hang(HEATER)
        room.check()
        print(f"no overlap, and all displays are right; peak stack: {max(map(peak_stack, room.boards))} bytes")


def main() -> None:
    match sys.argv[1:]:
        case [program]:
            run(Path(program).resolve())
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
