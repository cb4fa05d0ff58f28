//! The log in a flash image or log file, and what a node would do with it.
//!
//! | module | contents |
//! |---|---|
//! | `headers` | the headers of pages and snapshots in a dump, and where their log can begin |
//! | `placement` | the choice of a log, the addresses of its pages, and those that the file lacks |
//! | `no_log` | classification of dumps without a log |
//! | `contents` | the pages, as the store of a node reads them |
//! | `output` | text and JSON |

mod contents;
mod headers;
mod no_log;
mod output;
mod placement;

use std::path::{Path, PathBuf};

use anyhow::{Result, bail, ensure};
use clap::Args;
use quoring::store::file::{self, FileMedium};
use quoring::store::medium::Geometry;
use quoring::store::paged::PageHeader;

pub(crate) use self::contents::*;
pub(crate) use self::headers::*;
use self::no_log::{FoundVote, contents_without_pages, other_version};
pub(crate) use self::output::*;
pub(crate) use self::placement::*;
use crate::dump::{Dump, DumpFormat, FILE_LIMIT, SIZE_ADVICE, read_file};

/// The image of a log. Most sizes are also in the page headers, so the options are rarely
/// necessary.
#[derive(Clone, Debug, Args)]
pub(crate) struct LogImage {
    /// A dump of a flash chip (raw, Intel HEX, S-records, UF2 or ELF; up to 256 MiB), a log file,
    /// or its folder.
    ///
    /// The extensions .hex, .srec and .uf2 select those formats. Intel HEX and S-record lines may
    /// be in any order. From UF2, the flash blocks of the family with the log are read. From ELF,
    /// the loaded segments are read at their physical addresses, and so are allocated sections
    /// outside them. The size limit is 64 MiB for a device or pipe, and 4 GiB for a log file.
    #[arg(value_name = "IMAGE")]
    pub(crate) path: PathBuf,
    /// The format of the image, if its extension does not tell: raw, hex, srec, uf2 or elf.
    #[arg(long, value_parser = |name: &str| DumpFormat::of_extension(name).ok_or("use raw, hex, srec, uf2 or elf"))]
    format: Option<DumpFormat>,
    /// The offset of the first page in the image, such as 16k or 0x4000; or its address, if the
    /// file has addresses. By default, the log is located automatically.
    #[arg(long, value_name = "BYTES", value_parser = crate::cli::address)]
    offset: Option<i64>,
    /// The size of a page, such as 4096 or 4KiB.
    #[arg(long, value_name = "BYTES", value_parser = crate::cli::page_size)]
    page: Option<u32>,
    /// The offsets of all pages, as in 16k,32k,48k,64k,128k, if sectors have different sizes. That
    /// includes the pages of the snapshots.
    #[arg(long, value_name = "OFFSETS", value_delimiter = ',', value_parser = crate::cli::address, requires = "page")]
    sectors: Vec<i64>,
    /// Treat log bytes that are missing from the file as erased. Some tools omit erased bytes.
    ///
    /// Without this option, `inspect` does so only if the log has several gaps and the file has no
    /// erased page, and `recover` never does.
    #[arg(long)]
    pub(crate) gaps_erased: bool,
    /// The word size (the programming unit).
    #[arg(long, value_name = "BYTES", value_parser = crate::cli::wear::word)]
    word: Option<u32>,
    /// The value of erased bytes: ff or 00; none for memory that needs no erasing. Without it, the
    /// value is detected.
    #[arg(long, value_name = "VALUE", value_parser = erased)]
    erased: Option<Erased>,
    /// The number of log pages.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(3..))]
    log_pages: Option<u16>,
    /// The number of pages of each of the two snapshots.
    #[arg(long, value_name = "N")]
    snapshot_pages: Option<u16>,
}

/// The value of erased bytes, if there is one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Erased(Option<u8>);

fn erased(text: &str) -> Result<Erased, &'static str> {
    let byte = (text != "none").then(|| u8::from_str_radix(text.trim_start_matches("0x"), 16));
    byte.transpose().map(Erased).or(Err("use ff, 00 or none"))
}

/// A log in a dump.
pub(crate) struct PlacedLog {
    pub(crate) dump: Dump,
    pub(crate) placement: Placement,
    pub(crate) gaps: Option<Gaps>,
}

