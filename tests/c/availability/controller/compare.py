#!/usr/bin/env python3
"""Compares today's controllers with the C controller of 0.1.5, seed by seed.

usage: compare.py RELEASED TESTED FIRST COUNT BOARDS...

BOARDS is `c`, `rust` or `mixed`. Each gets its own table and verdict.

Below 200 seeds, TESTED must break no rule. So few seeds cannot rank the builds, because a small
change gives each seed another course. From 200 on, some runs meet a known limit. TESTED must then
break no guarantee, fail no more seeds than RELEASED, and have no more downtime.
"""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from typing import NamedTuple

SEEDS_TO_RANK = 200
WORST_SEEDS = 5
RELEASE = "0.1.5"


class Run(NamedTuple):
    fault: str
    is_adapted: int
    failed: int
    broke_guarantee: int
    gaps: int
    downtime_us: int
    avoidable_us: int
    text: str


class Totals(NamedTuple):
    downtime_s: float
    avoidable_s: float
    gaps: int
    failed: int


@cache
def run_of(program: str, boards: str, seed: int) -> Run:
    printed = subprocess.run([program, boards, str(seed), "1"], check=True, stdout=subprocess.PIPE, text=True).stdout
    # The sentence of a failure is on an indented line of its own.
    fault, *figures, text = printed.replace("\n  ", " ").rstrip().split("\t")
    return Run._make([fault, *map(int, figures), text])


def runs_of(old_program: str, program: str, boards: str, seeds: range) -> tuple[list[Run], list[Run]]:
    """Returns the released and the tested runs, on the same machines."""

    def run_both(seed: int) -> tuple[Run, Run]:
        tested = run_of(program, boards, seed)
        return run_of(old_program, "c-like-rust" if tested.is_adapted else "c", seed), tested

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        pairs = list(pool.map(run_both, seeds))
    return [released for released, _ in pairs], [tested for _, tested in pairs]


def totals(runs: list[Run]) -> Totals:
    return Totals(
        sum(run.downtime_us for run in runs) / 1e6,
        sum(run.avoidable_us for run in runs) / 1e6,
        sum(run.gaps for run in runs),
        sum(run.failed for run in runs),
    )


def print_row(name: str, released: list[Run], tested: list[Run]) -> None:
    cells = [f"{round(old, 1):7} -> {round(new, 1):7}" for old, new in zip(totals(released), totals(tested))]
    print(f"| {name:15} | {len(tested):4} | {' | '.join(cells)} |")


def print_table(boards: str, released: list[Run], tested: list[Run]) -> None:
    headings = [f"{it:18}" for it in ("downtime, s", "avoidable, s", "gaps", "failed seeds")]
    print(f"| {RELEASE} -> {boards:6} | runs | {' | '.join(headings)} |")
    print(f"|{'-' * 17}|-----:|" + f"{'-' * 19}:|" * len(headings))
    for fault in sorted({run.fault for run in tested}):
        print_row(fault, *([run for run in runs if run.fault == fault] for runs in (released, tested)))
    print_row("all", released, tested)


def print_seeds(boards: str, released: list[Run], tested: list[Run]) -> None:
    for name, runs in (RELEASE, released), (boards, tested):
        for run in runs:
            if run.failed:
                print(f"{name}: {run.text}")
    losses = sorted(((new.downtime_us - old.downtime_us, new.text) for old, new in zip(released, tested)), reverse=True)
    for lost_us, text in losses[:WORST_SEEDS]:
        if lost_us > 0:
            print(f"{lost_us / 1e6:.2f} s more downtime than {RELEASE}: {text}")


def complaint(released: list[Run], tested: list[Run]) -> str | None:
    old, new = totals(released), totals(tested)
    if not tested:
        return "Nothing has run."
    if len(tested) < SEEDS_TO_RANK:
        return "A run breaks a rule." if new.failed else None
    if any(run.broke_guarantee for run in tested):
        return "A run breaks one of the rules A, E, G and H."
    if new.failed > old.failed:
        return f"More seeds fail than with {RELEASE}."
    return f"The downtime is longer than with {RELEASE}." if new.downtime_s > old.downtime_s else None


def main() -> None:
    if len(sys.argv) < 6:
        sys.exit(__doc__)
    old_program, program, first, count, *languages = sys.argv[1:]
    complaints = []
    for boards in languages:
        released, tested = runs_of(old_program, program, boards, range(int(first), int(first) + int(count)))
        print_seeds(boards, released, tested)
        print_table(boards, released, tested)
        sys.stdout.flush()
        if sentence := complaint(released, tested):
            trace = f"BOARDS={boards} SEEDS='NUMBER trace' tests/c/check controller_availability"
            complaints.append(f"{boards}: {sentence} To see a run: {trace}")
    if complaints:
        sys.exit("\n".join(complaints))


if __name__ == "__main__":
    main()
