//! `quoring_command_input_t`. Only [`link`] names this code.

use quoring::parts::controller::{
    Binding, CommandBinding, EncodedCommand, FrameAddress, Input, NoCommand, QueuedFrame, ReceivedFrame, WarningKind,
    forward_commands,
};

use super::declarations::{self, flags};
use super::setup::{Refusal, command_limit};
use super::{BindingPointer, CBinding, Tables};
use crate::code::{Code, require};
use crate::ffi::binding::RawQueue;
use crate::ffi::slots::CInput;

/// The functions through which a controller reaches its command inputs.
pub(super) struct QueueCode {
    pub(super) open: fn(&mut CBinding) -> Result<(), Refusal>,
    pub(super) hear: fn(&Tables, &ReceivedFrame<'_>),
    pub(super) forward: fn(&mut CBinding),
}

pub fn link(raw: BindingPointer) -> Result<(), Code> {
    raw.tables().map(|tables| tables.parts.queue.set(Some(&QueueCode { open, hear, forward })))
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

/// Checks the size of each command, and gives the frames the port's second FIFO.
fn open(binding: &mut CBinding) -> Result<(), Refusal> {
    let tables = binding.tables;
    let limit = command_limit(binding);
    if let Some(input) = tables.command_inputs().find(|input| command_size(input) > limit) {
        return Err(Refusal::CommandSize(declarations::address_of(input.frame)));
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

fn forward(binding: &mut CBinding) {
    let Some(queue) = binding.tables.command_queue() else { return };
    // A port without an interrupt has passed on its frames during the poll of the node.
    binding.state().note_drained(queue);
    forward_commands(binding, queue);
}

impl CommandBinding<'static> for CBinding {
    fn has_backlog(&mut self) -> bool {
        false
    }

    fn command_input(&mut self, number: usize) -> Option<Input> {
        self.tables.command_inputs().nth(number).as_ref().map(declarations::input)
    }

    /// A command is the tag, unless that is 0, and the first `size` bytes of the frame.
    fn encode(&mut self, frame: &QueuedFrame, command: &mut EncodedCommand) -> Result<(), NoCommand> {
        let input = self.tables.command_inputs().nth(frame.input).ok_or(NoCommand::Ignored)?;
        if let (0, size @ 1..) = (input.frame.size.get(), frame.data().len() as u8) {
            self.state().checks.note_ignored(declarations::address_of(input.frame), WarningKind::NO_SIZE, size);
        }
        let bytes = Some(input.tag()).filter(|&tag| tag != 0).into_iter().chain(frame.data().iter().copied());
        command.bytes.iter_mut().zip(bytes).for_each(|(to, from)| *to = from);
        command.size = command_size(&input);
        Ok(())
    }

    fn has_repeat_filter(&mut self) -> bool {
        self.tables.queue.get().is_some_and(RawQueue::has_repeat_filter)
    }

    fn is_repeat(&mut self, _: &QueuedFrame, command: &[u8]) -> bool {
        self.tables.queue.get().is_some_and(|queue| queue.is_repeat(command))
    }
}
