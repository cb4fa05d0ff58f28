//! The state of one log page, in RAM.

use quoring_core::LogIndex;

use super::format::Format;
use super::headers::PageHeader;

/// An entry of the page table.
#[derive(Clone, Copy, Debug)]
#[repr(C)] // Small cores reach single bytes with short instructions only at the beginning.
pub struct Page {
    pub(super) state: PageState,
    /// The page contains a reset record.
    pub(super) has_reset: bool,
    /// The page may contain an entry that replaced an earlier one on the same page.
    pub(super) has_replacements: bool,
    /// The page contains the remains of an interrupted write.
    pub(super) torn: bool,
    pub(super) health: Health,
    /// Entries were replaced since `live` was counted, so it may be too high.
    pub(super) needs_recount: bool,
    pub(super) batches: u16,
    pub(super) sequence: u32,
    pub(super) salt: u32,
    /// The seed of the checksums of its batches.
    pub(super) seed: u32,
    /// Bytes of live records.
    pub(super) live: u32,
    /// The ranks of the page in the order of the log. A merged page has the ranks of all its
    /// sources.
    pub(super) first_rank: u32,
    pub(super) last_rank: u32,
    /// The live entries of the page; none if `end` is before `begin`.
    pub(super) begin: LogIndex,
    pub(super) end: LogIndex,
}

/// The use of a page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PageState {
    /// Unused; must be erased before it is used.
    Dirty,
    /// No part of the log, but its header may be valid. So it must be erased first of all.
    Stale,
    /// Erased and ready for use.
    Clean,
    /// Part of the log.
    Live,
    /// Retired, because it is worn out.
    Worn,
}

/// What the writes and erases of a page have shown since the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Health {
    Good,
    /// The driver has returned an error for it, or an erase has cleared too little.
    Refused,
    /// It was erased once since then.
    OnTrial,
    /// It is worn out. It is retired when its records are not needed any more.
    Worn,
}

impl Health {
    /// Returns the health of the page after a failed write or erase.
    pub(super) const fn after_failure(self) -> Self {
        match self {
            Self::Good => Self::Refused,
            Self::Refused | Self::OnTrial | Self::Worn => Self::Worn,
        }
    }

    /// Returns the health of the page in its next use.
    pub(super) const fn after_erase(self) -> Self {
        match self {
            Self::Good | Self::OnTrial => Self::Good,
            Self::Refused => Self::OnTrial,
            Self::Worn => Self::Worn,
        }
    }
}

impl PageState {
    pub(super) const COUNT: usize = 5;
}

impl Page {
    pub(super) const NONE: Self = Self {
        state: PageState::Dirty,
        sequence: 0,
        salt: 0,
        seed: 0,
        first_rank: 0,
        last_rank: 0,
        batches: 0,
        begin: LogIndex(1),
        end: LogIndex::ZERO,
        has_reset: false,
        has_replacements: false,
        torn: false,
        health: Health::Good,
        live: 0,
        needs_recount: false,
    };

    /// An unused page before the first replay. It is all zeros, so a table of them is built in its
    /// place and not on the stack.
    pub(super) const ZERO: Self = Self { begin: LogIndex::ZERO, ..Self::NONE };

    /// Takes the numbers from the header of the page.
    pub(super) fn take_header(&mut self, header: &PageHeader, format: &Format) {
        self.sequence = header.sequence;
        self.salt = header.salt;
        self.first_rank = header.first_rank;
        self.last_rank = header.last_rank;
        self.seed = format.page_seed(header.sequence, header.salt);
    }

    /// Returns whether this page has all ranks of the `other` one.
    pub(super) const fn covers(&self, other: &Self) -> bool {
        self.first_rank <= other.first_rank && other.last_rank <= self.last_rank
    }

    /// Returns whether replay has dropped this page as an incomplete merged one.
    pub(super) const fn is_unfinished(&self) -> bool {
        self.is(PageState::Dirty) && self.sequence > 0
    }

    pub(super) const fn is(&self, state: PageState) -> bool {
        self.state as u8 == state as u8
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.end.0 < self.begin.0
    }

    /// Adds the entries from `first` to `last`, which have `bytes` bytes.
    pub(super) fn add(&mut self, first: LogIndex, last: LogIndex, bytes: u32) {
        if self.is_empty() || first < self.begin {
            self.begin = first;
        }
        if first <= self.end {
            self.has_replacements = true;
            self.needs_recount = true;
        }
        self.end = last;
        self.live = self.live.saturating_add(bytes);
    }

    /// Adds the live records of the next source to the one batch of a merged page.
    pub(super) const fn absorb(&mut self, source: &Self) {
        if !source.is_empty() {
            if self.is_empty() {
                self.begin = source.begin;
            }
            self.end = source.end;
        }
        self.has_reset |= source.has_reset;
        self.live += source.live;
        self.batches = 1;
    }

    /// Returns whether `index` is a live entry of this page.
    pub(super) fn holds(&self, index: LogIndex) -> bool {
        self.begin <= index && index <= self.end
    }

    /// Removes the entries from `index` on, which another page replaced.
    pub(super) fn trim(&mut self, index: LogIndex) {
        if !self.is_empty() && index <= self.end {
            self.end = index.previous();
            self.needs_recount = true;
        }
    }

    /// Removes all entries and records.
    pub(super) const fn clear(&mut self) {
        (self.begin, self.end) = (LogIndex(1), LogIndex::ZERO);
        self.live = 0;
        self.needs_recount = false;
    }
}
