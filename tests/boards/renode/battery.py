#!/usr/bin/env python3
"""Runs the example `drivers/c/examples/battery` in Renode: three nodes, then two and a witness.

usage: battery.py NODE NODE_OF_A_PAIR WITNESS

The arguments are the linked programs. All times are those of the boards.
"""

import re
import sys
from dataclasses import dataclass
from pathlib import Path

from monitor import BOOLEANS, HERE, RENODE, Monitor, address_of, start_renode

# As in battery.h, in seconds.
HOLD = 20
ELECTION_TIMEOUT = 1

BUTTON = 0
ID_PINS = (4, 5)


@dataclass(frozen=True)
class Chip:
    description: str
    can: str
    unique_id: int
    log: range
    # They add what the description lacks: the kind of the chip, and the size of its flash.
    corrections: tuple[str, ...]


STM32H743 = Chip(
    description="stm32h743.repl",
    can="fdcan1",
    unique_id=0x1FF1_E800,
    log=range(0x0810_0000, 0x0820_0000),
    corrections=('sysbus Tag <0x5C001000 4> "IDC" 0x20036450', "sysbus WriteWord 0x1FF1E880 2048"),
)
STM32F407 = Chip(
    description="stm32f4.repl",
    can="can1",
    unique_id=0x1FFF_7A10,
    log=range(0x0800_4000, 0x0800_C000),
    corrections=("sysbus WriteWord 0x1FFF7A22 1024",),
)


class Board:
    def __init__(self, monitor: Monitor, number: int, chip: Chip, program: Path) -> None:
        self.monitor = monitor
        self.number = number
        self.error = address_of(program, "board_error")
        # Renode would download the names of the registers.
        text = (RENODE / "share/renode-cli/platforms/cpus" / chip.description).read_text()
        description = monitor.folder / chip.description
        description.write_text(re.sub(r".*ApplySVD.*\n", "", text))
        monitor.ask(f'mach create "board{number}"')
        self.ask(f'machine LoadPlatformDescription "{description}"')
        self.ask("sysbus Unregister timer2")
        self.ask('machine LoadPlatformDescriptionFromString "time: Timers.Timer32 @ sysbus 0x40000000 { IRQ -> nvic@28 }"')
        for correction in chip.corrections:
            self.ask(correction)
        self.ask(f'sysbus LoadELF "{program}"')
        self.ask(f'sysbus LoadBinary "{monitor.blank(len(chip.log))}" {chip.log.start}')
        self.ask(f"sysbus WriteDoubleWord {chip.unique_id} {1000 + number}")
        self.ask(f"connector Connect sysbus.{chip.can} link")
        self.switch_off()
        self.switch_on()

    def ask(self, command: str) -> str:
        return self.monitor.ask(f'mach set "board{self.number}"; {command}')

    def switch_on(self) -> None:
        for bit, pin in enumerate(ID_PINS):
            self.ask(f"gpioPortA OnGPIO {pin} {self.number >> bit & 1 == 0}")
        self.ask(f"gpioPortA OnGPIO {BUTTON} True")
        self.ask("cpu VectorTableOffset 0x08000000")
        self.ask("cpu IsHalted false")

    def switch_off(self) -> None:
        self.ask("machine Reset")
        self.hang()

    def hang(self) -> None:
        self.ask("cpu IsHalted true")

    def press(self) -> None:
        for level in (False, True):
            self.ask(f"gpioPortA OnGPIO {BUTTON} {level}")
            self.monitor.run(0.1)

    def drives(self) -> bool:
        error = int(self.ask(f"sysbus ReadDoubleWord {self.error}"), 16)
        assert error == 0, f"board {self.number} has stopped with {error - 2**32}"
        return BOOLEANS[self.ask("time IsHigh")]


class Battery:
    def __init__(self, monitor: Monitor, boards: list[tuple[Chip, Path]]) -> None:
        self.monitor = monitor
        monitor.ask('emulation CreateCANHub "link" loopback=false')
        for model in ("Timer32.cs", "Packs.cs"):
            monitor.ask(f'include "{HERE / model}"')
        self.boards = [Board(monitor, number, *board) for number, board in enumerate(boards)]
        self.boards[0].ask('machine LoadPlatformDescriptionFromString "packs: CAN.Packs @ sysbus"')
        self.boards[0].ask("connector Connect sysbus.packs link")

    def report(self, pack: int, faults: int) -> None:
        self.boards[0].ask(f"packs Report {pack} {faults}")

    def driver_after(self, seconds: float) -> Board | None:
        self.monitor.run(seconds)
        assert not BOOLEANS[self.boards[0].ask("time HasOverlapped")], "two boards have driven at once"
        drivers = [board for board in self.boards if board.drives()]
        return drivers[0] if drivers else None

    def close(self) -> Board:
        self.boards[1].press()
        driver = self.driver_after(0.3)
        assert driver, "the button has not closed the contactor"
        return driver


def a_new_cluster_leaves_the_contactor_open(battery: Battery) -> None:
    assert not battery.driver_after(0.5)
    assert not battery.driver_after(8 * ELECTION_TIMEOUT)


def one_board_loses_power_and_another_closes_the_contactor(battery: Battery) -> None:
    first = battery.close()
    first.switch_off()
    assert battery.driver_after(4 * ELECTION_TIMEOUT)
    first.switch_on()
    assert battery.driver_after(2 * ELECTION_TIMEOUT)


def the_contactor_opens_after_its_timeout(battery: Battery) -> None:
    battery.close()
    assert battery.driver_after(HOLD - 1)
    assert not battery.driver_after(0.6)


def a_fault_of_a_pack_opens_it_for_good(battery: Battery) -> None:
    battery.close()
    battery.report(pack=23, faults=1)
    assert not battery.driver_after(0.05)
    battery.report(pack=23, faults=0)
    assert not battery.driver_after(0.5)


def the_timer_ends_the_output_of_a_program_that_hangs(battery: Battery) -> None:
    first = battery.close()
    first.hang()
    assert battery.driver_after(4 * ELECTION_TIMEOUT) not in (None, first)


def an_old_command_closes_nothing_after_a_power_cut_of_all_boards(battery: Battery) -> None:
    assert battery.driver_after(0.1)
    for board in battery.boards:
        board.switch_off()
    # Two boards have a majority only if they have kept their logs.
    for board in battery.boards[:2]:
        board.switch_on()
    for _ in range(10):
        assert not battery.driver_after(ELECTION_TIMEOUT / 2)
    battery.close()


def main() -> None:
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    node, node_of_a_pair, witness = (Path(name).resolve() for name in sys.argv[1:])
    three = [(STM32H743, node)] * 3
    pair = [(STM32H743, node_of_a_pair)] * 2 + [(STM32F407, witness)]
    # Each test goes on where the one before has ended.
    failover = [a_new_cluster_leaves_the_contactor_open, one_board_loses_power_and_another_closes_the_contactor]
    rules = [
        the_contactor_opens_after_its_timeout,
        a_fault_of_a_pack_opens_it_for_good,
        the_timer_ends_the_output_of_a_program_that_hangs,
        an_old_command_closes_nothing_after_a_power_cut_of_all_boards,
    ]
    for name, boards, tests in [("three nodes", three, failover + rules), ("with a witness", pair, failover)]:
        with start_renode() as monitor:
            battery = Battery(monitor, boards)
            for test in tests:
                test(battery)
                print(f"{name}: {test.__name__.replace('_', ' ')}", flush=True)


if __name__ == "__main__":
    main()
