//! The steps of a cycle, which connect the engine's rules with the node and the product.

use core::cell::Cell;
use core::task::{Context, Waker};

use quoring_core::{Duration, Instant};
use quoring_ports::Clock;

use super::hardware::{Hardware, QUEUE, ToolFrame};
use super::{Board, Controller, Cycle, Reason};
use crate::UpdateError;
use crate::engine::controller::{EVENT_WARNING, QueuedFrame};
use crate::plain::PlainNode;
use crate::transport::can::{CanFrame, CanPort};
use crate::typed::{Error, Replica, TypedState};

/// The retry delay for an output frame when the CAN controller is full.
const RETRY: Duration = Duration::from_millis(1);

impl<S: TypedState, B: Board, const BYTES: usize, const FRAME: usize, const PAGES: usize>
    Controller<'_, S, B, BYTES, FRAME, PAGES>
{
    /// Receives the frames since the last cycle, checks the inputs, and clears the outputs.
    pub(super) fn check_frames(&mut self, now: Instant) {
        let runs = self.runs();
        let hardware = &mut *self.hardware.borrow_mut();
        hardware.is_blocking = !runs;
        let frames = &mut hardware.frames;
        frames.receive(&mut Context::from_waker(Waker::noop()));
        if !frames.cluster_frames.is_full() {
            frames.emptied_at = now;
        }
        if !runs {
            frames.cluster_frames.clear();
            // Some ports start the recovery from bus-off in this call.
            frames.port.state();
        }
        self.rules.begin(now);
        self.outputs.iter_mut().for_each(|slot| slot.data = None);
        frames.inputs.iter_mut().for_each(|slot| slot.check(&mut self.rules));
        if let Some(frame) = frames.overflow.take() {
            self.rules.drop_frame(frame);
        }
    }

    pub(super) fn set_fitness(&mut self) {
        self.unfitness = self.node.as_mut().and_then(|node| node.set_fitness(&self.rules, self.has_passed));
    }

    /// Starts the node if that is possible now. Returns the same as `run_node`.
    pub(super) fn start_node(&mut self) -> (Instant, Instant) {
        if self.error.is_none() {
            match self.launcher.start(self.settings.bus) {
                Ok(node) => self.node = node,
                Err(error) => self.error = Some(error),
            }
        }
        (Instant(if self.runs() { 0 } else { u64::MAX }), Instant(0))
    }

    /// Polls the node and runs the product. Returns the time of the next cycle, and until when the
    /// product wants the pin on.
    pub(super) fn run_node(&mut self, begin: Instant, control: impl FnOnce(&mut Cycle<'_, S>)) -> (Instant, Instant) {
        let Some(mut next) = self.poll_node() else { return (Instant(u64::MAX), Instant(0)) };
        let polled = self.clock.now();
        let has_forwarded = self.forward_frames(polled);
        let (pin_end, has_submitted) = self.run_product(polled, control);
        let has_stalled = self.rules.end(polled - begin, self.clock.now() - polled);
        if has_stalled || !self.has_passed {
            self.set_fitness();
        }
        if has_stalled || has_forwarded || has_submitted {
            next = Instant(0);
        }
        (next.min(self.send_outputs(polled)), pin_end)
    }

    /// Returns the time of the next poll; `None` if the node has halted.
    fn poll_node(&mut self) -> Option<Instant> {
        match self.node.as_mut()?.poll(&mut self.replica) {
            Ok(next) => return Some(next),
            Err(UpdateError::Halted(halt)) => self.error = Some(Reason::Halted(halt)),
            Err(error) => self.state_error = Some((error, self.clock.now() + EVENT_WARNING)),
        }
        self.runs().then_some(Instant(0))
    }

    /// Offers the frames of command inputs to the node. Returns whether one has left the queue.
    fn forward_frames(&mut self, now: Instant) -> bool {
        let Some(node) = &mut self.node else { return false };
        node.update_gate(&mut self.gate);
        let queue = &mut *self.hardware.borrow_mut();
        let queue = &mut *queue.frames.tool_frames;
        let decode = |frame: &ToolFrame| {
            let source = self.settings.commands.iter().find(|source| source.as_input().address == frame.address)?;
            Some(((source.decode)(&frame.data)?, source.as_input().timeout))
        };
        // Frames that the product ignores must not push out a command that waits for a leader.
        for _ in 0..queue.len() {
            if let Some(frame) = queue.pop_front().filter(|frame| decode(frame).is_some()) {
                _ = queue.push_back(frame);
            }
        }
        let before = queue.len();
        while let Some(frame) = queue.front()
            && let Some((command, within)) = decode(frame)
        {
            let queued = QueuedFrame {
                frame: frame.address,
                age: now - frame.earliest,
                expiry: (within != Duration::ZERO).then_some(within),
                free_percent: (100 - queue.len() * 100 / QUEUE) as u8,
            };
            match Replica::<S, BYTES>::encode_for(node, &command) {
                Ok(bytes) if !node.forward(&mut self.rules, &self.gate, &queued, &bytes) => break,
                Ok(_) => {}
                Err(_) => self.rules.drop_frame(frame.address),
            }
            queue.pop_front();
        }
        queue.len() < before
    }

    /// Calls `control`. Returns until when it wants the pin on, and whether it made a request.
    fn run_product(&mut self, now: Instant, control: impl FnOnce(&mut Cycle<'_, S>)) -> (Instant, bool) {
        let Some(node) = self.node.as_mut().filter(|node| !node.is_restoring()) else { return (Instant(0), false) };
        self.submissions.collect(|request| node.result(request).map_err(Error::of_request));
        #[cfg(feature = "time")]
        let deadline = match self.launcher.config.time_stamps {
            true => node.update_local_timer(&mut self.timer, self.replica.next_deadline()),
            false => Instant(0),
        };
        let Hardware { board, frames, .. } = &mut *self.hardware.borrow_mut();
        let mut has_submitted = false;
        let mut cycle = Cycle {
            state: &*self.replica,
            now,
            status: node.status(),
            holds_lease: node.output_lease().holds(now),
            #[cfg(feature = "time")]
            deadline,
            input_slots: frames.inputs,
            outputs: self.settings.outputs,
            output_slots: self.outputs,
            submissions: &mut self.submissions,
            settings: &self.rules.settings,
            default_expiry: self.rules.command_expiry(None),
            submit: &mut |command, within| {
                self.replica.submit_within(node, command, within).inspect(|_| has_submitted = true)
            },
            send: &mut |frame, end| board.send_until(frame, end).is_ok(),
            pin_end: Instant(0),
            failure: Cell::new(None),
        };
        control(&mut cycle);
        self.failure = cycle.failure.get();
        self.has_passed = self.failure.is_none();
        let pin_end = cycle.pin_end;
        frames.inputs.iter_mut().for_each(|slot| slot.count = 0);
        (pin_end, has_submitted)
    }

    /// Sends the outputs that are due, on the active board. Returns when the next one is.
    fn send_outputs(&mut self, now: Instant) -> Instant {
        let mut next = Instant(u64::MAX);
        let lease = self.node.as_ref().map(PlainNode::output_lease).filter(|lease| lease.holds(self.clock.now()));
        let Some(lease) = lease else { return next };
        let board = &mut self.hardware.borrow_mut().board;
        for (output, slot) in self.settings.outputs.iter().zip(&mut *self.outputs) {
            let (Some(id), Some(data)) = (output.address.can_id(), &slot.data) else { continue };
            let frame = CanFrame::new(id, data.get(..output.size.into()).unwrap_or_default());
            slot.repeater.send(board, &frame, now, lease.end(), output.period);
            next = next.min(slot.repeater.due);
        }
        if next > now { next } else { now + RETRY }
    }
}
