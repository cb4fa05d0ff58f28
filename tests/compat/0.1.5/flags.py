"""Checks the JSON keys that 0.1.5 added. It has no new flags.

    flags.py check QUORING    more keys than in `flags.txt` are welcome
    flags.py make QUORING     prints the content of `flags.txt`
"""

import sys
from pathlib import Path

from interface import Interface

HERE = Path(__file__).resolve().parent


def explore(program: str) -> Interface:
    quoring = Interface(program)
    quoring.result("run --seed 7 --nodes 3 --entries 20 --json")
    quoring.result("sweep --seeds 1..2 --nodes 3 --entries 20 --faults none --jobs 1 --json")
    return quoring


match sys.argv[1:]:
    case ["check", program]:
        explore(program).assert_has(HERE / "flags.txt")
    case ["make", program]:
        earlier = "".join((HERE.parent / f"0.1.{patch}/flags.txt").read_text() for patch in range(1, 5))
        facts = explore(program).facts - set(earlier.splitlines())
        # A key in `known_limits` names a fault, and disappears with its fix.
        print(*sorted(fact for fact in facts if ".known_limits." not in fact), sep="\n")
    case _:
        sys.exit(__doc__)
