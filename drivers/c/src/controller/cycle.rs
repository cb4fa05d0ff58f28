//! The node, the board and the product of a C program, as a cycle uses them.

use quoring::parts::Late;
use quoring::parts::controller::{
    Binding, ControllerState, Dialect, ErrorCode, FrameAddress, InputFacts, InputHistory, LeaseReads, OutgoingFrame,
    OutputFacts, PinFacts, PinState, PortMargin, QueuedFrame,
};
use quoring::status::Cause;
use quoring::transport::redundant::Side;
use quoring::{Duration, Instant, OutputLease};

use super::{CBinding, address, unless_0};
use crate::code::Code;
use crate::devices::{BoardClock, Store};
use crate::ffi::binding::{Cursor, NextFunction, RawBoard, RawFrame, RawInput, RawPin};
use crate::ffi::{EXTENDED, FD, RawCanFrame};
use crate::functions;
use crate::link::AnyLink;
use crate::node::Node;

impl Binding<'static> for CBinding {
    const DIALECT: Dialect = Dialect::C;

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
        let calls = self.raw().calls;
        Ok(calls.map_or(Code::E_CALLBACK, |calls| calls.start()).check()?)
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
        let side = if bus == 0 { Side::First } else { Side::Second };
        let fault = self.with_node(|node, _| node.link().two_links().map(|links| links.status(side).fault));
        fault.flatten().is_some_and(|fault| fault != Cause::NONE)
    }

    fn send_until(&mut self, frame: &OutgoingFrame<'_>, end: Instant) -> (ErrorCode, PortMargin) {
        let FrameAddress { id, is_extended, bus } = frame.address;
        let mut raw = RawCanFrame { id, size: frame.data.len() as u8, data: [0; _] };
        raw.data.iter_mut().zip(frame.data).for_each(|(to, from)| *to = *from);
        self.send_raw(bus, &raw, EXTENDED * u8::from(is_extended) + FD * u8::from(frame.is_fd), end)
    }

    fn drive_until(&mut self, pin: u8, end: Instant) -> PortMargin {
        let Some(pin) = self.pins().nth(pin.into()).filter(RawPin::is_present) else { return PortMargin::default() };
        self.call_port(end, || pin.drive_until(end.0)).1
    }

    fn feed_watchdog(&mut self) {
        self.board().and_then(|board| board.feed_watchdog.run());
    }

    fn check_inputs(&mut self) {
        if let Some(calls) = self.raw().calls {
            self.check_list(&calls.next_input);
        }
        if let Some(queue) = self.raw().memory.queue {
            self.check_list(&queue.next_input);
        }
    }

    fn for_each_output(&mut self, mut visit: impl FnMut(&mut Self, &OutputFacts<'_>, &mut Instant) -> bool) {
        let Some(calls) = self.raw().calls else { return };
        let mut cursor = Cursor::START;
        while let Some(mut output) = calls.next_output.next(&mut cursor)
            && let (Ok(data), Ok(due_us)) = (output.data.bytes(output.frame.size.into()), output.due_us.get())
        {
            let facts = OutputFacts {
                frame: OutgoingFrame { address: output.frame.address(), is_fd: output.frame.flags & FD != 0, data },
                period: Duration(output.period_us.into()),
                min_interval: Duration(output.min_interval_us.into()),
                has_changed: output.has_changed != 0,
                // The product writes to a structure, which leaves no trace.
                is_set: false,
                loses_data: data.is_empty() && output.has_data != 0,
            };
            let mut due = Instant(*due_us);
            let is_sent = visit(self, &facts, &mut due);
            *due_us = due.0;
            if is_sent {
                calls.note_sent(cursor);
            }
        }
    }

    fn for_each_pin(&mut self, mut visit: impl FnMut(&mut Self, &PinFacts, &mut PinState)) {
        for (number, mut pin) in (0..u8::MAX).zip(self.pins()) {
            let (release, min_off) = (Duration(pin.release_us.into()), Duration(pin.min_off_us.into()));
            // The port's callback may ask whether its pin is on, so `visit` gets a copy.
            let Ok(mut state) = pin.state.get().copied() else { return };
            visit(self, &PinFacts { number, release, min_off }, &mut state);
            _ = pin.state.get().map(|place| *place = state);
        }
    }

    fn offer_commands(
        &mut self,
        now: Instant,
        mut take: impl FnMut(&mut Node, &mut ControllerState, &QueuedFrame, &[u8]) -> bool,
    ) {
        let Some(queue) = self.raw().memory.queue else { return };
        queue.stamp(now.0);
        while let Some(oldest) = queue.peek() {
            let queued = QueuedFrame {
                frame: oldest.frame.address(),
                age: Duration(oldest.age_us.into()),
                expiry: unless_0(oldest.within_us),
                is_repeat: (oldest.has_filter != 0).then_some(oldest.is_repeat != 0),
                queued: oldest.queued as usize,
                capacity: oldest.capacity as usize,
            };
            let command = oldest.command.get(..oldest.frame.size.into()).unwrap_or_default();
            if self.with_node(|node, state| take(node, state, &queued, command)) != Some(true) {
                return;
            }
            queue.pop();
        }
    }

    fn control(&mut self, now: Instant) -> bool {
        self.publish();
        self.raw().calls.is_some_and(|calls| calls.control(now.0))
    }

    fn take_lease_reads(&mut self, now: Instant) -> LeaseReads {
        let raw = self.raw();
        let Ok(node) = raw.node.get() else { return LeaseReads::default() };
        let (ends, lookahead) = node.lease_reads.take(now);
        LeaseReads { ends: ends.saturating_sub(core::mem::take(&mut raw.ignored_reads)), lookahead }
    }

    fn find_machine(&mut self) {
        if let Some(code) = self.raw().memory.service.code {
            (code.find_machine)(self);
        }
    }

    fn serve(&mut self) {
        if let Some(code) = self.raw().memory.service.code {
            (code.serve)(self);
        }
    }

    fn forward_commands(&mut self) {
        if let Some(forward_commands) = self.raw().memory.forward_commands {
            forward_commands(self);
        }
    }
}

