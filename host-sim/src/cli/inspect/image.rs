//! The pages of a log as a medium that can only be read.

use std::fmt;

use quoring::store::medium::{Geometry, Medium};
use quoring::store::paged::{Layout, Owner};

use crate::cli::dump::DumpFormat;

/// A read-only medium with the bytes of an image. Bytes after its end read as erased.
#[derive(Clone, Copy, Debug)]
pub(super) struct Image<'b> {
    pub(super) bytes: &'b [u8],
    pub(super) geometry: Geometry,
}

/// The error of a write to an image.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ReadOnly;

/// The place and the sizes of a log in an image.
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
    type Error = ReadOnly;

    fn geometry(&self) -> Geometry {
        self.geometry
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), ReadOnly> {
        bytes.fill(self.geometry.erased.unwrap_or(0));
        let available = self.bytes.get(offset as usize..).unwrap_or_default();
        bytes.iter_mut().zip(available).for_each(|(to, &byte)| *to = byte);
        Ok(())
    }

    fn write(&mut self, _: u32, _: &[u8]) -> Result<(), ReadOnly> {
        Err(ReadOnly)
    }

    async fn erase(&mut self, _: u32) -> Result<(), ReadOnly> {
        Err(ReadOnly)
    }

    async fn sync(&mut self) -> Result<(), ReadOnly> {
        Ok(())
    }
}

impl fmt::Display for ReadOnly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an image cannot be written")
    }
}

impl std::error::Error for ReadOnly {}
