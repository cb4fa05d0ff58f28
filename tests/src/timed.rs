//! A test cluster in true time: messages take a while, and processors may stand still. At any
//! instant at most one node may hold the output lease.

use std::collections::{BTreeMap, BTreeSet};

use quoring_core::{Duration, Instant};

use crate::{Cluster, Id, Random, Settings, THREE};

/// The minimum election timeout of [`HASTY`] in ticks.
pub const TIMEOUT: u64 = 60;

/// An election timeout of a few ticks, so that the most unfavorable moments are frequent.
pub const HASTY: Settings =
    Settings { election_timeout: Duration(TIMEOUT), heartbeat_interval: Duration(10), lease_drift: Some(0), ..THREE };

/// A cluster whose messages and timers wait for their time.
#[derive(Default)]
pub struct TimedCluster {
    pub cluster: Cluster,
    pub random: Random,
    /// The shortest time that a message takes, which half of them do, and the longest, in ticks.
    pub delay: (u64, u64),
    /// Nodes whose processors stand still, and until when.
    pub stalled: BTreeMap<Id, Instant>,
    /// The node that holds the output lease now.
    pub holder: Option<Id>,
    /// The output gaps between two different lease holders.
    pub gaps: Vec<Duration>,
    /// The node that held the lease last, and when that lease ended or will end.
    held: Option<(Id, Instant)>,
    /// When the timer of each node switches its output off, also if it gives up the lease before.
    outputs: BTreeMap<Id, Instant>,
    /// The messages in flight, by time of arrival, and the newest of them.
    arrivals: BTreeSet<(Instant, u32, Id)>,
    newest: u32,
}

impl TimedCluster {
    pub fn new(cluster: Cluster, seed: u64, delay: (u64, u64)) -> Self {
        Self { cluster, random: Random::new(seed), delay, ..Self::default() }
    }

    pub fn run(&mut self, ticks: u64) {
        let end = self.cluster.now + Duration(ticks);
        while self.step(end) {}
    }

    /// Goes on to the next message or timer, if one is due until `end`. Returns whether it was.
    pub fn step(&mut self, end: Instant) -> bool {
        let (now, newest, (shortest, longest)) = (self.cluster.now, self.newest, self.delay);
        for message in self.cluster.network.messages.iter().filter(|message| message.number > newest) {
            let more = self.random.below(longest - shortest + 1) * self.random.below(2);
            self.arrivals.insert((now + Duration(shortest + more), message.number, message.to));
            self.newest = message.number;
        }
        let awake = |id: Id| self.stalled.get(&id).copied().unwrap_or_default().max(now);
        let timer =
            self.cluster.running().filter_map(|node| Some((node.deadline()?.max(awake(node.id)), node.id))).min();
        let arrival = self.arrivals.first().map(|&(at, number, to)| (at, number, to, awake(to)));
        let next = timer.map(|timer| timer.0).into_iter().chain(arrival.map(|arrival| arrival.0)).min();
        self.cluster.now = next.unwrap_or(end).clamp(now, end);
        self.observe_lease();
        match (arrival, timer) {
            (Some((at, number, to, awake)), _) if at <= self.cluster.now => {
                self.arrivals.pop_first();
                match awake > self.cluster.now {
                    true => _ = self.arrivals.insert((awake, number, to)),
                    false => self.cluster.deliver(number),
                }
            }
            (_, Some((at, id))) if at <= end => self.cluster.time_out(id),
            _ => return false,
        }
        self.observe_lease();
        true
    }

    fn observe_lease(&mut self) {
        let now = self.cluster.now;
        self.holder = None;
        for holder in self.cluster.running().filter(|node| node.lease_end() > now) {
            self.outputs.insert(holder.id, holder.lease_end());
            self.gaps.extend(self.held.filter(|(last, _)| *last != holder.id).map(|(_, until)| now - until));
            (self.holder, self.held) = (Some(holder.id), Some((holder.id, holder.lease_end())));
        }
        self.outputs.retain(|_, until| *until > now);
        assert!(self.outputs.len() <= 1, "at {now:?}, two nodes hold the lease: {:?}", self.outputs);
        if self.holder.is_none() {
            // A lease may be given up early.
            self.held = self.held.map(|(last, until)| (last, until.min(now)));
        }
    }
}
