//! `quoring wear`: calculates the flash lifetime under a log's write load.

mod trial;

use anyhow::{Context, Result, ensure};
use clap::Args;
use quoring::store::paged::WearEstimate;
use quoring::{ClusterId, Config, NodeId, NodeSet, Timestamp};
use quoring_core::RequestId;
use quoring_core::wire::APPEND_HEADER;
use quoring_ring::record_size;
use serde_json::json;

use super::{page_size, print, size};

const DAY: f64 = 24.0 * 3600.0;
const YEAR: f64 = 365.25;

/// A log with more pages always has a free one, so it copies no entries and formulas are enough.
const FEW_PAGES: u16 = 32;

/// The size in bytes of the largest message in most programs.
const USUAL_FRAME: u32 = 256;

/// The longest pause in seconds that the stamp of an entry can express.
const LONGEST_STAMP: f64 = 0.26;

/// The arguments of `quoring wear`.
#[derive(Clone, Debug, Args)]
pub struct Wear {
    /// The page size (the erase unit), such as 2048 or 2k.
    #[arg(long, value_name = "BYTES", value_parser = page_size)]
    page: u32,
    /// The number of log pages, excluding snapshot pages.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(3..))]
    pages: u16,
    /// The endurance of a page in erase cycles, from the datasheet.
    #[arg(long, value_name = "ERASES", value_parser = clap::value_parser!(u32).range(1..))]
    endurance: u32,
    /// The size of a command.
    #[arg(long, value_name = "BYTES", value_parser = command_size)]
    entry: u16,
    /// The average number of commands per second.
    #[arg(long, value_name = "PER_SECOND", value_parser = rate)]
    rate: f64,
    /// The word size (the programming unit).
    #[arg(long, value_name = "BYTES", default_value_t = 8, value_parser = word)]
    word: u32,
    /// The average number of starts per day, for instance of a board with a weak battery.
    #[arg(long, value_name = "PER_DAY", default_value_t = 0.0, value_parser = starts)]
    starts: f64,
    /// The number of commands that are written together.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=4096))]
    batch: u32,
    /// The commands belong to no session or stream, so they are stored without a request id: they
    /// come from `propose` of a `Node`, or from `quoring_propose_in_term`.
    #[arg(long)]
    no_session: bool,
    /// The cluster has timestamps, so a command after a pause needs a time entry.
    #[arg(long)]
    time: bool,
    /// The maximum message size. The default is 256, or what a command needs.
    #[arg(long, value_name = "BYTES", value_parser = frame_size)]
    frame: Option<u32>,
    /// The size of a snapshot.
    #[arg(long, value_name = "BYTES", requires = "snapshot_every", value_parser = snapshot_size)]
    snapshot_bytes: Option<u32>,
    /// The node's `snapshot_after`, if it is not the default. A log that fills up gets its snapshot
    /// earlier.
    #[arg(long, value_name = "COMMANDS", requires = "snapshot_bytes", value_parser = clap::value_parser!(u32).range(1..))]
    snapshot_every: Option<u32>,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
}

/// What a node writes to its log.
struct Load {
    /// The size in bytes of a command with its id.
    payload: u16,
    /// The number of commands that are written together.
    batch: u32,
    /// Whether a time entry precedes them.
    has_time_entry: bool,
    /// The size in bytes of the largest message.
    frame: u32,
    snapshot_after: u32,
}

impl Load {
    /// Returns the sizes in bytes of the payloads of one batch.
    fn payloads(&self) -> impl Iterator<Item = u16> {
        let time = self.has_time_entry.then_some(size_of::<Timestamp>() as u16);
        time.into_iter().chain(std::iter::repeat_n(self.payload, self.batch as usize))
    }

    /// Returns the size in bytes of the records of one batch.
    fn batch_bytes(&self) -> u32 {
        self.payloads().map(|len| record_size(len.into()) as u32).sum()
    }

    /// Returns the bytes that the log must have free: for a batch, and for a full message.
    fn needed_bytes(&self) -> u32 {
        self.batch_bytes().max(self.frame - APPEND_HEADER as u32)
    }

    /// Returns the cycle of a log that copies no entries. Its entries are commands, each with its
    /// share of the time entry.
    fn cycle(&self, plan: &WearEstimate) -> Option<Cycle> {
        Cycle::new(plan, self.batch_bytes().div_ceil(self.batch), self.batch)
    }
}

/// What one command costs on average.
struct Costs {
    /// The erases of pages of the log.
    erases: f64,
    /// The bytes that are programmed there.
    bytes: f64,
    snapshots: f64,
}

