//! The CAN identifiers that the cluster and the maintenance part reserve.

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
    cluster: [u32; 2],
    service: u32,
}

impl ReservedIds {
    /// Reserves the identifiers of the cluster on one bus.
    pub fn add_cluster(&mut self, first: FrameAddress) {
        if let Some(end) = self.cluster.get_mut(usize::from(first.bus)) {
            *end = first.key().wrapping_add(RANGE);
        }
    }

    /// Reserves those for maintenance on all buses. `health` is the health frame of board 0.
    pub const fn add_service(&mut self, health: FrameAddress) {
        self.service = health.key().wrapping_add(RANGE / 2);
    }

    /// Returns whether the cluster or the maintenance part reserves this identifier.
    pub fn contains(&self, frame: FrameAddress) -> bool {
        self.check(frame).kind != WarningKind::NONE
    }

    /// Returns whether one of the identifiers that equal `frame` in the bits of `mask` is reserved.
    pub fn overlaps(&self, frame: FrameAddress, mask: u32) -> bool {
        let ends = [self.cluster.get(usize::from(frame.bus)).copied().unwrap_or(0), self.service];
        let mut keys = ends.into_iter().flat_map(|end| end.saturating_sub(RANGE)..end);
        keys.any(|key| (key ^ frame.key()) & (mask | EXTENDED) == 0)
    }

    /// Returns who reserves the identifier of a product's frame.
    pub(super) fn check(&self, frame: FrameAddress) -> CycleWarning {
        let contains = |end: u32| frame.key() < end && end - frame.key() <= RANGE;
        let kind = match self.cluster.get(usize::from(frame.bus)) {
            Some(&end) if contains(end) => WarningKind::CLUSTER_ID,
            _ if contains(self.service) => WarningKind::SERVICE_ID,
            _ => WarningKind::NONE,
        };
        frame.warning(kind, 0)
    }

    /// Returns the first identifier that the maintenance part shares with the cluster.
    pub(crate) fn check_service(&self) -> CycleWarning {
        let overlaps = |&(_, end): &(u8, u32)| end.min(self.service) != 0 && end.abs_diff(self.service) < RANGE;
        let Some((bus, end)) = (0..).zip(self.cluster).find(overlaps) else { return CycleWarning::default() };
        let id = end.max(self.service).wrapping_sub(RANGE) & !EXTENDED;
        CycleWarning { id, value: 0, kind: WarningKind::CLUSTER_ID, bus }
    }
}
