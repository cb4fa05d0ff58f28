//! A session of this node, which sends one command after the other.

use quoring_core::sessions::SessionTable;
use quoring_core::{Instant, LogIndex, Lost, Refused, Response};

use crate::engine::Core;
use crate::engine::clients::{Expiry, ProposeError, Read, RequestKey, SessionId, Submission};

/// A session that opens itself, also again after it has expired.
pub(super) struct Sender {
    /// The slot of the command that it is sending.
    pub(super) slot: Option<u8>,
    /// Whether the command may be applied unseen: in a snapshot, or during an inquiry.
    may_miss_entry: bool,
    session: Option<SessionId>,
    /// The number of the session's last command.
    sequence: u32,
    /// The request on its way: the command, or without a session the one that opens it.
    submission: Option<Submission>,
}

impl Sender {
    pub(super) const NEW: Self =
        Self { slot: None, may_miss_entry: false, session: None, sequence: 0, submission: None };

    /// Sends the command as far as is possible now. The cluster keeps at most `limit` sessions.
    ///
    /// # Errors
    /// The command is given up. The session stays, so it cannot take effect after the next one.
    pub(super) fn poll(
        &mut self,
        raft: &mut Core<'_>,
        now: Instant,
        limit: u32,
        command: &[u8],
    ) -> Result<(), ProposeError> {
        if self.submission.is_none() {
            self.begin_request(raft, limit);
        }
        let Some(submission) = &mut self.submission else { return Ok(()) };
        let command = if self.session.is_some() { command } else { &[] };
        let Err(error) = submission.poll(raft, now, command) else { return Ok(()) };
        self.submission = None;
        match error {
            // The command itself was not sent yet.
            ProposeError::Lost(_) if self.session.is_none() => Err(Refused::Busy.into()),
            error => Err(error),
        }
    }

    /// Does the same for a command with a deadline.
    pub(super) fn poll_expiring(
        &mut self,
        raft: &mut Core<'_>,
        now: Instant,
        limit: u32,
        command: &[u8],
        expiry: &mut Expiry,
    ) -> Result<(), ProposeError> {
        if self.submission.is_none() && expiry.is_new() {
            // The command gets its number, but an inquiry goes first.
            self.begin_request(raft, limit);
            self.drop_submission();
        }
        let Some(session) = self.session else {
            *expiry = Expiry::new(expiry.deadline);
            return self.poll(raft, now, limit, &[]);
        };
        let submission = self.submission.get_or_insert_with(|| expiry.next_submission(session.request(self.sequence)));
        let polled = expiry.poll(submission, raft, now, command);
        self.may_miss_entry = expiry.is_inquiring();
        if polled.is_err() {
            self.submission = None;
            *expiry = Expiry::new(expiry.deadline);
        }
        polled
    }

    /// Gives up a command that has not left this node.
    pub(super) fn drop_command(&mut self) {
        self.slot = None;
        self.drop_submission();
    }

    /// Returns whether a command without a deadline may be in a log or in a frame.
    pub(super) fn has_command_left(&self) -> bool {
        self.session.is_some() && self.submission.as_ref().is_some_and(Submission::has_left)
    }

    /// Forgets the request on its way, unless it opens the session: each opening may end a session
    /// of another node.
    fn drop_submission(&mut self) {
        self.submission.take_if(|_| self.session.is_some());
    }

    fn begin_request(&mut self, raft: &mut Core<'_>, limit: u32) {
        if self.sequence == u32::MAX {
            self.session = None;
        }
        let request = match self.session {
            Some(session) => session.request(self.sequence + 1),
            None if Read::RECOVERED.is_applied(raft) => Submission::opening(raft, limit),
            None => return,
        };
        self.sequence = request.sequence;
        self.submission = Some(Submission::new(request));
        self.may_miss_entry = false;
    }

    /// Returns whether this is the request on its way.
    pub(super) fn awaits(&self, request: &RequestKey) -> bool {
        self.submission.as_ref().is_some_and(|own| request.matches(&own.key()))
    }

    /// Handles a restored snapshot up to `index`. Returns the outcome of the request, if the
    /// snapshot tells it.
    pub(super) fn handle_restored(
        &mut self,
        index: LogIndex,
        sessions: &SessionTable<'_>,
    ) -> Option<Result<Response, Lost>> {
        let submission = self.submission.as_mut()?;
        self.may_miss_entry = true;
        submission.discard_attempt();
        sessions.outcome(index, &submission.key().request)
    }

    /// Takes the outcome of the request. Returns whether that is the outcome of the command.
    pub(super) fn handle_outcome(&mut self, outcome: Result<&Response, Lost>) -> bool {
        let Some(submission) = self.submission.take() else { return false };
        if self.session.is_none() {
            let client = submission.key().request.client;
            self.session = outcome.ok().map(|response| SessionId::of(client, response));
            return false;
        }
        if matches!(outcome, Err(Lost::SessionExpired)) {
            self.session = None;
            // A session expires if other nodes start often. The command can be sent in a new one,
            // because this node would have seen it applied, unless it may have missed the entry.
            return self.may_miss_entry;
        }
        // After an inquiry, the command is still to be sent.
        !matches!(outcome, Err(Lost::NotStored))
    }
}
