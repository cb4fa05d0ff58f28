//! The timeline of an availability check, and its violations.

use std::format;
use std::string::String;
use std::vec::Vec;

use crate::Instant;

/// How many events before the first violation a failure shows, and how many after it.
const EVENTS_BEFORE: usize = 60;
const EVENTS_AFTER: usize = 10;

#[derive(Default)]
pub(in crate::testing::machine) struct Journal {
    events: Vec<(Instant, String)>,
    /// Each broken rule, with the position of its first violation in `events`.
    violations: Vec<(char, usize)>,
}

impl Journal {
    pub(super) fn note(&mut self, time: Instant, event: String) {
        self.events.push((time, event));
    }

    /// Notes the first violation of a rule.
    pub(super) fn break_rule(&mut self, time: Instant, rule: char, how: &str) {
        if self.violations.iter().all(|(other, _)| *other != rule) {
            self.violations.push((rule, self.events.len()));
            self.note(time, format!("rule {rule} is broken: {how}"));
        }
    }

    /// Returns a line for each broken rule, and the events around the first violation.
    pub(super) fn failure(&self) -> Option<String> {
        let (_, first) = *self.violations.first()?;
        let line = |at: usize| format!("{:11.6} s: {}\n", self.events[at].0.0 as f64 / 1e6, self.events[at].1);
        let violations = String::from_iter(self.violations.iter().map(|(_, at)| line(*at)));
        let around = first.saturating_sub(EVENTS_BEFORE)..self.events.len().min(first + 1 + EVENTS_AFTER);
        let timeline = String::from_iter(around.map(line));
        Some(format!("the availability check fails:\n{violations}The timeline:\n{timeline}At the end:\n"))
    }
}
