//! Simulation testing of a user's application.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::{env, fmt, fs, io};

use embassy_futures::block_on;
use quoring::status::LogIndex;
use quoring::typed::{Replica, TypedState};
use quoring::{Application, CommandContext, Timestamp, UpdateError};

use crate::pictures::RunPicture;
use crate::sim::client::line_limit;
use crate::sim::prng::Prng;
use crate::{Options, Outputs, Subject, Workload, run};

/// The number of commands in each run.
const COMMANDS: usize = 200;

const SHARED_STATE: &str = "\nnew applications differ, so the nodes probably share their state, as through an `Arc` \
                            or a static: create one for each node with `quoring_sim::check_with`";

/// Tests an application on simulated clusters, one for each seed. Nodes lose power, links and data
/// at the worst moments, are replaced, and restore snapshots, while a client sends commands.
/// `command` returns a command for a random number. The clusters have timestamps, and use version 0
/// of the commands.
///
/// Each node gets a clone of `application`. If it contains a `HashMap` or an `Arc`, use
/// [`check_with`].
///
/// ```
/// use quoring::state::{Application, Response, RestoreError, SaveError, StateReader, StateWriter};
///
/// #[derive(Clone, Default)]
/// struct Counter(u64);
///
/// impl Application for Counter {
///     fn apply(&mut self, command: &[u8]) -> Response {
///         self.0 += command.iter().map(|&add| u64::from(add)).sum::<u64>();
///         self.0.to_le_bytes().into()
///     }
///
///     async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
///         snapshot.write(&self.0.to_le_bytes()).await
///     }
///
///     async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
///         let mut bytes = [0; 8];
///         snapshot.fill(&mut bytes).await?;
///         self.0 = u64::from_le_bytes(bytes);
///         Ok(())
///     }
/// }
///
/// quoring_sim::check(Counter::default(), |random| vec![random as u8], 1..=5);
/// ```
///
/// # Panics
/// - A command or a deadline has different effects on two nodes, or another effect after a restart.
/// - A restored state is not the one that was saved, or has another deadline.
/// - A deadline is still pending after it was handled.
/// - The application panics, or a command is too long.
///
/// The message contains the seed, which reproduces the run, and the path of a timeline.
pub fn check<A>(application: A, command: impl Fn(u64) -> Vec<u8>, seeds: impl IntoIterator<Item = u64>)
where
    A: Application + Clone + Send + Sync + 'static,
{
    check_update(application, 0, command, seeds);
}

/// Tests a typed state like [`check`]. `command` returns a command for a random number. The module
/// [`quoring::typed`] has an example.
///
/// # Panics
/// See [`check`]. It also panics if a command or the state is longer than `BYTES`, if `Debug`
/// shows a field that a snapshot lacks, if the state has the random order of a `HashMap`, or if a
/// conversion panics on a made-up command. Besides the runs, it calls the handler for deadlines of
/// any length, and checks the snapshot after each call.
pub fn check_typed<S: TypedState + Clone + fmt::Debug + Send + Sync + 'static, const BYTES: usize>(
    replica: Replica<S, BYTES>,
    command: impl Fn(u64) -> S::Command,
    seeds: impl IntoIterator<Item = u64>,
) {
    Replica::<S, BYTES>::run_probes();
    let encode = |random| Replica::<S, BYTES>::encode(&command(random)).unwrap_or_else(|error| panic!("{error}"));
    let bytes = |random| encode(random).to_vec();
    for seed in seeds {
        let (commands, _) = draw_run(seed, bytes);
        check_snapshots(&replica, &commands);
        check(replica.clone(), bytes, [seed]);
    }
}

/// Restores a snapshot after each command and each deadline. A run compares only saved bytes, so it
/// would miss a field that only an output reads. It is also too short for most deadlines.
fn check_snapshots<A: Application + Clone + fmt::Debug>(initial: &A, commands: &[Vec<u8>]) {
    /// A deadline beyond ten years probably means "never".
    const HORIZON: Timestamp = Timestamp(10 * 365 * 24 * 3_600_000_000);
    // The state grows most without deadlines. The second pass jumps to two after each command.
    for deadlines in [0, 2] {
        let (mut application, mut now) = (initial.clone(), Timestamp(0));
        for (index, command) in (1..).zip(commands) {
            let context = CommandContext::new(LogIndex(index));
            now = Timestamp(now.0 + 1);
            application.apply_with_context(command, context.with_time(now));
            check_snapshot(initial, &application);
            for _ in 0..deadlines {
                let Some(deadline) = application.next_deadline().filter(|deadline| *deadline < HORIZON) else { break };
                now = now.max(deadline);
                application.handle_deadline_with_context(context.with_time(now));
                let is_kept = application.next_deadline().is_some_and(|next| next <= deadline);
                assert!(!is_kept, "{}", UpdateError::DeadlineKept);
                check_snapshot(initial, &application);
            }
        }
    }
}

