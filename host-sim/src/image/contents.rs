//! The contents of a log image: pages, batches, records and snapshots.

use anyhow::{Result, bail};
use embassy_futures::block_on;
use quoring::store::LogStore;
use quoring::store::paged::{Error, Finding, LayoutError, Origin, PageHeader, PagedLog, SnapshotHeader};
use quoring_core::{Recovered, Recovery, RequestId};
use quoring_ring::{DEFAULT_CRC32C, HEADER, Header, Kind, extend};

use super::{Image, LogAction, LogLocation, other_version, with_record_limit};

/// The largest number of pages of a log.
pub(crate) const PAGES: usize = 4096;
/// Size in bytes of the largest word.
pub(crate) const WORD: usize = 256;
/// The number of bytes that are shown of a command.
const PREVIEW: usize = 24;

#[derive(Debug)]
pub(crate) struct Contents {
    pub(crate) location: Option<LogLocation>,
    pub(super) pages: Vec<Page>,
    /// The finished snapshots, each with the number of its slot.
    pub(super) snapshots: Vec<(u8, SnapshotHeader)>,
    pub(crate) outcome: StartOutcome,
    /// Remarks about the file.
    pub(crate) notes: Vec<String>,
}

/// What a node would do if it started from the image.
#[derive(Debug)]
pub(crate) enum StartOutcome {
    /// It continues from this state.
    Continues(Box<Recovered>),
    /// It begins an empty log, for this reason.
    BeginsEmpty(String),
    /// It refuses to start, for this reason.
    Refuses(String),
    /// It refuses to start, because the image contains no log.
    NoLog(String),
    /// It is unknown, because the file lacks this part of the log.
    Incomplete(String),
    /// It is unknown, because the log cannot be read for this reason.
    Unreadable(String),
}

#[derive(Debug)]
pub(crate) struct Page {
    pub(super) number: u32,
    pub(super) state: PageState,
    pub(super) header: Option<PageHeader>,
    pub(super) items: Vec<PageItem>,
}

named_enum! {
    /// The role of a page in the log. Pages in the first four states have a header.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub(crate) enum PageState {
        /// Its records belong to the log.
        Live = "live",
        /// A later page has replaced it.
        Replaced = "replaced",
        /// It was to replace other pages, and was not finished.
        Unfinished = "unfinished",
        /// It is damaged, but a snapshot covers its entries.
        Skipped = "skipped",
        Free = "free",
        /// It is free, but must be erased before it is used.
        NotErased = "not erased",
        OtherVersion = "other version",
        /// The file lacks bytes of it.
        Missing = "missing",
    }
}

#[derive(Debug)]
pub(crate) struct PageItem {
    pub(super) offset: u32,
    pub(super) kind: ItemKind,
}

#[derive(Debug)]
pub(crate) enum ItemKind {
    /// A complete batch.
    Batch { number: u16, bytes: u32, records: Vec<FoundRecord> },
    /// A batch that was interrupted by a loss of power.
    Torn { bytes: u32 },
    /// The first bytes of a batch that was interrupted at once.
    TornStart,
    /// Something that no store wrote.
    Damaged(String),
}

#[derive(Clone, Debug)]
pub(crate) struct FoundRecord {
    pub(super) offset: u32,
    pub(super) header: Header,
    /// The index, if the record is an entry.
    pub(super) index: Option<u64>,
    /// The first bytes of the command, if the record contains one.
    pub(super) preview: Option<Vec<u8>>,
    pub(super) usage: RecordUse,
}

named_enum! {
    /// Whether a node still needs a record.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub(crate) enum RecordUse {
        Live = "live",
        /// The node has a snapshot that includes it.
        Covered = "covered",
        /// A later record has replaced it, or the page does not count.
        Dead = "dead",
    }
}

/// Consecutive entries of one term.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct EntryRange {
    pub(super) term: u32,
    pub(super) first: u64,
    pub(super) last: u64,
}

impl Contents {
    /// Returns the contents of an image in which no log was found.
    pub(super) const fn without_log(outcome: StartOutcome) -> Self {
        Self { location: None, pages: Vec::new(), snapshots: Vec::new(), outcome, notes: Vec::new() }
    }

    /// Reads the log whose pages are these bytes.
    pub(crate) fn read(bytes: &[u8], location: LogLocation) -> Result<Self> {
        let mut reader = Reader { image: Image { bytes, geometry: location.geometry }, location };
        let mut contents = with_record_limit(location.geometry.page, &mut reader)?;
        let pages = bytes.chunks(location.geometry.page as usize);
        for (page, bytes) in contents.pages.iter_mut().zip(pages) {
            let is_written = |erased| bytes.iter().any(|&byte| byte != erased);
            if page.state == PageState::Free && location.geometry.erased.is_some_and(is_written) {
                page.state = PageState::NotErased;
            }
            page.add_previews(bytes);
        }
        Ok(contents)
    }

