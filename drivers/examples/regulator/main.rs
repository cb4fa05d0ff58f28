//! A PI controller on three boards holds the pressure of a tank, at 100 Hz with its log on FRAM.
//! Five times a second, the board that drives the valve loses power, hands over, or loses its
//! sensor. The program fails if two boards drive at once, or if one drives an older value than the
//! last one.
//!
//! `controller.rs` is the part for your firmware. Boards, plant and time are simulated.
//!
//! ```text
//! cargo run --release -p quoring --example regulator --features spi,std -- [PICTURE.svg]
//! ```

mod board;
mod controller;
mod machine;
mod picture;
mod plant;

use quoring::Duration;

use crate::board::Incident;
use crate::machine::{Machine, STEP, Sample};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const ROUND: [Incident; 5] =
    [Incident::PowerCut, Incident::Handover, Incident::PowerCutInWrite, Incident::Handover, Incident::BrokenSensor];
const ROUNDS: usize = 250;

/// The time in which the tank fills at the start.
const FILLING: Duration = Duration::from_millis(3000);

/// The time from an incident to the repair, and at least from there to the next incident.
const PAUSE: Duration = Duration::from_millis(100);

/// An incident, and all that follows until the next one.
struct Episode {
    incident: Incident,
    samples: Vec<Sample>,
}

fn main() -> Result<()> {
    let path = std::env::args().nth(1);
    if path.as_ref().is_some_and(|path| !path.ends_with(".svg")) {
        return Err("usage: regulator [PICTURE.svg]".into());
    }
    let episodes = simulate()?;
    report(&episodes);
    if let Some(path) = path {
        std::fs::write(&path, picture::draw(&episodes)).map_err(|error| format!("{path}: {error}"))?;
    }
    Ok(())
}

fn simulate() -> Result<Vec<Episode>> {
    let last_driver = |samples: &[Sample]| samples.last().and_then(|last| last.driver).ok_or("no board drives");
    let mut machine = Machine::new()?;
    let mut driver = last_driver(&machine.run(FILLING)?)?;
    let mut episodes = Vec::new();
    for (number, incident) in (0..).zip(ROUND.repeat(ROUNDS)) {
        machine.boards[driver].suffer(incident)?;
        let mut samples = machine.run(PAUSE)?;
        if last_driver(&samples)? == driver {
            return Err(format!("board {driver} was not replaced").into());
        }
        machine.boards[driver].repair()?;
        // The incidents come at each step of a cycle.
        samples.extend(machine.run(Duration(PAUSE.0 + number % 23 * STEP.0))?);
        driver = last_driver(&samples)?;
        episodes.push(Episode { incident, samples });
    }
    Ok(episodes)
}

fn report(episodes: &[Episode]) {
    println!("| incident | times | longest output gap, ms |\n|---|--:|--:|");
    for (incident, name) in [
        (Incident::PowerCut, "power cut"),
        (Incident::PowerCutInWrite, "power cut within a write"),
        (Incident::Handover, "planned handover"),
        (Incident::BrokenSensor, "broken sensor"),
    ] {
        let of_kind = || episodes.iter().filter(|episode| episode.incident == incident);
        let gaps = of_kind().map(|episode| episode.samples.iter().filter(|sample| sample.driver.is_none()).count());
        let longest = gaps.max().unwrap_or(0) as f64 * STEP.0 as f64 / 1000.0;
        println!("| {name} | {} | {longest:.1} |", of_kind().count());
    }
    let largest = |deviation: fn(&Sample) -> f32| {
        let samples = episodes.iter().flat_map(|episode| &episode.samples);
        1000.0 * samples.map(|sample| deviation(sample).abs()).fold(0.0, f32::max)
    };
    println!("\n| controller | largest deviation, mbar |\n|---|--:|");
    println!("| three boards with these incidents | {:.0} |", largest(|sample| sample.deviation));
    println!("| one that never fails | {:.0} |", largest(|sample| sample.ideal_deviation));
    println!("\nNo board drove an older value than the last one, and never two drove at once.");
}