impl LogImage {
    /// Returns the contents of the image, and the log in it if its place is known.
    pub(crate) fn read(&self) -> Result<(Contents, Option<PlacedLog>)> {
        let path = log_file(&self.path)?;
        // A node may have created a log file of any size. A pipe can be opened only once.
        let opened = path.is_file().then(|| FileMedium::open_read_only(&path));
        let limit = if matches!(opened, Some(Ok(_))) { 4 << 30 } else { FILE_LIMIT };
        let bytes = read_file(&path, limit, SIZE_ADVICE)?;
        let is_file = bytes.starts_with(FILE_MAGIC);
        let refusal = opened.and_then(Result::err).filter(|_| is_file || self.path.is_dir());
        if let Some(error @ file::Error::Version { .. }) = refusal {
            return Ok((Contents::without_log(file_outcome(&error)), None));
        }
        let (mut contents, log) = match self.place(bytes)? {
            Ok(log) => (self.contents(&log)?, Some(log)),
            Err(contents) => (contents, None),
        };
        // With an offset, the user has chosen a part of the file.
        if let Some(error) = refusal.filter(|_| self.offset.is_none() || self.path.is_dir()) {
            contents.outcome = file_outcome(&error);
        }
        Ok((contents, log))
    }

    /// Finds the log in the bytes of a file. Returns `Ok(Err(..))` if that is not possible.
    fn place(&self, bytes: Vec<u8>) -> Result<Result<PlacedLog, Contents>> {
        let no_log = |outcome| Ok(Err(Contents::without_log(outcome)));
        let is_place_given = self.offset.is_some() || !self.sectors.is_empty();
        let dump = match Dump::decode(bytes, self.format.or_else(|| DumpFormat::of_path(&self.path))) {
            Ok(dump) => dump,
            Err(error) => return no_log(StartOutcome::Unreadable(error.to_string())),
        };
        let (offset, sectors) = self.addresses(&dump)?;
        let headers = Headers::find(&dump);
        if let Some((address, version)) = headers.other_version.filter(|_| !is_place_given || headers.logs.is_empty()) {
            return no_log(other_version(&format!("its page at {}", dump.format.place(address)), version.into()));
        }
        if headers.logs.is_empty() {
            return Ok(Err(match dump.bytes().split_at_checked(FILE_HEADER as usize) {
                Some((header, pages)) if header.starts_with(FILE_MAGIC) => {
                    Contents::without_log(file_without_pages(pages))
                }
                _ => contents_without_pages(&dump, &headers, offset.unwrap_or(dump.span().start)),
            }));
        }
        let placement = LogSearch { dump: &dump, headers: &headers, arguments: self }.place(offset, &sectors);
        let placement = placement.map_err(Contents::without_log);
        Ok(placement.map(|placement| PlacedLog { gaps: Gaps::find(&dump, &placement), dump, placement }))
    }

    /// Returns `--offset` and `--sectors` as addresses. Numbers below the first address of the dump
    /// count from there.
    fn addresses(&self, dump: &Dump) -> Result<(Option<i64>, Vec<i64>)> {
        let span = dump.span();
        let address =
            |number: i64| if span.start + number < span.end.min(2 * span.start) { span.start + number } else { number };
        let check = |address: i64| {
            let (place, end) = (dump.format.place(address), dump.format.place(span.end));
            let hint = (dump.format == DumpFormat::Raw).then_some("; offsets count from the beginning of the file");
            ensure!(address <= span.end, "{place} is beyond the image, which ends at {end}{}", hint.unwrap_or(""));
            Ok(address)
        };
        if let Some(page) = self.page.filter(|_| !self.sectors.is_empty()) {
            // The offset counts within the named pages.
            let skipped = (self.offset.unwrap_or(0) / i64::from(page)) as usize;
            let sectors: Vec<i64> = self.sectors.iter().skip(skipped).map(|sector| address(*sector)).collect();
            ensure!(!sectors.is_empty(), "the offset is beyond the sectors; leave out --offset");
            check(sectors[0])?;
            return Ok((None, sectors));
        }
        Ok((self.offset.map(|offset| check(address(offset))).transpose()?, Vec::new()))
    }

    /// Reads a log, and adds what is known about its file.
    fn contents(&self, log: &PlacedLog) -> Result<Contents> {
        let PlacedLog { dump, placement, gaps } = log;
        if let Some(gaps) = gaps.as_ref().filter(|_| placement.pages[0] < 0) {
            return Ok(Contents::without_log(StartOutcome::Incomplete(gaps.explain(dump))));
        }
        let mut contents = self.read_pages(log)?;
        let is_certain = placement.certainty == Certainty::AllPages;
        if let (StartOutcome::Refuses(reason), false) = (&mut contents.outcome, is_certain) {
            *reason += "; if the log lies elsewhere, name its place with --offset or --sectors";
        }
        if let Some(copy) = placement.copies.first() {
            contents.notes.push(format!("the file holds the same log again at {}", dump.format.place(*copy)));
        }
        match gaps {
            None => contents.notes.extend(dump.defect.iter().map(|defect| format!("{defect}; the log is whole"))),
            Some(gaps)
                if self.gaps_erased && dump.defect.is_none()
                    || contents.outcome.can_start() && gaps.look_erased(dump, placement) =>
            {
                contents.notes.push(format!("{}; these bytes are taken to be erased", gaps.describe(dump)));
            }
            Some(gaps) => {
                contents.outcome = StartOutcome::Incomplete(gaps.explain(dump));
                for page in contents.pages.iter_mut().filter(|page| gaps.pages.binary_search(&page.number).is_ok()) {
                    *page = Page::new(page.number, PageState::Missing, None);
                }
            }
        }
        Ok(contents)
    }

