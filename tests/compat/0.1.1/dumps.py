"""Writes the content of a chip as the tools of its makers do."""

import struct

# The address of the flash.
BASE = 0x0800_0000

# Some bytes, and their offset in the flash.
Piece = tuple[int, bytes]


def pieces(chip: bytes, size: int) -> list[Piece]:
    return [(at, chip[at : at + size]) for at in range(0, len(chip), size)]


def intel_hex(parts: list[Piece]) -> bytes:
    def record(kind: int, at: int, data: bytes) -> str:
        body = struct.pack(">BHB", len(data), at, kind) + data
        return f":{body.hex().upper()}{-sum(body) & 255:02X}\n"

    start = record(4, 0, struct.pack(">H", BASE >> 16))
    return "".join([start, *(record(0, at, data) for at, data in parts), record(1, 0, b"")]).encode()


def s_records(chip: bytes) -> bytes:
    def record(kind: int, at: int, data: bytes) -> str:
        body = struct.pack(">BI", len(data) + 5, BASE + at) + data
        return f"S{kind}{body.hex().upper()}{~sum(body) & 255:02X}\n"

    return "".join([*(record(3, at, data) for at, data in pieces(chip, 16)), record(7, 0, b"")]).encode()


def uf2(chip: bytes) -> bytes:
    def block(at: int, data: bytes) -> bytes:
        header = struct.pack("<8I", 0x0A324655, 0x9E5D5157, 0, BASE + at, 256, at // 256, len(chip) // 256, 0)
        return header + struct.pack("<476sI", data, 0x0AB16F30)

    return b"".join(block(at, data) for at, data in pieces(chip, 256))


def elf(chip: bytes) -> bytes:
    header = struct.pack("<16s2H5I6H", b"\x7fELF\1\1\1", 2, 40, 1, BASE, 52, 0, 0, 52, 32, 1, 40, 0, 0)
    segment = struct.pack("<8I", 1, 84, BASE, BASE, len(chip), len(chip), 5, 4)
    return header + segment + chip
