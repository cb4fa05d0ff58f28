//! Follows one cluster on its links, and shows each frame to the rules that it concerns.
//!
//! The rules for the whole cluster hear the frames of both links, as its nodes do.

use quoring::Health;
use quoring::transport::can::{CanListener, Gist, Heard};

use super::journal::Journal;
use super::link::{Activity, LinkObserver};
use super::log::{Identifier, InterfaceName, LoggedFrame, Payload};
use super::picture::Sketch;
use super::rules::{BusLoad, HealthReports, Leadership, NodeSettings, Standing};
use super::{BusOptions, WatchOptions, words};
use crate::sim::Micros;

/// How often in an election timeout the rules look at what has not happened.
const LOOKS: u64 = 4;

pub(super) struct Observer {
    options: WatchOptions,
    /// Its only link, or the first and the second one.
    pub(super) links: Vec<LinkObserver>,
    /// The time of the first frame.
    pub(super) start: Micros,
    next_look: Micros,
    pub(super) journal: Journal,
    pub(super) sketch: Option<Sketch>,

    pub(super) whole: Activity,
    pub(super) leadership: Leadership,
    settings: NodeSettings,
    pub(super) health: HealthReports,
}

impl Observer {
    /// `beat` is the usual time between two calls of the leader.
    pub(super) fn new(name: InterfaceName, start: Micros, beat: Micros, options: WatchOptions) -> Self {
        Self {
            options,
            links: vec![LinkObserver::new(name)],
            start,
            next_look: 0,
            journal: Journal::new(start, options.timeout, beat),
            sketch: options.draws.then(Sketch::default),
            whole: Activity::new(BusLoad::new(options.bus(name), start)),
            leadership: Leadership::default(),
            settings: NodeSettings::default(),
            health: HealthReports::new(options.health_id),
        }
    }

    /// Follows the cluster on another link, too. Unless the user has named both, their order is
    /// that of their names.
    pub(super) fn add_link(&mut self, name: InterfaceName) {
        let now = self.journal.now;
        let load_so_far = std::mem::replace(&mut self.whole.load, BusLoad::new(BusOptions::default(), now));
        self.links[0].own = Some(Activity::new(load_so_far));
        let mut link = LinkObserver::new(name);
        link.own = Some(Activity::new(BusLoad::new(self.options.bus(name), now)));
        self.links.push(link);
        self.links.sort_by_key(|link| (self.options.place_of(link.name), link.name.len(), link.name));
        let [first, second] = [0, 1].map(|place| self.links[place].name);
        self.health.links = Some([first, second]);
        self.leadership.hears_copies = true;
        self.journal.tell(format!("The cluster has two links, {first} and {second}."));
    }

    pub(super) fn link(&self, name: InterfaceName) -> Option<&LinkObserver> {
        self.links.iter().find(|link| link.name == name)
    }

    pub(super) fn only_link(&self) -> Option<&LinkObserver> {
        self.links.first().filter(|_| self.links.len() == 1)
    }

    /// Returns whether it reads health frames, although the user has not said which link is first.
    pub(super) const fn has_guessed_order(&self) -> bool {
        self.options.links.is_none() && self.options.health_id.is_some()
    }

    /// Takes the identifiers that the cluster has on one of its links.
    pub(super) fn begin(&mut self, name: InterfaceName, block: Identifier) {
        let place = self.place_of(name);
        self.links[place].begin(block, &mut self.journal);
    }

    pub(super) fn follow(&mut self, frame: &LoggedFrame) {
        let place = self.place_of(frame.interface);
        self.journal.now = frame.time;
        if frame.payload == Payload::Error {
            self.show(place, frame, || "an error frame".into());
            self.add_other(place, frame);
            self.links[place].errors.add(&mut self.journal);
        } else if Some(frame.id.block()) == self.links[place].block {
            self.follow_cluster(place, frame);
        } else {
            self.follow_other(place, frame);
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

    fn place_of(&self, name: InterfaceName) -> usize {
        self.links.iter().position(|link| link.name == name).expect("a link of this cluster")
    }

    fn follow_cluster(&mut self, place: usize, frame: &LoggedFrame) {
        let heard = self.links[place].decode(frame);
        self.show(place, frame, || words::frame(&heard));
        let standing = Standing { known: self.whole.attendance.known, leader: self.leadership.leader() };
        if !self.links[place].admits(frame, &heard, standing, &mut self.journal) {
            return self.add_other(place, frame);
        }
        if self.whole.add_own(frame, &mut self.journal) {
            self.leadership.excuse();
        }
        let heard = self.leadership.resolve(heard);
        self.links[place].hear(frame, &heard, &self.whole, &mut self.journal);
        self.follow_node(&heard);
    }

    fn follow_node(&mut self, heard: &Heard) {
        let (Activity { attendance, absences, .. }, journal) = (&mut self.whole, &mut self.journal);
        attendance.hear(heard, self.leadership.reign, journal);
        self.settings.hear(heard);
        absences.hear(heard, journal);
        if self.leadership.hear(heard, attendance, journal) {
            absences.end(heard);
        }
        if let Some(sketch) = self.sketch.as_mut().filter(|_| heard.gist != Gist::Segment) {
            sketch.hear(heard, journal.now);
            sketch.update(attendance, &self.leadership, journal.now);
        }
    }

    fn follow_other(&mut self, place: usize, frame: &LoggedFrame) {
        self.add_other(place, frame);
        if let Some(health) = self.health.decode(frame) {
            self.show(place, frame, || words::health(&health));
            return self.follow_health(&health);
        }
        self.show(place, frame, || "another device".into());
        if let Some(node) = CanListener::sender_of_hello(frame.id.number, frame.data()) {
            self.whole.attendance.hear_elsewhere(node, frame.id.block(), &mut self.journal);
            self.links[place].hear_elsewhere(node, frame.id.block(), &mut self.journal);
        }
    }

    fn follow_health(&mut self, health: &Health) {
        let joins = self.links.iter().map(|link| link.joins.nodes[health.id].total).sum();
        self.settings.hear_health(health);
        self.health.hear(health, joins, &mut self.journal);
    }

    fn add_other(&mut self, place: usize, frame: &LoggedFrame) {
        self.whole.load.add_other(frame, &mut self.journal);
        self.links[place].add_other(frame, &mut self.journal);
    }

    fn look(&mut self) {
        let (whole, journal) = (&mut self.whole, &mut self.journal);
        self.next_look = journal.now + journal.timeout / LOOKS;
        whole.look(journal);
        self.links.iter_mut().for_each(|link| link.look(whole, journal));
        self.leadership.look(journal);
        whole.absences.look(&self.leadership, &self.settings, journal);
        self.settings.look(&whole.attendance, &self.leadership, journal);
        journal.announce();
    }

    /// Adds a line for a frame, if the user wants those.
    fn show(&mut self, place: usize, frame: &LoggedFrame, meaning: impl FnOnce() -> String) {
        if self.options.shows_frames {
            let data = String::from_iter(frame.data().iter().map(|byte| format!("{byte:02X}")));
            self.journal.tell_on(self.links[place].label(), format!("{} {data:16}  {}", frame.id, meaning()));
        }
    }
}
