//! The page table: the state of each log page, in RAM.

use quoring_core::LogIndex;

use super::buffers::Buffers;
use super::format::PageHeader;

/// An entry of the page table.
#[derive(Clone, Copy, Debug)]
pub struct Page {
    pub(super) state: PageState,
    pub(super) sequence: u32,
    pub(super) salt: u32,
    /// The ranks of the page in the order of the log. A merged page has the ranks of all its
    /// sources.
    pub(super) first_rank: u32,
    pub(super) last_rank: u32,
    pub(super) batches: u16,
    /// The live entries of the page; none if `end` is before `begin`.
    pub(super) begin: LogIndex,
    pub(super) end: LogIndex,
    /// The page holds a reset record.
    pub(super) has_reset: bool,
    /// The page may hold an entry that replaced an earlier one on the same page.
    pub(super) has_replacements: bool,
    /// The page holds the remains of an interrupted write.
    pub(super) torn: bool,
    /// The page no longer holds its bits. It is given up when its records are not needed any more.
    pub(super) is_worn: bool,
    /// Bytes of live records.
    pub(super) live: u32,
    /// Entries were replaced since `live` was counted, so it may be too high.
    pub(super) needs_recount: bool,
}

/// The use of a page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PageState {
    /// Unused; must be erased before it is used.
    Dirty,
    /// Replaced by a merged page. Its header is still valid, so it must be erased first of all.
    Stale,
    /// Erased and ready for use.
    Clean,
    /// Part of the log.
    Live,
    /// Given up, because it no longer holds its bits.
    Worn,
}

impl PageState {
    const COUNT: usize = 5;
}

impl Page {
    pub(super) const NONE: Self = Self {
        state: PageState::Dirty,
        sequence: 0,
        salt: 0,
        first_rank: 0,
        last_rank: 0,
        batches: 0,
        begin: LogIndex(1),
        end: LogIndex::ZERO,
        has_reset: false,
        has_replacements: false,
        torn: false,
        is_worn: false,
        live: 0,
        needs_recount: false,
    };

    /// Returns an empty live page with this header.
    pub(super) const fn begun(header: &PageHeader) -> Self {
        let PageHeader { sequence, salt, first_rank, last_rank, .. } = *header;
        Self { state: PageState::Live, sequence, salt, first_rank, last_rank, ..Self::NONE }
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
        self.has_replacements |= first <= self.end;
        self.needs_recount |= first <= self.end;
        self.end = last;
        self.live = self.live.saturating_add(bytes);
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
        (self.live, self.needs_recount) = (0, false);
    }
}

/// The page table.
#[derive(Clone, Debug)]
pub(super) struct Pages<B: Buffers> {
    table: B::Table,
    count: usize,
    /// The numbers of the live pages in the order of their ranks, then unused numbers.
    order: B::Order,
    /// The number of pages in each state.
    states: [u16; PageState::COUNT],
    /// Entries up to this one may be removed.
    purge_limit: LogIndex,
    /// The number of oldest pages that hold only removable entries, and of those without any live
    /// entry. The newest page does not count.
    droppable: u16,
    empty: u16,
    /// Some page may need to be [recounted](Page::needs_recount).
    recount_needed: bool,
    /// The last snapshot could not be read back.
    pub(super) has_worn_snapshot: bool,
    /// A live page with a mended batch, which must be written anew; `u16::MAX` for none.
    weak: u16,
}

impl<B: Buffers> Pages<B> {
    /// Creates a table of `count` unused pages. `table` consists of [`Page::NONE`].
    pub(super) const fn new(table: B::Table, order: B::Order, count: usize) -> Self {
        let mut states = [0; PageState::COUNT];
        states[PageState::Dirty as usize] = count as u16;
        Self {
            table,
            count,
            order,
            states,
            purge_limit: LogIndex::ZERO,
            droppable: 0,
            empty: 0,
            recount_needed: false,
            has_worn_snapshot: false,
            weak: u16::MAX,
        }
    }

    /// Marks all pages as unused.
    pub(super) fn clear(&mut self) {
        // Names all fields, so that none is forgotten.
        let Self {
            table,
            count,
            order: _,
            states,
            purge_limit,
            droppable,
            empty,
            recount_needed,
            has_worn_snapshot,
            weak,
        } = self;
        table.as_mut().fill(Page::NONE);
        *states = [0; PageState::COUNT];
        states[PageState::Dirty as usize] = *count as u16;
        (*purge_limit, *droppable, *empty) = (LogIndex::ZERO, 0, 0);
        (*recount_needed, *has_worn_snapshot, *weak) = (false, false, u16::MAX);
    }

    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(super) fn get(&self, number: usize) -> &Page {
        self.table.as_ref().get(number).unwrap_or(&Page::NONE)
    }

