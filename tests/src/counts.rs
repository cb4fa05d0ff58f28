//! Counts of what the cores do in a test: frames, records, events, refusals and wake-ups.
//!
//! The oracle finds what is unsafe. The counts show what is safe but not intended: a frame that is
//! repeated too often, an event that is never reported, a task that is not woken. They are compared
//! with the files in `tests/counts`, which `REWRITE=1` writes again.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::thread;

use quoring_kit::{assert_recorded, short_or_full};

thread_local! {
    /// The counts of the running test by group and name, if it has [`Counts`].
    static COUNTS: RefCell<Option<BTreeMap<(&'static str, String), u64>>> = const { RefCell::new(None) };
}

/// Counts everything on this thread until it is dropped, and then compares the counts with a file.
pub struct Counts(String);

impl Counts {
    /// Starts to count for the file with this name. The long form of a test has no counts.
    pub fn of(name: &str) -> Option<Self> {
        COUNTS.set(short_or_full(Some(BTreeMap::new()), None));
        is_counting().then(|| Self(format!("counts/{name}.txt")))
    }
}

impl Drop for Counts {
    fn drop(&mut self) {
        let Some(counts) = COUNTS.take().filter(|_| !thread::panicking()) else { return };
        let counted: String = counts.iter().map(|((group, name), sum)| format!("{group} {name}: {sum}\n")).collect();
        assert_recorded(&self.0, &counted);
    }
}

pub(crate) fn is_counting() -> bool {
    COUNTS.with_borrow(Option::is_some)
}

/// Adds to a count. Its name is the first word of the debug form: of an enum, the variant.
pub(crate) fn count(group: &'static str, what: impl Debug, amount: impl Into<u64>) {
    COUNTS.with_borrow_mut(|counts| {
        let Some((counts, amount @ 1..)) = counts.as_mut().map(|counts| (counts, amount.into())) else { return };
        let name = format!("{what:?}").split(['"', '(', '{']).find(|word| !word.is_empty()).map(|it| it.trim().into());
        *counts.entry((group, name.unwrap_or_default())).or_default() += amount;
    });
}
