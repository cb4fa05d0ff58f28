//! Nodes that come back after a pause. What a node does first tells what has happened to it.
//!
//! | first frames | cause |
//! |---|---|
//! | it joins the bus, and has drawn another instance number | a restart |
//! | it responds to requests that have waited in its queue | a stall of its loop |
//! | it is in the middle of an election | its plug: it has run, but has heard nothing |
//!
//! A node also joins after a long bus-off, with its old number. Only a second node with the same id
//! brings an earlier number back.

use quoring::NodeId;
use quoring::transport::can::{Gist, Heard};

use super::attendance::Pause;
use super::{Attendance, NORMAL, PerNode, Series, all_nodes};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;

/// So many joins are no maintenance, if each follows the last within [`MEMORY`].
const JOINS: u32 = 3;

/// An instance number may come back once by chance, but not so often.
const COMEBACKS: u32 = 2;

/// For how many timeouts a join is remembered.
const MEMORY: u64 = 30;

#[derive(Default)]
pub(crate) struct Returns {
    pub(crate) nodes: PerNode<Incarnations>,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Incarnations {
    pub(crate) total_joins: u64,
    pub(crate) joins: Series,
    /// Its last instance number, and the one before that.
    instance: Option<u8>,
    earlier_instance: Option<u8>,
    comebacks: Series,
    /// Its return, until the cause is known.
    pending: Option<Return>,
}

#[derive(Clone, Copy)]
struct Return {
    pause: Pause,
    time: Micros,
    has_joined: bool,
    /// Whether a message for it has come since, and how often it has responded before that.
    was_asked: bool,
    responses: u8,
}

impl Returns {
    /// Takes a frame, and the pause that it ends.
    pub(crate) fn hear(&mut self, heard: &Heard, pause: Option<Pause>, journal: &mut Journal) {
        match heard.gist {
            Gist::DuplicateId => heard.receivers.iter().for_each(|id| journal.find(Symptom::Twins.of(id), journal.now)),
            Gist::Hello { .. } => {}
            _ => {
                for node in heard.receivers.iter() {
                    self.nodes[node].pending.iter_mut().for_each(|pending| pending.was_asked = true);
                }
            }
        }
        self.nodes[heard.sender].hear(heard, pause, journal);
        // Nodes that join together after a pause of the whole bus have one cause.
        let is_with = |node: &Incarnations| node.joins.count > 0 && journal.now < node.joins.last + journal.timeout / 2;
        let shared = pause.filter(|pause| {
            matches!(heard.gist, Gist::Join { .. }) && !pause.is_own && journal.now > pause.start + journal.interval()
        });
        if let Some(pause) = shared.filter(|_| self.nodes.0.iter().filter(|node| is_with(node)).count() > 1) {
            journal.find(Symptom::SharedJoin.of_bus(), pause.start);
        }
    }

    pub(crate) fn check_timeouts(&mut self, attendance: &Attendance, journal: &mut Journal) {
        for id in all_nodes() {
            let node = &mut self.nodes[id];
            if node.pending.is_some_and(|pending| journal.has_passed(1, pending.time)) {
                node.conclude(id, None, journal);
            }
            // Two boards with one id leave another id unused. Each gives way, and joins again.
            let has_empty_place = attendance.has_empty_place(journal);
            let is_recent = |signs: Series| !journal.has_passed(2 * NORMAL, signs.last);
            let Incarnations { joins, comebacks, .. } = *node;
            if comebacks.count >= COMEBACKS
                && is_recent(comebacks)
                && (has_empty_place || comebacks.last > comebacks.first + journal.timeout)
            {
                journal.find(Symptom::Twins.of(id), comebacks.first);
            } else if joins.count >= JOINS && is_recent(joins) && has_empty_place {
                journal.find(Symptom::LikelyTwins.of(id), joins.first);
            }
        }
    }

