"""Checks the key-value store of `quoring serve`.

    store.py stored FOLDER PORT QUORING    starts it from the folders of 0.1.0 and 0.1.1
    store.py update FOLDER PORT OLD NEW    updates its nodes one by one under load, and one back
"""

import atexit
import contextlib
import json
import re
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from hosts import until
from rack import COMPAT

# The folders that 0.1.0 and 0.1.1 have left.
FIRST = COMPAT / "0.1.1/stored/key-value-first.tar.xz"
SECOND = FIRST.with_name("key-value-second.tar.xz")


class Store:
    """Three nodes with their logs in one folder. They end with this program."""

    def __init__(self, folder: Path, port: int, *options: str) -> None:
        self.folder = folder
        self.options = options
        self.port = port
        self.token = "none"
        self.peers = ",".join(f"127.0.0.1:{port + id}" for id in range(3))
        self.nodes: dict[int, subprocess.Popen[bytes]] = {}
        folder.mkdir(parents=True)
        atexit.register(self.end)

    def unpack(self, path: Path) -> None:
        subprocess.run(["tar", "xf", path, "-C", self.folder], check=True)

    def messages(self, id: int) -> Path:
        return self.folder.with_name(f"{self.folder.name}-{id}.txt")

    def command(self, program: str, id: int) -> list[str]:
        return [program, "serve", str(id), "--dir", str(self.folder), "--peers", self.peers, *self.options]

    def start(self, program: str, *ids: int) -> None:
        for id in ids:
            command = self.command(program, id)
            with self.messages(id).open("a") as file:
                self.nodes[id] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=file, stderr=file)
            self.ask(id, "status")
            # The last release has no token, and ignores one.
            self.token = self.control(program, id, "token") or self.token

    def control(self, program: str, id: int, *words: str) -> str:
        command = [program, "control", str(id), "--dir", str(self.folder), *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False).stdout.strip()

    def kill(self, id: int) -> None:
        self.nodes[id].kill()
        self.nodes.pop(id).wait()

    def end(self) -> None:
        for id in list(self.nodes):
            self.kill(id)

    def connect(self, id: int) -> socket.socket:
        return socket.create_connection(("127.0.0.1", self.port + id), 10)

    def ask_once(self, id: int, line: str) -> str:
        """Returns the reply, or `retry` if there is none."""
        assert self.nodes[id].poll() is None, f"node {id} has ended: {self.messages(id).read_text()[-500:]}"
        with contextlib.suppress(OSError), self.connect(id) as link:
            link.sendall(f"auth {self.token}\n{line}\n".encode())
            replies = link.makefile("rb")
            replies.readline()
            reply = replies.readline().decode()
            if reply.endswith("\n"):
                return reply[:-1]
        return "retry"

    def ask(self, id: int, line: str) -> str:
        """Returns the first reply that is not `retry`."""
        end = time.monotonic() + 60
        while (reply := self.ask_once(id, line)).startswith("retry"):
            assert time.monotonic() < end, f"node {id} has no result for `{line[:60]}`: {reply}"
            time.sleep(0.1)
        return reply

    def expect(self, id: int, line: str, pattern: str) -> str:
        reply = self.ask(id, line)
        assert re.fullmatch(pattern, reply), f"node {id}: `{line[:80]}` gives `{reply[:80]}`, not `{pattern[:80]}`"
        return reply

    def open_session(self, id: int) -> str:
        return self.expect(id, "open", r"ok \S+").removeprefix("ok ")


def value(number: int) -> str:
    return f"größe-{number}-".ljust(510, "x") if number % 50 == 0 else str(number)


def open_stored(store: Store, quoring: str, archive: Path) -> None:
    store.unpack(archive)
    # The second archive lacks node 2, to save space. It recovers from the others.
    for node in store.folder.glob("node-?"):
        found = json.loads(subprocess.check_output([quoring, "inspect", node, "--json"]))
        assert found["can_start"], f"`inspect` refuses {node}"
        assert found["snapshots"], f"`inspect` finds no snapshot in {node}"
    store.start(quoring, 0, 1, 2)
    for number in range(4001, 4301):
        store.expect(number % 3, f"get key-{number % 300}", f"ok value {value(number)}")
    store.expect(1, f"get {'k' * 64}", f"ok value {'v' * 512}")
    session = (store.folder / "session").read_text()
    store.expect(2, f"in {session} 4302 add visits 5", "ok 5")
    store.expect(0, f"in {session} 4303 add visits 1", "ok 6")


def crowd(store: Store) -> None:
    """30 clients write the largest values at once: more than the small logs of 0.1.0 hold."""

    def client(number: int) -> None:
        node = number % 3
        session = store.open_session(node)
        for count in range(1, 9):
            store.expect(node, f"in {session} {count} put crowd-{number} {str(count) * 512}", "ok (created|replaced)")
        store.expect((node + 1) % 3, f"get crowd-{number}", f"ok value {'8' * 512}")
        store.ask(node, f"close {session}")

    with ThreadPoolExecutor(30) as clients:
        list(clients.map(client, range(30)))


def check_stored(folder: Path, port: int, quoring: str) -> None:
    first = Store(folder / "first", port)
    open_stored(first, quoring, FIRST)
    crowd(first)
    first.end()
    second = Store(folder / "second", port)
    open_stored(second, quoring, SECOND)


def update(store: Store, old: str, new: str) -> None:
    def shows_old_nodes() -> bool:
        """Returns whether the new nodes encrypt their messages to all nodes but the old ones."""
        expected = [id for id in range(3) if running[id] == old]
        new_nodes = (id for id in range(3) if running[id] == new)
        return all(json.loads(store.control(new, id, "status", "--json"))["unencrypted"] == expected for id in new_nodes)

    def count(client: subprocess.Popen[str]) -> int:
        """Lets a client add 1 again and again. Returns the last sum."""
        assert client.stdin
        assert client.stdout
        visits = 5
        while not is_done.is_set():
            print("add visits 1", file=client.stdin, flush=True)
            visits += 1
            assert client.stdout.readline() == f"{visits}\n", "a command was lost or repeated"
        return visits

    store.unpack(FIRST)
    store.start(old, 0, 1, 2)
    running = [old] * 3
    is_done = threading.Event()
    command = [new, "client", "--peers", store.peers, "--dir", str(store.folder)]
    client = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    atexit.register(client.kill)
    with ThreadPoolExecutor(1) as load:
        visits = load.submit(count, client)
        try:
            for id, program in (0, new), (1, new), (2, new), (1, old):
                assert "is ready" in store.control(running[id], id, "ready"), f"node {id} cannot be spared"
                store.kill(id)
                store.start(program, id)
                running[id] = program
                crowd(store)
                until(shows_old_nodes, "only old nodes get messages in clear")
        finally:
            is_done.set()
        for id in range(3):
            store.expect(id, "get visits", f"ok value {visits.result(120)}")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["stored", folder, port, quoring]:
            check_stored(Path(folder), int(port), quoring)
        case ["update", folder, port, old, new]:
            update(Store(Path(folder), int(port)), old, new)
        case _:
            sys.exit(__doc__)
