//! Follows one cluster on its links, and passes each frame to the relevant rules.
//!
//! The rules for the whole cluster hear the frames of both links, as its nodes do.

use anyhow::Result;
use quoring::transport::can::{CanListener, Heard};

use super::journal::{Heartbeat, Journal};
use super::link::{Activity, LinkObserver};
use super::log::{Identifier, InterfaceName, LoggedFrame, Payload};
use super::rules::{BusLoad, Commands, HealthReports, Leadership, NodeSettings, Output, Recording, Returns};
use super::service::{MaintenanceFrame, Reason, decode_service_frame};
use super::{BusOptions, WatchOptions, machine, words};
use crate::sim::Micros;

/// How often in an election timeout the rules check what has not happened.
const CHECKS: u64 = 4;

const HELLO_BYTES: usize = 4;

pub(super) struct Observer {
    pub(super) options: WatchOptions,
    /// Its only link, or the first and the second one.
    pub(super) links: Vec<LinkObserver>,
    next_check: Micros,
    pub(super) journal: Journal,
    /// Whether a board has announced itself, so that the reason identifiers are the cluster's.
    has_service: bool,

    pub(super) recording: Recording,
    pub(super) whole: Activity,
    pub(super) leadership: Leadership,
    pub(super) output: Output,
    pub(super) returns: Returns,
    pub(super) commands: Commands,
    settings: NodeSettings,
    pub(super) health: HealthReports,
}

