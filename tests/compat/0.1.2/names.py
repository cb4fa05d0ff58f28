"""Prints a program in C that uses the names of some headers.

    names.py calls HEADER...      repeats each prototype, and makes the linker look for the function
    names.py numbers HEADER...    prints each constant of an `enum`, and the place of each field
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path


def calls(text: str) -> Iterator[str]:
    prototypes = list(re.finditer(r"^(?!typedef|static)\w[\w *]*?\b(quoring_\w+)\([^;]*\);", text, re.MULTILINE))
    assert prototypes, "the headers have no functions"
    yield "void (*const functions[])(void) = {"
    yield from (f"(void (*)(void)){prototype[1]}," for prototype in prototypes)
    yield "};"
    yield from (prototype[0] for prototype in prototypes)
    yield "int main(void) { return 0; }"


def fields(text: str) -> Iterator[tuple[str, str]]:
    """Yields the type and the name of each field that a program may use."""
    for body, type in re.findall(r"typedef struct[\w ]*{(.*?)} (\w+);", text, re.DOTALL):
        for line in body.split(";"):
            callback = re.findall(r"\(\*(\w+)\)", line)[:1]
            for field in callback or re.findall(r"(\w+)(?:\[\w+])?\s*(?:,|$)", line.strip()):
                # The additions belong to the library, and later fields may take reserved bytes.
                if field not in ("reserved", "additions") and type != "quoring_additions_t":
                    yield type, field


def numbers(text: str) -> Iterator[str]:
    yield "int main(void) {"
    for name in re.findall(r"QUORING_\w+", "".join(re.findall(r"\benum {(.*?)}", text, re.DOTALL))):
        yield f'printf("{name} %d\\n", {name});'
    for type, field in fields(text):
        yield f'printf("{type}.{field} %zu %zu\\n", offsetof({type}, {field}), sizeof((({type} *)0)->{field}));'
    yield "return 0; }"


program = {"calls": calls, "numbers": numbers}[sys.argv[1]]
headers = [Path(header) for header in sys.argv[2:]]
declarations = re.sub(r"/\*.*?\*/", "", "".join(header.read_text() for header in headers), flags=re.DOTALL)
print("#include <stdio.h>", *(f'#include "{header.name}"' for header in headers), *program(declarations), sep="\n")
