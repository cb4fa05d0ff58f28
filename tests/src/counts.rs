//! Counts of what the cores do in a test: frames, records, events, refusals and wake-ups.
//!
//! The oracle finds what is unsafe. The counts show what is safe but not intended: a frame that is
//! repeated too often, an event that is never reported, a task that is not woken. They are compared
//! with the files in `tests/counts`, which `REWRITE=1` writes again.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::{env, fs, thread};

thread_local! {
    /// The counts of the running test by group and name, if it has [`Counts`].
    static COUNTS: RefCell<Option<BTreeMap<(&'static str, String), u64>>> = const { RefCell::new(None) };
}

/// Counts everything on this thread until it is dropped, and then compares the counts with a file.
pub struct Counts(String);

impl Counts {
    /// Starts to count for the file with this name. The long form of a test has no counts.
    pub fn of(name: &str) -> Option<Self> {
        let is_long = env::var_os("QUORING_LONG").is_some_and(|value| value == "1");
        COUNTS.set((!is_long).then(BTreeMap::new));
        (!is_long).then(|| Self(format!("counts/{name}.txt")))
    }
}

impl Drop for Counts {
    fn drop(&mut self) {
        let Some(counts) = COUNTS.take().filter(|_| !thread::panicking()) else { return };
        let counted: String = counts.iter().map(|((group, name), sum)| format!("{group} {name}: {sum}\n")).collect();
        if env::var_os("REWRITE").is_some() {
            return fs::write(&self.0, counted).expect(&self.0);
        }
        let is_same = fs::read_to_string(&self.0).expect(&self.0).lines().eq(counted.lines());
        assert!(
            is_same,
            "the cores behave differently; to see how, run with REWRITE=1 and read the diff of {}",
            self.0
        );
    }
}

/// Adds to a count. Its name is the first word of the debug form: of an enum, the variant.
pub(crate) fn count(group: &'static str, what: impl Debug, amount: impl Into<u64>) {
    COUNTS.with_borrow_mut(|counts| {
        let Some((counts, amount @ 1..)) = counts.as_mut().map(|counts| (counts, amount.into())) else { return };
        let name = format!("{what:?}").split(['"', '(', '{']).find(|word| !word.is_empty()).map(|it| it.trim().into());
        *counts.entry((group, name.unwrap_or_default())).or_default() += amount;
    });
}
