//! Nodes that return after a pause. A node's first frames show the cause.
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

/// This many joins are not maintenance, if each follows the last within [`MEMORY`].
const JOINS: u32 = 3;

/// An instance number comes back by chance, or after a change while older messages still wait.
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
    /// Handles a frame, and the pause that it ends.
    pub(crate) fn hear(&mut self, heard: &Heard, pause: Option<Pause>, journal: &mut Journal) {
        for node in heard.receivers.iter().filter(|_| !matches!(heard.gist, Gist::Hello { .. })) {
            self.nodes[node].pending.iter_mut().for_each(|pending| pending.was_asked = true);
            if heard.gist == Gist::DuplicateId {
                journal.find(Symptom::Twins.of(node), journal.now);
            }
        }
        let is_join = self.nodes[heard.sender].count_join(heard, journal);
        self.nodes[heard.sender].hear(heard, is_join, pause, journal);
        // Nodes that join together after a pause of the whole bus have one cause.
        let Some(pause) = pause.filter(|pause| is_join && !pause.is_own) else { return };
        let together = self.nodes.0.iter().filter(|node| node.joins.is_within(journal.timeout / 2, journal));
        if together.count() > 1 && journal.now > pause.start + journal.interval() {
            journal.find(Symptom::SharedJoin.of_bus(), pause.start);
        }
    }

    pub(crate) fn check_timeouts(&mut self, attendance: &Attendance, journal: &mut Journal) {
        let has_empty_place = attendance.has_empty_place(journal);
        for id in all_nodes() {
            let node = &mut self.nodes[id];
            if let Some(pending) = node.pending.filter(|pending| journal.has_passed(1, pending.time)) {
                // After a bus-off, a node continues at once. After a restart with a key, its
                // handshakes may delay its first message beyond a timeout.
                let has_restarted = pending.has_joined && !attendance.nodes[id].is_silent;
                node.conclude(id, has_restarted.then_some(Symptom::Restarts), journal);
            }
            // Two boards with one id leave another id unused. Each gives way, and joins again.
            let is_recent = |signs: Series| signs.is_within(2 * NORMAL * journal.timeout, journal);
            let Incarnations { joins, comebacks, .. } = *node;
            let is_no_chance = has_empty_place || comebacks.last > comebacks.first + NORMAL * journal.timeout;
            if comebacks.count >= COMEBACKS && is_recent(comebacks) && is_no_chance {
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
    /// Returns whether the frame is a join. A node with two links joins both at once.
    fn count_join(&mut self, heard: &Heard, journal: &mut Journal) -> bool {
        let is_copy = journal.two_links.is_some() && self.joins.is_within(journal.interval(), journal);
        let is_join = matches!(heard.gist, Gist::Join { .. }) && !is_copy;
        if is_join {
            self.total_joins += 1;
            self.joins.add(MEMORY, journal);
            journal.event(format!("Node {} joins the bus.", heard.sender));
            journal.mark(journal.now, Some(heard.sender), "join", "joins the bus");
        }
        is_join
    }

    fn hear(&mut self, heard: &Heard, is_join: bool, pause: Option<Pause>, journal: &mut Journal) {
        if let Some(pause) = pause {
            // After a start, a node listens first. A prompt join follows a bus-off.
            let has_joined = is_join && journal.now > pause.start + 2 * journal.interval();
            // A node without a log then waits for a timeout.
            let has_just_started = self.joins.is_within(2 * journal.timeout, journal);
            let is_start = has_just_started && pause.start < self.joins.last + journal.interval();
            if has_joined || pause.is_fault && !is_start {
                journal.mark(pause.start, Some(heard.sender), "pause", &(journal.now - pause.start).to_string());
                self.conclude(heard.sender, None, journal);
                self.pending = Some(Return { pause, time: journal.now, has_joined, was_asked: false, responses: 0 });
            }
        }
        let has_same_instance = heard.details.and_then(|details| self.compare(details.instance, journal));
        if let Some(cause) = self.pending.as_mut().and_then(|it| it.cause(heard, has_same_instance, journal)) {
            self.conclude(heard.sender, Some(cause), journal);
        }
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

impl Return {
    /// Handles the next frame of the node. Returns the cause, if that is clear now.
    fn cause(&mut self, heard: &Heard, has_same_instance: Option<bool>, journal: &Journal) -> Option<Symptom> {
        let is_response = matches!(heard.gist, Gist::Response { .. });
        let is_unprompted = !self.was_asked && journal.now < self.time + journal.timeout / 2;
        let is_under_way = is_unprompted && matches!(heard.gist, Gist::Election | Gist::Request { .. });
        self.responses += u8::from(is_response && !self.was_asked);
        if !self.has_joined {
            // A leader has few frames in its queue, so it begins an election after a stall, too.
            let was_unplugged = is_under_way && heard.gist == Gist::Election && !self.pause.was_leader;
            return was_unplugged.then_some(Symptom::Unplugged).or((self.responses > 1).then_some(Symptom::Stalls));
        }
        match has_same_instance {
            Some(false) => Some(Symptom::Restarts),
            // One restart in 64 draws the same number again, so a long pause needs more signs.
            Some(true) if !journal.has_passed(NORMAL, self.pause.start) => Some(Symptom::Pauses),
            // After a restart, a node waits, and its first message is whole.
            _ if is_under_way || is_response && heard.details.is_none() => Some(Symptom::Pauses),
            _ => heard.details.map(|_| Symptom::Restarts),
        }
    }
}
