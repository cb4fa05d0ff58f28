//! Commands that expire.
//!
//! # Guarantee
//! The command takes effect only if two things happen between the call and the deadline: a majority
//! commits an entry, and then a leader puts the command into its log. [`Refused::Expired`] means
//! that it has not taken effect and never will. The deadline assumes clocks that keep running, at
//! rates within 12 % of each other. The result assumes nothing about clocks.
//!
//! The commit itself can have no deadline: a new leader that finds the entry cannot know whether
//! the old one has applied it.
//!
//! # Protocol
//! An expired command never enters a log, so appliers, replays and snapshots have nothing to
//! decide. The client uses two kinds of entries without an effect. A *probe* only shows that a
//! majority commits. The outcome of an *inquiry* is that of the command, or
//! [`NotStored`](Lost::NotStored) if it has not been applied.
//!
//! ```text
//!   New --> Probing --(1)--> Ready --(2)--> Sent --(3)--> Inquiring
//!                              ^------------(4)---------------'
//! ```
//!
//! 1. A probe is applied. A node that is cut off gets no further, even if it still leads. An
//!    earlier command may have had the same number, but none of its inquiries can follow the probe.
//! 2. The command is appended here, or forwarded with a time limit. There is only this one attempt.
//! 3. The attempt is lost, or the deadline has come.
//! 4. An inquiry is applied without the command. It went to the same leader after the attempt, or
//!    to a later one. So no log that has the inquiry can have that attempt behind it.
//!
//! At the deadline, the command expires in any state before `Sent`.

use quoring_core::{Inquiry, Instant, Lost, Refused, Response};

use super::ProposeError;
use super::error::lost;
use super::submission::{Submission, has_passed};
use crate::engine::Core;

/// The time by which a command must be in a log.
#[derive(Clone, Copy)]
pub(crate) struct Deadline {
    pub(crate) time: Instant,
    /// Only the constructor names this function, so only a program with deadlines links it.
    pub(super) advance: AdvanceExpiry,
}

type AdvanceExpiry =
    fn(&mut Expiry, &Deadline, &mut Submission, &mut Core<'_>, Instant, &[u8]) -> Result<(), ProposeError>;

/// The progress of a command with a deadline.
#[derive(Clone, Copy)]
pub(super) struct Expiry {
    phase: ExpiryPhase,
    /// The form of the last inquiry.
    inquiry: Inquiry,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ExpiryPhase {
    New,
    Probing,
    Ready,
    Sent,
    Inquiring,
}

impl Deadline {
    pub(crate) const fn new(time: Instant) -> Self {
        Self { time, advance: Expiry::advance }
    }
}

impl Expiry {
    pub(super) const NEW: Self = Self { phase: ExpiryPhase::New, inquiry: Inquiry::Odd };

    /// Advances the submission as far as possible, and may replace it by a probe or an inquiry.
    /// Also call it at the deadline.
    fn advance(
        &mut self,
        deadline: &Deadline,
        submission: &mut Submission,
        raft: &mut Core<'_>,
        now: Instant,
        command: &[u8],
    ) -> Result<(), ProposeError> {
        if now >= deadline.time && !self.has_left() {
            return Err(Refused::Expired.into());
        }
        if self.phase == ExpiryPhase::New {
            self.phase = ExpiryPhase::Probing;
            *submission = Submission::PROBE;
        }
        if self.phase == ExpiryPhase::Sent && (!submission.is_submitted(raft, command)? || now >= deadline.time) {
            self.phase = ExpiryPhase::Inquiring;
            self.inquiry = self.inquiry.next();
            *submission = Submission::new(self.inquiry.about(submission.key().request));
        }
        match self.phase {
            ExpiryPhase::New | ExpiryPhase::Sent => {}
            ExpiryPhase::Probing => submission.submit(raft, now, &[])?,
            ExpiryPhase::Ready => {
                submission.submit_within(raft, now, command, deadline.time - now)?;
                if submission.has_left() {
                    self.phase = ExpiryPhase::Sent;
                }
            }
            ExpiryPhase::Inquiring => submission.submit(raft, now, &[]).map_err(lost)?,
        }
        Ok(())
    }

    /// Handles the outcome of the request in flight. Returns whether it was a probe, or an inquiry
    /// without the command. The command is then to be submitted next.
    pub(super) fn handle_outcome(&mut self, outcome: Result<&Response, Lost>) -> bool {
        let is_unsent = match self.phase {
            ExpiryPhase::Probing => has_passed(outcome),
            _ => matches!(outcome, Err(Lost::NotStored)),
        };
        self.phase = ExpiryPhase::Ready;
        is_unsent
    }

    /// Returns whether the client no longer watches for the command's own entry.
    pub(super) fn is_inquiring(self) -> bool {
        self.phase == ExpiryPhase::Inquiring
    }

    /// Returns whether the command may be in a log or in a message.
    pub(super) const fn has_left(self) -> bool {
        matches!(self.phase, ExpiryPhase::Sent | ExpiryPhase::Inquiring)
    }
}
