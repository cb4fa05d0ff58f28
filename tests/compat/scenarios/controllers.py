"""Checks three controllers of `boards/controller.c` on one CAN bus with a sensor.

    controllers.py stored PROGRAM    starts them from the images that 0.1.4 has stored
    controllers.py update OLD NEW    mixes both: at a first start, in a running machine, and as spares

Besides the lines of `rack.py`, a board reads `begin 0` or `begin 1` for its button, `unfit 0` or
`unfit 1` for a check of the product, and `jam` to keep each erase busy. It says `reset` after a
repair, and then stops. A frame is `frame ID #DATA`.
"""

import shutil
import sys
import tempfile
from pathlib import Path

from rack import COMPAT, STEP, Bench, Board, Rack

STORED = COMPAT / "0.1.4/stored/controller"
# The identifiers of frames. Each board adds its id to the last three.
ACTUATOR, ANNOUNCEMENT, HEALTH, REASON = 0x202, 0x320, 0x330, 0x338
SENSOR_PERIOD = 100_000
# The offset of the page with the id of the machine.
ID_PAGE = 7 * 1024
# The commands in the stored images.
COMMANDS = 40


class Machine(Rack):
    def __init__(self, bench: Bench, program: str, is_blank: bool = False) -> None:
        """Starts the boards from the stored images, or else blank."""
        for id in range(3):
            bench.image(id).unlink(missing_ok=True)
            if not is_blank:
                shutil.copyfile(STORED / f"node-{id}", bench.image(id))
        super().__init__(bench, program, 0 if is_blank else COMMANDS)
        self.microseconds = 0
        self.without_sensor: Board | None = None
        # The last data of each identifier.
        self.last: dict[int, str] = {}

    def step(self) -> None:
        self.microseconds += STEP
        for board in self.boards:
            if self.microseconds % SENSOR_PERIOD == 0 and board is not self.without_sensor:
                board.lines.append("frame 181 #07")
        super().step()

    def handle(self, board: Board, line: str) -> None:
        if line.startswith("frame"):
            _, identifier, data = line.split()
            self.last[int(identifier, 16)] = data.removeprefix("#")
        super().handle(board, line)

    def run(self, seconds: float) -> None:
        for _ in range(int(seconds * 1e6) // STEP):
            self.step()

    def expect(self, identifier: int, data: str) -> None:
        self.last.pop(identifier, None)
        self.until(lambda: self.last.get(identifier) == data, f"the frame {identifier:X}#{data}")

    def output(self) -> str:
        return self.total().to_bytes(4, "little").hex().upper()

    def active(self) -> Board | None:
        return next((board for board in self.boards if board.state["drives"] == "1"), None)

    def states(self) -> set[str]:
        return {board.state["sum"] for board in self.boards}

    def ready_leader(self) -> Board | None:
        leader = super().ready_leader()
        is_healthy = all(board.state["reason"] == "0" for board in self.boards)
        return leader if is_healthy and leader is self.active() else None

    def settle(self) -> Board:
        """Also waits until the actuator has got the sum."""
        # The leader needs a timeout to miss a board that has restarted.
        self.run(0.6)
        leader = super().settle()
        self.expect(ACTUATOR, self.output())
        return leader

    def begin(self) -> None:
        """The blank boards say that they have no id, until the button of one is pressed."""
        for id in range(3):
            self.expect(ANNOUNCEMENT + id, "00000000")
            self.expect(REASON + id, "0104000000000000")
        self.hold_begin(self.boards[0])
        self.settle()

    def hold_begin(self, board: Board) -> None:
        board.lines.append("begin 1")
        self.run(4)
        board.lines.append("begin 0")

    def take_spare(self, id: int, program: str) -> None:
        """A spare learns the id of the machine, and stores it as the release did."""
        self.restart(id, program, is_blank=True)
        self.settle()
        self.restart(id, program)
        page, released = (path.read_bytes()[ID_PAGE:] for path in (self.bench.image(id), STORED / f"node-{id}"))
        assert page == released, f"the page of the id begins with {page[:32].hex()}, not {released[:32].hex()}"
        self.settle()

    def lose_sensor(self) -> None:
        """The active node names the missing input, and another board takes over."""
        deaf = self.without_sensor = self.active()
        assert deaf
        self.expect(REASON + deaf.id, "0101000081010000")
        self.until(lambda: self.active() not in (None, deaf), "another board drives")
        self.run(4)
        self.without_sensor = None
        self.settle()

    def stop(self) -> None:
        for board in self.boards:
            board.stop()


def start_stored(bench: Bench, program: str) -> None:
    machine = Machine(bench, program)
    machine.settle()
    cluster = (STORED / "node-0").read_bytes()[ID_PAGE:][:4]
    for id in range(3):
        machine.expect(ANNOUNCEMENT + id, cluster.hex().upper())
        assert machine.last[HEALTH + id][0] in "45", f"board {id} sends no health frame of version 1"
    before = int(machine.boards[1].state["checksums"])
    machine.add(3)
    assert int(machine.boards[1].state["checksums"]) > before, "board 1 does not use its CRC function"
    machine.lose_sensor()
    machine.boards[2].lines.append("unfit 1")
    machine.expect(REASON + 2, "0103000000000000")
    machine.take_spare(2, program)


def begin_mixed(bench: Bench, first: str, others: str) -> None:
    machine = Machine(bench, others, is_blank=True)
    machine.restart(0, first, is_blank=True)
    machine.begin()
    machine.stop()


def update(bench: Bench, old: str, new: str) -> None:
    begin_mixed(bench, old, new)
    begin_mixed(bench, new, old)
    machine = Machine(bench, old)
    machine.take_spare(2, new)
    for id, program in (1, new), (0, new), (1, old):
        machine.restart(id, program)
        machine.settle()
        machine.add(3)
        machine.lose_sensor()
    machine.take_spare(1, old)
    for id in 0, 2:
        machine.restart(id, old)
        machine.settle()
        machine.add(3)
    machine.lose_sensor()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        match sys.argv[1:]:
            case ["stored", program]:
                start_stored(Bench("controller", Path(folder)), program)
            case ["update", old, new]:
                update(Bench("controller", Path(folder)), old, new)
            case _:
                sys.exit(__doc__)
