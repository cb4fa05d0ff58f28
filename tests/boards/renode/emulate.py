#!/usr/bin/env python3
"""Runs an example of `drivers/examples/chips` on three boards in Renode.

usage: emulate.py PROGRAM

It presses buttons, cuts the power, and looks at the lamps. All times are those of the boards, so a
busy host changes nothing. `QUORING_LONG=1` adds many commands, a blank board, and full logs.
"""

import os
import sys
from dataclasses import dataclass, replace
from pathlib import Path

from full_logs import Pages, fill_logs
from monitor import BOOLEANS, HERE, Monitor, address_of, set_speed, start_renode

# The seconds in which the lamps must follow: a dozen of the longest election timeouts.
PATIENCE = 60

# The seconds for a start with a full log, an election, and the commands since the last snapshot.
SLOW_START = 20

# Both chips have this speed after a reset, and the examples keep it.
MEGAHERTZ = 64


@dataclass(frozen=True)
class Example:
    """A board and its wires, with the names that they have in Renode."""

    script: str
    model: str
    create_link: str
    port: str
    id_pins: tuple[str, str]
    button: str
    is_high_when_pressed: bool
    lamp: str
    program: int
    unique_id: int
    log: range
    pages: Pages
    frame: int
    has_byte_state: bool = True


STM32H743 = Example(
    script="stm32h743.resc",
    model="Timer16.cs",
    create_link='CreateSwitch "link"',
    port="ethernet",
    id_pins=("gpioPortE OnGPIO 2", "gpioPortE OnGPIO 4"),
    button="gpioPortC OnGPIO 13",
    is_high_when_pressed=True,
    lamp="gpioPortB.GreenLED",
    program=0x0800_0000,
    unique_id=0x1FF1_E800,
    log=range(0x0810_0000, 0x0820_0000),
    pages=Pages(128 << 10, word=32, log=4, snapshot=2, writes_in_order=False),
    frame=256,
)
NRF52840 = Example(
    script="nrf52840.resc",
    model="Radio154.cs",
    create_link='CreateIEEE802_15_4Medium "link"',
    port="radio",
    id_pins=("gpio0 OnGPIO 28", "gpio0 OnGPIO 29"),
    button="gpio0 OnGPIO 11",
    is_high_when_pressed=False,
    lamp="gpio0.lamp",
    program=0,
    unique_id=0x1000_0060,
    log=range(0x9_0000, 0x10_0000),
    pages=Pages(4 << 10, word=4, log=108, snapshot=2, writes_in_order=False),
    frame=256,
)
EXAMPLES = {
    "stm32h743": replace(STM32H743, frame=512, has_byte_state=False),
    # A controller does not hear its own frames.
    "stm32h743-can": replace(STM32H743, create_link='CreateCANHub "link" loopback=false', port="fdcan1"),
    "nrf52840": NRF52840,
}


class Board:
    def __init__(self, monitor: Monitor, program: Path, number: int) -> None:
        self.monitor = monitor
        self.example = EXAMPLES[program.name]
        self.number = number
        self.is_on = False
        monitor.ask(f'mach create "board{number}"')
        self.ask(f'include "{HERE / self.example.script}"')
        self.ask(set_speed(MEGAHERTZ))
        self.ask(f'sysbus LoadELF "{program}"')
        self.ask(f"sysbus WriteDoubleWord {self.example.unique_id} {1000 + number}")
        self.ask(f"connector Connect sysbus.{self.example.port} link")
        # A program that has panicked spins, which would take long to emulate.
        panic_handler = address_of(program, r"\w*rust_begin_unwind")
        self.ask(f'cpu AddHook {panic_handler} "self.IsHalted = True"')
        self.erase()
        self.switch_off()

    def ask(self, command: str) -> str:
        return self.monitor.ask(f'mach set "board{self.number}"; {command}')

    def erase(self) -> None:
        self.load_log(self.monitor.blank(len(self.example.log)))

    def load_log(self, file: Path) -> None:
        self.ask(f'sysbus LoadBinary "{file}" {self.example.log.start}')

    def switch_on(self, grounded_pins: int | None = None) -> None:
        """Starts the program. Unless other bits are given, the id pins show the board's number."""
        bits = self.number if grounded_pins is None else grounded_pins
        for bit, pin in enumerate(self.example.id_pins):
            self.ask(f"{pin} {bits >> bit & 1 == 0}")
        self.ask(f"{self.example.button} {not self.example.is_high_when_pressed}")
        self.ask(f"cpu VectorTableOffset {self.example.program}")
        self.ask("cpu IsHalted false")
        self.is_on = True
        self.monitor.run(1)  # until it has read its log, and set up lamp and button

    def switch_off(self) -> None:
        self.ask("machine Reset")
        self.ask("cpu IsHalted true")
        self.is_on = False

    def press(self) -> None:
        # A program looks at its button again only a moment after it has switched the lamp.
        self.monitor.run(0.02)
        for level in (self.example.is_high_when_pressed, not self.example.is_high_when_pressed):
            self.ask(f"{self.example.button} {level}")
            self.monitor.run(0.01)

    def is_lit(self) -> bool:
        return BOOLEANS[self.ask(f"{self.example.lamp} State")]

    def has_panicked(self) -> bool:
        return self.is_on and BOOLEANS[self.ask("cpu IsHalted")]

    def has_log(self) -> bool:
        return int(self.ask(f"sysbus ReadDoubleWord {self.example.log.start}"), 16) != 0xFFFF_FFFF

    def cluster_id(self) -> int:
        """Returns it from the header of the first page. Each build of an example has its own."""
        return int(self.ask(f"sysbus ReadDoubleWord {self.example.log.start + 4}"), 16)


