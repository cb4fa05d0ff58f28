//! Follows a cluster on one of its links, with the rules that concern a single bus.

use quoring::NodeId;
use quoring::transport::can::{CanListener, Heard};

use super::journal::Journal;
use super::log::{Identifier, InterfaceName, LoggedFrame};
use super::pairing::Fingerprint;
use super::rules::{Absences, Attendance, BusErrors, BusLoad, Copies, Losses, Strangers};

pub(super) struct LinkObserver {
    pub(super) name: InterfaceName,
    /// The first identifier. A link that the user has named may not have shown it yet.
    pub(super) block: Option<Identifier>,
    pub(super) listener: Box<CanListener>,
    pub(super) fingerprint: Fingerprint,

    pub(super) copies: Copies,
    pub(super) errors: BusErrors,
    pub(super) strangers: Strangers,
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
            copies: Copies::default(),
            errors: BusErrors::default(),
            strangers: Strangers::default(),
            losses: Losses::default(),
            own: None,
        }
    }

    /// Returns what findings say about their link: its name, if the cluster has two.
    pub(super) fn label(&self) -> Option<InterfaceName> {
        self.own.as_ref().map(|_| self.name)
    }

    /// Handles a node's frame, before the rules for the whole cluster do.
    pub(super) fn hear(
        &mut self,
        frame: &LoggedFrame,
        heard: &Heard,
        leader: Option<NodeId>,
        whole: &Activity,
        journal: &mut Journal,
    ) {
        self.fingerprint.hear(heard);
        self.errors.hear(Some(heard), journal);
        journal.on(self.label(), |journal| {
            self.losses.hear(heard, leader, &self.own.as_ref().unwrap_or(whole).attendance, journal);
            let Some(own) = &mut self.own else { return };
            own.add_own(frame, journal);
            own.attendance.known = own.attendance.known.union(whole.attendance.known);
            own.attendance.hear(heard, None, journal);
            own.absences.hear(heard, journal);
        });
    }

    pub(super) fn check_timeouts(&mut self, whole: &Activity, journal: &mut Journal) {
        journal.on(self.label(), |journal| {
            if let Some(own) = &mut self.own {
                own.check_timeouts(journal);
                own.absences.find_deaf_nodes(journal);
            }
            self.errors.check_timeouts(&self.own.as_ref().unwrap_or(whole).attendance, journal);
        });
    }
}

impl Activity {
    pub(super) fn new(load: BusLoad) -> Self {
        Self { load, attendance: Attendance::default(), absences: Absences::default() }
    }

    /// Adds a frame of the cluster. What a node has not done in a long pause of all nodes says
    /// nothing about it.
    pub(super) fn add_own(&mut self, frame: &LoggedFrame, journal: &mut Journal) {
        if self.load.add_own(frame, journal) {
            self.attendance.forget_requests();
            self.absences = Absences::default();
        }
    }

    pub(super) fn check_timeouts(&mut self, journal: &mut Journal) {
        self.load.check_timeouts(journal);
        self.attendance.check_timeouts(journal);
    }
}