    pub(crate) fn finish(&mut self, journal: &mut Journal) {
        all_nodes().for_each(|id| self.nodes[id].conclude(id, None, journal));
    }
}

impl Incarnations {
    fn hear(&mut self, heard: &Heard, pause: Option<Pause>, journal: &mut Journal) {
        // A node with two links joins both at once.
        let is_copy =
            journal.has_two_links && self.joins.count > 0 && journal.now < self.joins.last + journal.interval();
        let is_join = matches!(heard.gist, Gist::Join { .. }) && !is_copy;
        // After a start, a node listens first. A prompt join follows a bus-off.
        let has_joined = is_join && pause.is_some_and(|pause| journal.now > pause.start + 2 * journal.interval());
        if is_join {
            self.total_joins += 1;
            self.joins.add(MEMORY, journal);
            journal.tell(format!("Node {} joins the bus.", heard.sender));
            journal.mark(journal.now, Some(heard.sender), "join", "joins the bus");
        }
        // A node without a log waits for a timeout after its start.
        let is_starting = |pause: &Pause| {
            self.joins.count > 0
                && pause.start < self.joins.last + journal.interval()
                && !journal.has_passed(2, pause.start)
        };
        if let Some(pause) = pause.filter(|pause| has_joined || pause.is_fault && !is_starting(pause)) {
            journal.mark(pause.start, Some(heard.sender), "pause", &(journal.now - pause.start).to_string());
            self.conclude(heard.sender, None, journal);
            self.pending = Some(Return { pause, time: journal.now, has_joined, was_asked: false, responses: 0 });
        }
        let has_same_instance = heard.details.and_then(|details| self.compare(details.instance, journal));
        let Some(pending) = &mut self.pending else { return };
        pending.responses += u8::from(matches!(heard.gist, Gist::Response { .. }) && !pending.was_asked);
        let is_under_way = matches!(heard.gist, Gist::Election | Gist::Request { .. })
            && !pending.was_asked
            && journal.now < pending.time + journal.timeout / 2;
        // After a restart, the first message is whole.
        let has_history = matches!(heard.gist, Gist::Response { .. }) && heard.details.is_none();
        // One restart in 64 draws the same number again.
        let is_short = !journal.has_passed(NORMAL, pending.pause.start);
        let cause = match has_same_instance {
            Some(false) if pending.has_joined => Symptom::Restarts,
            _ if pending.has_joined && (is_under_way || has_history || has_same_instance.is_some() && is_short) => {
                Symptom::Pauses
            }
            _ if pending.has_joined && heard.details.is_some() => Symptom::Restarts,
            // A leader has few frames in its queue, so it begins an election after a stall, too.
            _ if is_under_way && heard.gist == Gist::Election && !pending.pause.was_leader => Symptom::Unplugged,
            _ if pending.responses > 1 => Symptom::Stalls,
            _ => return,
        };
        self.conclude(heard.sender, Some(cause), journal);
    }

    /// Makes the finding for a return, with the cause that its first frames have shown.
    fn conclude(&mut self, node: NodeId, cause: Option<Symptom>, journal: &mut Journal) {
        let Some(Return { pause, has_joined, .. }) = self.pending.take() else { return };
        let is_own = pause.is_own || cause == Some(Symptom::Restarts);
        let cause = cause.unwrap_or(if has_joined { Symptom::Restarts } else { Symptom::Pauses });
        journal.findings.withdraw(Symptom::Silent.of(node), pause.start.saturating_sub(journal.timeout));
        journal.find(if is_own { cause.of(node) } else { Symptom::BusPauses.of_bus() }, pause.start);
    }

    /// Returns whether an instance number is the last one; `None` if it is the first.
    fn compare(&mut self, instance: u8, journal: &Journal) -> Option<bool> {
        let before = self.instance.replace(instance)?;
        let is_back = before != instance && self.earlier_instance.replace(before) == Some(instance);
        let has_joined = self.pending.is_some_and(|pending| pending.has_joined);
        if is_back && !has_joined {
            self.comebacks.add(MEMORY, journal);
        }
        Some(before == instance)
    }
}
