"""Checks boards in C and on CAN.

    boards.py stored KIND PROGRAM    starts them from the stored images
    boards.py update KIND OLD NEW    updates them one by one, and one back
    boards.py handover KIND OLD NEW  hands the output from each version to each
    boards.py listen KIND PROGRAM    plays the recorded bus to each transport
    boards.py make KIND PROGRAM      makes the images or the recording; only for new cases

KIND is `flash` or `fram` for `c/board.c`, and `classic`, `fd` or `sealed` for `can_board.rs`.
"""

import lzma
import shutil
import sys
import tempfile
from pathlib import Path

from rack import STEP, Bench, Board, Rack

HERE = Path(__file__).parent
# The election timeout of the boards in C, in microseconds.
TIMEOUT = 200_000


def is_in_c(bench: Bench) -> bool:
    return bench.kind in ("flash", "fram")


def stored(bench: Bench) -> Path:
    return HERE / "stored" / f"{'c' if is_in_c(bench) else 'can'}-{bench.kind}"


def recording(bench: Bench) -> Path:
    return HERE / "can" / f"{bench.kind}.txt.xz"


def start_stored(bench: Bench, program: str) -> None:
    for id in range(3):
        shutil.copy(stored(bench) / f"node-{id}/image", bench.image(id))
    copy = bench.power_on(program, 0, "another chip")
    assert copy.greeting == "refused other board", f"a copy of a log on another board: {copy.greeting}"
    number, state = (stored(bench) / "state.txt").read_text().strip().split(" ", 1)
    rack = Rack(bench, program, int(number))
    rack.settle()
    assert rack.states() == {state}, f"the boards have {rack.states()}, not {state}"
    rack.add(30)
    rack.settle()


def update(bench: Bench, old: str, new: str) -> None:
    rack = Rack(bench, old)
    rack.add(30)
    for id in range(3):
        rack.settle()
        rack.restart(id, new)
        rack.add(6)
    rack.settle()
    rack.restart(1, old)
    # Each version leads the other, and sends it a snapshot.
    for leading, following in (old, new), (new, old):
        rack.elect(leading)
        rack.add(70)
        rack.elect(leading)
        blank = next(board for board in rack.boards if board.program == following)
        rack.restart(blank.id, following, is_blank=True)
        rack.add(9)
    leader = rack.elect(new)
    if is_in_c(bench):
        return
    released = rack.boards[1]
    lost = [board.state["not_rebuilt"] for board in rack.boards]
    rack.add(20)
    assert [board.state["not_rebuilt"] for board in rack.boards] == lost, "short forms are not understood"
    assert int(leader.state["short"]) > 0, "the new board has no messages in short form"
    assert int(released.state["short"]) > 0, "the released board has no messages in short form"
    assert leader.state["differs"] == "0", "the versions have other digests of the same state"
    released.lines.append("damage")
    rack.add(20)
    assert leader.state["differs"] == "2", "the digests of the released board are not compared"


def hand_over(rack: Rack, leader: Board, successor: Board) -> int:
    """Returns for how many microseconds nobody drives the output."""
    leader.lines.append(f"transfer {successor.id}")
    hole = 0
    for _ in range(3 * TIMEOUT // STEP):
        rack.step()
        if all(board.state["drives"] == "0" for board in rack.boards):
            hole += STEP
    assert successor.state["drives"] == "1", f"board {successor.id} does not take over from board {leader.id}"
    return hole


def hand_around(bench: Bench, old: str, new: str) -> None:
    rack = Rack(bench, old)
    for updated in range(3):
        rack.add(3)
        rack.restart(updated, new)
        for step in 1, 1, 1, 2, 2, 2:
            rack.add(3)
            leader = rack.settle()
            successor = rack.boards[(leader.id + step) % 3]
            hole = hand_over(rack, leader, successor)
            if leader.program == successor.program == new:
                assert hole < TIMEOUT / 4, f"nobody drives for {hole} us between two new boards"
            else:
                assert hole >= TIMEOUT, f"board {successor.id} waits only {hole} us for the timer of board {leader.id}"


def listen(bench: Bench, program: str) -> None:
    # For each start of a board: its id, and what it heard.
    runs: list[tuple[int, list[str]]] = []
    for recorded in lzma.decompress(recording(bench).read_bytes()).decode().splitlines():
        node, line = recorded.split(" ", 1)
        if line == "start":
            runs.append((int(node), []))
        else:
            runs[-1][1].append(line)
    count = 0
    for id, lines in runs:
        frames = [line for line in lines if line.startswith("frame")]
        expected = [line for line in lines if line.startswith("got")]
        board = bench.start(program, id, "listen")
        got = []
        for first in range(0, len(frames), 8):
            board.write([*frames[first : first + 8], f"run {STEP}"])
            got += [line for line in board.read() if line.startswith("got")]
        board.stop()
        for number, (message, released) in enumerate(zip(got, expected)):
            assert message == released, f"message {number} for node {id}: {message}, but the release {released}"
        assert len(got) == len(expected), f"node {id} receives {len(got)} messages, but the release {len(expected)}"
        count += len(got)
    assert count > 100, f"the recording has only {count} messages"


def make(bench: Bench, program: str) -> None:
    rack = Rack(bench, program)
    rack.add(40)
    rack.restart(rack.settle().id, program)
    rack.restart((rack.settle().id + 1) % 3, program, is_blank=True)
    rack.add(27)
    rack.settle()
    wears = bench.kind != "fram"
    if wears:
        rack.boards[1].lines.append("wear")
    rack.add(6)
    for _ in range(50):
        rack.step()
    rack.settle()
    assert rack.boards[1].state["worn"] == str(int(wears))
    for board in rack.boards:
        board.stop()
    if bench.kind in ("classic", "fd"):
        with lzma.open(recording(bench), "xt") as file:
            file.writelines(f"{id} {line}\n" for id in range(3) for line in rack.heard[id])
        return
    for id in range(3):
        node = stored(bench) / f"node-{id}"
        node.mkdir(parents=True)
        shutil.copy(bench.image(id), node / "image")
    (stored(bench) / "state.txt").write_text(f"{rack.number} {rack.states().pop()}\n")


# The boards in the stored images have had other random numbers than those that open them.
FIRST_SEED_TO_MAKE, FIRST_SEED = 0, 1_000_000

with tempfile.TemporaryDirectory() as folder:
    match sys.argv[1:]:
        case ["stored", kind, program]:
            start_stored(Bench(kind, Path(folder), FIRST_SEED), program)
        case ["update", kind, old, new]:
            update(Bench(kind, Path(folder), FIRST_SEED), old, new)
        case ["handover", kind, old, new]:
            hand_around(Bench(kind, Path(folder), FIRST_SEED), old, new)
        case ["listen", kind, program]:
            listen(Bench(kind, Path(folder), FIRST_SEED), program)
        case ["make", kind, program]:
            make(Bench(kind, Path(folder), FIRST_SEED_TO_MAKE), program)
        case _:
            sys.exit(__doc__)
