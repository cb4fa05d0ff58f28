//! The contents of a log image: pages, batches, records and snapshots.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read, Seek, Write};

use anyhow::{Result, anyhow, bail};
use embassy_futures::block_on;
use quoring::store::LogStore;
use quoring::store::file::LARGEST;
use quoring::store::medium::{Geometry, Medium};
use quoring::store::paged::{Error, Finding, Layout, LayoutError, Origin, Owner, PageHeader, SnapshotHeader};
use quoring_core::sessions::generations_in;
use quoring_core::{Generations, NewGeneration, Recovered, Recovery, RequestId};
use quoring_ring::{DEFAULT_CRC32C, HEADER, Header, Kind, extend};

use super::{FILE_HEADER, FoundVote, other_version};
use crate::dump::DumpFormat;
use crate::log_memory::{FlashLog, LogMemory};

/// The number of bytes that are shown of a command.
const PREVIEW: usize = 24;
/// The size in bytes of the header of a snapshot, unless a word is larger.
const SNAPSHOT_HEADER: usize = 64;

pub(crate) struct Contents {
    pub(crate) location: Option<LogLocation>,
    pub(crate) pages: Vec<Page>,
    pub(super) snapshots: Vec<FoundSnapshot>,
    /// The generations at the end of the log, if they can be read.
    pub(super) generations: Option<Generations>,
    /// What the image contains in place of a log, if it is that of a witness.
    pub(super) witness: Option<FoundVote>,
    pub(crate) outcome: StartOutcome,
    pub(crate) notes: Vec<String>,
}

/// A finished snapshot.
pub(super) struct FoundSnapshot {
    pub(super) slot: u8,
    pub(super) header: SnapshotHeader,
    /// The generations after its last entry, unless they are invalid.
    pub(super) generations: Option<Generations>,
}

/// What a node would do if it started from the image.
pub(crate) enum StartOutcome {
    /// It continues from this state.
    Continues(Box<Recovered>),
    /// It starts an empty log, for this reason.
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

pub(crate) struct Page {
    pub(super) number: u32,
    pub(super) state: PageState,
    pub(crate) header: Option<PageHeader>,
    /// The batches, be they complete, torn or damaged.
    pub(super) items: Vec<Finding>,
    /// The records of all complete batches.
    pub(super) records: Vec<FoundRecord>,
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

#[derive(Clone, Debug)]
pub(crate) struct FoundRecord {
    pub(super) offset: u32,
    pub(super) header: Header,
    /// The index, if the record is an entry.
    pub(super) index: Option<u64>,
    /// The first bytes of the command, if the record contains one.
    pub(super) preview: Option<Vec<u8>>,
    pub(super) new_generation: Option<NewGeneration>,
    /// Whether a node still needs it: `live`; `covered` by a snapshot; or `dead`, because a later
    /// record has replaced it or its page does not count.
    pub(super) usage: &'static str,
}

impl Contents {
    pub(super) const fn without_log(outcome: StartOutcome) -> Self {
        Self {
            location: None,
            pages: Vec::new(),
            snapshots: Vec::new(),
            generations: None,
            witness: None,
            outcome,
            notes: Vec::new(),
        }
    }

