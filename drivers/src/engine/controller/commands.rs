//! Which commands of the product a board submits, and which CAN frames of a tool become commands.
//!
//! # Why a frame becomes at most one command, in bus order
//! All boards receive the frame, and it has no number by which copies could be recognized. If each
//! board submitted it, a slow board's copy could undo the next frame.
//!
//! So all boards queue the frame, but only a leader appends it, and only to its own log. **A board
//! drops its queue whenever its log gets entries of another leader.** An entry is created after its
//! frame was on the bus. So the log of a leader contains no other leader's entry for a queued
//! frame, nor for a later frame. By log matching, neither does any log that contains the new entry.
//!
//! This needs a frame to reach the queue no later than its entry reaches the node. A port with two
//! receive FIFOs therefore reads the one for commands first. A frame that overtakes earlier entries
//! is harmless, because they can only drop it.
//!
//! A failed leader sends no entries, so its successor appends the frames that arrived during the
//! failover.
//!
//! # Repeated frames
//! A keypad repeats its frame, and each command wears the flash. Only the replicated state can tell
//! whether a frame is new: a board that compared it with its predecessor would miss a change whose
//! command was lost, or repeat one after a restart. So the product's filter compares it with the
//! state, once all earlier frames are applied.
//!
//! Until then, the repeats of an idle keypad would fill the queue behind a waiting command, and
//! push it out. So a binding removes a frame that equals its predecessor in the queue, if the
//! filter already finds it in the state.
//!
//! # Floods
//! The log absorbs a burst of frames. But a flood would keep it so far ahead of the state that each
//! command of the product expires, even a STOP. So frames yield to a command in flight. And once
//! the queue overflows, they are appended one at a time.

use quoring_core::{Duration, EntryId, Instant, LogIndex, Term};

use super::binding::Binding;
use super::checks::Checks;
use super::identifiers::FrameAddress;
use super::warning::WarningKind;

/// A queued frame outlasts a failover.
const FRAME_TIMEOUTS: u32 = 3;
/// How many entries frames may be ahead of the state while the product has a command in flight.
const FRAMES_AHEAD: u64 = 3;
/// A flood has ended if the queue has not overflowed for this long.
const FLOOD_HOLD: Duration = Duration::from_millis(2000);
/// A shorter election timeout does not shorten the expiry of commands. They wait for erases, even
/// if the heartbeats do not.
const SHORTEST_EXPIRY: Duration = Duration::from_millis(200);

impl Checks {
    /// Returns the time within which a leader must accept a command of the product.
    pub fn command_expiry(&self, wanted: Option<Duration>) -> Duration {
        wanted.unwrap_or(self.settings.election_timeout.max(SHORTEST_EXPIRY))
    }

    /// Returns the same for a command of an operator, which outlasts a failover.
    pub fn frame_expiry(&self, wanted: Option<Duration>) -> Duration {
        wanted.unwrap_or(self.command_expiry(None).times(FRAME_TIMEOUTS))
    }

    /// Reports that a frame has not become a command.
    pub fn drop_frame(&mut self, frame: FrameAddress) {
        self.note(frame.warning(WarningKind::DROPPED_COMMAND, 0));
    }
}

/// Which commands of its product a board submits. One that misses a required input has stale data,
/// or zeros, and must not undo what a healthy board has done.
///
/// A failed check of the product itself does not count. The product knows of it, and may have to
/// record the fault, or submit the reading that ends it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SubmitRight {
    /// It has its inputs. Or it has lost them as the leader, so nobody has acted on newer data.
    Full,
    /// It has been elected without an input. It may record that, but not use the input's data.
    WithoutStaleData,
    /// It is a standby without an input, which must not matter to its commands.
    WithoutInput,
}

/// What a product has done with a required input, or with all of them, since it went missing.
#[derive(Clone, Copy, Debug, Default)]
pub struct MissingInputUse {
    /// Whether it has read the data of a missing input.
    pub has_read: bool,
    /// Whether it has learned that one is missing.
    pub has_asked: bool,
}

impl SubmitRight {
    /// Returns whether the product may submit a command now.
    pub const fn allows(self, used: MissingInputUse) -> bool {
        match self {
            Self::Full => true,
            Self::WithoutStaleData => used.has_asked || !used.has_read,
            Self::WithoutInput => !used.has_asked && !used.has_read,
        }
    }
}

