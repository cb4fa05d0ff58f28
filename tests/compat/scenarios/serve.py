"""Checks `quoring serve` with a machine id and generations.

    serve.py stored STORED FOLDER PORT QUORING    starts it from STORED, and replaces a node
    serve.py make STORED FOLDER PORT QUORING      writes STORED
"""

import json
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import count, repeat
from pathlib import Path
from typing import Any

from hosts import pack, unpack, until
from store import Store

CLIENTS = 32
LARGE = "v" * 512
# The commands of each client between two looks at the leader.
ROUND = 8
# More commands with this value than a log holds.
MORE_THAN_A_LOG = 34_000


def machine(folder: Path, name: str = "first machine") -> str:
    """Returns the path of a file beside the folder, which stands for `/etc/machine-id`."""
    file = folder.with_name(f"{folder.name}-machine-id")
    file.write_text(name)
    return str(file)


class Served(Store):
    def __init__(self, folder: Path, port: int, quoring: str) -> None:
        super().__init__(folder, port, "--machine-id", machine(folder))
        self.quoring = quoring

    def json(self, *words: str) -> Any:
        """Returns what a subcommand prints, or nothing if it cannot answer yet."""
        done = subprocess.run([self.quoring, *words, "--json"], capture_output=True, timeout=120, check=False)
        return json.loads(done.stdout or "{}")

    def ready_leader(self) -> Any:
        """Returns the status of the leader if any node may fail."""
        nodes = (self.json("control", str(id), "--dir", str(self.folder), "status") for id in self.nodes)
        return next((status for status in nodes if status.get("tolerates_failure")), None)

    def settle(self) -> None:
        until(self.ready_leader, "any node may fail")

    def until_generations(self, id: int, expected: list[int]) -> None:
        def in_log() -> object:
            # A running node locks its log.
            copy = shutil.copy(self.folder / f"node-{id}/log", self.folder.with_name(f"{self.folder.name}-copy"))
            return (self.json("inspect", str(copy)).get("state") or {}).get("generations")

        until(lambda: in_log() == expected, f"the generations {expected} in the log of node {id}")

    def replace(self, id: int, generations: list[int]) -> None:
        self.settle()
        self.kill(id)
        shutil.rmtree(self.folder / f"node-{id}")
        self.start(self.quoring, id)
        self.until_generations((id + 1) % 3, generations)
        self.settle()


def start_stored(store: Served, stored: Path) -> None:
    unpack(stored, store.folder)
    machine(store.folder, "another machine")
    copy = subprocess.run(store.command(store.quoring, 0), capture_output=True, timeout=120, check=False)
    assert copy.returncode != 0, "a copy of a log starts on another machine"
    machine(store.folder)
    store.start(store.quoring, 0, 1, 2)
    for client in range(CLIENTS):
        store.expect(client % 3, f"get small-{client}", "ok value on")
    store.expect(0, "get large", f"ok value {LARGE}")
    session = (stored / "state.txt").read_text().strip()
    store.expect(1, f"in {session} 1 add visits 5", "ok 5")  # the snapshot has its response
    store.expect(2, f"in {session} 2 add visits 1", "ok 6")
    store.until_generations(0, [1, 1, 2])
    store.replace(1, [1, 2, 2])
    store.expect(1, "get visits", "ok value 6")


def fill(store: Served) -> None:
    """Writes until the logs have dropped their first entries, and then up to the next snapshot."""
    sessions = [store.open_session(client % 3) for client in range(CLIENTS)]

    def write(client: int, first: int, value: str) -> None:
        key = "large" if value == LARGE else f"small-{client}"
        for number in range(first, first + ROUND):
            store.expect(client % 3, f"in {sessions[client]} {number} put {key} {value}", "ok .+")

    with ThreadPoolExecutor(CLIENTS) as clients:
        for first in count(1, ROUND):
            is_full = first * CLIENTS > MORE_THAN_A_LOG
            list(clients.map(write, range(CLIENTS), repeat(first), repeat("on" if is_full else LARGE)))
            leader = is_full and store.ready_leader()
            if leader and leader["snapshot"] > max(MORE_THAN_A_LOG, leader["applied"] - 2 * ROUND * CLIENTS):
                return


def make(store: Served, stored: Path) -> None:
    """Replaces each node right after a snapshot, so that the folders hold little else."""
    store.start(store.quoring, 0, 1, 2)
    store.replace(2, [0, 0, 1])
    session = store.open_session(0)
    store.expect(0, f"in {session} 1 add visits 5", "ok 5")
    fill(store)
    for id, generations in enumerate([[1, 0, 1], [1, 1, 1], [1, 1, 2]]):
        store.replace(id, generations)
    time.sleep(1)
    store.end()
    pack(store.folder, stored)
    (stored / "state.txt").write_text(f"{session}\n")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["stored", stored, folder, port, quoring]:
            start_stored(Served(Path(folder), int(port), quoring), Path(stored))
        case ["make", stored, folder, port, quoring]:
            make(Served(Path(folder), int(port), quoring), Path(stored))
        case _:
            sys.exit(__doc__)
