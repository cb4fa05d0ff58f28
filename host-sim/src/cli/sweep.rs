//! `quoring sweep`: simulates many seeds on all cores. So does `quoring` without a command.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::{io, thread};

use anyhow::Result;

use super::{ClusterOptions, Seeds, Sweep, print, progress_bar, run_text, run_with_bar, sweep_json, sweep_text};
use crate::{Counts, Options, Outcome, Outputs, Workload, run};

#[derive(Debug, Default)]
pub(crate) struct SweepSum {
    pub(crate) runs: u64,
    /// The runs with violations, by seed.
    pub(crate) failed: Vec<Outcome>,
    pub(crate) counts: Counts,
    pub(crate) entries: u64,
    pub(crate) elections: u64,
    pub(crate) witness_commits: u64,
    /// Each run counts whole milliseconds, so that the sums of several sweeps can be added.
    pub(crate) virtual_millis: u64,
    pub(crate) allocations: u64,
}

impl Sweep {
    /// Returns whether there was no violation.
    pub(super) fn execute(self) -> Result<bool> {
        let Self { seeds, shard, cluster, jobs, json } = self;
        let seeds = shard.map_or(Ok(seeds), |shard| seeds.shard(shard))?;
        let jobs = jobs.map_or_else(cores, usize::from);
        if !json {
            print(format_args!("{} --jobs {jobs}", command(seeds, cluster)));
        }
        let summary = sweep(seeds, cluster, jobs)?;
        print(if json { sweep_json(&summary, seeds.first, seeds.last) } else { sweep_text(&summary) });
        Ok(summary.failed.is_empty())
    }
}

/// Simulates all seeds. Prints each failure at once.
fn sweep(seeds: Seeds, cluster: ClusterOptions, jobs: usize) -> io::Result<SweepSum> {
    let bar = progress_bar((seeds.last - seeds.first).saturating_add(1), "seeds");
    let next = AtomicU64::new(0);
    let (sender, results) = mpsc::channel();
    let mut summary = SweepSum::default();
    thread::scope(|scope| {
        for _ in 0..jobs {
            let (sender, next) = (sender.clone(), &next);
            scope.spawn(move || {
                let offsets = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
                let mut offsets = offsets.take_while(|offset| *offset <= seeds.last - seeds.first);
                offsets.try_for_each(|offset| {
                    sender.send(run(&cluster.with_seed(seeds.first + offset), Outputs::default())).ok()
                })
            });
        }
        drop(sender);
        for outcome in results {
            let outcome = outcome?;
            bar.inc(1);
            if !outcome.is_clean() {
                bar.suspend(|| eprintln!("seed {} failed: {}", outcome.options.seed, outcome.first_violation()));
            }
            summary.add(outcome);
        }
        io::Result::Ok(())
    })?;
    bar.finish_and_clear();
    summary.failed.sort_by_key(|outcome| outcome.options.seed);
    Ok(summary)
}

fn command(Seeds { first, last }: Seeds, cluster: ClusterOptions) -> String {
    format!("quoring sweep --seeds {first}..{last} {}", cluster.with_seed(0).arguments())
}

fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

impl SweepSum {
    fn add(&mut self, outcome: Outcome) {
        self.runs += 1;
        self.counts.add(&outcome.counts);
        self.entries += outcome.committed;
        self.elections += outcome.elections;
        self.witness_commits += outcome.witness_commits;
        self.virtual_millis += outcome.virtual_micros / 1000;
        self.allocations += outcome.allocations;
        if !outcome.is_clean() {
            self.failed.push(outcome);
        }
    }
}

/// The text of the demonstration.
const TEXT: &[u8] = include_bytes!("../../data/field-guide.txt");
const FILE: &str = "host-sim/data/field-guide.txt";
/// A seed that draws nearly every kind of fault.
const SEED: u64 = 45;
const NODES: u8 = 5;
/// The seeds of the second part.
const SEEDS: Seeds = Seeds { first: 1, last: 60 };

/// Shows the demonstration: replicates a text through all faults, then runs many other seeds.
/// Returns whether everything is right.
pub(crate) fn run_demo() -> Result<bool> {
    let options = Options { file: Some(FILE.into()), ..Options::new(SEED, NODES.into(), Workload::lines(TEXT)) };
    let text = format!("the {} lines of {FILE}", options.workload.entries());
    print(format_args!("{NODES} simulated nodes replicate {text}, with all kinds of faults (seed {SEED}):"));
    let outcome = run_with_bar(&options, None)?;
    print(run_text(&outcome));
    let identical = outcome.nodes.iter().all(|node| node.text == TEXT);
    print(if identical {
        "Every node has received exactly this text."
    } else {
        "ERROR: the text on some nodes differs from the file."
    });

    let Options { faults, ring, witness, .. } = options;
    let cluster = ClusterOptions { nodes: NODES, entries: 2000, faults, ring, witness };
    print(format_args!("\nNow other seeds with random commands: {}", command(SEEDS, cluster)));
    let summary = sweep(SEEDS, cluster, cores())?;
    print(sweep_text(&summary));
    Ok(identical && outcome.is_clean() && summary.failed.is_empty())
}
