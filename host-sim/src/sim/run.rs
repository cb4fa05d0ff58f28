//! Runs a simulation on its own thread, so that a panic in a node becomes a violation.

use std::cell::RefCell;
use std::io::{self, Write};
use std::panic::{self, AssertUnwindSafe};
use std::path::{Path, PathBuf};
use std::sync::Once;
use std::sync::mpsc::Sender;
use std::{fs, thread};

use quoring_core::{Members, Status};

use crate::sim::client::HistoryWriter;
use crate::sim::faults::Scene;
use crate::sim::simulation::Simulation;
use crate::sim::world::Trace;
use crate::{Checker, Counts, FrontEnds, Options, RunEvent, Violation};

/// Size in bytes of the thread's stack. Debug builds move whole nodes on it.
const STACK: usize = 64 << 20;

/// The outputs of a run, all of them optional.
#[derive(Default)]
pub struct Outputs<'v> {
    /// Receives the trace.
    pub trace: Option<Box<dyn Write + Send>>,
    /// Receives the events of the run, for timelines.
    pub events: Option<Sender<RunEvent>>,
    /// The folder for the contents of each node's flash chip at the end: `node-0.bin` and so on.
    pub images: Option<PathBuf>,
    /// Receives the history of client operations, as JSON lines.
    pub history: Option<Box<dyn Write + Send>>,
    /// Called from time to time with the number of completed commands.
    pub progress: Option<&'v mut (dyn FnMut(u64) + Send)>,
}

/// Returns the file for the flash of a node in the folder [`Outputs::images`].
pub(crate) fn image_path(folder: &Path, node: usize) -> PathBuf {
    folder.join(format!("node-{node}.bin"))
}

/// Runs a simulation until everything is done or a violation is found.
///
/// # Errors
/// The trace cannot be written, or the system cannot create a thread.
pub fn run(options: &Options, outputs: Outputs<'_>) -> io::Result<Outcome> {
    run_with(options, FrontEnds::Seed, outputs)
}

/// Simulates one seed as [`run`] does, with these front ends.
///
/// # Errors
/// See [`run`].
pub fn run_with(options: &Options, front_ends: FrontEnds, outputs: Outputs<'_>) -> io::Result<Outcome> {
    run_script(options, front_ends, None, outputs)
}

/// Simulates one seed. A script takes the place of the random epochs.
pub(crate) fn run_script(
    options: &Options,
    front_ends: FrontEnds,
    script: Option<&'static [Scene]>,
    outputs: Outputs<'_>,
) -> io::Result<Outcome> {
    thread::scope(|scope| {
        let run = thread::Builder::new()
            .stack_size(STACK)
            .spawn_scoped(scope, || simulate(options, front_ends, script, outputs))?;
        run.join().unwrap_or_else(|panic| panic::resume_unwind(panic))
    })
}

fn simulate(
    options: &Options,
    front_ends: FrontEnds,
    script: Option<&'static [Scene]>,
    outputs: Outputs<'_>,
) -> io::Result<Outcome> {
    let Outputs { trace, events, images, history, mut progress } = outputs;
    let mut simulation =
        Simulation::new(options.clone(), front_ends, Trace::new(trace, events)?, HistoryWriter::new(history));
    simulation.plan.script = script.map(|scenes| scenes.iter());
    let result = catch_panic(|| simulation.run(&mut |done| progress.iter_mut().for_each(|progress| progress(done))));
    let mut outcome = simulation.finish();
    if let Some(folder) = images {
        fs::create_dir_all(&folder)?;
        for (node, chip) in simulation.world.chips[..options.nodes].iter().enumerate() {
            fs::write(image_path(&folder, node), chip.borrow().flash.image())?;
        }
    }
    if let Err(Panic { place, message }) = result {
        let (micros, what) = (outcome.virtual_micros, format!("panicked at {place}: {message}"));
        outcome.violations.push(Violation { checker: Checker::NoPanic, micros, node: None, what });
        // Do not drop the state that the panic has left half changed.
        std::mem::forget(simulation);
    }
    Ok(outcome)
}

#[derive(Default)]
pub(crate) struct Panic {
    place: String,
    pub(crate) message: String,
}

/// Runs `action`. If it panics, returns the message instead of printing it.
pub(crate) fn catch_panic<T>(action: impl FnOnce() -> T) -> Result<T, Panic> {
    thread_local! {
        /// The last panic of this thread, while it runs an action.
        static CAUGHT: RefCell<Option<Panic>> = const { RefCell::new(None) };
    }
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let usual = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if CAUGHT.take().is_none() {
                return usual(info);
            }
            let place = info.location().map(ToString::to_string).unwrap_or_default();
            CAUGHT.set(Some(Panic { place, message: info.payload_as_str().unwrap_or_default().replace('\n', " ") }));
        }));
    });
    CAUGHT.set(Some(Panic::default()));
    let result = panic::catch_unwind(AssertUnwindSafe(action));
    let caught = CAUGHT.take().unwrap_or_default();
    result.map_err(|_| caught)
}

/// The outcome of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The options of the run.
    pub options: Options,
    /// The number of committed commands that took effect.
    pub committed: u64,
    /// The number of commands that took effect on the member with the fewest.
    pub applied_min: u64,
    /// The index of the last committed entry. Repeated commands and no-ops count, too.
    pub last_index: u64,
    /// The number of elections that were won.
    pub elections: u64,
    /// The number of durable entries, on all nodes, that another leader's entries replaced.
    pub replaced_entries: u64,
    /// The number of entries that were committed with the vote of the witness, because too few
    /// other nodes had them.
    pub witness_commits: u64,
    /// The number of snapshots that the applications saved.
    pub snapshots_saved: u64,
    /// The number of log pages that were purged and erased, on all nodes.
    pub purged_pages: u64,
    /// The number of erases on all chips.
    pub erases: u64,
    /// The highest erase count of any page.
    pub most_erases: u32,
    /// The virtual duration in microseconds.
    pub virtual_micros: u64,
    /// Size in bytes of an asynchronous node's memory.
    pub ram_bytes_per_node: usize,
    /// The number of allocations of all nodes after their start.
    pub allocations: u64,
    /// The size in bytes of these allocations.
    pub allocated_bytes: u64,
    /// How often each fault took effect.
    pub counts: Counts,
    /// The number of polled tasks.
    pub steps: u64,
    /// The violations that the checkers found.
    pub violations: Vec<Violation>,
    /// The members of the cluster at the end.
    pub members: Members,
    /// The node that is a witness.
    pub witness: Option<usize>,
    /// The final state of each node.
    pub nodes: Vec<NodeOutcome>,
}

/// The final state of a node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NodeOutcome {
    /// The status, unless the node is down or a witness.
    pub status: Option<Status>,
    /// The lines that the node has applied.
    pub text: Vec<u8>,
}

impl Outcome {
    /// Whether there was no violation and every node with a log has applied every command.
    pub fn is_clean(&self) -> bool {
        let entries = self.options.workload.entries();
        self.violations.is_empty() && self.committed == entries && self.applied_min == entries
    }

    pub(crate) fn first_violation(&self) -> String {
        self.violations.first().map_or("not every command was committed and applied".into(), ToString::to_string)
    }
}
