"""Checks the key-value store of `quoring serve`.

    store.py stored FOLDER PORT QUORING          opens the stored folders, and speaks the protocol
    store.py update FOLDER PORT OLD NEW          updates its nodes one by one, and one back
    store.py make FOLDER PORT QUORING ARCHIVE    makes the folders of three nodes; only for new cases
"""

import atexit
import contextlib
import json
import re
import socket
import subprocess
import sys
import tarfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

# The folders that 0.1.0 and 0.1.1 have left.
FIRST = Path(__file__).with_name("stored") / "key-value-first.tar.xz"
SECOND = FIRST.with_name("key-value-second.tar.xz")


class Store:
    """Three nodes with their logs in one folder. They end with this program."""

    def __init__(self, folder: Path, port: int, *options: str) -> None:
        self.folder = folder
        self.options = options
        self.port = port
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
            link.sendall(line.encode() + b"\n")
            reply = link.makefile("rb").readline().decode()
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


def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    return entry.replace(uid=0, gid=0, uname="", gname="", mtime=0, deep=False)


def make(store: Store, quoring: str, path: str) -> None:
    """Leaves a snapshot, entries after it, the largest pair, and a session with a last command."""
    store.start(quoring, 0, 1, 2)
    session = store.open_session(0)
    for number in range(1, 4301):
        line = f"in {session} {number} put key-{number % 300} {value(number)}"
        store.expect(number % 3, line, "ok (created|replaced)")
    store.expect(0, f"in {session} 4301 put {'k' * 64} {'v' * 512}", "ok created")
    store.expect(1, f"in {session} 4302 add visits 5", "ok 5")
    time.sleep(1)
    store.end()
    (store.folder / "session").write_text(session)
    with tarfile.open(path, "x:xz") as archive:
        archive.add(store.folder, ".", filter=anonymous)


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


def speak(store: Store) -> None:
    """Speaks version 2 of the protocol. Only the first word of a reason is promised."""
    assert int(store.expect(0, "version", r"ok \d+").removeprefix("ok ")) >= 2
    session = store.open_session(1)
    for line, reply in [
        ("1 put color green", "ok created"),
        ("2 put color red", "ok replaced"),
        ("3 cas color green blue", "ok differs"),
        ("4 cas owner - a", "ok swapped"),
        ("5 add color 1", "ok not a number"),
        ("6 put color dark green", "refused .+"),
        ("6 delete color", "ok deleted"),
        ("7 delete color", "ok not found"),
        ('8 put raw "gr%C3ün\\"', "ok created"),
        ("9 add n 9223372036854775807", "ok 9223372036854775807"),
        ("9 add n 1", "ok 9223372036854775807"),
        ("10 add n 1", "ok not a number"),
        ("11 add m -4", "ok -4"),
        ("9 add n 1", "lost .+"),
    ]:
        store.expect(1, f"in {session} {line}", reply)
    for line, reply in [
        ("get raw", re.escape('ok value "gr%C3ün\\"')),
        ("get color", "ok not found"),
        ("\ufeff get owner \r", "ok value a"),
        ("", "refused .+"),
        ("get", "refused .+"),
        ("no such request", "refused .+"),
        ("status", "ok .+"),
        ("in 1-1 1 add n 1", "lost the session has expired.*"),
        (f"close {session}", "ok closed"),
    ]:
        store.expect(2, line, reply)
    with store.connect(0) as link:
        link.sendall(b"version\n\xff\nversion\n")
        replies = link.makefile("rb")
        words = [replies.readline().split()[0] for _ in range(3)]
        assert words == [b"ok", b"refused", b"ok"], f"several requests at once give {words}"
    # Only the leader changes the members.
    for attempt in range(90):
        if store.ask_once(attempt % 3, "members 0,1,2") == "ok 0, 1, 2":
            return
        time.sleep(0.1)
    raise AssertionError("no node changes the members")


def check_stored(folder: Path, port: int, quoring: str) -> None:
    first = Store(folder / "first", port)
    open_stored(first, quoring, FIRST)
    crowd(first)
    first.end()
    second = Store(folder / "second", port)
    open_stored(second, quoring, SECOND)
    speak(second)


def update(store: Store, old: str, new: str) -> None:
    store.unpack(FIRST)
    store.start(old, 0, 1, 2)
    visits = 5
    for id, program in (0, new), (1, new), (2, new), (1, old):
        store.kill(id)
        store.start(program, id)
        crowd(store)
        session = store.open_session(0)
        for number in range(1, 10):
            visits += 1
            store.expect(visits % 3, f"in {session} {number} add visits 1", f"ok {visits}")
    client = [old, "client", "--peers", store.peers]
    output = subprocess.check_output(client, input="add visits 1\nget visits\n", text=True, timeout=120)
    assert f"value {visits + 1}" in output, f"the released client says: {output}"


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["stored", folder, port, quoring]:
            check_stored(Path(folder), int(port), quoring)
        case ["update", folder, port, old, new]:
            update(Store(Path(folder), int(port)), old, new)
        case ["make", folder, port, quoring, archive]:
            make(Store(Path(folder), int(port)), quoring, archive)
        case _:
            sys.exit(__doc__)
