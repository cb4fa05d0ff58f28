"""Checks three boards of `c/board.c` on two CAN buses.

    boards.py stored KIND PROGRAM    starts them from the stored images
    boards.py update KIND OLD NEW    mixes both programs: at a first start, and in a running cluster
    boards.py make KIND PROGRAM      makes the images and the logs of the buses; only for new cases

KIND is `plain` or `sealed`. Besides the lines of `rack.py`, a board reads `commission`,
`firmware VERSION`, `prefer ID`, and `fit 0` or `fit 1`. It responds to the first two with
`result N`. A frame is `frame BUS ID #DATA`.
"""

import lzma
import re
import shutil
import sys
import tempfile
from pathlib import Path

from rack import STEP, Bench, Board, Rack

HEALTH_ID = 0x6C0
NOBODY = 255
OK, NOT_WAITING = "result 0", "result -19"
# The causes in a health frame. That of the second link follows that of the first.
FIRST_LINK, COMMISSION = 17, 47
# The commands in the images `commissioned`.
COMMANDS = 40
# The boards in the stored images have had other random numbers than those that open them.
FIRST_SEED_TO_MAKE, FIRST_SEED = 0, 1_000_000


def stored(bench: Bench) -> Path:
    return Path(__file__).with_name("stored") / bench.kind


