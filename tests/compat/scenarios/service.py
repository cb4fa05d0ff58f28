"""Checks three nodes of `programs/settings.rs`, a `Service` on tokio.

    service.py stored STORED FOLDER PORT PROGRAM    starts them from STORED
    service.py update STORED FOLDER PORT OLD NEW    updates them one by one under load, and one back
    service.py make STORED FOLDER PORT PROGRAM      writes STORED
"""

import itertools
import json
import shutil
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from cluster import Cluster, Node
from hosts import pack, unpack, until

MACHINE = "first machine"


def settle(cluster: Cluster) -> None:
    until(lambda: any(cluster.ask(id, "ready") == "true" for id in range(3)), "any node may fail")


def state(cluster: Cluster, id: int) -> str:
    settings = cluster.ask(id, "show")
    return f"{cluster.ask(id, 'generations')} {settings}\n"


def replace(cluster: Cluster, id: int) -> None:
    def generation() -> int:
        generations: list[int] = json.loads(cluster.ask((id + 1) % 3, "generations"))
        return [*generations, 0, 0, 0][id]

    settle(cluster)
    before = generation()
    cluster.nodes[id].kill()
    shutil.rmtree(cluster.folder / f"node-{id}")
    cluster.start(cluster.nodes[id].program, id)
    until(lambda: generation() > before, f"a new generation of node {id}")
    settle(cluster)


def hand_over(cluster: Cluster) -> None:
    """The job must begin again in a later term."""
    terms = [0, 0, 0]

    def runs_after(term: int) -> bool:
        terms[:] = [int(cluster.ask(id, "job")) for id in range(3)]
        return max(terms) > term

    until(lambda: runs_after(0), "a node runs the job")
    first = max(terms)
    cluster.ask(terms.index(first), "hand over", "done")
    until(lambda: runs_after(first), "the job runs again")


def open_stored(stored: Path, folder: Path, port: int, program: str) -> Cluster:
    unpack(stored, folder)
    copy = Node(program, 0, folder / "node-0", port, "another machine")
    assert copy.line().startswith("refused"), "a copy of a log starts on another machine"
    copy.kill()
    cluster = Cluster(folder, port, MACHINE)
    cluster.start(program, 0, 1, 2)
    for id in range(3):
        assert state(cluster, id) == (stored / "state.txt").read_text(), f"node {id} has {state(cluster, id)}"
    cluster.ask(2, "name-2=later", "93")
    return cluster


def start_stored(stored: Path, folder: Path, port: int, program: str) -> None:
    cluster = open_stored(stored, folder, port, program)
    replace(cluster, 2)
    cluster.ask(2, "name-2=last", "later")
    hand_over(cluster)


def has_unencrypted(cluster: Cluster, id: int, peers: int) -> bool:
    return cluster.ask(id, "unencrypted") == str(peers)


def update(stored: Path, folder: Path, port: int, old: str, new: str) -> None:
    cluster = open_stored(stored, folder, port, old)
    running = [old] * 3

    def count(id: int, is_done: threading.Event) -> None:
        """Each response is the value before, so it shows a lost or repeated command."""
        while not is_done.is_set():
            value = next(values)
            cluster.ask(id, f"count={value}", str(value - 1) if value else "new")

    values = itertools.count()
    for id, program in (0, new), (1, new), (2, new), (1, old):
        settle(cluster)
        is_done = threading.Event()
        with ThreadPoolExecutor(1) as load:
            counted = load.submit(count, (id + 1) % 3, is_done)
            try:
                cluster.nodes[id].kill()
                cluster.start(program, id)
                cluster.ask(id, "show")
            finally:
                is_done.set()
            counted.result(120)
        running[id] = program
        hand_over(cluster)
        in_clear = sum(1 << node for node in range(3) if running[node] == old)
        for node in range(3):
            if running[node] == new:
                until(partial(has_unencrypted, cluster, node, in_clear), "only old nodes get messages in clear")
    for id in 0, 1:
        replace(cluster, id)
        assert state(cluster, id) == state(cluster, 2), f"node {id} has {state(cluster, id)}"


def make(stored: Path, folder: Path, port: int, program: str) -> None:
    """Leaves a snapshot with a generation, and another generation in the entries after it."""
    cluster = Cluster(folder, port, MACHINE)
    cluster.start(program, 0, 1, 2)
    for number in range(94):
        if number in (30, 90):
            replace(cluster, 2 if number == 30 else 1)
        cluster.ask(number % 3, f"name-{number % 7}={number}")
    last = state(cluster, 0)
    time.sleep(1)
    cluster.end()
    pack(folder, stored)
    (stored / "state.txt").write_text(last)


match sys.argv[1:]:
    case ["stored", stored, folder, port, program]:
        start_stored(Path(stored), Path(folder), int(port), program)
    case ["update", stored, folder, port, old, new]:
        update(Path(stored), Path(folder), int(port), old, new)
    case ["make", stored, folder, port, program]:
        make(Path(stored), Path(folder), int(port), program)
    case _:
        sys.exit(__doc__)
