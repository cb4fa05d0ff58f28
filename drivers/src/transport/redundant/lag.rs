//! Whether one link delivers the messages of a peer much later than the other.
//!
//! Late messages would keep a dead leader alive, and make a restarted node look like two. So the
//! node *marks* the position of a message on one link, and waits until the other link reaches it:
//!
//! ```text
//!  first link    7  [8]  9   10  11  12        [8] is the mark
//!  second link   2   3   4   5   6   7   8
//!                    |<- limit ->|^^^^^^^^     these are late
//! ```
//!
//! Lag is measured only on delivered messages, so a link that loses messages or is cut never counts
//! as late. A late link stays so until it reaches a mark in time. If the other link falls silent,
//! it cannot. It then stays late for twice its lag and an election timeout, to outlast the messages
//! in it.

use core::cmp::Ordering;

use quoring_core::{Duration, Instant};

use super::Side;
use super::position::{Position, Scale};

/// The part of an election timeout by which a link may lag. A later one cannot renew a lease.
const LIMIT: u64 = 2;

/// After how many election timeouts a mark is given up. The other link may be cut.
const LONGEST_WAIT: u32 = 16;

/// The lag of the links, for the messages of one peer.
#[derive(Clone, Copy)]
pub(super) struct Lag {
    /// The position that one link has delivered, and the other one has not reached.
    mark: Option<Position>,
    /// The link that has delivered it.
    ahead: Side,
    marked_at: Instant,
    /// The link that was late last.
    late: Side,
    late_until: Instant,
    /// Whether its late message was sealed.
    pub(super) is_sealed: bool,
}

impl Lag {
    /// Nothing is known.
    pub(super) const NONE: Self = Self {
        mark: None,
        ahead: Side::First,
        marked_at: Instant(0),
        late: Side::First,
        late_until: Instant(0),
        is_sealed: false,
    };

    pub(super) fn is_late(&self, side: Side, now: Instant) -> bool {
        side == self.late && now.0 < self.late_until.0
    }

    /// Notes the position of a message that has arrived on `side`.
    pub(super) fn add(&mut self, now: Instant, side: Side, position: Position, scale: Scale, timeout: Duration) {
        let age = now - self.marked_at;
        let mark = self.mark.filter(|_| age < timeout.times(LONGEST_WAIT));
        let order = mark.and_then(|mark| position.compare(mark));
        // A position that is not exact can be late, but cannot be a mark.
        if !position.is_exact() && (side == self.ahead || order != Some(Ordering::Less)) {
            return;
        }
        if side == self.ahead && mark.is_some() && order != Some(Ordering::Less) {
            return;
        }
        if side == self.ahead || order.is_none_or(Ordering::is_gt) {
            (self.mark, self.ahead, self.marked_at) = (Some(position), side, now);
            return;
        }
        let has_reached = order == Some(Ordering::Equal);
        if has_reached {
            self.mark = None;
        }
        if age.0 <= timeout.0 / LIMIT {
            if has_reached {
                self.late_until = Instant(0);
            }
        } else if !has_reached || scale == Scale::Rounds {
            let earlier = if side == self.late { self.late_until } else { now };
            self.late_until = earlier.max(now + age + age + timeout);
            (self.late, self.is_sealed) = (side, position.is_sealed);
        }
    }
}
