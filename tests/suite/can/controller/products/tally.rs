//! What has happened in some runs, and which rules they have broken.

use std::collections::BTreeMap;
use std::fmt;

#[derive(Default)]
pub(super) struct Tally {
    /// The count of each item in each group, such as the stops with one cause.
    groups: BTreeMap<&'static str, BTreeMap<String, u64>>,
}

impl Tally {
    pub(super) fn add(&mut self, group: &'static str, item: &str, count: u64) {
        *self.groups.entry(group).or_default().entry(item.into()).or_default() += count;
    }

    pub(super) fn merge(&mut self, other: &Self) {
        for (group, items) in &other.groups {
            items.iter().for_each(|(item, count)| self.add(group, item, *count));
        }
    }
}

/// One line for each group.
impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.groups.iter().try_for_each(|(group, items)| {
            let list = Vec::from_iter(items.iter().map(|(item, count)| format!("{item} {count}")));
            writeln!(f, "{group}: {}", list.join(", "))
        })
    }
}
