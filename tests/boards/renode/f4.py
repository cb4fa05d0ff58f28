#!/usr/bin/env python3
"""Runs the example `stm32f4` of `drivers/examples/chips` on three boards in Renode: the doser with a
`Board` of its own, bxCAN and an SPI FRAM. CAN frames and SPI bytes take their real time.

usage: f4.py PROGRAM

All times are those of the boards. It also prints the failover times and the peak stack.
"""

import random
import struct
import sys
from collections.abc import Callable
from pathlib import Path
from statistics import median

import rtt
from doser import (
    DOSE,
    ENDLESS_LOOP,
    HOLD,
    WAIT_FOR_EVENT,
    WATCHDOG,
    Doser,
    a_hard_fault_resets_at_once,
    a_new_machine_waits_for_commissioning_and_then_doses,
    idle_address,
    is_started,
    paint_stack,
    peak_stack,
    replace_idle,
    stop_at_next_reset,
    the_last_board_with_a_log_rescues_the_machine,
    waiting_frames,
)
from monitor import BOOLEANS, HERE, Monitor, address_of, start_renode
from stm32 import ERASE_BUTTON, Board, Chip, connect_boards

MS = 1000

# The seconds for a failover, or for a board to start and catch up.
FAILOVER = 0.6

# The pump's frame, and its period in seconds.
PUMP, PERIOD = 0x202, 0.05

# The doser's release time, and the step in which the tests look for an event, in seconds.
RELEASE, STEP = 0.005, 0.001

# The seconds before a power cut, for different phases of the heartbeats.
PHASES = [0.003 * cut for cut in range(1, 8)]

STM32F407_WITH_FRAM = Chip(
    description=HERE / "stm32f407.repl",
    can="can",
    unique_id=0x1FFF_7A10,
    log=range(0x6000_0000, 0x6000_8000),
    # At 160 MHz, wait states leave about one instruction in two cycles.
    corrections=("cpu PerformanceInMips 80",),
    has_plug=True,
)


def include_models(monitor: Monitor) -> None:
    """Call this before `connect_boards`."""
    for model in ("F4Clocks.cs", "BxCan.cs", "SpiFram.cs"):
        monitor.ask(f'include "{HERE / model}"')


def fill_fram(board: Board, contents: bytes) -> None:
    file = board.monitor.folder / "fram"
    file.write_bytes(contents)
    board.load_log(file)


class FramDoser(Doser):
    def put_spare_for(self, board: Board) -> None:
        """A blank FRAM contains zeros."""
        super().put_spare_for(board)
        fill_fram(board, bytes(len(board.chip.log)))


def number(board: Board, query: str) -> int:
    return int(board.ask(query), 16)


def logged_times(board: Board) -> tuple[int, int]:
    """Returns the election timeout and the longest gap, in microseconds."""
    timeout, gap = struct.unpack_from("<QQ", rtt.arguments_of(board, "longest gap"))
    return timeout, gap


def run_until(doser: Doser, is_done: Callable[[], bool], seconds: float) -> None:
    for _ in range(round(seconds / STEP)):
        if is_done():
            return
        doser.monitor.run(STEP)
    assert is_done(), f"not within {seconds} s"


def restart(doser: Doser, board: Board) -> None:
    """A board that has restarted continues only a later dose."""
    board.switch_on()
    doser.monitor.run(doser.failover)
    doser.dose(DOSE)


def the_clocks_and_filters_are_right(doser: Doser) -> None:
    doser.monitor.run(0.1)
    for board in doser.boards:
        assert 2 * number(board, "rcc Apb1Hertz") == number(board, "time Hertz")
        assert number(board, "can BitRate") == 500_000
        accepted = [BOOLEANS[board.ask(f"can Accepts {frame}")] for frame in (0x182, 0x210, 0x69F, 0x183, 0x6A0)]
        assert accepted == [True, True, True, False, False]


