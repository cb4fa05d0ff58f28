//! `quoring watch`: reads a `candump` log, and reports what the cluster on that bus did.

mod input;

use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use clap::Args;
use quoring::Duration;
use quoring::transport::can::CanListener;

use self::input::{Arrival, LogInput};
use super::{OutputKind, bound, print};
use crate::watch::{BusOptions, Identifier, InterfaceName, WatchOptions, Watcher, dbc};

/// The largest 11-bit and 29-bit identifiers.
const LAST_STANDARD: u32 = 0x7FF;
const LAST_EXTENDED: u32 = 0x1FFF_FFFF;

/// The arguments of `quoring watch`.
#[derive(Clone, Debug, Args)]
pub(crate) struct Watch {
    /// The log. Without it, or with -, standard input is read.
    #[arg(value_name = "FILE")]
    log: Option<PathBuf>,
    /// The interfaces of the first and the second link of one cluster, such as can0,can1. By
    /// default they are detected from the frames. --first-id and the bit rates may then have a
    /// value for each, such as 500k,125k.
    #[arg(long, value_name = "NAME,NAME", value_parser = links)]
    links: Option<[InterfaceName; 2]>,
    /// The first of the cluster's 32 identifiers, such as 0x680. By default it is autodetected.
    #[arg(long, value_name = "ID", value_parser = first_identifier, value_delimiter = ',')]
    first_id: Vec<Identifier>,
    /// The identifier of the health frames of node 0. Each other node adds its id.
    #[arg(long, value_name = "ID", value_parser = identifier)]
    health_id: Option<Identifier>,
    /// The bit rate of the bus, such as 500k. The bus load is then shown as a percentage.
    #[arg(long, value_name = "RATE", value_parser = bit_rate, value_delimiter = ',')]
    bit_rate: Vec<u64>,
    /// The CAN FD data bit rate, such as 2M.
    #[arg(long, value_name = "RATE", value_parser = bit_rate, value_delimiter = ',', requires = "bit_rate")]
    data_bit_rate: Vec<u64>,
    /// The election timeout of the nodes, such as 100ms. The default is 1s, unless the log shows
    /// another one.
    #[arg(long, value_name = "TIME", value_parser = timeout)]
    timeout: Option<Duration>,
    /// The time stamps of a CSV file count milliseconds, not microseconds.
    #[arg(long)]
    milliseconds: bool,
    /// Print one line for each frame, too.
    #[arg(long)]
    frames: bool,
    /// Write an HTML timeline of the active node, each board's health and silence, and restarts.
    #[arg(long, value_name = "FILE")]
    timeline: Option<PathBuf>,
    /// Print a DBC file for the cluster's identifiers, without reading a log. An identifier is
    /// extended (29-bit) if it is above 0x7FF, or is written with eight digits.
    #[arg(long, requires = "first_id", conflicts_with_all = ["log", "links", "frames", "timeline"])]
    dbc: bool,
    /// Describe a cluster on CAN FD in the DBC file.
    #[arg(long, requires = "dbc")]
    fd: bool,
    /// Write the DBC file to this path instead of printing it.
    #[arg(long, value_name = "FILE", requires = "dbc")]
    output: Option<PathBuf>,
}

impl Watch {
    /// Prints the narrative and the summary. Returns whether there is no finding.
    pub(super) fn execute(self) -> Result<bool> {
        self.check()?;
        if let Some(&first) = self.first_id.first().filter(|_| self.dbc) {
            let text = dbc::file(first, self.health_id, self.fd);
            if self.output.is_none() {
                print(&text);
            }
            OutputKind::Dbc.save(self.output.as_deref(), || text)?;
            return Ok(true);
        }
        match self.watch() {
            // The reader has closed its end, as `head` does.
            Err(error) if error.downcast_ref().is_some_and(|it: &io::Error| it.kind() == ErrorKind::BrokenPipe) => {
                Ok(true)
            }
            result => result,
        }
    }

    fn check(&self) -> Result<()> {
        self.timeline.iter().try_for_each(|path| OutputKind::Html.check(path))?;
        let values = self.first_id.len().max(self.bit_rate.len()).max(self.data_bit_rate.len());
        let most = self.links.map_or(1, |links| links.len());
        ensure!(values <= most, "--first-id and the bit rates take one value, or one for each of the two --links");
        let Some(health) = self.health_id else { return Ok(()) };
        let ends = [health, health.plus(CanListener::NODES as u32 - 1)];
        ensure!(ends[1].to_id().is_some(), "--health-id must leave space for the identifiers of eight nodes");
        let is_in_block = ends.iter().any(|end| self.first_id.contains(&end.block()));
        ensure!(!is_in_block, "--health-id must be outside the 32 identifiers of the cluster");
        Ok(())
    }

