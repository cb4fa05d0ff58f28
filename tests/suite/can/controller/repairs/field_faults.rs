//! Power losses, loose plugs, frame loss and clock drift, which come and go by themselves.

use quoring::Duration;

use super::bench::{Bench, LOOK};

/// At one of so many looks, a fault starts, and each fault ends. That is two election timeouts.
const LOOKS: usize = 8;
const FRAMES_PER_LOSS: usize = 33;
/// With the 50 ppm of another board's crystal, this is the drift that the settings allow.
const FAST_CLOCK: u64 = 1_000_150;

#[derive(Clone, Copy)]
enum FieldFault {
    Off(usize),
    /// A board loses power in one of its next writes or erases.
    TornWrite(usize),
    Unplugged(usize),
    FrameLoss,
}

impl Bench {
    /// Runs under random faults, and then ends them. What a technician has caused stays as it is.
    pub(super) fn suffer_field_faults(&mut self, time: Duration) {
        let (end, mut faults) = (self.machine.now() + time, self.start_fault());
        while self.machine.now() < end {
            self.wait(LOOK.min(end - self.machine.now()));
            let ended = Vec::from_iter(faults.extract_if(.., |_| self.random.one_in(LOOKS)));
            ended.into_iter().for_each(|fault| self.end_fault(fault));
            if self.random.one_in(LOOKS) {
                faults.extend(self.start_fault());
            }
        }
        faults.into_iter().for_each(|fault| self.end_fault(fault));
    }

    /// Faults of the active board matter most.
    fn start_fault(&mut self) -> Vec<FieldFault> {
        let board = self.machine.active().filter(|_| self.random.one_in(3)).unwrap_or_else(|| self.any_board());
        let faults = match self.random.below(16) {
            _ if !self.is_on[board] => vec![],
            0 => vec![FieldFault::Off(board)],
            1 => self.boards().filter(|board| self.is_on[*board]).map(FieldFault::Off).collect(),
            2..4 => vec![FieldFault::TornWrite(board)],
            4..8 => Vec::from_iter(self.is_plugged[board].then_some(FieldFault::Unplugged(board))),
            8..12 => vec![FieldFault::FrameLoss],
            _ => {
                // The drift begins with the board's next start.
                self.machine.set_clock_rate(board, FAST_CLOCK);
                vec![]
            }
        };
        faults.iter().for_each(|fault| self.inject(*fault));
        faults
    }

    fn inject(&mut self, fault: FieldFault) {
        match fault {
            FieldFault::Off(board) => self.switch_off(board),
            FieldFault::TornWrite(board) => self.cut_power_soon(board, 40),
            FieldFault::Unplugged(board) => self.unplug(board),
            FieldFault::FrameLoss => self.set_frame_loss(FRAMES_PER_LOSS),
        }
    }

    fn end_fault(&mut self, fault: FieldFault) {
        match fault {
            FieldFault::Off(board) => self.restart(board),
            FieldFault::TornWrite(board) if self.is_on[board] => self.machine.restore_power(board),
            FieldFault::TornWrite(_) => {}
            FieldFault::Unplugged(board) => self.plug(board),
            FieldFault::FrameLoss => self.set_frame_loss(0),
        }
    }

    /// Lets the power of a board fail within so many flash words or pages.
    pub(super) fn cut_power_soon(&mut self, board: usize, operations: usize) {
        let skip = self.random.below(operations) as u64;
        self.trace(format_args!("board {board} will lose power after {skip} flash operations"));
        self.machine.cut_power_in_write(board, skip);
    }

    fn set_frame_loss(&mut self, one_in: usize) {
        self.loses_frames = one_in != 0;
        self.trace(format_args!("frames are lost: {}", self.loses_frames));
        self.machine.set_frame_loss(one_in);
    }
}
