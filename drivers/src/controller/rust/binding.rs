//! Connects the cycle with the board and the product.

use core::cell::Cell;
use core::mem::take;
use core::task::{Context, Waker};

use quoring_core::{Cause, EntryId, Instant};
use quoring_ports::Clock;

use super::commands::TypedDecoder;
use super::link::BoardLink;
use super::node::{BoardLog, BoardNode};
use super::{Board, Controller, Cycle, Reason};
use crate::parts::controller::{
    Binding, CommandBinding, CommandLedger, ControllerState, EVENT_WARNING, ErrorCode, InputSlot, OutgoingFrame,
    OutputSlot, Pin, PinState, forward_commands, report_failure, report_oversized_command,
};
use crate::plain::{PlainNode, Request, StateMachine};
use crate::transport::can::{CanPort, NotSent};
use crate::typed::TypedState;
use crate::{OutputLease, UpdateError};

/// A controller during one cycle, with the product's function `F`.
pub(super) struct RustBinding<'c, C, F> {
    pub(super) controller: &'c mut C,
    /// `None` after its call.
    pub(super) control: Option<F>,
}

impl<'a, S: TypedState, B: Board, F, const BYTES: usize, const FRAME: usize, const PAGES: usize> Binding<'a>
    for RustBinding<'_, Controller<'a, S, B, BYTES, FRAME, PAGES>, F>
