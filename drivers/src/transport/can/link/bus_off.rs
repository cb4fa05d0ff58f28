//! What the link does while its controller is bus-off.
//!
//! Sparks, or the error flags of another device, take a healthy controller off the bus for some
//! milliseconds. So the link first treats bus-off like a full controller, and its messages wait.
//!
//! ```text
//!  on the bus --(1) bus-off--> waits --(2) no frame has left for long--> has left the bus
//!     ^  ^                       |                                            |
//!     |  '---(3) recovers--------'                                            |
//!     '------(4) recovers, and greets all peers-------------------------------'
//! ```
//!
//! From (2) on, it drops all messages: a late heartbeat would only delay the next election.
//! The time for (2) runs across recoveries, because a controller on a shorted bus keeps recovering.

use quoring_core::{Duration, Instant};

use super::peer::CanPeer;
use super::status::count;
use super::{CanLink, HELLO_INTERVAL};
use crate::transport::can::BusState;
use crate::transport::can::codec::history::History;

/// For how many received frames a node remembers that its controller was error passive or worse.
const FRAMES_AFTER_ERRORS: u8 = 64;

impl CanLink<'_> {
    /// Follows the controller off the bus and back.
    pub(super) fn follow_bus(&mut self, now: Instant, bus: BusState) {
        let before = core::mem::replace(&mut self.status.bus, bus);
        if bus != BusState::Active {
            self.frames_after_errors = FRAMES_AFTER_ERRORS;
            // The first node that starts becomes error passive only because it is alone.
            if before == BusState::Active && self.has_peers(now) {
                count(&mut self.bus_errors);
            }
        }
        if bus == BusState::Off {
            if before != bus {
                count(&mut self.status.bus_offs);
                self.id_watch.interrupt();
                self.avoid_wrong_tags(now);
                let start = if now < self.bus_off_series.end { self.bus_off_series.start } else { now };
                self.bus_off_series = start..now + self.heartbeat;
            }
            if self.is_held_up_for_long(now) && !self.has_left_bus {
                self.leave_bus(now);
            }
        } else if core::mem::take(&mut self.has_left_bus) {
            self.greet_all(now);
        }
        if self.has_left_bus || bus == BusState::Failed {
            // Some drivers notice that the fault is over only when a frame gets through.
            self.ask_absent_peers(now, HELLO_INTERVAL);
        }
    }

    /// Keeps bus-offs from using up the limit of wrong tags, after which a minute of messages in
    /// full can overload the bus. The frames that this node now misses may leave its histories
    /// stale, and without a history it checks no tag. Most histories survive a bus-off, so the node
    /// keeps them while the limit is far.
    fn avoid_wrong_tags(&mut self, now: Instant) {
        if self.uses_tags() && self.tag_limit.is_half_used(now) {
            self.peers.iter_mut().for_each(|peer| peer.received = History::EMPTY);
        }
    }

    /// Notes that the controller takes no frame, and returns for how long it has taken none.
    #[inline(never)]
    pub(super) fn hold_up(&mut self, now: Instant) -> Duration {
        now - *self.held_up_since.get_or_insert(now)
    }

    #[inline(never)]
    fn is_held_up_for_long(&mut self, now: Instant) -> bool {
        self.hold_up(now).0 >= self.election_timeout.0 / 2
    }

    /// Notes that the controller has taken a frame. After a long wait, the program may have
    /// withdrawn the earlier ones. The next messages are then in full, because a resignation is
    /// sent only once.
    pub(super) fn resume(&mut self, now: Instant) {
        if self.is_held_up_for_long(now) {
            self.peers.iter_mut().for_each(CanPeer::forget_sent);
        }
        self.held_up_since = None;
    }

    /// Returns whether frames must wait for the end of bus-off. A port may drop them until then.
    pub(super) fn waits_for_recovery(&self) -> bool {
        self.status.bus == BusState::Off && !self.has_left_bus
    }

    /// Returns whether the controller has gone bus-off in each heartbeat interval for half an
    /// election timeout. It may still take frames, because the program withdraws the waiting ones.
    pub(super) fn keeps_going_off(&self, now: Instant) -> bool {
        now < self.bus_off_series.end && (now - self.bus_off_series.start).0 >= self.election_timeout.0 / 2
    }

    /// Returns whether the controller has lately been error passive or worse. It then misses frames
    /// at any pace, and longer pauses would only slow the healthy nodes.
    pub(super) const fn has_errors(&self) -> bool {
        self.frames_after_errors > 0
    }

    fn leave_bus(&mut self, now: Instant) {
        self.has_left_bus = true;
        self.drop_messages();
        self.hello.is_due = false;
        self.asked_at = now;
    }
}
