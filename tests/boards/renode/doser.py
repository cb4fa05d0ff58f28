#!/usr/bin/env python3
"""Runs the doser of `drivers/examples/chips` in Renode: first on three STM32G0B1, then on one of
them beside two STM32H743, which have a much longer election timeout. Before that, single boards
start with a faulty clock or flash, and so does an STM32G474 if its program is given.

usage: doser.py G0B1_PROGRAM H743_PROGRAM [G474_PROGRAM]

All times are those of the boards. It also prints the peak stack of the STM32G0B1.
"""

import re
import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace
from functools import cache
from pathlib import Path

import rtt
from monitor import BOOLEANS, Monitor, address_of, start_renode
from stm32 import (
    ERASE_BUTTON,
    FLASH,
    NUCLEO_H743,
    STM32G0B1,
    STM32G474RE,
    Board,
    Chip,
    connect_boards,
    with_pll,
)

# A button must be held for 3 s. A blank board listens to an id for as long, and then starts.
HOLD, JOINING = 3.1, 6

# Enough for a failover or a start. An H743 derives a 2.2 s election timeout from its erase time.
G0B1_FAILOVER, H743_FAILOVER = 3, 12

# The longest lease of a G0B1, and the timeout of the watchdog in main.rs.
LEASE, WATCHDOG = 0.6, 1

# The tool sends within this time. A failover takes longer than that and `GAP` together.
TOOL_CYCLE, GAP = 0.05, 0.08

# The longest dose, which outlasts each test.
DOSE = 255

# The README of the examples tells users to leave this much.
LARGEST_STACK = 8 << 10

PAGE, PAGES = 2 << 10, 12
PAINT = 0xA5
ENDLESS_LOOP, UNDEFINED_INSTRUCTION, WAIT_FOR_EVENT = 0xE7FE, 0xDE00, 0xBF20
ECC_DETECTED = 1 << 31
RCC_CIFR, CLOCK_FAILED = 0x4002_101C, 1 << 8
NMI, USAGE_FAULT = 2, 6


class Doser:
    def __init__(self, monitor: Monitor, boards: list[tuple[Chip, Path]], failover: float) -> None:
        self.monitor = monitor
        self.failover = failover
        self.boards = connect_boards(monitor, boards)
        self.boards[0].add_devices("DoserDevices")

    def run(self, *tests: Callable[["Doser"], None]) -> None:
        """Runs tests, of which each goes on where the one before has ended."""
        for test in tests:
            test(self)
            assert not BOOLEANS[self.boards[0].ask("time HasOverlapped")], "split brain"
            print(test.__name__.replace("_", " "), flush=True)

    def devices(self, command: str) -> str:
        return self.boards[0].ask(f"devices {command}")

    def dose(self, seconds: int) -> None:
        self.devices(f"Dose {seconds}")
        self.monitor.run(0.5)

    def frames_in(self, seconds: float, counter: str = "RunFrames") -> int:
        before = int(self.devices(counter), 16)
        self.monitor.run(seconds)
        return int(self.devices(counter), 16) - before

    def active(self) -> Board:
        """Returns the one board that doses, with its pin and its frames."""
        assert self.frames_in(0.2) > 0, "the pump does not run"
        [board] = [board for board in self.boards if board.drives()]
        return board

    def is_off(self) -> bool:
        return self.frames_in(0.2) == 0 and not any(board.drives() for board in self.boards)

    def others(self, board: Board) -> list[Board]:
        return [other for other in self.boards if other is not board]

    def put_spare_for(self, board: Board) -> None:
        board.switch_off()
        board.load_log(self.monitor.blank(len(board.chip.log)))
        serial = int(board.ask(f"sysbus ReadDoubleWord {board.chip.unique_id}"), 16)
        board.ask(f"sysbus WriteDoubleWord {board.chip.unique_id} {serial + 10}")
        board.switch_on()

    def goes_on_without(self, board: Board) -> None:
        """Checks that the other two boards commit commands."""
        board.switch_off()
        self.monitor.run(self.failover)
        self.dose(0)
        assert self.is_off()
        self.dose(DOSE)
        self.active()
        board.switch_on()
        self.monitor.run(self.failover)


def stack_of(board: Board) -> range:
    return range(address_of(board.program, "_stack_end"), address_of(board.program, "_stack_start"))


def paint_stack(board: Board) -> None:
    paint = board.monitor.folder / "paint"
    paint.write_bytes(bytes([PAINT]) * len(stack_of(board)))
    board.ask(f'sysbus LoadBinary "{paint}" {stack_of(board).start}')


def peak_stack(board: Board) -> int:
    stack = stack_of(board)
    memory = f"bytearray(self.Machine.SystemBus.ReadBytes({stack.start}, {len(stack)}))"
    return int(board.ask(f'python "print(len({memory}.lstrip(bytearray([{PAINT}]))))"'))


