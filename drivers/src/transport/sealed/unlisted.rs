//! Frames of nodes that the configuration does not list.

use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_core::NodeId;

use super::{Counter, Sealed};

impl<M: RawMutex, T, C, const PEERS: usize, K> Sealed<M, T, C, PEERS, K> {
    /// Refuses a sender that is no peer. Without a session, its frame cannot be checked. A forged
    /// one only keeps a blank node from beginning a cluster, as jamming would.
    pub(super) fn check_listed(&self, from: NodeId) -> Result<(), Counter> {
        let is_listed = self.with(|state| {
            let is_listed = state.peer(from).is_some();
            state.unlisted = if is_listed { state.unlisted } else { Some(from) };
            is_listed
        });
        if is_listed { Ok(()) } else { Err(|counts| &mut counts.address) }
    }
}
