//! The lines that the board check prints.

use core::fmt::{Arguments, Display};

/// Prints verdicts, and counts them.
pub(super) struct Verdicts<'p> {
    print: &'p mut dyn FnMut(Arguments<'_>),
    passed: u8,
    failed: u8,
    skipped: u8,
}

impl<'p> Verdicts<'p> {
    pub(super) fn new(print: &'p mut dyn FnMut(Arguments<'_>)) -> Self {
        Self { print, passed: 0, failed: 0, skipped: 0 }
    }

    pub(super) fn pass(&mut self, subject: impl Display, measured: Arguments<'_>) {
        self.passed += 1;
        (self.print)(format_args!("PASS {subject}: {measured}"));
    }

    pub(super) fn fail(&mut self, subject: impl Display, cause: Arguments<'_>) {
        self.failed += 1;
        (self.print)(format_args!("FAIL {subject}: {cause}"));
    }

    pub(super) fn skip(&mut self, subject: &str, reason: &str) {
        self.skipped += 1;
        (self.print)(format_args!("SKIP {subject}: {reason}"));
    }

    /// Prints a line that is no verdict.
    pub(super) fn note(&mut self, text: Arguments<'_>) {
        (self.print)(format_args!("board check: {text}"));
    }

    pub(super) fn summarize(&mut self) {
        let Self { passed, failed, skipped, .. } = *self;
        self.note(format_args!("{passed} passed, {failed} failed, {skipped} skipped"));
    }
}
