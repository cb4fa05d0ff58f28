"""Checks three boards of `boards/can.c` on one CAN bus.

    can_boards.py stored KIND PROGRAM    starts them from the images that 0.1.2 has stored
    can_boards.py update KIND OLD NEW    updates them one by one, mixes them, and rolls them back
    can_boards.py trial OLD NEW          does so with a frozen command version
    can_boards.py timers FIRST OTHER     compares what their timers see, in a cluster that FIRST starts

KIND is `flash`, `fram` or `pair`. Besides the lines of `rack.py`, a board reads `transfer ID`, and
`fit 0` or `fit 1`.
"""

import shutil
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

from rack import COMPAT, Bench, Board, Rack

# What all nodes must agree on.
SHARED = ["sum", "count", "time", "open_until", "closings", "version", "generations"]
WITNESS = 2
# `known` and `hold` of `quoring_versions_t`, in the stages of a firmware update.
FIRST, TRIAL, FINAL = ("1", "0"), ("2", "1"), ("2", "0")


@dataclass
class Slots(Bench):
    """Remembers the chip and the command versions of each id."""

    chips: list[str]
    versions: list[tuple[str, str]] = field(default_factory=lambda: [FIRST] * 3)

    def stored(self) -> Path:
        return COMPAT / "0.1.2/stored" / f"c-{self.kind}"

    def start(self, program: str, id: int, *options: str) -> Board:
        board = self.power_on(program, id, self.chips[id], *self.versions[id], *options)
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

    def install(self, id: int, program: str, versions: tuple[str, str] = FIRST) -> None:
        self.bench.versions[id] = versions
        self.restart(id, program)
        self.settle()
        self.add(6)

    def install_on_all(self, program: str, versions: tuple[str, str] = FIRST) -> None:
        for id in 2, 0, 1:
            self.install(id, program, versions)

    def run_timer(self) -> int:
        """Returns the index that the timer has seen on all nodes."""
        self.add(1)
        self.settle()
        self.until_all("open_until", "0")
        (index,) = {board.state["timer_index"] for board in self.nodes()}
        return int(index)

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


def start_blank(slots: Slots, program: str) -> Bus:
    bus = Bus(slots, program)
    bus.add(40)
    bus.settle()
    return bus


def update(slots: Slots, old: str, new: str) -> None:
    bus = start_blank(slots, old)
    bus.install_on_all(new)
    bus.install(1, old)
    lead(bus, 0, 1)
    lead(bus, 1, 0)
    # A blank board of either version as the third one, which in a pair is the witness.
    for program in old, new:
        bus.install(2, program)
        for leader in bus.boards[:2]:
            bus.hand_over(leader)
            bus.replace(2, f"spare {slots.seed}")
        for id in 0, 1:
            bus.lose(id)
    bus.install_on_all(old)
    bus.install(0, new)
    bus.until_all("open_until", "0")
    bus.hand_over(bus.boards[0])
    bus.settle()
    bus.boards[1].lines.append("damage")
    bus.add(20)
    assert bus.boards[0].state["differs"] != "0", "the digests of the released board are not compared"


def take_spare_in_trial(bus: Bus, leader: int, id: int, program: str) -> None:
    """The spare must get the state, and form a quorum with the third board."""
    bus.hand_over(bus.boards[leader])
    bus.settle()
    bus.bench.chips[id] = f"spare {bus.bench.seed}"
    bus.restart(id, program, is_blank=True)
    bus.lose(leader)


def trial(slots: Slots, old: str, new: str) -> None:
    def expect_version(version: int) -> None:
        assert bus.run_timer() > 0, "the timer does not see its index"
        assert all(board.state["version"] == str(version) for board in bus.boards), f"not version {version}"

    bus = start_blank(slots, old)
    bus.install_on_all(new, TRIAL)
    expect_version(1)
    bus.install_on_all(old, FIRST)
    expect_version(1)

    for id, program in enumerate([old, new, old]):
        bus.install(id, program, TRIAL)
    for leader in 0, 1:
        for program in new, old:
            take_spare_in_trial(bus, leader, 2, program)
    expect_version(1)

    for board in bus.boards.copy():
        bus.install(board.id, board.program, FINAL)
    for board in bus.boards[:2]:
        bus.hand_over(board)
        expect_version(2)


def timers(slots: Slots, first: str, other: str) -> None:
    """Whether `on_deadline` sees its index is part of the state, so both versions must agree."""

    def run_under_each_leader() -> list[int]:
        indexes = []
        for board in bus.boards[:2]:
            bus.hand_over(board)
            indexes.append(bus.run_timer())
        return indexes

    without_versions = "0", "0"
    slots.versions = [without_versions] * 3
    bus = start_blank(slots, first)
    bus.install(1, other, without_versions)
    run_under_each_leader()
    bus.replace(0, "spare 0")
    run_under_each_leader()
    for board in bus.boards.copy():
        bus.install(board.id, board.program, FIRST)
    assert all(run_under_each_leader()), "a timer does not see its index after the version has risen"


with tempfile.TemporaryDirectory() as folder:
    chips = ["chip 0", "spare 1", "spare 2"]
    match sys.argv[1:]:
        case ["stored", kind, program]:
            start_stored(Slots(kind, Path(folder), chips), program)
        case ["update", kind, old, new]:
            update(Slots(kind, Path(folder), chips), old, new)
        case ["trial", old, new]:
            trial(Slots("flash", Path(folder), chips), old, new)
        case ["timers", first, other]:
            timers(Slots("flash", Path(folder), chips), first, other)
        case _:
            sys.exit(__doc__)
