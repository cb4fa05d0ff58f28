//! Commands, responses and states in the messages of failed tests.

use core::fmt;

/// Shows bytes as text in quotes if they are text, and otherwise as numbers. The result has no
/// character that a terminal would obey.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Readable<'b>(pub &'b [u8]);

impl fmt::Display for Readable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match str::from_utf8(self.0) {
            Ok(text) if is_text(text) => write!(f, "{text:?}"),
            _ => write!(f, "{:?}", self.0),
        }
    }
}

/// A single byte is more likely a number, and so are control characters that no text has.
fn is_text(text: &str) -> bool {
    let is_usual = |character: char| !character.is_control() || matches!(character, '\t' | '\n' | '\r');
    text.trim().len() > 1 && text.chars().all(is_usual)
}

#[test]
fn text_is_shown_as_text_and_nothing_controls_the_terminal() {
    for (bytes, shown) in [
        ("set \"Tür\" <on>\r\n".as_bytes(), r#""set \"Tür\" <on>\r\n""#),
        ("on\u{202E}".as_bytes(), r#""on\u{202e}""#),
        (b"\x1B[2J", "[27, 91, 50, 74]"),
        (&[65, 0, 0, 0], "[65, 0, 0, 0]"),
        (&[65, 200], "[65, 200]"),
        (&[65], "[65]"),
        (&[], "[]"),
    ] {
        assert_eq!(std::format!("{}", Readable(bytes)), shown);
    }
}
