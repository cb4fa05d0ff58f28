//! `quoring bound`: calculates the shortest election timeout, and the worst-case failover time and
//! output gap.

use std::cmp::Reverse;

use anyhow::{Result, ensure};
use clap::Args;
use quoring::parts::timing::{FlashTiming, NodeTiming};
use quoring::{ClusterId, Config, Duration, NodeId, NodeSet};
use serde_json::json;

use super::print;
use crate::duration::parse_duration;

/// The arguments of `quoring bound`. Times are written as 300us, 20ms or 1.5s.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Bound {
    /// The election timeout. The default is the shortest one that is sufficient.
    #[arg(long, value_name = "TIME", value_parser = time)]
    timeout: Option<Duration>,
    /// The heartbeat interval. The default is a tenth of the election timeout.
    #[arg(long, value_name = "TIME", value_parser = time)]
    heartbeat: Option<Duration>,
    /// The worst-case time for a frame and its response, including queuing delay.
    #[arg(long, value_name = "TIME", value_parser = time)]
    round_trip: Duration,
    /// Three nodes share one line on which frames can collide, as with RS-485. Heartbeats must then
    /// be two round trips apart, or an election finds the line busy.
    #[arg(long)]
    half_duplex: bool,
    /// The round trip of a second link. The cluster must work with each link alone.
    #[arg(long, value_name = "TIME", value_parser = time)]
    second_round_trip: Option<Duration>,
    /// The same as --half-duplex, for the second link.
    #[arg(long, requires = "second_round_trip")]
    second_half_duplex: bool,
    /// The worst-case time to store a small record. Without --erase, include an erase if one can
    /// delay the write.
    #[arg(long, value_name = "TIME", value_parser = time)]
    write: Duration,
    /// The worst-case time to erase a page, or all pages of a snapshot if it fills several.
    #[arg(long, value_name = "TIME", value_parser = time)]
    erase: Option<Duration>,
    /// The erase runs in the background, so it delays records, but not heartbeats.
    #[arg(long, requires = "erase")]
    background: bool,
    /// The number of log pages. With five or more, fewer background erases can delay a failover.
    #[arg(long, value_name = "COUNT", requires_all = ["background", "lease", "nodes"], conflicts_with = "witness")]
    pages: Option<u16>,
    /// The number of nodes. With up to three, one erase less can delay a failover.
    #[arg(long, value_name = "COUNT", requires = "pages", value_parser = clap::value_parser!(u32).range(1..=32))]
    nodes: Option<u32>,
    /// The cluster uses the output lease. Also prints the worst-case output gap.
    #[arg(long)]
    lease: bool,
    /// The maximum drift between two clocks, in parts per million.
    #[arg(long, value_name = "PPM", default_value_t = 1000, requires = "lease")]
    #[arg(value_parser = clap::value_parser!(u32).range(..100_000))]
    drift: u32,
    /// The cluster has a witness.
    #[arg(long)]
    witness: bool,
    /// The longest acceptable time without a leader, or with --lease the longest acceptable output
    /// gap. Prints the election timeout that achieves it.
    #[arg(long, value_name = "TIME", value_parser = time)]
    within: Option<Duration>,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
}

/// One link, as the arguments describe it.
#[derive(Clone, Copy)]
struct StatedLink {
    name: &'static str,
    round_trip: Duration,
    is_half_duplex: bool,
}

impl Bound {
    /// Prints the bounds. Returns whether the timeout is sufficient and the bounds meet `--within`.
    pub(super) fn execute(self) -> Result<bool> {
        let least = self.shortest_interval();
        let is_too_often = self.heartbeat.is_some_and(|interval| interval < least);
        ensure!(!is_too_often, "--heartbeat must be at least {} on this line: two round trips", readable(least));
        let shortest = self.shortest_timeout();
        let config = self.config(self.timeout.unwrap_or(shortest));
        self.check(&config)?;
        let holds = self.holds(&config);
        let failover = self.node_timing().failover_bound(&config);
        let gap = self.gap(&config);
        let longest = self.within.and_then(|within| self.longest_timeout(&config, within));
        // Scripts that state neither a lease nor an erase ask only for the bound.
        let asks_for_timeout = self.lease || self.erase.is_some();
        let is_accepted = self.within.is_none_or(|within| gap <= within) && (holds || !asks_for_timeout);
        if self.json {
            let longest = longest.map(|time| time.0);
            print(json!({
                "bound_us": failover.0,
                "within": self.within.map(|within| json!({ "us": within.0, "longest_timeout_us": longest })),
                "shortest_timeout_us": shortest.0,
                "timeout_holds": holds,
                "without_driver_us": self.lease.then_some(gap.0),
                "slower_link": self.second_round_trip.map(|_| self.slower_link().name),
            }));
            return Ok(is_accepted);
        }
        if self.second_round_trip.is_some() {
            self.print_deciding_links(&config);
        }
        let least = readable(shortest);
        if asks_for_timeout || self.timeout.is_none() || !holds {
            let interval = readable(self.config(shortest).heartbeat_interval);
            print(format_args!("The shortest election timeout is {least}, with a heartbeat interval of {interval}."));
        }
        if !holds {
            let harm = if self.lease { "the output can drop" } else { "the leader can change" };
            print(format_args!("With {}, {harm} without any fault.", readable(config.election_timeout)));
        }
        print(format_args!("A new leader commits within {} after the old one failed.", readable(failover)));
        if self.lease {
            print(format_args!("The output gap is at most {}.", readable(gap)));
        }
        if let Some(within) = self.within.map(readable) {
            let advice = match longest.map(readable) {
                Some(longest) => format!("use an election timeout of at most {longest}"),
                None => format!("the link or the store is too slow: the election timeout must be at least {least}"),
            };
            print(format_args!("For {within}, {advice}."));
        }
        Ok(is_accepted)
    }

