//! A buffer that is filled from its start.

use crate::transport::copy;

/// A buffer, and the number of bytes that were written to it.
pub(crate) struct Cursor<'b> {
    bytes: &'b mut [u8],
    len: usize,
}

impl<'b> Cursor<'b> {
    pub(crate) const fn new(bytes: &'b mut [u8]) -> Self {
        Self { bytes, len: 0 }
    }

    /// Appends bytes. Returns `None` if they do not fit.
    #[inline(never)]
    pub(crate) fn push(&mut self, bytes: &[u8]) -> Option<()> {
        let place = self.bytes.get_mut(self.len..)?.get_mut(..bytes.len())?;
        self.len += copy(place, bytes);
        Some(())
    }

    /// Returns the bytes that were written, from `start` on.
    #[inline(never)]
    pub(crate) fn written(&mut self, start: usize) -> &mut [u8] {
        self.bytes.get_mut(start..self.len).unwrap_or_default()
    }

    pub(crate) const fn len(&self) -> usize {
        self.len
    }
}
