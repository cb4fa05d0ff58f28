//! Clients of polled nodes, which have neither proposals, streams nor sessions to resume.
//!
//! A client that meets a polled node submits its commands there, and returns to its usual mode when
//! it meets an asynchronous one. The application recognizes the commands that it has applied.

use super::{Client, ClientKind, ClientSession, Verdict};
use crate::sim::node::{RequestBody, Response, SubmitMode};
use crate::sim::world::Micros;

impl Client {
    /// Switches to the mode that this node supports, and resends all open commands.
    pub(super) fn change_front_end(&mut self, node: usize) -> Verdict {
        self.close_stream();
        self.repeat_sent(Micros::MAX);
        self.session = ClientSession::default();
        self.kind = if self.kind == ClientKind::Submitter { self.usual_kind } else { ClientKind::Submitter };
        self.node = node;
        Verdict::Again(0)
    }

    /// Whether the command at this position may be sent. A polled node takes a round trip for each
    /// command, so a flood of out-of-order commands would use up its time.
    pub(super) fn may_submit(&self, position: usize) -> bool {
        position == 0 || position == 1 && self.window[position].attempts == 0
    }

    pub(super) fn submit(&mut self, position: usize) {
        if let Some(command) = self.draw_invalid_command() {
            self.send_unawaited(self.node, self.submission(&command));
        }
        let cancel_after = self.draw_cancel().or(self.timeout_at(self.node));
        self.send(position, self.node, self.submission(&self.window[position].command), cancel_after);
    }

    fn submission(&self, command: &[u8]) -> RequestBody {
        RequestBody::Apply(SubmitMode::Submission, self.with_ticket(command))
    }

    pub(super) fn receive_submission(&mut self, position: usize, response: &Response) -> Verdict {
        let verdict = self.receive_proposal(position, response);
        if matches!(verdict, Verdict::Again(_)) || self.prng.chance(self.world.rates.reopen) {
            self.node = self.any_node();
        }
        verdict
    }
}
