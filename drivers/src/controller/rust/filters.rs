//! The CAN identifiers that a board must receive.

use super::Input;
use crate::parts::controller::FrameAddress;
use crate::transport::can::{CanConfig, Id, StandardId};

/// The CAN identifiers that have the format of `id`, and equal it in the bits of `mask`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct IdMask {
    /// One of the identifiers.
    pub id: Id,
    /// The bits that are compared, among the 11 or 29 of the format.
    pub mask: u32,
}

impl IdMask {
    pub(super) fn of(input: &Input) -> Option<Self> {
        let (address, mask) = input.filter();
        Some(Self { id: address.can_id()?, mask })
    }
}

impl From<CanConfig> for IdMask {
    /// Returns the identifiers of the cluster's frames. The controller has checked that they exist
    /// before it passes `bus` to a board.
    fn from(bus: CanConfig) -> Self {
        let first = FrameAddress { id: bus.first_id(), is_extended: bus.is_extended(), bus: 0 };
        Self { id: first.can_id().unwrap_or(Id::Standard(StandardId::ZERO)), mask: CanConfig::MASK & first.all_bits() }
    }
}

#[cfg(feature = "defmt")]
impl defmt::Format for IdMask {
    fn format(&self, f: defmt::Formatter<'_>) {
        defmt::write!(f, "{=u32:x} with the mask {=u32:x}", crate::transport::can::raw_id(self.id).0, self.mask);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::can::checked_id;

    #[test]
    fn the_mask_of_a_bus_matches_the_32_identifiers_of_its_cluster() {
        for (bus, mask) in
            [(CanConfig::standard(0x680, 500_000), 0x7E0), (CanConfig::extended(0x1234_5660, 500_000), 0x1FFF_FFE0)]
        {
            let id = checked_id(bus.first_id(), bus.is_extended()).unwrap();
            assert_eq!(IdMask::from(bus), IdMask { id, mask });
        }
    }
}
