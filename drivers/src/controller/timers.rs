//! The local timers of a product: the deadlines of its state, on the board's clock.
//!
//! The product names each of them. `next_deadline` cannot serve: when it moves to a later time,
//! that may be a new deadline, which counts from now, or an old one, which must not.

use quoring_core::{Instant, Timestamp};
use quoring_ports::{Clock, Link, PolledStore};

use crate::plain::PlainNode;
use crate::state::{LocalTimer, TimeError};

/// Lets a timer follow a deadline that ends an output, and returns its local end. A timer starts
/// when its deadline changes, so every board must do this in every cycle.
pub fn follow_deadline(
    node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
    timer: &mut LocalTimer,
    deadline: Option<Timestamp>,
) -> Instant {
    if node.check_time() != Err(TimeError::SwitchedOff) {
        return node.update_local_timer(timer, deadline);
    }
    *timer = LocalTimer::expired(deadline);
    Instant(0)
}
