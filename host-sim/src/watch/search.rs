//! Finds the identifiers of a cluster by the pattern of its frames. One frame proves nothing: any
//! device may send one that looks like a leader's.

use std::collections::{BTreeMap, VecDeque};

use anyhow::{Result, bail};
use quoring::NodeSet;
use quoring::transport::can::{CanListener, Gist, Heard};

use super::log::{Identifier, InterfaceName, LoggedFrame, Payload};
use super::pairing::Fingerprint;
use super::rules::Stretch;
use super::words::listed;
use crate::sim::Micros;

/// The most frames that are kept for the story. A full bus of 1 Mbit/s has them in eight seconds.
const KEPT_FRAMES: usize = 1 << 16;

/// The most blocks that are followed at once. Identifiers of 11 bits have 64.
const CANDIDATES: usize = 256;

/// The exchanges and whole messages that prove a cluster, and the hellos that prove a lone node.
const PROOF: u32 = 8;

/// For how long a second cluster may show itself, after the first sign of one.
const PATIENCE: Micros = 1_000_000;

/// The bits of an index that both a call and its answer have.
const INDEX_MASK: u8 = 0x3F;

pub(super) struct BlockSearch {
    pub(super) name: InterfaceName,
    /// The first identifier, if the user has named it.
    wanted: Option<u32>,
    frames: VecDeque<LoggedFrame>,
    all: Stretch,
    candidates: BTreeMap<Identifier, Candidate>,
    weeded_at: Micros,
    has_heard_enough: bool,
}

/// The result of a search.
pub(super) struct FoundCluster {
    pub(super) block: Identifier,
    /// The usual time between two calls of its leader; 0 if there were none.
    pub(super) beat: Micros,
    pub(super) fingerprint: Fingerprint,
}

struct Candidate {
    listener: Box<CanListener>,
    fingerprint: Fingerprint,
    last_call: Option<(Micros, Heard)>,
    /// An answer without a call so far. The call may have reached the node on a faster link.
    early_answer: Option<Heard>,
    /// The times from a call to the next one, for the first answers.
    beats: Vec<Micros>,
    beat: Option<Micros>,
    /// Exchanges and whole messages, less the frames that no node sends.
    evidence: u32,
    has_message: bool,
    hellos: u32,
    greeters: NodeSet,
    first_sign: Option<Micros>,
}

impl BlockSearch {
    pub(super) fn new(name: InterfaceName, wanted: Option<u32>) -> Self {
        Self {
            name,
            wanted,
            frames: VecDeque::new(),
            all: Stretch::default(),
            candidates: BTreeMap::new(),
            weeded_at: 0,
            has_heard_enough: false,
        }
    }

    pub(super) fn add(&mut self, frame: &LoggedFrame) {
        if self.frames.len() == KEPT_FRAMES {
            self.frames.pop_front();
        }
        self.frames.push_back(*frame);
        self.all.add(frame);
        if let Some(candidate) = self.candidate_for(frame) {
            candidate.hear(frame);
            self.has_heard_enough = candidate.is_settled(frame.time);
        }
    }

    pub(super) const fn has_heard_enough(&self) -> bool {
        self.has_heard_enough
    }

    pub(super) fn frames(&self) -> impl Iterator<Item = &LoggedFrame> {
        self.frames.iter()
    }

    /// Returns the cluster, if there is one. Fails if there are several.
    pub(super) fn result(&self) -> Result<Option<FoundCluster>> {
        let clusters = Vec::from_iter(self.candidates.iter().filter(|(_, candidate)| candidate.is_cluster()));
        if clusters.len() > 1 && self.wanted.is_none() {
            let blocks = listed(clusters.iter().map(|(block, _)| block));
            bail!("clusters send from {blocks} on: choose one with --first-id");
        }
        let has_sign = |(_, candidate): &(_, &Candidate)| candidate.hellos > 0 || self.is_wanted(candidate);
        let weight = |(_, candidate): &(_, &Candidate)| (candidate.greeters.len(), candidate.hellos);
        let lone = || self.candidates.iter().filter(has_sign).max_by_key(weight);
        let found = clusters.first().copied().or_else(lone);
        Ok(found.map(|(&block, candidate)| FoundCluster {
            block,
            beat: candidate.usual_beat(),
            fingerprint: candidate.fingerprint.clone(),
        }))
    }

    /// Says that there is no cluster, and what is there instead.
    pub(super) fn failure(&self) -> String {
        let Stretch { frames, errors, .. } = self.all;
        let place = self.wanted.map(|first| format!(" from {first:#X} on")).unwrap_or_default();
        let advice = match self.all.dominant() {
            _ if errors > frames => {
                "Most are error frames: check the bit rate of the adapter, and the termination.".into()
            }
            Some(id) if frames > 1 => {
                format!(
                    "Most have the identifier {id}: check that this device leaves time for others, and that the nodes have power."
                )
            }
            _ if self.wanted.is_some() => "Without --first-id, all identifiers are searched.".into(),
            _ => {
                "Check the power of the nodes and the filters of candump. If the log is short, give --first-id.".into()
            }
        };
        format!("no cluster sends on {}{place}, in {} frames. {advice}", self.name, frames + errors)
    }

