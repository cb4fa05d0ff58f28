//! Follows one cluster on one interface, and shows each frame to the rules that it concerns.

use quoring::Health;
use quoring::transport::can::{CanListener, Gist, Heard};

use super::journal::Journal;
use super::log::{Identifier, LoggedFrame, Payload};
use super::picture::Sketch;
use super::rules::{
    Absences, Attendance, BusErrors, BusLoad, HealthReports, Joins, Leadership, Losses, NodeSettings, Standing,
    Strangers,
};
use super::search::FoundCluster;
use super::{WatchOptions, words};
use crate::world::Micros;

/// How often in an election timeout the rules look at what has not happened.
const LOOKS: u64 = 4;

pub(super) struct Observer {
    pub(super) block: Identifier,
    options: WatchOptions,
    listener: CanListener,
    /// The time of the first frame.
    pub(super) start: Option<Micros>,
    next_look: Micros,
    pub(super) journal: Journal,
    pub(super) sketch: Option<Sketch>,

    pub(super) load: BusLoad,
    pub(super) errors: BusErrors,
    strangers: Strangers,
    pub(super) attendance: Attendance,
    pub(super) joins: Joins,
    pub(super) leadership: Leadership,
    absences: Absences,
    losses: Losses,
    settings: NodeSettings,
    pub(super) health: HealthReports,
}

impl Observer {
    pub(super) fn new(FoundCluster { block, beat }: FoundCluster, options: WatchOptions) -> Self {
        Self {
            block,
            options,
            listener: CanListener::new(),
            start: None,
            next_look: 0,
            journal: Journal::new(options.timeout, beat),
            sketch: options.draws.then(Sketch::default),
            load: BusLoad::new(options),
            errors: BusErrors::default(),
            strangers: Strangers::new(block),
            attendance: Attendance::default(),
            joins: Joins::default(),
            leadership: Leadership::default(),
            absences: Absences::default(),
            losses: Losses::default(),
            settings: NodeSettings::default(),
            health: HealthReports::new(options.health_id),
        }
    }

    pub(super) fn follow(&mut self, frame: &LoggedFrame) {
        self.journal.now = frame.time;
        if self.start.is_none() {
            self.begin();
        }
        if frame.payload == Payload::Error {
            self.show(frame, || "an error frame".into());
            self.load.add_other(frame, &mut self.journal);
            self.errors.add(&mut self.journal);
        } else if frame.id.block() == self.block {
            self.follow_cluster(frame);
        } else {
            self.follow_other(frame);
        }
        if frame.time >= self.next_look {
            self.look();
        }
    }

    pub(super) fn finish(&mut self) {
        self.look();
        self.leadership.tell_reign(&mut self.journal);
        self.journal.findings.finish(self.journal.timeout);
    }

    fn begin(&mut self) {
        let (first, last) = (self.block, self.block.plus(CanListener::IDENTIFIERS - 1));
        self.start = Some(self.journal.now);
        self.load.begin(self.journal.now);
        self.journal.tell(format!("The cluster has the identifiers {first} to {last}."));
    }

    fn follow_cluster(&mut self, frame: &LoggedFrame) {
        let heard = self.listener.hear(frame.id.number, frame.data());
        self.show(frame, || words::frame(&heard));
        let standing = Standing { known: self.attendance.known, leader: self.leadership.leader() };
        if !self.strangers.admits(frame, &heard, standing, &mut self.journal) {
            return self.load.add_other(frame, &mut self.journal);
        }
        if self.load.add_own(frame, &mut self.journal) {
            self.forget_pause();
        }
        self.follow_node(self.leadership.resolve(heard));
    }

    fn follow_node(&mut self, heard: Heard) {
        let journal = &mut self.journal;
        self.errors.hear(&heard);
        self.losses.hear(&heard, &self.attendance, journal);
        self.attendance.hear(&heard, self.leadership.reign, journal);
        self.joins.hear(&heard, journal);
        self.settings.hear(&heard);
        self.absences.hear(&heard, journal);
        if self.leadership.hear(&heard, &mut self.attendance, journal) {
            self.absences.end(&heard);
        }
        if let Some(sketch) = self.sketch.as_mut().filter(|_| heard.gist != Gist::Segment) {
            sketch.hear(&heard, journal.now);
            sketch.update(&self.attendance, &self.leadership, journal.now);
        }
    }

    fn follow_other(&mut self, frame: &LoggedFrame) {
        self.load.add_other(frame, &mut self.journal);
        if let Some(health) = self.health.decode(frame) {
            self.follow_health(frame, &health);
            return;
        }
        self.show(frame, || "another device".into());
        if let Some(node) = CanListener::sender_of_hello(frame.id.number, frame.data()) {
            self.attendance.hear_elsewhere(node, frame.id.block(), &mut self.journal);
        }
    }

    fn follow_health(&mut self, frame: &LoggedFrame, health: &Health) {
        self.show(frame, || words::health(health));
        self.settings.hear_health(health);
        self.health.hear(health, self.joins.nodes[health.id].total, &mut self.journal);
    }

    /// After a long pause of the whole cluster, what a node has not done says nothing about it.
    fn forget_pause(&mut self) {
        self.attendance.excuse_all();
        self.absences = Absences::default();
        self.leadership.excuse();
    }

    fn look(&mut self) {
        let journal = &mut self.journal;
        self.next_look = journal.now + journal.timeout / LOOKS;
        self.load.look(journal);
        self.attendance.look(journal);
        self.joins.look(&self.attendance, journal);
        self.errors.look(&self.attendance, journal);
        self.leadership.look(journal);
        self.absences.look(&self.leadership, &self.settings, journal);
        self.settings.look(&self.attendance, &self.leadership, journal);
        journal.announce();
    }

    /// Adds a line for a frame, if the user wants those.
    fn show(&mut self, frame: &LoggedFrame, meaning: impl FnOnce() -> String) {
        if self.options.shows_frames {
            let data = String::from_iter(frame.data().iter().map(|byte| format!("{byte:02X}")));
            self.journal.tell(format!("{} {data:16}  {}", frame.id, meaning()));
        }
    }
}
