//! Prints the table of links and media, or one row with other settings.

use std::ops::RangeInclusive;

use anyhow::{Context, Result, bail};
use quoring_standby::{Chip, Link, Setup, table};

const USAGE: &str = "usage: standby [--write]
       standby LINK MEDIUM [NAME=NUMBER...]

LINK    ethernet, can, can-fd or rs485
MEDIUM  fram, spi-background, stm32g4, spi, nrf52 or spi-worn
NAME    timeout     the election timeout in ms; by default that of `quoring bound`
        heartbeats  in one timeout (10)
        share       percent of a CAN bus for the cluster
        foreign     percent of a CAN bus that other devices take (0)
        rate        commands a second (10)
        command     bytes of a command (32)
        state       bytes of the state (256)
        runs        of each incident (100)
        seconds     of the run without a fault (300)";

fn main() -> Result<()> {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let mut rows = vec![table::HEAD.map(String::from).to_vec()];
    match &Vec::from_iter(arguments.iter().map(String::as_str))[..] {
        [] | ["--write"] => {
            for setup in table::setups() {
                rows.push(table::row(setup, table::RUNS, table::SECONDS).with_context(|| table::title(setup))?);
            }
        }
        ["--help"] => {
            println!("{USAGE}");
            return Ok(());
        }
        [link, chip, settings @ ..] => {
            let link = Link::ALL.into_iter().find(|known| known.name() == *link).context(USAGE)?;
            let chip = Chip::ALL.into_iter().find(|known| known.name == *chip).context(USAGE)?;
            rows.push(row_with(Setup::new(link, chip), settings)?);
        }
        _ => bail!(USAGE),
    }
    quoring_results::publish(table::NAME, &rows)
}

fn row_with(mut setup: Setup, settings: &[&str]) -> Result<Vec<String>> {
    let mut runs = table::RUNS;
    let mut seconds = table::SECONDS;
    for setting in settings {
        let (name, value) = setting.split_once('=').context(USAGE)?;
        let number = |range: RangeInclusive<u64>| {
            let number = value.parse().ok().filter(|number| range.contains(number));
            number.with_context(|| format!("{name} is a whole number from {} to {}", range.start(), range.end()))
        };
        match name {
            "timeout" => setup = setup.with_timeout(number(1..=60_000)?),
            "heartbeats" => setup.heartbeats = number(3..=100)?,
            "share" => setup.share = Some(number(1..=100)? as u8),
            "foreign" => setup.foreign = number(0..=90)? as u8,
            "rate" => setup.rate = number(1..=10_000)?,
            "command" => setup.command = number(1..=192)? as usize,
            "state" => setup.state = number(1..=32_768)? as usize,
            "runs" => runs = number(1..=10_000)?,
            "seconds" => seconds = number(1..=86_400)?,
            _ => bail!(USAGE),
        }
    }
    table::row(setup, runs, seconds)
}
