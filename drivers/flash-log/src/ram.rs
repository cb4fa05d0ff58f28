//! A medium in RAM.

use core::fmt;
use core::task::Poll;

use quoring_ports::{Geometry, Medium};

/// A [`Medium`] in RAM that **loses everything on power loss**: `PAGES` pages of `PAGE` bytes.
///
/// It is for demonstrations and tests. **Do not use it for a controller**: when a majority of the
/// boards is reset together, the cluster waits for an operator. FRAM does not wear out either.
///
/// If the stack is small, put it into a `static` and give the log a `&mut` reference.
#[derive(Clone, Debug)]
pub struct Ram<const PAGE: usize, const PAGES: usize>([[u8; PAGE]; PAGES]);

/// The error of an access beyond the end of the medium.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct OutOfBounds;

impl<const PAGE: usize, const PAGES: usize> Ram<PAGE, PAGES> {
    /// Returns a medium full of zeros.
    #[must_use]
    pub const fn new() -> Self {
        Self([[0; PAGE]; PAGES])
    }

    fn range(&mut self, offset: u32, length: usize) -> Result<&mut [u8], OutOfBounds> {
        let rest = self.0.as_flattened_mut().get_mut(offset as usize..).ok_or(OutOfBounds)?;
        rest.get_mut(..length).ok_or(OutOfBounds)
    }
}

impl<const PAGE: usize, const PAGES: usize> Default for Ram<PAGE, PAGES> {
    fn default() -> Self {
        Self::new()
    }
}

impl<const PAGE: usize, const PAGES: usize> Medium for Ram<PAGE, PAGES> {
    type Error = OutOfBounds;

    /// RAM retains what it is given.
    fn wears_out(&self) -> bool {
        false
    }

    fn geometry(&self) -> Geometry {
        Geometry { word: 4, page: PAGE as u32, pages: PAGES as u32, erased: None, ordered: true }
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), OutOfBounds> {
        bytes.copy_from_slice(self.range(offset, bytes.len())?);
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), OutOfBounds> {
        self.range(offset, bytes.len())?.copy_from_slice(bytes);
        Ok(())
    }

    async fn erase(&mut self, _: u32) -> Result<(), OutOfBounds> {
        Ok(())
    }

    async fn sync(&mut self) -> Result<(), OutOfBounds> {
        Ok(())
    }

    fn poll_erase(&mut self, _: u32) -> Poll<Result<(), OutOfBounds>> {
        Poll::Ready(Ok(()))
    }

    fn poll_sync(&mut self) -> Poll<Result<(), OutOfBounds>> {
        Poll::Ready(Ok(()))
    }
}

impl fmt::Display for OutOfBounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the access goes beyond the end")
    }
}

impl core::error::Error for OutOfBounds {}

#[test]
fn it_keeps_bytes_across_pages_and_refuses_those_beyond_its_end() {
    let (mut ram, mut bytes) = (Ram::<8, 2>::new(), [9; 12]);
    assert_eq!([4, 12].map(|offset| ram.write(offset, &[7; 8])), [Ok(()), Err(OutOfBounds)]);
    assert_eq!([8, 4].map(|offset| ram.read(offset, &mut bytes)), [Err(OutOfBounds), Ok(())]);
    assert_eq!(bytes, [7, 7, 7, 7, 7, 7, 7, 7, 0, 0, 0, 0]);
}