    /// Returns how often each page was erased, if the medium needs erasing. The log uses its pages
    /// in turn, and numbers each use.
    pub(super) fn erases_per_page(&self) -> Option<u32> {
        let location = self.location.filter(|location| location.geometry.erased.is_some())?;
        let newest = self.pages.iter().filter_map(|page| page.header).map(|header| header.sequence).max()?;
        Some(newest.div_ceil(location.layout.log_pages.into()))
    }

    /// Whether the page with this number has a header of the log.
    pub(crate) fn has_header(&self, number: usize) -> bool {
        self.pages.get(number).and_then(|page| page.header).is_some()
    }

    /// Returns the salt of the newest page. On flash, it names the board.
    pub(crate) fn newest_salt(&self) -> u32 {
        let headers = self.pages.iter().filter_map(|page| page.header);
        headers.max_by_key(|header| (header.last_rank, header.sequence)).map_or(0, |header| header.salt)
    }

    pub(super) fn batches(&self) -> usize {
        self.pages.iter().map(Page::batches).sum()
    }

    fn add(&mut self, finding: Finding) {
        let mut page = |number, state, header| self.pages.push(Page { number, state, header, items: Vec::new() });
        let (offset, kind) = match finding {
            Finding::Page { number, header } => return page(number, PageState::Live, Some(header)),
            Finding::Free { number } => return page(number, PageState::Free, None),
            Finding::Unknown { number } => return page(number, PageState::OtherVersion, None),
            Finding::Snapshot { slot, header } => return self.snapshots.push((slot, header)),
            Finding::Record { offset, header } => return self.add_record(offset, header),
            Finding::Batch { offset, number, bytes } => {
                (offset, ItemKind::Batch { number, bytes, records: Vec::new() })
            }
            Finding::Torn { offset, bytes } => (offset, ItemKind::Torn { bytes }),
            Finding::Stray { offset } => (offset, ItemKind::TornStart),
            Finding::Corrupt { offset, damage } => (offset, ItemKind::Damaged(damage.to_string())),
            _ => return,
        };
        if let Some(page) = self.pages.last_mut() {
            page.items.push(PageItem { offset, kind });
        }
    }

    fn add_record(&mut self, offset: u32, header: Header) {
        let Some(page) = self.pages.last_mut() else { return };
        let index = header.kind.is_entry().then(|| extend(page.last_index(), header.index_low));
        if let Some(PageItem { kind: ItemKind::Batch { records, .. }, .. }) = page.items.last_mut() {
            records.push(FoundRecord { offset, header, index, preview: None, usage: RecordUse::Dead });
        }
    }

    /// Finds out which pages belong to the log, by the rules of recovery.
    fn find_roles(&mut self) {
        let is_finished =
            |page: &&Page| page.header.is_some_and(|header| header.origin == Origin::Opened) || page.batches() > 0;
        let headers: Vec<PageHeader> = self.pages.iter().filter(is_finished).filter_map(|page| page.header).collect();
        let can_start = self.outcome.can_start();
        for page in &mut self.pages {
            let (has_batches, is_damaged) = (page.batches() > 0, page.is_damaged());
            let Some(header) = page.header else { continue };
            let replaces = |other: &PageHeader| {
                other.sequence > header.sequence
                    && other.first_rank <= header.first_rank
                    && header.last_rank <= other.last_rank
            };
            if header.origin == Origin::Merged && !has_batches {
                page.state = PageState::Unfinished;
            } else if headers.iter().any(replaces) {
                page.state = PageState::Replaced;
            } else if can_start && is_damaged {
                page.state = PageState::Skipped;
            }
        }
    }

    /// Finds out which records a node still needs.
    fn find_uses(&mut self) {
        let covered = match &self.outcome {
            StartOutcome::Continues(recovered) => recovered.snapshot.map_or(0, |snapshot| snapshot.last.index.0),
            _ => 0,
        };
        let mut pages: Vec<&mut Page> = self.pages.iter_mut().filter(|page| page.state == PageState::Live).collect();
        pages.sort_by_key(|page| page.header.map(|header| header.first_rank));
        let items = pages.into_iter().flat_map(|page| &mut page.items);
        let records = items.flat_map(|item| match &mut item.kind {
            ItemKind::Batch { records, .. } => records.as_mut_slice(),
            _ => &mut [],
        });
        // From the last record to the first: an entry replaces those with the same or a higher
        // index before it.
        let (mut next, mut has_vote) = (u64::MAX, false);
        for record in records.rev() {
            let is_needed = match (record.header.kind, record.index) {
                (_, Some(index)) if index < next => {
                    next = index;
                    true
                }
                (Kind::Vote, _) => !std::mem::replace(&mut has_vote, true),
                (Kind::Reset, _) => std::mem::replace(&mut next, 0) > 0,
                _ => false,
            };
            record.usage = match record.index {
                _ if !is_needed => RecordUse::Dead,
                Some(index) if index <= covered => RecordUse::Covered,
                _ => RecordUse::Live,
            };
        }
    }
}

