//! What a whole log has shown: the load, the reserve of the timeout, and the findings.

use std::fmt::Write;

use super::findings::Occurrences;
use super::journal::{Journal, TimeoutSource};
use super::link::LinkObserver;
use super::observer::Observer;
use super::rules::{LongestPause, Meter};
use super::words::{health, listed, moment, span, wrapped};

/// Returns the summary for one cluster.
pub(super) fn of(observer: &Observer) -> String {
    let loads = Vec::from_iter(observer.links.iter().map(|link| load(observer, link))).join("\n");
    let sections = [overview(observer), loads, pauses(observer), healths(observer)];
    sections.into_iter().filter(|section| !section.is_empty()).map(|section| section + "\n").collect::<String>()
        + &findings(&observer.journal)
}

fn overview(observer: &Observer) -> String {
    let Journal { now, timeout, timeout_source, .. } = observer.journal;
    let source = match timeout_source {
        TimeoutSource::User => "",
        TimeoutSource::Leader => ", as the leader has said",
        TimeoutSource::Default => " by default. If yours differs, give --timeout",
        TimeoutSource::Heartbeats => ", judging by the heartbeats. If yours differs, give --timeout",
    };
    let length = moment(now - observer.start);
    let interfaces = listed(observer.links.iter().map(|link| link.name));
    let mut text = format!("{length} on {interfaces}. The election timeout is {}{source}.\n", span(timeout));
    if let Some([first, _]) = observer.health.links.filter(|_| observer.has_guessed_order()) {
        let _ = writeln!(text, "In health frames, the first link is taken to be {first}. Otherwise give --links.");
    }
    for link in observer.links.iter().filter(|link| link.errors.total > 0) {
        let _ = writeln!(text, "Error frames of the adapter{}: {}.", place(link), link.errors.total);
    }
    text
}

/// Returns ` on can1` for one link of two.
fn place(link: &LinkObserver) -> String {
    link.label().map(|name| format!(" on {name}")).unwrap_or_default()
}

fn load(observer: &Observer, link: &LinkObserver) -> String {
    let load = &link.own.as_ref().unwrap_or(&observer.whole).load;
    let seconds = (observer.journal.now - load.start).max(1) as f64 / 1e6;
    let bit_rate = load.bit_rate();
    let amount = |rate: f64| match bit_rate {
        Some(bit_rate) => format!("{:.1} %", 100.0 * rate / bit_rate as f64),
        None => format!("{:.1} kbit/s", rate / 1e3),
    };
    let row = |name: &str, meter: &Meter| {
        let average = meter.bits / seconds;
        format!("{name:16}{:>14}{:>18}\n", amount(average), amount(meter.peak.max(average)))
    };
    let head = format!("{:16}{:>14}{:>18}\n", format!("load{}", place(link)), "on average", "busiest timeout");
    let hint = if bit_rate.is_some() { "" } else { "With --bit-rate, these are shares of the bus.\n" };
    head + &row("the cluster", &load.own) + &row("all devices", &load.all) + hint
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
    for node in observer.whole.attendance.known.iter() {
        let pause = row(&format!("node {node}"), observer.whole.attendance.nodes[node].longest_pause);
        let joins = observer.links.iter().map(|link| link.joins.nodes[node].total).max().unwrap_or(0);
        let _ = writeln!(text, "{pause}{joins:>8}");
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
