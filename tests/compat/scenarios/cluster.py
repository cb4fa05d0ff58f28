"""Runs nodes on the loopback that answer lines on their standard input."""

import atexit
import queue
import subprocess
import threading
import time
from pathlib import Path


class Process:
    def __init__(self, command: list[str]) -> None:
        self.program = command[0]
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(command, text=True, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT)
        self.lines: queue.Queue[str] = queue.Queue()
        atexit.register(self.kill)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            self.lines.put(line.strip())
        self.lines.put("the node has ended")

    def line(self, seconds: int = 60) -> str:
        try:
            return self.lines.get(timeout=seconds)
        except queue.Empty:
            return "no answer"

    def send(self, command: str) -> None:
        print(command, file=self.process.stdin, flush=True)

    def ask(self, command: str) -> str:
        try:
            self.send(command)
        except BrokenPipeError:
            return f"the node has ended: {self.line(1)}"
        return self.line()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Node(Process):
    """The program `sum` or `settings`."""

    def __init__(self, program: str, id: int, folder: Path, port: int, *options: str) -> None:
        super().__init__([program, str(id), str(folder), str(port), *options])


class Cluster:
    """Nodes with their folders in one folder. They end with this program."""

    def __init__(self, folder: Path, port: int, *options: str) -> None:
        self.folder = folder
        self.port = port
        self.options = options
        self.nodes: dict[int, Node] = {}

    def start(self, program: str, *ids: int) -> None:
        for id in ids:
            self.nodes[id] = Node(program, id, self.folder / f"node-{id}", self.port, *self.options)
            first = self.nodes[id].line()
            assert first in (f"node {id}", "witness"), f"node {id} does not start: {first}"

    def ask(self, id: int, command: str, expected: str | None = None, tries: int = 200) -> str:
        """Asks again while the cluster elects a leader."""
        for _ in range(tries):
            answer = self.nodes[id].ask(command)
            if not answer.startswith("error"):
                break
            time.sleep(0.3)
        if expected is not None:
            assert answer == expected, f"node {id}: `{command}` gives `{answer}`, not `{expected}`"
        return answer

    def end(self) -> None:
        for node in self.nodes.values():
            node.kill()
