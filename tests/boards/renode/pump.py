#!/usr/bin/env python3
"""Runs the example `drivers/c/examples/pump` in Renode, with another chip on each board:
first with one bus, then with two.

usage: pump.py FOLDER

The folder has the linked programs. All times are those of the boards. `QUORING_LONG=1` gives full
logs also to the boards with two buses.
"""

import os
import struct
import sys
from pathlib import Path

from full_logs import Pages, fill_logs
from monitor import Monitor, start_renode
from stm32 import (
    ERASE_BUTTON,
    STM32F103,
    STM32F105_WITH_TWO_BUSES,
    STM32G0B1,
    STM32G0B1_WITH_TWO_BUSES,
    STM32H743,
    STM32H743_WITH_TWO_BUSES,
    Board,
    Chip,
    connect_boards,
)

# As in frames.h and pump.h.
START, STOP, SWAP = 1, 2, 3
FRAME, STATE_BYTES = 128, 8
FAILOVER = 3

# A button must be held for 3 s. A blank board listens to an id for as long, and then starts.
HOLD, JOINING = 3.1, 6

# The seconds in which the H743 erases all its pages. That is longer than its watchdog waits.
ERASING = 2

# As in quoring.h.
E_CRC = -72

# As in pump.c. A gap of two cycles means that a frame for the drive is missing.
DRIVE_CYCLE_MS = 50

# The panel sends a key within this time.
PANEL_CYCLE = 0.11

# The bytes of a health frame, and the cause for each bus.
CAUSE, CONCERNED_NODES = 3, 4
LINK_CAUSES = (17, 18)
FIRST_BUS, SECOND_BUS = 0, 1

# A fault is named within two election timeouts, and a health frame leaves each second.
REPORT = 3

# The logs of the three boards, as their firmware divides the flash. The machine's id follows them.
LAYOUTS = [Pages(2 << 10, word=8, log=9), Pages(2 << 10, word=2, log=9), Pages(128 << 10, word=32, log=5)]
CLUSTER = 4711
BLANK = 0xFFFF_FFFF

# The seconds for a start with a full log, an election, and the commands since the last snapshot.
SLOW_START = 15

ONE_BUS = {"stm32g0b1": STM32G0B1, "stm32f103": STM32F103, "stm32h743": STM32H743}
TWO_BUSES = {
    "stm32g0b1_two_links": STM32G0B1_WITH_TWO_BUSES,
    "stm32f105_two_links": STM32F105_WITH_TWO_BUSES,
    "stm32h743_two_links": STM32H743_WITH_TWO_BUSES,
}


class Pump:
    def __init__(self, monitor: Monitor, folder: Path, chips: dict[str, Chip]) -> None:
        self.monitor = monitor
        self.boards = connect_boards(monitor, [(chip, folder / f"{name}.elf") for name, chip in chips.items()])
        self.g0b1, self.f1, self.h743 = self.boards
        self.g0b1.add_devices("PumpDevices")

    def read(self, name: str) -> int:
        return int(self.g0b1.ask(f"devices {name}"), 16)

    def press(self, key: int) -> None:
        self.g0b1.ask(f"devices Key {key}")
        self.monitor.run(0.8)
        assert self.read("Key") == 0, "the press has no answer"

    def wait_for_report(self, board: int, cause: int, nodes: int) -> None:
        for _ in range(4 * REPORT):
            self.monitor.run(0.25)
            report = [self.read(f"Health {board} {at}") for at in (CAUSE, CONCERNED_NODES)]
            if report == [cause, nodes]:
                return
        raise AssertionError(f"board {board} reports {report} instead of {[cause, nodes]}")

    def stored_ids(self) -> list[int]:
        """Returns the id of the machine in the last page of each board."""
        pages = [board.chip.log.stop - layout.size for board, layout in zip(self.boards, LAYOUTS)]
        return [int(board.ask(f"sysbus ReadDoubleWord {page}"), 16) for board, page in zip(self.boards, pages)]

    def is_driven(self) -> bool:
        before = self.read("Frames")
        self.monitor.run(0.2)
        return self.read("Frames") > before


