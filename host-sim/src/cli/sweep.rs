//! `quoring sweep`: simulates many seeds on all cores.

use std::ops::RangeInclusive;
use std::sync::{Mutex, mpsc};
use std::{iter, thread};

use anyhow::{Result, ensure};
use clap::Args;
use serde_json::{Value, json};

use super::merge::add;
use super::report::{run_json, sweep_json, sweep_text};
use super::{ClusterOptions, print, progress_bar};
use crate::{Outcome, Outputs, run_with};

type Seeds = RangeInclusive<u64>;

#[derive(Debug, Args)]
pub(super) struct Sweep {
    /// The first and the last seed, such as 1..1000.
    #[arg(long, value_name = "A..B", value_parser = parse_seeds)]
    seeds: Seeds,
    /// Simulate only shard K of N of the seeds; K counts from 0. For jobs on several machines,
    /// whose JSON results `quoring merge` adds up.
    #[arg(long, value_name = "K/N", value_parser = parse_shard)]
    shard: Option<(u64, u64)>,
    #[command(flatten)]
    cluster: ClusterOptions,
    /// The number of parallel runs. The default is the number of cores.
    #[arg(long, value_name = "J", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
}

impl Sweep {
    /// Returns whether there was no violation.
    pub(super) fn execute(self) -> Result<bool> {
        let Self { seeds, shard, cluster, jobs, json } = self;
        let (seeds, jobs) = (part_of(&seeds, shard.unwrap_or((0, 1)))?, jobs.map_or_else(cores, usize::from));
        if !json {
            print(format_args!("{} --jobs {jobs}", command(&seeds, cluster)));
        }
        let (sum, failed) = sweep(seeds, cluster, jobs)?;
        print(if json { format!("{sum:#}") } else { sweep_text(&sum, &failed, cluster.front_ends) });
        Ok(failed.is_empty())
    }
}

/// Simulates all seeds, and prints each failure at once. Returns the sum and the failed runs.
pub(super) fn sweep(seeds: Seeds, cluster: ClusterOptions, jobs: usize) -> Result<(Value, Vec<Outcome>)> {
    let (bar, seeds) = (progress_bar((seeds.end() - seeds.start()).saturating_add(1), "seeds"), Mutex::new(seeds));
    let next = || seeds.lock().ok()?.next();
    let runs =
        || iter::from_fn(next).map(|seed| run_with(&cluster.with_seed(seed), cluster.front_ends, Outputs::default()));
    let ((sender, results), mut sum, mut failed) = (mpsc::channel(), json!({}), Vec::<Outcome>::new());
    thread::scope(|scope| {
        for sender in iter::repeat_n(sender, jobs) {
            scope.spawn(move || runs().try_for_each(|outcome| sender.send(outcome).ok()));
        }
        for outcome in results {
            let outcome = outcome?;
            bar.inc(1);
            add("", &mut sum, sweep_json(&outcome, cluster.front_ends))?;
            if !outcome.is_clean() {
                let seed = outcome.options.seed;
                bar.suspend(|| eprintln!("seed {seed} failed: {}", outcome.first_violation()));
                failed.insert(failed.partition_point(|other| other.options.seed < seed), outcome);
            }
        }
        sum["failed"] = failed.iter().map(|outcome| run_json(outcome, cluster.front_ends)).collect();
        Ok((sum, failed))
    })
}

fn command(seeds: &Seeds, cluster: ClusterOptions) -> String {
    let options = cluster.with_seed(0).arguments() + &cluster.front_ends.argument();
    format!("quoring sweep --seeds {}..{} {options}", seeds.start(), seeds.end())
}

fn parse_seeds(text: &str) -> Result<Seeds, String> {
    let (first, last) = text.split_once("..").ok_or("write the first and the last seed, such as 1..1000")?;
    let number = |text: &str| text.parse().map_err(|_| format!("'{text}' is not a number"));
    let (first, last) = (number(first)?, number(last.trim_prefix('='))?);
    require!(first <= last, "the first seed, {first}, is larger than the last, {last}").map(|()| first..=last)
}

fn parse_shard(text: &str) -> Result<(u64, u64), &'static str> {
    let parts = text.split_once('/').and_then(|(number, count)| Some((number.parse().ok()?, count.parse().ok()?)));
    let advice = "write the part, counted from 0, and the number of parts, such as 0/100";
    parts.filter(|(number, count)| number < count).ok_or(advice)
}

/// Returns one of `count` parts of the seeds. The parts differ in length by at most one.
fn part_of(seeds: &Seeds, (number, count): (u64, u64)) -> Result<Seeds> {
    let length = u128::from(seeds.end() - seeds.start()) + 1;
    ensure!(length >= count.into(), "--shard has more parts than there are seeds: use at most {length}");
    let begin = |number: u64| u128::from(*seeds.start()) + length * u128::from(number) / u128::from(count);
    Ok(begin(number) as u64..=(begin(number + 1) - 1) as u64)
}

pub(super) fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_of_seeds_includes_both_ends_and_its_shards_contain_every_seed_once() {
        assert_eq!(["1..1000", "7..=7"].map(parse_seeds), [Ok(1..=1000), Ok(7..=7)]);
        assert!(["", "7", "9..8", "a..b", "1..", "..9", "-1..3"].iter().all(|text| parse_seeds(text).is_err()));
        assert!(["", "1", "3/3", "1/0", "-1/2", "a/b"].iter().all(|text| parse_shard(text).is_err()));
        for count in [1, 2, 7, 23] {
            assert!((0..count).flat_map(|number| part_of(&(5..=27), (number, count)).unwrap()).eq(5..=27), "{count}");
        }
        assert!(part_of(&(5..=27), (0, 24)).is_err());
        assert_eq!(part_of(&(0..=u64::MAX), (1, 2)).unwrap(), 1 << 63..=u64::MAX);
    }
}