    fn watch(&self) -> Result<bool> {
        let mut input = LogInput::open(self.log.as_deref())?;
        let (mut watcher, mut narrative) = (Watcher::new(self.options()), Vec::new());
        let mut out = BufWriter::new(io::stdout().lock());
        let mut has_run_dry = false;
        loop {
            match input.next()? {
                Arrival::Bytes(bytes) => {
                    has_run_dry = false;
                    watcher.read(&bytes, &mut narrative).map_err(|error| watcher.with_remarks(error))?;
                }
                Arrival::Nothing => {
                    has_run_dry = true;
                    input.without_progress(|| eprintln!("No frames arrive. Ctrl-C prints the findings."));
                }
                Arrival::End => break,
            }
            if !watcher.has_cluster() {
                input.hint_of_search();
            }
            if !narrative.is_empty() {
                input.without_progress(|| out.write_all(&std::mem::take(&mut narrative)).and_then(|()| out.flush()))?;
            }
        }
        drop(input);
        let is_clean = watcher.finish(has_run_dry, &mut out).map_err(|error| watcher.with_remarks(error))?;
        out.flush().context("cannot print")?;
        let command = Vec::from_iter(std::env::args().skip(1)).join(" ");
        if let Some(picture) = watcher.picture(format!("quoring {command}")) {
            OutputKind::Html.save(self.timeline.as_deref(), || picture.html())?;
        }
        Ok(is_clean)
    }

    fn options(&self) -> WatchOptions {
        let bus = |place| BusOptions {
            first_id: value_for(place, &self.first_id).map(|id| id.number),
            bit_rate: value_for(place, &self.bit_rate),
            data_bit_rate: value_for(place, &self.data_bit_rate),
        };
        WatchOptions {
            links: self.links,
            buses: [0, 1].map(bus),
            health_id: self.health_id.map(|id| id.number),
            timeout: self.timeout.map(|timeout| timeout.0),
            csv_unit: if self.milliseconds { 1000 } else { 1 },
            shows_frames: self.frames,
            draws: self.timeline.is_some(),
        }
    }
}

/// Returns the value for one link. A single value is for both.
fn value_for<T: Copy>(place: usize, values: &[T]) -> Option<T> {
    values.get(place).or(values.first()).copied()
}

fn links(text: &str) -> Result<[InterfaceName; 2], String> {
    match Vec::from_iter(text.to_owned().leak().split(','))[..] {
        [first, second] if first != second && !first.is_empty() && !second.is_empty() => Ok([first, second]),
        _ => Err("name two interfaces, such as can0,can1".into()),
    }
}

/// Parses an identifier. It is hexadecimal also without `0x`, as in a log.
fn identifier(text: &str) -> Result<Identifier, String> {
    let digits = text.to_ascii_lowercase().trim_start_matches("0x").replace('_', "");
    let number = u32::from_str_radix(&digits, 16).ok().filter(|number| *number <= LAST_EXTENDED);
    let number = number.ok_or("write a hexadecimal identifier of 11 or 29 bits, such as 0x680")?;
    Ok(Identifier { number, is_extended: number > LAST_STANDARD || digits.len() == 8 })
}

fn first_identifier(text: &str) -> Result<Identifier, String> {
    let id = identifier(text)?;
    if id == id.block() { Ok(id) } else { Err(format!("it must be a multiple of 32, such as {}", id.block())) }
}

fn bit_rate(text: &str) -> Result<u64, String> {
    let text = text.to_ascii_lowercase();
    let number = text.trim_end_matches(|c: char| !c.is_ascii_digit());
    let scale = match text[number.len()..].trim_start().chars().next() {
        Some('k') => 1e3,
        Some('m') => 1e6,
        _ => 1.0,
    };
    let rate = number.parse().ok().map(|number: f64| number * scale).filter(|rate| (5e3..=20e6).contains(rate));
    rate.map(|rate| rate as u64).ok_or("write 5k to 20M bits a second, such as 500000 or 500k".into())
}

fn timeout(text: &str) -> Result<Duration, String> {
    Some(bound::time(text)?).filter(|time| *time >= Duration::from_millis(1)).ok_or("use at least 1ms".into())
}
