//! Which queued frames become commands.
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
//! push it out. So a frame leaves the queue if its command equals that of its predecessor, and the
//! filter already finds it in the state.
//!
//! # Floods
//! The log absorbs a burst of frames. But a flood would keep it so far ahead of the state that each
//! command of the product expires, even a STOP. So frames yield to a command in flight. And once
//! the queue overflows, they are appended one at a time.

use quoring_core::{Duration, EntryId, Instant, LogIndex, Term};

use super::queue::{CommandQueue, QueuedFrame};
use super::report_oversized_command;
use crate::controller::binding::CommandBinding;
use crate::controller::cycle::{ControllerState, has_state};
use crate::controller::inputs::Input;
use crate::controller::warning::WarningKind;

/// How many entries frames may be ahead of the state while the product has a command in flight.
const FRAMES_AHEAD: u64 = 3;
/// A flood has ended if the queue has not overflowed for this long.
const FLOOD_HOLD: Duration = Duration::from_millis(2000);
/// The most bytes in the command for a frame: all that fit into the largest `FRAME`.
const LONGEST_COMMAND: usize = 176;

/// The command for a frame.
#[derive(Clone, Copy, Debug)]
pub struct EncodedCommand {
    /// Its bytes, and the space after them.
    pub bytes: [u8; LONGEST_COMMAND],
    /// Their number.
    pub size: usize,
}

impl EncodedCommand {
    const EMPTY: Self = Self { bytes: [0; _], size: 0 };

    fn as_bytes(&self) -> &[u8] {
        self.bytes.get(..self.size).unwrap_or_default()
    }
}

/// Why a frame has no command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NoCommand {
    /// The product ignores the frame.
    Ignored,
    /// The cluster cannot take the command now, as if it needs a newer command version.
    Refused,
    /// The command can never be sent.
    TooLarge,
}

impl ControllerState {
    /// Notes that all frames before [`now`](Self::now) have reached the queue.
    pub fn note_drained(&mut self, queue: CommandQueue<'_>) {
        queue.stamp(self.gate.drained_at);
        self.gate.drained_at = self.now;
    }

    /// Warns that a frame has not become a command.
    fn drop_frame(&mut self, input: &Input) {
        self.checks.note(input.address.warning(WarningKind::DROPPED_COMMAND, 0));
    }
}

/// Turns the queued frames of the command inputs into commands, as far as that is safe. It follows
/// each poll of the node.
#[inline(never)] // Its buffers must not be on the stack during a poll.
pub fn forward_commands<'a>(binding: &mut impl CommandBinding<'a>, queue: CommandQueue<'_>) {
    let has_backlog = binding.has_backlog();
    binding.with_node(|node, state| {
        if !has_backlog {
            state.gate.count_cycle();
        }
        state.gate.follow_log(node.raft().last_inherited(), node.raft().leads());
    });
    if let Some(input) = queue.take_loss().and_then(|number| binding.command_input(number)) {
        binding.state().drop_frame(&input);
    }
    queue.stamp(binding.state().gate.drained_at);
    if queue.len() > 0 {
        remove_needless_frames(binding, queue);
        while queue.len() > 0 && forward_oldest(binding, queue) {
            queue.remove_oldest();
        }
    }
}

/// Removes the repeats, and the frames that the product ignores. Neither may push out a command
/// that waits for a leader.
fn remove_needless_frames<'a>(binding: &mut impl CommandBinding<'a>, queue: CommandQueue<'_>) {
    let [mut command, mut later] = [EncodedCommand::EMPTY; 2];
    let mut later_input = None;
    // The kept frames move toward the newest one, away from the interrupt's part of the queue.
    let mut first_kept = queue.len();
    for position in (0..queue.len()).rev() {
        let frame = queue.get(position);
        let encoded = binding.encode(&frame, &mut command);
        if encoded == Err(NoCommand::Ignored) {
            continue;
        }
        let is_same = encoded.is_ok() && later_input == Some(frame.input) && command.as_bytes() == later.as_bytes();
        if !(is_same && is_repeat(binding, &frame, &command) == Some(true)) {
            first_kept -= 1;
        }
        queue.copy(position, first_kept);
        later_input = encoded.ok().map(|()| frame.input);
        later = command;
    }
    (0..first_kept).for_each(|_| queue.remove_oldest());
}

