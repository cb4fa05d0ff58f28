"""Runs three boards in virtual time: a program of `boards`, or `programs/can_board.rs`.

A board reads `random N`, and says `started` or `refused ...`. Then it reads lines, until its power
fails at their end:

    frame ...           arrives
    add N               is a command
    damage              spoils the state
    state               asks for the state
    run MICROSECONDS    lets time pass

It says `frame ...`, `sum N`, `error ...`, `state ...`, and `ok` after each run.
"""

import atexit
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

# The microseconds of one step.
STEP = 4000
# The boards in the stored images have had other random numbers than those that open them.
FIRST_SEED = 1_000_000
COMPAT = Path(__file__).resolve().parent.parent


class Board:
    def __init__(self, command: list[str], id: int, seed: int) -> None:
        self.program = command[0]
        self.id = id
        # The lines for its next step.
        self.lines: list[str] = []
        self.responses: list[str] = []
        self.state: dict[str, str] = {}
        self.process = subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        atexit.register(self.process.kill)
        self.write([f"random {seed}"])
        self.greeting = self.line()

    def write(self, lines: list[str]) -> None:
        print("\n".join(lines), file=self.process.stdin, flush=True)

    def line(self) -> str:
        assert self.process.stdout
        line: str = self.process.stdout.readline().strip()
        assert line, f"board {self.id} has ended"
        return line

    def read(self) -> list[str]:
        """Returns what the board says during one run."""
        return list(iter(self.line, "ok"))

    def stop(self) -> None:
        self.process.communicate()


@dataclass
class Bench:
    """Starts boards of one kind, whose flash is in a folder."""

    kind: str
    folder: Path
    # Counts the starts, so that each one gets another random number.
    seed: int = field(default=FIRST_SEED, kw_only=True)

    def image(self, id: int) -> Path:
        return self.folder / f"image-{id}"

    def power_on(self, program: str, id: int, chip: str, *options: str) -> Board:
        self.seed += 7919
        return Board([program, str(id), str(self.image(id)), chip, self.kind, *options], id, self.seed)

    def start(self, program: str, id: int, *options: str) -> Board:
        board = self.power_on(program, id, f"chip {id}", *options)
        assert board.greeting == "started", f"board {id} does not start: {board.greeting}"
        return board


class Rack:
    """Three boards that hear each other. They add the commands from 1 to `number`."""

    def __init__(self, bench: Bench, program: str, number: int = 0) -> None:
        self.bench = bench
        self.number = number
        self.boards = [bench.start(program, id) for id in range(3)]
        self.may_halt: Board | None = None

    def nodes(self) -> list[Board]:
        """Returns the boards that have the state, which a witness lacks."""
        return self.boards

    def command(self, number: int) -> int:
        """Returns what the command with this number adds."""
        return number

    def total(self) -> int:
        return sum(map(self.command, range(1, self.number + 1)))

    def step(self) -> None:
        for board in self.boards:
            board.write([*board.lines, "state", f"run {STEP}"])
            board.lines = []
        for board in self.boards:
            for line in board.read():
                self.handle(board, line)
            runs = board.state["halt"] == "0" or board is self.may_halt
            assert runs and board.state["refused"] == "0", f"board {board.id}: {board.state}"
        assert sum(board.state["drives"] == "1" for board in self.boards) < 2, "two boards drive the output"

    def handle(self, board: Board, line: str) -> None:
        word, _, rest = line.partition(" ")
        if word == "frame":
            for other in self.boards:
                if other is not board:
                    other.lines.append(line)
        elif word == "state":
            board.state = dict(pair.split("=") for pair in rest.split())
        else:
            board.responses.append(line)

    def until(self, condition: Callable[[], object], wish: str) -> None:
        for _ in range(20_000_000 // STEP):
            self.step()
            if condition():
                return
        raise AssertionError(f"not within 20 s: {wish}; {[board.state for board in self.boards]}")

    def add(self, count: int) -> None:
        for _ in range(count):
            self.add_next()

    def add_next(self) -> None:
        self.number += 1
        board = self.nodes()[self.number % len(self.nodes())]
        board.lines.append(f"add {self.command(self.number)}")
        self.until(lambda: board.responses, f"a response to command {self.number}")
        response = board.responses.pop()
        assert response == f"sum {self.total()}", f"board {board.id} says `{response}`, not {self.total()}"

    def states(self) -> set[str]:
        return {"sum={sum} count={count} rest={rest}".format(**board.state) for board in self.nodes()}

    def ready_leader(self) -> Board | None:
        """Returns the leader if all boards have the right state, and any one may fail."""
        if len(self.states()) > 1 or self.boards[0].state["sum"] != str(self.total()):
            return None
        return next((board for board in self.boards if board.state["ready"] == "1"), None)

    def settle(self) -> Board:
        """Waits for such a leader."""
        self.until(self.ready_leader, f"the sum {self.total()} on all boards")
        leader = self.ready_leader()
        assert leader
        return leader

    def restart(self, id: int, program: str, *options: str, is_blank: bool = False) -> None:
        self.boards[id].stop()
        if is_blank:
            self.bench.image(id).unlink()
        self.boards[id] = self.bench.start(program, id, *options)
