//! Checks that the pages of the project agree with what the tests find.

/// By which factor a count or a mean of many events may differ from its published figure.
pub const STEADY: f64 = 1.25;

/// The same for a figure that depends on a few random timeouts.
pub const BY_CHANCE: f64 = 3.0;

/// Checks that a page has exactly these lines, such as the bytes of a format.
#[track_caller]
pub fn assert_published(page: &str, lines: &str) {
    assert!(page.contains(lines), "put these lines into the page:\n{lines}");
}

/// Prints measured rows of a table, and checks that a page has about the same. Each figure may
/// differ by `factor`, and by its rounding. All other cells must be equal.
#[track_caller]
pub fn assert_figures_published(page: &str, rows: &str, factor: f64) {
    println!("{rows}");
    let lines: Vec<&str> = page.lines().collect();
    let is_table = |lines: &[&str]| lines.iter().zip(rows.lines()).all(|(line, row)| is_about(line, row, factor));
    assert!(lines.windows(rows.lines().count()).any(is_table), "put these rows into the page:\n{rows}");
}

fn is_about(published: &str, measured: &str, factor: f64) -> bool {
    let is_near = |(published, measured): (&str, &str)| match (figure(published), figure(measured)) {
        (Some(first), Some(second)) => {
            let rounding = if published.contains('.') { 0.1 } else { 1.0 };
            first.max(second) <= first.min(second) * factor + rounding
        }
        _ => published == measured,
    };
    published.matches('|').count() == measured.matches('|').count()
        && published.split('|').zip(measured.split('|')).all(is_near)
}

fn figure(cell: &str) -> Option<f64> {
    cell.trim().replace(',', "").parse().ok()
}
