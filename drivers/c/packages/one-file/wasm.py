"""Reads a WebAssembly module that was linked with `--emit-relocs`.

The relocations say which numbers are addresses, so that the C compiler can assign its own.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeVar

T = TypeVar("T")

VALUE_TYPES = {0x7F: "u32", 0x7E: "u64"}
TYPE, IMPORT, FUNCTION, EXPORT, ELEMENT, CODE, DATA = 1, 2, 3, 7, 9, 10, 11

# By the type of a relocation: what the number is the address of. Other numbers are indices.
ADDRESSES = {1: "function", 2: "function", 3: "data", 4: "data", 5: "data"}
INDICES = {0, 6, 7, 20}


def require(condition: bool, problem: str) -> None:
    if not condition:
        raise SystemExit(f"quoring.c cannot be generated: {problem}")


class Reader:
    """A position in the bytes of a section."""

    def __init__(self, content: bytes, at: int = 0) -> None:
        self.content, self.at = content, at

    def is_done(self) -> bool:
        return self.at == len(self.content)

    def take(self, count: int) -> bytes:
        self.at += count
        return self.content[self.at - count : self.at]

    def byte(self) -> int:
        return self.take(1)[0]

    def number(self, signed: bool = False) -> int:
        value = shift = 0
        while True:
            byte = self.byte()
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value - (1 << shift) if signed and byte & 0x40 else value

    def sized(self) -> bytes:
        return self.take(self.number())

    def each(self, read: Callable[[], T]) -> list[T]:
        return [read() for _ in range(self.number())]

    def value_type(self) -> str:
        code = self.byte()
        require(code in VALUE_TYPES, f"the type {code:#x} is no integer")
        return VALUE_TYPES[code]

    def segment_start(self) -> int:
        require(self.take(2) == b"\0\x41", "a segment has no fixed address")
        start = self.number(signed=True)
        self.byte()
        return start


@dataclass
class Signature:
    parameters: list[str]
    result: str


class Module:
    """The parts of a module that has no imports but its memory, and no data but constants."""

    def __init__(self, content: bytes) -> None:
        file = Reader(content, 8)
        self.sections: dict[int | str, Reader] = {}
        while not file.is_done():
            kind, section = file.byte(), Reader(file.sized())
            self.sections[kind or section.sized().decode()] = section
        require(self.sections[IMPORT].number() == 1, "the library needs functions from outside")
        self.signatures = self.sections[TYPE].each(self._signature)
        self.functions = [self.signatures[index] for index in self._list(FUNCTION, Reader.number)]
        self.exports = {
            name: index
            for name, _, index in self._list(EXPORT, lambda r: (r.sized().decode(), r.byte(), r.number()))
        }
        [self.table] = self._list(ELEMENT, self._table)
        self.code = self.sections[CODE].content
        self.bodies = self._list(CODE, self._body)
        names = self._names()
        self.names = names[1]
        require(list(names[9].values()) == [".rodata"], "the library has global variables")
        [(self.data_start, self.data)] = self._list(DATA, lambda r: (r.segment_start(), r.sized()))
        # By the offset in `code` and in `data`.
        self.code_addresses = self._addresses("reloc.CODE", 0)
        self.data_addresses = self._addresses("reloc.DATA", self.sections[DATA].at - len(self.data))

    def _list(self, kind: int, read: Callable[[Reader], T]) -> list[T]:
        section = self.sections[kind]
        return section.each(lambda: read(section))

    def _signature(self) -> Signature:
        section = self.sections[TYPE]
        section.byte()
        parameters, results = section.each(section.value_type), section.each(section.value_type)
        [result] = results or ["void"]
        return Signature(parameters, result)

    @staticmethod
    def _table(section: Reader) -> dict[int, int]:
        start = section.segment_start()
        return dict(enumerate(section.each(section.number), start))

    @staticmethod
    def _body(section: Reader) -> int:
        """Returns the offset of a function's body in the section."""
        size = len(section.sized())
        return section.at - size

    def _names(self) -> dict[int, dict[int, str]]:
        """Returns the names of functions (1) and of data segments (9), each by its index."""
        section, names = self.sections["name"], {}
        while not section.is_done():
            kind, part = section.byte(), Reader(section.sized())
            if kind in (1, 9):
                names[kind] = {part.number(): part.sized().decode() for _ in range(part.number())}
        return names

    def _addresses(self, name: str, start: int) -> dict[int, str]:
        section, addresses = self.sections[name], {}
        section.number()
        for _ in range(section.number()):
            kind, offset, _ = section.byte(), section.number(), section.number()
            require(kind in ADDRESSES or kind in INDICES, f"relocations of type {kind} are unknown")
            if kind in ADDRESSES:
                addresses[offset - start] = ADDRESSES[kind]
            if ADDRESSES.get(kind) == "data":
                section.number(signed=True)  # The linker has added it already.
        return addresses
