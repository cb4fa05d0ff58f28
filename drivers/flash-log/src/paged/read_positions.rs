//! Remembered read positions, which make sequential reads fast.

use quoring_core::LogIndex;

use super::buffers::Buffers;
use super::page::PageState;
use super::pages::Pages;
use super::records::ReadPosition;

/// The number of concurrent readers: two followers of a cluster of three, and the application.
const READERS: usize = 3;

/// The positions at which the last reads ended.
#[derive(Clone, Debug)]
pub(super) struct ReadPositions {
    positions: [ReadPosition; READERS],
}

impl ReadPositions {
    pub(super) const NONE: Self = Self { positions: [ReadPosition::NONE; READERS] };

    /// Discards all positions. Necessary after a page is erased or entries are replaced.
    pub(super) fn forget(&mut self) {
        for position in &mut self.positions {
            position.next = ReadPosition::NONE.next;
        }
    }

    /// Returns the nearest position before entry `index` on its page.
    pub(super) fn find<B: Buffers>(&self, index: LogIndex, pages: &Pages<B>) -> Option<&ReadPosition> {
        let mut nearest: Option<&ReadPosition> = None;
        for position in &self.positions {
            let page = pages.get(usize::from(position.page));
            let is_usable = position.next <= index && page.is(PageState::Live) && page.holds(index);
            if is_usable && nearest.is_none_or(|other| position.next > other.next) {
                nearest = Some(position);
            }
        }
        nearest
    }

    /// Stores the new position of the reader that expected entry `from` next.
    pub(super) fn remember(&mut self, from: LogIndex, position: ReadPosition) {
        let priority = |other: &ReadPosition| if other.next == from { LogIndex::ZERO } else { other.next.next() };
        // Replace the position of the same reader, else an unused one, else the one that is
        // furthest behind.
        let readers = self.positions.iter_mut();
        if let Some(reader) = readers.reduce(|best, other| if priority(other) < priority(best) { other } else { best })
        {
            *reader = position;
        }
    }
}
