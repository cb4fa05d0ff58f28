//! `quoring watch`, with the logs of whole nodes on the model of a bus.

mod driver;
mod faults;
mod foreign;
mod healthy;
mod inputs;
mod machine;
mod recordings;
mod service;
mod story;
mod two_buses;
mod two_links;

use quoring_kit::Ended;

use crate::common::command;

/// Runs `quoring watch` with a log on its standard input.
fn watch(log: impl AsRef<[u8]>, options: &str) -> Ended {
    Ended::run(&mut command(&format!("watch {options}")), log.as_ref())
}

/// Returns the lines of two logs in the order of their time.
fn merged(one: &str, other: &str) -> String {
    let mut lines = Vec::from_iter(one.split_inclusive('\n').chain(other.split_inclusive('\n')));
    lines.sort_by_key(|line| line.split_once(' ').map(|(stamp, _)| stamp));
    lines.concat()
}

/// A line of `candump -L`.
struct Line<'l> {
    /// In microseconds.
    time: u64,
    interface: &'l str,
    frame: &'l str,
}

/// Returns a log after a change of each line.
fn rewritten<'l>(log: &'l str, mut change: impl FnMut(&mut Line<'l>)) -> String {
    let rewrite = |text: &'l str| {
        let [stamp, interface, frame] = Vec::from_iter(text.split(' '))[..] else { panic!("{text}") };
        let mut line = Line { time: stamp.replace(['(', '.', ')'], "").parse().unwrap(), interface, frame };
        change(&mut line);
        format!("({}.{:06}) {} {}\n", line.time / 1_000_000, line.time % 1_000_000, line.interface, line.frame)
    };
    log.lines().map(rewrite).collect()
}

/// Returns the first sentence of each finding.
fn findings(output: &str) -> Vec<&str> {
    let numbered = output.lines().filter_map(|line| line.split_once(". "));
    numbered.filter(|(number, _)| number.parse::<u32>().is_ok()).map(|(_, sentence)| sentence).collect()
}
