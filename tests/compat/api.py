"""Guards the public API.

    api.py save FILE CHECKOUT        saves the API of a release
    api.py check FILE... CHECKOUT    lists what programs could rely on then, but cannot now

An API is a set of facts, such as the signature of a function, or all variants of an exhaustive
enum. They come from the JSON of rustdoc. Each saved fact must still be true.
"""
import json
import lzma
import os
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

Json = Any
# The path of an item, and something that is true of it.
Fact = tuple[str, str]
# The facts of each build.
Api = dict[str, set[Fact]]

# The JSON is not stable, so the compiler is fixed.
TOOLCHAIN = "+1.91"
# A release promises what its documentation shows. A promised item may be hidden later.
SAVE_FLAGS = ["-Zunstable-options", "--output-format=json", "--cap-lints=allow"]
CHECK_FLAGS = [*SAVE_FLAGS, "--document-hidden-items"]
LIBRARIES = ["quoring", "quoring-core", "quoring-flash-log", "quoring-ports", "quoring-ring"]
CRATES = [*LIBRARIES, "quoring-sim"]
# Traits that a program cannot name with a stable compiler.
UNSTABLE_TRAITS = {"Freeze", "StructuralPartialEq"}
# Crates whose types or traits are part of the API.
FOREIGN = {
    "anyhow", "clap", "critical-section", "defmt", "embassy-net", "embassy-net-driver", "embassy-sync", "embassy-time",
    "embedded-can", "embedded-hal", "embedded-io-async", "embedded-storage", "futures-io", "heapless", "log", "nb",
    "serde", "serde_json",
}


class Crate:
    """The JSON of one crate. `crates` has the others by name, for items that it re-exports."""

    def __init__(self, file: Path, crates: dict[str, "Crate"]) -> None:
        data = json.loads(file.read_text())
        self.crates = crates
        self.items = {int(id): item for id, item in data["index"].items()}
        self.paths: dict[int, tuple[str, ...]] = {
            int(id): (path["kind"], *path["path"]) for id, path in data["paths"].items()
        }
        self.ids = {path: id for id, path in self.paths.items()}
        self.root = data["root"]

    def facts(self, id: int, parent: str = "", name: str | None = None) -> Iterator[Fact]:
        """Yields (path, fact) for an item and for everything in it."""
        if id not in self.items:
            yield from self.re_exported(id, parent, name)
            return
        item = self.items[id]
        (kind, inner), = item["inner"].items()
        path = f"{parent}::{name or item['name']}".strip(":")
        if kind == "use":
            if inner["is_glob"] and inner["id"] in self.items:
                outer, _, last = parent.rpartition("::")
                yield from self.facts(inner["id"], outer, last)
            else:
                yield from self.facts(inner["id"], parent, inner["name"])
            return
        if kind == "impl":
            yield from self.implementation(inner, parent)
            return
        yield path, kind
        yield from ((path, fact) for fact in self.properties(kind, inner))
        if kind in ("struct", "enum", "variant"):
            shape, members, is_complete = members_of(kind, inner)
            if is_complete and "non_exhaustive" not in item["attrs"]:
                yield path, f"exhaustive {shape}: {self.names(members)}"
            children = members + inner.get("impls", [])
        else:
            children = inner["items"] if kind in ("module", "trait") else []
        for child in children:
            yield from self.facts(child, path)

    def re_exported(self, id: int, parent: str, name: str | None) -> Iterator[Fact]:
        origin = self.paths.get(id, ())
        crate = self.crates.get(origin[1]) if origin else None
        if crate and crate.ids.get(origin) in crate.items:
            yield from crate.facts(crate.ids[origin], parent, name)
        else:
            yield f"{parent}::{name}", "re-export"

    def implementation(self, inner: Json, path: str) -> Iterator[Fact]:
        trait = inner["trait"]
        if inner["blanket_impl"] or inner["is_negative"] or trait and self.name(trait) in UNSTABLE_TRAITS:
            return
        head = f"impl {self.text([trait, inner['for'], inner['generics']])}"
        if trait:
            yield path, head
        for id in inner["items"]:
            item = self.items[id]
            if not trait:
                yield f"{path}::{item['name']}", head
            if not trait or "assoc_type" in item["inner"]:
                yield from self.facts(id, path)

    def properties(self, kind: str, inner: Json) -> Iterator[str]:
        if kind == "function":
            header, signature = inner["header"], inner["sig"]
            inputs = self.text([type for _, type in signature["inputs"]])
            rest = self.text([signature["output"], inner["generics"], {**header, "is_const": False}])
            yield f"signature ({inputs}) -> {rest}"
            if header["is_const"]:
                yield "const"
        elif kind == "struct_field":
            yield f"type {self.text(inner)}"
        elif isinstance(inner, dict):
            for key in ("type", "generics", "bounds", "discriminant"):
                if key in inner:
                    yield f"{key} {self.text(inner[key])}"
        if kind == "trait":
            yield f"requires: {self.names(id for id in inner['items'] if is_required(self.items[id]))}"
            if inner["is_dyn_compatible"]:
                yield "dyn compatible"

    def names(self, ids: Iterable[int]) -> str:
        return ", ".join(sorted(self.items[id]["name"] for id in ids))

    def name(self, reference: Json) -> str:
        """Returns the name of a type or trait without its modules, which may be private."""
        return str(self.paths.get(reference["id"], reference["path"].split("::"))[-1])

    def text(self, value: Json) -> str:
        """Returns a type, a bound or a list of them as text, without the ids of this build."""
        if isinstance(value, list):
            return ", ".join(filter(None, map(self.text, value)))
        if not isinstance(value, dict):
            return "" if value in (None, False, "none", "Rust") else str(value)
        if "path" in value:
            arguments = self.text(value["args"])
            return self.name(value) + (f"<{arguments}>" if arguments else "")
        if "where_predicates" in value:
            # `derive(Format)` adds a bound for each field. One without parameters always holds.
            bounds = [bound for bound in value["where_predicates"] if has_parameter(bound)]
            value = {**value, "where_predicates": sorted(map(self.text, bounds))}
        words = []
        for key, part in value.items():
            if text := self.text(part):
                is_plain = key in ("angle_bracketed", "args", "generic", "name", "primitive", "resolved_path", "type")
                words.append(key if part is True else text if is_plain else f"{key}({text})")
        return " ".join(words)


