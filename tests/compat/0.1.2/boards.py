"""Checks three boards of `c/board.c` on one CAN bus.

    boards.py stored KIND PROGRAM    starts them from the stored images
    boards.py update KIND OLD NEW    updates them one by one from these images, and one back
    boards.py make KIND PROGRAM      makes the images; only for new cases

KIND is `flash`, `fram` or `pair`. Besides the lines of `rack.py`, a board reads `transfer ID`, and
`fit 0` or `fit 1`.
"""

import shutil
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from rack import Bench, Board, Rack

# What all nodes must agree on.
SHARED = ["sum", "count", "time", "open_until", "closings", "version", "generations"]
WITNESS = 2
# The boards in the stored images have had other random numbers than those that open them.
FIRST_SEED_TO_MAKE, FIRST_SEED = 0, 1_000_000


@dataclass
class Slots(Bench):
    """Remembers which chip has each id."""

    chips: list[str]

    def stored(self) -> Path:
        return Path(__file__).with_name("stored") / f"c-{self.kind}"

    def start(self, program: str, id: int, *options: str) -> Board:
        board = self.power_on(program, id, self.chips[id], *options)
        assert board.greeting == "started", f"board {id} does not start: {board.greeting}"
        return board


class Bus(Rack):
    bench: Slots

    def is_pair(self) -> bool:
        return self.bench.kind == "pair"

    def nodes(self) -> list[Board]:
        return [board for board in self.boards if not self.is_pair() or board.id != WITNESS]

    def states(self) -> set[str]:
        return {" ".join(f"{name}={board.state[name]}" for name in SHARED) for board in self.nodes()}

    def ready_leader(self) -> Board | None:
        leader = super().ready_leader()
        return leader if leader and leader.state["drives"] == "1" else None

    def settle(self) -> Board:
        # The leader needs a timeout to miss a board that has restarted.
        for _ in range(150):
            self.step()
        leader = super().settle()
        assert all(board.state["differs"] == "0" for board in self.boards), "the same state has other digests"
        return leader

    def until_all(self, name: str, value: str) -> None:
        self.until(lambda: all(board.state[name] == value for board in self.nodes()), f"{name}={value} on all boards")

    def until_drives(self, board: Board) -> None:
        self.until(lambda: board.state["drives"] == "1", f"board {board.id} drives")

    def replace(self, id: int, chip: str, image: Path | None = None) -> None:
        """Puts a blank or an outdated board in this place. Its id must get a new generation."""

        def generation(board: Board) -> int:
            return int(board.state["generations"][id])

        before = generation(self.settle())
        self.boards[id].stop()
        self.bench.image(id).unlink()
        if image:
            shutil.copy(image, self.bench.image(id))
        self.bench.chips[id] = chip
        self.boards[id] = self.bench.start(self.boards[id].program, id)
        self.until(lambda: min(map(generation, self.nodes())) > before, f"a new generation of id {id}")
        self.settle()

    def lose(self, id: int) -> None:
        """The others go on without this node for a while. A witness then stores its vote."""
        self.settle()
        lost = self.boards.pop(id)
        lost.stop()
        self.until(lambda: any(board.state["drives"] == "1" for board in self.boards), "another node drives")
        self.add(3)
        self.boards.insert(id, self.bench.start(lost.program, id))
        self.settle()

    def hand_over(self, successor: Board) -> None:
        self.settle().lines.append(f"transfer {successor.id}")
        self.until_drives(successor)

    def set_fit(self, fit: list[Board]) -> None:
        for board in self.boards:
            board.lines.append(f"fit {int(board in fit)}")


def open_stored(slots: Slots, program: str) -> Bus:
    for id in range(3):
        shutil.copy(slots.stored() / f"node-{id}/image", slots.image(id))
    # The log file of the port for Linux does not remember its board.
    if slots.kind != "pair":
        copy = slots.power_on(program, 0, "another chip")
        assert copy.greeting == "refused other board", f"a copy of a log on another board: {copy.greeting}"
    number, state = (slots.stored() / "state.txt").read_text().strip().split(" ", 1)
    bus = Bus(slots, program, int(number))
    bus.settle()
    assert bus.states() == {state}, f"the boards have {bus.states()}, not {state}"
    return bus


def start_stored(slots: Slots, program: str) -> None:
    bus = open_stored(slots, program)
    if slots.kind == "flash":
        bus.until_all("closings", "1")
    bus.replace(1, "chip 1", slots.stored() / "replaced/image")
    bus.lose(1)
    bus.add(30)
    bus.settle()


def lead(bus: Bus, leading: int, following: int) -> None:
    """One board leads the other, sends it a snapshot, and gives it the output when it is unfit."""
    bus.hand_over(bus.boards[leading])
    bus.add(40)
    bus.replace(following, f"second spare {following}")
    bus.hand_over(bus.boards[leading])
    bus.add(20)
    assert all(int(board.state["short"]) > 0 for board in bus.boards[:2]), "no messages in short form"
    bus.set_fit([bus.boards[following]])
    bus.until_drives(bus.boards[following])
    bus.set_fit(bus.boards)
    bus.lose(leading)


def update(slots: Slots, old: str, new: str) -> None:
    bus = open_stored(slots, old)
    for id, program in (2, new), (0, new), (1, new), (1, old):
        bus.restart(id, program)
        bus.settle()
        bus.add(6)
    lead(bus, 0, 1)
    lead(bus, 1, 0)
    bus.until_all("open_until", "0")
    bus.hand_over(bus.boards[0])
    bus.settle()
    bus.boards[1].lines.append("damage")
    bus.add(20)
    assert bus.boards[0].state["differs"] != "0", "the digests of the released board are not compared"


def keep(slots: Slots, id: int, name: str) -> None:
    (slots.stored() / name).mkdir(parents=True)
    shutil.copy(slots.image(id), slots.stored() / name / "image")


def make(slots: Slots, program: str) -> None:
    """Replaces the boards 1 and 2. The first board 1 is kept as `replaced`."""
    bus = Bus(slots, program)
    bus.add(40)
    bus.restart(bus.settle().id, program)
    bus.settle()
    bus.restart(1, program)
    keep(slots, 1, "replaced")
    bus.add(3)
    bus.replace(1, "spare 1")
    bus.add(36)
    bus.replace(2, "spare 2")
    if bus.is_pair():
        # The vote of the witness then has two different generations.
        bus.replace(2, "spare 2")
    bus.lose(0)
    (slots.stored() / "state.txt").write_text(f"{bus.number} {bus.states().pop()}\n")
    for board in bus.boards:
        board.stop()
        keep(slots, board.id, f"node-{board.id}")


with tempfile.TemporaryDirectory() as folder:
    match sys.argv[1:]:
        case ["stored", kind, program]:
            start_stored(Slots(kind, Path(folder), FIRST_SEED, ["chip 0", "spare 1", "spare 2"]), program)
        case ["update", kind, old, new]:
            update(Slots(kind, Path(folder), FIRST_SEED, ["chip 0", "spare 1", "spare 2"]), old, new)
        case ["make", kind, program]:
            make(Slots(kind, Path(folder), FIRST_SEED_TO_MAKE, ["chip 0", "chip 1", "chip 2"]), program)
        case _:
            sys.exit(__doc__)
