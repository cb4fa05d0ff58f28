//! A run in the JSON format of Chrome, which <https://ui.perfetto.dev> opens. Each node is a
//! process, with a track for its role and one for each direction of each link.

use serde_json::{Value, json};

use super::{Happening, NodeRole, NodeState, RunEvent, RunPicture, SentFrame, sides};

const ROLE: usize = 1;
const EVENTS: usize = 2;
/// The tracks of messages to node 0 and from node 0. Those of the other nodes follow.
const SENT: usize = 100;
const RECEIVED: usize = 200;

impl RunPicture {
    pub(crate) fn perfetto(&self) -> String {
        let mut events = self.names();
        let mut states: Vec<Option<(u64, NodeState)>> = vec![None; self.nodes + 1];
        let end = self.events.last().map_or(0, |event| event.micros);
        for (number, RunEvent { micros, what }) in self.events.iter().enumerate() {
            match what {
                Happening::State { node, state } => {
                    let Some(before) = states.get_mut(*node) else { continue };
                    let is_new = before.is_none_or(|(_, old)| (old.role, old.term) != (state.role, state.term));
                    if is_new && let Some((since, old)) = before.replace((*micros, *state)) {
                        events.extend(role(*node, since, *micros, &old));
                    }
                    events.push(counters(*node, *micros, state));
                }
                Happening::Frame(message) => events.extend(message_slices(number, *micros, message)),
                Happening::Partition(links) => {
                    events.push(instant(None, *micros, &format!("links: {}", sides(links)), ""))
                }
                Happening::Note { node, name, text } => events.push(instant(*node, *micros, name, text)),
                Happening::NotReceived { .. } => {}
            }
        }
        for (node, state) in states.iter().enumerate() {
            events.extend(state.and_then(|(since, state)| role(node, since, end, &state)));
        }
        json!({ "traceEvents": events, "otherData": { "command": self.command, "result": self.result } }).to_string()
    }

    /// Names the nodes and their tracks.
    fn names(&self) -> Vec<Value> {
        let name = |what: &str, pid: usize, tid: usize, name: String| {
            let args = json!({ "name": name });
            json!({ "ph": "M", "name": what, "pid": pid, "tid": tid, "args": args })
        };
        let mut names = vec![name("process_name", 0, 0, "cluster".into())];
        for node in 0..self.nodes {
            names.push(name("process_name", node + 1, ROLE, format!("node {node}")));
            names.push(name("thread_name", node + 1, ROLE, "role".into()));
            names.push(name("thread_name", node + 1, EVENTS, "events".into()));
            for other in (0..self.nodes).filter(|&other| other != node) {
                names.push(name("thread_name", node + 1, SENT + other, format!("to node {other}")));
                names.push(name("thread_name", node + 1, RECEIVED + other, format!("from node {other}")));
            }
        }
        names
    }
}

fn role(node: usize, since: u64, until: u64, state: &NodeState) -> Option<Value> {
    let name = match state {
        NodeState { role: NodeRole::Off, .. } => return None,
        NodeState { role, term: 0, .. } => role.name().into(),
        NodeState { role, term, .. } => format!("{} of term {term}", role.name()),
    };
    Some(json!({ "ph": "X", "name": name, "ts": since, "dur": until - since, "pid": node + 1, "tid": ROLE }))
}

fn counters(node: usize, micros: u64, state: &NodeState) -> Value {
    let NodeState { accepted, flushed, committed, applied, .. } = state;
    let args = json!({ "accepted": accepted, "flushed": flushed, "committed": committed, "applied": applied });
    json!({ "ph": "C", "name": "log", "ts": micros, "pid": node + 1, "tid": ROLE, "args": args })
}

/// Returns the sending and the arrival of a message, with an arrow between them.
fn message_slices(number: usize, micros: u64, message: &SentFrame) -> Vec<Value> {
    let SentFrame { from, to, text, arrival, fault, .. } = message;
    let id = format!("{:#x}", number + 1);
    let slice = |time: &u64, node: &usize, track: usize, direction: &str| {
        json!({
            "ph": "X", "name": text, "cat": message.purpose.name(), "ts": time, "dur": 1, "pid": node + 1, "tid": track,
            "bind_id": id, direction: true, "args": { "fault": fault },
        })
    };
    let sent = slice(&micros, from, SENT + to, "flow_out");
    let received = arrival.as_ref().map(|arrival| slice(arrival, to, RECEIVED + from, "flow_in"));
    [Some(sent), received].into_iter().flatten().collect()
}

fn instant(node: Option<usize>, micros: u64, name: &str, text: &str) -> Value {
    let (pid, scope) = node.map_or((0, "g"), |node| (node + 1, "t"));
    json!({ "ph": "i", "name": name, "ts": micros, "pid": pid, "tid": EVENTS, "s": scope, "args": { "text": text } })
}
