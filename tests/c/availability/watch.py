#!/usr/bin/env python3
"""Compares the findings of `quoring watch` with the faults injected by the availability test.

usage: watch.py FOLDER QUORING FIRST COUNT

Each run is read in three views. The check fails if `watch` breaks one of these rules:

 blame   With health frames, no finding is about a board or a setting that has had no fault.
 clean   The log up to the last power cut has a finding if a fault has cost the output.
 gaps    It reports no false gap, and measures a power loss's gap within two heartbeat intervals.

The table tells for how many runs the findings name the board and the cause of each fault, and how
many gaps are right to within one heartbeat interval.
"""

import re
import subprocess
import sys
from bisect import bisect
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, field
from itertools import filterfalse

ALL_BOARDS = 255
HEALTH = "--health-id 0x330 --timeout {}us"

# The words for each cause. They must be in the finding, or in the first sentence of its remedy.
WORDS = {
    "dies": "power",
    "resets": "power supply",
    "browns out": "power supply",
    "updates": "restarted",
    "stalls": "loop stalls",
    "own sensor": "sensors",
    "loose plug": "plug",
    "bad sender": "transceiver",
    "bad receiver": "receiver destroys",
    "sparks": "sparks",
    "shorted bus": "short circuit",
    "shared sensor": "that they share",
    "broken actuator": "that they share",
    "lagging gateway": "gateway",
}
OF_POWER = {"dies", "resets", "browns out", "updates"}
OF_FITNESS = {"own sensor", "shared sensor", "broken actuator", "stalls"}
CUTTING = {"loose plug", "shorted bus"}

# The words for faults that no run has.
NEVER_TRUE = "Two nodes have|nother device|A device fills|devices fill|another cluster|key|drift|adapter has lost"

# A finding, its first time, and the first sentence of its remedy.
FINDING = re.compile(r"^\d+\. (.*)\n +From ([\d.]+) s.*?[^\d]\. ((?:.|\n )*?)\.", re.MULTILINE)

# The last rows of the table.
TOTALS = ["all", "all, but only the faults that cost the output", "no wrong blame"]
GAPS = ["gaps after one power loss", "gaps of unfit boards", "other gaps"]


@dataclass(frozen=True)
class View:
    name: str
    options: str
    left_out: str  # a pattern for the frames that the log lacks


VIEWS = [
    View("health and error frames", HEALTH, "^$"),
    View("health frames", HEALTH, " 2000"),
    View("neither", "", " 2000| 33[0-7]#"),
]


@dataclass
class Span:
    start: float
    end: float = float("inf")

    def meets(self, start: float, end: float) -> bool:
        return self.start <= end and start <= self.end


@dataclass
class Fault:
    kind: str
    board: int
    time: Span


@dataclass
class Run:
    seed: int
    title: str = ""
    timeout: float = 0
    calm_end: float = 0  # from when on the gaps are known
    frames: list[str] = field(default_factory=list)
    faults: list[Fault] = field(default_factory=list)
    gaps: list[Span] = field(default_factory=list)


@dataclass
class Finding:
    board: int
    start: float
    words: str


@dataclass
class Report:
    text: str
    findings: list[Finding]
    gaps: list[Span]


def output_of(command: list[str], log: str) -> str:
    ended = subprocess.run(command, input=log, capture_output=True, text=True, check=False)
    assert ended.returncode in (0, 1), f"{command}: {ended.stderr}"
    return ended.stdout


def time_of(frame: str) -> float:
    return float(frame[1 : frame.index(")")])


def read_run(folder: str, seed: int) -> Run:
    """Runs a seed. An odd seed's log starts late, when whole messages are no longer sent."""
    run = Run(seed)
    # The availability test's own result does not matter here.
    trace = output_of([f"{folder}/availability", folder, str(seed), "bus"], "")
    for line in trace.splitlines():
        if line.startswith("("):
            if seed % 2 == 0 or run.timeout:
                run.frames.append(line)
        elif line.startswith("seed"):
            run.title = "; ".join(line.split("; ")[:2])
        elif event := re.match(r' *([\d.]+)  (?:the trouble "(.*)" of board (\d+) )?(.*)', line):
            note_event(run, float(event[1]), event[2], int(event[3] or 0), event[4])
    assert run.title and run.frames, f"the availability test has not run seed {seed}"
    return run


