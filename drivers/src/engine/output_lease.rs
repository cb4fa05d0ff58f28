//! The handle for the output lease, which interrupts can use.

use quoring_core::{Duration, Instant, Term};
use quoring_ring::Reader;

use crate::engine::{Common, Core};

/// A handle for the output lease: the right to drive the outputs. It prevents split brain: at most
/// one node has it at any instant. [The guide](crate::guide::node_outputs) shows an example.
///
/// The leader has the lease while a quorum has promised to elect no other leader, and after its
/// application has applied all commands of earlier leaders. The lease requires
/// [`Config::lease_drift`](crate::Config::lease_drift).
///
/// Any interrupt on any core may use the handle, even one that critical sections do not mask. A
/// program that was paused, for example by a debugger, sees that its lease has expired.
///
/// ```
/// # use quoring::{Duration, Instant, OutputLease};
/// # fn drive(output: u8) {}
/// # fn release() {}
/// fn on_timer(lease: &OutputLease<'_>, now: Instant, output: u8) {
///     if lease.holds(now) { drive(output) } else { release() }
/// }
/// ```
///
/// The output must be off at [`end`](Self::end), even if the program hangs. So whenever you drive
/// the output, write that time to the compare register of a timer that switches it off. An
/// interrupt is not enough, because on many chips none can run during a flash erase.
///
/// Two nodes can have the lease at once if a clock stalls or drifts too much, or after an incorrect
/// repair. [Known limits](crate::guide::limits) lists all cases.
#[derive(Clone, Copy, Debug)]
pub struct OutputLease<'a> {
    ring: Reader<'a>,
    horizon: Duration,
}

impl<'a> OutputLease<'a> {
    pub(crate) const fn new(common: &Common<'a>) -> Self {
        Self { ring: common.ring, horizon: common.lease_horizon }
    }

    /// Returns whether this node may drive the outputs at `now` on the node's clock. Costs a few
    /// instructions. It returns `false` if the end is more than two election timeouts away, because
    /// the clock must then have gone back.
    ///
    /// If the output changes later than that, because the program is interrupted or the hardware is
    /// slow, add the longest delay to `now`.
    #[must_use]
    pub fn holds(&self, now: Instant) -> bool {
        let end = self.ring.lease();
        now.0 < end && end - now.0 <= self.horizon.0
    }

    /// Returns the time on the node's clock at which the lease ends, unless it is extended; 0 if
    /// the node has no lease.
    #[must_use]
    pub fn end(&self) -> Instant {
        Instant(self.ring.lease())
    }

    /// Returns the fencing token, which increases with each new lease holder; `None` if this node
    /// has no lease. Send it with each command to an actuator that rejects tokens lower than the
    /// highest it has seen.
    #[must_use]
    pub fn token(&self, now: Instant) -> Option<Term> {
        // In this order: if the lease ends and another one starts in between, the token is too old
        // instead of too new.
        let term = Term(self.ring.last_led());
        (self.holds(now) && term > Term::ZERO).then_some(term)
    }
}

/// Passes the program's deadline to the core. Logs once if the lease is off, because no node would
/// ever become active.
#[inline]
pub(crate) fn set_fit_until(raft: &mut Core<'_>, now: Instant, deadline: Instant) {
    #[cfg(any(feature = "defmt", feature = "log"))]
    let was_logged = raft.lacks_lease();
    raft.set_fit_until(now, deadline);
    #[cfg(any(feature = "defmt", feature = "log"))]
    if raft.lacks_lease() && !was_logged {
        #[cfg(feature = "defmt")]
        defmt::warn!("no node will hold the output lease: set `Config::lease_drift` on all nodes");
        #[cfg(feature = "log")]
        log::warn!("no node will hold the output lease: set `Config::lease_drift` on all nodes");
    }
}
