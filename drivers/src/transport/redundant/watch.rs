//! Link monitoring. The cluster masks the first link fault, which would otherwise stay latent until
//! the second one.

use quoring_core::wire::{is_replication, sender_to};
use quoring_core::{Cause, Config, Instant, NodeId, NodeSet, Trouble};
use quoring_ports::LinkReport;
use quoring_ring::Crc32c;

use super::Side;
use super::hearing::{Hearing, Times};
use super::lag::Lag;
use super::position::{Position, Scale};

/// The status of one of the two links. `fault` clears within two heartbeat intervals, and the other
/// fields within two election timeouts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
#[repr(C)] // It is `quoring_link_status_t`.
pub struct LinkStatus {
    /// The peers of which it has delivered nothing for an election timeout, or much less or much
    /// later than the other link. A peer that is silent on both links is not among them.
    pub missing: NodeSet,
    /// What keeps this node from sending on the link, such as [`Cause::BUS_OFF`].
    pub fault: Cause,
    /// Whether it has counted bus errors, a damaged message, or a foreign frame.
    pub has_errors: bool,
}

/// The state of both links.
pub(super) struct Watch<const PEERS: usize> {
    own: NodeId,
    peers: NodeSet,
    times: Times,
    scale: Scale,
    crc: Crc32c,
    /// When the links are asked for their reports next.
    next_reports: Instant,
    /// The report of both together.
    report: LinkReport,
    links: [Findings; 2],
    hearings: [Hearing; PEERS],
    lags: [Lag; PEERS],
}

/// What is known about one link.
#[derive(Clone, Copy, Default)]
struct Findings {
    /// Whether it is silent, because it hears this node's identifiers.
    hears_own_id: bool,
    fault: Cause,
    /// The sum of its counts of errors.
    errors: u32,
    faulty_until: Instant,
    has_errors_until: Instant,
    /// Until when this node counts as a leader or a follower through this link.
    replicates_until: Instant,
}

impl LinkStatus {
    /// Returns whether the link could carry the cluster alone, as far as this node knows.
    pub fn works(&self) -> bool {
        self.missing.is_empty() && self.fault == Cause::NONE
    }
}