where
    F: FnOnce(&mut Cycle<'_, S>),
{
    type Store = BoardLog<'a, B>;
    type Link = BoardLink<'a, B>;
    type Clock = B::Clock;

    fn state(&mut self) -> &mut ControllerState {
        &mut self.controller.shared
    }

    fn start_node(&mut self) -> Result<(), ErrorCode> {
        let controller = &mut *self.controller;
        let started = controller.launcher.start(&mut controller.node);
        started.map_err(|error| controller.error.insert(error).code())
    }

    fn poll_node(&mut self) -> Result<Instant, ErrorCode> {
        let controller = &mut *self.controller;
        let node = controller.node.as_mut().ok_or(ErrorCode::HALTED)?;
        // A new machine has no earlier firmware to roll back to.
        #[cfg(feature = "time")]
        if controller.postpones_time && is_in_new_machine(node) {
            controller.postpones_time = false;
            node.raft_mut().want_time_stamps();
        }
        let (settings, queue, now) = (&controller.settings, controller.listener.queue, controller.shared.now());
        let polled = node.poll_with(&mut controller.replica, &mut |replica, entry, raft| {
            let decoder = &TypedDecoder { settings, state: &**replica };
            CommandLedger { state: &mut controller.shared.ledger, queue, decoder, now }.note_entry(raft, entry);
            let response = replica.apply(entry);
            let id = EntryId { term: entry.term(), index: entry.context().index() };
            controller.submissions.note_applied(id, &response);
            response
        });
        match polled {
            Ok(next) => Ok(next),
            Err(UpdateError::Halted(halt)) => Err(controller.error.insert(Reason::Halted(halt)).code()),
            Err(error) => {
                controller.state_error = Some((error, controller.clock.now() + EVENT_WARNING));
                Ok(Instant(0))
            }
        }
    }

    fn with_node<R>(&mut self, access: impl FnOnce(&mut BoardNode<'a, B>, &mut ControllerState) -> R) -> Option<R> {
        Some(access(self.controller.node.as_mut()?, &mut self.controller.shared))
    }

    fn lease(&mut self) -> Option<OutputLease<'a>> {
        self.controller.node.as_ref().map(PlainNode::output_lease)
    }

    fn now(&mut self) -> Instant {
        self.controller.clock.now()
    }

    fn has_bus_fault(&mut self, bus: u8) -> bool {
        self.controller
            .node
            .as_ref()
            .is_some_and(|node| node.link().bus_status(bus).is_some_and(|it| it.fault != Cause::NONE))
    }

    fn misses_peer(&mut self, bus: u8) -> bool {
        self.controller
            .node
            .as_ref()
            .is_some_and(|node| node.link().bus_status(bus).is_some_and(|it| !it.missing.is_empty()))
    }

    fn send_until(&mut self, frame: &OutgoingFrame<'_>, end: Instant) -> ErrorCode {
        match self.controller.hardware.borrow_mut().send_until(frame, end) {
            Some(Ok(())) => ErrorCode::OK,
            Some(Err(NotSent::Full)) => ErrorCode::BUSY,
            Some(Err(NotSent::Expired)) => ErrorCode::EXPIRED,
            None => ErrorCode::BUS,
        }
    }

    fn withdrawals(&mut self, bus: u8) -> Option<u32> {
        self.controller.hardware.borrow_mut().bus(bus)?.port.withdrawals()
    }

    fn drive_until(&mut self, pin: u8, end: Instant) {
        self.controller.hardware.borrow_mut().board.drive_until(pin, end);
    }

    fn feed_watchdog(&mut self) {
        self.controller.hardware.borrow_mut().board.feed_watchdog();
    }

    fn receive(&mut self) {
        let Controller { hardware, listener, shared, settings, .. } = self.controller;
        let hardware = &mut *hardware.borrow_mut();
        hardware.is_blocking = !shared.runs();
        hardware.receive(&mut Context::from_waker(Waker::noop()));
        if hardware.buses().all(|bus| bus.is_drained) {
            shared.ledger.note_drained(shared.now());
        }
        if !shared.runs() {
            hardware.buses().for_each(|bus| bus.cluster_frames.clear());
        }
        if !settings.commands.is_empty() && hardware.board.take_command_overrun() {
            listener.queue.note_overrun();
        }
    }

    fn for_each_input(&mut self, visit: &mut dyn FnMut(&mut ControllerState, &mut InputSlot<'_>)) {
        let Controller { listener, inputs, input_data, shared, .. } = self.controller;
        for (row, (receiver, state)) in listener.receivers().zip(&mut **inputs).enumerate() {
            visit(shared, &mut InputSlot { receiver, state, data: input_data.row_mut(row) });
        }
    }

    fn for_each_output(&mut self, visit: &mut dyn FnMut(&mut Self, &mut OutputSlot<'_>)) {
        // `visit` needs the whole binding.
        let states = take(&mut self.controller.outputs);
        let mut data = take(&mut self.controller.output_data);
        for (row, (&output, state)) in self.controller.settings.outputs.iter().zip(&mut *states).enumerate() {
            visit(self, &mut OutputSlot { output, state, data: data.row_mut(row) });
        }
        self.controller.outputs = states;
        self.controller.output_data = data;
    }

    fn for_each_pin(&mut self, visit: &mut dyn FnMut(&mut Self, &Pin, &mut PinState)) {
        let states = take(&mut self.controller.pins);
        self.controller.settings.pins.iter().zip(&mut *states).for_each(|(pin, state)| visit(self, pin, state));
        self.controller.pins = states;
    }

    fn control(&mut self, now: Instant) {
        let Some(control) = self.control.take() else { return };
        self.controller.run_product(now, control);
        if self.controller.submissions.has_oversized {
            report_oversized_command(self);
        }
        if self.controller.failure.is_some() {
            report_failure(self);
        }
    }

    fn submit_stop(&mut self) -> Option<Request> {
        let Controller { settings, replica, node, .. } = self.controller;
        replica.submit(node.as_mut()?, settings.stop_command.flatten()?).ok()
    }

    fn find_machine(&mut self) {
        let maintenance = self.controller.maintenance;
        maintenance.borrow_mut().find_machine(self);
    }

    fn serve(&mut self) {
        let Controller { hardware, listener, maintenance, pressed, has_news, .. } = self.controller;
        let (maintenance, inbox, pressed) = (*maintenance, &listener.inbox, take(pressed));
        // The poll of the node may have stalled, and left announcements in the port.
        *has_news = hardware.borrow_mut().receive(&mut Context::from_waker(Waker::noop()));
        maintenance.borrow_mut().serve(self, inbox, pressed);
    }

    fn forward_commands(&mut self) {
        forward_commands(self, self.controller.listener.queue);
    }
}

impl<'a, S: TypedState, B: Board, F, const BYTES: usize, const FRAME: usize, const PAGES: usize> CommandBinding<'a>
    for RustBinding<'_, Controller<'a, S, B, BYTES, FRAME, PAGES>, F>
where
    F: FnOnce(&mut Cycle<'_, S>),
{
    fn with_ledger<R>(&mut self, access: impl FnOnce(&mut BoardNode<'a, B>, &mut CommandLedger<'_>) -> R) -> Option<R> {
        let Controller { settings, replica, node, shared, listener, .. } = self.controller;
        let (decoder, now) = (&TypedDecoder { settings, state: &**replica }, shared.now());
        Some(access(
            node.as_mut()?,
            &mut CommandLedger { state: &mut shared.ledger, queue: listener.queue, decoder, now },
        ))
    }
}

/// Returns whether a node knows that all logs are empty, or is the first leader.
#[cfg(feature = "time")]
fn is_in_new_machine<B: Board>(node: &BoardNode<'_, B>) -> bool {
    let raft = node.raft();
    raft.last_inherited().index.0 == 0
        && (raft.leads().is_some() || matches!(node.waits_for(), Some(quoring_core::Wait::Commission { .. })))
}

impl<S: TypedState, B: Board, const BYTES: usize, const FRAME: usize, const PAGES: usize>
    Controller<'_, S, B, BYTES, FRAME, PAGES>
{
    fn run_product(&mut self, now: Instant, control: impl FnOnce(&mut Cycle<'_, S>)) {
        let Some(node) = &mut self.node else { return };
        self.submissions.collect(node, &mut self.shared);
        #[cfg(feature = "time")]
        for (timer, deadline) in self.timers.iter_mut().zip(self.settings.timers) {
            crate::parts::controller::follow_deadline(node, timer, deadline(&self.replica));
        }
        let (settings, mut withdrawals) = (self.shared.checks.settings, self.shared.withdrawals);
        let mut cycle = Cycle {
            state: &*self.replica,
            now,
            status: node.status(),
            holds_lease: self.shared.is_active(node.output_lease(), now),
            lease_end: node.output_lease().end(),
            #[cfg(feature = "time")]
            timers: self.timers.get(..self.settings.timers.len()).unwrap_or_default(),
            #[cfg(feature = "time")]
            time: node.raft().cluster_time(now),
            inputs: self.listener.inputs,
            input_states: self.inputs,
            input_data: &self.input_data,
            outputs: self.settings.outputs,
            output_states: self.outputs,
            output_data: self.output_data.reborrow(),
            submissions: &mut self.submissions,
            settings: &settings,
            submit: &mut |submissions, command| submissions.submit::<S, BYTES>(node, &mut self.shared, command),
            send: &mut |frame, end| {
                withdrawals.note_end(end);
                self.hardware.borrow_mut().send_until(frame, end).map(|sent| sent.is_ok())
            },
            pins: self.settings.pins,
            pin_states: self.pins,
            lacks_release: self.settings.lacks_release(),
            has_decided: false,
            failure: Cell::new(None),
        };
        control(&mut cycle);
        cycle.has_read_missing_input();
        self.failure = cycle.failure.get();
        self.shared.withdrawals = withdrawals;
    }
}
