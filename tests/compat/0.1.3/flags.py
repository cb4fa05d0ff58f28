"""Checks the flags, exit codes, keys of JSON and signals of the DBC file that 0.1.3 added.

    flags.py check FOLDER PORT QUORING    more of them than in `flags.txt` are welcome
    flags.py make FOLDER PORT QUORING     prints what `flags.txt` holds
"""

import atexit
import lzma
import os
import re
import subprocess
import sys
from pathlib import Path

from interface import Interface

HERE = Path(__file__).resolve().parent
SUBCOMMANDS = ["serve", "control", "watch", "wear", "bound"]
# A short message of node 0, and its health frame.
DECODED = (0x688, 0x6C0)


def calculate(quoring: Interface) -> None:
    quoring.result("run --seed 7 --nodes 3 --entries 20 --json")
    flash = "--page 2k --pages 8 --endurance 10000"
    quoring.result(f"wear {flash} --entry 32 --rate 1 --no-session --time --frame 128 --json")
    links = "--half-duplex --second-round-trip 8ms --second-half-duplex"
    spellings = ["20ms", "20", "20000µs", "0,02s"]
    bounds = [quoring.result(f"bound --round-trip {time} {links} --write 3ms --json") for time in spellings]
    assert all(bound == bounds[0] for bound in bounds), f"`bound` reads other times in {spellings}"


def watch(quoring: Interface) -> None:
    for kind in "plain", "sealed":
        for name in "healthy", "cut":
            Path(f"{name}.log").write_bytes(lzma.decompress((HERE / f"stored/{kind}/{name}.log.xz").read_bytes()))
        quoring.call("watch healthy.log --timeout 400ms --health-id 0x6C0")
        buses = "--links can0,can1 --first-id 0x680 --bit-rate 500k,500k --data-bit-rate 2M"
        quoring.call(f"watch cut.log {buses} --timeout 400ms --frames --timeline bus.html", 1)
    Path("other.txt").write_text("this is no log\n")
    quoring.call("watch other.txt", 2)
    command = [quoring.quoring, "watch", "-", "--timeout", "400ms"]
    subprocess.run(command, input=Path("healthy.log").read_bytes(), stdout=subprocess.DEVNULL, timeout=600, check=True)


def note_signals(quoring: Interface) -> None:
    """Notes the names and places by which the tools of users decode frames."""
    message = 0
    for line in quoring.call("watch --dbc --first-id 0x680 --health-id 0x6C0").splitlines():
        if head := re.match(r"BO_ (\d+)", line):
            message = int(head[1])
        elif message in DECODED and (signal := re.match(r" SG_ (\w+).*: (\S+ \(\S+\))", line)):
            quoring.facts.add(f"dbc {message:#x} {signal[1]} {signal[2]}")


def start(quoring: Interface, line: str) -> subprocess.Popen[bytes]:
    nothing = subprocess.DEVNULL
    node = subprocess.Popen([quoring.quoring, *line.split()], stdin=nothing, stdout=nothing, stderr=nothing)
    atexit.register(node.kill)
    return node


def serve(quoring: Interface, port: int) -> None:
    peers = "--peers " + ",".join(f"127.0.0.1:{port + id}" for id in range(3))
    quoring.call(f"serve 7 --dir data {peers}", 2)
    quoring.call(f"serve 7 --dir data {peers} --sysexits", 78)
    quoring.call(f"client {peers} status", 2)
    nodes = [start(quoring, f"serve {id} --dir data {peers} --timeout 0.5s --sysexits") for id in range(3)]
    for id in range(3):
        quoring.call(f"control {id} --dir data ready")
    quoring.call("control 0 --dir data stop --if-spare")
    assert nodes[0].wait(60) == 0, "node 0 does not end well after `stop`"
    quoring.call("control 1 --dir data ready --local")
    quoring.call("control 1 --dir data stop --if-spare", 2)


def explore(folder: str, port: int, program: str) -> Interface:
    quoring = Interface(os.path.abspath(program))
    os.makedirs(folder)
    os.chdir(folder)
    for name in SUBCOMMANDS:
        quoring.note_flags(name)
    calculate(quoring)
    watch(quoring)
    note_signals(quoring)
    serve(quoring, port)
    return quoring


match sys.argv[1:]:
    case ["check", folder, port, program]:
        explore(folder, int(port), program).assert_has(HERE / "flags.txt")
    case ["make", folder, port, program]:
        earlier = "".join((HERE.parent / version / "flags.txt").read_text() for version in ("0.1.1", "0.1.2"))
        print(*sorted(explore(folder, int(port), program).facts - set(earlier.splitlines())), sep="\n")
    case _:
        sys.exit(__doc__)