class Buses(Rack):
    def __init__(self, bench: Bench, program: str, images: str | None = None) -> None:
        """Starts the boards from a folder of stored images, or else blank."""
        for id in range(3):
            bench.image(id).unlink(missing_ok=True)
            if images:
                shutil.copyfile(stored(bench) / images / f"node-{id}", bench.image(id))
        super().__init__(bench, program, COMMANDS if images == "commissioned" else 0)
        self.microseconds = 0
        self.broken_bus: int | None = None
        # The last health frame of each board, and all frames as `candump -L` writes them.
        self.health = ["", "", ""]
        self.log: list[str] = []

    def step(self) -> None:
        self.microseconds += STEP
        super().step()
        assert all(board.state["fences"] == "1" for board in self.boards), "the library writes behind a structure"

    def handle(self, board: Board, line: str) -> None:
        if line.startswith("frame"):
            _, bus, identifier, data = line.split()
            if int(bus) == self.broken_bus:
                return
            self.log.append(f"({1000 + self.microseconds / 1e6:.6f}) can{bus} {identifier}{data}\n")
            if int(identifier, 16) == HEALTH_ID + board.id:
                self.health[board.id] = data.removeprefix("#")
                return
        super().handle(board, line)

    def run(self, seconds: float) -> None:
        for _ in range(int(seconds * 1e6) // STEP):
            self.step()

    def call(self, id: int, line: str) -> str:
        board = self.boards[id]
        board.lines.append(line)
        self.until(lambda: board.responses, f"a result of `{line}`")
        return board.responses.pop()

    def driver(self) -> int | None:
        return next((board.id for board in self.boards if board.state["drives"] == "1"), None)

    def states(self) -> set[str]:
        return {board.state["sum"] for board in self.boards}

    def ready_leader(self) -> Board | None:
        leader = super().ready_leader()
        return leader if leader and leader.id == self.driver() else None

    def settle(self) -> Board:
        # The leader needs a timeout to miss a board that has restarted.
        self.run(0.6)
        return super().settle()

    def hand_over(self, id: int) -> None:
        for board in self.boards:
            board.lines.append(f"prefer {id}")
        self.run(0.6)
        self.until(lambda: self.ready_leader() is self.boards[id], f"board {id} drives")
        for board in self.boards:
            board.lines.append(f"prefer {NOBODY}")

    def asks_for_commission(self, board: Board) -> bool:
        """Its frame says that a fit follower which uses the lease has long waited for node 0."""
        has_frame = re.fullmatch(f"4{board.id}.D00{COMMISSION:02X}01....08", self.health[board.id])
        return bool(has_frame) and board.state["reports"] != "0"

    def await_commission(self) -> None:
        self.until(lambda: all(map(self.asks_for_commission, self.boards)), "all boards ask for a commission")
        assert all(board.state["present"] == f"{COMMISSION},1,1" for board in self.boards), "another diagnosis"
        assert self.driver() is None, "a board drives before the commission"

    def commission(self) -> None:
        self.await_commission()
        results = [self.call(id, "commission") for id in (1, 0, 0)]
        assert results == [NOT_WAITING, OK, NOT_WAITING], f"the commissions give {results}"
        self.settle()

    def cut(self, bus: int) -> None:
        """Breaks a bus for a while. The driver goes on, and names the link and both peers."""
        driver = self.driver()
        assert driver is not None
        self.broken_bus = bus
        for _ in range(3_000_000 // STEP):
            self.step()
            assert self.driver() == driver, f"the output drops without bus {bus}"
        peers = 0b111 - (1 << driver)
        missing = self.boards[driver].state["missing"].split(",")
        assert missing[bus] == str(peers), f"the links miss {missing}"
        expected = f"{0x58 + driver:02X}.F00{FIRST_LINK + bus:02X}{peers:02X}....08"
        assert re.fullmatch(expected, self.health[driver]), f"the health frame is {self.health[driver]}, not {expected}"
        self.add(3)
        self.broken_bus = None
        self.run(5)

    def fail_at_output(self, id: int) -> None:
        self.hand_over(id)
        self.run(1.5)
        self.boards[id].lines.append("fit 0")
        self.until(lambda: self.driver() not in (None, id), f"board {id} gives the output up")
        self.boards[id].lines.append("fit 1")

    def stop(self) -> None:
        for board in self.boards:
            board.stop()


def start_stored(bench: Bench, program: str) -> None:
    buses = Buses(bench, program, "waiting")
    buses.commission()
    buses.stop()

    shutil.copyfile(stored(bench) / "commissioned/node-2", bench.image(2))
    copy = bench.power_on(program, 2, "another chip")
    assert copy.greeting == "refused other board", f"a copy of a log file on another board: {copy.greeting}"
    copy.stop()

    buses = Buses(bench, program, "commissioned")
    buses.settle()
    assert buses.call(1, "firmware 1") == OK, "a firmware that knows the commands is refused"
    assert buses.call(1, "firmware 0") != OK, "a firmware that lacks the commands is accepted"
    # A spare needs no commission.
    buses.restart(0, program, is_blank=True)
    buses.settle()
    for bus in 0, 1:
        buses.cut(bus)


def begin_mixed(bench: Bench, first: str, others: str) -> None:
    buses = Buses(bench, others)
    buses.restart(0, first, is_blank=True)
    buses.commission()
    buses.stop()


def update(bench: Bench, old: str, new: str) -> None:
    begin_mixed(bench, old, new)
    begin_mixed(bench, new, old)
    buses = Buses(bench, old, "commissioned")
    for id, program in (2, new), (1, new), (0, new), (1, old):
        buses.restart(id, program)
        buses.settle()
        buses.add(3)
    # Each version leads the other on each bus alone.
    for id in 0, 1:
        buses.hand_over(id)
        for bus in 0, 1:
            buses.cut(bus)
    assert all(board.state["short"] != "0" for board in buses.boards), "no messages in short form on the second bus"
    # A leader passes over a board that is on probation, although that has the next id.
    for leader, failed, clean in (0, 1, 2), (1, 2, 0):
        for board in buses.boards.copy():
            buses.restart(board.id, board.program)
        buses.fail_at_output(failed)
        buses.fail_at_output(leader)
        assert buses.driver() == clean, f"board {leader} hands over to a board on probation"


def keep_images(buses: Buses, name: str) -> None:
    buses.stop()
    folder = stored(buses.bench) / name
    folder.mkdir(parents=True)
    for id in range(3):
        shutil.copy(buses.bench.image(id), folder / f"node-{id}")


def keep_log(buses: Buses, name: str) -> None:
    with lzma.open(stored(buses.bench) / f"{name}.log.xz", "xt") as file:
        file.writelines(buses.log)


def make(bench: Bench, program: str) -> None:
    buses = Buses(bench, program)
    buses.await_commission()
    keep_images(buses, "waiting")

    buses = Buses(bench, program, "waiting")
    buses.commission()
    buses.add(COMMANDS)
    buses.settle()
    keep_images(buses, "commissioned")

    buses = Buses(bench, program, "commissioned")
    buses.settle()
    buses.run(2)
    buses.add(3)
    keep_log(buses, "healthy")
    buses.cut(1)
    keep_log(buses, "cut")


with tempfile.TemporaryDirectory() as folder:
    match sys.argv[1:]:
        case ["stored", kind, program]:
            start_stored(Bench(kind, Path(folder), FIRST_SEED), program)
        case ["update", kind, old, new]:
            update(Bench(kind, Path(folder), FIRST_SEED), old, new)
        case ["make", kind, program]:
            make(Bench(kind, Path(folder), FIRST_SEED_TO_MAKE), program)
        case _:
            sys.exit(__doc__)
