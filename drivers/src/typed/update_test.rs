//! The test of a firmware update that changes a typed state.

use core::cell::Cell;
use core::fmt::Debug;
use std::rc::Rc;
use std::vec::Vec;
use std::{eprintln, thread, vec};

use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng, SeedableRng};

use super::shape::Shape;
use super::{Replica, TypedState, command, stored};
use crate::engine::applier::TypedContext;
use crate::members::Admit;
use crate::testing::Cluster;
use crate::{Application, CommandContext, Duration, Response, RestoreError, SaveError, StateReader, StateWriter};

const NODES: usize = 3;
/// Longer than an election, and than the recovery of a blank node.
const SETTLE: Duration = Duration::from_millis(5000);

#[cfg(feature = "time")]
std::thread_local! {
    /// The number of calls of `handle_deadline` after which another deadline was due.
    static LATE_CALLS: Cell<u32> = const { Cell::new(0) };
}

/// Tests a firmware update from the `old` to the `new` typed state, once for each seed.
///
/// It updates two of three nodes, rolls them back, and then updates all three. Meanwhile, nodes
/// lose power, are replaced by blank boards, and exchange snapshots, and both firmwares send
/// commands. `old_command` and `new_command` return a command for a random number.
///
/// While a deadline is pending, the time also jumps ahead, so the test reaches timers of up to a
/// year.
///
/// `version` is the `Config::command_version` of the new firmware. The old firmware has the version
/// before it. [Changing a typed state](crate::guide::typed_updates) shows an example.
///
/// # Panics
/// - A node halts, for example because a type has changed without a migration.
/// - The nodes have different states.
/// - One firmware reads a command of the other differently, or cannot read it.
pub fn check_typed_update<Old, New, const OLD_BYTES: usize, const NEW_BYTES: usize>(
    old: Replica<Old, OLD_BYTES>,
    new: Replica<New, NEW_BYTES>,
    version: u8,
    old_command: impl Fn(u64) -> Old::Command,
    new_command: impl Fn(u64) -> New::Command,
    seeds: impl IntoIterator<Item = u64>,
) where
    Old: TypedState + Clone + Debug + 'static,
    New: TypedState + Clone + Debug + 'static,
{
    let (old, new) = (Firmware::Old(old), Firmware::New(new));
    for seed in seeds {
        let starts_new = Rc::new(Cell::new(false));
        let (firmwares, is_new, knows_version) = ([old.clone(), new.clone()], starts_new.clone(), starts_new.clone());
        let cluster = Cluster::<NODES>::with_factory(
            move || firmwares[usize::from(is_new.get())].clone(),
            move |config| {
                config.command_version = if knows_version.get() { version } else { version.saturating_sub(1) };
                #[cfg(feature = "time")]
                {
                    config.time_stamps = true;
                }
            },
        );
        let (old_command, new_command) = (&old_command, &new_command);
        let mut run = Run {
            cluster,
            starts_new,
            is_new: [false; NODES],
            seed,
            random: SplitMix64::seed_from_u64(seed),
            old_command,
            new_command,
        };
        let first = run.below(NODES);
        let [second, third] = [1, 2].map(|step| (first + step) % NODES);
        run.exercise();
        let trial = [(first, true), (second, true), (first, false), (second, false)];
        for (node, is_new) in trial.into_iter().chain([first, second, third].map(|node| (node, true))) {
            run.is_new[node] = is_new;
            run.start(node, Cluster::restart);
            run.exercise();
        }
    }
}

/// The application of a node, in one of the two firmwares.
#[derive(Clone)]
enum Firmware<Old, New> {
    Old(Old),
    New(New),
}

macro_rules! either {
    ($firmware:expr, $it:ident => $call:expr) => {
        match $firmware {
            Firmware::Old($it) => $call,
            Firmware::New($it) => $call,
        }
    };
}

impl<Old: Application, New: Application> Application for Firmware<Old, New> {
    fn apply(&mut self, command: &[u8]) -> Response {
        either!(self, it => it.apply(command))
    }