@cache
def idle_address(program: Path) -> int:
    """Returns the address of the instruction in which the executor sleeps."""
    code = subprocess.check_output(["arm-none-eabi-objdump", "-d", program], text=True)
    [address] = re.findall(r"^ *(\w+):.*\twfe$", code, re.MULTILINE)
    return int(address, 16)


def replace_idle(board: Board, instruction: int) -> None:
    board.ask(f"sysbus WriteWord {idle_address(board.program)} {instruction}")


def waiting_frames(board: Board) -> int:
    return int(board.ask("can WaitingFrames"), 16)


def stop_at_next_reset(board: Board) -> None:
    board.ask(f'cpu AddHook {address_of(board.program, "Reset") & ~1} "self.IsHalted = True"')


def is_started(board: Board) -> bool:
    """Returns whether TIM2 runs, which a reset stops."""
    return int(board.ask("sysbus ReadDoubleWord 0x40000000"), 16) != 0


def a_new_machine_waits_for_commissioning_and_then_doses(doser: Doser) -> None:
    doser.monitor.run(3)
    doser.dose(DOSE)
    assert doser.is_off()
    doser.boards[0].press(HOLD)
    doser.monitor.run(JOINING + doser.failover)
    assert doser.is_off() and doser.frames_in(0.2, "Frames") > 0
    doser.dose(2)
    doser.active()
    doser.monitor.run(1.5)
    assert doser.is_off()


def the_dose_goes_on_when_the_active_board_loses_power(doser: Doser) -> None:
    doser.dose(DOSE)
    old = doser.active()
    old.switch_off()
    doser.monitor.run(doser.failover)
    assert doser.active() is not old
    old.switch_on()
    doser.monitor.run(doser.failover)


def one_stop_during_a_failover_is_obeyed(doser: Doser) -> None:
    """Sends it early and late in the output gap."""
    for delay in (0, GAP):
        doser.dose(DOSE)
        old = doser.active()
        old.switch_off()
        doser.monitor.run(0.001)
        run_frames, frames = doser.devices("RunFrames"), doser.devices("Frames")
        drops = [board.ask("time Drops") for board in doser.boards]
        doser.monitor.run(delay + 0.001)
        doser.devices("Dose 0")
        doser.monitor.run(TOOL_CYCLE)
        assert doser.devices("Frames") == frames, "the failover has ended before the STOP"
        doser.monitor.run(doser.failover)
        assert doser.devices("Frames") != frames, "no board has taken over"
        old.switch_on()
        doser.monitor.run(doser.failover)
        assert doser.devices("RunFrames") == run_frames and doser.is_off()
        assert [board.ask("time Drops") for board in doser.boards] == drops, "a pin was on"
    doser.dose(DOSE)


def a_hang_ends_the_pin_and_the_frames_and_then_the_watchdog_resets(doser: Doser) -> None:
    old = doser.active()
    old.plug(0, is_in=False)
    doser.monitor.run(0.06)
    replace_idle(old, ENDLESS_LOOP)
    doser.monitor.run(0.02)
    assert old.drives() and waiting_frames(old) > 0
    doser.monitor.run(LEASE)
    assert not old.drives() and waiting_frames(old) == 0
    assert int(old.ask("cpu PC"), 16) == idle_address(old.program), "it hangs no longer"
    stop_at_next_reset(old)
    old.plug(0, is_in=True)
    doser.monitor.run(WATCHDOG)
    assert not is_started(old), "the watchdog has not reset the board"
    old.ask("cpu RemoveAllHooks")
    replace_idle(old, WAIT_FOR_EVENT)
    doser.monitor.run(doser.failover)
    assert doser.active() is not old
    old.switch_on()
    doser.monitor.run(doser.failover)
    doser.goes_on_without(doser.active())


def a_hard_fault_resets_at_once(doser: Doser) -> None:
    old = doser.active()
    # Renode raises a usage fault, which a real Cortex-M0+ lacks.
    old.ask(f"sysbus WriteDoubleWord {FLASH + 4 * USAGE_FAULT} {address_of(old.program, 'HardFault') | 1}")
    replace_idle(old, UNDEFINED_INSTRUCTION)
    doser.monitor.run(0.03)
    assert not old.drives()
    replace_idle(old, WAIT_FOR_EVENT)
    doser.monitor.run(doser.failover)
    doser.active()


def nobody_doses_without_the_sensor(doser: Doser) -> None:
    doser.devices("HasSensor false")
    doser.monitor.run(0.3 + LEASE)
    assert doser.is_off()
    doser.devices("HasSensor true")
    doser.monitor.run(doser.failover)
    doser.dose(DOSE)
    doser.active()