    pub(super) fn set(&mut self, number: usize, page: Page) {
        let Some(entry) = self.table.as_mut().get_mut(..self.count).and_then(|pages| pages.get_mut(number)) else {
            return;
        };
        let before = core::mem::replace(entry, page);
        self.recount_needed |= page.needs_recount;
        if self.weak() == Some(number) && !page.is(PageState::Live) {
            self.weak = u16::MAX;
        }
        if before.is(PageState::Live) {
            // Moves the later pages down. The count of live pages then drops the last number.
            let position = self.order().iter().take_while(|other| usize::from(**other) != number).count();
            let live = self.order().len();
            shift(self.order.as_mut().iter_mut().take(live).skip(position).rev(), 0);
        }
        if let Some(count) = self.states.get_mut(before.state as usize) {
            *count -= 1;
        }
        if page.is(PageState::Live) {
            let before = |other: &&u16| {
                let other = usize::from(**other);
                (self.get(other).first_rank, other) < (page.first_rank, number)
            };
            let position = self.order().iter().take_while(before).count();
            shift(self.order.as_mut().iter_mut().skip(position), number as u16);
        }
        if let Some(count) = self.states.get_mut(page.state as usize) {
            *count += 1;
        }
        self.count_oldest();
    }

    /// Returns a page that must be written anew before its bits get worse.
    pub(super) fn weak(&self) -> Option<usize> {
        (self.weak < u16::MAX).then_some(self.weak.into())
    }

    pub(super) const fn set_weak(&mut self, number: usize) {
        self.weak = number as u16;
    }

    pub(super) fn set_state(&mut self, number: usize, state: PageState) {
        self.set(number, Page { state, ..*self.get(number) });
    }

    /// Changes the content of a page, but neither its state nor its ranks. If `change` alters the
    /// entries of an older page, call [`count_oldest`](Self::count_oldest) afterwards.
    pub(super) fn update(&mut self, number: usize, change: impl FnOnce(&mut Page)) {
        if let Some(page) = self.table.as_mut().get_mut(number) {
            change(page);
            self.recount_needed |= page.needs_recount;
        }
    }

    /// Changes the content of all live pages, but neither their states nor their ranks.
    pub(super) fn update_live(&mut self, mut change: impl FnMut(&mut Page)) {
        for number in self.order.as_ref().iter().take(self.order().len()) {
            if let Some(page) = self.table.as_mut().get_mut(usize::from(*number)) {
                change(page);
                self.recount_needed |= page.needs_recount;
            }
        }
        self.count_oldest();
    }

    pub(super) fn all(&self) -> &[Page] {
        self.table.as_ref().get(..self.count).unwrap_or_default()
    }

    /// Returns the numbers of the live pages in the order of their ranks.
    fn order(&self) -> &[u16] {
        self.order.as_ref().get(..usize::from(self.states[PageState::Live as usize])).unwrap_or_default()
    }

    /// Panics if the table contradicts itself. For tests.
    pub(super) fn assert_invariants(&self) {
        let rank = |number: &u16| (self.get(usize::from(*number)).first_rank, *number);
        assert!(
            self.order().is_sorted_by(|before, next| rank(before) < rank(next)),
            "pages are in the order of their ranks"
        );
        assert!(
            self.order().iter().all(|number| self.get(usize::from(*number)).is(PageState::Live)),
            "the order has live pages only"
        );
        for state in [PageState::Dirty, PageState::Stale, PageState::Clean, PageState::Live, PageState::Worn] {
            let count = self.all().iter().filter(|page| page.is(state)).count();
            assert_eq!(self.states.get(state as usize).copied().map(usize::from), Some(count), "{state:?}");
        }
        assert_eq!(
            self.free(),
            self.all().iter().filter(|page| !page.is(PageState::Live) && !page.is(PageState::Worn)).count(),
            "the order has all live pages"
        );
        let trimmed = self.all().iter().any(|page| page.is(PageState::Live) && page.needs_recount);
        assert!(self.recount_needed || !trimmed, "a page that must be recounted is remembered");
        let head = self.newest();
        let older = || self.in_order().filter(|number| Some(*number) != head).map(|number| self.get(number));
        let gone = older().take_while(|page| page.is_empty() || page.end <= self.purge_limit).count();
        let empty = older().take_while(|page| page.is_empty()).count();
        assert_eq!((self.droppable(), usize::from(self.empty)), (gone, empty), "the counts of the oldest pages");
        let begin = self.in_order().map(|number| self.get(number)).find(|page| !page.is_empty()).map(|page| page.begin);
        assert_eq!(self.first_entry(), begin, "the beginning of the log");
    }

    /// Returns the first page in this state after the newest page. So the pages take turns, and
    /// wear alike.
    #[cfg_attr(target_pointer_width = "32", inline(always))]
    pub(super) fn find(&self, state: PageState) -> Option<usize> {
        if self.has(state) { self.search(state) } else { None }
    }

