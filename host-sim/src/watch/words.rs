//! Text formatting of times, lists and frames.

use std::fmt::{Display, Write};

use quoring::NodeSet;
use quoring::status::Health;
use quoring::transport::can::{Gist, Heard};

use super::log::LoggedFrame;
use super::service::{MaintenanceFrame, reason_texts};
use crate::sim::Micros;

/// The width of a paragraph.
const COLUMNS: usize = 100;

/// Returns a time since the start of the log.
pub(super) fn moment(time: Micros) -> String {
    format!("{:.2} s", time as f64 / 1e6)
}

pub(super) fn span(time: Micros) -> String {
    if time < 10_000_000 { format!("{} ms", (time + 500) / 1000) } else { moment(time) }
}

/// Returns a list such as `1, 2 and 3`.
pub(super) fn listed(items: impl Iterator<Item = impl Display>) -> String {
    let items = Vec::from_iter(items.map(|item| item.to_string()));
    match items.split_last() {
        Some((last, others @ [_, ..])) => format!("{} and {last}", others.join(", ")),
        _ => items.concat(),
    }
}

/// Returns `node 1`, or `nodes 1 and 2`.
pub(super) fn nodes(set: NodeSet) -> String {
    match set.len() {
        0 => "no node".into(),
        1 => format!("node {set}"),
        _ => format!("nodes {}", listed(set.iter())),
    }
}

/// Splits a library text of the form `cause: fix`. The fix becomes a sentence.
pub(super) fn cause_and_fix<'t>(text: &'t str, default_fix: &'t str) -> (&'t str, String) {
    let (cause, fix) = text.split_once(": ").unwrap_or((text, default_fix));
    (cause, capitalized(fix) + ".")
}

pub(super) fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect()
}

/// Breaks a text into lines that begin with `indent`.
pub(super) fn wrapped(indent: &str, text: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut().filter(|line| line.len() + word.len() < COLUMNS) {
            Some(line) => _ = write!(line, " {word}"),
            None => lines.push(format!("{indent}{word}")),
        }
    }
    lines.join("\n")
}

/// Describes a frame of the cluster. Rounds and indices have only their low bits.
pub(super) fn frame(heard: &Heard) -> String {
    let receivers = nodes(heard.receivers);
    let number = |name, value: Option<u8>| value.map(|value| format!(", {name} ..{value}")).unwrap_or_default();
    let action = match heard.gist {
        Gist::Foreign => return "no node sends such a frame".into(),
        Gist::Segment => "sends a segment".into(),
        Gist::Join { .. } => "joins the bus".into(),
        Gist::Hello { forgotten, .. } if !forgotten.is_empty() => format!("has lost frames of {}", nodes(forgotten)),
        Gist::Hello { .. } if heard.receivers.is_empty() => "says hello".into(),
        Gist::Hello { .. } => format!("asks for {receivers}"),
        Gist::Request { round, commit } => {
            format!("leads {receivers}{}{}", number("round", round), number("commit", commit))
        }
        Gist::Response { round, matched } => {
            format!("responds to {receivers}{}{}", number("round", round), number("has entry", matched))
        }
        Gist::RequestOrResponse { .. } => format!("leads or responds to {receivers}"),
        Gist::Election => format!("to {receivers}: election"),
        Gist::Handover => format!("to {receivers}: handover"),
        Gist::Recovery => format!("asks {receivers} for the state of its log"),
        Gist::Witness { .. } => format!("responds to {receivers} as the witness"),
        Gist::DuplicateId => format!("tells {receivers} that two nodes have its id"),
        Gist::Handshake { key } => format!("to {receivers}: handshake with key {key:08X}"),
        Gist::Other => format!("to {receivers}: a message"),
    };
    let term = heard.details.map(|details| format!(", term {}", details.term.0)).unwrap_or_default();
    format!("node {} {action}{term}", heard.sender)
}

/// Describes a frame that is not the cluster's.
pub(super) fn other_frame(frame: &LoggedFrame, service: Option<MaintenanceFrame>) -> String {
    match service {
        Some(MaintenanceFrame::Announcement(node, _)) => format!("node {node} announces its machine"),
        Some(MaintenanceFrame::Health(report)) => health(&report),
        Some(MaintenanceFrame::Reason(node, reason)) => format!("node {node} {}", reason_texts(reason).0),
        Some(MaintenanceFrame::SilentDevices(node, count)) => {
            format!("node {node} misses {count} of its monitored inputs")
        }
        None => if frame.is_from_bus() { "another device" } else { "an error frame" }.into(),
    }
}

fn health(health: &Health) -> String {
    let Health { id, role, is_fit, holds_lease, missing, present, last, count, .. } = *health;
    let mut text = format!("health of node {id}: {role:?}, {}", if is_fit { "fit" } else { "not fit" }).to_lowercase();
    text.extend(holds_lease.then_some(", holds the lease"));
    text.extend((!missing.is_empty()).then(|| format!(", misses {}", nodes(missing))));
    text.extend((!last.is_none()).then(|| format!(", last cause {} (count {count})", last.cause.0)));
    text.extend((!present.is_none()).then(|| format!(", cause {}: it {present}", present.cause.0)));
    text
}