def a_blank_spare_replaces_the_active_board(doser: Doser) -> None:
    spare = doser.active()
    doser.put_spare_for(spare)
    doser.monitor.run(JOINING + doser.failover)
    doser.goes_on_without(doser.others(spare)[0])


def a_torn_flash_word_does_not_stop_the_start_but_another_nmi_resets(doser: Doser) -> None:
    board = doser.boards[2]
    doser.put_spare_for(board)
    # Power has failed in the first word of the machine id.
    torn = board.chip.log.stop - PAGE
    reject = f"machine['sysbus.flashController'].SecondEcc = {ECC_DETECTED}; machine['sysbus.nvic'].SetPendingIRQ({NMI})"
    board.ask(f'sysbus AddWatchpointHook {torn} DoubleWord Read "machine = cpu.GetMachine(); {reject}"')
    doser.monitor.run(0.002)
    stop_at_next_reset(board)
    doser.monitor.run(0.1)
    assert is_started(board) and int(board.ask("flashController SecondEcc"), 16) == 0
    assert int(board.ask("flashController ClearedEccFlags"), 16) > 0, "the word was not read"
    board.ask(f"sysbus RemoveAllWatchpointHooks {torn}")
    board.ask(f"nvic SetPendingIRQ {NMI}")
    doser.monitor.run(0.01)
    assert not is_started(board)
    board.ask("cpu RemoveAllHooks")
    board.switch_on()
    doser.monitor.run(JOINING + doser.failover)
    doser.goes_on_without(doser.boards[0])


def a_board_that_is_alone_is_erased_and_joins_as_a_spare(doser: Doser) -> None:
    board = doser.boards[2]
    board.switch_off()
    board.plug(0, is_in=False)
    board.switch_on()
    doser.monitor.run(1)
    board.set_button(is_pressed=True, pin=ERASE_BUTTON)
    doser.monitor.run(HOLD)
    board.set_button(is_pressed=False, pin=ERASE_BUTTON)
    doser.monitor.run(1)
    board.plug(0, is_in=True)
    doser.monitor.run(JOINING + doser.failover)
    doser.goes_on_without(doser.boards[0])


def begin_on_a_board_with_a_loose_plug_does_nothing(doser: Doser) -> None:
    loose = doser.active()
    loose.plug(0, is_in=False)
    doser.monitor.run(doser.failover)
    loose.press(HOLD)
    doser.monitor.run(doser.failover)
    assert doser.active() is not loose
    loose.plug(0, is_in=True)
    doser.monitor.run(doser.failover)


def the_last_board_with_a_log_rescues_the_machine(doser: Doser) -> None:
    survivor = doser.boards[1]
    for board in doser.others(survivor):
        doser.put_spare_for(board)
    # If the survivor leads, it steps down only after eight election timeouts without a commit.
    doser.monitor.run(JOINING + 3 * doser.failover)
    assert doser.is_off()
    survivor.press(HOLD)
    doser.monitor.run(2 * JOINING + doser.failover)
    doser.dose(DOSE)
    doser.active()
    doser.goes_on_without(survivor)


def all_boards_start_again_after_the_log_has_wrapped(doser: Doser) -> None:
    for board in doser.boards:
        board.ask("flashController Erases 0")
    for command in range(2000):
        doser.devices(f"Dose {DOSE - command % 2}")
        doser.monitor.run(0.05)
        if all(int(board.ask("flashController Erases"), 16) > PAGES for board in doser.boards):
            break
    else:
        raise AssertionError("the logs do not wrap")
    for board in doser.boards:
        board.switch_off()
        board.switch_on()
    doser.monitor.run(2 * doser.failover)
    doser.dose(0)
    assert doser.is_off()
    doser.dose(DOSE)
    doser.active()


def check_refusal(g0b1: Path) -> None:
    """The panic handler prints nothing, so the board itself must log why it does not start."""
    small_chip = replace(STM32G0B1, corrections=("sysbus WriteWord 0x1FFF75E0 128",))
    with start_renode() as monitor:
        [board] = connect_boards(monitor, [(small_chip, g0b1)])
        board.ask(f'cpu AddHook {address_of(g0b1, "HardFault") & ~1} "self.IsHalted = True"')
        monitor.run(0.02)
        assert has_logged(board, b"the log is outside the flash")
        print("a board whose log is outside its flash logs that", flush=True)


def start_again(board: Board) -> None:
    """Resets a board. It will halt when it panics or resets itself."""
    board.ask("cpu RemoveAllHooks")
    board.switch_off()
    board.switch_on()
    board.monitor.run(0.001)
    board.ask(f'cpu AddHook {address_of(board.program, "HardFault") & ~1} "self.IsHalted = True"')
    stop_at_next_reset(board)


def has_logged(board: Board, text: bytes) -> bool:
    return any(text in frame for frame in rtt.read_frames(board))