def note_event(run: Run, time: float, kind: str | None, board: int, text: str) -> None:
    if kind and text == "begins":
        run.faults.append(Fault(kind, board, Span(time)))
    elif kind:
        next(it for it in run.faults if (it.kind, it.board) == (kind, board) and it.time.end > time).time.end = time
    elif text.startswith("the timeout is"):
        run.calm_end = time
        run.timeout = int(text.split()[3]) / 1e6
    elif text == "NOBODY DRIVES":
        run.gaps.append(Span(time))
    elif "DRIVES after" in text and run.gaps and run.gaps[-1].end > time:
        run.gaps[-1].end = time


def watch(quoring: str, run: Run, view: View, frames: list[str]) -> Report:
    """Returns what `watch` says of these frames, with the times of the run."""
    options = view.options.format(round(run.timeout * 1e6)).split()
    text = output_of([quoring, "watch", *options], "\n".join(frames) + "\n")
    offset = time_of(frames[0])
    findings = []
    for seen, start, remedy in FINDING.findall(text):
        board = re.search(r"(?:[Nn]ode|the id) (\d)", seen)
        words = " ".join(f"{seen} {remedy}".split())
        findings.append(Finding(int(board[1]) if board else ALL_BOARDS, offset + float(start), words))
    gaps = []
    for time, length, unit in re.findall(r"([\d.]+) s  .*after a gap of ([\d.]+) (m?)s", text):
        gaps.append(Span(offset + float(time) - float(length) / (1000 if unit else 1), offset + float(time)))
    return Report(text, findings, gaps)


def faults_near(run: Run, gap: Span, timeouts: int) -> list[Fault]:
    """Returns the faults during a gap, or within so many timeouts before it."""
    return [it for it in run.faults if it.time.meets(gap.start - timeouts * run.timeout, gap.end)]


def kinds_during(run: Run, gap: Span) -> set[str]:
    return {it.kind for it in faults_near(run, gap, 3)}


def check_blame(run: Run, report: Report) -> list[str]:
    suspects = {fault.board for fault in run.faults} | {ALL_BOARDS}
    wrong = [it for it in report.findings if it.board not in suspects or re.search(NEVER_TRUE, it.words)]
    return [f"blame: {finding.words}" for finding in wrong]


def check_clean(run: Run, view: View, report: Report, end: float) -> list[str]:
    costly = [gap for gap in run.gaps if gap.end < end - 4 * run.timeout and kinds_during(run, gap)]
    # A known limit: only health frames show that a board is not fit, and `watch` says so.
    if "without health frames" in report.text and view.options == "":
        costly = [gap for gap in costly if not kinds_during(run, gap) & OF_FITNESS]
    return [f"clean: despite the gap at {costly[0].start}"] if costly and not report.findings else []


def kind_of_gap(run: Run, gap: Span) -> str:
    during = faults_near(run, gap, 4)
    if len(during) == 1 and during[0].kind in OF_POWER and abs(during[0].time.start - gap.start) < 0.002:
        return GAPS[0]
    return GAPS[1] if {it.kind for it in during} & OF_FITNESS else GAPS[2]


