//! The table in `benches/RESULTS.md`, and its comparison with a measurement.

use quoring_results::{figure, number, row};

use crate::*;

/// A measured number. Smaller is better.
pub(crate) struct Row {
    name: String,
    value: u64,
    limit: Option<u64>,
}

impl Row {
    pub(crate) fn new(name: impl Into<String>, value: u64) -> Self {
        Self { name: name.into(), value, limit: None }
    }

    /// Sets the limit of the number. If the page is within the limit, later measurements must be
    /// so too.
    pub(crate) fn limit(self, limit: u64) -> Self {
        Self { limit: Some(limit), ..self }
    }

    /// Returns whether the number is above its limit by more than noise. With the timing of the
    /// boards, instructions vary by about 0.1 % between two runs.
    fn exceeds(&self, limit: u64) -> bool {
        self.value > limit + if self.name.starts_with("instructions") { limit / 500 } else { 0 }
    }
}

/// Returns the table of these rows, with its head.
pub(crate) fn cells(rows: &[Row]) -> Vec<Vec<String>> {
    let cell = |number: Option<u64>| number.map(|number| figure(number as f64)).unwrap_or_default();
    let rows = rows.iter().map(|Row { name, value, limit }| row(name, [Some(*value), *limit].map(cell)));
    [row("", ["", "limit"])].into_iter().chain(rows).collect()
}

/// Compares a measurement with a table. It fails if a number is more than 2 % above that of the
/// table, or newly above its limit, or if a row is missing.
pub(crate) fn check(rows: &[Row], table: &[Vec<String>], extent: Extent) -> Result<()> {
    let mut stated = BTreeMap::from_iter(table.iter().map(|row| (&row[0], number(&row[1]) as u64)));
    let mut faults = Vec::new();
    for row @ Row { name, value, limit } in rows {
        faults.push(match stated.remove(name) {
            Some(old) if limit.is_some_and(|limit| old <= limit && row.exceeds(limit)) => {
                format!("{name}: {value} is above the limit, and RESULTS.md has {old}")
            }
            Some(old) if value * 100 > old * 102 => format!("{name}: {value} is over 2 % above {old} in RESULTS.md"),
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
    fn growth_above_two_percent_or_across_a_limit_is_an_error() {
        for (name, most) in [("code", 2000), ("instructions", 2004)] {
            let rows = |value| [Row::new(name, value).limit(2000)];
            let passes = |(old, new)| check(&rows(new), &cells(&rows(old))[1..], Extent::All).is_ok();
            assert_eq!([(1000, 1), (1000, 1020), (2000, most), (2002, 2010)].map(passes), [true; 4]);
            assert_eq!([(1000, 1021), (2000, most + 1)].map(passes), [false; 2]);
        }
    }

    #[test]
    fn a_missing_row_is_an_error() {
        let two = ["code", "stack"].map(|name| Row::new(name, 1));
        let passes = |new, old, extent| check(&two[..new], &cells(&two[..old])[1..], extent).is_ok();
        assert!(!passes(1, 2, Extent::All) && !passes(2, 1, Extent::Shared) && passes(1, 2, Extent::Shared));
    }
}
