//! What a whole log has shown: the load, the reserve of the timeout, and the findings.

use std::fmt::Write;

use super::findings::Occurrences;
use super::journal::{Journal, TimeoutSource};
use super::observer::Observer;
use super::rules::{LongestPause, Meter};
use super::words::{health, moment, span, wrapped};

/// Returns the summary for one interface.
pub(super) fn of(interface: &str, observer: &Observer) -> String {
    let sections = [overview(interface, observer), load(observer), pauses(observer), healths(observer)];
    sections.into_iter().filter(|section| !section.is_empty()).map(|section| section + "\n").collect::<String>()
        + &findings(&observer.journal)
}

fn overview(interface: &str, observer: &Observer) -> String {
    let Journal { now, timeout, timeout_source, .. } = observer.journal;
    let source = match timeout_source {
        TimeoutSource::User => "",
        TimeoutSource::Leader => ", as the leader has said",
        TimeoutSource::Default => " by default. If yours differs, give --timeout",
        TimeoutSource::Heartbeats => ", judging by the heartbeats. If yours differs, give --timeout",
    };
    let length = moment(now - observer.start.unwrap_or(now));
    let mut text = format!("{length} on {interface}. The election timeout is {}{source}.\n", span(timeout));
    if observer.errors.total > 0 {
        let _ = writeln!(text, "Error frames of the adapter: {}.", observer.errors.total);
    }
    text
}

fn load(observer: &Observer) -> String {
    let seconds = (observer.journal.now - observer.start.unwrap_or(0)).max(1) as f64 / 1e6;
    let bit_rate = observer.load.bit_rate();
    let amount = |rate: f64| match bit_rate {
        Some(bit_rate) => format!("{:.1} %", 100.0 * rate / bit_rate as f64),
        None => format!("{:.1} kbit/s", rate / 1e3),
    };
    let row = |name: &str, meter: &Meter| {
        let average = meter.bits / seconds;
        format!("{name:16}{:>14}{:>18}\n", amount(average), amount(meter.peak.max(average)))
    };
    let head = format!("{:16}{:>14}{:>18}\n", "load", "on average", "busiest timeout");
    let hint = if bit_rate.is_some() { "" } else { "With --bit-rate, these are shares of the bus.\n" };
    head + &row("the cluster", &observer.load.own) + &row("all devices", &observer.load.all) + hint
}

fn pauses(observer: &Observer) -> String {
    let row = |name: &str, LongestPause { length, start }| {
        if length == 0 {
            return format!("{name:16}{:>14}{:>18}{:>10}", "-", "-", "-");
        }
        let left = 100 * observer.journal.timeout.saturating_sub(length) / observer.journal.timeout;
        let reserve = if left > 0 { format!("{left} %") } else { "none".into() };
        format!("{name:16}{:>14}{:>18}{reserve:>10}", span(length), moment(start))
    };
    let mut text = format!("{:16}{:>14}{:>18}{:>10}{:>8}\n", "", "longest pause", "at", "reserve", "joins");
    for node in observer.attendance.known.iter() {
        let pause = row(&format!("node {node}"), observer.attendance.nodes[node].longest_pause);
        let _ = writeln!(text, "{pause}{:>8}", observer.joins.nodes[node].total);
    }
    if let Some(pause) = observer.leadership.lease.longest_pause() {
        let _ = writeln!(text, "{}", row("lease renewals", pause));
    }
    text
}

fn healths(observer: &Observer) -> String {
    let last = super::rules::all_nodes().filter_map(|node| observer.health.nodes[node]);
    let text = String::from_iter(last.map(|last| wrapped("", &format!("Last {}.", health(&last))) + "\n"));
    match observer.health.first_id {
        Some(first) if text.is_empty() => format!("No health frame has come from {first:#X} on: check --health-id.\n"),
        _ => text,
    }
}

fn findings(journal: &Journal) -> String {
    let mut text = match journal.findings.iter().len() {
        0 => return "No findings.\n".into(),
        1 => "1 finding:\n".into(),
        count => format!("{count} findings. Later ones may follow from earlier ones:\n"),
    };
    for (number, (finding, Occurrences { time, episodes })) in (1..).zip(journal.findings.iter()) {
        let (seen, remedy) = finding.sentences();
        let repeats = if *episodes > 1 { format!(", in {episodes} episodes") } else { String::new() };
        let time = format!("From {} to {}{repeats}.", moment(time.start), moment(time.end));
        let _ = writeln!(text, "\n{number}. {seen}\n{}", wrapped("   ", &format!("{time} {remedy}")));
    }
    text
}
