//! Prints the failover tables, or one row with other settings.

use std::sync::Mutex;
use std::thread;

use anyhow::{Result, ensure};
use quoring_failover::table::{self, ROWS, Row};
use quoring_failover::{Measurement, Options, measure};

const USAGE: &str = "usage: failover [--write]             all tables
       failover --all NAME=NUMBER...  the same, with other settings
       failover NAME=NUMBER...        one row

The names, and their defaults:";

fn main() -> Result<()> {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    ensure!(arguments.len() < 2 || arguments.iter().all(|it| it != "--write"), "`--write` takes no settings");
    let rows = match &Vec::from_iter(arguments.iter().map(String::as_str))[..] {
        ["--help"] => {
            print!("{USAGE}\n{}", Options::help());
            return Ok(());
        }
        [] | ["--write"] => measure_rows(&ROWS, "")?,
        ["--all", settings @ ..] => measure_rows(&ROWS, &settings.join(" "))?,
        settings => measure_rows(&[("as given", "as given", "")], &settings.join(" "))?,
    };
    for (name, table) in table::tables(&rows) {
        quoring_results::publish(name, &table)?;
        println!();
    }
    Ok(())
}

/// Measures the rows with these further settings, on all processors.
fn measure_rows(rows: &[Row], settings: &str) -> Result<Vec<(Row, Measurement)>> {
    let options = rows.iter().map(|(.., own)| Options::default().with(own)?.with(settings));
    let mut results = vec![None; rows.len()];
    let jobs = Mutex::new(options.collect::<Result<Vec<_>>>()?.into_iter().zip(&mut results));
    let next_job = || jobs.lock().expect("no thread panics with the lock").next();
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| std::iter::from_fn(next_job).for_each(|(options, result)| *result = Some(measure(options))));
        }
    });
    Ok(rows.iter().copied().zip(results.into_iter().flatten()).collect())
}
