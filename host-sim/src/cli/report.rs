//! Reports of runs and sweeps, as text and as JSON.

use serde_json::{Value, json};

use super::SweepSum;
use crate::{Action, Counts, Fault, FaultSet, NodeRole, NodeState, Options, Outcome, Violation};

/// Returns the command that repeats a run with all its events.
fn replay_command(options: &Options) -> String {
    format!("quoring replay {options} --trace")
}

pub(crate) fn run_text(outcome: &Outcome) -> String {
    let Outcome { options, committed, last_index, elections, witness_commits, counts, .. } = outcome;
    let Outcome { ram_bytes_per_node: ram, allocations, allocated_bytes: bytes, .. } = outcome;
    let Outcome { snapshots_saved, purged_pages, erases, most_erases, .. } = outcome;
    let (entries, seconds) = (options.workload.entries(), outcome.virtual_micros as f64 / 1e6);
    let nodes: String = (0..options.nodes).map(|id| format!("{id:>4}  {}\n", node_text(outcome, id))).collect();
    let witness = outcome.witness.map_or(String::new(), |_| witness_text(*witness_commits));
    let violations: String = outcome.violations.iter().map(|violation| format!("violation {violation}\n")).collect();
    let result = if !outcome.is_clean() {
        &format!("FAILED; to see all events: {}", replay_command(options))
    } else if counts.total() == 0 && options.faults != FaultSet::None {
        "OK, but no fault took effect"
    } else {
        "OK: every node has applied every command once, and no check failed"
    };
    format!(
        "node  role           term  accepted  flushed  committed  applied\n{nodes}\
         commands  {committed} of {entries} committed; last log index {last_index}; \
         {elections} elections in {seconds:.3} simulated seconds\n{witness}\
         memory    {ram} bytes per node; {allocations} allocations after the start, {bytes} bytes\n\
         flash     {snapshots_saved} snapshots saved; {purged_pages} log pages purged; \
         {erases} erases, at most {most_erases} of one page\n{}{violations}\
         result    {result}",
        counts_text(counts)
    )
}

fn node_text(outcome: &Outcome, id: usize) -> String {
    let Some(status) = outcome.nodes[id].status else {
        return if outcome.witness == Some(id) { "witness" } else { "down" }.into();
    };
    let NodeState { role, term, accepted, flushed, committed, applied } = NodeState::from(&status);
    let role = if status.is_recovering { NodeRole::Recovering } else { role };
    let role = if outcome.members.all().contains(status.id) { role.name() } else { "no member" };
    format!("{role:<13} {term:>5} {accepted:>9} {flushed:>8} {committed:>10} {applied:>8}")
}

fn witness_text(commits: u64) -> String {
    format!("witness   {commits} entries committed with its vote\n")
}

/// Says how often clients did something, and how often each fault took effect.
fn counts_text(counts: &Counts) -> String {
    let list = |items: &[String]| items.chunks(6).map(|line| line.join(", ")).collect::<Vec<_>>().join("\n          ");
    let actions = list(&Action::ALL.map(|action| format!("{} {}", action.name(), counts.action(action))));
    let faults = list(&Fault::ALL.map(|fault| format!("{} {}", fault.name(), counts.fault(fault))));
    format!("clients   {actions}\nfaults    {faults}\n")
}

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

pub(crate) fn sweep_text(summary: &SweepSum) -> String {
    let SweepSum { runs, failed, entries, elections, allocations, .. } = summary;
    let minutes = summary.virtual_millis as f64 / 60e3;
    let mut text = format!(
        "runs      {runs}: {entries} commands committed, {elections} elections in {minutes:.1} simulated minutes; \
         {allocations} allocations after the start\n"
    );
    text += &(witness_text(summary.witness_commits) + &counts_text(&summary.counts));
    for outcome in failed {
        text += &format!("failed    seed {}: {}\n", outcome.options.seed, outcome.first_violation());
        text += &format!("          to see all events: {}\n", replay_command(&outcome.options));
    }
    match failed.len() {
        0 => format!("{text}result    OK: no check failed in {runs} runs"),
        count => format!("{text}result    FAILED: {count} of {runs} runs"),
    }
}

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
