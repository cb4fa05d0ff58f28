#!/usr/bin/env python3
"""Runs an example of `drivers/examples/chips` with two CAN buses on three boards in Renode.

usage: two_buses.py {doser|long_frames|witness} PROGRAM

`doser` is the example `two_buses` of the STM32G0B1. Its sensor and its pump are on the first bus.
All times are those of the boards.
"""

import sys
from dataclasses import replace
from pathlib import Path

from doser import (
    DOSE,
    ENDLESS_LOOP,
    G0B1_FAILOVER,
    HOLD,
    JOINING,
    LARGEST_STACK,
    LEASE,
    Doser,
    a_new_machine_waits_for_commissioning_and_then_doses,
    is_started,
    paint_stack,
    peak_stack,
    replace_idle,
)
from monitor import BOOLEANS, Monitor, start_renode
from stm32 import (
    STM32G0B1_WITH_TWO_BUSES,
    STM32G474RE_WITH_TWO_BUSES,
    Board,
    connect_boards,
    with_pll,
)

FIRST_BUS, SECOND_BUS = 0, 1

# The timeout of the sensor, and the period of the outputs.
SENSOR, PERIOD = 0.3, 0.05

# The seconds in which the boards notice a broken bus, and a restarted board catches up.
SETTLING = 2

RNG = 'machine LoadPlatformDescriptionFromString "rng: Miscellaneous.STM32F4_RNG @ sysbus 0x50060800 { -> nvic@90 }"'


def plug(boards: list[Board], bus: int, is_in: bool) -> None:
    for board in boards:
        board.plug(bus, is_in)


def cut_without_gap(doser: Doser, boards: list[Board], bus: int) -> None:
    active = doser.active()
    drops = active.ask("time Drops")
    plug(boards, bus, is_in=False)
    doser.monitor.run(SETTLING)
    assert doser.active() is active and active.ask("time Drops") == drops, "the output had a gap"


def fail_over(doser: Doser) -> Board:
    """Cuts the power of the active board, and returns that board."""
    old = doser.active()
    old.switch_off()
    doser.monitor.run(doser.failover)
    assert doser.active() is not old
    return old


def repair(doser: Doser, board: Board, bus: int) -> None:
    plug(doser.boards, bus, is_in=True)
    board.switch_on()
    doser.monitor.run(SETTLING)
    # A board that has restarted needs a new dose.
    doser.dose(DOSE)


def the_pump_gets_its_frames_on_time(doser: Doser) -> None:
    """An overloaded processor stretches the period, and delays commands."""
    assert doser.frames_in(20 * PERIOD, "Frames") >= 19


def the_dose_survives_a_cut_of_the_second_bus_and_then_a_failover(doser: Doser) -> None:
    doser.dose(DOSE)
    cut_without_gap(doser, doser.boards, SECOND_BUS)
    repair(doser, fail_over(doser), SECOND_BUS)


def a_board_behind_a_cut_of_the_first_bus_votes_but_does_not_dose(doser: Doser) -> None:
    """After the power loss, the two remaining boards share only the second bus."""
    behind, successor = doser.others(doser.active())
    cut_without_gap(doser, [behind], FIRST_BUS)
    old = fail_over(doser)
    assert doser.active() is successor
    repair(doser, old, FIRST_BUS)


def nobody_doses_without_the_first_bus_and_the_dose_resumes_after_its_repair(doser: Doser) -> None:
    old = doser.active()
    plug(doser.boards, FIRST_BUS, is_in=False)
    doser.monitor.run(SENSOR + LEASE)
    assert doser.is_off()
    old.switch_off()
    doser.monitor.run(SETTLING)
    assert doser.is_off()
    plug(doser.boards, FIRST_BUS, is_in=True)
    doser.monitor.run(doser.failover)
    assert doser.active() is not old


def the_witness_lets_one_board_take_over(doser: Doser) -> None:
    doser.dose(DOSE)
    cut_without_gap(doser, doser.boards[2:], FIRST_BUS)
    fail_over(doser)


def print_peak_stack(boards: list[Board]) -> None:
    stacks = list(map(peak_stack, boards))
    print("peak stacks:", *stacks, "bytes", flush=True)
    assert max(stacks) <= LARGEST_STACK


