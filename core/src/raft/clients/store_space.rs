//! Use of the store's capacity. A vote must always fit, however many entries the log contains.

use quoring_ring::{HEADER, Kind, Position, Record, Records, UNIT};

use super::admission::{ClientLimit, Fill, StoreSpace};
use crate::base::types::EntryId;
use crate::config::ConfigError;
use crate::log::capacity::Capacity;
use crate::planted::Planted;
use crate::raft::Raft;

impl Raft<'_> {
    /// Checks that the store is large enough: the largest entry fits in half of its log, and its
    /// record fits in `record_limit`. Call it at startup, and whenever the log has shrunk.
    ///
    /// # Errors
    /// [`ConfigError::LogTooSmall`], [`ConfigError::RecordTooSmall`].
    pub fn check_store(&self, capacity: &Capacity, record_limit: usize) -> Result<(), ConfigError> {
        if record_limit < self.state.store.largest {
            return Err(ConfigError::RecordTooSmall);
        }
        let (ring, largest) = (self.ring.capacity(), self.state.store.largest);
        let space = StoreSpace::new(capacity, ring, largest);
        if space.fits_half_full_log(largest, ring) { Ok(()) } else { Err(ConfigError::LogTooSmall) }
    }

    /// Handles the capacity that the store reports at startup, and after each write or purge. Until
    /// the first call, the log counts as unlimited.
    pub fn handle_capacity(&mut self, capacity: &Capacity) {
        let ring = self.ring.capacity();
        let before = self.state.store.control;
        self.state.store = StoreSpace::new(capacity, ring, self.state.store.largest);
        if self.state.store.clients < ring {
            // A write may take more of the store than the size of its records.
            self.state.client_limit = ClientLimit::default();
        }
        if capacity.start > self.state.start.index {
            self.state.start =
                EntryId { term: self.term_of(capacity.start).unwrap_or_default(), index: capacity.start };
        }
        if self.state.store.fill() > Fill::Low {
            self.request_snapshot();
        }
        self.count_growth(before.saturating_sub(self.state.store.control));
    }

    /// Returns the bytes that an empty log takes.
    #[doc(hidden)]
    pub const fn log_capacity(&self) -> usize {
        self.state.store.capacity
    }

    /// Returns the space for new proposals of clients, records that are not durable yet included.
    ///
    /// A purge may free less than half of the log, because the newest page stays. When there is
    /// nothing more to purge, clients get the difference from the reserve for a leader's entries.
    /// Otherwise a long command would wait forever.
    pub(crate) fn client_space(&self) -> usize {
        let store = &self.state.store;
        if !self.is_purged() || self.has_fault(Planted::StayBusy) {
            return store.clients;
        }
        store.in_half_full_log(self.ring.capacity()).min(store.commands).max(store.clients)
    }

    /// Returns whether a snapshot would free nothing more. The last entry does not count: it may be
    /// a provisional no-op, or the time for a command that did not fit.
    pub(crate) fn is_purged(&self) -> bool {
        self.last() <= self.purgeable().next()
    }

    /// Returns how many bytes of entries from a leader the store can accept now, but at least one
    /// no-op if that fits.
    pub(crate) fn free_in_store(&self) -> usize {
        if self.state.store.commands / 2 >= self.ring.capacity() {
            // Normally the store has more free space than the ring's capacity.
            return usize::MAX;
        }
        let unflushed = self.bytes_since(self.ring.flushed());
        let control = self.state.store.control.saturating_sub(unflushed);
        self.state.store.commands.saturating_sub(unflushed).max(control.min(HEADER))
    }

    /// Returns whether the store has space for these entries from a leader.
    pub(crate) fn fits_in_store(&self, records: &[u8]) -> bool {
        let is_control = |Record { header, .. }: Record<'_>| {
            matches!(header.kind, Kind::NoOp | Kind::Configuration) || Self::may_raise_version(&header)
        };
        self.fits_commands(records.len())
            || self.fits_control(records.len()) && Records::new(records).all(|record| record.is_ok_and(is_control))
    }

    /// Returns whether the store has space for this many bytes of no-ops and configurations.
    pub(crate) fn fits_control(&self, bytes: usize) -> bool {
        bytes.saturating_add(self.bytes_since(self.ring.flushed())) <= self.state.store.control
    }

    /// Returns whether the store has space for this many bytes of any entries from a leader.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn fits_commands(&self, bytes: usize) -> bool {
        bytes + self.bytes_since(self.ring.flushed()) <= self.state.store.commands
    }

    /// Returns whether a vote and a provisional no-op fit.
    pub(crate) fn fits_no_op(&self) -> bool {
        self.fits_control(3 * HEADER)
    }

    /// Returns the number of bytes in the ring from `start` on.
    fn bytes_since(&self, start: Position) -> usize {
        self.ring.accepted().since(start) as usize * UNIT
    }
}
