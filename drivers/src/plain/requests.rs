//! The requests of the program, from their submission until their results are fetched.

mod withdrawal;

use core::fmt;
use core::task::Poll;

use quoring_core::sessions::SessionTable;
use quoring_core::{Duration, Instant, LogIndex, Lost, MembersError, Refused, Response, TransferError};
use quoring_ring::Expected;

use super::operation::{Operation, Progress};
use super::sender::Sender;
use crate::engine::Core;
use crate::engine::clients::{Expiry, ProposeError, RequestKey};

/// The time before a refused request is made again.
const PAUSE: Duration = Duration::from_millis(10);

/// The highest number of a request. It fits into a signed integer, for the C library.
const MAX_NUMBER: u32 = i32::MAX.cast_unsigned();

/// The number of a request, from 1 to 2^31 - 1. Ask [`result`](super::PlainNode::result) for its
/// outcome.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[must_use = "a request keeps its place until you fetch its result or forget it"]
pub struct Request(pub u32);

/// The reason why a request has failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum RequestError {
    /// The request has no effect.
    Refused(Refused),
    /// The request may or may not have taken effect.
    Lost(Lost),
    /// Leadership was not transferred.
    Transfer(TransferError),
    /// The change of members was not completed. If it had begun, its new nodes may be learners, and
    /// the leader may still complete it: ask for the members that you want.
    Members(MembersError),
    /// There is no such request. Its result was fetched, or it was forgotten.
    NotFound,
    /// The request cannot be taken back, because it has left this node. Fetch its result.
    TooLate,
}

/// All requests of a node.
pub(super) struct Requests<'a> {
    slots: &'a mut [RequestSlot<'a>],
    senders: &'a mut [Sender],
    /// How many sessions this node has space for.
    session_limit: u32,
    /// The number of the newest request.
    newest: u32,
    /// The number of requests without a result.
    open: u8,
    /// Whether a command has got its result. The program may send its next one now.
    pub(super) has_response: bool,
    /// When the refused requests are made again, or a command expires.
    pub(super) retry_at: Option<Instant>,
    /// Gives a sender its turn. The first command with a deadline replaces the function.
    advance_sender: fn(&mut Requests<'_>, &mut Core<'_>, Instant, usize),
}

/// The memory of one request.
pub(super) struct RequestSlot<'a> {
    number: u32,
    is_forgotten: bool,
    /// Whether it waits for `retry_at`.
    is_paused: bool,
    len: u16,
    /// A command has the first `len` bytes.
    buffer: &'a mut [u8],
    stage: Stage,
}

enum Stage {
    Free,
    /// A command that waits for a sender.
    Queued,
    /// A command that a sender has taken.
    Sending,
    /// A command with a deadline.
    Expiring {
        expiry: Expiry,
        has_sender: bool,
    },
    Operation(Operation),
    Done(Result<Response, RequestError>),
}

impl<'a> RequestSlot<'a> {
    pub(super) const fn new(buffer: &'a mut [u8]) -> Self {
        Self { number: 0, is_forgotten: false, is_paused: false, len: 0, buffer, stage: Stage::Free }
    }

    fn has(&self, request: Request) -> bool {
        self.number == request.0 && !matches!(self.stage, Stage::Free) && !self.is_forgotten
    }
}

