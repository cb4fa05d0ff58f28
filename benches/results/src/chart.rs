//! Draws the table `instructions` as an SVG chart, with one panel for each size and load.

use anyhow::{Context, Result, ensure};

use crate::{number, read};

/// The panels, in the order of the table's columns.
const SIZES: [&str; 3] = ["32-byte commands", "256-byte commands", "1,024-byte commands"];
const LOADS: [&str; 3] = ["1 in flight", "64 in flight", "batches of 64"];

/// The ends of the logarithmic axis, and its grid lines.
const RANGE: [f64; 2] = [500.0, 500_000.0];
const GRID: [(f64, &str); 3] = [(1e3, "1,000"), (1e4, "10,000"), (1e5, "100,000")];

// The layout, in pixels.
const WIDTH: usize = 760;
const TOP: usize = 62;
const LABELS: usize = 176;
const PANEL: usize = 196;
const AXIS: usize = 180;
const LINE: usize = 17;

/// Like the guide's drawings, the chart has its own background, so it suits light and dark pages.
const STYLE: &str = "<style>
text { font: 12.5px Helvetica, Arial, sans-serif; fill: #3e4c59 }
circle { fill: #616e7c }
path { stroke: #cbd2d9 }
.title { font-size: 14px }
.title, .head { font-weight: bold; fill: #1f2933 }
.ours * { font-weight: bold; fill: #0b62b8 }
.value { font-size: 11px; stroke: #f5f7fa; stroke-width: 3; paint-order: stroke }
</style>
";
const TITLE: &str = "Instructions per command, for three nodes on x86-64";

/// A row of the chart.
struct Library {
    name: String,
    /// The table's cells, one for each panel.
    counts: Vec<String>,
}

/// Returns the text of the SVG file.
pub(crate) fn comparison() -> Result<String> {
    let libraries = libraries()?;
    let band = (libraries.len() + 2) * LINE;
    let bottom = TOP + SIZES.len() * band;
    let height = bottom + 2 * LINE;
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" width=\"{WIDTH}\" \
         height=\"{height}\" role=\"img\">\n<title>{TITLE}</title>\n{STYLE}\
         <rect width=\"{WIDTH}\" height=\"{height}\" rx=\"8\" fill=\"#fff\"/>\n"
    );
    svg += &text(14, 24, "start", "title", TITLE);
    svg += &text(WIDTH - 12, 24, "end", "", "logarithmic scale; fewer is better");
    for (row, size) in SIZES.iter().enumerate() {
        let top = TOP + row * band;
        svg += &text(14, top - 6, "start", "head", size);
        for (line, library) in libraries.iter().enumerate() {
            svg += &library.group(&text(14, top + line * LINE + 13, "start", "", &library.name));
        }
        for (column, load) in LOADS.iter().enumerate() {
            let left = LABELS + column * PANEL;
            svg += &text(left + AXIS / 2, top - 6, "middle", "head", load);
            svg += &panel(&libraries, row * LOADS.len() + column, left, top)?;
        }
    }
    for left in (0..LOADS.len()).map(|column| LABELS + column * PANEL) {
        svg.extend(GRID.map(|(count, label)| text(left + offset(count), bottom - LINE - 2, "middle", "", label)));
    }
    svg += &text(14, bottom - LINE - 2, "start", "", "instructions");
    let note = "The last two rows of each panel also include tasks and waiting clients.";
    Ok(svg + &text(14, bottom + LINE / 2, "start", "", note) + "</svg>\n")
}

/// Returns the rows: Quoring's core and the libraries like it, then whole nodes and openraft.
fn libraries() -> Result<Vec<Library>> {
    let table = read("instructions")?;
    let find = |start: &str| {
        table.iter().position(|row| row[0].starts_with(start)).with_context(|| format!("no counts of {start}"))
    };
    let (core, whole, openraft) = (find("Quoring: core, as")?, find("Quoring: whole nodes")?, find("openraft")?);
    let others = (whole + 1..find("in each row")?).filter(|&at| at != openraft);
    let library = |at: usize| {
        let name = table[at][0].split(',').next().unwrap_or_default();
        Library { name: name.replace('&', "&amp;").replace('<', "&lt;"), counts: table[at][1..].to_vec() }
    };
    Ok([core].into_iter().chain(others).chain([whole, openraft]).map(library).collect())
}

/// Draws one column of the table: a dot and its count for each library.
fn panel(libraries: &[Library], column: usize, left: usize, top: usize) -> Result<String> {
    let height = libraries.len() * LINE;
    let mut svg = format!("<rect x=\"{left}\" y=\"{top}\" width=\"{AXIS}\" height=\"{height}\" fill=\"#f5f7fa\"/>\n");
    svg.extend(GRID.map(|(count, _)| format!("<path d=\"M{} {top}v{height}\"/>\n", left + offset(count))));
    for (line, library) in libraries.iter().enumerate() {
        let cell = &library.counts[column];
        let count = number(cell);
        ensure!((RANGE[0]..RANGE[1]).contains(&count), "{}: {cell} is outside the chart's range", library.name);
        let (x, y) = (left + offset(count), top + line * LINE + 9);
        let fits_right = offset(count) + 52 < AXIS;
        let (label, anchor) = if fits_right { (x + 8, "start") } else { (x - 8, "end") };
        let dot = format!("<circle cx=\"{x}\" cy=\"{y}\" r=\"4\"/>");
        svg += &library.group(&(dot + &text(label, y + 4, anchor, "value", cell)));
    }
    Ok(svg)
}

impl Library {
    /// Gives elements the color of this library.
    fn group(&self, elements: &str) -> String {
        let is_ours = self.name.starts_with("Quoring");
        if is_ours { format!("<g class=\"ours\">{}</g>\n", elements.trim_end()) } else { elements.into() }
    }
}

/// Returns the distance of a count from the left edge of its panel.
fn offset(count: f64) -> usize {
    (AXIS as f64 * (count / RANGE[0]).log(RANGE[1] / RANGE[0])).round() as usize
}

fn text(x: usize, y: usize, anchor: &str, class: &str, content: &str) -> String {
    let class = if class.is_empty() { String::new() } else { format!(" class=\"{class}\"") };
    format!("<text x=\"{x}\" y=\"{y}\" text-anchor=\"{anchor}\"{class}>{content}</text>\n")
}