def a_new_machine_waits_for_a_person_and_then_pumps(pump: Pump) -> None:
    pump.monitor.run(4)
    assert not pump.is_driven()
    pump.g0b1.press(HOLD)
    assert pump.stored_ids()[1:] == [BLANK, BLANK]
    pump.monitor.run(JOINING + FAILOVER)
    pump.press(START)
    assert pump.read("Running") == 1
    [machine] = set(pump.stored_ids())
    assert machine not in (0, BLANK)


def a_loose_plug_does_not_start_the_stopped_pump(pump: Pump) -> None:
    # Only the model of this chip's controller keeps frames.
    for _ in range(10):
        leader = pump.boards[pump.read("Leader")]
        if leader is pump.g0b1:
            break
        leader.switch_off()
        leader.switch_on()
        pump.monitor.run(FAILOVER)
    pump.g0b1.plug(FIRST_BUS, is_in=False)
    pump.monitor.run(0.2)
    assert not pump.is_driven(), "the board with the plug was not the active node"
    pump.monitor.run(FAILOVER)
    pump.press(STOP)
    pump.g0b1.plug(FIRST_BUS, is_in=True)
    pump.monitor.run(1)
    assert pump.is_driven() and (pump.read("Running"), pump.read("Starts")) == (0, 1)


def one_stop_during_a_failover_is_obeyed(pump: Pump) -> None:
    """Sends it early and late in the output gap."""
    for delay in (0.001, 0.6):
        pump.press(START)
        old = pump.boards[pump.read("Leader")]
        assert pump.read("Running") != 0
        old.switch_off()
        pump.monitor.run(delay)
        frames, run_frames = pump.read("Frames"), pump.read("RunFrames")
        pump.g0b1.ask(f"devices SingleKey {STOP}")
        pump.monitor.run(PANEL_CYCLE)
        assert (pump.read("SingleKey"), pump.read("Frames")) == (0, frames), "the STOP has missed the gap"
        pump.monitor.run(FAILOVER)
        assert pump.is_driven()
        old.switch_on()
        pump.monitor.run(FAILOVER)
        assert pump.read("RunFrames") == run_frames


def the_watchdog_restarts_a_board_that_has_crashed(pump: Pump) -> None:
    pump.f1.crash()
    pump.monitor.run(0.5)
    assert pump.f1.last_error() != 0
    pump.monitor.run(FAILOVER)
    assert pump.f1.last_error() == 0 and pump.is_driven()


def the_two_small_chips_go_on_by_themselves(pump: Pump) -> None:
    pump.h743.hang()
    pump.monitor.run(FAILOVER)
    pump.press(SWAP)
    pump.press(START)
    assert pump.read("Running") == 2


def only_a_board_that_is_alone_is_erased_and_it_then_joins_as_a_spare(pump: Pump) -> None:
    [machine] = set(pump.stored_ids())
    pump.h743.switch_off()
    pump.h743.plug(FIRST_BUS, is_in=False)
    pump.h743.switch_on()
    pump.monitor.run(0.5)
    for board in (pump.f1, pump.h743):
        board.set_button(is_pressed=True, pin=ERASE_BUTTON)
    pump.monitor.run(HOLD)
    for board in (pump.f1, pump.h743):
        board.set_button(is_pressed=False, pin=ERASE_BUTTON)
    pump.monitor.run(ERASING)
    assert pump.stored_ids() == [machine, machine, 0]
    pump.h743.plug(FIRST_BUS, is_in=True)
    pump.monitor.run(JOINING + FAILOVER)
    pump.f1.switch_off()
    pump.monitor.run(FAILOVER)
    pump.press(SWAP)
    assert pump.read("Running") == 1


