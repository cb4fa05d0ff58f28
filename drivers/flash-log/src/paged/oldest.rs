//! Finding the oldest page of the log. Before it, there may be pages whose erase was interrupted or
//! has failed.

use quoring_ports::Medium;

use super::PagedLog;
use super::buffers::Buffers;
use super::failure::Failure;
use super::page::PageState;

/// Where replay looks for pages that no longer belong to the log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Search {
    /// Most logs have none, and the search would read a page once more.
    Nowhere,
    /// Up to the first intact page. That is enough after a power loss.
    OldestPages,
    /// Everywhere, because a page that cannot be erased may stay intact.
    AllPages,
}

impl Search {
    /// Returns the search for the next reading, if one with this search has failed.
    pub(super) const fn wider(self) -> Self {
        match self {
            Self::Nowhere => Self::OldestPages,
            Self::OldestPages | Self::AllPages => Self::AllPages,
        }
    }
}

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Drops each page that is damaged or followed by a gap, and all pages before it. Returns the
    /// last damage, for the case that the entries are still needed.
    pub(super) fn drop_broken_oldest(
        &mut self,
        search: Search,
    ) -> Result<Option<Failure<M::Error>>, Failure<M::Error>> {
        let mut broken = None;
        let mut next = self.pages.oldest().filter(|_| search != Search::Nowhere);
        while let Some(number) = next {
            next = self.pages.next(number);
            match self.check_older_page(number) {
                Ok(()) if search == Search::OldestPages => break,
                Ok(()) => continue,
                // The note stays, because any later error ends this reading.
                Err(Failure::Noted) => broken = Some(Failure::Noted),
                Err(failure) => return Err(failure),
            }
            while let Some(oldest) = self.pages.oldest().filter(|oldest| Some(*oldest) != next) {
                self.pages.set_state(oldest, PageState::Stale);
            }
        }
        Ok(broken)
    }

    /// Checks that a page has all batches that the next one counts on, if there is a next one.
    fn check_older_page(&mut self, number: usize) -> Result<(), Failure<M::Error>> {
        let Some(expected) = self.expected(number)? else { return Ok(()) };
        let mut scan = self.begin_scan(number);
        match self.io.find_damage(&mut scan, expected)? {
            Some(flaw) => Err(self.io.corrupt(number, scan.found_at, flaw)),
            None => Ok(()),
        }
    }
}
