//! The table in `benches/RESULTS.md`, and its comparison with a measurement.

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
}

/// Returns the table of these rows.
pub(crate) fn format(rows: &[Row]) -> String {
    let line = |Row { name, value, limit }: &Row| {
        format!("| {name} | {} | {} |\n", grouped(*value), limit.map(grouped).unwrap_or_default())
    };
    format!("| | | limit |\n|---|--:|--:|\n{}", String::from_iter(rows.iter().map(line)))
}

/// Formats a number with a comma before each group of three digits.
fn grouped(number: u64) -> String {
    if number < 1000 { number.to_string() } else { format!("{},{:03}", grouped(number / 1000), number % 1000) }
}

/// Splits a page into the text before a table, the table, and the text after it. The table is
/// between two comments with the command that writes it.
pub(crate) fn split<'p>(page: &'p str, command: &str) -> Result<[&'p str; 3]> {
    let (opening, closing) = (format!("<!-- {command} -->\n"), format!("<!-- /{command} -->"));
    let begin = page.find(&opening).with_context(|| format!("no table of `{command}` in the page"))? + opening.len();
    let length = page[begin..].find(&closing).with_context(|| format!("no `{closing}` in the page"))?;
    Ok([&page[..begin], &page[begin..begin + length], &page[begin + length..]])
}

/// Compares a measurement with a table. It fails if a number is more than 2 % above that of the
/// table, or newly above its limit, or if a row is missing.
pub(crate) fn check(rows: &[Row], table: &str, extent: Extent) -> Result<()> {
    let (mut stated, mut faults) = (BTreeMap::<_, u64>::new(), Vec::new());
    for line in table.lines().skip(2) {
        let [_, name, value, _, _] = Vec::from_iter(line.split('|'))[..] else { bail!("`{line}` is not a row") };
        stated.insert(name.trim(), value.trim().replace(',', "").parse()?);
    }
    for Row { name, value, limit } in rows {
        faults.push(match stated.remove(name.as_str()) {
            Some(old) if limit.is_some_and(|limit| old <= limit && limit < *value) => {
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
    fn a_table_is_found_in_a_page() {
        let table = format(&[Row::new("code", 1_034_567), Row::new("stack", 0).limit(8_192)]);
        assert_eq!(table, "| | | limit |\n|---|--:|--:|\n| code | 1,034,567 |  |\n| stack | 0 | 8,192 |\n");
        let parts = ["Before\n<!-- budget -->\n", &table, "<!-- /budget -->\nBehind\n"];
        assert_eq!(split(&parts.concat(), "budget").unwrap(), parts);
        assert!(split("no table", "budget").is_err());
    }

    #[test]
    fn growth_above_two_percent_or_across_a_limit_is_an_error() {
        let code = |value| [Row::new("code", value).limit(2000)];
        let passes = |(old, new)| check(&code(new), &format(&code(old)), Extent::All).is_ok();
        assert_eq!([(1000, 1), (1000, 1020), (2000, 2000), (2002, 2001), (2002, 2000)].map(passes), [true; 5]);
        assert_eq!([(1000, 1021), (2000, 2001)].map(passes), [false; 2]);
    }

    #[test]
    fn a_missing_row_is_an_error() {
        let two = ["code", "stack"].map(|name| Row::new(name, 1));
        let passes = |new, old, extent| check(&two[..new], &format(&two[..old]), extent).is_ok();
        assert!(!passes(1, 2, Extent::All) && !passes(2, 1, Extent::Shared) && passes(1, 2, Extent::Shared));
    }
}
