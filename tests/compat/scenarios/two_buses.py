"""two_buses.py KIND PROGRAM: starts `boards/two_buses.c` from the images that 0.1.3 has stored.

KIND is `plain` or `sealed`. Besides the lines of `rack.py`, a board reads `commission` and
`firmware VERSION`, and responds with `result N`. A frame is `frame BUS ID #DATA`.
"""

import re
import shutil
import sys
import tempfile
from pathlib import Path

from rack import COMPAT, STEP, Bench, Board, Rack

HEALTH_ID = 0x6C0
OK, NOT_WAITING = "result 0", "result -19"
# The causes in a health frame. That of the second link follows that of the first.
FIRST_LINK, COMMISSION = 17, 47
# The commands in the images `commissioned`.
COMMANDS = 40


def stored(bench: Bench) -> Path:
    return COMPAT / "0.1.3/stored" / bench.kind


class Buses(Rack):
    def __init__(self, bench: Bench, program: str, images: str) -> None:
        """Starts the boards from a folder of stored images."""
        for id in range(3):
            shutil.copyfile(stored(bench) / images / f"node-{id}", bench.image(id))
        super().__init__(bench, program, COMMANDS if images == "commissioned" else 0)
        self.broken_bus: int | None = None
        # The last health frame of each board.
        self.health = ["", "", ""]

    def handle(self, board: Board, line: str) -> None:
        if line.startswith("frame"):
            _, bus, identifier, data = line.split()
            if int(bus) == self.broken_bus:
                return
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


with tempfile.TemporaryDirectory() as folder:
    kind, program = sys.argv[1:]
    start_stored(Bench(kind, Path(folder)), program)
