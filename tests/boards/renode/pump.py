#!/usr/bin/env python3
"""Runs the example `drivers/c/examples/pump` in Renode, with another chip on each board.

usage: pump.py FOLDER

The folder has the linked programs. All times are those of the boards.
"""

import sys
from pathlib import Path

from monitor import Monitor, start_renode
from stm32 import STM32F103, STM32G0B1, STM32H743, connect_boards

# As in frames.h and pump.h.
START, STOP, SWAP = 1, 2, 3
HOLD = 3.1
TAKEOVER = 3


class Pump:
    def __init__(self, monitor: Monitor, folder: Path) -> None:
        self.monitor = monitor
        chips = {"stm32g0b1": STM32G0B1, "stm32f103": STM32F103, "stm32h743": STM32H743}
        self.boards = connect_boards(monitor, [(chip, folder / f"{name}.elf") for name, chip in chips.items()])
        self.g0b1, self.f103, self.h743 = self.boards
        self.g0b1.add_devices("PumpDevices")

    def read(self, name: str) -> int:
        return int(self.g0b1.ask(f"devices {name}"), 16)

    def press(self, key: int) -> None:
        self.g0b1.ask(f"devices Key {key}")
        self.monitor.run(0.8)
        assert self.read("Key") == 0, "the press has no answer"

    def is_driven(self) -> bool:
        before = self.read("Frames")
        self.monitor.run(0.2)
        return self.read("Frames") > before


def a_new_machine_waits_for_a_person_and_then_pumps(pump: Pump) -> None:
    pump.monitor.run(4)
    assert not pump.is_driven()
    pump.g0b1.press(HOLD)
    pump.monitor.run(TAKEOVER)
    pump.press(START)
    assert pump.read("Running") == 1


def a_loose_plug_does_not_start_the_stopped_pump(pump: Pump) -> None:
    # Only the model of this chip's controller keeps frames.
    for _ in range(10):
        leader = pump.boards[pump.read("Leader")]
        if leader is pump.g0b1:
            break
        leader.switch_off()
        leader.switch_on()
        pump.monitor.run(TAKEOVER)
    pump.g0b1.ask("can Plug false")
    pump.monitor.run(0.2)
    assert not pump.is_driven(), "the board with the plug was not the holder"
    pump.monitor.run(TAKEOVER)
    pump.press(STOP)
    pump.g0b1.ask("can Plug true")
    pump.monitor.run(1)
    assert pump.is_driven() and (pump.read("Running"), pump.read("Starts")) == (0, 1)


def the_watchdog_restarts_a_board_that_has_crashed(pump: Pump) -> None:
    pump.f103.crash()
    pump.monitor.run(0.5)
    assert pump.f103.last_error() != 0
    pump.monitor.run(TAKEOVER)
    assert pump.f103.last_error() == 0 and pump.is_driven()


def the_two_small_chips_go_on_by_themselves(pump: Pump) -> None:
    pump.h743.hang()
    pump.monitor.run(TAKEOVER)
    pump.press(SWAP)
    pump.press(START)
    assert pump.read("Running") == 2


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    folder = Path(sys.argv[1]).resolve()
    # Each test goes on where the one before has ended.
    tests = [
        a_new_machine_waits_for_a_person_and_then_pumps,
        a_loose_plug_does_not_start_the_stopped_pump,
        the_watchdog_restarts_a_board_that_has_crashed,
        the_two_small_chips_go_on_by_themselves,
    ]
    with start_renode() as monitor:
        pump = Pump(monitor, folder)
        for test in tests:
            test(pump)
            print(test.__name__.replace("_", " "), flush=True)


if __name__ == "__main__":
    main()
