//! Which of the current faults can justify an output gap.

use std::vec::Vec;

use crate::testing::FieldFault;
use crate::testing::machine::cabinet::Cabinet;

/// A set of the classes of faults below.
pub(super) type Harm = u8;

pub(super) const POWER: Harm = 1;
const STALL: Harm = 1 << 1;
const PLUG: Harm = 1 << 2;
const TRANSMITTER: Harm = 1 << 3;
const RECEIVER: Harm = 1 << 4;
const LINK: Harm = 1 << 5;
const LOSS: Harm = 1 << 6;
/// A board with only this harm still counts for the majority.
pub(super) const SENSOR: Harm = 1 << 7;

/// These are harmless while the other bus is whole.
const OF_ONE_BUS: Harm = TRANSMITTER | RECEIVER | LINK | LOSS;

/// Returns the class of a fault. An EMI burst has none, because it must be tolerated.
pub(super) fn class_of(cabinet: &Cabinet, fault: FieldFault) -> Harm {
    match fault {
        FieldFault::PowerLoss(_) | FieldFault::PowerLossInWrite(_) => POWER,
        FieldFault::Stall(_) => STALL,
        FieldFault::Unplugged(_) => PLUG,
        FieldFault::UnpluggedFrom { .. } if cabinet.cables.len() == 1 => PLUG,
        FieldFault::UnpluggedFrom { .. } | FieldFault::ShortedBus(_) => LINK,
        FieldFault::BadTransmitter { .. } => TRANSMITTER,
        FieldFault::BadReceiver { .. } => RECEIVER,
        FieldFault::EmiBurst => 0,
        FieldFault::FrameLoss => LOSS,
        FieldFault::FailedCheck(_)
        | FieldFault::FailedCheckOnAll
        | FieldFault::BrokenActuator
        | FieldFault::MissingInputs(_)
        | FieldFault::SilentSensors
        | FieldFault::InputJitter { .. } => SENSOR,
    }
}

/// The faults of a machine at one moment.
pub(super) struct CurrentFaults<'c> {
    cabinet: &'c Cabinet,
    injected: Vec<FieldFault>,
    /// The classes that can justify a gap now.
    pub(super) harmful: Harm,
}

impl<'c> CurrentFaults<'c> {
    pub(super) fn of(cabinet: &'c Cabinet) -> Self {
        let all = Self { cabinet, injected: cabinet.field.faults(), harmful: Harm::MAX };
        Self { harmful: if all.has_spare_bus() { !OF_ONE_BUS } else { Harm::MAX }, ..all }
    }

    /// Returns the harm that all boards share.
    pub(super) fn shared_harm(&self) -> Harm {
        let is_cut = self.cabinet.cables.iter().any(|cable| cable.is_cut());
        let lacks_sensor = !self.cabinet.field.silenced.borrow().is_empty();
        (self.injected_harm(None) | when(is_cut, LINK) | when(lacks_sensor, SENSOR)) & self.harmful
    }

    /// Returns the harm of a board's own faults.
    pub(super) fn own_harm(&self, board: usize) -> Harm {
        let slot = &self.cabinet.slots[board];
        let has_log = slot.observed.get().and_then(|seen| seen.status).is_some_and(|status| !status.is_recovering);
        let runs = has_log || self.cabinet.witness == Some(board) && slot.report.get().is_some();
        let is_unplugged = self.is_unplugged(board);
        let lacks_bus = !is_unplugged && self.cabinet.cables.iter().any(|cable| cable.is_unplugged(board));
        // A power loss in a write may never happen, and the plugs tell their own state.
        let harm = self.injected_harm(Some(board)) & !(POWER | PLUG | LINK)
            | when(!runs, POWER)
            | when(slot.is_hung.get(), STALL)
            | when(is_unplugged, PLUG)
            | when(lacks_bus, LINK)
            | when(!slot.blocked.borrow().is_empty(), SENSOR);
        harm & self.harmful
    }

    fn injected_harm(&self, board: Option<usize>) -> Harm {
        let faults = self.injected.iter().filter(|fault| fault.board() == board);
        faults.fold(0, |harm, fault| harm | class_of(self.cabinet, *fault))
    }

    fn is_unplugged(&self, board: usize) -> bool {
        self.cabinet.cables.iter().all(|cable| cable.is_unplugged(board))
    }

    /// Returns whether one of two buses is whole, and no device depends on the other.
    fn has_spare_bus(&self) -> bool {
        let suffices =
            |bus: usize| self.is_whole(bus) && (self.is_whole(1 - bus) || !self.cabinet.has_device_on(1 - bus));
        self.cabinet.cables.len() == 2 && (suffices(0) || suffices(1))
    }

    fn is_whole(&self, bus: usize) -> bool {
        let disturbs = |fault: &FieldFault| match *fault {
            FieldFault::ShortedBus(shorted) => shorted == bus,
            FieldFault::BadTransmitter { .. } | FieldFault::BadReceiver { .. } | FieldFault::FrameLoss => bus == 0,
            _ => false,
        };
        let reaches = |board| self.cabinet.cables[bus].reaches(board) || self.is_unplugged(board);
        (0..self.cabinet.slots.len()).all(reaches) && !self.injected.iter().any(disturbs)
    }
}

const fn when(applies: bool, harm: Harm) -> Harm {
    if applies { harm } else { 0 }
}
