//! `quoring_command_input_t`. Only [`link`] names this code.

use quoring::parts::Raft;
use quoring::parts::controller::{
    Binding, CommandBinding, CommandLedger, EncodedCommand, FrameAddress, FrameDecoder, Input, NoCommand, QueuedFrame,
    ReceivedFrame, WarningKind, forward_commands,
};
use quoring::plain::PlainEntry;

use super::declarations::{self, flags};
use super::setup::{Refusal, command_limit, cycle_settings};
use super::{BindingPointer, CBinding, Tables};
use crate::code::{Code, require};
use crate::ffi::binding::RawQueue;
use crate::ffi::slots::CInput;
use crate::node::Node;

/// The functions through which a controller reaches its command inputs.
pub(super) struct QueueCode {
    pub(super) open: fn(&mut CBinding) -> Result<(), Refusal>,
    pub(super) hear: fn(&Tables, &ReceivedFrame<'_>),
    pub(super) note_entry: fn(&mut CBinding, &Raft<'_>, &PlainEntry<'_>),
    pub(super) forward: fn(&mut CBinding),
}

pub fn link(raw: BindingPointer) -> Result<(), Code> {
    raw.tables().map(|tables| tables.parts.queue.set(Some(&QueueCode { open, hear, note_entry, forward })))
}

pub fn add_fifo(raw: BindingPointer) -> Result<(), Code> {
    let tables = raw.tables()?;
    // Commands in two FIFOs would lose their order.
    let has_mask = |input: CInput| input.slot.matching.get().is_some_and(|matching| matching.id_mask.get() != 0);
    require(!fifo_inputs(tables).any(has_mask), Code::E_ARGUMENT)?;
    add_filters(tables, &|queue, frame, _| queue.add_exact_filter(frame.bus, frame.id, flags(frame)))
}

pub fn note_overrun(raw: BindingPointer) -> Result<(), Code> {
    raw.tables()?.command_queue().map(|queue| queue.note_overrun()).ok_or(Code::E_ARGUMENT)
}

fn fifo_inputs(tables: &Tables) -> impl Iterator<Item = CInput> {
    tables.command_inputs().filter(|input| !input.may_be_lost())
}

/// Passes each identifier with its mask to `add`. The pages of one identifier share a filter.
fn add_filters(tables: &Tables, add: &dyn Fn(&RawQueue, FrameAddress, u32) -> Code) -> Result<(), Code> {
    let Some(queue) = tables.queue.get() else { return Ok(()) };
    let filters = || fifo_inputs(tables).map(|input| declarations::input(&input).filter());
    for (position, filter @ (frame, mask)) in filters().enumerate() {
        if filters().position(|other| other == filter) == Some(position) {
            add(queue, frame, mask).check()?;
        }
    }
    queue.has_filters.set(1);
    Ok(())
}

/// Checks the size and the expiry of each command, and gives the frames the port's second FIFO.
fn open(binding: &mut CBinding) -> Result<(), Refusal> {
    let tables = binding.tables;
    let limit = command_limit(binding);
    if let Some(input) = tables.command_inputs().find(|input| command_size(input) > limit) {
        return Err(Refusal::CommandSize(declarations::address_of(input.frame)));
    }
    let gap = cycle_settings(binding).map_err(Refusal::Config)?.longest_gap;
    if let Some(input) = tables.command_inputs().find(|input| declarations::input(input).expires_within(gap)) {
        return Err(Refusal::Expiry(declarations::address_of(input.frame)));
    }
    if tables.queue.get().is_some_and(|queue| queue.has_filters.get() == 0) {
        let added =
            add_filters(tables, &|queue, frame, mask| queue.add_port_filter(frame.bus, frame.id, mask, flags(frame)));
        added.map_err(Refusal::CommandFifo)?;
    }
    Ok(())
}

fn command_size(input: &CInput) -> usize {
    usize::from(input.tag() != 0) + usize::from(input.frame.size.get())
}

fn hear(tables: &Tables, frame: &ReceivedFrame<'_>) {
    let Some(queue) = tables.command_queue() else { return };
    for (number, input) in tables.command_inputs().enumerate() {
        queue.hear(number, &declarations::receiver(&input), frame);
    }
}

fn note_entry(binding: &mut CBinding, raft: &Raft<'_>, entry: &PlainEntry<'_>) {
    with_ledger(binding, &mut |ledger| ledger.note_entry(raft, entry));
}

fn forward(binding: &mut CBinding) {
    let tables = binding.tables;
    let Some((queue, raw)) = tables.command_queue().zip(tables.queue.get()) else { return };
    forward_commands(binding, queue);
    if let (size @ 1.., Some(input)) =
        (raw.ignored_size.take(), tables.command_inputs().nth(raw.ignored_input.get().into()))
    {
        binding.state().checks.note_ignored(declarations::address_of(input.frame), WarningKind::NO_SIZE, size);
    }
}

/// The product's filter may call the controller, so `access` gets a copy of the ledger's state.
fn with_ledger(binding: &mut CBinding, access: &mut dyn FnMut(&mut CommandLedger<'_>)) {
    let Some(queue) = binding.tables.command_queue() else { return };
    let (mut state, now) = (binding.state().ledger, binding.state().now());
    access(&mut CommandLedger { state: &mut state, queue, decoder: &ByteDecoder(binding.tables), now });
    binding.state().ledger = state;
}

impl CommandBinding<'static> for CBinding {
    fn with_ledger<R>(&mut self, access: impl FnOnce(&mut Node, &mut CommandLedger<'_>) -> R) -> Option<R> {
        let handle = self.raw().node.get().ok()?;
        let (mut access, mut result) = (Some(access), None);
        with_ledger(self, &mut |ledger| {
            result = access.take().and_then(|access| handle.enter(|node| Ok(access(node, ledger))).ok());
        });
        result
    }
}

/// A command is the tag, unless that is 0, and the first `size` bytes of the frame.
struct ByteDecoder(&'static Tables);

impl ByteDecoder {
    fn write(&self, frame: &QueuedFrame, command: &mut EncodedCommand) -> Option<CInput> {
        let input = self.0.command_inputs().nth(frame.input)?;
        let bytes = Some(input.tag()).filter(|&tag| tag != 0).into_iter().chain(frame.data().iter().copied());
        command.bytes.iter_mut().zip(bytes).for_each(|(to, from)| *to = from);
        command.size = command_size(&input);
        Some(input)
    }
}

impl FrameDecoder for ByteDecoder {
    fn command_input(&self, number: usize) -> Option<Input> {
        self.0.command_inputs().nth(number).as_ref().map(declarations::input)
    }

    fn encode(&self, _: &Raft<'_>, frame: &QueuedFrame, command: &mut EncodedCommand) -> Result<(), NoCommand> {
        let input = self.write(frame, command).ok_or(NoCommand::Ignored)?;
        if let (0, size @ 1.., Some(queue)) = (input.frame.size.get(), frame.data().len() as u8, self.0.queue.get()) {
            queue.ignored_size.set(size);
            queue.ignored_input.set(frame.input as u16);
        }
        Ok(())
    }

    fn has_repeat_filter(&self) -> bool {
        self.0.queue.get().is_some_and(RawQueue::has_repeat_filter)
    }

    fn is_repeat(&self, frame: &QueuedFrame) -> bool {
        let Some(queue) = self.0.queue.get().filter(|queue| queue.has_repeat_filter()) else { return false };
        let mut command = EncodedCommand::EMPTY;
        self.write(frame, &mut command).is_some() && queue.is_repeat(command.as_bytes())
    }

    fn is_stop(&self, _: &Raft<'_>, command: &[u8]) -> bool {
        self.0.stop_command() == Some(command)
    }
}
