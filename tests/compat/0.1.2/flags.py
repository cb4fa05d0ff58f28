"""Checks the flags and the keys of JSON that 0.1.2 added to the command line.

    flags.py check FOLDER PORT QUORING    more flags and keys than in `flags.txt` are welcome
    flags.py make FOLDER PORT QUORING     prints what `flags.txt` holds
"""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from hosts import STORED, unpack
from interface import Interface
from serve import Served

HERE = STORED.parent
SUBCOMMANDS = ["", "run", "sweep", "replay", "serve", "control", "inspect", "recover", "bound"]


def simulate(quoring: Interface) -> None:
    quoring.result("run --seed 7 --nodes 3 --entries 40 --front-end plain --json")
    part = quoring.result("sweep --seeds 1..2 --shard 0/1 --nodes 3 --entries 30 --jobs 1 --front-end plain --json")
    Path("part.json").write_text(json.dumps(part))
    quoring.result("merge part.json")
    quoring.result("bound --round-trip 2ms --write 5ms --erase 20ms --background --lease --drift 200 --within 900ms --json")


def inspect(quoring: Interface) -> None:
    for name, case in ("flash", "c-flash/node-0"), ("fram", "c-fram/node-0"), ("witness", "c-pair/node-2"):
        shutil.copy(STORED / case / "image", name)
    for name in "flash", "fram":
        state = quoring.result(f"inspect {name} --entries --json")["state"]
        assert state["generations"] == [0, 1, 1], f"`inspect` finds other generations in the {name}"
    witness = quoring.result("inspect witness --json", 1)["witness"]
    assert witness["generation"] == 2, "`inspect` finds another generation of the witness"


def recover(quoring: Interface) -> None:
    command = [quoring.quoring, "recover", "flash", "--voters", "0"]
    proposal = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False).stdout
    tag = re.search(r"tag\W+(0x\w+)", proposal)
    assert tag, "`recover` names no tag"
    quoring.call(f"recover flash --voters 0 --tag {tag[1]} --output rescued --force")
    state = quoring.result("inspect rescued --json")["state"]
    assert state["continues_after_loss"], "`recover --tag` has changed nothing"


def control(quoring: Interface, port: int) -> None:
    store = Served(Path("data"), port, quoring.quoring)
    unpack("serve", store.folder)
    store.start(quoring.quoring, 0, 1, 2)
    store.settle()
    for id in range(3):
        store.ask(id, "get visits")
        quoring.call(f"control {id} --dir data ready")
        quoring.result(f"control {id} --dir data status --json")
    for command in "status", "keys", f"peer 1 127.0.0.1:{port + 1}", "stop":
        quoring.call(f"control 0 --dir data {command}")
    assert store.nodes[0].wait(60) == 0, "node 0 does not end well after `stop`"
    quoring.call("control 0 --dir data status", 2)


def explore(folder: str, port: int, program: str) -> Interface:
    quoring = Interface(os.path.abspath(program))
    os.makedirs(folder)
    os.chdir(folder)
    for name in SUBCOMMANDS:
        quoring.note_flags(name)
    simulate(quoring)
    inspect(quoring)
    recover(quoring)
    control(quoring, port)
    return quoring


match sys.argv[1:]:
    case ["check", folder, port, program]:
        explore(folder, int(port), program).assert_has(HERE / "flags.txt")
    case ["make", folder, port, program]:
        earlier = (HERE.parent / "0.1.1/flags.txt").read_text().splitlines()
        print(*sorted(explore(folder, int(port), program).facts - set(earlier)), sep="\n")
    case _:
        sys.exit(__doc__)
