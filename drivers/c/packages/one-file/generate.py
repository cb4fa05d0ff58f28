#!/usr/bin/env python3
"""Generates Quoring as one C file: generate.py CARGO_TARGET_DIR FEATURES OUTPUT

Rust compiles the library to WebAssembly, a small instruction set with 32-bit addresses, and this
program translates that to C. Addresses of data and functions become the C compiler's own, and each
stack frame becomes a local array. So the caller's pointers and structures pass unchanged, and the
file keeps the rules of `quoring.h`: it has no allocator and no global variable.
"""

import re
import subprocess
import sys
from pathlib import Path

from function import Function
from wasm import Module, require

HERE = Path(__file__).resolve().parent
CRATE = HERE.parent.parent
TARGET = "wasm32v1-none"


def run(*command: str | Path) -> str:
    done = subprocess.run(command, cwd=CRATE, stdout=subprocess.PIPE, text=True, check=False)
    require(done.returncode == 0, f"{command[0]} failed")
    return done.stdout.strip()


def read_declarations() -> list[tuple[str, str, list[str]]]:
    """Returns the functions of the headers: symbol, type of the result, and parameters."""
    names = re.findall(r'^#include "(.+)"', (HERE / "prelude.h").read_text(), re.MULTILINE)
    header = "".join((CRATE / "include" / name).read_text() for name in names)
    symbols = dict(re.findall(r"^#define (quoring_\w+) (\1_[\d_]+)", header, re.MULTILINE))
    return [
        (symbols.get(name, name), result, split_parameters(parameters))
        for result, name, parameters in re.findall(r"^([a-z][\w ]* \*?)(quoring_\w+)\(([^;]*)\);", header, re.MULTILINE)
    ]


def split_parameters(parameters: str) -> list[str]:
    """Splits at each comma that does not belong to the parameters of a callback."""
    return [part.strip() for part in re.split(r",(?![^(]*\))", parameters) if part != "void"]


def compile_module(target_dir: Path, features: str, symbols: list[str]) -> Module:
    sysroot = Path(run("rustc", "--print", "sysroot"))
    require((sysroot / "lib/rustlib" / TARGET).exists(), f"run `rustup target add {TARGET}` first")
    cargo = ["cargo", "rustc", "--release", "--locked", "--target", TARGET, "--target-dir", str(target_dir)]
    # Without `atomics`, LLVM assumes that there are no interrupts, and makes atomic accesses plain
    # ones. rustc warns that the feature is unstable; `main` checks that it had its effect.
    run(*cargo, "--no-default-features", f"--features={features}", "--", "-Ctarget-feature=+atomics")
    folder = target_dir / TARGET / "release"
    linker = sysroot / "lib/rustlib" / run("rustc", "--print", "host-tuple") / "bin/rust-lld"
    exports = [f"--export={symbol}" for symbol in symbols]
    # With imported memory, variables that begin as zeros have a segment too, which `Module` sees.
    options = ["--no-entry", "--emit-relocs", "--import-memory"]
    run(linker, "-flavor", "wasm", *options, *exports, folder / "libquoring_c.a", "-o", folder / "quoring.wasm")
    return Module((folder / "quoring.wasm").read_bytes())


class Program:
    """The names of functions and data in C. Only functions that get a name are translated."""

    def __init__(self, module: Module) -> None:
        self.module = module
        self.used: list[int] = []
        self.has_atomics = False

    def function(self, index: int) -> str:
        if index not in self.used:
            self.used.append(index)
        # The end of the Rust name, without its hash, helps with a backtrace.
        words = re.findall(r"[A-Za-z][A-Za-z0-9_]*", re.sub(r"::h\w{16}.*", "", self.module.names[index]))
        return "_".join([f"f{index}"] + words[-2:])

    def address(self, kind: str, value: int) -> str:
        if kind == "function":
            return f"ADDRESS({self.function(self.module.table[value])})"
        return f"(ADDRESS(constants) + {(value - self.module.data_start) % 2**32}u)"

    def constants(self) -> str:
        data, addresses = self.module.data, self.module.data_addresses
        require(self.module.data_start % 16 == 0, "the constants are not aligned")
        require(all(offset % 4 == 0 for offset in addresses), "an address in the constants is not aligned")
        words = []
        for offset in range(0, len(data), 4):
            value = int.from_bytes(data[offset : offset + 4], "little")
            words.append(self.address(addresses[offset], value) if offset in addresses else f"{value:#010x}")
        rows = "".join(f"  {', '.join(words[at : at + 8])},\n" for at in range(0, len(words), 8))
        return f"static const u32 constants[{len(words)}] ALIGNED = {{\n{rows}}};\n"

    def export(self, symbol: str, result: str, parameters: list[str]) -> str:
        """Returns a function with the types of the header, which calls the translated one."""
        index = self.module.exports[symbol]
        require(len(parameters) == len(self.module.functions[index].parameters), f"{symbol} differs from the header")
        # The name of a callback stands before its first closing parenthesis.
        names = [re.split(r"\W", parameter.partition(")")[0])[-1] for parameter in parameters]
        arguments = [f"ADDRESS({name})" if "*" in part else name for part, name in zip(parameters, names)]
        call = f"{self.function(index)}({', '.join(arguments)})"
        value = f"POINTER({call})" if "*" in result else call
        return f"{result}{symbol}({', '.join(parameters) or 'void'})\n{{\n  return ({result.strip()}){value};\n}}\n"


def main(target_dir: str, features: str, output: str) -> None:
    declarations = read_declarations()
    program = Program(compile_module(Path(target_dir).resolve(), features, [symbol for symbol, *_ in declarations]))
    exports = [program.export(*declaration) for declaration in declarations]
    constants = program.constants()
    # The list grows while its functions are translated.
    functions = [Function(program, index) for index in program.used]
    require(program.has_atomics, "the compiler has removed the atomic accesses")
    prototypes = "".join(f"{function.prototype()};\n" for function in functions)
    code = "\n".join([prototypes, constants, *(function.definition() for function in functions), *exports])
    Path(output).write_text((HERE / "prelude.h").read_text().replace("/* GENERATED */", code))


if __name__ == "__main__":
    require(len(sys.argv) == 4, __doc__.splitlines()[0])
    main(*sys.argv[1:])