def new_boards_are_erased_and_commissioned_and_then_dose(doser: Doser) -> None:
    """A new FRAM may contain anything."""
    size = len(STM32F407_WITH_FRAM.log)
    for board, contents in zip(doser.boards, (b"\xff" * size, random.Random(1).randbytes(size), bytes(size))):
        board.switch_off()
        fill_fram(board, contents)
        board.switch_on()
    doser.monitor.run(0.2)
    for is_pressed, seconds in ((True, HOLD), (False, 0.5)):
        for board in doser.boards:
            board.set_button(is_pressed, ERASE_BUTTON)
        doser.monitor.run(seconds)
    a_new_machine_waits_for_commissioning_and_then_doses(doser)


def each_failover_is_within_the_logged_bound(doser: Doser) -> None:
    timeout, longest_gap = logged_times(doser.boards[0])
    # Renode delivers a frame at the end of a quantum.
    doser.monitor.ask('emulation SetGlobalQuantum "0.0002"')
    doser.dose(DOSE)
    gaps = []
    for phase in PHASES:
        old = doser.active()
        doser.monitor.run(phase)
        old.switch_off()
        doser.monitor.run(longest_gap / 1e6)
        gaps.append(number(doser.active(), "time LastEdge") - number(old, "time LastEdge"))
        restart(doser, old)
    doser.monitor.ask('emulation SetGlobalQuantum "0.002"')
    print(f"election timeout {timeout / MS:.0f} ms, longest gap {longest_gap / MS:.0f} ms")
    print("gaps of the pin:", *(f"{gap / MS:.0f}" for gap in gaps), f"ms, median {median(gaps) / MS:.0f} ms")
    assert min(gaps) > 0 and max(gaps) <= longest_gap


def run_to_next_frame_for_the_pump(doser: Doser) -> None:
    frames = doser.devices("Frames")
    run_until(doser, lambda: doser.devices("Frames") != frames, 2 * PERIOD)


def unplug_with_a_frame_for_the_pump(doser: Doser, board: Board) -> None:
    """The plug must come out just before that frame, or heartbeats fill the mailboxes. The attempts
    are far apart, because a plug that opens every few heartbeats causes a failover.
    """
    for early in (0.002, 0.003, 0.004, 0.005) * 3:
        run_to_next_frame_for_the_pump(doser)
        doser.monitor.run(PERIOD - early)
        board.plug(0, is_in=False)
        doser.monitor.run(0.004)
        if BOOLEANS[board.ask(f"can IsWaiting {PUMP}")]:
            return
        board.plug(0, is_in=True)
        assert doser.active() is board
    raise AssertionError("no frame for the pump waits")


def a_hang_ends_the_pin_and_the_frames_and_then_the_watchdog_resets(doser: Doser) -> None:
    old = doser.active()
    timeout, _ = logged_times(old)
    unplug_with_a_frame_for_the_pump(doser, old)
    replace_idle(old, ENDLESS_LOOP)
    doser.monitor.run(0.004)
    assert number(old, "cpu PC") == idle_address(old.program), "it does not hang"
    assert old.drives() and waiting_frames(old) > 0
    run_until(doser, lambda: not old.drives(), timeout / 1e6)
    # The pin has gone off within the last step, and the lease ends a release time after that.
    doser.monitor.run(RELEASE - STEP)
    assert waiting_frames(old) == 0, "a frame has outlasted the lease"
    stop_at_next_reset(old)
    old.plug(0, is_in=True)
    doser.monitor.run(WATCHDOG / 2)
    assert is_started(old) and doser.active() is not old
    doser.monitor.run(WATCHDOG / 2)
    assert not is_started(old), "the watchdog has not reset the board"
    old.ask("cpu RemoveAllHooks")
    replace_idle(old, WAIT_FOR_EVENT)
    restart(doser, old)
    doser.goes_on_without(doser.active())


def the_pin_ends_without_the_processor(doser: Doser) -> None:
    doser.dose(DOSE)
    old = doser.active()
    timeout, _ = logged_times(old)
    old.hang()
    doser.monitor.run(timeout / 1e6)
    assert not old.drives()
    old.switch_off()
    restart(doser, old)