/// Reads the log in an image.
struct Reader<'b> {
    image: Image<'b>,
    location: LogLocation,
}

impl LogAction for Reader<'_> {
    type Output = Contents;

    fn run<const RECORD: usize>(&mut self) -> Result<Option<Contents>> {
        let Self { image, location } = *self;
        let mut log = match PagedLog::<_, PAGES, WORD, RECORD>::new(image, location.owner, location.layout) {
            Ok(log) => Box::new(log),
            Err(LayoutError::PageTooSmall(_)) => return Ok(None),
            Err(error) => bail!("a log cannot have these sizes: {error}"),
        };
        let no_log = StartOutcome::NoLog(String::new());
        let mut contents = Contents { location: Some(location), ..Contents::without_log(no_log) };
        log.inspect(|finding| contents.add(finding))?;
        let mut recovery = Recovery::new(location.owner.cluster, DEFAULT_CRC32C);
        contents.outcome = match block_on(log.recover(&mut recovery)) {
            Ok(()) => match recovery.finish() {
                Ok(recovered) => StartOutcome::Continues(Box::new(recovered)),
                Err(error) => StartOutcome::Refuses(error.to_string()),
            },
            Err(Error::TooLarge(size)) => bail!("a record of {size} bytes is too large for pages of this size"),
            Err(Error::Version(version)) => other_version("a page", version.into()),
            // The store would advise to begin anew, but only this copy of the log may be damaged.
            Err(Error::Corrupt { page, offset, damage }) => StartOutcome::Refuses(format!(
                "page {page} is damaged at byte {offset}: {damage}; read or copy the log again, \
                 and if the damage is still there, see \"A node has stopped\" in the guide to operations"
            )),
            Err(error) => StartOutcome::Refuses(error.to_string()),
        };
        contents.find_roles();
        contents.find_uses();
        Ok(Some(contents))
    }
}

impl StartOutcome {
    pub(crate) const fn can_start(&self) -> bool {
        matches!(self, Self::Continues(_) | Self::BeginsEmpty(_))
    }
}

impl Page {
    pub(super) fn records(&self) -> impl DoubleEndedIterator<Item = &FoundRecord> {
        self.items.iter().flat_map(|item| match &item.kind {
            ItemKind::Batch { records, .. } => records.as_slice(),
            _ => &[],
        })
    }

    /// Returns the entries, in the order in which they were written.
    pub(super) fn entry_ranges(&self) -> Vec<EntryRange> {
        let mut ranges: Vec<EntryRange> = Vec::new();
        for (index, term) in self.records().filter_map(|record| Some((record.index?, record.header.term))) {
            match ranges.last_mut() {
                Some(range) if range.term == term && range.last + 1 == index => range.last = index,
                _ => ranges.push(EntryRange { term, first: index, last: index }),
            }
        }
        ranges
    }

    pub(super) fn batches(&self) -> usize {
        self.items.iter().filter(|item| matches!(item.kind, ItemKind::Batch { .. })).count()
    }

    fn is_damaged(&self) -> bool {
        self.items.iter().any(|item| matches!(item.kind, ItemKind::Damaged(_)))
    }

    pub(super) fn votes(&self) -> usize {
        self.records().filter(|record| record.header.kind == Kind::Vote).count()
    }

    /// Returns the index of the last entry so far. Records hold only the low half of their index.
    fn last_index(&self) -> u64 {
        let before = self.header.map_or(0, |header| header.before.index.0);
        self.records().rev().find_map(|record| record.index).unwrap_or(before)
    }

    /// Copies the beginnings of all commands from the bytes of this page.
    fn add_previews(&mut self, page: &[u8]) {
        for item in &mut self.items {
            if let ItemKind::Batch { records, .. } = &mut item.kind {
                records.iter_mut().for_each(|record| record.preview = preview(page, record.offset, &record.header));
            }
        }
    }
}

fn preview(page: &[u8], offset: u32, header: &Header) -> Option<Vec<u8>> {
    let payload = page.get(offset as usize + HEADER..)?.get(..header.len.into())?;
    let command = match header.kind {
        Kind::Command | Kind::Configuration => payload,
        Kind::Session | Kind::Stream => RequestId::decode(payload)?.1,
        _ => return None,
    };
    Some(command[..command.len().min(PREVIEW)].to_vec())
}
