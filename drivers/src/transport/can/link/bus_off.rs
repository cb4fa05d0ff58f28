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
//! From (2) on, it drops all messages: a late heartbeat would only delay the next election. The
//! time for (2) runs across recoveries, because on a shorted bus a controller recovers all the time.

use quoring_core::{Duration, Instant};

use super::status::count;
use super::{CanLink, HELLO_INTERVAL};
use crate::transport::can::BusState;

impl CanLink<'_> {
    /// Follows the controller off the bus and back.
    pub(super) fn follow_bus(&mut self, now: Instant, bus: BusState) {
        let before = core::mem::replace(&mut self.status.bus, bus);
        if bus != BusState::Active {
            self.has_errors_until = now + self.election_timeout;
            // The first node that starts becomes error passive only because it is alone.
            if before == BusState::Active && self.has_peers(now) {
                count(&mut self.bus_errors);
            }
        }
        if bus == BusState::Off {
            if before != bus {
                count(&mut self.status.bus_offs);
                self.id_watch.interrupt();
            }
            let since = *self.held_up_since.get_or_insert(now);
            if !self.has_left_bus && now >= since + Duration(self.election_timeout.0 / 2) {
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

    /// Returns whether frames must wait for the end of bus-off. A port may drop them until then.
    pub(super) fn waits_for_recovery(&self) -> bool {
        self.status.bus == BusState::Off && !self.has_left_bus
    }

    /// Returns whether the controller has lately been error passive or worse. It then misses frames
    /// at any pace, and longer pauses would only slow the healthy nodes.
    pub(super) fn has_errors(&self, now: Instant) -> bool {
        now < self.has_errors_until
    }

    fn leave_bus(&mut self, now: Instant) {
        self.has_left_bus = true;
        self.drop_messages();
        self.hello.is_due = false;
        self.asked_at = now;
    }
}