def members_of(kind: str, inner: Json) -> tuple[str, list[int], bool]:
    """Returns the shape of a type, its public fields or variants, and whether it has no others."""
    if kind == "enum":
        return "variants", inner["variants"], not inner["has_stripped_variants"]
    if isinstance(inner["kind"], str):
        return "unit", [], True
    (shape, fields), = inner["kind"].items()
    if shape == "tuple":
        return "tuple", [id for id in fields if id is not None], None not in fields
    return "fields", fields["fields"], not fields["has_stripped_fields"]


def has_parameter(bound: Json) -> bool:
    return any(mark in json.dumps(bound) for mark in ('"generic":', '"const":', "'"))


def is_required(item: Json) -> bool:
    """Whether an item of a trait has no default."""
    (kind, inner), = item["inner"].items()
    return not inner[{"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]]


def read(files: list[Path]) -> set[Fact]:
    crates: dict[str, Crate] = {}
    for file in files:
        crates[file.stem] = Crate(file, crates)
    return {fact for crate in crates.values() for fact in crate.facts(crate.root)}


def documented(checkout: Path, flags: list[str], crates: list[str], *features: str) -> set[Fact]:
    """Returns the facts of some crates with the given features."""
    target = checkout / "target/oldest"
    files = [target / "doc" / f"{crate.replace('-', '_')}.json" for crate in crates]
    for file in files:
        file.unlink(missing_ok=True)  # it may be that of other features
    command = ["cargo", TOOLCHAIN, "doc", "--quiet", "--lib", "--no-deps", "--target-dir", str(target), *features]
    environment = {**os.environ, "RUSTC_BOOTSTRAP": "1", "RUSTDOCFLAGS": " ".join(flags), "RUSTFLAGS": ""}
    subprocess.run(command + [f"-p{crate}" for crate in crates], cwd=checkout, env=environment, check=True)
    # The feature `planted-faults` is private.
    return {(path, fact) for path, fact in read(files) if "::Planted" not in path}


def manifests(checkout: Path) -> Iterator[Fact]:
    """Yields the facts of the manifests: features, and the versions of foreign crates."""
    metadata = subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"], cwd=checkout)
    for package in json.loads(metadata)["packages"]:
        if package["name"] not in CRATES:
            continue
        for feature, enabled in package["features"].items():
            path = f"{package['name']}/{feature}"
            yield path, "feature"
            yield from ((path, f"enables {other}") for other in enabled if other in package["features"])
        for dependency in package["dependencies"]:
            if dependency["name"] in FOREIGN and dependency["kind"] is None:
                numbers = dependency["req"].lstrip("^").split(".")
                series = ".".join(numbers[: 2 if numbers[0] == "0" else 1])
                yield f"{package['name']} with {dependency['name']}", f"version {series}"


def facts_of(checkout: Path, flags: list[str]) -> Api:
    return {
        "manifests": set(manifests(checkout)),
        "no features": documented(checkout, flags, LIBRARIES),
        "std": documented(checkout, flags, LIBRARIES, "--features=std"),
        "all features": documented(checkout, flags, CRATES, "--all-features"),
    }


def save(file: Path, now: Api) -> None:
    with lzma.open(file, "xt") as output:
        output.writelines(f"{build}\t{path}\t{fact}\n" for build in now for path, fact in sorted(now[build]))


def check(file: Path, now: Api) -> bool:
    """Prints the saved facts that are not true any more. Returns whether all are true."""
    before: Api = {}
    for line in lzma.decompress(file.read_bytes()).decode().splitlines():
        build, path, fact = line.split("\t")
        before.setdefault(build, set()).add((path, fact))
    lines = Path(__file__).with_name("api-exceptions.txt").read_text().splitlines()
    exceptions = {line for line in lines if not line.startswith("#")}
    reported: set[Fact] = set()
    for build, facts in before.items():
        for path, fact in sorted(facts - now[build] - reported):
            if f"{path}: {fact}" not in exceptions:
                reported.add((path, fact))
                print(f"{path}: {fact}\n    is not true any more ({build})")
                for other_path, other in sorted(now[build] - facts):
                    if other_path == path and other.split()[0] == fact.split()[0]:
                        print(f"    now: {other}")
    print(f"{file.parent.name}: {len(set().union(*before.values()))} facts, {len(reported)} broken")
    return not reported


def main() -> None:
    match sys.argv[1:]:
        case ["save", file, checkout]:
            save(Path(file), facts_of(Path(checkout).resolve(), SAVE_FLAGS))
        case ["check", *files, checkout] if files:
            now = facts_of(Path(checkout).resolve(), CHECK_FLAGS)
            results = [check(Path(file), now) for file in files]
            sys.exit(not all(results))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
