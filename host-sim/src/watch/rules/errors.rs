//! The errors that the adapter sees on the bus. They name no sender, but a controller repeats a
//! destroyed frame at once, so the next frame is likely that one. After one error, another node may
//! come first, but hardly after two.
//!
//! A bad transmitter destroys its own frames, and a bad receiver those of all other nodes.

use quoring::NodeId;
use quoring::transport::can::{Gist, Heard};

use super::{Attendance, NORMAL, PerNode, Series, all_nodes};
use crate::sim::Micros;
use crate::watch::finding::{Finding, Symptom};
use crate::watch::journal::Journal;

/// This many errors are not a coincidence, if each follows the last within [`RECENT`] timeouts. As
/// many make a controller error passive.
const ERRORS: u32 = 16;
const RECENT: u64 = 10;

/// After how many timeouts without an error the frames of the nodes are counted anew.
const MEMORY: u64 = 60;

/// The frames that a node must have sent before it is compared, and the hits it may miss by chance.
const SAMPLE: f64 = 24.0;
const CHANCE: f64 = 3.0;

/// Shares differ clearly by the first factor, and are alike within the second.
const CONTRAST: f64 = 2.5;
const CLOSE: f64 = 1.7;

/// Interference hits the node that sends most, but less than this share of its frames.
const INTERFERENCE_SHARE: f64 = 0.08;

/// A bad receiver becomes error passive, so it cannot destroy more than this share of the frames.
const SHARE_OF_RECEIVER: f64 = 0.4;

#[derive(Default)]
pub(crate) struct BusErrors {
    pub(crate) total: u64,
    errors: Series,
    recent: Series,
    /// The errors since the last frame.
    in_a_row: u32,
    /// The frames of each node that have come within a timeout of these errors.
    nodes: PerNode<Attempts>,
    /// When a leader last sent a request on this link.
    request_at: Micros,
    verdict: Option<Finding>,
}

#[derive(Clone, Copy, Default)]
struct Attempts {
    frames: f64,
    requests: u64,
    after_error: f64,
    after_two_errors: f64,
}

impl BusErrors {
    pub(crate) fn add(&mut self, journal: &Journal) {
        self.total += 1;
        self.recent.add(RECENT, journal);
        self.in_a_row = self.in_a_row.saturating_add(1);
        if self.errors.add(MEMORY, journal) == 1 {
            self.nodes = PerNode::default();
            self.verdict = None;
        }
    }

    /// Handles the frame of a node, or of another device.
    pub(crate) fn hear(&mut self, heard: Option<&Heard>, journal: &Journal) {
        let errors = std::mem::take(&mut self.in_a_row);
        let Some(heard) = heard else { return };
        if matches!(heard.gist, Gist::Request { .. }) {
            self.request_at = journal.now;
        }
        if !journal.has_passed(1, self.errors.last) && !self.may_overtake_request(heard, journal) {
            let attempts = &mut self.nodes[heard.sender];
            attempts.requests += u64::from(matches!(heard.gist, Gist::Request { .. }));
            attempts.frames += 1.0;
            attempts.after_error += f64::from(errors > 0);
            attempts.after_two_errors += f64::from(errors > 1);
        }
    }

