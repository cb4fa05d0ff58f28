//! The stop command, which a board owes when it cannot be sure that all commands were obeyed.
//!
//! The board does not drive while it owes the stop, and submits it until it sees it applied. It
//! goes through the board's session, so it follows the board's earlier commands, and never expires.

use core::ffi::CStr;
use core::fmt;
use core::task::{Poll, ready};

use quoring_core::{Duration, Gate, Refused, Response};
use quoring_ports::{Clock, Link, PolledStore};

use crate::controller::binding::Binding;
use crate::controller::cycle::ControllerState;
use crate::plain::{PlainNode, Request, RequestError};

/// Why a board has applied the [stop command](super::super::Settings::with_stop_command).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum StopCause {
    // The numbers are those of `quoring_controller.h` and of the reason frame.
    /// It has heard a command frame that did not take effect: there was no quorum, the leader has
    /// missed it, or too many frames have arrived.
    LostFrame = 1,
    /// Its CAN controller has lost a command frame, and it was the leader then or soon after.
    Overrun = 2,
    /// A command of a `Handle` or of `submit_local` has got no reply, and no other board has kept
    /// the machine running. Or it was still waiting for a leader when a STOP frame arrived.
    UnansweredCommand = 3,
    /// It has rescued the machine, so its state may lack a STOP.
    Rescue = 4,
    /// The product has had a command that is too large to be sent.
    OversizedCommand = 5,
}

impl StopCause {
    pub(in crate::controller) fn of(number: u8) -> Option<Self> {
        let all = [Self::LostFrame, Self::Overrun, Self::UnansweredCommand, Self::Rescue, Self::OversizedCommand];
        all.into_iter().find(|&cause| cause as u8 == number)
    }

    /// Returns the cause and its fix.
    #[doc(hidden)]
    pub const fn text(self) -> &'static CStr {
        match self {
            Self::LostFrame => {
                c"a command frame did not take effect in time: check the boards, their plugs and the panel's rate"
            }
            Self::Overrun => {
                c"command frames came faster than the board could take them: let the panel send less often"
            }
            Self::UnansweredCommand => c"a command of this board got no reply: check the other boards and their plugs",
            Self::Rescue => c"the machine was rescued, and its state may be old: check it before the next start",
            Self::OversizedCommand => c"a command was too large to be sent",
        }
    }
}

impl fmt::Display for StopCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text().to_str().unwrap_or_default())
    }
}

/// The stop of a board, and the commands that it has forwarded.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::controller) struct StopState {
    /// The cause of the last stop that the board has owed.
    pub(in crate::controller) cause: Option<StopCause>,
    /// Whether a stop is still to be submitted, and the one that was.
    is_due: bool,
    request: Option<Request>,
    /// Whether a forwarded command has got no reply, and it is open whether that needs a stop.
    pub(in crate::controller) has_doubt: bool,
    /// The forwarded commands in flight, and how many of them the next lease waits for. They end in
    /// order.
    forwarded: u8,
    early: u8,
}

impl StopState {
    pub(in crate::controller) const fn is_owed(&self) -> bool {
        self.is_due || self.request.is_some()
    }

    pub(in crate::controller) const fn has_forwarded(&self) -> bool {
        self.forwarded > 0
    }

    /// Returns whether no lease may begin yet.
    pub(in crate::controller) const fn holds_gate(&self) -> bool {
        self.is_owed() || self.has_doubt || self.early > 0
    }

    pub(in crate::controller) const fn mark_early(&mut self) {
        self.early = self.forwarded;
    }
}

impl ControllerState {
    /// Returns the cause of the last stop that the board has owed since its start.
    pub const fn last_stop(&self) -> Option<StopCause> {
        self.stop.cause
    }

    pub(in crate::controller) const fn owe_stop(&mut self, cause: StopCause) {
        if self.checks.settings.has_stop_command {
            (self.stop.cause, self.stop.is_due) = (Some(cause), true);
        }
    }

    /// Returns whether the node has a slot for a request of the product. The stop comes first.
    pub fn may_request(&self, node: &PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>) -> bool {
        !self.stop.is_due && node.has_free_request()
    }

    /// Lets the board's session take a command to the leader, `within` this time.
    ///
    /// # Errors
    /// The command has no effect.
    pub fn forward(
        &mut self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        command: &[u8],
        within: Duration,
    ) -> Result<Request, Refused> {
        let request = node.submit_within(command, within)?;
        self.stop.forwarded = self.stop.forwarded.saturating_add(1);
        self.has_work = true;
        Ok(request)
    }

    /// Returns the result of such a command, which then ends.
    ///
    /// # Errors
    /// See [`RequestError`].
    pub fn forwarded_result(
        &mut self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        request: Request,
    ) -> Poll<Result<Response, RequestError>> {
        let result = ready!(node.result(request));
        self.stop.forwarded = self.stop.forwarded.saturating_sub(1);
        self.stop.early = self.stop.early.saturating_sub(1);
        if matches!(result, Err(RequestError::Refused(Refused::Expired) | RequestError::Lost(_))) {
            self.note_unanswered();
        }
        Poll::Ready(result)
    }

    /// Notes that a command has got no reply in time. It may have been a STOP.
    pub(in crate::controller) const fn note_unanswered(&mut self) {
        self.stop.has_doubt = true;
    }
}

/// Submits the stop, if the board owes it.
pub(in crate::controller) fn submit_stop<'a>(binding: &mut impl Binding<'a>) {
    let may_submit = binding.with_node(|node, state| {
        // If the machine has run on without this board, the caller's error suffices.
        state.stop.has_doubt &= !state.gate.has_active_leader;
        let follows_closed_gate = node.raft().leader_report().is_some_and(|leader| leader.gate != Gate::Open);
        if state.stop.has_doubt && (follows_closed_gate || node.raft().is_current_leader(state.now())) {
            state.stop.has_doubt = false;
            state.owe_stop(StopCause::UnansweredCommand);
        }
        // A command that has waited for a leader is slower than a frame, and may undo a later STOP.
        if state.ledger.has_stop_frame && state.stop.early > 0 && !state.stop.is_owed() {
            state.owe_stop(StopCause::UnansweredCommand);
        }
        let Some(request) = state.stop.request else { return state.stop.is_due };
        if let Poll::Ready(result) = node.result(request) {
            state.stop.request = None;
            state.stop.is_due |= result.is_err();
        }
        false
    });
    if may_submit == Some(true)
        && let Some(request) = binding.submit_stop()
    {
        let state = binding.state();
        (state.stop.request, state.stop.is_due, state.has_work) = (Some(request), false, true);
    }
}
