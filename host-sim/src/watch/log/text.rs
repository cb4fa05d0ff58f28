//! The lines of a text that arrives in pieces, with any line ends.

use anstream::adapter::strip_bytes;
use anyhow::Result;

/// Longer lines are not frames, so only their beginning is kept.
const LONGEST_LINE: usize = 1024;

/// The first byte of a color of `candump -c`.
const ESCAPE: u8 = 0x1B;

#[derive(Default)]
pub(super) struct LineSplitter {
    line: Vec<u8>,
    /// Whether the last byte was a carriage return, after which a line feed ends no further line.
    is_after_return: bool,
}

impl LineSplitter {
    /// Passes on each line that these bytes complete, without its end and its colors.
    pub(super) fn split(&mut self, bytes: &[u8], mut take: impl FnMut(&[u8]) -> Result<()>) -> Result<()> {
        for &byte in bytes {
            match byte {
                b'\n' if self.is_after_return => {}
                b'\n' | b'\r' => {
                    if self.line.contains(&ESCAPE) {
                        self.line = strip_bytes(&self.line).into_vec();
                    }
                    take(&self.line)?;
                    self.line.clear();
                }
                _ if self.line.len() < LONGEST_LINE => self.line.push(byte),
                _ => {}
            }
            self.is_after_return = byte == b'\r';
        }
        Ok(())
    }

    /// Returns the line that has not ended yet.
    pub(super) fn rest(&self) -> &[u8] {
        &self.line
    }
}
