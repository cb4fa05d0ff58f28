"""valve.py PROGRAM FOLDER PORT: the example `valve` opens, and closes again without a quorum."""

import os
import sys
from pathlib import Path

from cluster import Process
from hosts import until

program, folder, port = sys.argv[1], Path(sys.argv[2]), int(sys.argv[3])
os.chdir(folder)
last, *others = (Process([program, str(id), *(str(port + peer) for peer in range(3))]) for id in range(3))


def opens() -> bool:
    """The valve refuses until the cluster time runs."""
    others[0].send("open")
    return last.line(3).startswith("the valve opens")


until(opens, "the valve opens")
for node in others:
    node.kill()
until(lambda: last.line(3).startswith("the valve closes"), "the valve closes")
