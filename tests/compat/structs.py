"""Checks that the linker refuses a released object if one of its C structs has grown.

    structs.py RELEASED LATER ARCHIVE...

RELEASED and LATER are two versions of the folder `drivers/c`. The archives contain the later
library, controller, simulator and ports. If a struct has grown, on this machine or on a Cortex-M3,
they must lack the released symbol of each function that takes or returns it. A struct that starts
with its own size may grow.
"""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

FOLDERS = ["include", "testing", "ports/controller", "ports/fram", "ports/guard"]
# Only the controller's sources call their functions. Public headers use some of their types.
PRIVATE_HEADERS = ["quoring_binding.h", "quoring_cycle.h", "quoring_service.h"]
# The name, the compiler and the header folders of each target.
TARGETS = [
    ("this machine", ["cc"], [*FOLDERS, "ports/linux"]),
    ("a Cortex-M3", ["arm-none-eabi-gcc", "-mcpu=cortex-m3", "-mthumb"], FOLDERS),
]


def declarations(headers: list[Path]) -> str:
    """Returns the text of some headers, without comments and the private fields `own`."""
    text = re.sub(r"/\*.*?\*/", "", "".join(header.read_text() for header in headers), flags=re.DOTALL)
    return re.sub(r"struct {[^{}]*} own;", "", text)


def mentions(text: str, types: set[str]) -> bool:
    return not types.isdisjoint(re.findall(r"\w+", text))


def symbols(*arguments: str | Path) -> list[list[str]]:
    """Returns the name, the kind, the address and the size of each symbol that `nm` lists."""
    listed = subprocess.run(["nm", "--portability", *arguments], capture_output=True, text=True, check=True)
    return [line.split() for line in listed.stdout.splitlines() if line]


class Release:
    """The public structs and functions of a release, on one target."""

    def __init__(self, tree: Path, compiler: list[str], folders: list[str]) -> None:
        self.tree = tree
        self.compiler = compiler
        self.folders = folders
        headers = [header for folder in folders for header in sorted(tree.glob(f"{folder}/quoring*.h"))]
        self.headers = [header for header in headers if header.name not in PRIVATE_HEADERS]
        public = declarations(self.headers)
        structs = re.findall(r"^typedef struct[\w ]*{(.*?)} (\w+);", declarations(headers), re.DOTALL | re.MULTILINE)
        self.bodies: dict[str, str] = {name: body for body, name in structs if mentions(public, {name})}
        prototypes = re.finditer(r"^(?!typedef|static)\w[\w *]*?\b(quoring_\w+)\([^;]*\);", public, re.MULTILINE)
        self.prototypes = {prototype[1]: prototype[0] for prototype in prototypes}
        assert self.bodies and self.prototypes, f"{tree} declares no structs or no functions"

    def compile(self, tree: Path, code: list[str]) -> list[list[str]]:
        """Compiles some lines with the public headers in `tree`, and returns their symbols."""
        source = "\n".join([*(f'#include "{header.name}"' for header in self.headers), *code])
        with tempfile.NamedTemporaryFile(suffix=".o") as file:
            options = ["-w", *(f"-I{tree / folder}" for folder in self.folders), "-xc", "-c", "-", "-o", file.name]
            subprocess.run([*self.compiler, *options], input=source, text=True, check=True)
            return symbols(file.name)

    def sizes(self, tree: Path) -> dict[str, int]:
        """Returns the size that each released struct has in `tree`."""
        found = self.compile(tree, [f"{name} size_of_{name} = {{0}};" for name in self.bodies])
        sizes = {symbol[0]: int(symbol[3], 16) for symbol in found if symbol[0].startswith("size_of_")}
        return {name: sizes[f"size_of_{name}"] for name in self.bodies}

    def starts_with_size(self, struct: str) -> bool:
        return self.bodies[struct].split(";")[0].strip() in ("size_t size", "quoring_option_t option")

    def functions_with(self, struct: str) -> list[str]:
        """Returns the functions that take or return a struct, also by way of another one."""
        types = {struct}
        while outer := {name for name, body in self.bodies.items() if mentions(body, types)} - types:
            types |= outer
        return [name for name, prototype in self.prototypes.items() if mentions(prototype, types)]

    def symbol_of(self, function: str) -> str:
        """Returns the symbol that a released object needs for a function; a macro may rename it."""
        found = self.compile(self.tree, [f"void (*function)(void) = (void (*)(void)){function};"])
        return next(symbol[0] for symbol in found if symbol[1] == "U" and symbol[0].startswith("quoring_"))


def faults(released: Path, later: Path, defined: set[str]) -> list[str]:
    found = []
    for target, compiler, folders in TARGETS:
        release = Release(released, compiler, folders)
        before, after = release.sizes(released), release.sizes(later)
        for struct in before:
            if after[struct] <= before[struct] or release.starts_with_size(struct):
                continue
            growth = f"{struct} has grown from {before[struct]} to {after[struct]} bytes on {target}"
            needed = [release.symbol_of(function) for function in release.functions_with(struct)]
            if not needed:
                found.append(f"{growth}, and no function takes it, so the linker cannot report that")
            found += [f"{growth}, but {symbol} still links" for symbol in needed if symbol in defined]
    return found


match sys.argv[1:]:
    case [released, later, *archives] if archives:
        defined = {symbol[0] for symbol in symbols("--defined-only", "--extern-only", *archives)}
        assert "quoring_version" in defined, "`nm` cannot read the library"
        sys.exit("\n".join(faults(Path(released), Path(later), defined)) or None)
    case _:
        sys.exit(__doc__)