    fn search(&self, state: PageState) -> Option<usize> {
        let next = self.newest().map_or(0, |newest| newest + 1);
        (next..self.count).chain(0..next).find(|number| self.get(*number).is(state))
    }

    /// Returns whether there is a page in this state.
    pub(super) fn has(&self, state: PageState) -> bool {
        self.states.get(state as usize).is_some_and(|count| *count > 0)
    }

    /// Returns a live page that must be recounted.
    pub(super) fn page_to_recount(&mut self) -> Option<usize> {
        if self.recount_needed {
            let mut live = self.order().iter().map(|number| usize::from(*number));
            let found = live.find(|number| self.get(*number).needs_recount);
            self.recount_needed = found.is_some();
            return found;
        }
        None
    }

    /// Returns the number of pages that can be used and are not part of the log.
    #[cfg_attr(target_pointer_width = "32", inline(always))]
    pub(super) fn free(&self) -> usize {
        self.usable() - self.order().len()
    }

    /// Returns the number of pages that were not given up.
    pub(super) fn usable(&self) -> usize {
        self.count - self.states.get(PageState::Worn as usize).map_or(0, |count| usize::from(*count))
    }

    /// Returns the oldest live page.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(super) fn oldest(&self) -> Option<usize> {
        self.order().first().map(|number| usize::from(*number))
    }

    /// Returns the live pages from the oldest to the newest.
    pub(super) fn in_order(&self) -> impl Iterator<Item = usize> {
        let mut end = None;
        let numbers = self.order().iter().map(|number| usize::from(*number));
        // Skip the sources of a merged page.
        numbers.filter(move |number| {
            let Page { first_rank, last_rank, .. } = *self.get(*number);
            let is_next = end.is_none_or(|end| first_rank > end);
            if is_next {
                end = Some(last_rank);
            }
            is_next
        })
    }

    /// Returns the live page after this one.
    pub(super) fn next(&self, number: usize) -> Option<usize> {
        let last = self.get(number).last_rank;
        self.order().iter().map(|number| usize::from(*number)).find(|number| self.get(*number).first_rank > last)
    }

    /// Returns the live page before this one.
    pub(super) fn previous(&self, number: usize) -> Option<usize> {
        let first = self.get(number).first_rank;
        self.order().iter().rev().map(|number| usize::from(*number)).find(|number| self.get(*number).last_rank < first)
    }

    /// Returns the newest page, on which batches are written.
    pub(super) fn newest(&self) -> Option<usize> {
        let last = usize::from(self.states[PageState::Live as usize]).wrapping_sub(1);
        self.order.as_ref().get(last).map(|number| usize::from(*number))
    }

    /// Returns the last entry that may be removed.
    pub(super) const fn purge_limit(&self) -> LogIndex {
        self.purge_limit
    }

    pub(super) fn set_purge_limit(&mut self, index: LogIndex) {
        let counted = if index >= self.purge_limit { self.droppable } else { self.empty };
        self.purge_limit = index;
        self.droppable = self.count_droppable(counted, index);
    }

    /// Returns how many of the oldest pages may be erased. The newest page never may.
    pub(super) const fn droppable(&self) -> usize {
        self.droppable as usize
    }

    /// Returns how many of the oldest pages could be erased if entries up to `index` might go.
    pub(super) fn droppable_below(&self, index: LogIndex) -> usize {
        usize::from(self.count_droppable(self.empty, index))
    }

    /// Returns the index of the first live entry.
    pub(super) fn first_entry(&self) -> Option<LogIndex> {
        let page = self.get(usize::from(*self.order().get(usize::from(self.empty))?));
        (!page.is_empty()).then_some(page.begin)
    }

    /// Recounts the oldest pages that may be erased.
    pub(super) fn count_oldest(&mut self) {
        self.empty = self.count_more(0, Page::is_empty);
        self.droppable = self.count_droppable(self.empty, self.purge_limit);
    }

    /// Counts the oldest pages that may be erased if entries up to `index` may go. The first
    /// `known` pages are known to be among them.
    fn count_droppable(&self, known: u16, index: LogIndex) -> u16 {
        self.count_more(known, |page| page.is_empty() || page.end <= index)
    }

    fn count_more(&self, known: u16, counts: impl Fn(&Page) -> bool) -> u16 {
        let older = self.order().iter().take(self.order().len().saturating_sub(1)).skip(usize::from(known));
        let more = older.take_while(|number| counts(self.get(usize::from(**number)))).count();
        known + more as u16
    }
}

/// Puts `number` into the first place, and moves each number to the next one.
fn shift<'a>(places: impl Iterator<Item = &'a mut u16>, mut number: u16) {
    places.for_each(|place| core::mem::swap(place, &mut number));
}
