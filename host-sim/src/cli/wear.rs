//! `quoring wear`: calculates how long flash lasts under a log, with the store's own formulas.

use anyhow::{Context, Result, ensure};
use clap::Args;
use quoring::store::paged::WearEstimate;
use quoring::{ClusterId, Config, NodeId, NodeSet};
use quoring_ring::record_size;
use serde_json::json;

use super::{page_size, print, size};

const DAY: f64 = 24.0 * 3600.0;
const YEAR: f64 = 365.25;

/// The arguments of `quoring wear`.
#[derive(Clone, Debug, Args)]
pub struct Wear {
    /// The size of a page, the unit of erasing, such as 2048 or 2k.
    #[arg(long, value_name = "BYTES", value_parser = page_size)]
    page: u32,
    /// The number of pages of the log, without those of snapshots.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(3..))]
    pages: u16,
    /// The number of erases that a page survives, from the data sheet.
    #[arg(long, value_name = "ERASES", value_parser = clap::value_parser!(u32).range(1..))]
    endurance: u32,
    /// The size of a command.
    #[arg(long, value_name = "BYTES", value_parser = command_size)]
    entry: u16,
    /// The average number of commands per second.
    #[arg(long, value_name = "PER_SECOND", value_parser = rate)]
    rate: f64,
    /// The size of a word, the unit of writing.
    #[arg(long, value_name = "BYTES", default_value_t = 8, value_parser = word)]
    word: u32,
    /// The average number of starts per day, for instance of a board with a weak battery.
    #[arg(long, value_name = "PER_DAY", default_value_t = 0.0, value_parser = starts)]
    starts: f64,
    /// The number of commands that are written together.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=4096))]
    batch: u32,
    /// The size of a snapshot.
    #[arg(long, value_name = "BYTES", requires = "snapshot_every", value_parser = snapshot_size)]
    snapshot_bytes: Option<u32>,
    /// The number of commands from one snapshot to the next. Without it, snapshots are as frequent
    /// as on a node with the default settings.
    #[arg(long, value_name = "COMMANDS", requires = "snapshot_bytes", value_parser = clap::value_parser!(u32).range(1..))]
    snapshot_every: Option<u32>,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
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
    /// Prints the forecast. It always succeeds if the arguments are possible.
    pub(super) fn execute(self) -> Result<bool> {
        let Self { page, pages, word, entry, batch, rate, starts, .. } = self;
        let (plan, record) = (WearEstimate { word, page, log_pages: pages }, record_size(entry.into()) as u32);
        ensure!(page.is_multiple_of(word.max(16)), "--page must be a multiple of {} bytes", word.max(16));
        let least = least_page(&plan, record);
        let advice = format_args!("use --page {least} or more");
        ensure!(page >= least, "pages of {page} bytes are too small for commands of this size: {advice}");
        let cycle = Cycle::new(&plan, record, self.batch).context("a command does not fit a page")?;
        let (entries, a_day) = (cycle.entries as f64, self.rate * DAY);
        let entries_until_full = entries * f64::from(self.pages) / cycle.pages as f64;
        let started = f64::from(plan.start_bytes()) / f64::from(self.page - plan.page_overhead());
        let log_erases = a_day / entries_until_full + self.starts * started / f64::from(self.pages);
        let every = self.snapshot_every.map_or_else(|| usual_interval(pages, entries / cycle.pages as f64), f64::from);
        let programmed = plan.page_header_bytes() / 2 + self.snapshot_bytes.unwrap_or(0).next_multiple_of(word);
        let bytes_per_entry = cycle.programmed as f64 / entries + f64::from(programmed) / every;
        let snapshot_pages = programmed.div_ceil(page);
        // Two snapshots are written in turn.
        let snapshot_erases = a_day / every / 2.0;
        let most = log_erases.max(snapshot_erases);
        let (amplification, days) = (bytes_per_entry / f64::from(entry.max(1)), f64::from(self.endurance) / most);
        let (erases, years) = (1000.0 * cycle.pages as f64 / entries, days / YEAR);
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
}

/// Returns the commands between two snapshots with the default `snapshot_after`. A quarter of them
/// is enough if the log is half full, and any number if it is three quarters full.
fn usual_interval(pages: u16, entries_per_page: f64) -> f64 {
    let after = f64::from(Config::new(NodeId::default(), ClusterId(0), NodeSet::first(1)).snapshot_after);
    // One page stays free, and a snapshot frees whole pages.
    let entries_in = |share: f64| (share * f64::from(pages - 1)).floor() * entries_per_page;
    entries_in(0.5).clamp(after / 4.0, after).min(entries_in(0.75))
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

fn snapshot_size(text: &str) -> Result<u32, String> {
    Some(size(text)?).filter(|bytes| *bytes <= 1 << 30).ok_or("a snapshot has at most 1 GiB".into())
}

fn rate(text: &str) -> Result<f64, &'static str> {
    starts(text).ok().filter(|rate| *rate > 0.0).ok_or("use a number above 0")
}

fn starts(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|starts: &f64| starts.is_finite() && *starts >= 0.0).ok_or("use 0 or a number above")
}