def each_board_starts_with_a_full_log_in_spite_of_its_watchdog(pump: Pump) -> None:
    logs = fill_logs(pump.monitor.folder, LAYOUTS, cluster=CLUSTER, frame=FRAME, state_bytes=STATE_BYTES)
    for board, log in zip(pump.boards, logs):
        log.write_bytes(log.read_bytes() + struct.pack("<ii", CLUSTER, ~CLUSTER))
        board.switch_off()
        board.load_log(log)
    # Two boards have a majority only if both have started.
    pump.g0b1.switch_on()
    pump.h743.switch_on()
    assert any(pump.is_driven() for _ in range(5 * SLOW_START)), "the machine does not start"
    pump.f1.switch_on()
    pump.press(START)
    assert pump.read("Running") == 1
    pump.h743.switch_off()
    pump.monitor.run(FAILOVER)
    pump.press(SWAP)
    assert pump.read("Running") == 2


def a_board_whose_crc_unit_computes_wrong_does_not_start(pump: Pump) -> None:
    boards = [pump.g0b1, pump.h743]
    for board in boards:
        board.switch_off()
        board.ask('sysbus SetHookAfterPeripheralRead sysbus.crc "if offset == 0: value ^= 1"')
        board.switch_on()
    pump.monitor.run(0.5)
    assert [board.last_error() for board in boards] == [E_CRC, E_CRC]


def cut_and_reconnect(pump: Pump, bus: int, boards: list[Board]) -> None:
    """Unplugs some boards from a bus for a while, during which the cluster must commit a press."""
    active = pump.read("Leader")
    running = pump.read("Running")
    pump.g0b1.ask("devices LongestGap 0")
    for board in boards:
        board.plug(bus, is_in=False)
    pump.wait_for_report(active, LINK_CAUSES[bus], nodes=0b111 - (1 << active))
    pump.press(SWAP)
    assert pump.read("Running") == 3 - running
    for board in boards:
        board.plug(bus, is_in=True)
    pump.wait_for_report(active, cause=0, nodes=0)
    assert pump.read("Leader") == active
    assert pump.read("LongestGap") < 2 * DRIVE_CYCLE_MS, pump.read("LongestGap")


def the_output_has_no_gap_when_the_first_bus_is_cut_behind_the_active_node_and_the_devices(pump: Pump) -> None:
    cut_and_reconnect(pump, FIRST_BUS, [board for board in pump.boards if board.number != pump.read("Leader")])


def the_output_has_no_gap_when_the_second_bus_is_cut(pump: Pump) -> None:
    cut_and_reconnect(pump, SECOND_BUS, pump.boards)


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    folder = Path(sys.argv[1]).resolve()
    # Each test goes on where the one before has ended.
    with_one_bus = [
        a_new_machine_waits_for_a_person_and_then_pumps,
        a_loose_plug_does_not_start_the_stopped_pump,
        one_stop_during_a_failover_is_obeyed,
        the_watchdog_restarts_a_board_that_has_crashed,
        the_two_small_chips_go_on_by_themselves,
        only_a_board_that_is_alone_is_erased_and_it_then_joins_as_a_spare,
        each_board_starts_with_a_full_log_in_spite_of_its_watchdog,
        a_board_whose_crc_unit_computes_wrong_does_not_start,
    ]
    with_two_buses = [
        a_new_machine_waits_for_a_person_and_then_pumps,
        the_output_has_no_gap_when_the_first_bus_is_cut_behind_the_active_node_and_the_devices,
        the_output_has_no_gap_when_the_second_bus_is_cut,
    ]
    if os.environ.get("QUORING_LONG") == "1":
        with_two_buses.append(each_board_starts_with_a_full_log_in_spite_of_its_watchdog)
    for name, chips, tests in [("one bus", ONE_BUS, with_one_bus), ("two buses", TWO_BUSES, with_two_buses)]:
        with start_renode() as monitor:
            pump = Pump(monitor, folder, chips)
            for test in tests:
                test(pump)
                print(f"{name}: {test.__name__.replace('_', ' ')}", flush=True)


if __name__ == "__main__":
    main()
