//! The margin that a product or its port subtracts from the end of the lease, as for a watchdog.
//!
//! The controller ends the lease soon after the inputs would time out, so that a successor need not
//! wait long. A margin longer than the rest of that lease would keep the output off. So the lease
//! is shortened only as far as the margin is known:
//!
//! | user of the lease's end | margin |
//! |---|---|
//! | a product that never reads it, or passes it back unchanged | none |
//! | a product that uses it in any other way | unknown: the lease keeps its full length |
//! | a port | what it reports; the whole lease if it reports nothing |
//!
//! Only the C dialect observes margins. If the program declares one, only the margin that a port
//! itself reports is added to it.
//!
//! A wrong guess cannot cause split brain. The margin only moves the health deadline, the core
//! never grants more than the quorum has promised, and a successor waits for the latest end that
//! was ever published.

use quoring_core::{Duration, Instant};

/// A check of the lease up to this far ahead needs no longer lease. It may also be a check for the
/// present time, by an interrupt.
const HARMLESS_LOOKAHEAD: Duration = Duration::from_millis(10);

/// A product counts as having a margin for at least this many election timeouts. An output is
/// renewed within one, so each of its outputs has read the lease again by then.
const HOLD_TIMEOUTS: u32 = 2;

/// How a product has read the lease since the last cycle.
#[derive(Clone, Copy, Debug, Default)]
pub struct LeaseReads {
    /// How often it has read the end.
    pub ends: u32,
    /// How far into the future it has checked that the lease lasts.
    pub lookahead: Duration,
}

/// The ends that a product has passed to the controller since the last cycle, for the pin or a
/// frame.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct WantedEnds {
    /// How many were the end of the lease.
    same: u32,
    has_earlier: bool,
}

impl WantedEnds {
    pub(super) fn note(&mut self, end: Instant, lease_end: Instant) {
        self.same = self.same.wrapping_add((end == lease_end && end != Instant(0)).into());
        self.has_earlier |= end < lease_end;
    }
}

/// How much earlier than the controller has requested the hardware ends the pin or a frame.
#[derive(Clone, Copy, Debug, Default)]
pub struct PortMargin {
    /// What the program has subtracted before it called the port.
    pub before: Duration,
    /// What the port subtracts.
    pub own: Duration,
}

/// The margins seen so far.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Margin {
    /// The largest margin of the port.
    pub(super) port: Duration,
    /// The earliest time at which the product can be found to have no margin; 0 if it has none.
    product_until: Instant,
    /// A margin that returns before this time was only hidden by the full lease, so it is final.
    probation_until: Instant,
}

impl Margin {
    /// Returns the margin to allow for; `None` if it is unknown.
    pub(super) fn known(&self) -> Option<Duration> {
        (self.product_until == Instant(0)).then_some(self.port)
    }

    /// Returns whether the margin has grown.
    pub(super) fn note_product(
        &mut self,
        now: Instant,
        reads: LeaseReads,
        wanted: WantedEnds,
        election_timeout: Duration,
    ) -> bool {
        let was_known = self.known().is_some();
        let has_read = reads.ends > 0;
        let may_subtract = reads.ends > wanted.same || has_read && wanted.has_earlier;
        if may_subtract || reads.lookahead > HARMLESS_LOOKAHEAD {
            let is_final = now < self.probation_until;
            let until = if is_final { Instant(u64::MAX) } else { now + election_timeout.times(HOLD_TIMEOUTS) };
            self.product_until = self.product_until.max(until);
        } else if has_read && !was_known && now >= self.product_until {
            // Time alone does not suffice, because a product may need the lease only now and then.
            self.product_until = Instant(0);
            self.probation_until = now + election_timeout;
        }
        was_known && self.known().is_none()
    }

    /// Returns whether the margin has grown.
    pub(super) fn note_port(&mut self, margin: Duration, election_timeout: Duration) -> bool {
        let before = self.port;
        // No lease is longer.
        self.port = margin.min(election_timeout).max(before);
        self.port > before
    }
}
