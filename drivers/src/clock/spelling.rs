//! Text encodings of a machine id, as editors, shells and the device tree write it.
//!
//! A log stores only a checksum of the machine id. That cannot show which bytes were the id and
//! which were added, so the common additions are tried.

use std::string::String;
use std::vec::Vec;

use super::{Clock, OnBoard, system::SystemClock};

const MARK: &str = "\u{feff}";

/// The id of a machine. If it is a text, a byte order mark, white space and zeros around it do not
/// count.
#[derive(Clone, Copy, Debug)]
pub struct MachineId<'i>(pub &'i [u8]);

impl MachineId<'_> {
    /// Returns the bytes for [`OnBoard`] on a log whose machine has the number `owner`, or 0 if it
    /// has none yet. They have that number if the id is the same.
    #[must_use]
    pub fn spelled_for(self, owner: u32) -> Vec<u8> {
        if self.is_of(owner) {
            return self.0.into();
        }
        if self.is_blank() {
            return if owner == 0 { Vec::new() } else { self.0.into() };
        }
        let Some(text) = self.text() else { return self.0.into() };
        // An existing log may have been claimed with any spelling. A new one gets the bare text.
        spellings(&text)
            .find(|spelling| owner != 0 && number(spelling) == owner)
            .unwrap_or_else(|| text.as_bytes().into())
    }

    /// Returns whether exactly these bytes have claimed a log with this owner.
    #[must_use]
    pub fn is_of(self, owner: u32) -> bool {
        owner != 0 && number(self.0) == owner
    }

    /// Returns whether there is no id.
    #[must_use]
    pub fn is_blank(self) -> bool {
        number(self.0) == 0 || self.text().is_some_and(|text| text.is_empty())
    }

    /// Returns the id without its additions; `None` if it is not text.
    fn text(self) -> Option<String> {
        let text = match self.0.strip_prefix(b"\xFF\xFE") {
            Some(units) => String::from_utf16le(units).ok()?,
            None => String::from_utf8(self.0.into()).ok()?,
        };
        let text = text.trim_start_matches(MARK).trim_end_matches(|c: char| c == '\0' || c.is_ascii_whitespace());
        let is_text = !text.contains(|c: char| c.is_control() && !c.is_ascii_whitespace());
        is_text.then(|| text.trim_ascii().into())
    }
}

/// Returns the usual ways to save a text: in UTF-8 or UTF-16, with a line break and a zero.
fn spellings(text: &str) -> impl Iterator<Item = Vec<u8>> {
    ["", "\n", "\r\n", "\0", "\n\0", "\r\n\0"].into_iter().flat_map(move |end| {
        let marked = [MARK, text, end].concat();
        let wide = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        [[text, end].concat().into(), marked.into(), wide]
    })
}

fn number(id: &[u8]) -> u32 {
    OnBoard::new(SystemClock::new(), id, 0).board()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAME: [&[u8]; 6] = [b"ab", b"ab\n", b"ab\0", b"\xEF\xBB\xBFab", b"ab\n\0", b"\xFF\xFEa\0b\0\r\0\n\0"];

    fn opens(id: &[u8], owner: u32) -> bool {
        number(&MachineId(id).spelled_for(owner)) == owner
    }

    #[test]
    fn each_spelling_claims_a_new_log_alike_and_opens_a_log_of_any_other() {
        for first in SAME {
            assert_eq!(MachineId(first).spelled_for(0), b"ab");
            assert!(SAME.iter().all(|id| opens(id, number(first))), "{first:?}");
            assert!(!opens(b"\xEF\xBB\xBFac\0", number(first)));
        }
    }

    #[test]
    fn an_unusual_spelling_opens_its_old_log_and_claims_a_new_one_for_all() {
        let padded = b"ab\0\0\0";
        assert!(opens(padded, number(padded)));
        assert_eq!(MachineId(padded).spelled_for(0), b"ab");
    }

    #[test]
    fn each_byte_of_a_binary_id_counts() {
        assert!(!opens(&[7, 1, 0], number(&[7, 1])));
    }

    #[test]
    fn a_mark_alone_is_no_id_but_opens_its_old_log() {
        let mark = MARK.as_bytes();
        assert!(MachineId(mark).is_blank() && MachineId(mark).spelled_for(0).is_empty());
        assert!(opens(mark, number(mark)));
    }
}