def only_a_wrong_clock_frequency_is_refused(board: Board) -> None:
    hertz = int(board.ask("time Hertz"), 16)
    for percent, is_wrong in ((150, True), (66, True), (103, False), (97, False), (100, False)):
        board.ask(f"time Hertz {hertz * percent // 100}")
        start_again(board)
        board.monitor.run(0.04)
        assert has_logged(board, b"another frequency than stated") == is_wrong, f"at {percent} %"
        assert is_started(board)


def a_missing_clock_is_logged_and_a_late_one_is_used(board: Board) -> None:
    board.ask("rcc HasCrystal false")
    start_again(board)
    for _ in range(100):
        board.monitor.run(0.02)
        if has_logged(board, b"the external clock does not start"):
            break
    else:
        raise AssertionError("the board is silent")
    assert not is_started(board)
    board.ask("rcc HasCrystal true")
    board.monitor.run(0.02)
    assert is_started(board)


def an_nmi_during_a_read_resets_only_if_the_clock_has_failed(board: Board) -> None:
    """The ECC flags stay clear, as they may after a torn word. The G474's log ends with its bank."""
    id_page = (board.chip.log.stop or FLASH + (512 << 10)) - PAGE
    for flags in (0, CLOCK_FAILED):
        start_again(board)
        nmi = f"bus.WriteDoubleWord({RCC_CIFR}, {flags}); cpu.GetMachine()['sysbus.nvic'].SetPendingIRQ({NMI})"
        board.ask(f'sysbus AddWatchpointHook {id_page} DoubleWord Read "bus = cpu.GetMachine().SystemBus; {nmi}"')
        board.monitor.run(0.1)
        assert is_started(board) == (flags == 0), f"with the flags {flags:#x}"
        board.ask(f"sysbus RemoveAllWatchpointHooks {id_page}")


def check_startup(chip: Chip, program: Path) -> None:
    tests = [only_a_wrong_clock_frequency_is_refused]
    # The H743 has Renode's RCC, and reports a torn word without an NMI.
    if chip is not NUCLEO_H743:
        tests += [a_missing_clock_is_logged_and_a_late_one_is_used, an_nmi_during_a_read_resets_only_if_the_clock_has_failed]
    with start_renode() as monitor:
        [board] = connect_boards(monitor, [(chip, program)])
        for test in tests:
            test(board)
            print(f"{chip.description.stem}: {test.__name__.replace('_', ' ')}", flush=True)


def run_alike(g0b1: Path) -> None:
    with start_renode() as monitor:
        doser = Doser(monitor, [(STM32G0B1, g0b1)] * 3, G0B1_FAILOVER)
        for board in doser.boards:
            board.ask(f"flashController HasTwoBanks {board.number > 0}")
            paint_stack(board)
        doser.run(
            a_new_machine_waits_for_commissioning_and_then_doses,
            the_dose_goes_on_when_the_active_board_loses_power,
            one_stop_during_a_failover_is_obeyed,
            a_hang_ends_the_pin_and_the_frames_and_then_the_watchdog_resets,
            a_hard_fault_resets_at_once,
            nobody_doses_without_the_sensor,
            a_blank_spare_replaces_the_active_board,
            a_torn_flash_word_does_not_stop_the_start_but_another_nmi_resets,
            a_board_that_is_alone_is_erased_and_joins_as_a_spare,
            begin_on_a_board_with_a_loose_plug_does_nothing,
            all_boards_start_again_after_the_log_has_wrapped,
            the_last_board_with_a_log_rescues_the_machine,
        )
        stack = max(map(peak_stack, doser.boards))
        print(f"peak stack: {stack} of {len(stack_of(doser.boards[0]))} bytes", flush=True)
        assert stack <= LARGEST_STACK < len(stack_of(doser.boards[0])), "the stack may have overflowed"


def run_mixed(g0b1: Path, h743: Path) -> None:
    with start_renode() as monitor:
        Doser(monitor, [(STM32G0B1, g0b1), (NUCLEO_H743, h743), (NUCLEO_H743, h743)], H743_FAILOVER).run(
            a_new_machine_waits_for_commissioning_and_then_doses,
            the_dose_goes_on_when_the_active_board_loses_power,
            a_board_that_is_alone_is_erased_and_joins_as_a_spare,
            the_last_board_with_a_log_rescues_the_machine,
        )


def main() -> None:
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    g0b1, h743, *_ = programs = [Path(name).resolve() for name in sys.argv[1:]]
    for chip, program in zip((STM32G0B1, NUCLEO_H743, with_pll(STM32G474RE, megahertz=144)), programs):
        check_startup(chip, program)
    check_refusal(g0b1)
    run_alike(g0b1)
    run_mixed(g0b1, h743)


if __name__ == "__main__":
    main()
