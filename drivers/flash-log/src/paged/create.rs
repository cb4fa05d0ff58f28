//! Creating and copying a log.

use quoring_core::{EntryId, HardState};
use quoring_ports::Medium;
use quoring_ring::DEFAULT_CRC32C;

use super::buffers::{Aligned, Buffers};
use super::format::Format;
use super::io::{self, Io};
use super::page::Page;
use super::pages::Pages;
use super::read_positions::ReadPositions;
use super::snapshots::Snapshots;
use super::steps::StepProgress;
use super::vote_payload::VotePayload;
use super::{EraseFrom, Layout, LayoutError, Owner, PagedLog, Phase};

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD>
{
    /// Creates the log of `owner` on `medium`. Call [`recover`](quoring_ports::LogStore::recover)
    /// before anything else.
    ///
    /// # Errors
    /// See [`LayoutError`].
    pub fn new(medium: M, owner: Owner, layout: Layout) -> Result<Self, LayoutError> {
        let buffers = || (const { [Page::ZERO; MAX_PAGES] }, [0; MAX_PAGES], Aligned([0; MAX_RECORD]));
        Self::with_buffers(medium, owner, layout, (MAX_PAGES, MAX_RECORD), buffers)
    }

    /// Creates a log of `MAX_PAGES` pages, and gives the rest of the medium to the snapshots.
    #[cfg(feature = "nor")]
    #[inline(always)] // Otherwise the log would be on the stack once more.
    pub(crate) fn on_whole(medium: M, owner: Owner) -> Result<Self, LayoutError> {
        const {
            assert!(
                MAX_RECORD.is_multiple_of(16) && MAX_RECORD >= 96,
                "FRAME must be a multiple of 16, and 96 or more"
            );
            assert!(MAX_PAGES >= 3, "LOG_PAGES must be 3 or more");
        };
        let rest = medium.geometry().pages.saturating_sub(MAX_PAGES as u32);
        if rest < 2 {
            // Without snapshots the log would fill up, and the cluster would stop.
            return Err(LayoutError::NoSnapshots { pages: MAX_PAGES as u32 + 2 });
        }
        Self::new(medium, owner, Layout { log_pages: MAX_PAGES as u16, snapshot_pages: (rest / 2) as u16 })
    }
}

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Creates a log whose `buffers` have space for this many `pages`, and for a `record` of this
    /// many bytes.
    // The buffers come from a function: as arguments, arrays would be on the stack once more.
    #[inline(always)]
    pub(super) fn with_buffers(
        medium: M,
        owner: Owner,
        layout: Layout,
        (pages, record): (usize, usize),
        buffers: impl FnOnce() -> (B::Table, B::Order, B::Record),
    ) -> Result<Self, LayoutError> {
        let geometry = medium.geometry();
        let largest = record as u32;
        if geometry.word as usize > MAX_WORD {
            return Err(LayoutError::WordSize(geometry.word));
        }
        if usize::from(layout.log_pages) > pages {
            return Err(LayoutError::TooManyPages(u32::from(layout.log_pages)));
        }
        if !record.is_multiple_of(16) || io::max_read(&medium, record) < 64 || record > 1 << 17 {
            return Err(LayoutError::RecordSize(largest));
        }
        let format = Format::new(owner, layout, geometry, DEFAULT_CRC32C, largest)?;
        let (table, order, buffer) = buffers();
        Ok(Self {
            page_capacity: format.guaranteed(format.usable(), largest),
            last_page_capacity: format.guaranteed(format.usable().saturating_sub(format.vote_reserve()), largest),
            io: Io::new(medium, format, buffer),
            pages: Pages::new(table, order, layout.log_pages),
            snapshots: Snapshots::NONE,
            phase: Phase::Opened,
            progress: StepProgress::NEW,
            tail: 0,
            erase_from: EraseFrom::NEVER,
            has_new_page: false,
            is_tail_unproven: false,
            refusals: 0,
            pauses_between_erases: false,
            replays_at_once: false,
            sequence: 0,
            salt: 0,
            last: EntryId::ZERO,
            hard_state: HardState::BLANK,
            vote_payload: VotePayload::NONE,
            read_positions: ReadPositions::NONE,
        })
    }
}

impl<M: Clone, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize> Clone
    for PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD>
{
    fn clone(&self) -> Self {
        Self {
            io: self.io.clone(),
            pages: self.pages.clone(),
            snapshots: self.snapshots.clone(),
            read_positions: self.read_positions.clone(),
            ..*self
        }
    }
}
