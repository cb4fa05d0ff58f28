#!/usr/bin/env python3
"""Runs the availability test on two builds of the controller, and compares them seed by seed.

usage: compare.py RELEASED TESTED FIRST COUNT

Below 200 seeds, TESTED must break no rule. So few seeds cannot rank the builds, because a small
change gives each seed another course. From 200 on, some runs meet a known limit. TESTED must then
break no guarantee, fail no more seeds than RELEASED, and have no more downtime.

RELEASED cannot run the seeds from 1000000 on, which have a separate flash bank. They are compared
with the same machines and faults on the other chips, with TESTED. Their downtime is not ranked,
because it counts in timeouts, and a frame takes more of a short one.
"""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

SEEDS_TO_RANK = 200
WORST_SEEDS = 5
SEPARATE_BANK_SEEDS = 1_000_000
RELEASE = "0.1.4"


class Run(NamedTuple):
    fault: str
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


def runs_of(program: str, first: str, count: str) -> list[Run]:
    printed = subprocess.run([program, first, count], check=True, stdout=subprocess.PIPE, text=True).stdout
    # The sentence of a failure is on an indented line of its own.
    lines = [line.split("\t") for line in printed.replace("\n  ", " ").splitlines()]
    return [Run._make([fault, *map(int, figures), text]) for fault, *figures, text in lines]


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


def print_table(baseline: str, released: list[Run], tested: list[Run]) -> None:
    headings = [f"{it:18}" for it in ("downtime, s", "avoidable, s", "gaps", "failed seeds")]
    print(f"| {baseline.split()[0]} -> tested | runs | {' | '.join(headings)} |")
    print(f"|{'-' * 17}|-----:|" + f"{'-' * 19}:|" * len(headings))
    for fault in sorted({run.fault for run in tested}):
        print_row(fault, *([run for run in runs if run.fault == fault] for runs in (released, tested)))
    print_row("all", released, tested)


def print_seeds(baseline: str, released: list[Run], tested: list[Run]) -> None:
    for name, runs in (baseline, released), ("tested", tested):
        for run in runs:
            if run.failed:
                print(f"{name}: {run.text}")
    losses = sorted(((new.downtime_us - old.downtime_us, new.text) for old, new in zip(released, tested)), reverse=True)
    for lost_us, text in losses[:WORST_SEEDS]:
        if lost_us > 0:
            print(f"{lost_us / 1e6:.2f} s more downtime than {baseline}: {text}")


def complaint(baseline: str, released: list[Run], tested: list[Run]) -> str | None:
    old, new = totals(released), totals(tested)
    if not tested:
        return "Nothing has run."
    if len(tested) < SEEDS_TO_RANK:
        return "A run breaks a rule." if new.failed else None
    if any(run.broke_guarantee for run in tested):
        return "A run breaks one of the rules A, E, G and H."
    if new.failed > old.failed:
        return f"More seeds fail than with {baseline}."
    is_longer = baseline == RELEASE and new.downtime_s > old.downtime_s
    return "The downtime is longer than with 0.1.4." if is_longer else None


def main() -> None:
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    old_program, program, first, count = sys.argv[1:]
    baseline, old_first = RELEASE, first
    if int(first) >= SEPARATE_BANK_SEEDS:
        baseline, old_program, old_first = "other chips", program, str(int(first) % SEPARATE_BANK_SEEDS)
    with ThreadPoolExecutor() as pool:
        released, tested = pool.map(runs_of, (old_program, program), (old_first, first), (count, count))
    print_seeds(baseline, released, tested)
    print_table(baseline, released, tested)
    if sentence := complaint(baseline, released, tested):
        sys.exit(f"{sentence} To see a run: SEEDS='NUMBER trace' tests/c/check controller_availability")


if __name__ == "__main__":
    main()
