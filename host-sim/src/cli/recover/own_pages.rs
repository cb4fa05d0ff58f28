//! The checks that a change concerns only pages that are known to belong to the log.

use anyhow::{Result, bail};

use crate::cli::dump::DumpFormat;
use crate::cli::inspect::contents::Contents;
use crate::cli::inspect::placement::Certainty;
use crate::cli::inspect::reading::PlacedLog;

/// Checks that the pages of a log, which are `before`, may become `after`.
pub(super) fn check_change(log: &PlacedLog, contents: &Contents, before: &[u8], after: &[u8]) -> Result<()> {
    let (placement, format) = (&log.placement, log.dump.format);
    let (Some(location), false) = (contents.location, placement.certainty == Certainty::AllPages) else {
        return Ok(());
    };
    let (start, geometry) = (location.start, location.geometry);
    if let Some(copy) = placement.copies.first() {
        bail!(
            "the file holds this log more than once: choose the one that the node uses, with --offset {start:#x} or \
             --offset {copy:#x}. If the dump is larger than the chip, read the chip only once"
        );
    }
    let page = geometry.page as usize;
    let mut pages = (0..).zip(before.chunks(page).zip(after.chunks(page)));
    let free = pages.find(|(number, (before, after))| before != after && !contents.has_header(*number));
    // Such flash has batches at multiples of 256 bytes from the beginning of the log.
    let is_aligned_to_start = !geometry.ordered && !page.is_multiple_of(256);
    let cause = match free {
        Some((number, _)) => format!(
            "the change needs the free page at {}, and the dump does not prove that it belongs to the log",
            format.place(placement.pages[number])
        ),
        None if placement.certainty == Certainty::UsedPages && (format != DumpFormat::Raw || is_aligned_to_start) => {
            "the dump does not prove where the log begins".into()
        }
        None => return Ok(()),
    };
    bail!(
        "{cause}. Look up the partition of the log in the firmware, and name its beginning: probably \
         --offset {start:#x}. If its sectors have different sizes, name them with --page {page} --sectors A,B,..."
    )
}
