//! Rejected messages that indicate a misconfiguration or an attacker. Advice is printed only while
//! their count grows, because stale advice would make an operator repair a healthy cluster.

use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use quoring::Node;
use quoring::status::Refusals;
use quoring::transport::sealed::SealCounts;

use super::node::Host;

/// The time without a refused message after which its cause counts as removed.
const RECENT: Duration = Duration::from_secs(10);

const SWAPPED: &str = "are addresses swapped, or is one missing? All nodes need the same --peers";

/// Each reason, and the advice for it if there is one.
const REASONS: [(&str, &str); 7] = [
    ("without a seal", ""),
    ("with a wrong seal (a few after a restart are normal)", ""),
    ("that were sent again", ""),
    ("with another key", "copy the key file from a node that has the data to those that have another one"),
    (
        "from another cluster",
        "a node has the log of another cluster; after `quoring recover`, keep the log that it has changed, and \
         delete those of the other nodes",
    ),
    ("for another node", SWAPPED),
    ("of another version", ""),
];

/// For each reason, the last count, and when it grew.
static SEEN: Mutex<[(u32, Option<Instant>); REASONS.len()]> = Mutex::new([(0, None); REASONS.len()]);

/// Looks at the counters every second, and prints advice when one begins to grow.
pub(crate) fn watch(node: Node<'static, Host>) {
    let mut before = [(0, None::<Instant>); REASONS.len()];
    loop {
        let now = update(node);
        for (((count, _), (last, grew)), (reason, advice)) in now.into_iter().zip(before).zip(REASONS) {
            if count != last && !advice.is_empty() && grew.is_none_or(|grew| grew.elapsed() >= RECENT) {
                say!("node {} refuses messages {reason}: {}", node.status().id, explain(node, advice));
            }
        }
        before = now;
        thread::sleep(Duration::from_secs(1));
    }
}

/// Returns the counters for the status line.
pub(crate) fn describe(node: Node<'static, Host>) -> String {
    let describe = |((count, grew), (reason, advice)): ((u32, Option<Instant>), (&str, &str))| {
        let note = match grew?.elapsed() {
            silence if silence >= RECENT => format!(", none for {} s", silence.as_secs()),
            _ if advice.is_empty() => String::new(),
            _ => format!(" ({})", explain(node, advice)),
        };
        Some(format!("; refused {count} messages {reason}{note}"))
    };
    update(node).into_iter().zip(REASONS).filter_map(describe).collect()
}

/// Adds to the advice what the node knows about the sender.
fn explain(node: Node<'static, Host>, advice: &str) -> String {
    match node.transport().link().misdirected().filter(|_| advice == SWAPPED) {
        Some((from, to)) => format!("node {from} takes this one for node {to}: {advice}"),
        None => advice.into(),
    }
}

fn update(node: Node<'static, Host>) -> [(u32, Option<Instant>); REASONS.len()] {
    let mut seen = SEEN.lock().expect("no thread has panicked");
    let Refusals { cluster, receiver, version, .. } = node.refusals();
    let SealCounts { unsealed, forged, replayed, unknown_key, address, .. } = node.transport().counts();
    let counts = [unsealed, forged, replayed, unknown_key, cluster, receiver.wrapping_add(address), version];
    for (count, (last, grew)) in counts.into_iter().zip(&mut *seen) {
        if count != *last {
            (*last, *grew) = (count, Some(Instant::now()));
        }
    }
    *seen
}