impl CBinding {
    /// Returns the board's own pin, and then those that the product has added.
    pub(super) fn pins(&mut self) -> impl Iterator<Item = RawPin> + use<> {
        let (calls, mut cursor) = (self.raw().calls, Cursor::START);
        core::iter::from_fn(move || calls?.next_pin.next(&mut cursor))
    }

    pub(super) fn send_raw(
        &mut self,
        bus: u8,
        frame: &RawCanFrame,
        flags: u8,
        end: Instant,
    ) -> (ErrorCode, PortMargin) {
        let Some(board) = self.board().filter(|board: &&RawBoard| board.has_bus(bus)) else {
            return (ErrorCode::CALLBACK, PortMargin::default());
        };
        let (result, margin) = self.call_port(end, || board.send_until(bus, frame, flags, end.0));
        (result.into(), margin)
    }

    /// Runs a callback that passes `end` to a port, and returns what that port has reported.
    fn call_port<R>(&mut self, end: Instant, call: impl FnOnce() -> R) -> (R, PortMargin) {
        // A custom port reports nothing, so its margin may be the whole lease.
        self.raw().port_end_us = 0;
        let result = call();
        let raw = self.raw();
        (result, PortMargin { before: end - Instant(raw.port_end_us), own: Duration(raw.port_margin_us.into()) })
    }

    fn check_list(&mut self, inputs: &NextFunction<RawInput>) {
        let mut cursor = Cursor::START;
        while let Some(mut input) = inputs.next(&mut cursor) {
            // A command input has no history, and no place for the results.
            let history = input.history.get();
            let (time, is_live) = (unless_0(input.timeout_us), input.is_live != 0);
            let facts = InputFacts {
                frame: input.frame.address(),
                size: input.frame.size,
                timeout: time.filter(|_| !is_live),
                is_monitored: input.is_monitored != 0,
                is_command: history.is_err(),
                live_period: time.filter(|_| is_live),
                has_frame: input.has_frame != 0,
                last_size: input.last_size.checked_sub(1),
            };
            let mut no_history = InputHistory::default();
            let history = history.unwrap_or(&mut no_history);
            let checks = &mut self.state().checks;
            _ = input.age_us.write(checks.check_input(&facts, history).map_or(u64::MAX, |age| age.0));
            _ = input.is_missing.write(history.is_missing());
            if input.has_overflowed != 0 {
                checks.drop_frame(facts.frame);
            }
        }
    }
}

impl RawFrame {
    const fn address(self) -> FrameAddress {
        address(self.id, self.flags, self.bus)
    }
}

impl From<Code> for ErrorCode {
    fn from(Code(code): Code) -> Self {
        Self(code)
    }
}
