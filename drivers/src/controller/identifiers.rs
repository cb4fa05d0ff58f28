//! The CAN identifiers that the cluster and the maintenance part reserve.

use super::BUSES;
use super::warning::{CycleWarning, WarningKind};

/// The cluster and the maintenance part each reserve this many consecutive identifiers.
const RANGE: u32 = 32;

/// Marks a CAN identifier as extended, wherever one is passed as a number. An identifier up to
/// 0x7FF needs it to get 29 bits: `cycle.send(EXTENDED | 0x205, ..)`.
pub const EXTENDED: u32 = 1 << 31;

/// The identifier of a frame, and its bus.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FrameAddress {
    /// The number alone.
    pub id: u32,
    /// Whether it has 29 bits.
    pub is_extended: bool,
    /// 0, or 1 for the second bus.
    pub bus: u8,
}

impl FrameAddress {
    /// Returns the address on the first bus, with 29 bits if the number needs them or is marked.
    pub const fn of(id: u32) -> Self {
        Self { id: id & !EXTENDED, is_extended: id > 0x7FF, bus: 0 }
    }

    /// Returns the identifier for a CAN driver; `None` if the number is too large.
    #[cfg(feature = "can")]
    pub fn can_id(self) -> Option<embedded_can::Id> {
        crate::transport::can::checked_id(self.id, self.is_extended)
    }

    /// Returns the bits of an identifier in this format.
    pub(super) const fn all_bits(self) -> u32 {
        if self.is_extended { (1 << 29) - 1 } else { (1 << 11) - 1 }
    }

    pub(super) const fn warning(self, kind: WarningKind, value: u32) -> CycleWarning {
        CycleWarning { id: self.id, value, kind, bus: self.bus }
    }

    const fn key(self) -> u32 {
        if self.is_extended { self.id | EXTENDED } else { self.id }
    }
}

/// The end of each reserved range; 0 for none.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReservedIds {
    cluster: [u32; BUSES],
    maintenance: u32,
}

impl ReservedIds {
    /// Reserves the identifiers of the cluster on one bus.
    pub fn add_cluster(&mut self, first: FrameAddress) {
        if let Some(end) = self.cluster.get_mut(usize::from(first.bus)) {
            *end = first.key().wrapping_add(RANGE);
        }
    }

    /// Reserves those for maintenance on all buses. `health` is the health frame of board 0.
    pub const fn add_maintenance(&mut self, health: FrameAddress) {
        self.maintenance = health.key().wrapping_add(RANGE / 2);
    }

    /// Returns whether the cluster or the maintenance part reserves this identifier.
    pub fn contains(&self, frame: FrameAddress) -> bool {
        self.overlaps(frame, u32::MAX)
    }

    /// Returns whether one of the identifiers that equal `frame` in the bits of `mask` is reserved.
    pub fn overlaps(&self, frame: FrameAddress, mask: u32) -> bool {
        // Each half of a range is aligned, so its identifiers differ only in the lowest bits.
        let matches = |first: u32| (first ^ frame.key()) & (mask | EXTENDED) & !(RANGE / 2 - 1) == 0;
        let ends = [self.cluster.get(usize::from(frame.bus)).copied().unwrap_or(0), self.maintenance];
        ends.into_iter().any(|end| end >= RANGE && (matches(end - RANGE) || matches(end - RANGE / 2)))
    }

    /// Returns whether the maintenance part shares an identifier with the cluster.
    pub(super) fn overlaps_maintenance(&self) -> bool {
        self.cluster.iter().any(|&end| end.min(self.maintenance) != 0 && end.abs_diff(self.maintenance) < RANGE)
    }
}
