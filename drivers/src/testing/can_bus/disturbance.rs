//! Electrical faults of a bus, and the receive errors that they cause (ISO 11898-1).

use super::{BusController, PLACES};
use crate::testing::Random;
use crate::transport::can::BusState;

/// A good frame takes an error-passive receiver back to this count.
const ERRORS_AFTER_PASSIVE: u32 = 119;

/// The faults of a bus and its transceivers, which outlast the reset of a controller.
#[derive(Clone, Copy, Default, Debug)]
pub struct Disturbance {
    /// Whether an EMI burst corrupts each frame.
    pub has_burst: bool,
    /// Whether the bus is shorted, so that no bit reaches a receiver.
    pub is_shorted: bool,
    /// The percentage of its frames that the transmitter in each place corrupts.
    pub transmit_errors: [u8; PLACES],
    /// The percentage of the frames in which the receiver in each place sees an error.
    pub receive_errors: [u8; PLACES],
}

/// What a disturbance has done to one frame.
#[derive(Default)]
pub(super) struct Damage {
    pub(super) is_destroyed: bool,
    /// The receivers that alone have seen an error.
    pub(super) has_missed: [bool; PLACES],
}

impl Disturbance {
    /// Returns whether no frame can pass.
    pub(super) const fn jams(&self) -> bool {
        self.has_burst || self.is_shorted
    }

    /// Decides what becomes of a frame of these senders, and lets its receivers count that.
    pub(super) fn damage(
        &self,
        controllers: &mut [Option<BusController>; PLACES],
        senders: &[(usize, usize)],
        random: &mut Random,
    ) -> Damage {
        let mut errs = |percent: u8| percent > 0 && random.below(100) < percent.into();
        let is_corrupted = self.jams() || senders.iter().any(|(place, _)| errs(self.transmit_errors[*place]));
        let mut damage = Damage { is_destroyed: is_corrupted, ..Damage::default() };
        let receives = |place| !self.is_shorted && senders.iter().all(|(sender, _)| *sender != place);
        for (place, receiver) in listeners(controllers).filter(|(place, _)| receives(*place)) {
            damage.has_missed[place] = !is_corrupted && errs(self.receive_errors[place]);
            // The error flag of a passive controller does not disturb the frame.
            if damage.has_missed[place] && receiver.state() == BusState::Active {
                damage.is_destroyed = true;
                receiver.receive_errors += 8;
            }
        }
        for (place, receiver) in listeners(controllers).filter(|(place, _)| receives(*place)) {
            receiver.receive_errors = match receiver.receive_errors {
                errors if damage.is_destroyed || damage.has_missed[place] => (errors + 1).min(255),
                128.. => ERRORS_AFTER_PASSIVE,
                errors => errors.saturating_sub(1),
            };
        }
        damage
    }
}

/// Returns the controllers that take part in the traffic, with their places.
fn listeners(controllers: &mut [Option<BusController>]) -> impl Iterator<Item = (usize, &mut BusController)> {
    let powered = controllers.iter_mut().enumerate().filter_map(|(place, it)| Some((place, it.as_mut()?)));
    powered.filter(|(_, it)| !it.is_unplugged && it.state() != BusState::Off)
}
