//! The choice of a log in a dump, and the addresses of its pages.

use std::ops::Range;

use StartOutcome::Unreadable;
use quoring::store::paged::{Layout, Owner, PageHeader};

use super::{Headers, LogImage, PageGroup, StartOutcome, has_file_header, is_in_slot, page_count, possible_starts};
use crate::dump::{Dump, DumpFormat, FILE_LIMIT};

/// The largest number of pages of a log.
const PAGES: usize = 4096;
/// The largest number of logs in a file among which one is chosen without `--offset`.
const LOGS: usize = 16;

pub(crate) struct Placement {
    /// A page header of the log, with the sizes that the user has given.
    pub(super) header: PageHeader,
    /// The addresses of the pages of the log and of its snapshots.
    pub(crate) pages: Vec<i64>,
    pub(crate) certainty: Certainty,
    /// The addresses at which the same log begins again.
    pub(crate) copies: Vec<i64>,
    pub(crate) is_file: bool,
}

/// What is certain about the place of a log. Pages with a header always belong to it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Certainty {
    /// Nothing more. The log may begin some free pages earlier or later.
    UsedPages,
    /// The first page. Free pages may lie elsewhere, if sectors have different sizes.
    FirstPage,
    /// All pages: the user has named them, or the file contains nothing else.
    AllPages,
}

/// A search for the log that the user means.
pub(crate) struct LogSearch<'a> {
    pub(super) dump: &'a Dump,
    /// The headers in the dump, with at least one of a page.
    pub(super) headers: &'a Headers,
    pub(super) arguments: &'a LogImage,
}