def check_gaps(run: Run, report: Report, counts: Counter[str]) -> list[str]:
    heartbeat, broken = run.timeout / 10, []
    for told in report.gaps:
        is_true = any(gap.meets(told.start - heartbeat, told.end + heartbeat) for gap in run.gaps)
        if told.start > run.calm_end and not is_true:
            broken.append(f"gaps: none was from {told.start:.3f} to {told.end:.3f}")
    for gap in (gap for gap in run.gaps if gap.end < time_of(run.frames[-1]) - run.timeout):
        # For `watch`, the gap of an isolated active node starts when it no longer reaches a device.
        cuts = [it.time.start for it in run.faults if it.kind in CUTTING and it.time.meets(gap.start, gap.start)]
        starts = [gap.start, *(cut for cut in cuts if cut > gap.start - run.timeout)]
        near = [told for told in report.gaps if told.meets(gap.start - heartbeat, gap.end + heartbeat)]
        lengths = [told.end - told.start for told in near] or [0]
        error = min(abs(length - (gap.end - start)) for length in lengths for start in starts) / heartbeat
        kind = kind_of_gap(run, gap)
        counts[kind] += 1
        counts[f"{kind} right"] += error <= 1
        if kind == GAPS[0] and error > 2:
            broken.append(f"gaps: that from {gap.start} to {gap.end} is wrong by {error:.1f} intervals")
    # Two known limits: a witness keeps a lease alive without messages, and the log lacks a gateway.
    return [] if "witness" in run.title or ", gateway" in run.title else broken


def unnamed_faults(run: Run, report: Report) -> set[tuple[str, int]]:
    def is_named(kind: str, board: int) -> bool:
        return any(finding.board == board and WORDS[kind] in finding.words for finding in report.findings)

    return {(it.kind, it.board) for it in run.faults if not is_named(it.kind, it.board)}


def costly_faults(run: Run) -> set[tuple[str, int]]:
    """Returns the faults during which a gap has begun."""
    return {(it.kind, it.board) for it in run.faults if any(it.time.meets(gap.start, gap.start) for gap in run.gaps)}


def check_seed(folder: str, quoring: str, seed: int) -> tuple[list[str], list[Counter[str]]]:
    """Returns the broken rules, and the counts for each view."""
    run = read_run(folder, seed)
    last_cut = max(fault.time.start for fault in run.faults if fault.kind == "dies")
    row = "two or three" if " + " in run.title else run.title.split("; ")[1]
    broken, tables = [], []
    for view in VIEWS:
        counts: Counter[str] = Counter()
        frames = list(filterfalse(re.compile(view.left_out).search, run.frames))
        report = watch(quoring, run, view, frames)
        blames, unnamed = check_blame(run, report), unnamed_faults(run, report)
        early = watch(quoring, run, view, frames[: bisect(frames, last_cut, key=time_of)])
        violations = check_gaps(run, report, counts) + check_clean(run, view, early, last_cut)
        # A known limit: without health and error frames, a short can look like a loose plug.
        violations += blames if view.options else []
        broken += [f"{run.title}; with {view.name}; {violation}" for violation in violations]
        results = {row: not unnamed, "all": not unnamed, TOTALS[1]: not unnamed & costly_faults(run), TOTALS[2]: True}
        for name, is_named in results.items():
            counts[name] += 1
            counts[f"{name} right"] += is_named and not blames
        tables.append(counts)
    return broken, tables


def main(folder: str, quoring: str, first: int, count: int) -> bool:
    totals: list[Counter[str]] = [Counter() for _ in VIEWS]
    has_failed = False
    with ProcessPoolExecutor() as pool:
        for broken, tables in pool.map(check_seed, [folder] * count, [quoring] * count, range(first, first + count)):
            has_failed |= bool(broken)
            sys.stdout.writelines(f"{line}\n" for line in broken)
            for total, table in zip(totals, tables, strict=True):
                total.update(table)
    print("| right, in % | number |", " | ".join(view.name for view in VIEWS), "|\n|---|--:|--:|--:|--:|")
    for row in ["none", *WORDS, "two or three", *TOTALS, *GAPS]:
        if totals[0][row]:
            shares = [f"{100 * total[f'{row} right'] / total[row]:.0f}" for total in totals]
            print(f"| {row} | {totals[0][row]} |", " | ".join(shares), "|")
    return not has_failed


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    sys.exit(not main(sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])))