impl Observer {
    pub(super) fn new(name: InterfaceName, start: Micros, heartbeat: Heartbeat, options: WatchOptions) -> Self {
        Self {
            options,
            links: vec![LinkObserver::new(name)],
            next_check: 0,
            journal: Journal::new(start, heartbeat, &options),
            has_service: false,
            recording: Recording::default(),
            whole: Activity::new(BusLoad::new(options.bus(name), start)),
            leadership: Leadership::default(),
            output: Output::default(),
            returns: Returns::default(),
            commands: Commands::default(),
            settings: NodeSettings::default(),
            health: HealthReports::default(),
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
        self.journal.two_links = Some([first, second]);
        self.journal.event(format!("The cluster has two links, {first} and {second}."));
    }

    pub(super) fn link(&self, name: InterfaceName) -> Option<&LinkObserver> {
        self.links.iter().find(|link| link.name == name)
    }

    /// Records the identifiers that the cluster has on one of its links.
    pub(super) fn begin(&mut self, name: InterfaceName, block: Identifier) {
        if self.link(name).is_none() {
            self.add_link(name);
        }
        let place = self.place_of(name);
        let last = block.plus(CanListener::IDENTIFIERS - 1);
        self.links[place].block = Some(block);
        self.journal.event_on(self.links[place].label(), format!("The cluster has the identifiers {block} to {last}."));
    }

    /// Fails if the log cannot be analyzed.
    pub(super) fn follow(&mut self, frame: &LoggedFrame) -> Result<()> {
        let place = self.place_of(frame.interface);
        self.journal.now = frame.time;
        self.recording.hear(frame, &mut self.journal);
        if frame.is_from_bus() && Some(frame.id.block()) == self.links[place].block {
            self.follow_cluster(place, frame)?;
        } else {
            self.follow_other(place, frame);
        }
        if frame.time >= self.next_check {
            self.check_timeouts();
        }
        Ok(())
    }

    pub(super) fn finish(&mut self) {
        self.check_timeouts();
        self.returns.finish(&mut self.journal);
        self.whole.attendance.finish(self.leadership.leader, &mut self.journal);
        self.output.finish(&self.whole.attendance, &mut self.journal);
        self.journal.findings.finish(self.journal.timeout);
        self.health.fitness.finish(self.whole.attendance.known, &mut self.journal);
    }

    fn place_of(&self, name: InterfaceName) -> usize {
        self.links.iter().position(|link| link.name == name).expect("a link of this cluster")
    }

    fn follow_cluster(&mut self, place: usize, frame: &LoggedFrame) -> Result<()> {
        let heard = self.links[place].listener.hear(frame.id.number, frame.data());
        self.show(place, frame, || words::frame(&heard));
        let link = &mut self.links[place];
        let known = self.whole.attendance.known;
        let leader = self.leadership.leader();
        if !self.journal.on(link.label(), |journal| link.strangers.admits(frame, &heard, known, leader, journal)) {
            self.add_other(place, frame);
            return Ok(());
        }
        link.copies.hear(&heard, frame)?;
        self.whole.add_own(frame, &mut self.journal);
        let heard = self.leadership.resolve(heard, &self.journal);
        link.hear(frame, &heard, leader, &self.whole, &mut self.journal);
        self.follow_node(&heard);
        Ok(())
    }

    fn follow_node(&mut self, heard: &Heard) {
        let Activity { attendance, absences, .. } = &mut self.whole;
        let journal = &mut self.journal;
        let pause = attendance.hear(heard, self.leadership.leader, journal);
        self.returns.hear(heard, pause, journal);
        self.settings.hear(heard);
        absences.hear(heard, journal);
        // A node of another cluster may send requests, too.
        if self.leadership.leader().is_none_or(|id| id == heard.sender) {
            self.output.hear_leader(heard, self.commands.hear(heard), &self.health.fitness, journal);
        }
        if let Some(leader) = self.leadership.hear(heard, attendance, journal) {
            absences.end(heard);
            self.output.hear_response(heard, leader, &mut self.health.fitness, journal);
        }
        journal.sketch.iter_mut().for_each(|sketch| sketch.hear(heard, journal.now));
    }

    fn follow_other(&mut self, place: usize, frame: &LoggedFrame) {
        self.add_other(place, frame);
        let service = decode_service_frame(frame, self.options.health_id);
        self.show(place, frame, || words::other_frame(frame, service));
        let link = &mut self.links[place];
        let journal = &mut self.journal;
        match service {
            Some(MaintenanceFrame::Announcement(..)) => self.has_service = true,
            Some(MaintenanceFrame::Health(health)) => {
                journal.heartbeat.has_rounds |= health.uses_lease;
                self.settings.hear_health(&health);
                self.health.hear(&health, self.returns.nodes[health.id].joins, journal);
                self.output.update(&self.health.fitness, journal);
            }
            // A board with an error announces nothing.
            Some(MaintenanceFrame::Reason(node, reason))
                if self.has_service || matches!(reason, Reason::Error(1..)) =>
            {
                self.health.fitness.hear_reason(node, reason, journal);
                self.output.update(&self.health.fitness, journal);
            }
            _ if frame.payload == Payload::BusError => link.errors.add(journal),
            _ => {}
        }
        // Longer frames of other devices often begin like a hello.
        if let Some(node) = CanListener::sender_of_hello(frame.id.number, frame.data())
            .filter(|_| frame.data().len() == HELLO_BYTES && service.is_none())
        {
            self.whole.attendance.hear_elsewhere(node, frame.id.block(), journal);
            let Some(own) = &mut link.own else { return };
            journal.on(Some(link.name), |journal| own.attendance.hear_elsewhere(node, frame.id.block(), journal));
        }
    }

    /// Counts an error frame, or a frame that no node has sent to another one.
    fn add_other(&mut self, place: usize, frame: &LoggedFrame) {
        let link = &mut self.links[place];
        self.whole.load.add_other(frame, &mut self.journal);
        if frame.is_from_bus() {
            link.errors.hear(None, &self.journal);
        }
        if let Some(own) = &mut link.own {
            self.journal.on(Some(link.name), |journal| own.load.add_other(frame, journal));
        }
    }

    fn check_timeouts(&mut self) {
        let whole = &mut self.whole;
        let journal = &mut self.journal;
        self.next_check = journal.now + journal.timeout / CHECKS;
        whole.check_timeouts(journal);
        self.links.iter_mut().for_each(|link| link.check_timeouts(whole, journal));
        self.returns.check_timeouts(&whole.attendance, journal);
        self.health.fitness.check_timeouts(whole.attendance.known, &self.returns, journal);
        self.output.update(&self.health.fitness, journal);
        whole.absences.check_timeouts(&self.leadership, &self.settings, journal);
        self.settings.check_timeouts(&whole.attendance, &self.leadership, journal);
        journal.announce();
        if let Some(mut sketch) = self.journal.sketch.take() {
            machine::boards(self).for_each(|board| sketch.update(&board, self));
            self.journal.sketch = Some(sketch);
        }
    }

    /// Adds a line for a frame, if the user wants those.
    fn show(&mut self, place: usize, frame: &LoggedFrame, meaning: impl FnOnce() -> String) {
        if self.options.shows_frames {
            let data = String::from_iter(frame.data().iter().map(|byte| format!("{byte:02X}")));
            self.journal.event_on(self.links[place].label(), format!("{} {data:16}  {}", frame.id, meaning()));
        }
    }
}
