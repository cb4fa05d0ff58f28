//! Requests that end before they take effect: they expire, or the program takes them back. Only a
//! program that uses them links this code.

use quoring_core::{Instant, Refused};
use quoring_ring::Expected;

use super::{Request, RequestError, Requests, Stage};
use crate::engine::Core;
use crate::engine::clients::Expiry;
use crate::plain::sender::Sender;

impl Requests<'_> {
    /// Gives a deadline to the command that was just added.
    pub(in crate::plain) fn set_deadline(&mut self, request: Request, deadline: Instant) {
        self.advance_sender = |requests, raft, now, number| requests.poll_sender_with_deadlines(raft, now, number);
        if let Some(slot) = self.find(request).ok().expected() {
            slot.stage = Stage::Expiring { expiry: Expiry::new(deadline), has_sender: false };
        }
    }

    pub(in crate::plain) fn cancel(&mut self, request: Request) -> Result<(), RequestError> {
        let position = self.slots.iter().position(|slot| slot.has(request)).ok_or(RequestError::NotFound)?;
        let has_left = self.sender_of(position).is_some_and(|sender| sender.has_command_left());
        let may_take_effect = match &self.find(request)?.stage {
            Stage::Done(Err(RequestError::Refused(_))) => return self.forget(request),
            Stage::Free | Stage::Done(_) => true,
            Stage::Queued | Stage::Sending => has_left,
            Stage::Expiring { expiry, .. } => expiry.has_left(),
            Stage::Operation(operation) => operation.may_take_effect(),
        };
        if may_take_effect {
            return Err(RequestError::TooLate);
        }
        self.withdraw(position, Refused::Canceled);
        self.forget(request)
    }

    fn poll_sender_with_deadlines(&mut self, raft: &mut Core<'_>, now: Instant, number: usize) {
        self.poll_oldest_command(raft, now, number);
        // A command also expires while it waits behind others.
        for position in 0..self.slots.len() {
            let Some(&Stage::Expiring { expiry, .. }) = self.slots.get(position).map(|slot| &slot.stage) else {
                continue;
            };
            if expiry.has_expired(now) {
                self.withdraw(position, Refused::Expired);
            } else if now < expiry.deadline {
                self.poll_again_by(expiry.deadline);
            }
        }
    }

    fn poll_oldest_command(&mut self, raft: &mut Core<'_>, now: Instant, number: usize) {
        let is_queued = |stage: &Stage| matches!(stage, Stage::Queued | Stage::Expiring { has_sender: false, .. });
        let Some(position) = self.command_for(number, is_queued) else { return };
        let Some(sender) = self.senders.get_mut(number).expected() else { return };
        let Some(slot) = self.slots.get_mut(position).filter(|slot| !slot.is_paused) else { return };
        let Stage::Expiring { expiry, has_sender } = &mut slot.stage else {
            return self.poll_sender(raft, now, number);
        };
        sender.slot = Some(position as u8);
        *has_sender = true;
        let Some(command) = slot.buffer.get(..slot.len.into()).expected() else { return };
        if let Err(error) = sender.poll_expiring(raft, now, self.session_limit, command, expiry) {
            self.handle_send_error(number, position, now, error);
        }
    }

    /// Ends a request that has not left this node.
    fn withdraw(&mut self, position: usize, reason: Refused) {
        if let Some(sender) = self.sender_of(position) {
            sender.drop_command();
        }
        self.finish(position, Err(RequestError::Refused(reason)));
    }

    fn sender_of(&mut self, position: usize) -> Option<&mut Sender> {
        self.senders.iter_mut().find(|sender| sender.slot == Some(position as u8))
    }
}
