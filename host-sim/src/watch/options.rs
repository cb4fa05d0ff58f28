//! The user's bus settings and output options.

use super::log::InterfaceName;
use super::pairing::Fingerprint;
use crate::sim::Micros;

#[derive(Clone, Copy, Debug)]
pub(crate) struct WatchOptions {
    /// The interfaces of the first and of the second link of one cluster.
    pub(crate) links: Option<[InterfaceName; 2]>,
    /// The settings of these two. Any other interface has those of the first.
    pub(crate) buses: [BusOptions; 2],
    pub(crate) health_id: Option<u32>,
    pub(crate) timeout: Option<Micros>,
    /// The unit of the time stamps in a CSV file.
    pub(crate) csv_unit: Micros,
    pub(crate) shows_frames: bool,
    pub(crate) draws: bool,
}

#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct BusOptions {
    pub(crate) first_id: Option<u32>,
    pub(crate) bit_rate: Option<u64>,
    pub(crate) data_bit_rate: Option<u64>,
}

impl WatchOptions {
    pub(super) fn bus(&self, name: InterfaceName) -> BusOptions {
        self.buses[self.place_of(name).unwrap_or(0)]
    }

    /// Returns the place of an interface among the links that the user has named.
    pub(super) fn place_of(&self, name: InterfaceName) -> Option<usize> {
        self.links?.iter().position(|link| *link == name)
    }

    pub(super) fn partner_of(&self, name: InterfaceName) -> Option<InterfaceName> {
        Some(self.links?[1 - self.place_of(name)?])
    }

    /// Returns whether two interfaces are the links of one cluster: as the user has specified, and
    /// otherwise by their frames.
    pub(super) fn pairs(&self, one: (InterfaceName, &Fingerprint), other: (InterfaceName, &Fingerprint)) -> bool {
        match self.links {
            Some(_) => self.partner_of(one.0) == Some(other.0),
            None => one.1.is_of_same_cluster(other.1),
        }
    }
}