impl LogSearch<'_> {
    /// Returns the place of the log, or the reason why it is not clear. `offset` and `sectors` are
    /// the addresses that the user has given.
    pub(super) fn place(&self, offset: Option<i64>, sectors: &[i64]) -> Result<Placement, StartOutcome> {
        if !sectors.is_empty() {
            return self.in_sectors(sectors);
        }
        // With an offset, the first log with a page there or later is meant.
        let logs = &self.headers.logs;
        let Some(log) = logs.iter().find(|log| Some(log.last) >= offset) else {
            return Err(self.not_at(offset.unwrap_or(0), self.starts(&logs[logs.len() - 1])?[0]));
        };
        let starts = self.starts(log)?;
        if self.headers.logs.iter().any(|other| log.is_linked_to(other)) {
            return Err(self.scattered(log, "its pages do not follow each other"));
        }
        let (start, copies) = match offset {
            Some(offset) if starts.contains(&offset) => (offset, Vec::new()),
            Some(offset) => return Err(self.not_at(offset, starts[0])),
            None => (starts[0], self.copies(log, starts[0])?),
        };
        self.check_snapshots(log, start)?;
        let (header, is_file) = (self.with_given_sizes(&log.header)?, has_file_header(self.dump, start));
        let certainty = if offset.is_some() || is_file || self.dump.span() == (start..start + log.size()) {
            Certainty::AllPages
        } else if starts.len() == 1 {
            Certainty::FirstPage
        } else {
            Certainty::UsedPages
        };
        let pages = (start..).step_by(header.page as usize).take(page_count(header.layout) as usize).collect();
        Ok(Placement { header, pages, certainty, copies, is_file })
    }

    /// Returns the place of a log whose pages have these addresses.
    fn in_sectors(&self, sectors: &[i64]) -> Result<Placement, StartOutcome> {
        let is_named = |(address, _): &(i64, PageHeader)| sectors.contains(address);
        let all = || self.headers.logs.iter().flat_map(|log| &log.pages);
        let Some(log) = self.headers.logs.iter().find(|log| log.pages.iter().any(is_named)) else {
            let first = self.dump.format.place(self.headers.logs[0].first);
            return Err(Unreadable(format!("no page in use begins in these sectors; there is one at {first}")));
        };
        let header = self.with_given_sizes(&log.header)?;
        let (log_pages, count) = (usize::from(header.layout.log_pages), page_count(header.layout) as usize);
        let Some(pages) = sectors.get(..count) else {
            let named = format!("--sectors names {}; name them all", sectors.len());
            return Err(Unreadable(format!("the log and its snapshots have {count} pages, but {named}")));
        };
        let mut sorted = pages.to_vec();
        sorted.sort_unstable();
        if let Some(pair) = sorted.windows(2).find(|pair| pair[1] - pair[0] < header.page.into()) {
            return Err(Unreadable(format!("the pages at {:#x} and {:#x} overlap; check --sectors", pair[0], pair[1])));
        }
        let (named, others): (Vec<_>, Vec<_>) =
            all().filter(|(_, page)| log.is_of_kind(page)).partition(|(at, _)| pages[..log_pages].contains(at));
        let newest = named.iter().map(|(_, page): &&(i64, PageHeader)| page.sequence).max();
        if others.iter().any(|(_, page)| newest.is_none_or(|newest| page.previous == newest)) {
            return Err(self.scattered(log, "--sectors leaves out a page of the log"));
        }
        let (pages, copies) = (pages.into(), Vec::new());
        Ok(Placement { header, pages, certainty: Certainty::AllPages, copies, is_file: false })
    }

    fn starts(&self, log: &PageGroup) -> Result<Vec<i64>, StartOutcome> {
        self.check_size(&log.header)?;
        Ok(possible_starts(self.dump, log, &self.headers.snapshots))
    }

    /// Returns the starts of all other logs in the dump, which must be equal to this one.
    fn copies(&self, log: &PageGroup, start: i64) -> Result<Vec<i64>, StartOutcome> {
        let logs = &self.headers.logs;
        if logs.len() == 1 {
            return Ok(Vec::new());
        }
        let starts: Vec<i64> = logs.iter().take(LOGS).map(|log| Ok(self.starts(log)?[0])).collect::<Result<_, _>>()?;
        let bytes = |start: i64| self.dump.read(start, log.size() as usize, 0xFF);
        let first = bytes(start);
        if logs.len() <= LOGS && starts[1..].iter().all(|start| bytes(*start) == first) {
            return Ok(starts[1..].into());
        }
        let choices = logs.iter().zip(starts).map(|(log, start)| {
            let Owner { cluster, node } = log.header.owner;
            let option =
                if start < 0 { "no offset, as it is incomplete,".into() } else { format!("--offset {start:#x}") };
            format!("{option} for node {node} of cluster {:#010x}", cluster.0)
        });
        let choices = choices.collect::<Vec<_>>().join(", ");
        Err(Unreadable(format!("the file holds {} logs; choose one: {choices}", logs.len())))
    }

    /// Checks that no snapshot of the log lies outside its slots.
    fn check_snapshots(&self, log: &PageGroup, start: i64) -> Result<(), StartOutcome> {
        let owner = log.header.owner;
        if self.headers.logs.iter().filter(|other| other.header.owner == owner).count() > 1 {
            return Ok(());
        }
        let own = self.headers.snapshots.iter().filter(|(_, snapshot)| snapshot.owner == owner);
        let (inside, outside): (Vec<_>, Vec<_>) = own.partition(|snapshot| is_in_slot(log, start, snapshot));
        let newest = inside.iter().map(|(_, snapshot)| snapshot.sequence).max();
        // With the beginning of the log, the user has confirmed that it is in one piece.
        let matters = |sequence| self.arguments.offset.is_none() || Some(sequence) > newest;
        if outside.iter().any(|(_, snapshot)| matters(snapshot.sequence)) {
            return Err(self.scattered(log, "a snapshot does not lie directly after the pages before it"));
        }
        Ok(())
    }

    /// Returns a header with the sizes that the user has given.
    fn with_given_sizes(&self, header: &PageHeader) -> Result<PageHeader, StartOutcome> {
        let LogImage { page, word, log_pages, snapshot_pages, .. } = *self.arguments;
        let log_pages = log_pages.unwrap_or(header.layout.log_pages);
        let layout = Layout { log_pages, snapshot_pages: snapshot_pages.unwrap_or(header.layout.snapshot_pages) };
        let (page, word) = (page.unwrap_or(header.page), word.unwrap_or(header.word));
        let header = PageHeader { layout, page, word, ..*header };
        self.check_size(&header).map(|()| header)
    }

    /// Checks the sizes in a header before they determine memory use and run time.
    fn check_size(&self, header: &PageHeader) -> Result<(), StartOutcome> {
        let (pages, size) = (header.layout.log_pages, u64::from(page_count(header.layout)) * u64::from(header.page));
        if (3..=PAGES).contains(&pages.into()) && size <= FILE_LIMIT.max(self.dump.bytes().len() as u64) {
            return Ok(());
        }
        let limits = format!("the limits are 3 to {PAGES} pages and {} MiB", FILE_LIMIT >> 20);
        Err(Unreadable(format!("it would have {pages} pages, and {size} bytes with its snapshots; {limits}")))
    }

    fn not_at(&self, offset: i64, start: i64) -> StartOutcome {
        let given = self.dump.format.place(offset);
        let advice = if start < 0 { "leave out --offset".into() } else { format!("try --offset {start:#x}") };
        Unreadable(format!("its pages do not fit a log that begins at {given}; {advice}"))
    }

    /// Returns the outcome for a log whose pages lie in sectors of different sizes.
    fn scattered(&self, log: &PageGroup, cause: &str) -> StartOutcome {
        let PageHeader { owner, layout, page, .. } = log.header;
        let pages = self.headers.logs.iter().filter(|other| log.is_of_kind(&other.header)).flat_map(|log| &log.pages);
        let snapshots = self.headers.snapshots.iter().filter(|(_, snapshot)| snapshot.owner == owner);
        let mut addresses: Vec<i64> = pages.map(|(at, _)| *at).chain(snapshots.map(|(at, _)| *at)).collect();
        addresses.sort_unstable();
        let addresses: Vec<_> = addresses.iter().take(64).map(|address| format!("{address:#x}")).collect();
        let advice = format!("name all {} pages with --page {page} --sectors A,B,...", page_count(layout));
        let used = addresses.join(",");
        Unreadable(format!("{cause}; if sectors have different sizes, {advice}; those in use begin at {used}"))
    }
}