/// The oldest frame in a board's queue.
#[derive(Clone, Copy, Debug)]
pub struct QueuedFrame {
    /// Its identifier.
    pub frame: FrameAddress,
    /// The longest time for which it can have waited.
    pub age: Duration,
    /// How long it may wait, if the product sets a limit.
    pub expiry: Option<Duration>,
    /// Whether the state already reflects its command, if the product has a filter for that.
    pub is_repeat: Option<bool>,
    /// How many frames the queue contains.
    pub queued: usize,
    /// How many it can contain.
    pub capacity: usize,
}

impl QueuedFrame {
    /// Returns whether less than a quarter of the queue is free. The oldest frames are then
    /// dropped: the newest one may be a STOP, and an interrupt cannot free space for it.
    const fn is_queue_crowded(&self) -> bool {
        self.queued.saturating_mul(4) > self.capacity.saturating_mul(3)
    }
}

/// Turns the queued frames of the command inputs into commands, as far as that is safe. It follows
/// each poll of the node.
pub fn forward_commands<'a>(binding: &mut impl Binding<'a>) {
    let has_backlog = binding.has_backlog();
    binding.with_node(|node, state| {
        if !has_backlog {
            state.gate.count_cycle();
        }
        state.gate.follow_log(node.raft().last_inherited(), node.raft().leads());
    });
    let now = binding.state().now;
    binding.offer_commands(now, |node, state, queued, command| {
        let (term, applied) = (node.raft().leads(), node.raft().applied());
        let load = NodeLoad { now, applied, has_command: node.has_open_requests() };
        let propose = || node.try_propose_in_term(term?, command).ok();
        let has_left = state.gate.forward(&mut state.checks, queued, load, propose);
        state.has_work |= has_left;
        has_left
    });
}

/// What the node is doing when a frame is offered.
#[derive(Clone, Copy)]
struct NodeLoad {
    now: Instant,
    applied: LogIndex,
    /// Whether the product has a command in flight.
    has_command: bool,
}

/// Decides which queued frames become commands.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FrameGate {
    /// The last log entry that this board did not append as the current leader.
    inherited: EntryId,
    /// The last term that this board has led since its start.
    own_term: Option<Term>,
    /// The last entry that may stem from a frame.
    newest: LogIndex,
    /// Until when frames are appended one at a time.
    flood_end: Instant,
    /// In how many more cycles the queue is dropped.
    closed_cycles: u8,
}

impl FrameGate {
    /// Notes a cycle at whose start all earlier frames have reached the queue.
    const fn count_cycle(&mut self) {
        self.closed_cycles = self.closed_cycles.saturating_sub(1);
    }

    /// Records the last inherited entry. A leader that starts a new term, as with a witness,
    /// inherits its own entries, whose frames have left its queue.
    fn follow_log(&mut self, inherited: EntryId, leads: Option<Term>) {
        if self.inherited != inherited && self.own_term != Some(inherited.term) {
            // A driver that polls two buses can deliver a frame one cycle after its entry.
            (self.newest, self.closed_cycles) = (inherited.index, 2);
        }
        (self.inherited, self.own_term) = (inherited, leads.or(self.own_term));
    }

    /// Lets `propose` try to append the frame, if that is safe.
    ///
    /// Returns whether the frame leaves the queue.
    fn forward(
        &mut self,
        checks: &mut Checks,
        queued: &QueuedFrame,
        load: NodeLoad,
        propose: impl FnOnce() -> Option<EntryId>,
    ) -> bool {
        let ahead = self.newest.since(load.applied);
        let is_one_at_a_time = queued.is_repeat.is_some() || load.now < self.flood_end;
        let awaits_state = ahead > 0 && is_one_at_a_time || ahead >= FRAMES_AHEAD && load.has_command;
        let is_repeat = queued.is_repeat == Some(true);
        if self.closed_cycles > 0 || is_repeat && !awaits_state {
            return true;
        }
        let has_expired = queued.age > checks.frame_expiry(queued.expiry);
        if !has_expired
            && !awaits_state
            && let Some(entry) = propose()
        {
            self.newest = entry.index;
            return true;
        }
        if has_expired || queued.age > checks.settings.election_timeout {
            checks.note_late_frame();
        }
        if queued.is_queue_crowded() {
            self.flood_end = load.now + FLOOD_HOLD;
        }
        let is_dropped = has_expired || queued.is_queue_crowded();
        if is_dropped && !is_repeat {
            checks.drop_frame(queued.frame);
        }
        is_dropped
    }
}
