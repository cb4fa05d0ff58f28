"""replace.py OLD NEW FOLDER PORT VERSION: replaces boards during an update and a rollback.

After the first new generation, the old version must stop and say why. OLD and NEW are
`service`, built with the release VERSION and with the working tree.
"""

import shutil
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import Cluster

old, new, folder, port, version = sys.argv[1:]
cluster = Cluster(Path(folder), int(port))
total = 0


def add(node: int) -> None:
    """Adds 1. The sum in the response shows that no earlier command is lost or applied twice."""
    global total
    total += 1
    cluster.ask(node, "add 1", f"sum {total}", tries=100)


def restart(node: int, program: str, blank: bool = False) -> None:
    """Kills a node and starts it again, while a client of another node writes without a pause."""
    is_back = threading.Event()

    def write() -> None:
        while not is_back.is_set():
            add((node + 1) % 3)

    with ThreadPoolExecutor() as pool:
        client = pool.submit(write)
        try:
            cluster.nodes[node].kill()
            if blank:
                shutil.rmtree(f"{folder}/node-{node}")
            cluster.start(program, node)
            # A node opens a session only after it has recovered.
            answer = cluster.ask(node, "add 0", tries=100)
            assert answer.startswith("sum"), f"node {node} does not come back: {answer}"
        finally:
            is_back.set()
        client.result()
    for each in range(3):
        add(each)


cluster.start(old, 0, 1, 2)
for node in range(3):
    add(node)
# While one node has the old version, a replacement begins no generation.
for node, program in [(0, new), (1, new), (0, old), (2, new)]:
    restart(node, program)
    other = (node + 2) % 3
    leader = cluster.leader()
    # A 0.1.0 leader ignores the commands of 1 in 256 replacement boards with 0.1.0. Both sides are
    # released code, so replace the leader instead.
    if version == "0.1.0" and cluster.nodes[other].program == cluster.nodes[leader].program == old:
        other = leader
    restart(other, cluster.nodes[other].program, blank=True)
# Nor does the update of the last node, so it can still be taken back.
for program in [new, old, new]:
    restart(0, program)
restart(1, new, blank=True)

cluster.nodes[0].kill()
cluster.start(old, 0)
refusal = cluster.nodes[0].line()
has_reason = "too old" in refusal or "snapshot" in refusal
assert ("halted" in refusal or "has stopped" in refusal) and has_reason, f"the old version says: {refusal}"
restart(0, new)
print(f"{total} commands, none lost")
