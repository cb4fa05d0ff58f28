//! What a whole log has shown: the machine, its boards, the load, and the findings.

use std::fmt::Write;

use super::findings::Occurrences;
use super::journal::{Journal, TimeoutSource};
use super::link::LinkObserver;
use super::machine;
use super::observer::Observer;
use super::rules::{LongestPause, Meter};
use super::words::{listed, moment, span, wrapped};

/// This many commands a second wear a small flash log out within a year.
const WEARING_RATE: f64 = 0.1;

/// Fewer commands give no meaningful rate.
const COMMANDS_OF_RATE: u64 = 20;

/// Returns the summary for one cluster, up to its findings.
pub(super) fn of(observer: &Observer) -> String {
    let machine = machine::describe(observer).iter().map(|sentence| wrapped("", sentence) + "\n").collect();
    let loads = Vec::from_iter(observer.links.iter().map(|link| load(observer, link))).join("\n");
    [machine, overview(observer), boards(observer), loads, commands(observer)].join("\n") + "\n"
}

fn overview(observer: &Observer) -> String {
    let Journal { now, timeout, timeout_source, .. } = observer.journal;
    let source = match timeout_source {
        TimeoutSource::User => "",
        TimeoutSource::Leader => ", as the leader has said",
        TimeoutSource::Default => " by default. If yours differs, give --timeout",
        TimeoutSource::Heartbeats => ", judging by the heartbeats. If yours differs, give --timeout",
    };
    let length = moment(now - observer.journal.start);
    let interfaces = listed(observer.links.iter().map(|link| link.name));
    let mut text =
        wrapped("", &format!("{length} on {interfaces}. The election timeout is {}{source}.", span(timeout))) + "\n";
    if let Some([first, _]) =
        observer.journal.two_links.filter(|_| observer.options.links.is_none() && observer.options.health_id.is_some())
    {
        let _ = writeln!(text, "In health frames, the first link is taken to be {first}. Otherwise give --links.");
    }
    for link in observer.links.iter().filter(|link| link.errors.total > 0) {
        let _ = writeln!(text, "Errors that the adapter has seen{}: {}.", place(link), link.errors.total);
    }
    if let count @ 1.. = observer.recording.overflows {
        let _ = writeln!(text, "Overflows of the adapter: {count}. It has lost frames, so pauses may look longer.");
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
    let bit_rate = load.bit_rate;
    let amount = |rate: f64| match bit_rate {
        Some(bit_rate) => format!("{:.1} %", 100.0 * rate / bit_rate as f64),
        None => format!("{:.1} kbit/s", rate / 1e3),
    };
    let row = |name: &str, meter: &Meter| {
        let average = meter.bits / seconds;
        format!("{name:16}{:>14}{:>18}\n", amount(average), amount(meter.peak.max(average)))
    };
    let head = format!("{:16}{:>14}{:>18}\n", format!("load{}", place(link)), "on average", "busiest timeout");
    let hint = if bit_rate.is_some() { "" } else { "Give --bit-rate to see these as shares of the bus.\n" };
    head + &row("the cluster", &load.own) + &row("all devices", &load.all) + hint
}

fn boards(observer: &Observer) -> String {
    let row = |name: &str, LongestPause { length, start }| {
        if length == 0 {
            return format!("{name:16}{:>14}{:>18}{:>10}", "-", "-", "-");
        }
        let left = 100 * observer.journal.timeout.saturating_sub(length) / observer.journal.timeout;
        let reserve = if left > 0 { format!("{left} %") } else { "none".into() };
        format!("{name:16}{:>14}{:>18}{reserve:>10}", span(length), moment(start))
    };
    let mut text =
        format!("{:16}{:>14}{:>18}{:>10}{:>8}   at the end\n", "", "longest pause", "at", "reserve", "joins");
    for machine::BoardState { id, text: condition, .. } in machine::boards(observer) {
        let pause = row(&format!("node {id}"), observer.whole.attendance.nodes[id].longest_pause);
        let _ = writeln!(text, "{pause}{:>8}   {condition}", observer.returns.nodes[id].total_joins);
    }
    if observer.journal.heartbeat.has_rounds {
        let _ = writeln!(text, "{}", row("lease renewals", observer.output.renewals));
    }
    text
}

fn commands(observer: &Observer) -> String {
    let Some(count) = observer.commands.count() else { return "The log does not show the rate of commands.\n".into() };
    let rate = count as f64 * 1e6 / (observer.journal.now - observer.journal.start).max(1) as f64;
    let mut text = format!("Commands and other entries: {count}, which is {rate:.2} a second.");
    if count >= COMMANDS_OF_RATE && rate >= WEARING_RATE {
        text += " WARNING: if that rate goes on, it wears a small log in flash out within a year, and ten a second \
                 do so within days. `quoring wear` calculates the life of yours. FRAM does not wear.";
    }
    wrapped("", &text) + "\n"
}

/// Returns the findings, of which there must be one.
pub(super) fn findings(journal: &Journal) -> String {
    let mut text = match journal.findings.confirmed.len() {
        1 => "1 finding:\n".into(),
        count => format!("{count} findings. Later ones may follow from earlier ones:\n"),
    };
    for (number, (finding, Occurrences { time, count, .. })) in (1..).zip(&journal.findings.confirmed) {
        let (seen, remedy) = finding.sentences();
        let repeats = if *count > 1 { format!(", {count} times") } else { String::new() };
        let time = format!("From {} to {}{repeats}.", moment(time.start), moment(time.end));
        let _ = writeln!(text, "\n{number}. {seen}\n{}", wrapped("   ", &format!("{time} {remedy}")));
    }
    text
}
