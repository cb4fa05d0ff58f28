//! `quoring` without a command: shows how three boards survive four faults, and then simulates many
//! clusters with random faults.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{self, PathBuf};
use std::sync::mpsc;

use anyhow::{Context, Result};
use clap::Args;
use serde_json::{Value, json};

use super::report::{counts_text, run_json, sweep_text};
use super::sweep::{cores, sweep};
use super::{ClusterOptions, OutputKind, narrative, print};
use crate::pictures::RunPicture;
use crate::sim::ELECTION_TIMEOUT;
use crate::sim::Scene;
use crate::sim::run_script;
use crate::{FaultSet, FrontEnds, Options, Outcome, Outputs, RingSize, WitnessRuns, Workload};

/// Each line of this text is a command.
const TEXT: &[u8] = include_bytes!("../../data/field-guide.txt");
/// A seed whose nodes use the output lease.
const SEED: u64 = 1;
const BOARDS: usize = 3;
const SCRIPT: &[Scene] = &[
    Scene::Calm,
    Scene::LeaderLosesPower,
    Scene::LeaderIsUnplugged,
    Scene::Calm,
    Scene::AllLosePower,
    Scene::FollowerIsReplaced,
];

const RANDOM_SEEDS: RangeInclusive<u64> = 1..=60;
const RANDOM_CLUSTER: ClusterOptions = ClusterOptions {
    nodes: 5,
    entries: 1000,
    faults: FaultSet::All,
    ring: RingSize::Medium,
    witness: WitnessRuns::Some,
    front_ends: FrontEnds::Seed,
};

const NEXT_STEPS: &str = "\
Break a cluster yourself:  cargo run --release -- serve --dev
Build your own:            drivers/guide/rust-tutorial.md or drivers/guide/c-tutorial.md";

#[derive(Debug, Args)]
#[command(next_help_heading = "Options of the demonstration")]
pub(super) struct Demonstration {
    /// The HTML file for the timeline of the run.
    #[arg(long, value_name = "FILE", default_value = "quoring-timeline.html")]
    timeline: PathBuf,
    /// Also print the counts of client actions and of faults that took effect.
    #[arg(long)]
    counters: bool,
    /// Print the results as a JSON object: `run` as `quoring run`, and `sweep` as `quoring sweep`.
    #[arg(long, conflicts_with = "counters")]
    json: bool,
}

impl Demonstration {
    /// Returns whether all runs passed.
    pub(super) fn execute(self) -> Result<bool> {
        OutputKind::Html.check(&self.timeline).context("choose another --timeline")?;
        let (outcome, picture) = play_script()?;
        let mut run = run_json(&outcome, FrontEnds::Seed);
        run["replay_command"] = picture.command.as_str().into();
        let commands = outcome.options.workload.entries();
        self.print_text(&format!(
            "{BOARDS} simulated boards receive {commands} commands. Only one may drive the output."
        ));
        let timeout = ELECTION_TIMEOUT.0 / 1_000;
        self.print_text(&format!("They elect a leader to drive it, and fail over after {timeout} ms of silence."));
        self.print_text(&format!("\n{}\n{}", narrative::narrate(BOARDS, &picture.events), verdict(&outcome)));
        self.print_counters(&run);

        let (sum, failed) = sweep(RANDOM_SEEDS, RANDOM_CLUSTER, cores())?;
        if failed.is_empty() {
            self.print_text(&summary(&sum));
            self.print_counters(&sum);
        } else {
            self.print_text(&sweep_text(&sum, &failed, RANDOM_CLUSTER.front_ends));
        }
        self.write_timeline(&picture)?;
        self.print_text(NEXT_STEPS);
        if self.json {
            print(format_args!("{:#}", json!({ "run": run, "sweep": sum })));
        }
        Ok(failure(&outcome).is_none() && failed.is_empty())
    }

    fn print_text(&self, text: &str) {
        if !self.json {
            print(text);
        }
    }

    fn print_counters(&self, result: &Value) {
        if self.counters {
            print(counts_text(result));
        }
    }

    /// The demonstration also succeeds in a folder that cannot be written.
    fn write_timeline(&self, picture: &RunPicture) -> Result<()> {
        let file = path::absolute(&self.timeline)?;
        match fs::write(&file, picture.html()) {
            Ok(()) => self.print_text(&format!("\nSee the run in a browser:  {}", file.display())),
            Err(error) => eprintln!("cannot write {}: {error}; name another file with --timeline", file.display()),
        }
        Ok(())
    }
}

fn play_script() -> Result<(Outcome, RunPicture)> {
    // This fault set injects faults only through epochs, which the script replaces.
    let options = Options { faults: FaultSet::Leader, ..Options::new(SEED, BOARDS, Workload::lines(TEXT)) };
    let (sender, receiver) = mpsc::channel();
    let outputs = Outputs { events: Some(sender), ..Outputs::default() };
    let outcome = run_script(&options, FrontEnds::Seed, Some(SCRIPT), outputs)?;
    let picture = RunPicture::of("quoring".into(), &outcome, receiver.try_iter().collect());
    Ok((outcome, picture))
}

/// Returns what went wrong. Split brain and allocations are violations, too.
fn failure(outcome: &Outcome) -> Option<String> {
    if !outcome.is_clean() {
        return Some(outcome.first_violation());
    }
    let board = outcome.nodes.iter().position(|node| node.text != TEXT)?;
    Some(format!("board {board} has executed other commands than those that were sent"))
}

fn verdict(outcome: &Outcome) -> String {
    let Outcome { applied_min: commands, ram_bytes_per_node: ram, allocated_bytes, .. } = outcome;
    match failure(outcome) {
        Some(failure) => format!("FAILED: {failure}"),
        None => format!(
            "Nothing was lost: each board has all {commands} commands, once and in the same order.\n\
             No split brain: two boards never drove the output at once.\n\
             Each board used {ram} bytes of static memory, and allocated {allocated_bytes} bytes."
        ),
    }
}

/// Summarizes the runs with random faults, which have all passed.
fn summary(sum: &Value) -> String {
    let [runs, commands, faults] = ["runs", "committed", "faults"].map(|key| &sum[key]);
    let [cuts, replaced] = ["crashes", "replaced_boards"].map(|key| &faults[key]);
    let boards = RANDOM_CLUSTER.nodes;
    format!(
        "\nThen {runs} clusters of {boards} boards ran with random faults, such as {cuts} power cuts\n\
         and {replaced} replaced boards. They kept all {commands} commands, and no check failed."
    )
}