impl<'a> Requests<'a> {
    pub(super) const fn new(slots: &'a mut [RequestSlot<'a>], senders: &'a mut [Sender], session_limit: u32) -> Self {
        Self {
            slots,
            senders,
            session_limit,
            newest: 0,
            open: 0,
            has_response: false,
            retry_at: None,
            advance_sender: |requests, raft, now, number| requests.poll_sender(raft, now, number),
        }
    }

    // The program's side.

    pub(super) fn add_command(&mut self, command: &[u8]) -> Result<Request, Refused> {
        let slot = self.free_slot()?;
        let limit = slot.buffer.len();
        slot.buffer.get_mut(..command.len()).ok_or(Refused::TooLarge { limit })?.copy_from_slice(command);
        slot.len = command.len() as u16;
        slot.stage = Stage::Queued;
        self.open += 1;
        Ok(Request(self.newest))
    }

    pub(super) fn add_operation(&mut self, operation: Operation) -> Result<Request, Refused> {
        self.free_slot()?.stage = Stage::Operation(operation);
        self.open += 1;
        Ok(Request(self.newest))
    }

    /// Returns the result of a request and frees its slot, unless results are held back.
    pub(super) fn take_result(&mut self, request: Request, is_held: bool) -> Poll<Result<Response, RequestError>> {
        let slot = self.find(request)?;
        match slot.stage {
            Stage::Done(result) if !is_held => {
                slot.stage = Stage::Free;
                Poll::Ready(result)
            }
            _ => Poll::Pending,
        }
    }

    pub(super) fn forget(&mut self, request: Request) -> Result<(), RequestError> {
        let slot = self.find(request)?;
        slot.is_forgotten = true;
        if let Stage::Done(_) = slot.stage {
            slot.stage = Stage::Free;
        }
        Ok(())
    }

    /// Returns a free slot with the next number.
    fn free_slot(&mut self) -> Result<&mut RequestSlot<'a>, Refused> {
        // After 2^31 requests the numbers repeat, and a result may still wait under one of them.
        let mut number = self.newest;
        loop {
            number = if number < MAX_NUMBER { number + 1 } else { 1 };
            if self.find(Request(number)).is_err() {
                break;
            }
        }
        let free = self.slots.iter_mut().find(|slot| matches!(slot.stage, Stage::Free));
        let slot = free.ok_or(Refused::TooManyPending)?;
        self.newest = number;
        slot.number = number;
        slot.is_forgotten = false;
        slot.is_paused = false;
        Ok(slot)
    }

    fn find(&mut self, request: Request) -> Result<&mut RequestSlot<'a>, RequestError> {
        self.slots.iter_mut().find(|slot| slot.has(request)).ok_or(RequestError::NotFound)
    }

    // The node's side.

    /// Ends the pause of refused requests if it is over, and returns whether it is.
    pub(super) fn end_pause(&mut self, now: Instant) -> bool {
        let is_over = self.retry_at.take_if(|at| *at <= now).is_some();
        if is_over {
            self.slots.iter_mut().for_each(|slot| slot.is_paused = false);
        }
        is_over
    }

    /// Takes each request as far as it can go. Returns whether one has ended, for which others may
    /// have waited.
    pub(super) fn poll(&mut self, raft: &mut Core<'_>, now: Instant) -> bool {
        let open = self.open;
        if open == 0 {
            return false;
        }
        for sender in 0..self.senders.len() {
            (self.advance_sender)(self, raft, now, sender);
        }
        for slot in 0..self.slots.len() {
            self.poll_operation(raft, now, slot);
        }
        self.open < open
    }

    fn poll_sender(&mut self, raft: &mut Core<'_>, now: Instant, number: usize) {
        let Some(position) = self.command_for(number, |stage| matches!(stage, Stage::Queued)) else { return };
        let Some(sender) = self.senders.get_mut(number).expected() else { return };
        let Some(slot) = self.slots.get_mut(position).filter(|slot| !slot.is_paused) else { return };
        sender.slot = Some(position as u8);
        slot.stage = Stage::Sending;
        let Some(command) = slot.buffer.get(..slot.len.into()).expected() else { return };
        if let Err(error) = sender.poll(raft, now, self.session_limit, command) {
            self.handle_send_error(number, position, now, error);
        }
    }

    /// Returns the position of the command that a sender has taken, or else of the next one.
    fn command_for(&self, sender: usize, is_queued: fn(&Stage) -> bool) -> Option<usize> {
        let taken = self.senders.get(sender).and_then(|sender| sender.slot).map(usize::from);
        taken.or_else(|| self.oldest(is_queued))
    }

    fn handle_send_error(&mut self, sender: usize, position: usize, now: Instant, error: ProposeError) {
        let error = match error {
            ProposeError::Refused(refused) if !is_final(refused) => return self.pause(position, now),
            ProposeError::Refused(refused) => RequestError::Refused(refused),
            ProposeError::Lost(lost) => RequestError::Lost(lost),
        };
        if let Some(sender) = self.senders.get_mut(sender).expected() {
            sender.slot = None;
        }
        self.finish(position, Err(error));
    }

    fn poll_operation(&mut self, raft: &mut Core<'_>, now: Instant, position: usize) {
        // Changes of the leader and of the members are made one after the other.
        let is_in_line = |stage: &Stage| matches!(stage, Stage::Operation(operation) if operation.is_in_line());
        if self.slots.get(position).is_some_and(|slot| is_in_line(&slot.stage))
            && self.oldest(is_in_line) != Some(position)
        {
            return;
        }
        let Some(slot) = self.slots.get_mut(position).filter(|slot| !slot.is_paused) else { return };
        let Stage::Operation(operation) = &mut slot.stage else { return };
        match operation.poll(raft, now) {
            Progress::Pending => {}
            Progress::TryAgain => self.pause(position, now),
            Progress::Done(result) => self.finish(position, result.map(|()| &Response::EMPTY)),
        }
    }

    /// Gives the outcome of an applied request to the sender that waits for it.
    pub(super) fn handle_applied(&mut self, request: &RequestKey, outcome: Result<&Response, Lost>) {
        if let Some(sender) = self.senders.iter().position(|sender| sender.awaits(request)) {
            self.handle_outcome(sender, outcome);
        }
    }

    /// Looks for outcomes in the `sessions` of a snapshot up to `index`.
    pub(super) fn handle_restored(&mut self, index: LogIndex, sessions: &SessionTable<'_>) {
        for number in 0..self.senders.len() {
            if let Some(outcome) =
                self.senders.get_mut(number).and_then(|sender| sender.handle_restored(index, sessions))
            {
                self.handle_outcome(number, outcome.as_ref().map_err(|lost| *lost));
            }
        }
    }

    fn handle_outcome(&mut self, sender: usize, outcome: Result<&Response, Lost>) {
        if let Some(sender) = self.senders.get_mut(sender).expected()
            && sender.handle_outcome(outcome)
            && let Some(position) = sender.slot.take()
        {
            self.has_response = true;
            self.finish(position.into(), outcome.map_err(RequestError::Lost));
        }
    }

    /// Ends all requests, because the node has stopped.
    pub(super) fn fail_all(&mut self) {
        self.senders = &mut [];
        for position in 0..self.slots.len() {
            let may_take_effect = match self.slots.get(position).map(|slot| &slot.stage) {
                Some(Stage::Queued) => false,
                Some(Stage::Sending | Stage::Expiring { .. }) => true,
                Some(Stage::Operation(operation)) => operation.may_take_effect(),
                Some(Stage::Free | Stage::Done(_)) | None => continue,
            };
            let error =
                if may_take_effect { RequestError::Lost(Lost::Halted) } else { RequestError::Refused(Refused::Halted) };
            self.finish(position, Err(error));
        }
    }

    /// Returns the position of the oldest request at such a stage.
    fn oldest(&self, is_wanted: fn(&Stage) -> bool) -> Option<usize> {
        let wanted = self.slots.iter().enumerate().filter(|(_, slot)| is_wanted(&slot.stage));
        let oldest = wanted.max_by_key(|(_, slot)| self.newest.wrapping_sub(slot.number) & MAX_NUMBER);
        oldest.map(|(position, _)| position)
    }

    fn pause(&mut self, position: usize, now: Instant) {
        let Some(slot) = self.slots.get_mut(position).expected() else { return };
        slot.is_paused = true;
        self.poll_again_by(now + PAUSE);
    }

    fn poll_again_by(&mut self, time: Instant) {
        if self.retry_at.is_none_or(|planned| time < planned) {
            self.retry_at = Some(time);
        }
    }

    #[inline(never)]
    fn finish(&mut self, position: usize, result: Result<&Response, RequestError>) {
        let Some(slot) = self.slots.get_mut(position).expected() else { return };
        slot.stage = if slot.is_forgotten { Stage::Free } else { Stage::Done(result.copied()) };
        self.open -= 1;
    }
}

/// Returns whether waiting for a leader or for space would not help.
pub(super) const fn is_final(refused: Refused) -> bool {
    matches!(
        refused,
        Refused::TooLarge { .. }
            | Refused::Rejected(_)
            | Refused::Unsupported
            | Refused::NotMember
            | Refused::Halted
            | Refused::Expired
    )
}

impl fmt::Display for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refused) => refused.fmt(f),
            Self::Lost(lost) => lost.fmt(f),
            Self::Transfer(error) => error.fmt(f),
            Self::Members(error) => error.fmt(f),
            Self::NotFound => f.write_str("there is no such request: its result was fetched, or it was forgotten"),
            Self::TooLate => f.write_str("the request has left this node; fetch its result"),
        }
    }
}

impl core::error::Error for RequestError {}
