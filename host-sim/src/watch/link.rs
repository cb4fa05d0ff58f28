//! Follows a cluster on one of its links, with the rules that concern a single bus.

use quoring::NodeId;
use quoring::transport::can::{CanListener, Heard};

use super::journal::Journal;
use super::log::{Identifier, InterfaceName, LoggedFrame};
use super::pairing::Fingerprint;
use super::rules::{Absences, Attendance, BusErrors, BusLoad, Joins, Losses, Standing, Strangers};

pub(super) struct LinkObserver {
    pub(super) name: InterfaceName,
    /// The first identifier. A link that the user has named may not have shown it yet.
    pub(super) block: Option<Identifier>,
    listener: Box<CanListener>,
    pub(super) fingerprint: Fingerprint,

    pub(super) errors: BusErrors,
    strangers: Strangers,
    pub(super) joins: Joins,
    losses: Losses,
    /// With two links, what this one shows alone.
    pub(super) own: Option<Activity>,
}

/// Who takes part, on one link or on any of them.
pub(super) struct Activity {
    pub(super) load: BusLoad,
    pub(super) attendance: Attendance,
    pub(super) absences: Absences,
}

impl LinkObserver {
    pub(super) fn new(name: InterfaceName) -> Self {
        Self {
            name,
            block: None,
            listener: Box::new(CanListener::new()),
            fingerprint: Fingerprint::default(),
            errors: BusErrors::default(),
            strangers: Strangers::default(),
            joins: Joins::default(),
            losses: Losses::default(),
            own: None,
        }
    }

    /// Returns what findings say about their link: its name, if the cluster has two.
    pub(super) fn label(&self) -> Option<InterfaceName> {
        self.own.as_ref().map(|_| self.name)
    }

    pub(super) fn begin(&mut self, block: Identifier, journal: &mut Journal) {
        let last = block.plus(CanListener::IDENTIFIERS - 1);
        self.block = Some(block);
        journal.tell_on(self.label(), format!("The cluster has the identifiers {block} to {last}."));
    }

    /// Decodes a frame with an identifier of the cluster.
    pub(super) fn decode(&mut self, frame: &LoggedFrame) -> Heard {
        self.listener.hear(frame.id.number, frame.data())
    }

    /// Returns whether such a frame may be news from a node.
    pub(super) fn admits(&mut self, frame: &LoggedFrame, heard: &Heard, at: Standing, journal: &mut Journal) -> bool {
        journal.on(self.label(), |journal| self.strangers.admits(frame, heard, at, journal))
    }

    /// Takes the frame of a node, before the rules for the whole cluster do.
    pub(super) fn hear(&mut self, frame: &LoggedFrame, heard: &Heard, whole: &Activity, journal: &mut Journal) {
        self.fingerprint.hear(heard);
        self.errors.hear(heard);
        journal.on(self.label(), |journal| {
            self.losses.hear(heard, &self.own.as_ref().unwrap_or(whole).attendance, journal);
            self.joins.hear(heard, journal);
            let Some(own) = &mut self.own else { return };
            own.add_own(frame, journal);
            own.attendance.known = own.attendance.known.union(whole.attendance.known);
            own.attendance.hear(heard, None, journal);
            own.absences.hear(heard, journal);
        });
    }

    /// Takes any other frame, or an error.
    pub(super) fn add_other(&mut self, frame: &LoggedFrame, journal: &mut Journal) {
        let Some(own) = &mut self.own else { return };
        journal.on(Some(self.name), |journal| own.load.add_other(frame, journal));
    }

    /// Notes a hello in another block of identifiers.
    pub(super) fn hear_elsewhere(&mut self, node: NodeId, block: Identifier, journal: &mut Journal) {
        let Some(own) = &mut self.own else { return };
        journal.on(Some(self.name), |journal| own.attendance.hear_elsewhere(node, block, journal));
    }

    pub(super) fn look(&mut self, whole: &Activity, journal: &mut Journal) {
        journal.on(self.label(), |journal| {
            if let Some(own) = &mut self.own {
                own.look(journal);
                own.absences.look_for_deaf_nodes(journal);
            }
            self.joins.look(&whole.attendance, journal);
            self.errors.look(&self.own.as_ref().unwrap_or(whole).attendance, journal);
        });
    }
}

impl Activity {
    pub(super) fn new(load: BusLoad) -> Self {
        Self { load, attendance: Attendance::default(), absences: Absences::default() }
    }

    /// Adds a frame of the cluster. Returns whether it ends a long pause of all nodes. What a node
    /// has not done in that time says nothing about it.
    pub(super) fn add_own(&mut self, frame: &LoggedFrame, journal: &mut Journal) -> bool {
        let ends_pause = self.load.add_own(frame, journal);
        if ends_pause {
            self.attendance.excuse_all();
            self.absences = Absences::default();
        }
        ends_pause
    }

    pub(super) fn look(&mut self, journal: &mut Journal) {
        self.load.look(journal);
        self.attendance.look(journal);
    }
}
