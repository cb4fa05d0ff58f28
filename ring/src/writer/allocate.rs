//! Space allocation for records.

use super::{AppendError, Writer};
use crate::position::{Position, UNIT};
use crate::record::{HEADER, Header, Kind};
use crate::sync::{Ordering::Relaxed, Ordering::Release, Step, fence};

impl Writer<'_> {
    /// Returns the size in bytes of the largest record, padding included, that can be appended now
    /// as the next entry.
    pub fn room(&mut self) -> usize {
        self.free_run().min(self.record_limit())
    }

    /// Returns the size in bytes of the largest free part of the arena that the next entry can
    /// begin.
    fn free_run(&self) -> usize {
        let free = self.ring.arena.units() - self.accepted.since(self.flushed());
        let in_place = self.ring.arena.units_to_end(self.accepted).min(free);
        let after_pad = free - in_place;
        if self.has_slots(1) { in_place.max(after_pad) as usize * UNIT } else { 0 }
    }

    /// Returns whether `count` records with `bytes` bytes in all can be appended now as the next
    /// entries.
    pub fn takes(&mut self, bytes: usize, count: u32) -> bool {
        // If one record of the whole size fits, the smaller ones fit too: the space that they leave
        // unused before a pad is smaller than the last record.
        bytes <= self.free_run() && self.has_slots(count as usize)
    }

    /// Returns whether the next `count` entries have free slots. If the last one has, all have,
    /// because the other slots belong to older records.
    pub(super) fn has_slots(&self, count: usize) -> bool {
        count == 0 || count <= self.slots() && self.slot_is_durable(self.last.wrapping_add(count as u64))
    }

    /// Allocates space for an entry, after checking that it may be appended.
    pub(super) fn allocate_entry(&mut self, header: &Header, index: u64) -> Result<Position, AppendError> {
        if !header.is_entry_of(index) {
            return Err(AppendError::NotAnEntry);
        }
        if index <= self.committed {
            return Err(AppendError::Committed);
        }
        if index - 1 > self.last {
            return Err(AppendError::Gap);
        }
        // A new index takes the slot of an older entry, which can then be read only from the store.
        if index > self.last && !self.slot_is_durable(index) {
            return Err(AppendError::Full);
        }
        self.allocate(header.size())
    }

    /// Returns whether the record in the slot of `index` is durable.
    pub(super) fn slot_is_durable(&self, index: u64) -> bool {
        // A record is durable if it starts before `flushed`. The others start at most one ring
        // length after it.
        let is_durable = |owner: Position| owner.since(self.flushed()) >= self.ring.arena.units();
        self.ring.find(index, Relaxed).is_none_or(is_durable)
    }

    /// Allocates `size` bytes in one piece, after a pad if they do not fit before the end of the
    /// arena. Only durable records are overwritten.
    pub(super) fn allocate(&mut self, size: usize) -> Result<Position, AppendError> {
        if size > self.record_limit() {
            return Err(AppendError::TooLarge);
        }
        let units = (size / UNIT) as u32;
        let to_end = self.ring.arena.units_to_end(self.accepted);
        let pad = if units > to_end { to_end } else { 0 };
        let start = self.accepted.advanced(pad);
        let end = start.advanced(units);
        if end.since(self.flushed()) > self.ring.arena.units() {
            return Err(AppendError::Full);
        }
        self.reclaim(end);
        if start != self.accepted {
            self.pad(start);
        }
        Ok(start)
    }

    /// Removes durable records to make space up to `end`, no more than needed, so that slow readers
    /// find as many records as possible.
    pub(super) fn reclaim(&mut self, end: Position) {
        let capacity = self.ring.arena.units();
        if end.since(self.tail) > capacity {
            self.tail = end.advanced(capacity.wrapping_neg());
            self.ring.marks.core.tail.store(self.tail.get(), Relaxed);
            fence(Step::Reclaim, Release);
        }
    }

    /// Fills the rest of the arena before `start`.
    fn pad(&mut self, start: Position) {
        let len = (start.since(self.accepted) as usize * UNIT).saturating_sub(HEADER) as u16;
        let header = Header { checksum: 0, term: 0, index_low: 0, len, kind: Kind::Pad, flags: 0 };
        self.ring.arena.taken(self.accepted, HEADER).store_bytes(&header.encode());
    }
}
