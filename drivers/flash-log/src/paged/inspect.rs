//! Listing everything on a medium, for tools that print it. Nothing is written.

use quoring_ring::{Crc32c, Header};

use super::PagedLog;
use super::buffers::{Aligned, Buffers};
use super::error::{Damage, Error};
use super::format::HEADER;
use super::headers::{PageHeader, SnapshotHeader};
use super::records::RecordCursor;
use super::scan::{PageScan, Scanned};
use quoring_ports::Medium;

/// An item on a medium. Offsets count bytes from the beginning of the page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Finding {
    /// A page with a valid header. The items on it follow.
    Page {
        /// The page number.
        number: u32,
        /// Its header.
        header: PageHeader,
    },
    /// A page without a header, which is free.
    Free {
        /// The page number.
        number: u32,
    },
    /// A page whose header has an unsupported version.
    Unknown {
        /// The page number.
        number: u32,
    },
    /// A whole batch. Its records follow.
    Batch {
        /// The offset of the batch.
        offset: u32,
        /// Its number on the page.
        number: u16,
        /// Bytes of its records.
        bytes: u32,
    },
    /// A record. Its checksum was not verified.
    Record {
        /// The offset of the record.
        offset: u32,
        /// Its header.
        header: Header,
    },
    /// A batch whose writing was interrupted. Replay skips it.
    Torn {
        /// The offset of the batch.
        offset: u32,
        /// Bytes of the records that it should have.
        bytes: u32,
    },
    /// The remains of a write that was interrupted before the batch header was complete.
    Stray {
        /// The offset of the remains.
        offset: u32,
    },
    /// Damage that no power loss explains.
    Corrupt {
        /// The offset of the damage.
        offset: u32,
        /// Its kind.
        damage: Damage,
    },
    /// A finished snapshot whose checksum is right.
    Snapshot {
        /// The slot: 0 or 1.
        slot: u8,
        /// Its header.
        header: SnapshotHeader,
    },
}

/// Returns the first valid page header on a medium. It identifies the owner and the layout of the
/// log.
///
/// # Errors
/// The medium failed.
pub fn find_page_header<M: Medium>(medium: &mut M, crc: Crc32c) -> Result<Option<PageHeader>, M::Error> {
    let geometry = medium.geometry();
    for number in 0..geometry.pages {
        let mut bytes = Aligned([0; HEADER]);
        medium.read(number * geometry.page, &mut bytes.0)?;
        if let Some(Ok(header)) = PageHeader::parse(&bytes.0, crc) {
            return Ok(Some(header));
        }
    }
    Ok(None)
}

impl<M: Medium, const MAX_PAGES: usize, const MAX_WORD: usize, const MAX_RECORD: usize, B: Buffers>
    PagedLog<M, MAX_PAGES, MAX_WORD, MAX_RECORD, B>
{
    /// Passes everything on the medium to `visit`, page by page. It may be called at any time, also
    /// for a log that cannot be replayed.
    ///
    /// # Errors
    /// The medium failed.
    pub fn inspect(&mut self, mut visit: impl FnMut(Finding)) -> Result<(), Error<M::Error>> {
        self.io.forget();
        let layout = self.io.format.layout;
        for number in 0..usize::from(layout.log_pages) {
            let found = self.io.header(number)?;
            let number32 = number as u32;
            match found {
                None => visit(Finding::Free { number: number32 }),
                Some(Err(_)) => visit(Finding::Unknown { number: number32 }),
                Some(Ok(header)) => {
                    visit(Finding::Page { number: number32, header });
                    self.inspect_page(number, &header, &mut visit)?;
                }
            }
        }
        for slot in 0..2_u8 {
            let mut found = None;
            self.io.read_slot(usize::from(slot), &mut found)?;
            if let Some((sequence, snapshot)) = found {
                let header = SnapshotHeader { owner: self.io.format.owner, sequence, snapshot };
                visit(Finding::Snapshot { slot, header });
            }
        }
        Ok(())
    }

    fn inspect_page(
        &mut self,
        number: usize,
        header: &PageHeader,
        visit: &mut impl FnMut(Finding),
    ) -> Result<(), Error<M::Error>> {
        let seed = self.io.format.page_seed(header.sequence, header.salt);
        let mut cursor = RecordCursor::new(PageScan::new(&self.io.format, number, seed), 0);
        loop {
            let found = self.io.next_batch(&mut cursor.scan)?;
            let PageScan { found_at: offset, header, .. } = cursor.scan;
            match found {
                Scanned::Batch => {
                    visit(Finding::Batch { offset, number: header.number, bytes: header.body });
                    cursor.enter_batch();
                    while self.io.next_record(&mut cursor).or_else(|failure| match self.io.explain(failure) {
                        Error::Corrupt { offset, damage, .. } => {
                            visit(Finding::Corrupt { offset, damage });
                            Ok(false)
                        }
                        error => Err(error),
                    })? {
                        visit(Finding::Record { offset: cursor.offset(), header: cursor.header });
                    }
                }
                Scanned::Torn => visit(Finding::Torn { offset, bytes: header.body }),
                Scanned::Stray => visit(Finding::Stray { offset }),
                Scanned::Corrupt(flaw) => {
                    visit(Finding::Corrupt { offset, damage: flaw.damage() });
                    return Ok(());
                }
                Scanned::End => return Ok(()),
            }
        }
    }
}
