//! The table in `benches/RESULTS.md`, and its comparison with a measurement.

use quoring_results::{TOLERANCE, figure, is_near, number, row};

use crate::*;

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

/// Returns the table of these rows, with its head.
pub(crate) fn cells(rows: &[Row]) -> Vec<Vec<String>> {
    let rows = rows.iter().map(|Row { name, value, .. }| row(name, [figure(*value as f64)]));
    [row("", [""])].into_iter().chain(rows).collect()
}

/// Compares a measurement with a table. It fails if a number is out of date, or a row is missing.
pub(crate) fn check(rows: &[Row], table: &[Vec<String>], extent: Extent) -> Result<()> {
    let mut stated = BTreeMap::from_iter(table.iter().map(|row| (&row[0], number(&row[1]) as u64)));
    let mut faults = Vec::new();
    for Row { name, value, is_remainder } in rows {
        faults.push(match stated.remove(name) {
            Some(old) if !is_remainder && !is_near(*value, old) => {
                format!("{name}: {value} is more than {TOLERANCE} % off the {old} in RESULTS.md")
            }
            Some(_) => continue,
            None => format!("{name}: not in RESULTS.md"),
        });
    }
    faults.extend(stated.keys().filter(|_| extent == Extent::All).map(|name| format!("{name}: in RESULTS.md only")));
    let advice = "Renew the figures with `budget --write`, and give the reason in the commit message.";
    ensure!(faults.is_empty(), "{}\n{advice}", faults.join("\n"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_above_five_percent_is_an_error() {
        let rows = |value| [Row::new("code", value)];
        let passes = |new| check(&rows(new), &cells(&rows(1000))[1..], Extent::All).is_ok();
        assert_eq!([949, 950, 1050, 1051].map(passes), [false, true, true, false]);
    }

    #[test]
    fn a_remainder_may_grow() {
        let rows = |value| [Row::remainder("left", value)];
        assert!(check(&rows(2000), &cells(&rows(1000))[1..], Extent::All).is_ok());
    }

    #[test]
    fn a_missing_row_is_an_error() {
        let two = ["code", "stack"].map(|name| Row::new(name, 1));
        let passes = |new, old, extent| check(&two[..new], &cells(&two[..old])[1..], extent).is_ok();
        assert!(!passes(1, 2, Extent::All) && !passes(2, 1, Extent::Shared) && passes(1, 2, Extent::Shared));
    }
}
