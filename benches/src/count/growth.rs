//! Checks that the instructions grow no faster than the work.

use std::collections::btree_map::{BTreeMap, Entry};
use std::sync::Mutex;

use anyhow::{Result, ensure};
use quoring_results::{figure, publish, row};

use crate::callgrind::Counts;

/// A title, three sizes, the instructions at a size, and the limit: how many times as many
/// instructions a larger size may take as the smallest.
type Check = (&'static str, [u64; 3], fn(u64) -> Result<f64>, f64);

const CHECKS: [Check; 7] = [
    ("sessions; per command", [8, 64, 640], |sessions| whole_nodes("sessions", sessions), 1.2),
    ("clients that read; per read", [1, 8, 64], |clients| whole_nodes("reads", clients), 1.2),
    ("nodes; per command and node", [3, 15, 31], |nodes| Ok(core(nodes)? / nodes as f64), 1.5),
    ("nodes; per command, for the last follower", [5, 15, 31], |all| Ok((core(all)? - core(all - 2)?) / 2.0), 1.2),
    // Two nodes save it.
    ("KiB of a snapshot; per byte that is saved", [4, 64, 1024], |size| Ok(snapshot("saved", size)? / 2.0), 1.2),
    ("the same; sent to a follower", [4, 64, 1024], |size| Ok(snapshot("sent", size)? - snapshot("saved", size)?), 1.2),
    ("the same; restored", [4, 64, 1024], |size| Ok(snapshot("restored", size)? - snapshot("sent", size)?), 1.2),
];

pub(crate) fn run() -> Result<()> {
    let (mut rows, mut failed) = (vec![row("", ["sizes", "instructions", "growth", "limit"])], Vec::new());
    for (title, sizes, count, limit) in CHECKS {
        let costs = [count(sizes[0])?, count(sizes[1])?, count(sizes[2])?];
        let growth = costs[1].max(costs[2]) / costs[0];
        let sizes = sizes.map(|size| size.to_string()).join(" / ");
        rows.push(row(title, [sizes, costs.map(figure).join(" / "), figure(growth), figure(limit)]));
        failed.extend((growth > limit).then_some(title));
    }
    publish("growth", &rows)?;
    ensure!(failed.is_empty(), "these grow too fast: {failed:?}");
    Ok(())
}

fn core(nodes: u64) -> Result<f64> {
    let count = |commands| total("instructions", &format!("closed {commands} {nodes}"));
    Ok((count(512)? - count(256)?) / 256.0)
}

fn whole_nodes(load: &str, size: u64) -> Result<f64> {
    Ok(Counts::per_command("whole-nodes", |commands| format!("{load} {commands} {size}"))?.total())
}

/// Returns the instructions until a stage, for one more byte of a snapshot. The step is several
/// messages long, so that their cost counts alike at all sizes.
fn snapshot(stage: &str, kibibytes: u64) -> Result<f64> {
    let count = |kibibytes| total("whole-nodes", &format!("{stage} {}", kibibytes * 1024));
    Ok((count(kibibytes + 32)? - count(kibibytes)?) / (32.0 * 1024.0))
}

/// Returns the instructions of a run, which is made only once for all checks.
fn total(program: &str, arguments: &str) -> Result<f64> {
    static KNOWN: Mutex<BTreeMap<String, f64>> = Mutex::new(BTreeMap::new());
    Ok(match KNOWN.lock().expect("there is one thread").entry(format!("{program} {arguments}")) {
        Entry::Occupied(known) => *known.get(),
        Entry::Vacant(place) => *place.insert(Counts::of(program, arguments)?.total()),
    })
}
