//! The receive path of `stm32_board!`: the two FIFOs of an FDCAN controller, and the queue of
//! `embassy-stm32`.

use std::boxed::Box;
use std::collections::VecDeque;
use std::task::Poll;

use crate::Instant;
use crate::transport::can::{CanFrame, CommandFifo, Id};

pub(super) struct TwoFifos {
    is_command: Box<dyn Fn(Id) -> bool>,
    /// FIFO 0 for the commands, and FIFO 1.
    fifos: [VecDeque<CanFrame>; 2],
    /// When the pending interrupt runs. It does so between two stalls, too.
    interrupt_at: Instant,
    rules: CommandFifo,
    queue: VecDeque<CanFrame>,
}

impl TwoFifos {
    pub(super) fn new(is_command: Box<dyn Fn(Id) -> bool>) -> Self {
        let (fifos, queue) = Default::default();
        Self { is_command, fifos, interrupt_at: Instant(0), rules: CommandFifo::EMPTY, queue }
    }

    pub(super) fn receive(&mut self, now: Instant, stalled_until: Instant, frame: CanFrame) {
        if now >= self.interrupt_at {
            self.interrupt();
        }
        self.interrupt_at = stalled_until;
        let is_command = (self.is_command)(frame.id());
        let fifo = &mut self.fifos[usize::from(!is_command)];
        fifo.push_back(frame);
        if fifo.len() > CommandFifo::DEPTH.into() {
            _ = if is_command { fifo.pop_front() } else { fifo.pop_back() };
        }
    }

    /// Returns the next frame. The chip must not be stalled.
    pub(super) fn read(&mut self) -> Poll<CanFrame> {
        self.interrupt();
        let Some(frame) = self.queue.pop_front() else {
            self.rules.note_empty();
            return Poll::Pending;
        };
        self.rules.note_read();
        Poll::Ready(frame)
    }

    pub(super) const fn take_loss(&mut self) -> bool {
        self.rules.take_loss()
    }

    /// The driver reads FIFO 0 first, and drops what does not fit into its queue.
    fn interrupt(&mut self) {
        let discarded = self.rules.admit(self.fifos.each_ref().map(|fifo| fifo.len() as u8));
        for (fifo, discarded) in self.fifos.iter_mut().zip(discarded) {
            self.queue.extend(fifo.drain(..).skip(discarded.into()));
        }
        self.queue.truncate(CommandFifo::QUEUE.into());
    }
}
