//! The commands on standard input.

use std::io::{self, BufReader, IsTerminal, Read};
use std::thread;
use std::time::Duration;

use super::text::{MARK, TextLine, TextLines};

/// Size in bytes of the longest line.
const LINE_LIMIT: usize = 8192;

/// Standard input. A node in the background cannot read its terminal, so it waits until it can.
struct PatientInput;

impl Read for PatientInput {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match io::stdin().read(buffer) {
                Err(_) if io::stdin().is_terminal() => thread::sleep(Duration::from_millis(250)),
                read => return read,
            }
        }
    }
}

/// Returns the commands, each with the number of its line. Blank lines are left out. Stop at the
/// first error: the input is unreadable.
pub(crate) fn commands() -> impl Iterator<Item = Result<TextLine, String>> {
    TextLines::new(BufReader::new(PatientInput), LINE_LIMIT).flat_map(|line| match line {
        Ok(TextLine { number, text }) => match text.and_then(|text| split_at_marks(&text)) {
            Ok(commands) => commands.into_iter().map(|command| Ok(TextLine { number, text: Ok(command) })).collect(),
            Err(reason) => vec![Ok(TextLine { number, text: Err(reason) })],
        },
        Err(error) => vec![Err(format!("cannot read standard input: {error}"))],
    })
}

/// Returns the commands of a line. It has several if a file without a final line break was joined
/// with one that begins with a byte order mark.
fn split_at_marks(line: &str) -> Result<Vec<String>, String> {
    let parts: Vec<_> = line.split(MARK).map(str::trim).filter(|part| !part.is_empty()).collect();
    // A single word could as well be the rest of a value, which must not be cut.
    if parts.iter().skip(1).any(|part| !part.contains(char::is_whitespace)) {
        return Err("the line has a byte order mark (U+FEFF) inside: remove it, or begin a new line there".into());
    }
    Ok(parts.into_iter().map(String::from).collect())
}
