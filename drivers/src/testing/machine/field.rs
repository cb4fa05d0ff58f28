//! Field faults that begin at a call and end by themselves.

mod random;
mod state;

use std::format;

pub(super) use self::state::FieldState;
use super::Machine;
use crate::testing::can_bus::{Disturbance, Noise};
use crate::{Duration, Instant};

/// With [`FieldFault::FrameLoss`], a receiver misses one of this many frames, and gets one twice.
const FRAMES_PER_LOSS: usize = 20;
/// [`FieldFault::PowerLossInWrite`] strikes within this many words or pages.
const WRITES_BEFORE_LOSS: u64 = 8;

/// A fault that [`Machine::inject`] causes for a time. A `usize` is a board, unless it is a bus.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum FieldFault {
    /// The board has no power.
    PowerLoss(usize),
    /// The board loses power during one of its next flash writes or erases.
    PowerLossInWrite(usize),
    /// The board's main loop pauses, and then continues without a reset. Its interrupts still run.
    Stall(usize),
    /// The board is unplugged from all buses.
    Unplugged(usize),
    /// A board is unplugged from one bus.
    UnpluggedFrom {
        /// The board.
        board: usize,
        /// The bus: 0, or 1 for the second.
        bus: usize,
    },
    /// A board's transceiver corrupts frames that it sends on the first bus.
    BadTransmitter {
        /// The board.
        board: usize,
        /// The percentage of its frames.
        percent: u8,
    },
    /// A board sees errors in good frames on the first bus. Until it is error passive, its error
    /// flag destroys those frames for all.
    BadReceiver {
        /// The board.
        board: usize,
        /// The percentage of the frames.
        percent: u8,
    },
    /// An EMI burst corrupts all frames on the first bus. It never justifies an output gap, so keep
    /// it below a tenth of the election timeout.
    EmiBurst,
    /// Each board misses one in 20 frames on the first bus, and receives one in 20 twice.
    FrameLoss,
    /// This bus is shorted, so each board that sends on it goes bus-off.
    ShortedBus(usize),
    /// A health check fails on the board, as if `control` called
    /// [`Cycle::unfit`](crate::controller::Cycle::unfit).
    FailedCheck(usize),
    /// A health check fails on all boards, as when a shared sensor breaks.
    FailedCheckOnAll,
    /// A health check fails on each board that becomes active, until another board does.
    BrokenActuator,
    /// The board receives no frames from the sensors.
    MissingInputs(usize),
    /// No sensor sends.
    SilentSensors,
    /// One in ten frames of each sensor is late.
    InputJitter {
        /// The pause before such a frame is at most this many of the sensor's periods, and at
        /// least one period fewer.
        periods: u8,
    },
}

impl FieldFault {
    /// Returns its board; `None` for a fault of the whole machine.
    pub(super) const fn board(self) -> Option<usize> {
        match self {
            Self::PowerLoss(board)
            | Self::PowerLossInWrite(board)
            | Self::Stall(board)
            | Self::Unplugged(board)
            | Self::UnpluggedFrom { board, .. }
            | Self::BadTransmitter { board, .. }
            | Self::BadReceiver { board, .. }
            | Self::FailedCheck(board)
            | Self::MissingInputs(board) => Some(board),
            Self::EmiBurst
            | Self::FrameLoss
            | Self::ShortedBus(_)
            | Self::FailedCheckOnAll
            | Self::BrokenActuator
            | Self::SilentSensors
            | Self::InputJitter { .. } => None,
        }
    }
}

impl<S> Machine<S> {
    /// Starts a fault now, which ends once the machine has run for `time`. Faults can overlap.
    ///
    /// # Panics
    /// The machine has no such board or bus, or a percentage is above 100.
    #[track_caller]
    pub fn inject(&self, fault: FieldFault, time: Duration) {
        self.check_fault(fault);
        self.cabinet.note_event(|| format!("{fault:?} begins, for {} µs", time.0));
        self.cabinet.field.add(fault, self.now() + time);
        if let FieldFault::PowerLossInWrite(board) = fault {
            self.cut_power_in_write(board, self.cabinet.random() % WRITES_BEFORE_LOSS);
        }
        self.apply_faults();
    }

    /// Ends the faults whose time is over, and returns when the next one ends.
    pub(super) fn end_due_faults(&self) -> Option<Instant> {
        while let Some(fault) = self.cabinet.field.take_ended(self.now()) {
            self.cabinet.note_event(|| format!("{fault:?} ends"));
            self.undo(fault);
            self.apply_faults();
        }
        self.cabinet.field.next_end()
    }

    #[track_caller]
    pub(super) fn check_fault(&self, fault: FieldFault) {
        if let Some(board) = fault.board() {
            self.check_board(board);
        }
        match fault {
            FieldFault::UnpluggedFrom { bus, .. } | FieldFault::ShortedBus(bus) => _ = self.cabinet.cable(bus),
            FieldFault::BadTransmitter { percent, .. } | FieldFault::BadReceiver { percent, .. } => {
                assert!(percent <= 100, "{fault:?} has a percentage above 100");
            }
            _ => {}
        }
    }

    /// Repairs what a fault has done. `apply_faults` then repeats the effects of the others.
    fn undo(&self, fault: FieldFault) {
        match fault {
            FieldFault::PowerLoss(board) | FieldFault::PowerLossInWrite(board) => {
                if !self.cabinet.field.has(FieldFault::PowerLoss(board)) {
                    self.restore_power(board);
                }
            }
            FieldFault::Unplugged(board) => self.plug(board),
            FieldFault::UnpluggedFrom { board, bus } => self.cabinet.cable(bus).plug(board),
            FieldFault::FrameLoss => self.cabinet.cable(0).bus.wires().noise = Noise::default(),
            // The availability check expects the inputs from this moment on.
            FieldFault::MissingInputs(_) | FieldFault::SilentSensors | FieldFault::InputJitter { .. } => {
                self.sensors.borrow().send_now();
            }
            _ => {}
        }
    }

    /// Passes the current faults to the boards and buses. The others ask `FieldState` themselves.
    fn apply_faults(&self) {
        let mut buses = [Disturbance::default(); super::cable::BUSES];
        for fault in self.cabinet.field.faults() {
            match fault {
                FieldFault::PowerLoss(board) => self.cut_power(board),
                FieldFault::Unplugged(board) => self.unplug(board),
                FieldFault::UnpluggedFrom { board, bus } => self.unplug_from(board, bus),
                FieldFault::BadTransmitter { board, percent } => buses[0].transmit_errors[board] = percent,
                FieldFault::BadReceiver { board, percent } => buses[0].receive_errors[board] = percent,
                FieldFault::EmiBurst => buses[0].has_burst = true,
                FieldFault::ShortedBus(bus) => buses[bus].is_shorted = true,
                FieldFault::FrameLoss => {
                    let noise = Noise { lost: FRAMES_PER_LOSS, doubled: FRAMES_PER_LOSS, destroyed: 0 };
                    self.cabinet.cable(0).bus.wires().noise = noise;
                }
                _ => {}
            }
        }
        self.cabinet.cables.iter().zip(buses).for_each(|(cable, disturbance)| cable.bus.disturb(disturbance));
    }
}