/// Returns whether the state already reflects the frame, if the product has a filter for that.
fn is_repeat<'a>(binding: &mut impl CommandBinding<'a>, frame: &QueuedFrame, command: &EncodedCommand) -> Option<bool> {
    binding.has_repeat_filter().then(|| has_state(binding) && binding.is_repeat(frame, command.as_bytes()))
}

/// Offers the oldest frame to the node. Returns whether it leaves the queue.
fn forward_oldest<'a>(binding: &mut impl CommandBinding<'a>, queue: CommandQueue<'_>) -> bool {
    let (frame, mut command) = (queue.get(0), EncodedCommand::EMPTY);
    let Some(input) = binding.command_input(frame.input) else { return true };
    let limit = binding.with_node(|node, _| node.command_limit()).unwrap_or(usize::MAX);
    match binding.encode(&frame, &mut command) {
        Ok(()) if command.size <= limit => {}
        Err(NoCommand::Ignored) => return true,
        Err(NoCommand::Refused) => {
            binding.state().drop_frame(&input);
            return true;
        }
        Ok(()) | Err(NoCommand::TooLarge) => {
            report_oversized_command(binding);
            return true;
        }
    }
    let is_repeat = is_repeat(binding, &frame, &command);
    let has_left = binding.with_node(|node, state| {
        let (term, applied) = (node.raft().leads(), node.raft().applied());
        let offer = Offer {
            input,
            age: state.now - frame.earliest,
            is_repeat,
            is_queue_crowded: queue.is_crowded(),
            applied,
            has_command: node.has_open_requests(),
        };
        let has_left = forward(state, &offer, || node.try_propose_in_term(term?, command.as_bytes()).ok());
        state.has_work |= has_left;
        has_left
    });
    has_left == Some(true)
}

/// The oldest frame, and what the node is doing when it is offered.
struct Offer {
    input: Input,
    /// The longest time for which it can have waited.
    age: Duration,
    is_repeat: Option<bool>,
    is_queue_crowded: bool,
    applied: LogIndex,
    /// Whether the product has a command in flight.
    has_command: bool,
}

/// Lets `propose` try to append the frame, if that is safe. Returns whether it leaves the queue.
fn forward(state: &mut ControllerState, offer: &Offer, propose: impl FnOnce() -> Option<EntryId>) -> bool {
    let ControllerState { gate, checks, now, .. } = state;
    let ahead = gate.newest.since(offer.applied);
    let is_one_at_a_time = offer.is_repeat.is_some() || *now < gate.flood_end;
    let awaits_state = ahead > 0 && is_one_at_a_time || ahead >= FRAMES_AHEAD && offer.has_command;
    let is_repeat = offer.is_repeat == Some(true);
    if gate.closed_cycles > 0 || is_repeat && !awaits_state {
        return true;
    }
    let expiry = Some(offer.input.timeout).filter(|&time| time != Duration::ZERO);
    let has_expired = offer.age > checks.frame_expiry(expiry);
    if !has_expired
        && !awaits_state
        && let Some(entry) = propose()
    {
        gate.newest = entry.index;
        return true;
    }
    if has_expired || offer.age > checks.settings.election_timeout {
        checks.note_late_frame();
    }
    if offer.is_queue_crowded {
        gate.flood_end = *now + FLOOD_HOLD;
    }
    let is_dropped = has_expired || offer.is_queue_crowded;
    if is_dropped && !is_repeat {
        state.drop_frame(&offer.input);
    }
    is_dropped
}

/// Decides which queued frames become commands.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::controller) struct FrameGate {
    /// The last log entry that this board did not append as the current leader.
    inherited: EntryId,
    /// The last term that this board has led since its start.
    own_term: Option<Term>,
    /// The last entry that may stem from a frame.
    newest: LogIndex,
    /// Until when frames are appended one at a time.
    flood_end: Instant,
    /// The frames that are heard from now on have arrived after this time.
    pub(in crate::controller) drained_at: Instant,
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
}
