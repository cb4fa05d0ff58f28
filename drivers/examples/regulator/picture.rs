//! Draws the first seconds as SVG: the deviation of the plant, and which board drives.

use crate::Episode;
use crate::board::{BOARDS, Incident};
use crate::machine::{STEP, Sample};

const EPISODES: usize = 15;

// Places in pixels.
const LEFT: f32 = 90.0;
const PIXELS_PER_SECOND: f32 = 255.0;
const ZERO_LINE: f32 = 170.0;
const PIXELS_PER_BAR: f32 = 550.0;
const INCIDENT_LINE: f32 = 312.0;
const FIRST_LANE: f32 = 332.0;
const LANE: f32 = 20.0;
const TIME_LINE: f32 = 402.0;

const INK: &str = "#1e2127";
const GRID: &str = "#e0e1e3";
const BLUE: &str = "#1f5fb0";
const SAND: &str = "#e3b964";

pub(crate) fn draw(episodes: &[Episode]) -> String {
    let episodes = &episodes[..EPISODES];
    let samples = Vec::from_iter(episodes.iter().flat_map(|episode| &episode.samples));
    let parts = [
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="900" height="416" font-family="sans-serif" font-size="13">"#
            .into(),
        r#"<rect width="900" height="416" fill="white"/>"#.into(),
        legend(),
        axes(samples.len()),
        incidents(episodes),
        curve(&samples, |sample| sample.ideal_deviation, SAND, 6),
        curve(&samples, |sample| sample.deviation, BLUE, 2),
        lanes(&samples),
        "</svg>\n".into(),
    ];
    parts.join("\n")
}

fn legend() -> String {
    let entry =
        |x: f32, colour, width, name| line([(x, 26.0), (x + 24.0, 26.0)], colour, width) + &text(x + 32.0, 26.0, name);
    text(LEFT, 26.0, "Deviation from 4 bar, while a consumer goes on and off")
        + &entry(510.0, BLUE, 2, "three boards")
        + &entry(650.0, SAND, 6, "a controller that never fails")
}

fn axes(steps: usize) -> String {
    let mut svg = String::new();
    for millibar in [-200.0, -100.0, 0.0, 100.0, 200.0] {
        let y = y_of(millibar / 1000.0);
        svg += &line([(LEFT, y), (x_of(steps), y)], GRID, 1);
        svg += &text(10.0, y, &format!("{millibar} mbar"));
    }
    for (second, step) in (0..steps).step_by(1_000_000 / STEP.0 as usize).enumerate() {
        svg += &text(x_of(step) - 4.0, TIME_LINE, &format!("{second} s"));
    }
    svg
}

fn incidents(episodes: &[Episode]) -> String {
    let mut svg = text(10.0, INCIDENT_LINE, "incident");
    let mut step = 0;
    for episode in episodes {
        let name = match episode.incident {
            Incident::PowerCut | Incident::PowerCutInWrite => "power",
            Incident::Handover => "plan",
            Incident::BrokenSensor => "sensor",
        };
        svg += &line([(x_of(step), y_of(0.2)), (x_of(step), lane_of(BOARDS) - LANE / 2.0)], GRID, 1);
        svg += &text(x_of(step) + 3.0, INCIDENT_LINE, name);
        step += episode.samples.len();
    }
    svg
}

fn curve(samples: &[&Sample], deviation: fn(&Sample) -> f32, colour: &str, width: u32) -> String {
    let points = samples.iter().enumerate().map(|(step, sample)| (x_of(step), y_of(deviation(sample))));
    line(points.step_by(20), colour, width)
}

fn lanes(samples: &[&Sample]) -> String {
    let mut svg = String::from_iter((0..BOARDS).map(|board| text(10.0, lane_of(board), &format!("{board} drives"))));
    let mut step = 0;
    for span in samples.chunk_by(|first, second| first.driver == second.driver) {
        if let Some(y) = span[0].driver.map(lane_of) {
            svg += &line([(x_of(step), y), (x_of(step + span.len()), y)], BLUE, 14);
        }
        step += span.len();
    }
    svg
}

fn line(points: impl IntoIterator<Item = (f32, f32)>, colour: &str, width: u32) -> String {
    let points = Vec::from_iter(points.into_iter().map(|(x, y)| format!("{x:.1},{y:.1}"))).join(" ");
    format!(r#"<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="{width}"/>"#)
}

/// Returns a text that begins at `x`, with its middle at the height `y`.
fn text(x: f32, y: f32, words: &str) -> String {
    format!(r#"<text x="{x:.0}" y="{:.0}" fill="{INK}">{words}</text>"#, y + 4.0)
}

fn x_of(step: usize) -> f32 {
    LEFT + PIXELS_PER_SECOND * step as f32 * STEP.0 as f32 / 1e6
}

fn y_of(bar: f32) -> f32 {
    ZERO_LINE - PIXELS_PER_BAR * bar
}

fn lane_of(board: usize) -> f32 {
    FIRST_LANE + LANE * board as f32
}
