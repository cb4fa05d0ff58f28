//! The parts of a log that its file lacks. Either they were not read, or the tool has left them out
//! because they are erased.

use std::ops::Range;

use super::placement::Placement;
use crate::cli::dump::{Dump, DumpFormat};

/// The addresses of a log for which a dump has no bytes.
#[derive(Debug)]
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
        let is_erased = |address: &i64| {
            [0xFF, 0x00].into_iter().any(|erased| {
                dump.read(*address, placement.header.page as usize, !erased).iter().all(|byte| *byte == erased)
            })
        };
        dump.format != DumpFormat::Raw
            && dump.defect.is_none()
            && self.ranges.len() > 1
            && !placement.pages.iter().any(is_erased)
    }

    /// Says which bytes the file lacks.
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

    /// Says which bytes the file lacks, why, and what to do.
    pub(crate) fn explain(&self, dump: &Dump) -> String {
        let what = self.describe(dump);
        match (&dump.defect, dump.format) {
            (Some(defect), _) => format!("{defect}, and {what}; copy the file or read the flash again"),
            (None, DumpFormat::Raw) => format!("{what}; read the whole log, with its snapshots"),
            (None, _) => {
                format!("{what}; read the whole log, or add --gaps-erased if the tool has left out only erased bytes")
            }
        }
    }
}
