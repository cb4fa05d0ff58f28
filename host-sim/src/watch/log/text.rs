//! The lines of a text that arrives in pieces: ASCII, UTF-8 or UTF-16, with any line ends.

use anyhow::Result;

/// Longer lines are not frames, so only their beginning is kept.
const LONGEST_LINE: usize = 1024;

/// The byte order marks of UTF-8 and UTF-16. The latter is what PowerShell writes.
const MARKS: [&[u8]; 3] = [b"\xEF\xBB\xBF", b"\xFF\xFE", b"\xFE\xFF"];

const ESCAPE: u8 = 0x1B;

#[derive(Default)]
pub(super) struct LineSplitter {
    line: Vec<u8>,
    /// Whether the last byte was a carriage return, after which a line feed ends no further line.
    is_after_return: bool,
    /// Whether a color of `candump -c` has begun.
    is_in_color: bool,
}

impl LineSplitter {
    /// Passes on each line that these bytes complete, without its end.
    pub(super) fn split(&mut self, bytes: &[u8], mut take: impl FnMut(&[u8]) -> Result<()>) -> Result<()> {
        // Without its zeros, the UTF-16 of a log is ASCII. A spreadsheet may put cells in quotes.
        for &byte in bytes.iter().filter(|byte| !matches!(byte, 0 | b'"')) {
            match byte {
                b'\n' if self.is_after_return => {}
                b'\n' | b'\r' => {
                    take(self.rest())?;
                    self.line.clear();
                    self.is_in_color = false;
                }
                ESCAPE => self.is_in_color = true,
                _ if self.is_in_color => self.is_in_color = byte != b'm',
                _ if self.line.len() < LONGEST_LINE => self.line.push(byte),
                _ => {}
            }
            self.is_after_return = byte == b'\r';
        }
        Ok(())
    }

    /// Returns the line that has not ended yet.
    pub(super) fn rest(&self) -> &[u8] {
        MARKS.iter().find_map(|mark| self.line.strip_prefix(*mark)).unwrap_or(&self.line)
    }
}
