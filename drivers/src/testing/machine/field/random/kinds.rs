//! The kinds of random faults, and their durations.

use self::Pattern::{AllBoards, AnyBoard, MarginalBoard, RollingUpdate, Shared, WhileActive};
use crate::Duration;
use crate::testing::FieldFault;

/// The election timeout for which the times of [`KINDS`] apply.
pub(super) const REFERENCE_TIMEOUT: Duration = Duration::from_millis(500);

pub(super) struct FaultKind {
    pub(super) name: &'static str,
    pub(super) pattern: Pattern,
    /// The ranges, in milliseconds, from which a run draws the mean duration and the mean pause.
    pub(super) lasts: (u64, u64),
    pub(super) rests: (u64, u64),
    pub(super) fault: fn(Onset) -> FieldFault,
    /// The buses that the machine must have.
    pub(super) buses: usize,
}

/// Which boards the occurrences of a fault hit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pattern {
    /// A newly chosen board each time.
    AnyBoard,
    /// The same board each time.
    MarginalBoard,
    /// The same board each time, whose pauses elapse only while it is active.
    WhileActive,
    /// One board after the other, as soon as the machine can spare it.
    RollingUpdate,
    /// Each board at the same time.
    AllBoards,
    /// No board, but a bus or a device.
    Shared,
}

/// What a run has drawn for one occurrence.
#[derive(Clone, Copy)]
pub(super) struct Onset {
    pub(super) board: usize,
    pub(super) device_bus: usize,
    pub(super) percent: u8,
}

impl Onset {
    /// Returns a usual timeout of an input, in periods of its sensor.
    const fn input_timeout(self) -> u8 {
        if self.percent.is_multiple_of(4) { 3 } else { 5 }
    }
}

pub(super) const KINDS: &[FaultKind] = &[
    kind("dies", AnyBoard, (3000, 30_000), (10_000, 40_000), |it| FieldFault::PowerLoss(it.board)),
    kind("torn write", AnyBoard, (3000, 30_000), (10_000, 40_000), |it| FieldFault::PowerLossInWrite(it.board)),
    kind("blackout", AllBoards, (50, 2000), (10_000, 40_000), |it| FieldFault::PowerLoss(it.board)),
    kind("resets", MarginalBoard, (50, 2000), (300, 20_000), |it| FieldFault::PowerLoss(it.board)),
    kind("browns out", WhileActive, (50, 1000), (5, 5000), |it| FieldFault::PowerLoss(it.board)),
    kind("updates", RollingUpdate, (200, 2000), (100, 5000), |it| FieldFault::PowerLoss(it.board)),
    kind("stalls", MarginalBoard, (100, 2000), (500, 20_000), |it| FieldFault::Stall(it.board)),
    kind("loose plug", MarginalBoard, (20, 3000), (100, 20_000), |it| FieldFault::Unplugged(it.board)),
    kind("bad transmitter", MarginalBoard, (2000, 600_000), (1000, 10_000), |Onset { board, percent, .. }| {
        FieldFault::BadTransmitter { board, percent }
    }),
    kind("bad receiver", MarginalBoard, (2000, 600_000), (1000, 10_000), |Onset { board, percent, .. }| {
        FieldFault::BadReceiver { board, percent }
    }),
    kind("EMI bursts", Shared, (2, 30), (500, 5000), |_| FieldFault::EmiBurst),
    kind("frame loss", Shared, (200, 3000), (2000, 20_000), |_| FieldFault::FrameLoss),
    kind("shorted bus", Shared, (200, 3000), (2000, 20_000), |_| FieldFault::ShortedBus(0)),
    kind("own sensor", MarginalBoard, (100, 3000), (300, 20_000), |it| FieldFault::FailedCheck(it.board)),
    kind("shared sensor", Shared, (200, 3000), (2000, 20_000), |_| FieldFault::FailedCheckOnAll),
    kind("broken actuator", Shared, (2000, 60_000), (2000, 20_000), |_| FieldFault::BrokenActuator),
    kind("own input", MarginalBoard, (200, 10_000), (300, 20_000), |it| FieldFault::MissingInputs(it.board)),
    kind("shared input", Shared, (200, 10_000), (2000, 20_000), |_| FieldFault::SilentSensors),
    kind("slow input", Shared, (5000, 60_000), (2000, 20_000), |it| FieldFault::InputJitter {
        periods: it.input_timeout(),
    }),
    kind("late input", Shared, (5000, 60_000), (2000, 20_000), |it| FieldFault::InputJitter {
        periods: it.input_timeout() + 1,
    }),
    FaultKind {
        buses: 2,
        ..kind("cut bus", MarginalBoard, (200, 10_000), (300, 20_000), |it| FieldFault::UnpluggedFrom {
            board: it.board,
            bus: it.device_bus,
        })
    },
];

const fn kind(
    name: &'static str,
    pattern: Pattern,
    lasts: (u64, u64),
    rests: (u64, u64),
    fault: fn(Onset) -> FieldFault,
) -> FaultKind {
    FaultKind { name, pattern, lasts, rests, fault, buses: 1 }
}
