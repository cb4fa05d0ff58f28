"""sum_boards.py CASE PROGRAM: starts three boards from the images that 0.1.1 has stored.

CASE is `c-flash` or `c-fram` for `boards/serial.c`, and `can-sealed` for `programs/can_board.rs`.
"""

import shutil
import sys
import tempfile
from pathlib import Path

from rack import COMPAT, Bench, Rack


def start_stored(bench: Bench, stored: Path, program: str) -> None:
    for id in range(3):
        shutil.copy(stored / f"node-{id}/image", bench.image(id))
    copy = bench.power_on(program, 0, "another chip")
    assert copy.greeting == "refused other board", f"a copy of a log on another board: {copy.greeting}"
    number, state = (stored / "state.txt").read_text().strip().split(" ", 1)
    rack = Rack(bench, program, int(number))
    rack.settle()
    assert rack.states() == {state}, f"the boards have {rack.states()}, not {state}"
    rack.add(30)
    rack.settle()


with tempfile.TemporaryDirectory() as folder:
    case, program = sys.argv[1:]
    start_stored(Bench(case.split("-")[1], Path(folder)), COMPAT / "0.1.1/stored" / case, program)