    /// Returns whether a block needs no proof, because the user has named it.
    const fn is_wanted(&self, candidate: &Candidate) -> bool {
        self.wanted.is_some() && candidate.first_sign.is_some()
    }

    fn candidate_for(&mut self, frame: &LoggedFrame) -> Option<&mut Candidate> {
        let block = frame.id.block();
        if frame.payload == Payload::Error || self.wanted.is_some_and(|first| first != block.number) {
            return None;
        }
        if self.candidates.len() == CANDIDATES && frame.time > self.weeded_at + PATIENCE {
            self.weeded_at = frame.time;
            self.candidates.retain(|_, candidate| candidate.evidence + candidate.hellos > 0);
        }
        if self.candidates.len() == CANDIDATES {
            return self.candidates.get_mut(&block);
        }
        Some(self.candidates.entry(block).or_insert_with(Candidate::new))
    }
}

impl Candidate {
    fn new() -> Self {
        Self {
            listener: Box::new(CanListener::new()),
            fingerprint: Fingerprint::default(),
            last_call: None,
            early_answer: None,
            beats: Vec::new(),
            beat: None,
            evidence: 0,
            has_message: false,
            hellos: 0,
            greeters: NodeSet::EMPTY,
            first_sign: None,
        }
    }

    fn hear(&mut self, frame: &LoggedFrame) {
        let heard = self.listener.hear(frame.id.number, frame.data());
        self.fingerprint.hear(&heard);
        let is_whole = heard.details.is_some() || matches!(heard.gist, Gist::Handshake { .. });
        let is_exchange = self.completes_exchange(&heard);
        self.has_message |= is_whole;
        self.evidence = self.evidence.saturating_add((is_whole || is_exchange).into());
        match heard.gist {
            Gist::Foreign => self.evidence = self.evidence.saturating_sub(1),
            Gist::Join { .. } | Gist::Hello { .. } => {
                self.hellos = self.hellos.saturating_add(1);
                self.greeters.insert(heard.sender);
            }
            Gist::Request { .. } => self.hear_call(frame.time, heard),
            _ if is_exchange && self.beats.len() < PROOF as usize => self.beats.extend(self.beat.take()),
            _ => {}
        }
        if self.evidence + self.hellos > 0 {
            self.first_sign.get_or_insert(frame.time);
        }
    }

    fn completes_exchange(&mut self, heard: &Heard) -> bool {
        if !matches!(heard.gist, Gist::Response { .. }) {
            return self.early_answer.take_if(|answer| answers(answer, heard)).is_some();
        }
        let has_call = self.last_call.is_some_and(|(_, call)| answers(heard, &call));
        if !has_call {
            self.early_answer = Some(*heard);
        }
        has_call
    }

    fn hear_call(&mut self, now: Micros, call: Heard) {
        // With tags, each follower gets a call of its own.
        let is_next = |(_, last): &(Micros, Heard)| !last.receivers.intersection(call.receivers).is_empty();
        if self.last_call.as_ref().is_none_or(is_next) || self.beat.is_some() {
            self.beat = self.last_call.replace((now, call)).map(|(time, _)| now - time);
        }
    }

    const fn is_cluster(&self) -> bool {
        self.has_message || self.evidence >= PROOF / 2
    }

    fn is_settled(&self, now: Micros) -> bool {
        let has_waited = |times| self.first_sign.is_some_and(|first| now >= first + times * PATIENCE);
        self.evidence >= PROOF && has_waited(1) || self.hellos >= PROOF && has_waited(3)
    }

    fn usual_beat(&self) -> Micros {
        let mut beats = self.beats.clone();
        beats.sort_unstable();
        beats.get(beats.len() / 2).copied().unwrap_or(0)
    }
}

/// Returns whether a frame answers this call, with the same round or index.
fn answers(heard: &Heard, call: &Heard) -> bool {
    let has_same_number = match (call.gist, heard.gist) {
        (Gist::Request { round: Some(asked), .. }, Gist::Response { round: Some(round), .. }) => asked == round,
        (Gist::Request { commit: Some(commit), .. }, Gist::Response { matched: Some(matched), .. }) => {
            matched.wrapping_sub(commit) & INDEX_MASK < PROOF as u8
        }
        _ => false,
    };
    has_same_number && call.receivers.contains(heard.sender) && heard.receivers.contains(call.sender)
}
