//! The table in `benches/RESULTS.md`, and its comparison with a measurement.

use std::fmt;

use anyhow::{Context as _, Result, bail, ensure};

use crate::Extent;

/// A measured number. Smaller is better.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Row {
    name: String,
    value: u64,
    limit: Option<u64>,
}

/// The rows in the order of the page.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Table(pub(crate) Vec<Row>);

impl Row {
    pub(crate) fn new(name: impl Into<String>, value: u64) -> Self {
        Self { name: name.into(), value, limit: None }
    }

    /// Sets the limit of the number. If the page is within the limit, later measurements must be
    /// so too.
    pub(crate) fn limit(self, limit: u64) -> Self {
        Self { limit: Some(limit), ..self }
    }
}

impl Table {
    /// Parses the table of a page, which is between two comments with the command that writes it.
    pub(crate) fn of(page: &str, command: &str) -> Result<Self> {
        let (_, table, _) = split(page, command)?;
        table.lines().skip(2).map(row).collect::<Result<_>>().map(Self)
    }

    /// Returns the page with this table instead of its own.
    pub(crate) fn put_into(&self, page: &str, command: &str) -> Result<String> {
        let (before, _, after) = split(page, command)?;
        Ok(format!("{before}{self}{after}"))
    }

    /// Compares this measurement with the `expected` table. It fails if a number is more than 2 %
    /// above the expected one, or newly above its limit, or if a row is missing.
    pub(crate) fn check(&self, expected: &Self, extent: Extent) -> Result<()> {
        let mut faults = Vec::new();
        for Row { name, value, limit } in &self.0 {
            match expected.0.iter().find(|row| row.name == *name) {
                Some(row) if limit.is_some_and(|limit| row.value <= limit && limit < *value) => {
                    faults.push(format!("{name}: {value} is above the limit, and RESULTS.md has {}", row.value));
                }
                Some(row) if value * 100 > row.value * 102 => {
                    faults.push(format!("{name}: {value} is more than 2 % above {} in RESULTS.md", row.value));
                }
                Some(_) => {}
                None => faults.push(format!("{name}: not in RESULTS.md")),
            }
        }
        let gone = |row: &&Row| extent == Extent::All && self.0.iter().all(|other| other.name != row.name);
        faults.extend(expected.0.iter().filter(gone).map(|row| format!("{}: in RESULTS.md only", row.name)));
        ensure!(
            faults.is_empty(),
            "{}\nUpdate the table with `--write`, and give the reason in the commit message.",
            faults.join("\n")
        );
        Ok(())
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "| | | limit |\n|---|--:|--:|")?;
        for Row { name, value, limit } in &self.0 {
            let limit = limit.map(grouped).unwrap_or_default();
            writeln!(f, "| {name} | {} | {limit} |", grouped(*value))?;
        }
        Ok(())
    }
}

/// Splits a page into the text before the table, the table, and the text after it.
fn split<'p>(page: &'p str, command: &str) -> Result<(&'p str, &'p str, &'p str)> {
    let (opening, closing) = (format!("<!-- {command} -->\n"), format!("<!-- /{command} -->"));
    let begin = page.find(&opening).with_context(|| format!("no table of `{command}` in the page"))? + opening.len();
    let length = page[begin..].find(&closing).with_context(|| format!("no `{closing}` in the page"))?;
    Ok((&page[..begin], &page[begin..begin + length], &page[begin + length..]))
}

fn row(line: &str) -> Result<Row> {
    let number = |text: &str| text.replace(',', "").parse();
    let cells: Vec<_> = line.trim_matches('|').split('|').map(str::trim).collect();
    match cells[..] {
        [name, value, ""] => Ok(Row::new(name, number(value)?)),
        [name, value, limit] => Ok(Row::new(name, number(value)?).limit(number(limit)?)),
        _ => bail!("`{line}` is not a row of the table"),
    }
}

/// Formats a number with a comma before each group of three digits.
fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (position, digit) in digits.chars().enumerate() {
        if position > 0 && (digits.len() - position).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(values: &[(&str, u64)]) -> Table {
        Table(values.iter().map(|(name, value)| Row::new(*name, *value)).collect())
    }

    #[test]
    fn a_table_is_written_into_a_page_and_read_back() {
        let table = Table(vec![Row::new("code", 1_234_567), Row::new("stack", 0).limit(8_192)]);
        let page = "Before\n<!-- budget -->\nold\n<!-- /budget -->\nBehind\n";
        let page = table.put_into(page, "budget").unwrap();
        assert_eq!(Table::of(&page, "budget").unwrap(), table);
        assert!(page.starts_with("Before\n<!-- budget -->\n| | | limit |\n"), "{page}");
        assert!(page.ends_with("| code | 1,234,567 |  |\n| stack | 0 | 8,192 |\n<!-- /budget -->\nBehind\n"), "{page}");
        assert!(Table::of("no table", "budget").is_err());
    }

    #[test]
    fn an_increase_above_two_percent_is_an_error() {
        let page = table(&[("code", 1000), ("stack", 500)]);
        assert!(table(&[("code", 1020), ("stack", 1)]).check(&page, Extent::All).is_ok());
        let message = table(&[("code", 1021), ("stack", 500)]).check(&page, Extent::All).unwrap_err().to_string();
        assert!(
            message.starts_with("code: 1021 is more than 2 % above 1000 in RESULTS.md\nUpdate the table"),
            "{message}"
        );
    }

    #[test]
    fn exceeding_a_limit_is_an_error() {
        let code = |value| Table(vec![Row::new("code", value).limit(1000)]);
        assert!(code(1001).check(&code(1000), Extent::All).is_err());
        assert!(code(1000).check(&code(1000), Extent::All).is_ok());
        assert!(code(1001).check(&code(1002), Extent::All).is_ok(), "it was above the limit before");
        assert!(code(1000).check(&code(1002), Extent::All).is_ok());
    }

    #[test]
    fn a_missing_row_is_an_error() {
        let (one, two) = (table(&[("code", 1)]), table(&[("code", 1), ("stack", 1)]));
        assert!(one.check(&two, Extent::All).is_err() && two.check(&one, Extent::Shared).is_err());
        assert!(one.check(&two, Extent::Shared).is_ok());
    }
}