    pub(crate) fn check_timeouts(&mut self, attendance: &Attendance, journal: &mut Journal) {
        let Series { count, first, last } = self.recent;
        let start = self.errors.first;
        if count < ERRORS || journal.has_passed(1, last) {
            return;
        }
        // A node that gets no frame through any more has fallen silent when the errors began, while
        // others are still heard. Both may have happened before the log begins.
        let silent_since = |node: &NodeId| attendance.nodes[*node].silent_since();
        let has_vanished = |node: &NodeId| {
            let presence = &attendance.nodes[*node];
            let times = [presence.silent_since(), presence.last_frame.unwrap_or(journal.start)];
            presence.is_silent && times.iter().any(|time| time.abs_diff(first) < journal.timeout)
        };
        let bus_works = attendance.known.iter().any(|node| !journal.has_passed(1, silent_since(&node)));
        let is_dense = f64::from(self.errors.count) > self.nodes.0.iter().map(|node| node.frames).sum();
        let is_lasting = bus_works && is_dense && journal.has_passed(NORMAL, first);
        if let Some(node) = all_nodes().find(has_vanished).filter(|_| is_lasting) {
            return journal.find(Symptom::BadSender.of(node), first);
        }
        // Only a new suspect replaces the current one.
        let verdict = self.culprit(journal).or(self.verdict);
        let withdrawn = std::mem::replace(&mut self.verdict, verdict).filter(|earlier| Some(*earlier) != verdict);
        withdrawn.into_iter().for_each(|finding| journal.findings.withdraw(finding, start));
        journal.find(verdict.unwrap_or(Symptom::BusErrors.of_bus()), if verdict.is_some() { start } else { first });
    }

    /// Returns whether a response has come before its request. It then answers the copy on the
    /// other link, and errors before it may be those of the leader, whose repeat it has overtaken.
    fn may_overtake_request(&self, heard: &Heard, journal: &Journal) -> bool {
        let is_unasked = journal.now > self.request_at + journal.interval() / 2;
        journal.two_links.is_some() && is_unasked && matches!(heard.gist, Gist::Response { .. })
    }

    fn culprit(&self, journal: &Journal) -> Option<Finding> {
        let mut nodes = Vec::from_iter(all_nodes().map(|id| (id, self.nodes[id])).filter(|(_, it)| it.frames > 0.0));
        nodes.sort_by(|(_, one), (_, other)| one.sure_share().total_cmp(&other.sure_share()));
        let [(least_hit, least), .., (_, next), (most_hit, most)] = nodes[..] else { return None };
        let has_samples =
            nodes.iter().all(|(_, it)| it.frames >= SAMPLE) && most.after_two_errors >= f64::from(ERRORS / 2);
        if !has_samples || most.share() < INTERFERENCE_SHARE {
            return None;
        }
        // Any errors hit the first frame after a pause most. That is the leader's, or follows it.
        let &(leader, first) = nodes.iter().max_by_key(|(_, it)| it.requests)?;
        let tops_all = nodes.iter().all(|(id, it)| *id == most_hit || most.share() > CLOSE * it.share());
        // A prompt response often overtakes the leader's repeat after one error, but not after two.
        let stands_out = tops_all || leader == most_hit && most.exceeds(CONTRAST * CONTRAST, next);
        let is_clear = stands_out && (leader == most_hit || most.share() > CONTRAST * first.share());
        let is_hopeless = most.share() > CLOSE * SHARE_OF_RECEIVER && most.share() > CONTRAST * least.share();
        if most.exceeds(CONTRAST, next) && is_clear || is_hopeless {
            return Some(Symptom::BadSender.of(most_hit));
        }
        // The frames of a bad receiver may follow one error by chance, but hardly two. With two
        // links, responses overtake repeats, so the counts after one error must differ, too.
        let fewest = nodes[1].1;
        let has_one_link = journal.two_links.is_none();
        let differs = fewest.share() > CONTRAST * least.share() && fewest.exceeds(CONTRAST, least);
        let are_alike = most.sure_share() < CLOSE * fewest.sure_share() && most.share() < SHARE_OF_RECEIVER;
        let is_spared = differs || has_one_link && fewest.exceeds(CLOSE * CONTRAST, least);
        (is_spared && are_alike).then(|| Symptom::BadReceiver.of(least_hit))
    }
}

impl Attempts {
    /// Returns whether two errors in a row hit this node more than the other one, by a factor.
    fn exceeds(&self, factor: f64, other: Self) -> bool {
        self.sure_share() * other.frames > factor * (other.after_two_errors + CHANCE)
    }

    fn share(&self) -> f64 {
        self.after_error / self.frames
    }

    fn sure_share(&self) -> f64 {
        self.after_two_errors / self.frames
    }
}