    /// Reads the pages. If the value of erased bytes is not known, the possible ones are tried:
    /// with the right one, more batches are found.
    fn read_pages(&self, log: &PlacedLog) -> Result<Contents> {
        let PageHeader { owner, layout, page, word, ordered, .. } = log.placement.header;
        let read = |erased: Option<u8>| {
            let geometry = Geometry { word, page, pages: log.placement.pages.len() as u32, erased, ordered };
            let (format, start) = (log.dump.format, log.placement.pages[0]);
            Contents::read(&log.bytes(erased), LogLocation { format, start, geometry, owner, layout })
        };
        let (first, second) = match self.erased {
            Some(Erased(erased)) => return read(erased),
            None if log.placement.is_file => return read(None),
            None if log.has_blank_zeros() => (read(None)?, read(Some(0x00))?),
            None => (read(Some(0xFF))?, read(Some(0x00))?),
        };
        Ok(if second.batches() > first.batches() { second } else { first })
    }
}

impl PlacedLog {
    /// Returns the pages one after the other. Bytes that the dump lacks are erased.
    pub(crate) fn bytes(&self, erased: Option<u8>) -> Vec<u8> {
        let page = self.placement.header.page as usize;
        let mut bytes = Vec::with_capacity(page * self.placement.pages.len());
        self.placement.pages.iter().for_each(|&at| bytes.append(&mut self.dump.read(at, page, erased.unwrap_or(0))));
        bytes
    }

    /// Whether blank bytes are zeros. Two units of a page are often blank: the one after the two
    /// headers, unless it contains the payload of a vote, and the last one.
    fn has_blank_zeros(&self) -> bool {
        let Placement { header, pages, .. } = &self.placement;
        let offsets = [2 * i64::from(header.word).max(64), i64::from(header.page) - 16];
        let count = |pages: &[i64], blank: u8| {
            let units = pages.iter().flat_map(|page| offsets.map(|offset| page + offset));
            units.filter(|&unit| self.dump.read(unit, 16, 0xFF) == [blank; 16]).count()
        };
        // Other pages can contain anything, so they decide only a tie.
        let in_use = Vec::from_iter(pages.iter().copied().filter(|&page| self.dump.read(page, 3, 0) == b"QPL"));
        (count(&in_use, 0), count(pages, 0)) > (count(&in_use, 0xFF), count(pages, 0xFF))
    }
}

/// Returns the file of the log if `path` is the folder of a file store, and `path` itself
/// otherwise. The folder of a witness has a vote instead.
fn log_file(path: &Path) -> Result<PathBuf> {
    if !path.is_dir() {
        return Ok(path.into());
    }
    let (file, folder) = (path.join("log"), path.display());
    let (what, advice) = match (file.is_file(), path.join("vote").is_file()) {
        (true, _) => return Ok(file),
        (_, true) => ("the vote of a witness, which keeps no log", "another node"),
        _ => ("no file 'log'", "a log, or the file of a flash image"),
    };
    bail!("the folder {folder} contains {what}; name the folder of {advice}")
}

/// Returns the outcome for a log file that a node cannot open. It may be a bad copy of a good log.
fn file_outcome(error: &file::Error) -> StartOutcome {
    let cause = match error {
        file::Error::Version { found, .. } => return other_version("the file", *found),
        file::Error::Length { found, expected, .. } if found > expected => format!(
            "the file has {found} bytes instead of {expected} (--offset {FILE_HEADER} reads the log at its beginning)"
        ),
        file::Error::Length { found, expected, .. } => format!("the file ends at byte {found} of {expected}"),
        file::Error::NotALog(_) | file::Error::Header(_) => "the header of the file is cut off or damaged".into(),
        error => error.to_string(),
    };
    StartOutcome::Refuses(format!("{cause}; if this is a copy, copy the file again"))
}

fn file_without_pages(pages: &[u8]) -> StartOutcome {
    if pages.iter().all(|byte| *byte == 0) {
        StartOutcome::Refuses("the pages of the file contain only zeros; if this is a copy, copy the file again".into())
    } else {
        StartOutcome::BeginsEmpty("the file has no pages yet".into())
    }
}
