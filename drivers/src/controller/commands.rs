//! The path of a command into the log. Each one is obeyed, or the product's stop command is.
//!
//! - The frame of a command input waits in the `ledger` of each board, and the leader appends it.
//! - `control` appends its `decisions` to the log of the leader. A successor decides again.
//! - The command of a `Handle` or of `submit_local` goes through the board's session.
//!
//! A board that finds a lost frame or misses a reply owes the `stop`.

mod admission;
mod decisions;
mod forward;
mod ledger;
mod queue;
mod stop;

use quoring_core::Duration;

pub(super) use self::decisions::Decisions;
pub use self::decisions::{SlotTurn, is_decision_over};
pub use self::forward::forward_commands;
pub use self::ledger::{CommandLedger, EncodedCommand, FrameDecoder, LedgerState, NoCommand};
pub use self::queue::{CommandQueue, PendingFrame, QueueCounters, QueuedFrame};
pub use self::stop::StopCause;
pub(super) use self::stop::{StopState, submit_stop};
use super::binding::Binding;
use super::cycle::report_health;
use super::health::Checks;

/// The expiry is at least this many commit times.
const SHORTEST_EXPIRY: u32 = 3;

impl Checks {
    /// Returns the time that a command may take with a working leader.
    pub fn commit_time(&self) -> Duration {
        self.settings.election_timeout.max(crate::Config::SHORTEST_COMMIT)
    }

    /// Returns the time within which a leader must accept an operator's command. It outlasts a
    /// failover.
    pub fn command_expiry(&self) -> Duration {
        (self.settings.longest_gap + self.commit_time()).max(self.commit_time().times(SHORTEST_EXPIRY))
    }
}

/// Stops the machine, and makes the board unhealthy until its next reset, because the product has a
/// command that can never be sent. It may be the one that switches an output off.
pub fn report_oversized_command<'a>(binding: &mut impl Binding<'a>) {
    let state = binding.state();
    if !core::mem::replace(&mut state.has_oversized_command, true) {
        state.owe_stop(StopCause::OversizedCommand);
    }
    report_health(binding);
}
