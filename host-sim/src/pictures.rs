//! Timelines of runs and flash maps of logs, as self-contained web pages, and Perfetto traces.

mod events;
mod perfetto;

use std::collections::HashSet;

use serde_json::{Value, json};

pub(crate) use self::events::sides;
pub use self::events::{Happening, NodeRole, NodeState, Purpose, RunEvent, SentFrame};
use crate::{Outcome, Violation};

const STYLE: &str = include_str!("pictures/style.css");
const COMMON_SCRIPT: &str = include_str!("pictures/common.js");

/// Returns the page. The template contains the comments `style`, `data` and `script`, each in its
/// own element.
fn web_page(template: &str, script: &str, data: &Value) -> String {
    // A text in the data cannot end its element.
    let data = data.to_string().replace('<', r"\u003c");
    let (head, rest) = template.split_once("<!-- data -->").unwrap_or((template, ""));
    head.replace("/* style */", STYLE) + &data + &rest.replace("/* script */", &[COMMON_SCRIPT, script].concat())
}

/// Returns the page of a log. `contents` is the output of `quoring inspect --json --entries`.
pub(crate) fn log_page(contents: &Value) -> String {
    web_page(include_str!("pictures/log.html"), include_str!("pictures/log.js"), contents)
}

pub(crate) struct RunPicture {
    pub(crate) command: String,
    /// The result in one sentence.
    pub(crate) result: String,
    pub(crate) is_clean: bool,
    /// Whether it shows a bus log instead of a simulated run.
    pub(crate) is_of_bus: bool,
    pub(crate) nodes: usize,
    pub(crate) events: Vec<RunEvent>,
}

impl RunPicture {
    /// Returns the picture of a simulated run with these events. `command` reproduces it.
    pub(crate) fn of(command: String, outcome: &Outcome, mut events: Vec<RunEvent>) -> Self {
        // From the end, so that a message that its receiver did not take is known when it is sent.
        let mut lost = HashSet::new();
        for RunEvent { micros, what } in events.iter_mut().rev() {
            match what {
                Happening::NotReceived { from, to } => _ = lost.insert((*from, *to, Some(*micros))),
                Happening::Frame(message) if lost.remove(&(message.from, message.to, message.arrival)) => {
                    message.fault = Some("not received");
                }
                _ => {}
            }
        }
        events.extend(outcome.violations.iter().map(|Violation { micros, node, what, .. }| RunEvent {
            micros: *micros,
            what: Happening::Note { node: *node, name: "violation".into(), text: what.clone() },
        }));
        let (options, is_clean) = (&outcome.options, outcome.is_clean());
        let result = if is_clean { "No check failed".into() } else { outcome.first_violation() };
        Self { command, result, is_clean, is_of_bus: false, nodes: options.nodes, events }
    }

    /// Returns the page of the run: a lane for each node, and the messages between them.
    pub(crate) fn html(&self) -> String {
        let script = concat!(
            include_str!("pictures/run.js"),
            include_str!("pictures/boards.js"),
            include_str!("pictures/timeline.js"),
            include_str!("pictures/output.js")
        );
        let Self { command, result, is_clean, is_of_bus, nodes, events } = self;
        let events: Vec<_> = events.iter().filter_map(event_value).collect();
        let data = json!({ "command": command, "result": result, "isClean": is_clean, "isOfBus": is_of_bus, "nodes": nodes, "events": events });
        web_page(include_str!("pictures/timeline.html"), script, &data)
    }
}

/// Returns an event as a list: its kind, its time, and its parts in the order in which the script
/// of the page names them.
fn event_value(RunEvent { micros, what }: &RunEvent) -> Option<Value> {
    Some(match what {
        Happening::State { node, state } => {
            let NodeState { role, term, accepted, flushed, committed, applied } = state;
            json!(["state", micros, node, role.name(), term, accepted, flushed, committed, applied])
        }
        Happening::Frame(SentFrame { from, to, purpose, text, arrival, fault }) => {
            json!(["frame", micros, from, to, purpose.name(), text, arrival, fault])
        }
        Happening::Partition(blocked) => json!(["links", micros, sides(blocked), blocked.iter().any(|&to| to != 0)]),
        Happening::Note { node, name, text } => json!(["note", micros, node, name, text]),
        Happening::NotReceived { .. } => return None,
    })
}
