//! The node, the board and the product of a C program, as a cycle uses them.

use core::sync::atomic::Ordering::Relaxed;

use quoring::parts::controller::{
    Binding, ControllerState, ErrorCode, InputSlot, OutgoingFrame, OutputSlot, Pin, PinState,
};
use quoring::parts::{EntryId, Late, Raft};
use quoring::plain::{PlainEntry, Request, StateMachine};
use quoring::state::Response;
use quoring::status::Cause;
use quoring::transport::redundant::{LinkStatus, Side};
use quoring::{Instant, OutputLease};

use super::{CBinding, Tables, commands, declarations};
use crate::application::{Application, ApplyHook};
use crate::code::Code;
use crate::devices::{BoardClock, Store};
use crate::ffi::{FD, RawCanFrame};
use crate::functions;
use crate::handle::NodeHandle;
use crate::link::AnyLink;
use crate::node::Node;

impl Binding<'static> for CBinding {
    type Store = Store;
    type Link = dyn AnyLink;
    type Clock = BoardClock;

    #[inline(never)] // It has dozens of callers.
    fn state(&mut self) -> &mut ControllerState {
        match &mut self.raw().memory.state {
            Late::Filled(state) => state,
            empty => empty.fill(ControllerState::default()),
        }
    }

    fn start_node(&mut self) -> Result<(), ErrorCode> {
        let board = self.board().ok_or(ErrorCode::CALLBACK)?;
        let (start, config, mut node) = (self.raw().start, self.raw().config, NodeHandle::NONE);
        let result = start.run(&mut node, board, config);
        self.raw().node = node;
        if let Ok(node) = node.get() {
            self.tables.parts.binding.set(self.pointer);
            node.app.controller.set(Some(self.tables));
        }
        Ok(result.check()?)
    }

    fn poll_node(&mut self) -> Result<Instant, ErrorCode> {
        let node = self.raw().node;
        let next = functions::poll(node);
        node.get()?.inspect(|node| node.halted().map_or(Ok(()), |halt| Err(halt.into())))?;
        Ok(Instant(next))
    }

    fn with_node<R>(&mut self, access: impl FnOnce(&mut Node, &mut ControllerState) -> R) -> Option<R> {
        let handle = self.raw().node.get().ok()?;
        handle.enter(|node| Ok(access(node, self.state()))).ok()
    }

    fn lease(&mut self) -> Option<OutputLease<'static>> {
        self.raw().node.get().ok().map(|node| node.lease)
    }

    fn now(&mut self) -> Instant {
        let clock = self.raw().memory.clock;
        Instant(clock.now())
    }

    fn has_bus_fault(&mut self, bus: u8) -> bool {
        bus_status(self, bus).is_some_and(|status| status.fault != Cause::NONE)
    }

    fn misses_peer(&mut self, bus: u8) -> bool {
        bus_status(self, bus).is_some_and(|status| !status.missing.is_empty())
    }

    fn send_until(&mut self, frame: &OutgoingFrame<'_>, end: Instant) -> ErrorCode {
        let mut raw = RawCanFrame { id: frame.address.id, size: frame.data.len() as u8, data: [0; _] };
        raw.data.iter_mut().zip(frame.data).for_each(|(to, from)| *to = *from);
        let flags = declarations::flags(frame.address) + FD * u8::from(frame.is_fd);
        self.board().map_or(Code::E_CALLBACK, |board| board.send_until(frame.address.bus, &raw, flags, end.0)).into()
    }

    fn withdrawals(&mut self, bus: u8) -> Option<u32> {
        self.raw().withdrawals.get(usize::from(bus))?.map(|counter| counter.load(Relaxed))
    }

    fn drive_until(&mut self, pin: u8, end: Instant) {
        let drive = match pin.checked_sub(1) {
            Some(added) => self.tables.pins().nth(added.into()).map(|pin| pin.drive_until.get()),
            None => self.board().map(|board| board.drive_until),
        };
        if let Some(drive) = drive {
            drive.run(end.0);
        }
    }

    fn feed_watchdog(&mut self) {
        self.board().and_then(|board| board.feed_watchdog.run());
    }

    /// The port calls the listener: in its interrupt, or else in each poll of the node.
    fn receive(&mut self) {
        let state = self.state();
        state.ledger.note_drained(state.now());
    }

    fn for_each_input(&mut self, visit: &mut dyn FnMut(&mut ControllerState, &mut InputSlot<'_>)) {
        let tables = self.tables;
        for input in tables.inputs().chain(tables.command_inputs()) {
            input.update(|state, data| {
                visit(self.state(), &mut InputSlot { receiver: declarations::receiver(&input), state, data });
                let Some(results) = input.results else { return };
                results.age_us.set(state.age().map_or(u64::MAX, |age| age.0));
                results.count.set(state.count());
                results.is_missing.set(state.is_missing().into());
                if let Some(matching) = input.slot.matching.get() {
                    matching.received_id.set(state.id());
                }
            });
        }
    }

    fn for_each_output(&mut self, visit: &mut dyn FnMut(&mut Self, &mut OutputSlot<'_>)) {
        for raw in self.tables.outputs() {
            raw.update(|state, data| visit(self, &mut OutputSlot { output: declarations::output(&raw), state, data }));
        }
    }

    fn for_each_pin(&mut self, visit: &mut dyn FnMut(&mut Self, &Pin, &mut PinState)) {
        // The port's callback may ask whether its pin is on, so `visit` gets a copy.
        let mut state = self.raw().memory.pin;
        visit(self, &Pin::new(0), &mut state);
        self.raw().memory.pin = state;
        for (number, pin) in (1..u8::MAX).zip(self.tables.pins()) {
            let mut state = pin.own.state.get();
            visit(self, &declarations::pin(number, pin.release_us.get(), pin.min_off_us.get()), &mut state);
            pin.own.state.set(state);
        }
    }

    fn control(&mut self, now: Instant) {
        commands::collect_results(self);
        if let Some(code) = self.tables.parts.timers.get() {
            (code.update)(self);
        }
        self.publish();
        let control = self.raw().control;
        control.run(now.0);
        // The product writes to a structure, which leaves no trace. So each output counts as set.
        for raw in self.tables.outputs() {
            raw.update(|state, data| OutputSlot { output: declarations::output(&raw), state, data }.set(raw.data()));
        }
    }

    fn submit_stop(&mut self) -> Option<Request> {
        let command = self.tables.stop_command()?;
        self.with_node(|node, _| node.submit(command).ok())?
    }

    fn find_machine(&mut self) {
        if let Some(code) = self.tables.parts.maintenance.get() {
            (code.find_machine)(self);
        }
    }

    fn serve(&mut self) {
        if let Some(code) = self.tables.parts.maintenance.get() {
            (code.serve)(self);
        }
    }

    fn forward_commands(&mut self) {
        if let Some(code) = self.tables.parts.queue.get() {
            (code.forward)(self);
        }
    }
}

/// Returns the status of this bus, if there are two.
fn bus_status(binding: &mut CBinding, bus: u8) -> Option<LinkStatus> {
    let side = if bus == 0 { Side::First } else { Side::Second };
    binding.with_node(|node, _| node.link().two_links().map(|links| links.status(side)))?
}

impl ApplyHook for Tables {
    /// Shows the entry to the ledger, and its response to the command slots.
    fn apply(&self, mut app: &Application, entry: PlainEntry<'_>, raft: &Raft<'_>) -> Response {
        if let Some(code) = self.parts.queue.get()
            && let Ok(mut binding) = CBinding::new(self.parts.binding.get())
        {
            (code.note_entry)(&mut binding, raft, &entry);
        }
        let response = app.apply(&entry);
        commands::note_applied(self, EntryId { term: entry.term(), index: entry.context().index() }, &response);
        response
    }
}

impl From<Code> for ErrorCode {
    fn from(Code(code): Code) -> Self {
        Self(code)
    }
}
