//! The commands on standard input.

use std::io::{self, BufRead, BufReader, IsTerminal, Read};
use std::time::Duration;
use std::{iter, thread};

/// The byte order mark, with which Windows begins a file.
pub(super) const MARK: char = '\u{feff}';

/// Size in bytes of the longest line.
const LINE_LIMIT: u64 = 8192;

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

/// A line that is not blank.
pub(crate) struct CommandLine {
    /// Its number, from 1.
    pub(crate) number: usize,
    /// Its command, or the reason why it is refused.
    pub(crate) text: Result<String, String>,
}

/// Returns the commands. Stop at the first error: the input is unreadable.
pub(crate) fn commands() -> impl Iterator<Item = Result<CommandLine, String>> {
    let mut input = BufReader::new(PatientInput);
    let lines = iter::from_fn(move || {
        let mut line = Vec::new();
        let read = input.by_ref().take(LINE_LIMIT + 1).read_until(b'\n', &mut line);
        read.map(|len| (len > 0).then_some(line)).transpose()
    });
    let commands = (1..).zip(lines).map(|(number, line)| match line {
        Ok(line) if line.len() as u64 > LINE_LIMIT => Err(format!("line {number} is longer than {LINE_LIMIT} bytes")),
        Ok(line) => Ok(CommandLine { number, text: command(&line) }),
        Err(error) => Err(format!("cannot read standard input: {error}")),
    });
    commands.filter(|line| !matches!(line, Ok(CommandLine { text: Ok(text), .. }) if text.is_empty()))
}

fn command(line: &[u8]) -> Result<String, String> {
    let text = str::from_utf8(line).ok().filter(|text| !text.contains('\0'));
    let text = text.ok_or("the line is not valid UTF-8: save the text as UTF-8")?.trim_start_matches(MARK).trim();
    // Two commands could otherwise pass for one.
    if text.contains(['\r', MARK]) {
        return Err("the line has a CR or a byte order mark inside: end each line with LF or CR LF".into());
    }
    Ok(text.into())
}