impl<const PEERS: usize> Watch<PEERS> {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            own: config.id,
            peers: config.peers(),
            times: Times { heartbeat: config.heartbeat_interval, timeout: config.election_timeout },
            scale: if config.lease_drift.is_some() { Scale::Rounds } else { Scale::Indexes },
            crc: config.crc,
            next_reports: Instant(0),
            report: LinkReport::NONE,
            links: [Findings::default(); 2],
            hearings: [Hearing::SILENCE; PEERS],
            lags: [Lag::NONE; PEERS],
        }
    }

    /// Returns the place of a node among the peers.
    pub(super) fn place(&self, peer: NodeId) -> Option<usize> {
        self.peers.contains(peer).then(|| self.peers.rank(peer))
    }

    /// Notes a message that has arrived, and returns whether the node gets it.
    pub(super) fn admit(&mut self, now: Instant, side: Side, message: &[u8]) -> bool {
        if self.is_ignored(side, now) {
            return false;
        }
        let Some(place) = sender_to(message, self.own).and_then(|peer| self.place(peer)) else { return true };
        let (Some(hearing), Some(lag)) = (self.hearings.get_mut(place), self.lags.get_mut(place)) else { return true };
        if let Some(position) = Position::of(message, self.scale, self.crc) {
            lag.add(now, side, position, self.scale, self.times.timeout);
        }
        // A seal drops late copies itself. Below it, a forged mark must not mute a good link.
        if lag.is_late(side, now) && !lag.is_sealed {
            return false;
        }
        hearing.add(now, side, self.times);
        if is_replication(message) {
            self.links[side as usize].replicates_until = now + self.times.timeout;
        }
        true
    }

    /// See [`Hearing::quiet_link`].
    pub(super) fn quiet_link(&self, peer: NodeId, now: Instant) -> Option<Side> {
        self.hearing(peer, now)?.quiet_link(self.times)
    }

    /// Returns the latest messages of a peer, unless it is silent.
    #[inline(never)]
    fn hearing(&self, peer: NodeId, now: Instant) -> Option<&Hearing> {
        self.hearings.get(self.place(peer)?).filter(|hearing| !hearing.is_silent(now))
    }

    /// Returns whether the messages of a link are dropped.
    ///
    /// A CAN link that hears this node's identifiers falls silent, and later tells the node to
    /// halt. But it may hear the node's other controller, on the same bus. The node need not halt
    /// while it leads or follows through the other link: if there is a duplicate node, the peers
    /// hear both, and stop one.
    fn is_ignored(&self, side: Side, now: Instant) -> bool {
        self.links[side as usize].hears_own_id && now < self.links[side.other() as usize].replicates_until
    }

    /// Returns whether the reports are due: once per heartbeat interval.
    pub(super) fn is_due(&self, now: Instant) -> bool {
        now >= self.next_reports
    }

    /// Handles the report of each link.
    pub(super) fn handle_reports(&mut self, now: Instant, reports: [LinkReport; 2]) {
        self.next_reports = now + self.times.heartbeat;
        let mut sum = LinkReport::NONE;
        for (link, report) in self.links.iter_mut().zip(&reports) {
            link.handle_report(report, now, self.times);
            sum.foreign_frames = sum.foreign_frames.wrapping_add(report.foreign_frames);
            sum.bus_offs = sum.bus_offs.wrapping_add(report.bus_offs);
            sum.bus_errors = sum.bus_errors.wrapping_add(report.bus_errors);
            sum.lost_messages = sum.lost_messages.wrapping_add(report.lost_messages);
        }
        sum.fault = self.trouble(now, [reports[0].fault, reports[1].fault]);
        self.report = sum;
    }

    pub(super) const fn report(&self) -> LinkReport {
        self.report
    }

    #[inline(never)]
    pub(super) fn status(&self, side: Side, now: Instant) -> LinkStatus {
        let link = &self.links[side as usize];
        let is_late = |peer| self.place(peer).and_then(|it| self.lags.get(it)).is_some_and(|it| it.is_late(side, now));
        let is_missing = |peer: &NodeId| {
            self.hearing(*peer, now).is_some_and(|it| it.failed_link(self.times) == Some(side) || is_late(*peer))
        };
        LinkStatus {
            missing: self.peers.iter().filter(is_missing).collect(),
            fault: if now < link.faulty_until { link.fault } else { Cause::NONE },
            has_errors: now < link.has_errors_until,
        }
    }

    /// Returns the fault of both links together. `faults` are those that they have now.
    fn trouble(&self, now: Instant, faults: [Trouble; 2]) -> Trouble {
        let heard: NodeSet = self.peers.iter().filter(|peer| self.hearing(*peer, now).is_some()).collect();
        let [first, second] = [self.status(Side::First, now), self.status(Side::Second, now)];
        // If neither link makes up for the other one, the fault itself tells more.
        if heard.is_empty() || !faults[0].is_none() && !faults[1].is_none() {
            return if faults[0].is_none() { faults[1] } else { faults[0] };
        }
        let is_first = match (first.works(), second.works()) {
            // Errors on both links, as when an erase overflows both queues, are not those of one.
            (true, true) if first.has_errors == second.has_errors => return Trouble::NONE,
            (true, true) => first.has_errors,
            (first_works, _) => !first_works,
        };
        let (cause, status) = if is_first { (Cause::FIRST_LINK, first) } else { (Cause::SECOND_LINK, second) };
        Trouble { cause, nodes: if status.missing.is_empty() { heard } else { status.missing } }
    }
}

impl Findings {
    /// Keeps the errors of a report for an election timeout. A fault makes a controller unhealthy,
    /// so it ends with the second report that lacks it.
    fn handle_report(&mut self, report: &LinkReport, now: Instant, times: Times) {
        self.hears_own_id = report.fault.cause == Cause::OWN_IDENTIFIERS;
        if !report.fault.is_none() {
            (self.fault, self.faulty_until) = (report.fault.cause, now + times.heartbeat.times(2));
        }
        let counts = [report.foreign_frames, report.bus_offs, report.bus_errors, report.lost_messages];
        let errors = counts.into_iter().fold(0, u32::wrapping_add);
        if core::mem::replace(&mut self.errors, errors) != errors {
            self.has_errors_until = now + times.timeout;
        }
    }
}