    fn print_deciding_links(&self, config: &Config) {
        let StatedLink { name: slower, round_trip, .. } = self.slower_link();
        print(format_args!("The {slower} link decides, with its round trip of {}.", readable(round_trip)));
        let sets_interval = |link: &StatedLink| link.shortest_interval() == config.heartbeat_interval;
        if let Some(StatedLink { name, .. }) = self.links().filter(sets_interval).find(|link| link.name != slower) {
            print(format_args!("The {name} link sets the heartbeat interval, because it is half-duplex."));
        }
    }

    /// Refuses the settings for which there is no bound.
    fn check(&self, config: &Config) -> Result<()> {
        let is_possible = (1..=config.election_timeout.0 / 3).contains(&config.heartbeat_interval.0);
        ensure!(is_possible, "--heartbeat must be above zero and at most a third of --timeout");
        let least = Duration(10 * self.longest_round_trip().0).max(self.write);
        let is_enough = config.election_timeout >= least;
        ensure!(is_enough, "--timeout must be at least {}: ten round trips, and the longest write", readable(least));
        Ok(())
    }

    /// Returns the shortest election timeout that is sufficient, in whole milliseconds.
    fn shortest_timeout(&self) -> Duration {
        let mut config = self.config(Duration::ZERO);
        let Some(interval) = self.heartbeat else {
            self.node_timing().set_shortest_timeout(&mut config);
            return config.election_timeout;
        };
        Duration::from_millis(self.node_timing().needed_timeout(&config).max(interval.times(3)).0.div_ceil(1000))
    }

    /// Returns the longest election timeout whose gap is `within` this time, if it is sufficient.
    fn longest_timeout(&self, config: &Config, within: Duration) -> Option<Duration> {
        let solve = |keeps_share: bool| {
            let share = config.heartbeat_interval.0 as f64 / config.election_timeout.0 as f64;
            let with_timeout = |timeout: u64| {
                let interval =
                    if keeps_share { Duration((timeout as f64 * share) as u64) } else { self.shortest_interval() };
                Config { election_timeout: Duration(timeout), heartbeat_interval: interval, ..*config }
            };
            // The allowance for erases drops at some timeouts, so a binary search needs a narrow
            // range.
            let step = within.0.div_ceil(1000).max(1);
            let mut coarse = (0..=within.0 / step).rev().map(|steps| steps * step);
            let mut fits = coarse.find(|&timeout| self.gap(&with_timeout(timeout)) <= within).unwrap_or(0);
            let mut too_long = fits.saturating_add(step);
            while too_long - fits > 1 {
                let middle = fits.midpoint(too_long);
                if self.gap(&with_timeout(middle)) <= within { fits = middle } else { too_long = middle }
            }
            let longest = with_timeout(fits);
            self.holds(&longest).then_some(longest.election_timeout)
        };
        // The heartbeat interval keeps its share of the timeout, if the line allows that.
        solve(true).or_else(|| solve(false).filter(|_| self.links().any(|link| link.is_half_duplex)))
    }

    fn holds(&self, config: &Config) -> bool {
        config.election_timeout >= self.node_timing().needed_timeout(config)
            && config.heartbeat_interval >= self.shortest_interval()
    }

    fn links(&self) -> impl Iterator<Item = StatedLink> {
        let first = StatedLink { name: "first", round_trip: self.round_trip, is_half_duplex: self.half_duplex };
        let second = |round_trip| StatedLink { name: "second", round_trip, is_half_duplex: self.second_half_duplex };
        [first].into_iter().chain(self.second_round_trip.map(second))
    }

    fn slower_link(&self) -> StatedLink {
        self.links().min_by_key(|link| Reverse((link.round_trip, link.is_half_duplex))).expect("there is a first link")
    }

    fn longest_round_trip(&self) -> Duration {
        self.slower_link().round_trip
    }

    fn shortest_interval(&self) -> Duration {
        self.links().map(StatedLink::shortest_interval).max().unwrap_or_default()
    }

    /// Returns the worst-case time without a leader, or with a lease the worst-case output gap.
    fn gap(&self, config: &Config) -> Duration {
        let bound = if self.lease { NodeTiming::longest_gap } else { NodeTiming::failover_bound };
        bound(&self.node_timing(), config)
    }

    fn node_timing(&self) -> NodeTiming {
        let erase = self.erase.unwrap_or_default();
        NodeTiming {
            flash: FlashTiming { write: self.write, erase, erases_in_background: self.background },
            log_pages: self.pages.unwrap_or(0),
            round_trip: self.longest_round_trip(),
            shortest_heartbeat: self.shortest_interval(),
            release: Duration::ZERO,
            cycle: Duration::ZERO,
        }
    }

    fn config(&self, election_timeout: Duration) -> Config {
        let mut config = Config {
            lease_drift: self.lease.then_some(self.drift),
            witness: NodeId::new(2).filter(|_| self.witness),
            ..Config::new(NodeId::default(), ClusterId(0), NodeSet::first(self.nodes.unwrap_or(3)))
        };
        self.node_timing().set_timeout(&mut config, election_timeout);
        config.heartbeat_interval = self.heartbeat.unwrap_or(config.heartbeat_interval);
        config
    }
}

impl StatedLink {
    const fn shortest_interval(self) -> Duration {
        if self.is_half_duplex { Duration(2 * self.round_trip.0) } else { Duration::ZERO }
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

pub(super) fn time(text: &str) -> Result<Duration, String> {
    const HOUR: Duration = Duration::from_millis(3_600_000);
    let time = parse_duration(text)?;
    if time <= HOUR { Ok(time) } else { Err("use at most one hour".into()) }
}