fn check_snapshot<A: Application + Clone + fmt::Debug>(initial: &A, application: &A) {
    let (mut bytes, mut restored) = (Vec::new(), initial.clone());
    block_on(application.save(&mut bytes)).unwrap_or_else(|error| panic!("{error}"));
    block_on(restored.restore(&mut bytes.as_slice())).unwrap_or_else(|error| panic!("{error}"));
    let is_ordered = saved(&restored).is_some_and(|again| again == bytes);
    let (saved, restored) = (format!("{application:?}"), format!("{restored:?}"));
    assert!(
        is_ordered,
        "equal states {saved} have different bytes, so healthy nodes would differ: replace each HashMap and HashSet by \
         a BTreeMap and a BTreeSet, and store no value that its conversion rounds"
    );
    assert!(
        saved == restored,
        "a snapshot of {saved} is restored as {restored}: let serde skip no field, and store no value that its \
         conversion rounds"
    );
}

/// Returns the commands of a run, and its number of nodes.
fn draw_run(seed: u64, command: impl Fn(u64) -> Vec<u8>) -> (Vec<Vec<u8>>, usize) {
    let mut prng = Prng::new(seed, "commands");
    let commands = (0..COMMANDS).map(|_| command(prng.next())).collect();
    (commands, [3, 5][prng.below(2) as usize])
}

/// Tests an application like [`check`], on clusters that start with the command version before
/// `version`. In some runs all nodes get new firmware, and later commands have `version`.
///
/// # Panics
/// See [`check`].
pub fn check_update<A: Application + Clone + Send + Sync + 'static>(
    application: A,
    version: u8,
    command: impl Fn(u64) -> Vec<u8>,
    seeds: impl IntoIterator<Item = u64>,
) {
    check_with(move || application.clone(), version, command, seeds);
}

/// Tests an application like [`check_update`], and calls `create` for each start of a node.
///
/// Clones of a `HashMap` share its random order, but new ones do not, as on real nodes. So this
/// finds effects that depend on that order. Such a run is not reproducible, even with the same
/// seed.
///
/// # Panics
/// See [`check`].
pub fn check_with<A: Application + 'static>(
    create: impl Fn() -> A + Send + Sync + 'static,
    version: u8,
    command: impl Fn(u64) -> Vec<u8>,
    seeds: impl IntoIterator<Item = u64>,
) {
    let create = Arc::new(create);
    for seed in seeds {
        let initial_state = saved(&create());
        let (commands, nodes) = draw_run(seed, &command);
        let longest = commands.iter().map(Vec::len).max().unwrap_or(0);
        let create_for_node = Arc::clone(&create);
        let subject = Subject::with_version(move || create_for_node(), &commands, version);
        let options = Options { subject: Some(subject), ..Options::new(seed, nodes, Workload::Lines(commands.into())) };
        let limit = line_limit(options.node_size().command);
        assert!(longest <= limit, "a command has {longest} bytes; the simulator takes up to {limit}");
        let outcome = run(&options, Outputs::default()).expect("the system can start a thread");
        if !outcome.is_clean() {
            let cause = if saved(&create()) == initial_state { "" } else { SHARED_STATE };
            let picture = match draw(&options, version, seed) {
                Ok(page) => format!("{} shows the run", page.display()),
                Err(error) => format!("there is no picture of the run: {error}"),
            };
            let violations: String = outcome.violations.iter().map(|violation| format!("\n{violation}")).collect();
            panic!("seed {seed}, {nodes} nodes; {picture}{cause}{violations}");
        }
    }
}

/// Returns the bytes that an application saves; `None` if it fails to.
fn saved(application: &impl Application) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    catch_unwind(AssertUnwindSafe(|| block_on(application.save(&mut bytes)))).ok()?.ok()?;
    Some(bytes)
}

/// Reproduces a run, and returns the path of its timeline.
fn draw(options: &Options, version: u8, seed: u64) -> io::Result<PathBuf> {
    let (sender, events) = mpsc::channel();
    let outcome = run(options, Outputs { events: Some(sender), ..Outputs::default() })?;
    let command = match version {
        0 => format!("quoring_sim::check(application, command, [{seed}])"),
        _ => format!("quoring_sim::check_update(application, {version}, command, [{seed}])"),
    };
    let picture = RunPicture::of(command, &outcome, events.try_iter().collect());
    let page = env::temp_dir().join(format!("quoring-seed-{seed}.html"));
    fs::write(&page, picture.html())?;
    Ok(page)
}
