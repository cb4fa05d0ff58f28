//! Reports of runs and sweeps, as text and as JSON.

use std::fmt::{self, Write};

use serde_json::{Value, json};

use super::SweepSum;
use crate::{Action, Counts, Fault, FaultSet, NodeRole, Options, Outcome, Violation};

/// Returns the command that repeats a run with all its events.
fn replay_command(options: &Options) -> String {
    format!("quoring replay {options} --trace")
}

/// Returns the report of a run as text.
pub(crate) fn run_text(outcome: &Outcome) -> String {
    let mut text = String::new();
    // Writing to a string cannot fail.
    let _ = write_run(&mut text, outcome);
    text
}

fn write_run(out: &mut impl Write, outcome: &Outcome) -> fmt::Result {
    write_nodes(out, outcome)?;
    let Outcome { committed, last_index, elections, virtual_micros, .. } = outcome;
    let (entries, seconds) = (outcome.options.workload.entries(), *virtual_micros as f64 / 1e6);
    writeln!(
        out,
        "commands  {committed} of {entries} committed; last log index {last_index}; {elections} elections in {seconds:.3} simulated seconds"
    )?;
    if outcome.witness.is_some() {
        writeln!(out, "witness   {} entries committed with its vote", outcome.witness_commits)?;
    }
    let Outcome { ram_bytes_per_node, allocations, allocated_bytes, .. } = outcome;
    writeln!(
        out,
        "memory    {ram_bytes_per_node} bytes per node; {allocations} allocations after the start, {allocated_bytes} bytes"
    )?;
    let Outcome { snapshots_saved, purged_pages, erases, most_erases, .. } = outcome;
    writeln!(
        out,
        "flash     {snapshots_saved} snapshots saved; {purged_pages} log pages purged; {erases} erases, at most {most_erases} of one page"
    )?;
    write_counts(out, &outcome.counts)?;
    for violation in &outcome.violations {
        writeln!(out, "violation {violation}")?;
    }
    match outcome {
        outcome if !outcome.is_clean() => {
            writeln!(out, "result    FAILED; to see all events: {}", replay_command(&outcome.options))
        }
        outcome if outcome.counts.total() == 0 && outcome.options.faults != FaultSet::None => {
            writeln!(out, "result    OK, but no fault took effect")
        }
        _ => writeln!(out, "result    OK: every node has applied every command once, and no check failed"),
    }
}

fn write_nodes(out: &mut impl Write, outcome: &Outcome) -> fmt::Result {
    writeln!(out, "node  role           term  accepted  flushed  committed  applied")?;
    for (id, node) in outcome.nodes.iter().enumerate() {
        match node.status {
            Some(status) => {
                let role = match status {
                    _ if !outcome.members.all().contains(status.id) => "no member",
                    status if status.is_recovering => "recovering",
                    status => NodeRole::new(status.role, false).name(),
                };
                let (term, last, durable) = (status.term.0, status.last.0, status.durable.0);
                let (committed, applied) = (status.committed.0, status.applied.0);
                writeln!(out, "{id:>4}  {role:<13} {term:>5} {last:>9} {durable:>8} {committed:>10} {applied:>8}")?;
            }
            None if outcome.witness == Some(id) => writeln!(out, "{id:>4}  witness")?,
            None => writeln!(out, "{id:>4}  down")?,
        }
    }
    Ok(())
}

/// Writes how often clients did something, and how often each fault took effect.
fn write_counts(out: &mut impl Write, counts: &Counts) -> fmt::Result {
    write_list(out, "clients", &Action::ALL.map(|action| format!("{} {}", action.name(), counts.action(action))))?;
    write_list(out, "faults", &Fault::ALL.map(|fault| format!("{} {}", fault.name(), counts.fault(fault))))
}

fn write_list(out: &mut impl Write, title: &str, items: &[String]) -> fmt::Result {
    for (line, items) in items.chunks(6).enumerate() {
        writeln!(out, "{:<10}{}", if line == 0 { title } else { "" }, items.join(", "))?;
    }
    Ok(())
}

/// Returns the report of a run as a JSON object.
pub(crate) fn run_json(outcome: &Outcome) -> Value {
    let options = &outcome.options;
    json!({
        "seed": options.seed,
        "nodes": options.nodes,
        "entries": options.workload.entries(),
        "fault_set": options.faults.name(),
        "ring": options.ring.name(),
        "committed": outcome.committed,
        "applied_min": outcome.applied_min,
        "last_index": outcome.last_index,
        "elections": outcome.elections,
        "replaced_entries": outcome.replaced_entries,
        "witness_commits": outcome.witness_commits,
        "snapshots_saved": outcome.snapshots_saved,
        "purged_pages": outcome.purged_pages,
        "erases": outcome.erases,
        "most_erases_of_a_page": outcome.most_erases,
        "virtual_ms": outcome.virtual_micros / 1000,
        "steps": outcome.steps,
        "ram_bytes_per_node": outcome.ram_bytes_per_node,
        "allocations": outcome.allocations,
        "allocated_bytes": outcome.allocated_bytes,
        "clients": actions(&outcome.counts),
        "faults": faults(&outcome.counts),
        "violations": outcome.violations.iter().map(violation).collect::<Vec<_>>(),
        "replay_command": replay_command(options),
    })
}

fn faults(counts: &Counts) -> Value {
    Fault::ALL.iter().map(|&fault| (fault.name(), counts.fault(fault))).collect()
}

fn actions(counts: &Counts) -> Value {
    Action::ALL.iter().map(|&action| (action.name(), counts.action(action))).collect()
}

fn violation(violation: &Violation) -> Value {
    let Violation { checker, micros, node, what } = violation;
    json!({ "checker": checker.name(), "virtual_us": micros, "node": node, "message": what })
}

/// Returns the report of a sweep as text.
pub(crate) fn sweep_text(summary: &SweepSum) -> String {
    let mut text = String::new();
    let _ = write_sweep(&mut text, summary);
    text
}

fn write_sweep(out: &mut impl Write, summary: &SweepSum) -> fmt::Result {
    let SweepSum { runs, failed, entries, elections, witness_commits, virtual_millis, allocations, .. } = summary;
    let minutes = *virtual_millis as f64 / 60e3;
    writeln!(
        out,
        "runs      {runs}: {entries} commands committed, {elections} elections in {minutes:.1} simulated minutes; {allocations} allocations after the start"
    )?;
    writeln!(out, "witness   {witness_commits} entries committed with its vote")?;
    write_counts(out, &summary.counts)?;
    for outcome in failed {
        writeln!(out, "failed    seed {}: {}", outcome.options.seed, outcome.first_violation())?;
        writeln!(out, "          to see all events: {}", replay_command(&outcome.options))?;
    }
    match failed.len() {
        0 => writeln!(out, "result    OK: no check failed in {runs} runs"),
        count => writeln!(out, "result    FAILED: {count} of {runs} runs"),
    }
}

/// Returns the report of a sweep as a JSON object.
pub(crate) fn sweep_json(summary: &SweepSum, first: u64, last: u64) -> String {
    let value = json!({
        "first_seed": first,
        "last_seed": last,
        "runs": summary.runs,
        "committed": summary.entries,
        "elections": summary.elections,
        "witness_commits": summary.witness_commits,
        "virtual_ms": summary.virtual_millis,
        "allocations": summary.allocations,
        "clients": actions(&summary.counts),
        "faults": faults(&summary.counts),
        "failed": summary.failed.iter().map(run_json).collect::<Vec<_>>(),
    });
    format!("{value:#}")
}
