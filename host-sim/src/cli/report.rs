//! Reports of runs and sweeps, as text and as JSON.

use serde_json::{Value, json};

use crate::{Action, Fault, FaultSet, FrontEnds, KnownLimit, NodeRole, NodeState, Options, Outcome, Violation};

fn replay_command(options: &Options, front_ends: FrontEnds) -> String {
    format!("quoring replay {options}{} --trace", front_ends.argument())
}

pub(crate) fn run_text(outcome: &Outcome, front_ends: FrontEnds) -> String {
    let Outcome { options, committed, last_index, elections, counts, .. } = outcome;
    let Outcome { ram_bytes_per_node: ram, allocations, allocated_bytes: bytes, .. } = outcome;
    let Outcome { snapshots_saved, purged_pages, erases, most_erases, .. } = outcome;
    let json = run_json(outcome, front_ends);
    let entries = options.workload.entries();
    let seconds = outcome.virtual_micros as f64 / 1e6;
    let nodes: String = (0..options.nodes).map(|id| format!("{id:>4}  {}\n", node_text(outcome, id))).collect();
    let witness = outcome.witness.map_or(String::new(), |_| witness_text(&json));
    let violations: String = outcome.violations.iter().map(|violation| format!("violation {violation}\n")).collect();
    let result = if !outcome.is_clean() {
        &format!("FAILED; to see all events: {}", replay_command(options, front_ends))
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
         {erases} erases, at most {most_erases} of one page\n{}{}{violations}\
         result    {result}",
        counts_text(&json),
        liveness_text(&json, "failures")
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

fn witness_text(result: &Value) -> String {
    format!("witness   {} entries committed with its vote\n", result["witness_commits"])
}

/// Formats the counts of client actions and of faults that took effect.
pub(super) fn counts_text(result: &Value) -> String {
    let list = |group: &str, names: &[&str]| {
        let items: Vec<_> = names.iter().map(|name| format!("{name} {}", result[group][name])).collect();
        format!("{group:<10}{}\n", items.chunks(6).map(|line| line.join(", ")).collect::<Vec<_>>().join("\n          "))
    };
    list("clients", &Action::ALL.map(Action::name)) + &list("faults", &Fault::ALL.map(Fault::name))
}

/// Formats the load during the faults, and the liveness coverage. `unit` is the unit of the
/// known-limit counts.
fn liveness_text(result: &Value, unit: &str) -> String {
    let liveness = &result["liveness"];
    let share = |part: &str, whole: &Value| {
        let whole = whole.as_f64().filter(|&whole| whole > 0.0)?;
        Some(format!("{:.1} %", 100.0 * liveness[part].as_f64()? / whole))
    };
    let commands = share("commands_checked_ms", &result["virtual_ms"]).unwrap_or_else(|| "0.0 %".into());
    let output = share("output_checked_ms", &liveness["lease_ms"]);
    let output = output.map_or(String::new(), |share| format!(", the output for {share} of the time with a lease"));
    let limits = KnownLimit::ALL.map(|limit| format!("{} {}", limit.name(), result["known_limits"][limit.name()]));
    format!(
        "load      {} commands completed in fault storms, {} between them\n\
         liveness  commands checked for {commands} of the time{output}\n\
         limits    {unit} classified by a known limit: {}\n",
        liveness["commands_in_storms"],
        liveness["commands_between_storms"],
        limits.join(", ")
    )
}

pub(crate) fn run_json(outcome: &Outcome, front_ends: FrontEnds) -> Value {
    let Outcome { options, counts, .. } = outcome;
    let (mut clients, mut faults) = (json!({}), json!({}));
    Action::ALL.iter().for_each(|&action| clients[action.name()] = counts.action(action).into());
    Fault::ALL.iter().for_each(|&fault| faults[fault.name()] = counts.fault(fault).into());
    let (liveness, mut limits) = (counts.liveness(), json!({}));
    KnownLimit::ALL.into_iter().for_each(|limit| limits[limit.name()] = counts.known_limit(limit).into());
    let liveness = json!({
        "commands_in_storms": liveness.commands_in_storms, "commands_between_storms": liveness.commands_between_storms,
        "commands_checked_ms": liveness.commands_checked_micros / 1000,
        "output_checked_ms": liveness.output_checked_micros / 1000, "lease_ms": liveness.lease_micros / 1000,
    });
    json!({
        "seed": options.seed, "nodes": options.nodes, "entries": options.workload.entries(),
        "fault_set": options.faults.name(), "ring": options.ring.name(),
        "replay_command": replay_command(options, front_ends),
        "committed": outcome.committed, "applied_min": outcome.applied_min, "last_index": outcome.last_index,
        "elections": outcome.elections, "replaced_entries": outcome.replaced_entries,
        "witness_commits": outcome.witness_commits,
        "snapshots_saved": outcome.snapshots_saved, "purged_pages": outcome.purged_pages,
        "erases": outcome.erases, "most_erases_of_a_page": outcome.most_erases,
        "virtual_ms": outcome.virtual_micros / 1000, "steps": outcome.steps,
        "ram_bytes_per_node": outcome.ram_bytes_per_node,
        "allocations": outcome.allocations, "allocated_bytes": outcome.allocated_bytes,
        "clients": clients, "faults": faults, "liveness": liveness, "known_limits": limits,
        "violations": outcome.violations.iter().map(violation).collect::<Vec<_>>(),
    })
}

fn violation(violation: &Violation) -> Value {
    let Violation { checker, micros, node, what } = violation;
    json!({ "checker": checker.name(), "virtual_us": micros, "node": node, "message": what })
}

pub(crate) fn sweep_text(sum: &Value, failed: &[Outcome], front_ends: FrontEnds) -> String {
    let [runs, entries, elections, allocated] = ["runs", "committed", "elections", "allocations"].map(|key| &sum[key]);
    let minutes = sum["virtual_ms"].as_f64().unwrap_or(0.0) / 60e3;
    let mut text = format!("runs      {runs}: {entries} commands committed, {elections} elections in {minutes:.1} ");
    text += &format!("simulated minutes; {allocated} allocations after the start\n");
    text += &(witness_text(sum) + &counts_text(sum) + &liveness_text(sum, "runs"));
    for outcome in failed {
        text += &format!("failed    seed {}: {}\n", outcome.options.seed, outcome.first_violation());
        text += &format!("          to see all events: {}\n", replay_command(&outcome.options, front_ends));
    }
    match failed.len() {
        0 => format!("{text}result    OK: no check failed in {runs} runs"),
        count => format!("{text}result    FAILED: {count} of {runs} runs"),
    }
}

/// Returns the counts of a sweep with one seed. Each run counts whole milliseconds, so that the sum
/// does not depend on how the seeds are divided.
pub(crate) fn sweep_json(outcome: &Outcome, front_ends: FrontEnds) -> Value {
    let mut run = run_json(outcome, front_ends);
    let seed = outcome.options.seed;
    let mut sweep = json!({ "first_seed": seed, "last_seed": seed, "runs": 1 });
    for key in ["committed", "elections", "witness_commits", "virtual_ms", "allocations", "clients", "faults"] {
        sweep[key] = run[key].take();
    }
    sweep["liveness"] = run["liveness"].take();
    // A sweep counts the runs, not their failures.
    for limit in KnownLimit::ALL {
        sweep["known_limits"][limit.name()] = outcome.counts.known_limit(limit).min(1).into();
    }
    sweep
}
