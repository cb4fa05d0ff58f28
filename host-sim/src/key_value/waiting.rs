//! A client's backoff between attempts, and its progress messages.

use std::collections::BTreeMap;
use std::io;
use std::thread;
use std::time::{Duration, Instant};

use super::addresses::Address;

/// The first and the longest pause. The longest bounds the time until a new leader is noticed.
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// How long a request waits before the first message, and the shortest time between two.
const QUIET: Duration = Duration::from_secs(3);

/// The time after which a reason is printed again.
const REPEAT: Duration = Duration::from_secs(30);

/// The wait for the response to one command.
pub(crate) struct Waiting {
    began: Instant,
    pause: Duration,
    /// The newest `retry` reason of each node that replies, the newest of all last.
    reasons: Vec<(usize, String)>,
    /// The nodes whose last attempt failed, each with its address and the cause.
    unreachable: BTreeMap<usize, String>,
    /// The time of the last message, and when each of the recent ones was printed.
    last_message: Instant,
    told: BTreeMap<String, Instant>,
}

impl Waiting {
    pub(crate) fn new() -> Self {
        let (began, unreachable, told) = (Instant::now(), BTreeMap::new(), BTreeMap::new());
        Self { began, pause: FIRST_PAUSE, reasons: Vec::new(), unreachable, last_message: began, told }
    }

    /// Notes that a node has replied `retry`.
    pub(crate) fn note_retry(&mut self, node: usize, reason: &str) {
        self.unreachable.remove(&node);
        self.reasons.retain(|(other, _)| *other != node);
        self.reasons.push((node, reason.into()));
    }

    /// Notes that a node has not replied.
    pub(crate) fn note_failure(&mut self, node: usize, address: &Address, error: &io::Error) {
        self.reasons.retain(|(other, _)| *other != node);
        let cause = error.get_ref().map_or_else(|| error.kind().to_string(), ToString::to_string);
        self.unreachable.insert(node, format!("node {node} at {address} ({cause})"));
    }

    /// Sleeps before the next attempt. The backoff grows, with jitter so that clients do not retry
    /// in lockstep.
    pub(crate) fn pause(&mut self) {
        let share = getrandom::u32().map_or(1.0, |random| f64::from(random) / f64::from(u32::MAX));
        thread::sleep(self.pause.mul_f64(0.5 + share / 2.0));
        self.pause = LONGEST_PAUSE.min(self.pause * 2);
    }

    /// Tells the user what the client waits for, unless that would be too early or nothing new.
    /// `node` is the one that the client asks now.
    pub(crate) fn report(&mut self, node: usize) {
        if self.last_message.elapsed() < QUIET {
            return;
        }
        let causes = self.causes().unwrap_or_else(|| format!("node {node} has not replied yet"));
        self.told.retain(|_, time| time.elapsed() < REPEAT);
        let essence = without_counters(&causes);
        if !self.told.contains_key(&essence) {
            say!("waiting for {} s: {causes}", self.began.elapsed().as_secs());
            self.last_message = Instant::now();
            self.told.insert(essence, self.last_message);
        }
    }

    /// Returns the newest useful reason, and the nodes that cannot be reached.
    fn causes(&self) -> Option<String> {
        // A follower that refers to the leader must not hide what the leader says.
        let newest = self.reasons.iter().max_by_key(|(_, reason)| !reason.contains("does not lead"));
        let mut causes: Vec<_> = newest.map(|(_, reason)| reason.clone()).into_iter().collect();
        if !self.unreachable.is_empty() {
            causes.push(format!("cannot reach {}", self.unreachable.values().cloned().collect::<Vec<_>>().join(", ")));
        }
        (!causes.is_empty()).then(|| causes.join("; "))
    }
}

/// Returns a text without the numbers that grow, such as seconds. Ids after "node" or "nodes" stay.
fn without_counters(text: &str) -> String {
    let (mut words, mut essence, mut is_id) = (text.split(' ').peekable(), String::new(), false);
    while let Some(word) = words.next() {
        let has_unit = words.peek().is_some_and(|next| ["s", "ms"].contains(&next.trim_matches([',', ';', ':', ')'])));
        essence.extend(word.chars().filter(|c| !c.is_ascii_digit() || is_id && !has_unit));
        is_id = ["node", "nodes"].contains(&word) || is_id && word.ends_with(',');
        essence.push(' ');
    }
    // A node adds "(for 3 s)" to a reason only after a while. The reason is still the same.
    essence.replace(" (for  s)", "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_not_told_again_when_the_node_adds_how_long_it_has_waited() {
        let mut waiting = Waiting::new();
        waiting.note_failure(0, &Address::Named("gateway".into(), 7100), &io::ErrorKind::TimedOut.into());
        let mut is_told = |reason| {
            let long_ago = Instant::now().checked_sub(QUIET).unwrap();
            waiting.last_message = long_ago;
            waiting.note_retry(1, reason);
            waiting.report(1);
            waiting.last_message != long_ago
        };
        assert!(is_told("node 1 waits for node 2"));
        assert!(!is_told("node 1 waits for node 2 (for 3 s)"));
        assert!(!is_told("node 1 waits for node 2 (for 12 s)"));
        assert!(is_told("node 1 waits for node 3 (for 12 s)"));
    }
}
