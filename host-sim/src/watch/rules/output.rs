//! The active node, and the output gaps.
//!
//! A leader drives while a majority responds to it, unless its health frames deny that. A gap
//! counts from its last request, because a board that is cut off reaches no device either. In a
//! cluster without a lease, the gaps are the times without a leader.

use quoring::transport::can::{Gist, Heard};
use quoring::{NodeId, NodeSet};

use super::leadership::Leader;
use super::rounds::Rounds;
use super::{Attendance, Fitness, LongestPause, NORMAL, Series};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;
use crate::watch::words::span;

/// After more heartbeat intervals, a renewal is later than an erase can make it.
const LATE_RENEWAL: u64 = 3;

#[derive(Default)]
pub(crate) struct Output {
    /// Since when the present leader leads, and its rounds.
    term_start: Option<Micros>,
    rounds: Rounds,
    /// Whether it has yet to commit its first entry.
    awaits_commit: bool,
    /// The followers that have responded since the last renewal.
    responders: NodeSet,
    lease: Option<Lease>,
    pub(crate) renewals: LongestPause,
    late_renewals: Series,

    pub(crate) active: Option<NodeId>,
    /// Since when that node drives, or nobody; `None` before the first one does.
    pub(crate) since: Option<Micros>,
    pub(crate) gaps: u64,
    pub(crate) time_in_gaps: Micros,
    pub(crate) longest_gap: LongestPause,
}

#[derive(Clone, Copy)]
struct Lease {
    holder: Leader,
    renewed_at: Micros,
    end: Micros,
    /// Until when the lease holder has likely reached the bus.
    last_sign: Micros,
}

impl Output {
    /// Handles a leader frame, which may have reported a commit.
    pub(crate) fn hear_leader(&mut self, heard: &Heard, has_committed: bool, fitness: &Fitness, journal: &mut Journal) {
        self.rounds.hear_leader(heard, journal);
        if let Some(lease) = self.lease.as_mut().filter(|lease| journal.now < lease.end) {
            match heard.gist {
                Gist::Request { .. } => lease.last_sign = journal.now + journal.interval() / 2,
                Gist::Handover | Gist::Election if journal.now < lease.last_sign + journal.interval() => {
                    lease.last_sign = journal.now
                }
                _ => {}
            }
        }
        if has_committed && std::mem::take(&mut self.awaits_commit) {
            self.update(fitness, journal);
        }
    }

    /// Handles a response to the leader.
    pub(crate) fn hear_response(
        &mut self,
        heard: &Heard,
        leader: Leader,
        fitness: &mut Fitness,
        journal: &mut Journal,
    ) {
        let now = journal.now;
        let is_witness = matches!(heard.gist, Gist::Witness { .. });
        if self.term_start.replace(leader.since) != Some(leader.since) {
            self.change_holder(is_witness, journal);
            // Only a healthy node becomes the successor.
            fitness.nodes[leader.id].denies_output &= !leader.is_successor;
        }
        let is_round = matches!(heard.gist, Gist::Response { round: Some(_), .. });
        let is_needless = if is_witness {
            leader.was_followed_at(now, journal)
        } else {
            !is_round && self.needs_rounds(leader, journal)
        };
        if is_needless {
            return;
        }
        self.responders.insert(heard.sender);
        if !self.responders.with(leader.id).is_quorum_of(leader.followers.with(leader.id)) {
            return;
        }
        self.update(fitness, journal);
        self.responders = NodeSet::EMPTY;
        let before = self.lease.map_or(now, |lease| lease.renewed_at);
        if !is_witness {
            self.renewals.add(before, now);
            let is_same_holder = self.lease.is_some_and(|lease| lease.holder.id == leader.id);
            if is_same_holder && journal.heartbeat.has_rounds && now > before + LATE_RENEWAL * journal.interval() {
                self.late_renewals.add(1, journal);
            }
        }
        // The leader checks a witness only about twice in a timeout, and the log may lack a check.
        let has_short_lease = journal.heartbeat.has_rounds && !is_witness;
        let length = if has_short_lease { journal.timeout - journal.timeout / 10 } else { journal.timeout * 3 / 2 };
        let end = self.lease.map_or(0, |lease| lease.end).max(now + length);
        self.lease = Some(Lease { holder: leader, renewed_at: now, end, last_sign: now + journal.interval() / 2 });
        self.update(fitness, journal);
    }

