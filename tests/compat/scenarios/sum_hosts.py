"""sum_hosts.py PROGRAM FOLDER PORT: starts `programs/sum.rs` from the folders that 0.1.0 has stored."""

import shutil
import sys
from pathlib import Path

from cluster import Cluster
from rack import COMPAT

program, folder, port = sys.argv[1], Path(sys.argv[2]), int(sys.argv[3])


def start(case: str, port: int, ids: list[int], *options: str) -> Cluster:
    shutil.copytree(COMPAT / "0.1.0/stored" / case, folder / case)
    cluster = Cluster(folder / case, port, *options)
    cluster.start(program, *ids)
    return cluster


three = start("three", port, [0, 1, 2])
three.ask(2, "sum", "sum 1035")
three.ask(0, "add 5", "sum 1040")
three.end()

# Commands of 1000 and more were on their way when the power failed. Each took effect once or not
# at all.
killed = start("killed", port + 10, [0, 1, 2])
sums = [killed.ask(id, "sum") for id in range(3)]
assert len(set(sums)) == 1, f"the nodes disagree: {sums}"
assert int(sums[0].split()[1]) >= 465, f"commands are lost: {sums}"
killed.end()

members = start("members", port + 20, [0, 1, 3], "spare")
members.ask(3, "sum", "sum 465")
members.end()

witness = start("witness", port + 30, [0, 1, 2], "witness")
witness.ask(0, "sum", "sum 425")
witness.ask(1, "add 5", "sum 430")
