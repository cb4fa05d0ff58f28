//! Which commands of the product a board submits, and how CAN frames of a tool become commands.

mod forward;
mod queue;

use quoring_core::Duration;

pub(super) use self::forward::FrameGate;
pub use self::forward::{EncodedCommand, NoCommand, forward_commands};
pub use self::queue::{CommandQueue, QueueCounters, QueuedFrame};
use super::binding::Binding;
use super::cycle::report_health;
use super::health::Checks;

/// A queued frame outlasts a failover.
const FRAME_TIMEOUTS: u32 = 3;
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
}

/// Makes the board unhealthy until its next reset, because the product has a command that can never
/// be sent. It may be the one that switches an output off, and the product need not repeat it.
pub fn report_oversized_command<'a>(binding: &mut impl Binding<'a>) {
    binding.state().has_oversized_command = true;
    report_health(binding);
}