    /// Advances the time, or applies a new health frame.
    pub(crate) fn update(&mut self, fitness: &Fitness, journal: &mut Journal) {
        let Some(Lease { holder, end, .. }) = self.lease else { return };
        let start = holder.drives_from.unwrap_or(0);
        // The commit takes at most an erase. The log may lack it, or a witness may have done it.
        let is_ready = !self.awaits_commit || journal.now > holder.since + journal.timeout / 3;
        if !is_ready || !(start..end).contains(&journal.now) || fitness.nodes[holder.id].denies_output {
            self.end_drive(journal);
        } else if self.active.is_none() {
            let has_just_waited = !journal.has_passed(1, start) && self.since < Some(start);
            self.begin_drive(holder, if has_just_waited { start } else { journal.now }, journal);
        }
        if let Some(since) = self.since.filter(|since| self.active.is_none() && journal.has_passed(1, *since)) {
            journal.find(Symptom::Gap.of_bus(), since);
        }
    }

    pub(crate) fn finish(&mut self, attendance: &Attendance, journal: &mut Journal) {
        if self.active.is_some_and(|node| attendance.nodes[node].is_silent) {
            self.end_drive(journal);
        }
        if let Some(lease) = self.lease.filter(|_| self.active.is_none()) {
            self.renewals.add(lease.renewed_at, journal.now);
        }
        match (self.active, self.since) {
            (Some(node), Some(since)) => {
                journal.mark(since, Some(node), "output lease", &(journal.now - since).to_string())
            }
            (_, Some(since)) => self.count_gap(since, journal.now),
            _ => {}
        }
        let since = self.since.unwrap_or(journal.start);
        let patience = if self.since.is_some() { journal.timeout / 2 } else { NORMAL * journal.timeout };
        if self.active.is_none() && journal.now >= since + patience {
            journal.find(Symptom::Stands.of_bus(), since);
        }
    }

    /// Handles a response without a round. Returns whether the cluster's lease needs rounds.
    fn needs_rounds(&mut self, leader: Leader, journal: &mut Journal) -> bool {
        let leader_goes_on = self.lease.is_some_and(|lease| journal.now < lease.last_sign + journal.interval());
        if leader_goes_on {
            self.rounds.check_for_end(journal);
        }
        self.rounds.check_for_absence(leader, journal);
        journal.heartbeat.has_rounds
    }

    fn change_holder(&mut self, relies_on_witness: bool, journal: &mut Journal) {
        self.end_drive(journal);
        self.rounds.forget();
        self.responders = NodeSet::EMPTY;
        self.awaits_commit = self.lease.is_some() && !relies_on_witness;
        self.lease.iter_mut().for_each(|lease| lease.end = 0);
    }

    fn begin_drive(&mut self, holder: Leader, time: Micros, journal: &mut Journal) {
        self.active = Some(holder.id);
        let Some(since) = self.since.replace(time) else { return };
        self.count_gap(since, time);
        if journal.heartbeat.has_rounds {
            journal.event_at(time, format!("Node {} drives, after a gap of {}.", holder.id, span(time - since)));
        }
        let is_handover = holder.is_successor && time < since + journal.timeout / 2;
        // A lease holder that has paused past its health deadline hands over, too.
        if !is_handover || self.late_renewals.is_within(journal.timeout, journal) {
            journal.find(Symptom::Gap.of_bus(), since);
        }
    }

    fn end_drive(&mut self, journal: &mut Journal) {
        let (Some(node), Some(since), Some(lease)) = (self.active.take(), self.since, self.lease) else { return };
        let end = lease.last_sign.clamp(since, journal.now);
        self.since = Some(end);
        journal.mark(since, Some(node), "output lease", &(end - since).to_string());
    }

    fn count_gap(&mut self, start: Micros, end: Micros) {
        self.gaps += 1;
        self.time_in_gaps += end - start;
        self.longest_gap.add(start, end);
    }
}