def a_failed_crystal_resets_at_once(doser: Doser) -> None:
    doser.dose(DOSE)
    old = doser.active()
    stop_at_next_reset(old)
    old.ask("rcc FailCrystal")
    doser.monitor.run(0.004)
    assert not old.drives() and not is_started(old)
    old.ask("cpu RemoveAllHooks")
    restart(doser, old)


def a_board_recovers_from_bus_off(doser: Doser) -> None:
    board = doser.active()
    board.ask("can EnterBusOff")
    doser.monitor.run(doser.failover)
    doser.goes_on_without(doser.others(board)[0])


def the_output_stays_on_while_the_logs_wrap(doser: Doser) -> None:
    doser.dose(DOSE)
    active = doser.active()
    drops = active.ask("time Drops")
    # A page is written twice: to clear it, and to fill it.
    goals = [number(board, "fram StoredBytes") + 2 * len(board.chip.log) for board in doser.boards]
    for command in range(2000):
        doser.devices(f"Dose {DOSE - command % 2}")
        assert doser.frames_in(PERIOD + 0.01) > 0, "a frame for the pump is late"
        if all(number(board, "fram StoredBytes") > goal for board, goal in zip(doser.boards, goals)):
            break
    else:
        raise AssertionError("the logs do not wrap")
    assert doser.active() is active and active.ask("time Drops") == drops


def the_machine_starts_after_power_has_failed_within_a_write(doser: Doser) -> None:
    for stored, board in zip((3, 11, 19), doser.boards):
        board.ask(f"fram CutAt {number(board, 'fram StoredBytes') + stored}")
    doser.dose(DOSE)
    assert sum(BOOLEANS[board.ask("cpu IsHalted")] for board in doser.boards) >= 2
    for board in doser.boards:
        board.ask("fram CutAt 0")
        board.switch_off()
        board.switch_on()
    doser.monitor.run(2 * doser.failover)
    doser.goes_on_without(doser.boards[0])
    doser.goes_on_without(doser.boards[1])


def no_model_has_seen_a_violation(doser: Doser) -> None:
    violations = [board.ask(f"{model} Violation") for board in doser.boards for model in ("can", "fram")]
    assert set(violations) == {"none"}, violations


def check_refusal(program: Path) -> None:
    with start_renode() as monitor:
        include_models(monitor)
        [board] = connect_boards(monitor, [(STM32F407_WITH_FRAM, program)])
        board.ask("fram IsPresent false")
        board.ask(f'cpu AddHook {address_of(program, "HardFault") & ~1} "self.IsHalted = True"')
        monitor.run(0.02)
        assert any(b"does not answer" in frame for frame in rtt.read_frames(board))
        print("a board without its FRAM logs that", flush=True)


def run(program: Path) -> None:
    with start_renode() as monitor:
        include_models(monitor)
        doser = FramDoser(monitor, [(STM32F407_WITH_FRAM, program)] * 3, FAILOVER)
        for board in doser.boards:
            paint_stack(board)
        doser.run(
            the_clocks_and_filters_are_right,
            new_boards_are_erased_and_commissioned_and_then_dose,
            each_failover_is_within_the_logged_bound,
            a_hang_ends_the_pin_and_the_frames_and_then_the_watchdog_resets,
            the_pin_ends_without_the_processor,
            a_hard_fault_resets_at_once,
            a_failed_crystal_resets_at_once,
            a_board_recovers_from_bus_off,
            the_output_stays_on_while_the_logs_wrap,
            the_machine_starts_after_power_has_failed_within_a_write,
            the_last_board_with_a_log_rescues_the_machine,
            no_model_has_seen_a_violation,
        )
        print(f"peak stack: {max(map(peak_stack, doser.boards))} bytes", flush=True)


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    program = Path(sys.argv[1]).resolve()
    check_refusal(program)
    run(program)


if __name__ == "__main__":
    main()
