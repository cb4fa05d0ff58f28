"""A client of `quoring serve`, for Python 3.7 or later. drivers/PROTOCOL.md explains it."""
import itertools
import os
import random
import socket
import sys
import time
from urllib.parse import quote, unquote_to_bytes


def send(node: str, line: str) -> str:
    """Returns the reply of one node, or "retry" if no whole line arrives."""
    host, port = node.split(":")
    try:
        with socket.create_connection((host, port), timeout=5) as link:
            link.sendall(f"auth {os.environ['QUORING_TOKEN']}\n{line}\n".encode())
            replies = link.makefile("rb")
            replies.readline()  # if the node refuses the token, it refuses the line too
            reply = replies.readline()
    except OSError:
        return "retry"
    return reply[:-1].decode() if reply.endswith(b"\n") else "retry"


def ask(line: str) -> str:
    """Sends the same line to one node after the other, until one has a result."""
    nodes = itertools.cycle(os.environ["PEERS"].split(","))
    while True:
        reply = send(next(nodes), line)
        kind, _, result = reply.partition(" ")
        if kind == "ok":
            return result
        if kind in ("refused", "lost"):
            sys.exit(reply)
        time.sleep(random.uniform(0.1, 0.3))


request = " ".join(quote(os.fsencode(field), safe="") for field in sys.argv[1:])
if not request.startswith("get "):
    session = ask("open")
    request = f"in {session} 1 {request}"
sys.stdout.buffer.write(unquote_to_bytes(ask(request)) + b"\n")
