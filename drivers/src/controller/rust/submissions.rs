//! The commands of `control`, from their submission until it has seen their results.

use core::mem::{Discriminant, discriminant};
use core::task::Poll;

use quoring_core::{EntryId, Lost, Refused, RequestId, Response};
use quoring_ports::{Clock, Link, PolledStore};

use crate::parts::controller::{ControllerState, EncodedCommand, SlotTurn, is_decision_over};
use crate::plain::{PlainNode, Request};
use crate::typed::{Error, Replica, TypedState};

/// How many commands of the product can be in flight.
pub(super) const IN_FLIGHT: usize = 4;

/// How a command gets into the log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CommandRoute {
    /// As a decision of the leader.
    Decision,
    /// Through the session of any board.
    Session,
}

/// There is at most one command of each variant, so one that is submitted in each cycle cannot
/// crowd out a STOP.
pub(super) struct Submissions<C> {
    slots: [SubmissionSlot<C>; IN_FLIGHT],
    /// Whether a command has been too large.
    pub(super) has_oversized: bool,
}

struct SubmissionSlot<C> {
    /// That of its last command.
    variant: Option<Discriminant<C>>,
    stage: SubmissionStage,
    turn: SlotTurn,
}

#[derive(Clone, Copy)]
enum SubmissionStage {
    Free,
    Appended(EntryId),
    Forwarded(Request),
    /// The next cycle shows the result.
    Done(Result<Response, Error>),
    /// This cycle shows it.
    Ended(Result<Response, Error>),
}

/// Returns whether the error is that of a command which exceeds `BYTES` or `FRAME`.
pub(super) const fn is_oversized(error: Error) -> bool {
    matches!(error, Error::CommandTooLong { .. } | Error::Refused(Refused::TooLarge { .. }))
}

impl<C> Submissions<C> {
    pub(super) fn new() -> Self {
        let free = |_| SubmissionSlot { variant: None, stage: SubmissionStage::Free, turn: SlotTurn::default() };
        Self { slots: core::array::from_fn(free), has_oversized: false }
    }

    /// Submits a command if it is its turn. Returns whether it has, and the command is not too
    /// large.
    pub(super) fn submit<S: TypedState<Command = C>, const BYTES: usize>(
        &mut self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        state: &mut ControllerState,
        (command, route): (&C, CommandRoute),
    ) -> bool {
        let mut buffer = EncodedCommand::EMPTY;
        let encoded = Replica::<S, BYTES>::encode_for(node.raft(), command, &mut buffer.bytes).and_then(|bytes| {
            node.raft().check_command(bytes, RequestId::SIZE)?;
            Ok(bytes)
        });
        // A standby must not take over with a product that cannot send this command.
        self.has_oversized |= encoded.is_err_and(is_oversized);
        let is_allowed =
            if route == CommandRoute::Decision { state.may_decide(node.raft()) } else { state.may_request(node) };
        if !is_allowed {
            return false;
        }
        let (variant, place) = (Some(discriminant(command)), state.next_place());
        let Some(slot) = self.find_slot(variant, place, state) else { return false };
        let stage = match encoded {
            Ok(bytes) if route == CommandRoute::Session => state
                .forward(node, bytes, state.checks.command_expiry())
                .map(SubmissionStage::Forwarded)
                .map_err(Error::from),
            Ok(bytes) => match state.decide(node, bytes) {
                Some(result) => result.map(SubmissionStage::Appended).map_err(Error::from),
                None => return false,
            },
            Err(error) => Err(error),
        };
        state.grant_turn(&mut slot.turn, place);
        (slot.variant, slot.stage) = (variant, stage.unwrap_or_else(|error| SubmissionStage::Done(Err(error))));
        !stage.is_err_and(is_oversized)
    }

    /// Returns the slot of this variant, or else a free one. Without one, the command waits.
    fn find_slot(
        &mut self,
        variant: Option<Discriminant<C>>,
        place: u16,
        state: &mut ControllerState,
    ) -> Option<&mut SubmissionSlot<C>> {
        let is_own = |slot: &SubmissionSlot<C>| {
            slot.variant == variant && (!matches!(slot.stage, SubmissionStage::Free) || slot.turn.is_kept())
        };
        let has_own = self.slots.iter().any(is_own);
        let is_free = |slot: &SubmissionSlot<C>| match slot.stage {
            SubmissionStage::Free => is_own(slot) || !has_own,
            SubmissionStage::Ended(_) => is_own(slot),
            _ => false,
        };
        if let Some(row) = self.slots.iter().position(|slot| is_free(slot) && slot.turn.admits(place)) {
            return self.slots.get_mut(row);
        }
        state.note_waiting(self.slots.iter().any(is_free));
        self.slots.iter_mut().filter(|slot| is_own(slot) || !has_own).for_each(|slot| slot.turn.refuse(place));
        None
    }

    /// Returns the result of this variant, if it has arrived in this cycle.
    pub(super) fn result(&self, command: &C) -> Option<Result<Response, Error>> {
        self.slots.iter().find_map(|slot| match slot.stage {
            SubmissionStage::Ended(result) if slot.variant == Some(discriminant(command)) => Some(result),
            _ => None,
        })
    }

    /// Keeps the response to an applied entry, if that is a decision of this board.
    pub(super) fn note_applied(&mut self, entry: EntryId, response: &Response) {
        for slot in &mut self.slots {
            if matches!(slot.stage, SubmissionStage::Appended(own) if own == entry) {
                slot.stage = SubmissionStage::Done(Ok(*response));
            }
        }
    }

    /// Frees the slots whose results the last cycle has shown, and fetches the new results.
    pub(super) fn collect(
        &mut self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
        state: &mut ControllerState,
    ) {
        for slot in &mut self.slots {
            slot.turn.begin_cycle();
            slot.stage = match slot.stage {
                SubmissionStage::Appended(entry) if is_decision_over(node.raft(), entry) => {
                    SubmissionStage::Ended(Err(Error::Lost(Lost::LeadershipLost)))
                }
                SubmissionStage::Forwarded(request) => match state.forwarded_result(node, request) {
                    Poll::Ready(result) => SubmissionStage::Ended(result.map_err(Error::of_request)),
                    Poll::Pending => continue,
                },
                SubmissionStage::Done(result) => SubmissionStage::Ended(result),
                SubmissionStage::Ended(_) => SubmissionStage::Free,
                SubmissionStage::Free | SubmissionStage::Appended(_) => continue,
            };
        }
    }
}
