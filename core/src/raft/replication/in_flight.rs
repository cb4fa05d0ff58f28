//! The appends with entries that are in flight to a peer.

use core::hash::{Hash, Hasher};

use heapless::Vec;
use quoring_ring::Expected;

use crate::base::shift::shift_by_one;
use crate::base::types::LogIndex;

/// The maximum number of appends with entries in flight to one peer.
pub const IN_FLIGHT: usize = 16;

/// The appends with entries that are in flight to a peer, oldest first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct InFlight {
    /// The size of their records in bytes.
    bytes: u32,
    appends: Vec<InFlightAppend, IN_FLIGHT>,
}

/// One append with entries.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[repr(C, packed(2))] // Without padding, a peer takes 32 bytes less.
struct InFlightAppend {
    /// The low half of the index of its last entry. The whole index would take twice the memory.
    last: u32,
    /// The size of its records in bytes.
    bytes: u16,
}

impl InFlight {
    pub(super) const fn new() -> Self {
        Self { bytes: 0, appends: Vec::new() }
    }

    pub(super) const fn bytes(&self) -> u32 {
        self.bytes
    }

    pub(crate) fn len(&self) -> usize {
        self.appends.len()
    }

    /// Adds an append with entries up to `last`. It has less than 64 KiB.
    pub(super) fn push(&mut self, last: LogIndex, bytes: u32) {
        // This cannot fail: the caller checked the number of appends.
        self.appends.push(InFlightAppend { last: last.0 as u32, bytes: bytes as u16 }).ok().expected();
        self.bytes = self.bytes.wrapping_add(bytes);
    }

    /// Removes the appends that the peer has received. `next` is the next entry to send.
    pub(super) fn receive(&mut self, received: LogIndex, next: LogIndex) {
        if received.next() >= next {
            return self.clear();
        }
        let gap = next.0.wrapping_sub(received.0);
        while let Some(append) = self.appends.first().filter(|append| append.distance(next) >= gap) {
            self.bytes = self.bytes.saturating_sub(append.bytes.into());
            shift_by_one(&mut self.appends);
            self.appends.pop();
        }
    }

    pub(super) fn clear(&mut self) {
        self.appends.clear();
        self.bytes = 0;
    }

    pub(super) fn assert_invariants(&self, next: LogIndex) {
        assert_eq!(
            self.appends.iter().map(|append| u32::from(append.bytes)).sum::<u32>(),
            self.bytes,
            "the bytes in flight do not add up"
        );
        let is_between = |append: &InFlightAppend| (1..=next.0).contains(&append.distance(next));
        assert!(self.appends.iter().all(is_between), "in flight beyond {next}: {self:?}");
    }
}

impl InFlightAppend {
    /// Returns how far the last entry is before `next`. That is less than 2^32 entries, because few
    /// appends are in flight and each fits into a message.
    fn distance(&self, next: LogIndex) -> u64 {
        (next.0 as u32).wrapping_sub(self.last).into()
    }
}

impl Hash for InFlight {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.appends.iter().for_each(|append| append.hash(state));
    }
}