    fn apply_with_context(&mut self, command: &[u8], context: CommandContext) -> Response {
        either!(self, it => it.apply_with_context(command, context))
    }

    fn known_commands(&self) -> Option<Admit> {
        either!(self, it => it.known_commands())
    }

    #[cfg(feature = "time")]
    fn next_deadline(&self) -> Option<crate::Timestamp> {
        either!(self, it => it.next_deadline())
    }

    #[cfg(feature = "time")]
    fn handle_deadline(&mut self, now: crate::Timestamp) {
        either!(self, it => it.handle_deadline(now));
    }

    #[cfg(feature = "time")]
    fn handle_deadline_with_context(&mut self, context: crate::CommandContext) {
        either!(self, it => it.handle_deadline_with_context(context));
        let is_late = self.next_deadline().is_some_and(|next| next <= context.timestamp());
        LATE_CALLS.set(LATE_CALLS.get().saturating_add(is_late.into()));
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        either!(self, it => it.save(snapshot).await)
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        either!(self, it => it.restore(snapshot).await)
    }
}

type Nodes<Old, New, const OLD_BYTES: usize, const NEW_BYTES: usize> =
    Cluster<NODES, Firmware<Replica<Old, OLD_BYTES>, Replica<New, NEW_BYTES>>>;

/// The update with one seed.
struct Run<'c, Old: TypedState, New: TypedState, const OLD_BYTES: usize, const NEW_BYTES: usize> {
    cluster: Nodes<Old, New, OLD_BYTES, NEW_BYTES>,
    /// The firmware of the node that starts next.
    starts_new: Rc<Cell<bool>>,
    /// The firmware of each node.
    is_new: [bool; NODES],
    seed: u64,
    random: SplitMix64,
    old_command: &'c dyn Fn(u64) -> Old::Command,
    new_command: &'c dyn Fn(u64) -> New::Command,
}

