//! The pages of a log as a medium that can only be read, and the record limit of its store.

use std::io;

use anyhow::{Result, bail};
use quoring::store::file::LARGEST;
use quoring::store::medium::{Geometry, Medium};
use quoring::store::paged::{Layout, Owner};

use crate::dump::DumpFormat;

/// A read-only medium with the bytes of an image. Bytes after its end read as erased.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Image<'b> {
    pub(super) bytes: &'b [u8],
    pub(super) geometry: Geometry,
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
        let available = self.bytes.get(offset as usize..).unwrap_or_default();
        bytes.iter_mut().zip(available).for_each(|(to, &byte)| *to = byte);
        Ok(())
    }

    fn write(&mut self, _: u32, _: &[u8]) -> io::Result<()> {
        Err(io::Error::other("an image cannot be written"))
    }

    async fn erase(&mut self, _: u32) -> io::Result<()> {
        Err(io::Error::other("an image cannot be written"))
    }

    async fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An action on a log that can have any record limit. That is a constant of the node's program, and
/// not stored with the log.
pub(crate) trait LogAction {
    type Output;

    /// Runs the action with this limit. Returns `None` if the limit does not fit the pages.
    fn run<const RECORD: usize>(&mut self) -> Result<Option<Self::Output>>;
}

type Run<A> = fn(&mut A) -> Result<Option<<A as LogAction>::Output>>;

/// Runs an action with the largest record limit that fits pages of `page` bytes.
pub(crate) fn with_record_limit<A: LogAction>(page: u32, action: &mut A) -> Result<A::Output> {
    let runs: [Run<A>; 9] = [
        A::run::<LARGEST>,
        A::run::<{ record_limit(1 << 16) }>,
        A::run::<{ record_limit(1 << 15) }>,
        A::run::<{ record_limit(1 << 14) }>,
        A::run::<{ record_limit(1 << 13) }>,
        A::run::<{ record_limit(1 << 12) }>,
        A::run::<{ record_limit(1 << 11) }>,
        A::run::<{ record_limit(1 << 10) }>,
        A::run::<64>,
    ];
    for run in runs {
        if let Some(output) = run(action)? {
            return Ok(output);
        }
    }
    bail!("a log cannot have pages of {page} bytes")
}

/// Returns the size in bytes of the largest record that a log on such pages accepts. Together with
/// the page's headers it takes four fifths of a page.
const fn record_limit(page: usize) -> usize {
    (page / 5 * 4 - 368) / 16 * 16
}
