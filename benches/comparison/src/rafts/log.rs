//! A log in memory, for crates that leave the storage of entries to the application.

use std::collections::VecDeque;

use serde::Serialize;

use crate::codec;

/// The capacity of the log in entries.
const CAPACITY: usize = 1024;
/// The number of entries that are removed when the log is full. All nodes have applied them long
/// before.
const SURPLUS: usize = CAPACITY / 2;

/// The newest entries in order. Each one is also written to the medium. Nothing is allocated after
/// the start.
pub(crate) struct Log<T> {
    /// The position of the first entry.
    pub(crate) first: u64,
    entries: VecDeque<T>,
}

impl<T> Default for Log<T> {
    fn default() -> Self {
        Self { first: 0, entries: VecDeque::with_capacity(CAPACITY) }
    }
}

impl<T: Serialize> Log<T> {
    /// Returns the position of the next entry.
    pub(crate) fn end(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    /// Appends an entry. Removes old ones if the log is full.
    pub(crate) fn push(&mut self, entry: T) {
        if self.entries.len() == CAPACITY {
            self.purge(self.first + SURPLUS as u64);
        }
        codec::store(&entry);
        self.entries.push_back(entry);
    }

    /// Removes the entries before a position.
    pub(crate) fn purge(&mut self, below: u64) {
        let gone = below.saturating_sub(self.first).min(self.entries.len() as u64);
        self.entries.drain(..gone as usize);
        self.first += gone;
    }

    /// Removes the entries from a position on.
    pub(crate) fn truncate(&mut self, from: u64) {
        self.entries.truncate(from.saturating_sub(self.first) as usize);
    }

    /// Returns the entries from one position up to another.
    pub(crate) fn range(&self, from: u64, to: u64) -> impl Iterator<Item = &T> {
        let place = |position: u64| position.saturating_sub(self.first).min(self.entries.len() as u64) as usize;
        self.entries.range(place(from)..place(to))
    }
}
