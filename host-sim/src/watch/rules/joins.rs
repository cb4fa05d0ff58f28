//! Nodes that join the bus again, and two nodes with one id.
//!
//! A node joins after a start and after a long bus-off. A start draws a new instance number, and so
//! does a recovery. But only a second node brings an earlier number back.

use quoring::transport::can::{Gist, Heard};

use super::{Attendance, NORMAL, PerNode, Series, all_nodes};
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;

/// So many joins are no maintenance, if each follows the last within [`MEMORY`].
const JOINS: u32 = 3;

/// An instance number may come back once by chance, but not so often.
const COMEBACKS: u32 = 2;

/// For how many timeouts a join is remembered.
const MEMORY: u64 = 30;

#[derive(Default)]
pub(crate) struct Joins {
    pub(crate) nodes: PerNode<Incarnations>,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Incarnations {
    pub(crate) total: u64,
    was_heard: bool,
    joins: Series,
    /// How many of these joins were starts for certain.
    starts: u32,
    /// Its last instance number, and the one before that.
    instance: Option<u8>,
    earlier_instance: Option<u8>,
    /// Whether it has joined since its last instance number was seen.
    has_joined: bool,
    comebacks: Series,
}

impl Joins {
    pub(crate) fn hear(&mut self, heard: &Heard, journal: &mut Journal) {
        let node = &mut self.nodes[heard.sender];
        match heard.gist {
            Gist::Join { .. } => node.join(heard, journal),
            Gist::DuplicateId => heard.receivers.iter().for_each(|id| journal.find(Symptom::Twins.of(id), journal.now)),
            _ => node.was_heard = true,
        }
        if let Some(details) = heard.details {
            node.compare(details.instance, heard, journal);
        }
    }

    /// Each of two boards with one id gives way to the other and joins again, and one id is unused.
    pub(crate) fn look(&self, attendance: &Attendance, journal: &mut Journal) {
        for node in all_nodes() {
            let Series { count, first, last } = self.nodes[node].joins;
            if count >= JOINS && !journal.has_passed(2 * NORMAL, last) && attendance.has_empty_place(journal) {
                journal.find(Symptom::LikelyTwins.of(node), first);
            }
        }
    }
}

impl Incarnations {
    fn join(&mut self, heard: &Heard, journal: &mut Journal) {
        let count = self.joins.add(MEMORY, journal);
        self.total += 1;
        self.has_joined = true;
        if count == 1 {
            self.starts = 0;
        }
        if count <= JOINS {
            journal.tell_on(journal.link(), format!("Node {} joins the bus.", heard.sender));
        }
        if count >= JOINS {
            let symptom = if self.starts >= count / 2 { Symptom::Restarts } else { Symptom::Rejoins };
            journal.find(symptom.of(heard.sender), self.joins.first);
        } else if self.was_heard {
            journal.find(Symptom::JoinedAgain.of(heard.sender), journal.now);
        }
    }

    fn compare(&mut self, instance: u8, heard: &Heard, journal: &mut Journal) {
        let has_joined = std::mem::take(&mut self.has_joined);
        let Some(before) = self.instance.replace(instance).filter(|before| *before != instance) else { return };
        let is_back = self.earlier_instance.replace(before) == Some(instance);
        if has_joined {
            self.starts = self.starts.saturating_add(1);
        } else if is_back && self.comebacks.add(MEMORY, journal) >= COMEBACKS {
            journal.find(Symptom::Twins.of(heard.sender), self.comebacks.first);
        }
    }
}
