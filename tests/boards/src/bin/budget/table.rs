//! A table in `benches/reports/footprint.md`, and its comparison with a measurement.

use quoring_boards::figures::ADVICE;
use quoring_results::{TOLERANCE, figure, is_near, number, row};

use crate::release::LAST_VERSION;
use crate::*;

/// By how many percent a count of instructions may be worse than in the last release.
const ALLOWED_RISE: u64 = 2;

/// Counts of instructions, by the names of their rows.
pub(crate) type Counts = BTreeMap<String, u64>;

/// A measured number.
pub(crate) struct Row {
    name: String,
    value: u64,
    /// Whether it follows from other rows, which are checked in its place.
    is_remainder: bool,
}

impl Row {
    /// Returns the row of a cost. Smaller is better.
    pub(crate) fn new(name: impl Into<String>, value: u64) -> Self {
        Self { name: name.into(), value, is_remainder: false }
    }

    /// Returns the row of what the costs in other rows leave over.
    pub(crate) fn remainder(name: &str, value: u64) -> Self {
        Self { is_remainder: true, ..Self::new(name, value) }
    }
}

/// Returns the counts of instructions in a table.
pub(crate) fn counts(table: &[Vec<String>]) -> Counts {
    let counts = table.iter().filter(|row| row[0].contains("instructions"));
    counts.map(|row| (row[0].clone(), number(&row[1]) as u64)).collect()
}

/// Returns the table of these rows with its head, and the counts of the last release beside them.
pub(crate) fn cells(rows: &[Row], released: &Counts) -> Vec<Vec<String>> {
    let columns = if released.is_empty() { 1 } else { 2 };
    let cells = |Row { name, value, .. }: &Row| {
        let before = released.get(name).map_or_else(String::new, |count| figure(*count as f64));
        row(name, &[figure(*value as f64), before][..columns])
    };
    [row("", &["today", LAST_VERSION][..columns])].into_iter().chain(rows.iter().map(cells)).collect()
}

/// Fails if a count is worse than in the last release. Renewed figures do not change that limit, so
/// small steps cannot add up unnoticed.
pub(crate) fn check_counts(rows: &[Row], released: &Counts, extent: Extent) -> Result<()> {
    let fault = |(name, before): (&String, &u64)| match rows.iter().find(|row| row.name == *name) {
        Some(Row { value, .. }) if value * 100 > before * (100 + ALLOWED_RISE) => {
            Some(format!("{name}: {value} is more than {ALLOWED_RISE} % above the {before} of {LAST_VERSION}"))
        }
        None if extent == Extent::All => Some(format!("{name}: {LAST_VERSION} has this count, but it is not measured")),
        _ => None,
    };
    let faults = Vec::from_iter(released.iter().filter_map(fault));
    ensure!(faults.is_empty(), "{}\nMake the code faster; `budget --functions` shows where.", faults.join("\n"));
    Ok(())
}

/// Compares a measurement with a table. It fails if a number is out of date, or a row is missing.
pub(crate) fn check(rows: &[Row], table: &[Vec<String>], extent: Extent) -> Result<()> {
    let mut stated = BTreeMap::from_iter(table.iter().map(|row| (&row[0], number(&row[1]) as u64)));
    let mut faults = Vec::new();
    for Row { name, value, is_remainder } in rows {
        faults.push(match stated.remove(name) {
            Some(old) if !is_remainder && !is_near(*value, old) => {
                format!("{name}: {value} is more than {TOLERANCE} % off the {old} in the report")
            }
            Some(_) => continue,
            None => format!("{name}: not in the report"),
        });
    }
    faults.extend(stated.keys().filter(|_| extent == Extent::All).map(|name| format!("{name}: in the report only")));
    ensure!(faults.is_empty(), "{}\n{ADVICE}", faults.join("\n"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stated(rows: &[Row]) -> Vec<Vec<String>> {
        cells(rows, &Counts::new()).split_off(1)
    }

    #[test]
    fn a_count_may_fall_but_not_rise_by_more_than_two_percent() {
        let rows = |value| [Row::new("instructions of a poll", value), Row::new("code", value * value)];
        let released = counts(&stated(&rows(1000)));
        let passes = |new| check_counts(&rows(new), &released, Extent::All).is_ok();
        assert_eq!([500, 1020, 1021].map(passes), [true, true, false]);
        assert!(check_counts(&[], &released, Extent::All).is_err(), "a count is lost with the name of its row");
    }

    #[test]
    fn a_difference_above_five_percent_is_an_error() {
        let rows = |value| [Row::new("code", value)];
        let passes = |new| check(&rows(new), &stated(&rows(1000)), Extent::All).is_ok();
        assert_eq!([949, 950, 1050, 1051].map(passes), [false, true, true, false]);
    }

    #[test]
    fn a_remainder_may_grow() {
        let rows = |value| [Row::remainder("left", value)];
        assert!(check(&rows(2000), &stated(&rows(1000)), Extent::All).is_ok());
    }

    #[test]
    fn a_missing_row_is_an_error() {
        let two = ["code", "stack"].map(|name| Row::new(name, 1));
        let passes = |new, old, extent| check(&two[..new], &stated(&two[..old]), extent).is_ok();
        assert!(!passes(1, 2, Extent::All) && !passes(2, 1, Extent::Shared) && passes(1, 2, Extent::Shared));
    }
}
