#!/usr/bin/env python3
"""Restarts three nodes of `quoring serve` in turn with SIGTERM, while clients write on all of them.

usage: benches/restarts.py target/release/quoring
"""

import itertools
import socket
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

CLIENTS = 9
ROUNDS = 5


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return f"127.0.0.1:{server.getsockname()[1]}"


def write(client: list[str], key: int, done: threading.Event) -> list[float]:
    """Counts a key up with `quoring client`, and returns the time of each response."""
    times: list[float] = []
    with subprocess.Popen(client, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        assert process.stdin
        assert process.stdout
        while not done.is_set():
            process.stdin.write(f"add {key} 1\n".encode())
            process.stdin.flush()
            response = process.stdout.readline()
            times.append(time.monotonic())
            assert response == b"%d\n" % len(times), "a command has failed, or has not taken effect once"
    return times


def main(quoring: str, folder: str) -> None:
    peers = ["--peers", ",".join(free_address() for _ in range(3))]

    def start(node: int) -> subprocess.Popen[bytes]:
        command = [quoring, "serve", str(node), "--dir", folder, *peers]
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def await_ready(node: int) -> None:
        subprocess.run([quoring, "control", str(node), "--dir", folder, "ready"], check=True, stdout=subprocess.DEVNULL)

    nodes = [start(node) for node in range(3)]
    done = threading.Event()
    try:
        for node in range(3):
            await_ready(node)
        pool = ThreadPoolExecutor(CLIENTS)
        clients = [[quoring, "client", "--at", str(key % 3), *peers] for key in range(CLIENTS)]
        writers = [pool.submit(write, client, key, done) for key, client in enumerate(clients)]
        time.sleep(3)
        for node in [0, 1, 2] * ROUNDS:
            nodes[node].terminate()
            assert nodes[node].wait() == 0
            nodes[node] = start(node)
            await_ready(node)
        done.set()
        pauses = [later - earlier for writer in writers for earlier, later in itertools.pairwise(writer.result())]
    finally:
        done.set()
        for process in nodes:
            process.kill()
    print(f"{3 * ROUNDS} restarts, {len(pauses)} commands, longest pause of a client: {max(pauses) * 1000:.0f} ms")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as logs:
        main(sys.argv[1], logs)
