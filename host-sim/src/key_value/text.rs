//! Line reader for the encodings and line endings that editors and shells produce.

use std::io::{self, BufRead, Bytes};

/// The byte order mark, with which Windows begins a file.
pub(crate) const MARK: char = '\u{feff}';

/// Size in bytes of the longest line that is skipped. The input of a longer one is not text.
const SKIP_LIMIT: usize = 64 << 20;

/// The lines of an input in UTF-8 or UTF-16. They end with LF, CR LF, CR or the input. Each line
/// can begin another encoding, because files may have been joined.
pub(crate) struct TextLines<R> {
    bytes: Bytes<R>,
    /// The bytes that were read ahead.
    ahead: Vec<u8>,
    encoding: Encoding,
    /// Size in bytes of the longest line.
    limit: usize,
    /// The number of the last line, and whether it ended with CR.
    number: usize,
    after_return: bool,
}

/// A line, without its end.
pub(crate) struct TextLine {
    /// Its number, from 1.
    pub(crate) number: usize,
    /// Its text with all byte order marks, or the reason why it is refused.
    pub(crate) text: Result<String, String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Utf8,
    Utf16Little,
    Utf16Big,
}

impl<R: BufRead> TextLines<R> {
    /// Returns the lines of `input`. Those of more than `limit` bytes are refused.
    pub(crate) fn new(input: R, limit: usize) -> Self {
        let bytes = input.bytes();
        Self { bytes, ahead: Vec::new(), encoding: Encoding::Utf8, limit, number: 0, after_return: false }
    }

    /// Reads the next line. It never reads past a nonempty line, because input may be interactive.
    fn read_line(&mut self) -> io::Result<Option<TextLine>> {
        let line_feed: &[u8] = match self.encoding {
            Encoding::Utf8 => b"\n",
            Encoding::Utf16Little => b"\n\0",
            Encoding::Utf16Big => b"\0\n",
        };
        if self.after_return && self.peek(line_feed.len() - 1)?.is_some() && self.ahead.starts_with(line_feed) {
            self.ahead.drain(..line_feed.len());
        }
        let Some(first) = self.peek(0)? else { return Ok(None) };
        self.encoding = self.detect_encoding(first)?;
        self.number += 1;
        let (mut units, mut size) = (Vec::new(), 0);
        while let Some(unit) = self.read_unit()? {
            self.after_return = unit == u16::from(b'\r');
            if self.after_return || unit == u16::from(b'\n') {
                break;
            }
            size += if self.encoding == Encoding::Utf8 { 1 } else { 2 };
            if size > SKIP_LIMIT {
                let text = format!("line {} has no end after {} MiB: this is not text", self.number, SKIP_LIMIT >> 20);
                return Err(io::Error::new(io::ErrorKind::InvalidData, text));
            } else if size <= self.limit {
                units.push(unit);
            }
        }
        let text = match size <= self.limit {
            true => self.decode(&units).ok_or("the line is not valid UTF-8 or UTF-16: save the text as UTF-8".into()),
            false => Err(format!("the line is longer than {} bytes", self.limit)),
        };
        Ok(Some(TextLine { number: self.number, text }))
    }

    /// Returns the encoding of the next line. Lines begin with a byte order mark or with an ASCII
    /// character, which has a zero byte in UTF-16.
    fn detect_encoding(&mut self, first: u8) -> io::Result<Encoding> {
        Ok(match (first, self.peek(1)?) {
            (0xFF, Some(0xFE)) if matches!(self.peek(3)?, None | Some(0 | 0xFE)) => Encoding::Utf16Little,
            (0xFE, Some(0xFF)) if matches!(self.peek(2)?, None | Some(0 | 0xFE)) => Encoding::Utf16Big,
            (1..=0x7F, Some(0)) if self.encoding == Encoding::Utf8 && self.peek(3)? == Some(0) => Encoding::Utf16Little,
            (0, Some(1..=0x7F)) if self.number == 0 && self.peek(2)? == Some(0) => Encoding::Utf16Big,
            (0xEF, Some(0xBB)) | (1..=0x7F, Some(1..=0x7F)) => Encoding::Utf8,
            _ => self.encoding,
        })
    }

    fn decode(&self, units: &[u16]) -> Option<String> {
        match self.encoding {
            _ if units.contains(&0) => None, // another encoding, or no text at all
            Encoding::Utf8 => String::from_utf8(units.iter().map(|&unit| unit as u8).collect()).ok(),
            Encoding::Utf16Little | Encoding::Utf16Big => String::from_utf16(units).ok(),
        }
    }

    /// Reads one byte of UTF-8 or two of UTF-16. Half a unit counts as 0, so its line is refused.
    fn read_unit(&mut self) -> io::Result<Option<u16>> {
        let Some(first) = self.read_byte()? else { return Ok(None) };
        Ok(Some(match self.encoding {
            Encoding::Utf8 => first.into(),
            Encoding::Utf16Little => self.read_byte()?.map_or(0, |second| u16::from_le_bytes([first, second])),
            Encoding::Utf16Big => self.read_byte()?.map_or(0, |second| u16::from_be_bytes([first, second])),
        }))
    }

    fn read_byte(&mut self) -> io::Result<Option<u8>> {
        if self.ahead.is_empty() { self.bytes.next().transpose() } else { Ok(Some(self.ahead.remove(0))) }
    }

    /// Returns a byte ahead; `None` if the input ends before it.
    fn peek(&mut self, index: usize) -> io::Result<Option<u8>> {
        while self.ahead.len() <= index
            && let Some(byte) = self.bytes.next()
        {
            self.ahead.push(byte?);
        }
        Ok(self.ahead.get(index).copied())
    }
}

impl<R: BufRead> Iterator for TextLines<R> {
    type Item = io::Result<TextLine>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read_line().transpose()
    }
}
