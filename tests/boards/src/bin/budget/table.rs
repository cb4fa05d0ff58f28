//! The table in `benches/RESULTS.md`, and its comparison with a measurement.

use quoring_results::{ALLOWED_GROWTH, figure, has_grown, number, row};

use crate::*;

/// A measured number.
pub(crate) struct Row {
    name: String,
    value: u64,
    may_grow: bool,
}

impl Row {
    /// Returns the row of a cost. Smaller is better.
    pub(crate) fn new(name: impl Into<String>, value: u64) -> Self {
        Self { name: name.into(), value, may_grow: false }
    }

    /// Returns the row of what the costs in other rows leave over.
    pub(crate) fn remainder(name: &str, value: u64) -> Self {
        Self { may_grow: true, ..Self::new(name, value) }
    }
}

/// Returns the table of these rows, with its head.
pub(crate) fn cells(rows: &[Row]) -> Vec<Vec<String>> {
    let rows = rows.iter().map(|Row { name, value, .. }| row(name, [figure(*value as f64)]));
    [row("", [""])].into_iter().chain(rows).collect()
}

/// Compares a measurement with a table. It fails if a number has grown, or if a row is missing.
pub(crate) fn check(rows: &[Row], table: &[Vec<String>], extent: Extent) -> Result<()> {
    let mut stated = BTreeMap::from_iter(table.iter().map(|row| (&row[0], number(&row[1]) as u64)));
    let mut faults = Vec::new();
    for Row { name, value, may_grow } in rows {
        faults.push(match stated.remove(name) {
            Some(old) if !may_grow && has_grown(*value, old) => {
                format!("{name}: {value} is over {ALLOWED_GROWTH} % above {old} in RESULTS.md")
            }
            Some(_) => continue,
            None => format!("{name}: not in RESULTS.md"),
        });
    }
    faults.extend(stated.keys().filter(|_| extent == Extent::All).map(|name| format!("{name}: in RESULTS.md only")));
    let advice = "Update the table with `--write`, and give the reason in the commit message.";
    ensure!(faults.is_empty(), "{}\n{advice}", faults.join("\n"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_above_five_percent_is_an_error() {
        let rows = |value| [Row::new("code", value)];
        let passes = |new| check(&rows(new), &cells(&rows(1000))[1..], Extent::All).is_ok();
        assert_eq!([1, 1050, 1051].map(passes), [true, true, false]);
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
