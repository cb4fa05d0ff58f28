//! Keeps the frames of the command inputs from being crowded out in an FDCAN controller and its
//! driver.
//!
//! ```text
//! command inputs    -> FIFO 0, overwrites the oldest frame -+
//!                                                           +-> the driver's queue -> the task
//! all other frames  -> FIFO 1, rejects the newest frame    -+
//! ```
//!
//! The driver reads FIFO 1 only while FIFO 0 is empty. So a tool's frame is never overtaken by the
//! log entry that another board has made of it.

/// Decides which received frames enter the driver's queue, and notes the loss of a command frame.
#[derive(Clone, Copy, Default, Debug)]
pub struct CommandFifo {
    /// How many frames are in the driver's queue.
    queued: u8,
    has_lost: bool,
}

impl CommandFifo {
    /// The state before the first frame.
    pub const EMPTY: Self = Self { queued: 0, has_lost: false };
    /// How many frames fit into each FIFO.
    pub const DEPTH: u8 = 3;
    /// How many frames fit into the driver's queue.
    pub const QUEUE: u8 = 16 + Self::RESERVED;
    /// The part of the queue that only command frames may use.
    const RESERVED: u8 = 4;

    /// Takes the fill levels of both FIFOs, before the driver reads them. Returns how many of their
    /// oldest frames must be discarded.
    ///
    /// A full FIFO 0 loses its oldest frame, because the controller may be overwriting it. That
    /// also reveals an overrun, for which the overwrite mode has no flag.
    pub fn admit(&mut self, [commands, others]: [u8; 2]) -> [u8; 2] {
        let free = Self::QUEUE.saturating_sub(self.queued);
        let kept_commands = commands.min(Self::DEPTH - 1).min(free);
        let kept_others = others.min((free - kept_commands).saturating_sub(Self::RESERVED));
        self.has_lost |= kept_commands < commands;
        self.queued += kept_commands + kept_others;
        [commands - kept_commands, others - kept_others]
    }

    /// Counts the frames that have arrived in both FIFOs while the driver was reading them.
    pub fn count_late(&mut self, [commands, others]: [u8; 2]) {
        let queued = self.queued.saturating_add(commands).saturating_add(others);
        self.has_lost |= commands > 0 && queued > Self::QUEUE;
        self.queued = queued.min(Self::QUEUE);
    }

    /// Notes that the task has taken a frame from the queue.
    pub const fn note_read(&mut self) {
        self.queued = self.queued.saturating_sub(1);
    }

    /// Notes that the task has found the queue empty.
    pub const fn note_empty(&mut self) {
        self.queued = 0;
    }

    /// Returns whether a command frame was lost since the last call.
    pub const fn take_loss(&mut self) -> bool {
        core::mem::replace(&mut self.has_lost, false)
    }
}

#[cfg(test)]
mod tests {
    use super::CommandFifo;

    #[test]
    fn a_full_fifo_loses_its_oldest_frame_and_reports_it_once() {
        let mut fifo = CommandFifo::EMPTY;
        assert_eq!((fifo.admit([2, 3]), fifo.take_loss()), ([0, 0], false));
        assert_eq!((fifo.admit([3, 3]), fifo.take_loss(), fifo.take_loss()), ([1, 0], true, false));
    }

    #[test]
    fn other_frames_leave_space_for_four_commands() {
        let mut fifo = CommandFifo::EMPTY;
        assert_eq!((0..100).filter(|_| fifo.admit([0, 1]) == [0, 0]).count(), 16);
        assert!((0..4).all(|_| fifo.admit([1, 1]) == [0, 1]) && !fifo.take_loss());
        assert_eq!((fifo.admit([1, 0]), fifo.take_loss()), ([1, 0], true));
        fifo.note_read();
        fifo.count_late([1, 0]);
        assert!(!fifo.take_loss());
        fifo.count_late([1, 0]);
        assert!(fifo.take_loss());
        fifo.note_empty();
        assert_eq!(fifo.admit([2, 3]), [0, 0]);
    }
}
