//! Finds the identifiers of a cluster. Any device may send a frame that looks like a node's, so the
//! search continues until two nodes have exchanged messages.

mod candidate;

use std::collections::{BTreeMap, VecDeque};

use anyhow::{Result, bail};
use quoring::NodeSet;

pub(super) use self::candidate::Candidate;
use super::WatchOptions;
use super::log::{Identifier, InterfaceName, LoggedFrame};
use super::rules::Stretch;
use super::service::{MaintenanceFrame, decode_service_frame, lacks_node};
use super::words::{listed, nodes};
use crate::sim::Micros;

/// The most frames kept for the narrative: eight seconds of a full 1 Mbit/s bus.
const KEPT_FRAMES: usize = 1 << 16;

/// The most blocks that are followed at once. Identifiers of 11 bits have 64.
const CANDIDATES: usize = 256;

/// How often the blocks without any sign of a node are evicted.
const EVICTION_INTERVAL: Micros = 1_000_000;

pub(super) struct BlockSearch {
    pub(super) name: InterfaceName,
    /// The first identifier, if the user has named it.
    wanted: Option<u32>,
    health_id: Option<u32>,
    pub(super) frames: VecDeque<LoggedFrame>,
    all: Stretch,
    candidates: BTreeMap<Identifier, Candidate>,
    evicted_at: Micros,
    /// The nodes that have sent health frames.
    reporters: NodeSet,
    /// Whether a board has said why it runs no node.
    pub(super) has_idle_board: bool,
}

impl BlockSearch {
    pub(super) fn new(name: InterfaceName, options: &WatchOptions) -> Self {
        Self {
            name,
            wanted: options.bus(name).first_id,
            health_id: options.health_id,
            frames: VecDeque::new(),
            all: Stretch::default(),
            candidates: BTreeMap::new(),
            evicted_at: 0,
            reporters: NodeSet::EMPTY,
            has_idle_board: false,
        }
    }

    /// Returns whether the search can end.
    pub(super) fn add(&mut self, frame: &LoggedFrame) -> bool {
        if self.frames.len() == KEPT_FRAMES {
            self.frames.pop_front();
        }
        self.frames.push_back(*frame);
        self.all.add(frame);
        match decode_service_frame(frame, self.health_id) {
            Some(MaintenanceFrame::Health(health)) => self.reporters.insert(health.id),
            Some(MaintenanceFrame::Reason(_, reason)) => self.has_idle_board |= lacks_node(reason),
            _ => {}
        }
        self.candidate_for(frame).is_some_and(|candidate| candidate.hear(frame))
    }

    /// Returns the block that is most like a cluster, even without a proof. Fails if several have
    /// one.
    pub(super) fn best(&self) -> Result<Option<&Candidate>> {
        let clusters = Vec::from_iter(self.candidates.values().filter(|candidate| candidate.is_cluster()));
        if clusters.len() > 1 && self.wanted.is_none() {
            let blocks = listed(clusters.iter().map(|candidate| candidate.block));
            bail!("clusters send from {blocks} on: choose one with --first-id");
        }
        let lone = || self.candidates.values().filter(|it| !it.speakers().is_empty()).max_by_key(|it| it.signs);
        Ok(clusters.first().copied().or_else(lone))
    }

    /// Returns the cluster. Weak evidence is enough if the user or a health frame confirms it.
    pub(super) fn result(&self) -> Result<Option<&Candidate>> {
        let is_confirmed =
            |it: &Candidate| self.wanted.is_some() || !it.speakers().intersection(self.reporters).is_empty();
        Ok(self.best()?.filter(|candidate| candidate.is_cluster() || is_confirmed(candidate)))
    }

    /// Reports that there is no cluster, and what is there instead.
    pub(super) fn failure(&self) -> String {
        let Stretch { frames, errors, .. } = self.all;
        let place = self.wanted.map(|first| format!(" from {first:#X} on")).unwrap_or_default();
        let advice = match self.best().ok().flatten() {
            _ if errors > frames => {
                "Most are error frames: check the bit rate of the adapter, and the termination.".into()
            }
            Some(lone) => format!(
                "Some frames may be those of {}, but other nodes are missing: check their power and the filters of \
                 the log, and give --first-id {} if that is yours.",
                nodes(lone.speakers()),
                lone.block
            ),
            None => "Give the right --health-id, because boards that wait for BEGIN send only service frames. Then \
                     check their power, any --first-id, the adapter's filters, and that no device fills the bus."
                .into(),
        };
        format!("no cluster sends on {}{place}, in {} frames. {advice}", self.name, frames + errors)
    }

    fn candidate_for(&mut self, frame: &LoggedFrame) -> Option<&mut Candidate> {
        let block = frame.id.block();
        if !frame.is_from_bus() || self.wanted.is_some_and(|first| first != block.number) {
            return None;
        }
        if self.candidates.len() == CANDIDATES && frame.time > self.evicted_at + EVICTION_INTERVAL {
            self.evicted_at = frame.time;
            self.candidates.retain(|_, candidate| candidate.has_sign());
        }
        if self.candidates.len() == CANDIDATES {
            return self.candidates.get_mut(&block);
        }
        Some(self.candidates.entry(block).or_insert_with(|| Candidate::new(block)))
    }
}
