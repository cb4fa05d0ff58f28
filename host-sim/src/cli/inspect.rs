//! `quoring inspect`: shows the log in an image of a flash chip or in a file, and what a node would
//! do with it. The image is never written.
//!
//! | module | contents |
//! |---|---|
//! | `reading` | the way from a file to the contents of its log, through the next five modules |
//! | `headers` | the headers of pages and snapshots in a dump |
//! | `start` | the addresses at which a log can begin |
//! | `placement` | the choice of a log, and the addresses of its pages |
//! | `gaps` | the parts of a log that its file lacks |
//! | `no_log` | what a dump without a log is |
//! | `contents`, `image`, `record_limit` | the pages, as the store of a node reads them |
//! | `output` | text and JSON |

pub(super) mod contents;
mod gaps;
mod headers;
pub(super) mod image;
mod no_log;
pub(super) mod output;
pub(super) mod placement;
pub(super) mod reading;
pub(super) mod record_limit;
mod start;

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use super::{print, save};
use crate::pictures::log::log_page;

/// The arguments of `quoring inspect`.
#[derive(Clone, Debug, Args)]
pub(super) struct Inspect {
    #[command(flatten)]
    image: LogImage,
    /// Show every record, with the first bytes of commands.
    #[arg(long)]
    entries: bool,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
    /// Write a web page that shows what each part of the flash holds.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

/// The image of a log. Most sizes are also in the page headers, so the options are rarely
/// necessary.
#[derive(Clone, Debug, Args)]
pub(super) struct LogImage {
    /// A dump of a flash chip (raw, Intel HEX, S-records, UF2 or ELF; up to 256 MiB), the file of a
    /// log, or the folder that holds this file.
    #[arg(value_name = "IMAGE")]
    pub(super) path: PathBuf,
    /// The offset of the first page in the image, such as 16k or 0x4000; or its address, if the
    /// file has addresses. Without it, the log is searched.
    #[arg(long, value_name = "BYTES", value_parser = super::address)]
    offset: Option<i64>,
    /// The size of a page, such as 4096 or 4KiB.
    #[arg(long, value_name = "BYTES", value_parser = super::page_size)]
    page: Option<u32>,
    /// The offsets of all pages, as in 16k,32k,48k,64k,128k, if sectors have different sizes.
    #[arg(long, value_name = "OFFSETS", value_delimiter = ',', value_parser = super::address, requires = "page")]
    sectors: Vec<i64>,
    /// Take the bytes of the log that the file lacks to be erased. Some tools leave these out.
    #[arg(long)]
    pub(super) gaps_erased: bool,
    /// The size of a word, the unit of writing.
    #[arg(long, value_name = "BYTES", value_parser = super::wear::word)]
    word: Option<u32>,
    /// The value of erased bytes: ff or 00; none for memory that needs no erasing. Without it, the
    /// value is detected.
    #[arg(long, value_name = "VALUE", value_parser = erased)]
    erased: Option<Erased>,
    /// The number of pages of the log.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(3..))]
    log_pages: Option<u16>,
    /// The number of pages of each of the two snapshots.
    #[arg(long, value_name = "N")]
    snapshot_pages: Option<u16>,
}

/// The value of erased bytes, if there is one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Erased(Option<u8>);

impl Inspect {
    /// Shows the image. Returns whether a node would start from it.
    pub(super) fn execute(self) -> Result<bool> {
        let contents = self.image.read()?.contents;
        print(if self.json {
            output::value(&contents, self.entries).to_string()
        } else {
            output::text(&contents, self.entries)
        });
        save(self.html.as_deref(), || log_page(&output::value(&contents, true)))?;
        Ok(contents.outcome.can_start())
    }
}

fn erased(text: &str) -> Result<Erased, String> {
    match text {
        "none" => Ok(Erased(None)),
        _ => u8::from_str_radix(text.trim_start_matches("0x"), 16)
            .map(|byte| Erased(Some(byte)))
            .map_err(|_| "use ff, 00 or none".into()),
    }
}