def run_doser(monitor: Monitor, program: Path) -> None:
    doser = Doser(monitor, [(with_pll(STM32G0B1_WITH_TWO_BUSES, megahertz=64), program)] * 3, G0B1_FAILOVER)
    for board in doser.boards:
        paint_stack(board)
    doser.run(
        a_new_machine_waits_for_commissioning_and_then_doses,
        the_pump_gets_its_frames_on_time,
        the_dose_survives_a_cut_of_the_second_bus_and_then_a_failover,
        a_board_behind_a_cut_of_the_first_bus_votes_but_does_not_dose,
        nobody_doses_without_the_first_bus_and_the_dose_resumes_after_its_repair,
    )
    print_peak_stack(doser.boards)


def run_witness(monitor: Monitor, program: Path) -> None:
    chip = with_pll(STM32G474RE_WITH_TWO_BUSES, megahertz=144)
    chip = replace(chip, id_pins=(("B", 4), ("B", 5)), corrections=(*chip.corrections, RNG))
    doser = Doser(monitor, [(chip, program)] * 3, failover=1)
    for board in doser.boards:
        paint_stack(board)
    doser.run(a_new_machine_waits_for_commissioning_and_then_doses, the_witness_lets_one_board_take_over)
    print_peak_stack(doser.boards)


def waiting_outputs(board: Board) -> list[bool]:
    return [BOOLEANS[board.ask(query)] for query in ("can IsWaiting 0x204", "can2 IsWaiting 0x203")]


def leave_outputs_waiting(active: Board, receiver: Board) -> None:
    """Unplugs a board just before its outputs. It retries if a heartbeat fills a controller."""
    for _ in range(20):
        receiver.ask("devices TakeFrame")
        while receiver.ask("devices TakeFrame") == "none":
            active.monitor.run(0.002)
        active.monitor.run(PERIOD - 0.01)
        for bus in (FIRST_BUS, SECOND_BUS):
            active.plug(bus, is_in=False)
        active.monitor.run(0.016)
        if all(waiting_outputs(active)):
            return
        for bus in (FIRST_BUS, SECOND_BUS):
            active.plug(bus, is_in=True)
        active.monitor.run(PERIOD)
    raise AssertionError("the outputs never wait on both buses")


def run_long_frames(monitor: Monitor, program: Path) -> None:
    boards = connect_boards(monitor, [(STM32G0B1_WITH_TWO_BUSES, program)] * 3)
    for bus in (FIRST_BUS, SECOND_BUS):
        boards[bus].add_devices("GatewayDevices", bus)
    boards[SECOND_BUS].ask("devices HasSensor true")
    for board in boards:
        paint_stack(board)
    monitor.run(3)
    boards[0].press(HOLD)
    monitor.run(JOINING + G0B1_FAILOVER)
    samples = bytes(range(1, 65))
    assert boards[SECOND_BUS].ask("devices TakeFrame") == f"203 fd {samples.hex('-').upper()}"
    assert boards[FIRST_BUS].ask("devices TakeFrame") == f"204 classic {samples[:8].hex('-').upper()}"
    print("a frame of 64 bytes arrives and leaves whole, and each output stays on its bus", flush=True)

    [active] = [board for board in boards if BOOLEANS[board.ask("can2 IsLastSenderOf 0x203")]]
    leave_outputs_waiting(active, boards[SECOND_BUS])
    replace_idle(active, ENDLESS_LOOP)
    monitor.run(LEASE)
    assert waiting_outputs(active) == [False, False]
    assert is_started(active), "the watchdog has emptied the controllers"
    print("a board that hangs withdraws its frames from both buses", flush=True)
    print_peak_stack(boards)


def main() -> None:
    runs = {"doser": run_doser, "long_frames": run_long_frames, "witness": run_witness}
    if len(sys.argv) != 3 or sys.argv[1] not in runs:
        sys.exit(__doc__)
    with start_renode() as monitor:
        runs[sys.argv[1]](monitor, Path(sys.argv[2]).resolve())


if __name__ == "__main__":
    main()