impl<Old, New, const OLD_BYTES: usize, const NEW_BYTES: usize> Run<'_, Old, New, OLD_BYTES, NEW_BYTES>
where
    Old: TypedState + Clone + Debug + 'static,
    New: TypedState + Clone + Debug + 'static,
{
    fn below(&mut self, limit: usize) -> usize {
        (self.random.next_u64() % limit as u64) as usize
    }

    fn start(&self, node: usize, start: fn(&Nodes<Old, New, OLD_BYTES, NEW_BYTES>, usize)) {
        self.starts_new.set(self.is_new[node]);
        start(&self.cluster, node);
    }

    /// Sends commands before, during and after each kind of fault.
    fn exercise(&mut self) {
        self.compare();
        let node = self.below(NODES);
        self.send_commands();
        self.cluster.kill(node);
        self.send_commands();
        self.start(node, Cluster::restart);
        self.compare();
        let node = self.below(NODES);
        self.start(node, Cluster::replace);
        self.compare();
        self.send_commands();
        (0..NODES).for_each(|node| self.start(node, Cluster::restart));
        self.compare();
        #[cfg(feature = "time")]
        self.reach_deadlines();
    }

    /// Lets the time jump ahead in growing steps while a deadline is pending. A short periodic
    /// timer may hide a long one, so the steps continue after a deadline was reached.
    #[cfg(feature = "time")]
    fn reach_deadlines(&self) {
        const HOUR: u64 = 3600;
        const DAY: u64 = 24 * HOUR;
        /// A handler that catches up with each missed period would need too long for larger steps.
        const MOST_LATE_CALLS: u32 = 100 * NODES as u32;
        let deadline = || self.cluster.states().first().and_then(|(_, firmware)| firmware.next_deadline());
        let jump = |seconds| {
            self.cluster.skip(Duration::from_secs(seconds));
            self.compare();
        };
        let mut before = None;
        LATE_CALLS.set(0);
        for seconds in [8, 60, 500, HOUR, 8 * HOUR, 3 * DAY, 35 * DAY] {
            before = deadline();
            if before.is_none() || LATE_CALLS.get() > MOST_LATE_CALLS {
                return;
            }
            jump(seconds);
        }
        if deadline() == before {
            jump(366 * DAY);
        }
    }

    fn send_commands(&mut self) {
        let version = self.cluster.command_version(0);
        for _ in 0..3 + self.below(10) {
            let (sender, random) = (self.below(NODES), self.random.next_u64());
            let bytes = match self.is_new[sender] {
                false => sendable::<Old, New, OLD_BYTES>(&(self.old_command)(random), version, true, "old", "new"),
                true => {
                    let has_old_node = self.is_new.contains(&false);
                    sendable::<New, Old, NEW_BYTES>(&(self.new_command)(random), version, has_old_node, "new", "old")
                }
            };
            if let Some(bytes) = bytes {
                self.cluster.propose(&bytes);
            }
        }
    }

    /// Checks that all nodes have the same state, in the form that their snapshots store.
    fn compare(&self) {
        self.cluster.sleep(SETTLE);
        let command_version = self.cluster.command_version(0);
        let states = self.cluster.states().into_iter().map(|(_, firmware)| {
            let mut bytes = vec![0; OLD_BYTES.max(NEW_BYTES)];
            let context = Some(TypedContext { command_version, space: 0, is_initial: false });
            let encoded = either!(&firmware, it => stored::encode(&**it, context, &mut bytes));
            encoded.unwrap_or_else(|error| panic!("the state cannot be saved: {error}"));
            // `Debug` also shows the fields that serde skips.
            (bytes, matches!(firmware, Firmware::New(_)), either!(firmware, it => std::format!("{it:?}")))
        });
        let states: Vec<_> = states.collect();
        for (one, other) in states.iter().zip(states.iter().cycle().skip(1)) {
            let ((bytes, is_new, text), (other_bytes, other_is_new, other_text)) = (one, other);
            assert!(
                bytes == other_bytes && (is_new != other_is_new || text == other_text),
                "one node has the state {text}, and another has {other_text}: both firmwares must apply a command \
                 alike, a new field must stay zero until the cluster uses the new version, and the state must have no \
                 skipped field, HashMap or HashSet"
            );
        }
    }
}

/// Returns the bytes of a command if its `Sender` may send it at this version of the cluster.
/// Checks that the `Other` firmware reads them alike, if that `matters`.
fn sendable<Sender: TypedState, Other: TypedState, const BYTES: usize>(
    sent: &Sender::Command,
    version: u8,
    matters: bool,
    sender: &str,
    other: &str,
) -> Option<Vec<u8>> {
    command::check_version::<Sender>(sent, version).ok()?;
    let bytes = command::encode::<Sender, BYTES>(sent).unwrap_or_else(|error| panic!("{error}"));
    let read = command::decode::<Other>(&bytes);
    // A conversion may have rounded the command.
    let meant = command::decode::<Sender>(&bytes).map(|meant| Shape::of(&meant)).unwrap_or_default();
    assert!(
        !matters || read.as_ref().is_some_and(|read| meant.agrees_with(read)),
        "the {other} firmware {} the {sender} firmware's command with the bytes {bytes:?}: the command type has \
         changed; only append variants, and return the new version from `version_of` for each command that the old \
         firmware does not know",
        if read.is_some() { "misreads" } else { "cannot decode" }
    );
    Some(bytes.to_vec())
}

/// Names the run in which a node or a check has panicked.
impl<Old: TypedState, New: TypedState, const OLD_BYTES: usize, const NEW_BYTES: usize> Drop
    for Run<'_, Old, New, OLD_BYTES, NEW_BYTES>
{
    fn drop(&mut self) {
        if thread::panicking() {
            let firmwares = self.is_new.map(|is_new| if is_new { "new" } else { "old" });
            eprintln!("note: this is seed {}, and the nodes have the firmwares {firmwares:?}", self.seed);
        }
    }
}