    /// Reads the log whose pages are these bytes.
    pub(crate) fn read(bytes: &[u8], location: LogLocation) -> Result<Self> {
        let (geometry, memory) = (location.geometry, LogMemory::default());
        let mut image = Image { bytes: bytes.into(), geometry, file: None };
        let mut log = location.open(&mut image, &memory)?;
        let mut contents = Self { location: Some(location), ..Self::without_log(StartOutcome::NoLog(String::new())) };
        log.inspect(|finding| contents.add(finding))?;
        for snapshot in &mut contents.snapshots {
            snapshot.generations = snapshot.content(bytes, &location).and_then(generations_in);
        }
        let mut recovery = Recovery::new(location.owner.cluster, DEFAULT_CRC32C);
        let result = block_on(log.recover(&mut recovery));
        contents.generations = contents.generations_after(&recovery);
        contents.outcome = match result.map(|()| recovery.finish()) {
            Ok(Ok(recovered)) => StartOutcome::Continues(Box::new(recovered)),
            Ok(Err(error)) => StartOutcome::Refuses(error.to_string()),
            Err(Error::TooLarge(size)) => bail!("a record of {size} bytes is too large for pages of this size"),
            Err(Error::Version(version)) => other_version("a page", version.into()),
            // The store would advise starting over, but only this copy of the log may be damaged.
            Err(Error::Corrupt { page, offset, damage }) => StartOutcome::Refuses(format!(
                "page {page} is damaged at byte {offset}: {damage}; read or copy the log again, \
                 and if the damage is still there, see \"Restart a halted node\" in the guide's Operations page"
            )),
            Err(error) => StartOutcome::Refuses(error.to_string()),
        };
        contents.find_roles();
        contents.find_uses();
        for (page, bytes) in contents.pages.iter_mut().zip(bytes.chunks(geometry.page as usize)) {
            let is_written = |erased| bytes.iter().any(|&byte| byte != erased);
            if page.state == PageState::Free && geometry.erased.is_some_and(is_written) {
                page.state = PageState::NotErased;
            }
            page.records.iter_mut().for_each(|record| record.read_payload(bytes));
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

    /// Returns the salt of the newest page. On flash, it identifies the board.
    pub(crate) fn newest_salt(&self) -> u32 {
        let headers = self.pages.iter().filter_map(|page| page.header);
        headers.max_by_key(|header| (header.last_rank, header.sequence)).map_or(0, |header| header.salt)
    }

    pub(super) fn batches(&self) -> usize {
        self.pages.iter().map(Page::batches).sum()
    }

    /// Returns the generations of the snapshot in use, as the entries after it have changed them.
    fn generations_after(&self, recovery: &Recovery) -> Option<Generations> {
        let in_snapshot = match recovery.newest_snapshot() {
            Some(newest) => self.snapshots.iter().find(|found| found.header.snapshot == *newest)?.generations?,
            None => Generations::FIRST,
        };
        Some(*recovery.generations(&in_snapshot).newest())
    }

    fn add(&mut self, finding: Finding) {
        match (finding, self.pages.last_mut()) {
            (Finding::Page { number, header }, _) => self.pages.push(Page::new(number, PageState::Live, Some(header))),
            (Finding::Free { number }, _) => self.pages.push(Page::new(number, PageState::Free, None)),
            (Finding::Unknown { number }, _) => self.pages.push(Page::new(number, PageState::OtherVersion, None)),
            (Finding::Snapshot { slot, header }, _) => {
                self.snapshots.push(FoundSnapshot { slot, header, generations: None })
            }
            (Finding::Record { offset, header }, Some(page)) => {
                let index = header.kind.is_entry().then(|| extend(page.last_index(), header.index_low));
                page.records.push(FoundRecord {
                    offset,
                    header,
                    index,
                    preview: None,
                    new_generation: None,
                    usage: "dead",
                });
            }
            (_, page) => page.into_iter().for_each(|page| page.items.push(finding)),
        }
    }

    /// Finds out which pages belong to the log, by the rules of replay.
    fn find_roles(&mut self) {
        let is_finished =
            |page: &&Page| page.header.is_some_and(|header| header.origin == Origin::Opened) || page.batches() > 0;
        let headers: Vec<PageHeader> = self.pages.iter().filter(is_finished).filter_map(|page| page.header).collect();
        let can_start = self.outcome.can_start();
        for page in &mut self.pages {
            let (has_batches, is_damaged) = (page.batches() > 0, page.damages() > 0);
            let Some(header) = page.header else { continue };
            let replaces = |other: &PageHeader| {
                let includes = other.first_rank <= header.first_rank && header.last_rank <= other.last_rank;
                includes && other.sequence > header.sequence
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
        let covered = self.outcome.recovered().and_then(|log| log.snapshot).map_or(0, |snapshot| snapshot.last.index.0);
        let mut pages: Vec<&mut Page> = self.pages.iter_mut().filter(|page| page.state == PageState::Live).collect();
        pages.sort_unstable_by_key(|page| (page.header.map(|header| header.first_rank), page.number));
        // From the last record to the first: an entry replaces those with the same or a higher
        // index before it.
        let (mut next, mut has_vote) = (u64::MAX, false);
        for record in pages.into_iter().flat_map(|page| &mut page.records).rev() {
            let is_needed = match (record.header.kind, record.index) {
                (_, Some(index)) => index < next,
                (Kind::Vote, _) => !std::mem::replace(&mut has_vote, true),
                (Kind::Reset, _) => std::mem::replace(&mut next, 0) > 0,
                _ => false,
            };
            next = record.index.map_or(next, |index| index.min(next));
            record.usage = match record.index {
                _ if !is_needed => "dead",
                Some(index) if index <= covered => "covered",
                _ => "live",
            };
        }
    }
}

impl StartOutcome {
    pub(crate) const fn can_start(&self) -> bool {
        matches!(self, Self::Continues(_) | Self::BeginsEmpty(_))
    }

    pub(super) fn recovered(&self) -> Option<&Recovered> {
        if let Self::Continues(recovered) = self { Some(recovered) } else { None }
    }
}

impl Page {
    pub(super) const fn new(number: u32, state: PageState, header: Option<PageHeader>) -> Self {
        Self { number, state, header, items: Vec::new(), records: Vec::new() }
    }

    /// Returns the term and the first and the last index of each run of entries, in the order in
    /// which they were written.
    pub(super) fn entry_ranges(&self) -> Vec<(u32, u64, u64)> {
        let entries = Vec::from_iter(self.records.iter().filter_map(|entry| Some((entry.header.term, entry.index?))));
        let runs = entries.chunk_by(|&(term, index), &next| next == (term, index + 1));
        runs.map(|run| (run[0].0, run[0].1, run[run.len() - 1].1)).collect()
    }

    /// Returns the records of the batch at this offset, which have this many bytes.
    pub(super) fn records_in(&self, offset: u32, bytes: u32) -> &[FoundRecord] {
        let later = &self.records[self.records.partition_point(|record| record.offset < offset)..];
        &later[..later.partition_point(|record| record.offset - later[0].offset < bytes)]
    }

    pub(super) fn batches(&self) -> usize {
        self.items.iter().filter(|item| matches!(item, Finding::Batch { .. })).count()
    }

    pub(super) fn damages(&self) -> usize {
        self.items.iter().filter(|item| matches!(item, Finding::Corrupt { .. })).count()
    }

    pub(super) fn votes(&self) -> usize {
        self.records.iter().filter(|record| record.header.kind == Kind::Vote).count()
    }

    /// Returns the index of the last entry so far. Records store only the low half of their index.
    fn last_index(&self) -> u64 {
        let before = self.header.map_or(0, |header| header.before.index.0);
        self.records.iter().rev().find_map(|record| record.index).unwrap_or(before)
    }
}

impl FoundSnapshot {
    /// Returns the bytes of the snapshot, given those of all pages.
    fn content<'b>(&self, pages: &'b [u8], location: &LogLocation) -> Option<&'b [u8]> {
        let LogLocation { geometry, layout, .. } = location;
        let page = usize::from(layout.log_pages) + usize::from(self.slot) * usize::from(layout.snapshot_pages);
        let start = page * geometry.page as usize + SNAPSHOT_HEADER.max(geometry.word as usize);
        pages.get(start..)?.get(..self.header.snapshot.length as usize)
    }
}

impl FoundRecord {
    /// Takes what is shown of the payload from the bytes of the record's page.
    fn read_payload(&mut self, page: &[u8]) {
        let start = self.offset as usize + HEADER;
        let Some(payload) = page.get(start..start + usize::from(self.header.len)) else { return };
        self.preview = preview(self.header.kind, payload);
        self.new_generation = NewGeneration::decode(self.header.kind, payload);
    }
}

fn preview(kind: Kind, payload: &[u8]) -> Option<Vec<u8>> {
    let command = match kind {
        Kind::Command | Kind::Configuration => payload,
        Kind::Session | Kind::Stream => RequestId::decode(payload)?.1,
        _ => return None,
    };
    Some(command[..command.len().min(PREVIEW)].to_vec())
}

/// A medium with the bytes of an image. It is read-only unless it owns them. Bytes after its end
/// read as erased.
pub(crate) struct Image<'b> {
    pub(crate) bytes: Cow<'b, [u8]>,
    pub(crate) geometry: Geometry,
    /// A log file with the same pages, to which each write goes, too.
    pub(crate) file: Option<File>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct LogLocation {
    pub(crate) format: DumpFormat,
    /// The address of the first page.
    pub(crate) start: i64,
    pub(crate) geometry: Geometry,
    pub(crate) owner: Owner,
    pub(crate) layout: Layout,
}

impl Medium for Image<'_> {
    type Error = io::Error;

    fn geometry(&self) -> Geometry {
        self.geometry
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> io::Result<()> {
        bytes.fill(self.geometry.erased.unwrap_or(0));
        self.bytes.get(offset as usize..).unwrap_or_default().read(bytes).map(drop)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> io::Result<()> {
        let Cow::Owned(all) = &mut self.bytes else { return Err(io::Error::other("an image cannot be written")) };
        all.get_mut(offset as usize..).unwrap_or_default().write_all(bytes)?;
        let Some(file) = &mut self.file else { return Ok(()) };
        file.seek(io::SeekFrom::Start(FILE_HEADER as u64 + u64::from(offset)))?;
        file.write_all(bytes)
    }

    async fn erase(&mut self, offset: u32) -> io::Result<()> {
        let Geometry { erased, page, .. } = self.geometry;
        erased.map_or(Ok(()), |erased| self.write(offset, &vec![erased; page as usize]))
    }

    async fn sync(&mut self) -> io::Result<()> {
        self.file.as_ref().map_or(Ok(()), File::sync_data)
    }
}

/// The record limits to try, the largest one first. The real one is a constant of the node's
/// program, and not stored with the log.
const RECORD_LIMITS: [usize; 9] =
    [LARGEST, limit(64), limit(32), limit(16), limit(8), limit(4), limit(2), limit(1), 64];

impl LogLocation {
    /// Returns the log in an image, with the largest record limit that fits its pages.
    pub(crate) fn open<'m, M: Medium>(self, image: &'m mut M, ram: &'m LogMemory) -> Result<FlashLog<'m, &'m mut M>> {
        let Self { geometry: Geometry { page, .. }, owner, layout, .. } = self;
        let fits =
            |&limit: &usize| !matches!(ram.open(&mut *image, owner, layout, limit), Err(LayoutError::PageTooSmall(_)));
        let limit = RECORD_LIMITS.into_iter().find(fits).ok_or(anyhow!("a log cannot have pages of {page} bytes"))?;
        ram.open(image, owner, layout, limit).map_err(|error| anyhow!("a log cannot have these sizes: {error}"))
    }
}

/// Returns the size in bytes of the largest record on pages of this many KiB. Together with the
/// page's headers it takes four fifths of a page.
const fn limit(kib: usize) -> usize {
    (kib * 1024 / 5 * 4 - 368) / 16 * 16
}
