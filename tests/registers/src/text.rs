//! Text without `core::fmt`, which would need another 8 kB of flash.

use embedded_io_async::Write;
use heapless::Vec;

use crate::reason::Reason;

/// Bytes of the longest line, including its end.
pub const MAX_LINE: usize = 240;

/// A line of text without its end. Longer text is truncated.
#[derive(Default, Debug)]
pub struct Text(Vec<u8, MAX_LINE>);

impl Text {
    /// Begins the answer to the request with this number.
    pub fn answer_to(id: u32) -> Self {
        let mut text = Self::default();
        text.number(id.into());
        text
    }

    /// Returns the message that the node could not start.
    pub fn failed(reason: impl Into<Reason>) -> Self {
        let mut text = Self::answer_to(0);
        text.words(" failed ").reason(reason);
        text
    }

    /// Appends text.
    pub fn words(&mut self, words: &str) -> &mut Self {
        words.bytes().for_each(|byte| self.push(byte));
        self
    }

    /// Appends a decimal number.
    pub fn number(&mut self, number: u64) -> &mut Self {
        // Small cores have no fast division of more than 32 bits. So divide in parts of 16 bits,
        // each together with the remainder of the part above it.
        let mut parts = [48, 32, 16, 0].map(|bits| (number >> bits) as u16);
        let mut digits = Vec::<u8, 20>::new();
        while digits.is_empty() || parts != [0; 4] {
            let mut rest = 0;
            for part in &mut parts {
                let dividend = rest << 16 | u32::from(*part);
                (*part, rest) = ((dividend / 10) as u16, dividend % 10);
            }
            let _ = digits.push(b'0' + rest as u8);
        }
        digits.iter().rev().for_each(|digit| self.push(*digit));
        self
    }

    /// Appends a number as 8 hexadecimal digits.
    pub fn hex(&mut self, number: u32) -> &mut Self {
        for place in (0..8).rev() {
            let digit = (number >> (4 * place)) as u8 & 15;
            self.push(if digit < 10 { b'0' + digit } else { b'a' - 10 + digit });
        }
        self
    }

    /// Appends the reason for an error.
    pub fn reason(&mut self, reason: impl Into<Reason>) -> &mut Self {
        let Reason(word, number) = reason.into();
        self.words(word);
        match number {
            Some(number) => self.words(" ").number(number),
            None => self,
        }
    }

    /// Sends the line and its end in one write.
    pub async fn write<L: Write>(mut self, line: &mut L) -> Result<(), L::Error> {
        let _ = self.0.push(b'\n');
        line.write_all(&self.0).await
    }

    /// Appends a byte, but always leaves space for the end of the line.
    fn push(&mut self, byte: u8) {
        if self.0.len() < MAX_LINE - 1 {
            let _ = self.0.push(byte);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{MAX_LINE, Text};

    #[test]
    fn numbers_are_written_as_the_standard_library_does() {
        for number in [0, 9, 10, 65_535, 65_536, 1 << 32, u64::MAX / 10, u64::MAX] {
            let mut text = Text::default();
            text.number(number).words(" ").hex(number as u32);
            assert_eq!(text.0, std::format!("{number} {:08x}", number as u32).as_bytes());
        }
    }

    #[test]
    fn text_longer_than_a_line_is_truncated() {
        let mut text = Text::answer_to(7);
        (0..MAX_LINE).for_each(|_| _ = text.words(" and"));
        assert!(text.0.len() == MAX_LINE - 1 && text.0.starts_with(b"7 and and"));
    }
}
