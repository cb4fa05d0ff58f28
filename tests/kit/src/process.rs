//! The results of programs that a test runs as processes.

use std::io::Write;
use std::process::{Command, Stdio};
use std::thread;

/// What a process has left behind: its exit code, standard output and standard error.
#[derive(Debug)]
pub struct Ended {
    pub code: i32,
    pub output: String,
    pub messages: String,
}

impl Ended {
    /// Runs a command with this standard input until it ends.
    pub fn run(command: &mut Command, input: &[u8]) -> Self {
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut pipe = process.stdin.take().unwrap();
        let ended = thread::scope(|scope| {
            scope.spawn(move || pipe.write_all(input));
            process.wait_with_output().unwrap()
        });
        let [output, messages] = [ended.stdout, ended.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        Self { code: ended.status.code().expect("no signal"), output, messages }
    }

    /// Checks the exit code, and that the messages have all these parts.
    #[track_caller]
    pub fn assert(self, code: i32, parts: &[&str]) -> Self {
        assert_eq!(self.code, code, "{parts:?}: {self:?}");
        assert_contains(&self.messages, parts);
        self
    }
}

/// Checks that a text has all these parts.
#[track_caller]
pub fn assert_contains(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} are not all in:\n{text}");
}
