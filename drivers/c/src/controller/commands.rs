//! `quoring_command_t`. A slot is listed from its submission until `control` has seen how it ended.

use core::iter;
use core::task::Poll;

use quoring::parts::EntryId;
use quoring::parts::controller::{Binding, ControllerState, SlotTurn, is_decision_over, report_oversized_command};
use quoring::plain::Request;
use quoring::state::Response;

use super::declarations::micros;
use super::{BindingPointer, CBinding, Tables};
use crate::code::Code;
use crate::ffi::In;
use crate::ffi::slots::RawCommand;
use crate::node::Node;

/// `quoring_command_t`
pub type CommandSlot = RawCommand<CommandState>;

/// The part of a slot that only the library uses. It is valid as zeros.
#[derive(Clone, Copy)]
pub struct CommandState {
    stage: CommandStage,
    turn: SlotTurn,
}

#[derive(Clone, Copy)]
#[repr(u8)]
enum CommandStage {
    Free = 0,
    Appended(EntryId),
    Forwarded(Request),
    Reading(Request),
    /// The next cycle shows this result.
    Done(Code),
}

pub fn submit(raw: BindingPointer, slot: Option<&'static CommandSlot>, bytes: In<u8>, size: usize) -> bool {
    let decides = |node: &Node, state: &mut ControllerState| {
        state.may_decide(node.raft()) && !state.may_have_read_missing_input()
    };
    request(raw, slot, size, &decides, &|node, state| {
        Ok(state.decide(node, bytes.bytes(size)?).transpose()?.map(CommandStage::Appended))
    })
}

pub fn submit_local(raw: BindingPointer, slot: Option<&'static CommandSlot>, bytes: In<u8>, size: usize) -> bool {
    let within = micros(slot.map_or(0, |slot| slot.within_us.get()));
    request(raw, slot, size, &|node, state| state.may_request(node), &|node, state| {
        // A shorter time would let each failover stop the machine.
        let within = within.max(state.checks.command_expiry());
        Ok(Some(CommandStage::Forwarded(state.forward(node, bytes.bytes(size)?, within)?)))
    })
}

pub fn read(raw: BindingPointer, slot: Option<&'static CommandSlot>) -> bool {
    request(raw, slot, 0, &|node, state| state.may_request(node), &|node, state| {
        let request = node.read()?;
        state.note_request();
        Ok(Some(CommandStage::Reading(request)))
    })
}

/// Makes a request; `None` if it has to wait.
type MakeRequest<'m> = &'m dyn Fn(&mut Node, &mut ControllerState) -> Result<Option<CommandStage>, Code>;

/// Makes a request if it is its turn. Returns whether it has, and the command is not too large.
fn request(
    raw: BindingPointer,
    slot: Option<&'static CommandSlot>,
    size: usize,
    is_allowed: &dyn Fn(&Node, &mut ControllerState) -> bool,
    make: MakeRequest<'_>,
) -> bool {
    let (Ok(mut binding), Some(slot)) = (CBinding::new(raw), slot) else { return false };
    // A standby must not take over with a product that cannot send this command.
    let is_oversized = binding.with_node(|node, _| size > node.command_limit()) == Some(true);
    let mut own = slot.state.get();
    let made = binding.with_node(|node, state| {
        if !is_allowed(node, state) {
            return None;
        }
        let (place, is_free) = (state.next_place(), matches!(own.stage, CommandStage::Free));
        if !is_free || !own.turn.admits(place) {
            own.turn.refuse(place);
            state.note_waiting(is_free);
            return None;
        }
        let made = if is_oversized { Err(Code::E_TOO_LARGE) } else { make(node, state) };
        own.stage = made.unwrap_or_else(|error| Some(CommandStage::Done(error)))?;
        state.grant_turn(&mut own.turn, place);
        Some(())
    });
    slot.state.set(own);
    let has_made = made.flatten().is_some();
    // The product may have cleared `has_ended`, so only the list tells whether the slot is in it.
    if has_made && !slots(binding.tables).any(|listed| listed.is(slot)) {
        slot.next.set(binding.tables.commands.replace(Some(slot)));
    }
    if is_oversized {
        report_oversized_command(&mut binding);
        binding.publish();
    }
    has_made && !is_oversized
}

fn slots(tables: &Tables) -> impl Iterator<Item = &'static CommandSlot> {
    iter::successors(tables.commands.get(), |listed| listed.next.get())
}

/// Keeps the response to an applied entry, if that is a decision of this board.
pub(super) fn note_applied(tables: &Tables, entry: EntryId, response: &Response) {
    for slot in slots(tables) {
        let own = slot.state.get();
        if matches!(own.stage, CommandStage::Appended(appended) if appended == entry) {
            slot.set_response(response);
            slot.state.set(CommandState { stage: CommandStage::Done(Code::OK), ..own });
        }
    }
}

/// Unlists the slots whose results `control` has seen, and fetches the new results.
pub(super) fn collect_results(binding: &mut CBinding) {
    let mut link = &binding.tables.commands;
    while let Some(slot) = link.get() {
        let mut own = slot.state.get();
        own.turn.begin_cycle();
        let is_unused = matches!(own.stage, CommandStage::Free) && !own.turn.is_kept();
        let result = binding.with_node(|node, state| fetch_result(slot, own.stage, node, state)).flatten();
        slot.has_ended.set(result.is_some().into());
        if let Some(result) = result {
            slot.result.set(result);
            own.stage = CommandStage::Free;
            if result != Code::OK {
                slot.set_response(&[]);
            }
        }
        slot.state.set(own);
        if is_unused { link.set(slot.next.get()) } else { link = &slot.next }
    }
}

fn fetch_result(slot: &CommandSlot, stage: CommandStage, node: &mut Node, state: &mut ControllerState) -> Option<Code> {
    let result = match stage {
        CommandStage::Free => return None,
        CommandStage::Done(result) => return Some(result),
        CommandStage::Appended(entry) => return is_decision_over(node.raft(), entry).then_some(Code::E_UNKNOWN),
        CommandStage::Forwarded(request) => state.forwarded_result(node, request),
        CommandStage::Reading(request) => node.result(request),
    };
    let Poll::Ready(result) = result else { return None };
    Some(result.map(|response| slot.set_response(&response)).map_err(Code::from).into())
}