/// The addresses of a log for which a dump has no bytes. Either they were not read, or the tool has
/// left them out because they are erased.
pub(crate) struct Gaps {
    ranges: Vec<Range<i64>>,
    /// The numbers of the pages that they concern.
    pub(super) pages: Vec<u32>,
}

impl Gaps {
    /// Returns the gaps in a log, or `None` if the dump has all of it.
    pub(super) fn find(dump: &Dump, placement: &Placement) -> Option<Self> {
        let mut gaps = Self { ranges: Vec::new(), pages: Vec::new() };
        for (number, &address) in (0..).zip(&placement.pages) {
            let ranges = dump.gaps(address..address + i64::from(placement.header.page));
            gaps.pages.extend(ranges.first().map(|_| number));
            for range in ranges {
                match gaps.ranges.last_mut() {
                    Some(last) if last.end == range.start => last.end = range.end,
                    _ => gaps.ranges.push(range),
                }
            }
        }
        (!gaps.ranges.is_empty()).then_some(gaps)
    }

    /// Whether the file looks like that of a tool that leaves out erased bytes: it is complete, has
    /// several gaps in the log, and contains no erased page.
    pub(super) fn look_erased(&self, dump: &Dump, placement: &Placement) -> bool {
        let page = placement.header.page as usize;
        let is_erased = |&at: &i64| [0xFF, 0].iter().any(|&blank| dump.read(at, page, !blank) == vec![blank; page]);
        let is_complete = dump.format != DumpFormat::Raw && dump.defect.is_none();
        is_complete && self.ranges.len() > 1 && !placement.pages.iter().any(is_erased)
    }

    pub(crate) fn describe(&self, dump: &Dump) -> String {
        let (Range { start, end }, count) = (&self.ranges[0], self.ranges.len());
        let bytes: i64 = self.ranges.iter().map(|range| range.end - range.start).sum();
        match dump.format {
            _ if *start < 0 => format!("the log begins {} bytes before the image", -start),
            DumpFormat::Raw => format!("the image ends at byte {} of {}", dump.span().end, self.ranges[count - 1].end),
            _ if count == 1 => format!("the file has no data from address {start:#x} to {end:#x}"),
            _ => {
                format!("the file has no data for {bytes} bytes of the log in {count} gaps, from address {start:#x} on")
            }
        }
    }

    /// Explains which bytes the file lacks, why, and what to do.
    pub(crate) fn explain(&self, dump: &Dump) -> String {
        let what = self.describe(dump);
        let advice = match (&dump.defect, dump.format) {
            (Some(defect), _) => return format!("{defect}, and {what}; copy the file or read the flash again"),
            (None, DumpFormat::Raw) => "with its snapshots",
            (None, _) => "or add --gaps-erased if the tool has left out only erased bytes",
        };
        format!("{what}; read the whole log, {advice}")
    }
}
