"""Checks the flags and exit codes that 0.1.4 added. It has no new keys of JSON.

    flags.py check FOLDER QUORING    more flags than in `flags.txt` are welcome
    flags.py make FOLDER QUORING     prints what `flags.txt` holds
"""

import lzma
import os
import re
import sys
from pathlib import Path

from interface import Interface

HERE = Path(__file__).resolve().parent
WATCH = "watch bus.log --timeout 400ms --health-id 0x330"


def as_savvycan(log: str) -> str:
    rows = ["Time Stamp,ID,Extended,Dir,Bus,LEN,D1,D2,D3,D4,D5,D6,D7,D8\n"]
    for seconds, micros, id, data in re.findall(r"\((\d+)\.(\d+)\) can0 (\w+)#(\w*)", log):
        rows.append(f"{seconds}{micros},{id:0>8},false,Rx,0,{len(data) // 2},{','.join(re.findall('..', data))},\n")
    return "".join(rows)


def watch(quoring: Interface, log: str, code: int) -> str:
    Path("bus.log").write_text(log)
    return quoring.call(WATCH, code)


def stored(name: str) -> str:
    return lzma.decompress((HERE / f"stored/controller/{name}.log.xz").read_bytes()).decode()


def explore(folder: str, program: str) -> Interface:
    quoring = Interface(os.path.abspath(program))
    os.makedirs(folder)
    os.chdir(folder)
    quoring.note_flags("watch")
    # In the second log, the active node loses its input 0x181.
    healthy, sensor = stored("healthy"), stored("sensor")
    watch(quoring, healthy, 0)
    assert "0x181" in watch(quoring, sensor, 1), "`watch` does not name the missing input"
    watch(quoring, as_savvycan(sensor), 1)
    watch(quoring, re.sub(r"\(.*\)", "(1000.000000)", healthy), 2)
    quoring.call("watch --dbc --fd --first-id 0x680 --health-id 0x6C0 --output bus.dbc")
    assert "BO_ 1728" in Path("bus.dbc").read_text(), "the DBC file lacks the health frame"
    return quoring


match sys.argv[1:]:
    case ["check", folder, program]:
        explore(folder, program).assert_has(HERE / "flags.txt")
    case ["make", folder, program]:
        earlier = "".join((HERE.parent / version / "flags.txt").read_text() for version in ("0.1.1", "0.1.2", "0.1.3"))
        print(*sorted(explore(folder, program).facts - set(earlier.splitlines())), sep="\n")
    case _:
        sys.exit(__doc__)