class Cluster:
    def __init__(self, monitor: Monitor, program: Path) -> None:
        self.monitor = monitor
        self.is_lit = False
        example = EXAMPLES[program.name]
        monitor.ask(f"emulation {example.create_link}")
        monitor.ask(f'include "{HERE / example.model}"')
        self.boards = [Board(monitor, program, number) for number in range(3)]

    def switch_lamps(self, board: Board) -> None:
        board.press()
        self.is_lit = not self.is_lit
        self.await_lamps()

    def await_catch_up(self) -> None:
        """Waits twice, because a lamp flickers while its board applies old commands."""
        self.await_lamps()
        self.monitor.run(2)
        self.await_lamps()

    def await_lamps(self) -> None:
        waited = 0.0
        while wrong := [board.number for board in self.boards if board.is_on and board.is_lit() != self.is_lit]:
            assert not any(board.has_panicked() for board in self.boards), "a program has panicked"
            assert waited < PATIENCE, f"the lamps of the boards {wrong} do not follow"
            step = 0.02 if waited < 0.1 else 0.5
            self.monitor.run(step)
            waited += step


def a_board_with_both_id_pins_grounded_stops_before_it_writes(cluster: Cluster) -> None:
    board = cluster.boards[0]
    board.switch_on(grounded_pins=0b11)
    assert board.has_panicked()
    assert not board.has_log()
    board.switch_off()


def each_button_switches_all_lamps(cluster: Cluster) -> None:
    for board in cluster.boards:
        board.switch_on()
        assert board.has_log()
    for board in cluster.boards:
        cluster.switch_lamps(board)


def any_two_boards_go_on_and_the_third_catches_up(cluster: Cluster) -> None:
    for board in cluster.boards:
        board.switch_off()
        cluster.switch_lamps(cluster.boards[board.number - 1])
        board.switch_on()
        cluster.await_catch_up()
        cluster.switch_lamps(board)


def each_of_many_commands_takes_effect_once(cluster: Cluster) -> None:
    for board in cluster.boards * 50:
        cluster.switch_lamps(board)


def a_blank_board_gets_the_state(cluster: Cluster) -> None:
    assert cluster.is_lit, "a dark lamp would prove nothing"
    board = cluster.boards[1]
    board.switch_off()
    board.erase()
    board.switch_on()
    cluster.await_catch_up()
    for _ in range(2):
        cluster.switch_lamps(board)


def the_state_survives_a_power_cut_of_all_boards(cluster: Cluster) -> None:
    assert cluster.is_lit, "a dark lamp would prove nothing"
    for board in cluster.boards:
        board.switch_off()
    for board in cluster.boards:
        board.switch_on()
    cluster.await_catch_up()
    cluster.switch_lamps(cluster.boards[2])


def all_boards_start_with_full_logs(cluster: Cluster) -> None:
    first = cluster.boards[0]
    layouts, frame = [first.example.pages] * 3, first.example.frame
    logs = fill_logs(cluster.monitor.folder, layouts, cluster=first.cluster_id(), frame=frame, state_bytes=1)
    for board, log in zip(cluster.boards, logs):
        board.switch_off()
        board.load_log(log)
    for board in cluster.boards:
        board.switch_on()
    cluster.monitor.run(SLOW_START)
    cluster.is_lit = first.is_lit()
    for board in cluster.boards:
        cluster.switch_lamps(board)


def main() -> None:
    if len(sys.argv) != 2 or Path(sys.argv[1]).name not in EXAMPLES:
        sys.exit(f"usage: emulate.py PROGRAM, the linked file of one of {', '.join(EXAMPLES)}")
    program = Path(sys.argv[1]).resolve()
    # Each test goes on where the one before has ended.
    tests = [
        a_board_with_both_id_pins_grounded_stops_before_it_writes,
        each_button_switches_all_lamps,
        any_two_boards_go_on_and_the_third_catches_up,
    ]
    is_long = os.environ.get("QUORING_LONG") == "1"
    if is_long:
        tests += [each_of_many_commands_takes_effect_once, a_blank_board_gets_the_state]
    tests.append(the_state_survives_a_power_cut_of_all_boards)
    # `fill_logs` writes commands and snapshots that a typed state cannot decode.
    if is_long and EXAMPLES[program.name].has_byte_state:
        tests.append(all_boards_start_with_full_logs)
    with start_renode() as monitor:
        cluster = Cluster(monitor, program)
        for test in tests:
            test(cluster)
            print(f"{program.name}: {test.__name__.replace('_', ' ')}", flush=True)


if __name__ == "__main__":
    main()