impl Costs {
    /// Calculates the costs in a log that copies no entries.
    fn calculate(plan: &WearEstimate, load: &Load, cycle: &Cycle) -> Self {
        let commands = cycle.entries as f64;
        let erases = cycle.pages as f64 / commands;
        let after = f64::from(load.snapshot_after) * f64::from(load.batch) / load.payloads().count() as f64;
        // One page stays free, and a snapshot frees whole pages.
        let commands_in = |share: f64| (share * f64::from(plan.log_pages - 1)).floor() / erases;
        // A quarter is enough if the log is half full, and any number if three quarters are full.
        let interval = commands_in(0.5).clamp(after / 4.0, after).min(commands_in(0.75));
        Self { erases, bytes: cycle.programmed as f64 / commands, snapshots: 1.0 / interval }
    }
}

/// The smallest number of pages after which the writes of a log repeat exactly, if it purges its
/// oldest pages in time. Usually this is one page. If a batch does not fit a page, the rest goes to
/// the next one and shifts the batches there.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Cycle {
    /// The number of pages that were begun, and erased before that.
    pub pages: u64,
    /// The number of appended entries.
    pub entries: u64,
    /// The number of programmed bytes, with headers and padding.
    pub programmed: u64,
}

impl Cycle {
    /// Calculates the cycle for records of this size, with `batch` of them at a time. Returns
    /// `None` if a record does not fit a page.
    #[must_use]
    pub fn new(plan: &WearEstimate, record: u32, batch: u32) -> Option<Self> {
        let (mut total, mut left) = (Self::default(), batch);
        // For each number of records left over from the last page: the totals when a page began so.
        let mut begun = vec![None; batch as usize + 1];
        loop {
            if let Some(before) = begun.get_mut(left as usize)?.replace(total) {
                let (pages, entries) = (total.pages - before.pages, total.entries - before.entries);
                let programmed = total.programmed - before.programmed;
                return (entries > 0).then_some(Self { pages, entries, programmed });
            }
            left = total.fill_page(plan, record, batch, left);
        }
    }

    /// Fills a page. Returns the number of records of the last batch that are left for the next
    /// page.
    fn fill_page(&mut self, plan: &WearEstimate, record: u32, batch: u32, mut left: u32) -> u32 {
        self.pages += 1;
        self.programmed += u64::from(plan.page_header_bytes());
        let mut space = plan.page.saturating_sub(plan.page_overhead());
        while let Some(count) = (1..=left).rev().find(|count| plan.flush_bytes(count * record) <= space) {
            let bytes = plan.flush_bytes(count * record);
            self.entries += u64::from(count);
            self.programmed += u64::from(bytes);
            space -= bytes;
            left = if count == left { batch } else { left - count };
        }
        left
    }
}

impl Wear {
    /// Prints the forecast. It always succeeds if the arguments are valid.
    pub(super) fn execute(self) -> Result<bool> {
        let Self { page, pages, word, entry, batch, rate, starts, .. } = self;
        let plan = WearEstimate { word, page, log_pages: pages };
        ensure!(page.is_multiple_of(word.max(16)), "--page must be a multiple of {} bytes", word.max(16));
        let load = self.load(&plan)?;
        let cycle = load.cycle(&plan).context("a command does not fit a page")?;
        let costs =
            if pages <= FEW_PAGES { trial::measure(&plan, &load)? } else { Costs::calculate(&plan, &load, &cycle) };
        let (record, a_day, every) = (record_size(load.payload.into()), rate * DAY, 1.0 / costs.snapshots);
        let entries_until_full = cycle.entries as f64 * f64::from(pages) / cycle.pages as f64;
        let started = f64::from(plan.start_bytes()) / f64::from(page - plan.page_overhead());
        let log_erases = (a_day * costs.erases + starts * started) / f64::from(pages);
        let programmed = plan.page_header_bytes() / 2 + self.snapshot_bytes.unwrap_or(0).next_multiple_of(word);
        let bytes_per_entry = costs.bytes + f64::from(programmed) / every;
        let snapshot_pages = programmed.div_ceil(page);
        // Two snapshots are written in turn.
        let snapshot_erases = a_day / every / 2.0;
        let most = log_erases.max(snapshot_erases);
        let (amplification, days) = (bytes_per_entry / f64::from(entry.max(1)), f64::from(self.endurance) / most);
        let (erases, years) = (1000.0 * costs.erases, days / YEAR);
        if self.json {
            let area = |pages: u32, erases: f64| json!({ "pages": pages, "erases_per_page_and_day": erases });
            print(json!({
                "record_bytes": record, "bytes_per_entry": bytes_per_entry, "write_amplification": amplification,
                "entries_until_full": entries_until_full, "erases_per_1000_entries": erases,
                "log": area(pages.into(), log_erases),
                "snapshots": area(2 * snapshot_pages, snapshot_erases),
                "days": days, "years": years,
            }));
            return Ok(true);
        }
        let advice = if snapshot_erases > log_erases {
            "\n\nThe pages of the snapshots wear out first. A higher `snapshot_after` spares them, if the log has space."
        } else if costs.erases * entries_until_full > 1.25 * f64::from(pages) {
            "\n\nThe log is so small that it often copies entries to a new page. More pages spare these erases."
        } else {
            ""
        };
        let starts = if starts > 0.0 { format!(" and {starts} starts per day") } else { String::new() };
        print(format_args!(
            "{pages} pages of {page} bytes, words of {word} bytes; \
             commands of {entry} bytes in records of {record} bytes, {batch} at a time\n\n\
             bytes written per command       {bytes_per_entry:>12.1}   {amplification:.2} for each byte of a command\n\
             commands until the log is full  {entries_until_full:>12.1}   {erases:.1} erases per 1000 commands\n\
             erases per day, log page        {log_erases:>12.3}\n\
             erases per day, snapshot page   {snapshot_erases:>12.3}   \
             2 snapshots of {snapshot_pages} pages, one every {every:.0} commands\n\
             days until a page wears out     {days:>12.1}   {years:.2} years at a rate of {rate} per second{starts}\
             {advice}"
        ));
        Ok(true)
    }

