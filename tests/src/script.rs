//! Scenario scripts: each command is followed by the lines that it should show, indented.
//!
//! ```text
//! # A comment. `script/command.rs` lists the commands.
//! propose 1 x
//!   1-2
//!   f9 1>2 term 1: append 1-2 after 1-1, commit 1
//! ```
//!
//! `REWRITE=1 cargo test --test raft scenarios` writes the shown lines to the scripts
//! instead of comparing them. Read the whole diff before you commit it.

mod command;
mod show;
mod storage;
mod words;

use std::fmt::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;

pub use command::ScriptPlayer;
pub use show::{log_line, status_line};

/// The beginning of lines that a command shows.
const INDENT: &str = "  ";

/// Plays the script in a file and compares the lines that it shows with those in the file.
///
/// # Panics
/// The lines differ, a check of the oracle fails, or the file cannot be read.
pub fn play_file(path: &Path) {
    let script = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let played = play(&script, &path.display().to_string());
    if std::env::var_os("REWRITE").is_some() {
        std::fs::write(path, played).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        return;
    }
    let mut lines = script.lines().zip(played.lines()).enumerate();
    if let Some((number, (expected, shown))) = lines.find(|(_, (expected, shown))| expected != shown) {
        panic!("{}:{}\n expected: {expected}\n shown:    {shown}\n\n{played}", path.display(), number + 1);
    }
    assert_eq!(
        script.lines().count(),
        played.lines().count(),
        "{}: the script shows more or fewer lines than expected\n\n{played}",
        path.display()
    );
}

/// Plays the commands of a script. Returns the script with the lines that they show.
///
/// # Panics
/// A command is invalid, or a check of the oracle fails.
#[must_use]
pub fn play(script: &str, name: &str) -> String {
    let (mut player, mut played) = (ScriptPlayer::default(), String::new());
    for (number, line) in script.lines().enumerate().filter(|(_, line)| !line.starts_with(INDENT)) {
        let _ = writeln!(played, "{line}");
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let shown = catch_unwind(AssertUnwindSafe(|| player.play(line))).unwrap_or_else(|cause| {
            eprintln!("{name}:{}: {line}", number + 1);
            resume_unwind(cause)
        });
        for line in shown {
            let _ = writeln!(played, "{INDENT}{line}");
        }
    }
    played
}
