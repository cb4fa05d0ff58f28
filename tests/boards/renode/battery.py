#!/usr/bin/env python3
"""Runs the example `drivers/c/examples/battery` in Renode: three nodes, then two and a witness.

usage: battery.py NODE NODE_OF_A_PAIR WITNESS

The arguments are the linked programs. All times are those of the boards.
"""

import sys
from pathlib import Path

from full_logs import Pages, fill_logs
from monitor import BOOLEANS, Monitor, start_renode
from stm32 import STM32F407, STM32H743, Board, Chip, connect_boards

# As in battery.h, in seconds.
HOLD = 20
ELECTION_TIMEOUT = 1

# As in battery.c and battery.h.
CLUSTER, FRAME, STATE_BYTES = 0x4241_5454, 128, 32
PAGES = Pages(128 << 10, word=32, log=6)

# The seconds for a start with a full log, an election, and the commands since the last snapshot.
SLOW_START = 10


class Battery:
    def __init__(self, monitor: Monitor, boards: list[tuple[Chip, Path]]) -> None:
        self.monitor = monitor
        self.boards = connect_boards(monitor, boards)
        self.boards[0].add_devices("Packs")
        self.crashed: Board | None = None

    def report(self, pack: int, faults: int) -> None:
        self.boards[0].ask(f"devices Report {pack} {faults}")

    def active_after(self, seconds: float) -> Board | None:
        self.monitor.run(seconds)
        assert not BOOLEANS[self.boards[0].ask("time HasOverlapped")], "two boards have driven at once"
        assert not any(board.last_error() for board in self.boards if board is not self.crashed), "a board has stopped"
        active = [board for board in self.boards if board.drives()]
        return active[0] if active else None

    def close(self) -> Board:
        self.boards[1].press(0.1)
        active = self.active_after(0.3)
        assert active, "the button has not closed the contactor"
        return active


def a_new_cluster_leaves_the_contactor_open(battery: Battery) -> None:
    assert not battery.active_after(0.5)
    assert not battery.active_after(8 * ELECTION_TIMEOUT)
    battery.boards[0].set_button(is_pressed=True)  # commissions the cluster
    assert not battery.active_after(0.05)
    battery.boards[0].set_button(is_pressed=False)
    assert not battery.active_after(8 * ELECTION_TIMEOUT)


def one_board_loses_power_and_another_closes_the_contactor(battery: Battery) -> None:
    first = battery.close()
    first.switch_off()
    assert battery.active_after(4 * ELECTION_TIMEOUT)
    first.switch_on()
    assert battery.active_after(2 * ELECTION_TIMEOUT)


def the_contactor_opens_after_its_timeout(battery: Battery) -> None:
    # The time runs from when the leader accepts the press. Its state begins with the new deadline.
    leader = battery.close()
    deadline = leader.read("battery")
    battery.boards[1].set_button(is_pressed=True)
    assert any(battery.active_after(0.02) and leader.read("battery") != deadline for _ in range(15))
    battery.boards[1].set_button(is_pressed=False)
    assert battery.active_after(HOLD - 0.5)
    assert not battery.active_after(0.5)


def a_fault_of_a_pack_opens_it_for_good(battery: Battery) -> None:
    battery.close()
    battery.report(pack=23, faults=1)
    assert not battery.active_after(0.05)
    battery.report(pack=23, faults=0)
    assert not battery.active_after(0.5)


def the_output_of_a_program_that_crashes_is_off_before_the_next_board_drives(battery: Battery) -> None:
    battery.crashed = battery.close()
    battery.crashed.crash()
    assert battery.active_after(4 * ELECTION_TIMEOUT) not in (None, battery.crashed)
    assert battery.crashed.last_error() != 0, "the handler of the fault has not run"
    battery.crashed.switch_off()
    battery.crashed.switch_on()
    battery.monitor.run(2 * ELECTION_TIMEOUT)


def the_timer_ends_the_output_of_a_program_that_hangs(battery: Battery) -> None:
    first = battery.close()
    first.hang()
    assert battery.active_after(4 * ELECTION_TIMEOUT) not in (None, first)


def an_old_command_closes_nothing_after_a_power_cut_of_all_boards(battery: Battery) -> None:
    assert battery.active_after(0.1)
    for board in battery.boards:
        board.switch_off()
    # Two boards have a majority only if they have kept their logs.
    for board in battery.boards[:2]:
        board.switch_on()
    for _ in range(10):
        assert not battery.active_after(ELECTION_TIMEOUT / 2)
    battery.close()


def all_boards_start_with_full_logs(battery: Battery) -> None:
    logs = fill_logs(battery.monitor.folder, [PAGES] * 3, cluster=CLUSTER, frame=FRAME, state_bytes=STATE_BYTES)
    for board, log in zip(battery.boards, logs):
        board.switch_off()
        board.load_log(log)
        board.switch_on()
    assert not battery.active_after(SLOW_START)
    battery.close().switch_off()
    assert battery.active_after(4 * ELECTION_TIMEOUT)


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
        the_output_of_a_program_that_crashes_is_off_before_the_next_board_drives,
        the_timer_ends_the_output_of_a_program_that_hangs,
        an_old_command_closes_nothing_after_a_power_cut_of_all_boards,
        all_boards_start_with_full_logs,
    ]
    for name, boards, tests in [("three nodes", three, failover + rules), ("with a witness", pair, failover)]:
        with start_renode() as monitor:
            battery = Battery(monitor, boards)
            for test in tests:
                test(battery)
                print(f"{name}: {test.__name__.replace('_', ' ')}", flush=True)


if __name__ == "__main__":
    main()
