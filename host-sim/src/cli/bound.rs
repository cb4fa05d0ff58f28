//! `quoring bound`: calculates how long a cluster has no leader after the old one failed.

use anyhow::{Result, ensure};
use clap::Args;
use quoring::{ClusterId, Config, Duration, NodeId, NodeSet};
use serde_json::json;

use super::print;

/// The arguments of `quoring bound`. Times have a unit, such as 20ms or 300us.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Bound {
    /// The election timeout.
    #[arg(long, value_name = "TIME", value_parser = time)]
    timeout: Duration,
    /// The heartbeat interval. The default is a tenth of the election timeout.
    #[arg(long, value_name = "TIME", value_parser = time)]
    heartbeat: Option<Duration>,
    /// The longest time for a frame and its response.
    #[arg(long, value_name = "TIME", value_parser = time)]
    round_trip: Duration,
    /// The longest time that the store takes for a small record, an erase included if it can occur
    /// at that moment.
    #[arg(long, value_name = "TIME", value_parser = time)]
    write: Duration,
    /// The cluster has a witness.
    #[arg(long)]
    witness: bool,
    /// The longest time without a leader that you can accept. Prints which election timeout it
    /// needs.
    #[arg(long, value_name = "TIME", value_parser = time)]
    within: Option<Duration>,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
}

impl Bound {
    /// Prints the bound. Returns whether it is as short as wanted.
    pub(super) fn execute(self) -> Result<bool> {
        let interval = self.heartbeat.unwrap_or(Duration(self.timeout.0 / 10));
        let is_possible = interval.0 > 0 && 3 * interval.0 <= self.timeout.0;
        ensure!(is_possible, "--heartbeat must be above zero and at most a third of --timeout");
        let shortest = Duration(10 * self.round_trip.0).max(self.write);
        let least = readable(shortest);
        ensure!(self.timeout >= shortest, "--timeout must be at least {least}: ten round trips, and the longest write");
        let bound = self.bound(self.timeout, interval);
        let is_accepted = self.within.is_none_or(|within| bound <= within);
        // The heartbeat interval keeps its share of the timeout, so the bound is a linear function.
        let fixed = self.bound(Duration::ZERO, Duration::ZERO);
        let longest = self.within.and_then(|within| {
            let share = within.0.saturating_sub(fixed.0) as f64 / (bound.0 - fixed.0) as f64;
            Some(Duration((self.timeout.0 as f64 * share) as u64)).filter(|longest| *longest >= shortest)
        });
        if self.json {
            let longest = longest.map(|time| time.0);
            let within = self.within.map(|within| json!({ "us": within.0, "longest_timeout_us": longest }));
            print(json!({ "bound_us": bound.0, "within": within }));
            return Ok(is_accepted);
        }
        print(format_args!("A new leader commits within {} after the old one failed.", readable(bound)));
        if let Some(within) = self.within.map(readable) {
            let advice = match longest.map(readable) {
                Some(longest) => format!("use an election timeout of at most {longest}"),
                None => format!("the link or the store is too slow: the election timeout must be at least {least}"),
            };
            print(format_args!("For {within}, {advice}."));
        }
        Ok(is_accepted)
    }

    fn bound(&self, election_timeout: Duration, heartbeat_interval: Duration) -> Duration {
        let witness = NodeId::new(2).filter(|_| self.witness);
        let config = Config::new(NodeId::default(), ClusterId(0), NodeSet::first(3));
        Config { election_timeout, heartbeat_interval, witness, ..config }.failover_bound(self.round_trip, self.write)
    }
}

/// Returns a time in the largest unit in which it is at least 1.
fn readable(Duration(time): Duration) -> String {
    match time {
        0..1_000 => format!("{time} us"),
        1_000..1_000_000 => format!("{} ms", time as f64 / 1e3),
        _ => format!("{} s", time as f64 / 1e6),
    }
}

fn time(text: &str) -> Result<Duration, String> {
    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let scale = match text[number.len()..].to_ascii_lowercase().as_str() {
        "us" => 1.0,
        "ms" => 1e3,
        "s" => 1e6,
        _ => return Err("write a time with its unit, such as 300us, 20ms or 1.5s".into()),
    };
    let time = number.trim_end().parse().ok().map(|number: f64| number * scale);
    // At most an hour.
    let time = time.filter(|time| (0.0..=3.6e9).contains(time)).ok_or("use a number from 0 to one hour")?;
    Ok(Duration(time as u64))
}
