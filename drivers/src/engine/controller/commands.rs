//! The two command sources: the product, through a slot, and a tool's CAN frames.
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
//! A failed leader sends no entries, so its successor appends the frames that arrived during the
//! failover.

use core::task::Poll;

use quoring_core::{Duration, EntryId, LogIndex, Term};

use super::cycle::ControlCycle;
use super::identifiers::FrameAddress;
use super::warning::WarningKind;

/// A queued frame outlasts a failover.
const FRAME_TIMEOUTS: u32 = 3;
/// A shorter election timeout does not shorten the expiry of commands. They wait for erases, even
/// if the heartbeats do not.
const SHORTEST_EXPIRY: Duration = Duration::from_millis(200);
/// Below this, the oldest frames are dropped: the newest one may be a STOP, and an interrupt cannot
/// free space for it.
const LEAST_FREE_PERCENT: u8 = 25;

/// A slot for one request at a time. The default of `T` stands for none.
#[derive(Clone, Copy, Debug, Default)]
#[repr(transparent)]
pub struct CommandSlot<T>(T);

impl<T: Copy + Default + PartialEq> CommandSlot<T> {
    /// Makes a request, unless the last one is still pending. Returns whether it was made.
    pub fn start(&mut self, request: impl FnOnce() -> T) -> bool {
        let is_free = self.0 == T::default();
        if is_free {
            self.0 = request();
        }
        is_free
    }

    /// Returns the result of the request once, and frees the slot. `None` if the slot is free.
    pub fn poll<R>(&mut self, result: impl FnOnce(T) -> Poll<R>) -> Option<Poll<R>> {
        let polled = (self.0 != T::default()).then(|| result(self.0))?;
        if polled.is_ready() {
            self.0 = T::default();
        }
        Some(polled)
    }
}

impl ControlCycle {
    /// Returns the time within which a leader must accept the command of a slot.
    pub fn command_expiry(&self, wanted: Option<Duration>) -> Duration {
        wanted.unwrap_or(self.settings.election_timeout.max(SHORTEST_EXPIRY))
    }

    /// Reports that a frame has not become a command.
    pub fn drop_frame(&mut self, frame: FrameAddress) {
        self.note(frame.warning(WarningKind::DROPPED_COMMAND, 0));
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
    /// How much of the queue is free.
    pub free_percent: u8,
}

/// Decides which queued frames become commands. It consists of integers, and starts as zeros.
#[derive(Clone, Copy, Debug, Default)]
pub struct FrameGate {
    /// The last log entry that this board did not append as the current leader.
    index: LogIndex,
    term: Term,
    /// In how many more cycles the queue is dropped.
    closed_cycles: u8,
}

impl FrameGate {
    /// Records the last entry inherited from another leader. Call it once in each cycle, after the
    /// poll of the node.
    pub fn follow_log(&mut self, inherited: EntryId) {
        self.closed_cycles = self.closed_cycles.saturating_sub(1);
        if (self.index, self.term) != (inherited.index, inherited.term) {
            // A driver that polls two buses can deliver a frame one cycle after its entry.
            *self = Self { index: inherited.index, term: inherited.term, closed_cycles: 2 };
        }
    }

    /// Lets `propose` try to append the frame, if that is safe.
    ///
    /// Returns whether the frame leaves the queue.
    pub fn forward(&self, cycle: &mut ControlCycle, queued: &QueuedFrame, propose: impl FnOnce() -> bool) -> bool {
        if self.closed_cycles > 0 {
            return true;
        }
        let has_expired = queued.age > queued.expiry.unwrap_or(cycle.command_expiry(None).times(FRAME_TIMEOUTS));
        if !has_expired && propose() {
            return true;
        }
        let is_dropped = has_expired || queued.free_percent < LEAST_FREE_PERCENT;
        if is_dropped {
            cycle.drop_frame(queued.frame);
        }
        is_dropped
    }
}