    /// Returns the load, if the pages are large enough for it.
    fn load(&self, plan: &WearEstimate) -> Result<Load> {
        let id = if self.no_session { 0 } else { RequestId::SIZE as u16 };
        let payload = self.entry.checked_add(id).context("a command with the id of its request exceeds 65535 bytes")?;
        let record = record_size(payload.into()) as u32;
        let least_frame = record + APPEND_HEADER as u32;
        let usual = Some(USUAL_FRAME).filter(|frame| least_page(plan, *frame) <= plan.page);
        let frame = self.frame.or(usual.filter(|frame| *frame >= least_frame)).unwrap_or(least_frame);
        ensure!(frame >= least_frame, "the frame is too small for commands of this size: use {least_frame} or more");
        let (page, least) = (plan.page, least_page(plan, frame));
        let advice = format_args!("use --page {least} or more");
        ensure!(page >= least, "pages of {page} bytes are too small for frames of {frame} bytes: {advice}");
        let node = Config::new(NodeId::default(), ClusterId(0), NodeSet::first(1));
        Ok(Load {
            payload,
            batch: self.batch,
            has_time_entry: self.time && f64::from(self.batch) / self.rate > LONGEST_STAMP,
            frame,
            snapshot_after: self.snapshot_every.unwrap_or(node.snapshot_after),
        })
    }
}

/// Returns the size in bytes of the smallest page for records of this size. One record, an empty
/// batch and some votes fill four fifths of it.
const fn least_page(plan: &WearEstimate, record: u32) -> u32 {
    let least = plan.page_overhead() + plan.flush_bytes(record) + plan.flush_bytes(0) + 4 * plan.flush_bytes(32);
    least + least / 4
}

pub(crate) fn word(text: &str) -> Result<u32, &'static str> {
    let word = text.parse().ok().filter(|word: &u32| word.is_power_of_two() && *word <= 256);
    word.ok_or("a word has 1, 2, 4 and so on up to 256 bytes")
}

fn command_size(text: &str) -> Result<u16, String> {
    size(text)?.try_into().map_err(|_| "a command has at most 65535 bytes".into())
}

fn frame_size(text: &str) -> Result<u32, String> {
    let frame = Some(size(text)?).filter(|bytes| bytes.is_multiple_of(16) && *bytes <= 1 << 17);
    frame.ok_or("a frame is a multiple of 16 bytes, up to 128 KiB".into())
}

fn snapshot_size(text: &str) -> Result<u32, String> {
    Some(size(text)?).filter(|bytes| *bytes <= 1 << 30).ok_or("a snapshot has at most 1 GiB".into())
}

fn rate(text: &str) -> Result<f64, &'static str> {
    starts(text).ok().filter(|rate| *rate > 0.0).ok_or("use a number above 0")
}

fn starts(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|starts: &f64| starts.is_finite() && *starts >= 0.0).ok_or("use 0 or a number above")
}
