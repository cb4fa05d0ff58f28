"""Collects the flags of `quoring`, and the keys of its JSON with their types."""

import json
import re
import subprocess
from pathlib import Path
from typing import Any

TYPES = {bool: "bool", int: "number", float: "number", str: "text"}


class Interface:
    def __init__(self, quoring: str) -> None:
        self.quoring = quoring
        self.facts: set[str] = set()
        # The keys without their types: one that was `null` in a release may have a value now.
        self.keys: set[str] = set()

    def call(self, line: str, code: int = 0) -> str:
        command = [self.quoring, *line.split()]
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=600, input="", check=False)
        assert done.returncode == code, f"`quoring {line}` ends with {done.returncode}, not {code}"
        return done.stdout

    def note_flags(self, subcommand: str) -> None:
        flags = re.findall(r"^ +(?:-\w, )?(--[a-z-]+)", self.call(f"help {subcommand}"), re.MULTILINE)
        self.facts.update(f"{subcommand or 'quoring'} {flag}" for flag in flags)

    def note_keys(self, path: str, value: object) -> None:
        if isinstance(value, dict):
            for key, inner in value.items():
                self.note_keys(f"{path}.{key}", inner)
        elif isinstance(value, list):
            for inner in value:
                self.note_keys(f"{path}[]", inner)
        kind = TYPES.get(type(value))
        self.facts.add(f"{path} {kind}" if kind else path)
        self.keys.add(path)

    def result(self, line: str, code: int = 0) -> Any:
        """Returns the JSON that a command prints, and notes its keys."""
        value = json.loads(self.call(line, code))
        self.note_keys(line.split()[0], value)
        return value

    def assert_has(self, file: Path) -> None:
        gone = set(file.read_text().splitlines()) - self.facts - self.keys
        assert not gone, f"these are gone: {sorted(gone)}"
