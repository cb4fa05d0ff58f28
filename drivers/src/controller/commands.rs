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
use super::inputs::MissingInputUse;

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

/// Makes the board unhealthy until its next reset, because the product has a command that can never
/// be sent. It may be the one that switches an output off, and the product need not repeat it.
pub fn report_oversized_command<'a>(binding: &mut impl Binding<'a>) {
    binding.state().has_oversized_command = true;
    report_health(binding);
}
