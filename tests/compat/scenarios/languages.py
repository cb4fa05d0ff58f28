"""Runs the life of machines with C and Rust controllers on one bus.

    languages.py C_PROGRAM RUST_PROGRAM

A machine is commissioned, gets spares in the other language, fails over in both directions, and is
rescued. Each spare needs a snapshot, so each language restores those of the other.
"""

import os
import sys
import tempfile
from itertools import product
from pathlib import Path

from controllers import ACTUATOR, HEALTH, REASON, Machine
from rack import Bench, Board

# After this many commands, the log has been purged, and C boards have compared their states.
PURGED_COMMANDS = 270
LONGEST_FAILOVER = 4_000_000
# The reason frame of a board whose flash has failed.
FLASH_FAILED = "0105002800000000"


class MixedMachine(Machine):
    def __init__(self, bench: Bench, programs: list[str], first: str, others: str) -> None:
        super().__init__(bench, others, is_blank=True)
        self.programs = programs
        # The boards that have sent each identifier.
        self.senders: dict[int, set[int]] = {}
        self.restart(0, first, is_blank=True)

    def command(self, number: int) -> int:
        """A command is one byte, and not 0."""
        return 1 + number % 255

    def handle(self, board: Board, line: str) -> None:
        if line.startswith("frame"):
            self.senders.setdefault(int(line.split()[1], 16), set()).add(board.id)
        super().handle(board, line)

    def other_than(self, program: str) -> str:
        return self.programs[1 - self.programs.index(program)]

    def check_service(self) -> Board:
        """Each board gets a command acknowledged and reports its health, and only one drives."""
        active = self.settle()
        self.senders.clear()
        self.add(3)
        self.run(1.1)
        assert self.senders[ACTUATOR] == {active.id}, f"the boards {self.senders[ACTUATOR]} have sent the output"
        assert all(HEALTH + id in self.senders for id in range(3)), "a board sends no health frame"
        return active

    def check_snapshot(self, id: int) -> None:
        applies = int(self.boards[id].state["applies"])
        assert applies < PURGED_COMMANDS, f"board {id} has applied {applies} commands, so it needed no snapshot"

    def try_jammed_spare(self, active: Board) -> None:
        """The watchdog is fed while a board waits for its flash, so only a time limit ends that."""
        id = (active.id + 1) % 3
        program = self.boards[id].program
        self.restart(id, program, is_blank=True)
        self.may_halt = self.boards[id]
        self.may_halt.lines.append("jam")
        self.expect(REASON + id, FLASH_FAILED)
        self.restart(id, program, is_blank=True)

    def replace_standby(self, active: Board) -> None:
        """The restart shows that the spare also reads its stored copy of the snapshot."""
        id, program = (active.id + 1) % 3, self.other_than(active.program)
        for is_blank in True, False:
            self.restart(id, program, is_blank=is_blank)
            assert self.settle() is active, "the replacement of a standby causes a failover"
            self.check_snapshot(id)

    def fail_over(self, active: Board) -> Board:
        """Cuts the power of the active board, while only the other language is healthy."""
        peers = [board for board in self.boards if board is not active and board.program == active.program]
        self.set_unfit(peers, "1")
        active.stop()
        self.boards.remove(active)
        start = self.microseconds
        self.expect(ACTUATOR, self.output())
        assert self.microseconds - start < LONGEST_FAILOVER, "no board takes over in time"
        self.boards.insert(active.id, self.bench.start(active.program, active.id))
        self.set_unfit(peers, "0")
        successor = self.check_service()
        assert successor.program != active.program, "no board in the other language has taken over"
        return successor

    def set_unfit(self, boards: list[Board], value: str) -> None:
        for board in boards:
            board.lines.append(f"unfit {value}")
        self.run(0.5)

    def rescue(self, program: str) -> Board:
        """The survivor has applied all commands, so the rescue must lose none."""
        self.settle()
        survivor = next(board for board in self.boards if board.program == program)
        spares = [id for id in range(3) if id != survivor.id]
        for id in spares:
            self.restart(id, self.other_than(program), is_blank=True)
        self.run(12)
        assert not self.active(), "a board drives without a majority"
        self.may_halt = survivor
        self.hold_begin(survivor)
        self.until(lambda: survivor.responses == ["reset"], "the reset after the rescue")
        self.restart(survivor.id, program)
        active = self.check_service()
        for id in spares:
            self.check_snapshot(id)
        return active


def live(bench: Bench, programs: list[str], first: str, others: str) -> None:
    """Board 0 and the survivor of the rescue run `first`. If the `others` run it too, the machine
    has agreed on its capabilities before the first spare makes it mixed."""
    machine = MixedMachine(bench, programs, first, others)
    machine.begin()
    machine.try_jammed_spare(machine.check_service())
    active = machine.check_service()
    machine.add(PURGED_COMMANDS)
    for _ in range(2):
        machine.replace_standby(active)
        active = machine.fail_over(active)
    machine.fail_over(machine.rescue(first))
    machine.stop()


def main(programs: list[str]) -> None:
    """A short run gives each pair of programs only one kind of bus."""
    for first, others in product(programs, repeat=2):
        kinds = ["fd time", "classic"] if first == others else ["classic", "fd time"]
        for kind in kinds if os.environ.get("QUORING_LONG") == "1" else kinds[:1]:
            print(f"{kind}: board 0 runs {first}, and the others {others}", flush=True)
            with tempfile.TemporaryDirectory() as folder:
                live(Bench(kind, Path(folder)), programs, first, others)


if len(sys.argv) != 3:
    sys.exit(__doc__)
main(sys.argv[1:])
