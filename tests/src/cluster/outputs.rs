//! What happens after each input to a node: its events, frames, disk writes and applied entries are
//! handled, and the oracle checks every step.

use quoring_core::wire::{Frame, Message};
use quoring_core::{Event, NodeId, NodeSet, RingBatch, Transmit};

use super::{CLUSTER, Cluster, Settings, released};
use crate::network::InFlight;
use crate::replicator::{Built, FrameBuilder};

impl Cluster {
    /// Handles the outputs of a node after an input, with the checks of the oracle in between.
    pub(super) fn process_outputs(&mut self, id: NodeId) {
        self.oracle.check_node(id, &self.nodes);
        loop {
            self.take_events(id);
            self.replicate(id);
            let now = self.clock(id);
            if self.held_disks.contains(id) || self.node(id).flush(now, usize::MAX) == 0 {
                break;
            }
            self.oracle.check_node(id, &self.nodes);
        }
        if !self.held_applications.contains(id) {
            self.apply(id);
        }
        self.oracle.check_quorum_durability(&self.nodes);
        self.check_leases();
        let changes = self.clients.process_changes(id, &self.nodes[&id], &self.oracle);
        self.lines.extend(changes);
    }

    /// Checks that no leader was elected while an earlier one still holds a lease. Does nothing if
    /// clocks drift by more than the leases allow for.
    fn check_leases(&self) {
        let bound = u64::from(self.settings.lease_drift.unwrap_or(0));
        let newest = self.oracle.leaders().last();
        if self.drift.values().any(|drift| drift.unsigned_abs() > bound) {
            return;
        }
        for (&id, node) in &self.nodes {
            let Some(running) = &node.running else { continue };
            let is_over = running.raft.lease_end().is_none_or(|end| end <= self.clock(id));
            let is_newest = newest.is_none_or(|(term, _)| term <= running.raft.term());
            assert!(is_over || is_newest, "node {id} still holds a lease, but {newest:?} was elected");
        }
    }

    fn take_events(&mut self, id: NodeId) {
        let Some(running) = &mut self.node(id).running else { return };
        // Some tests use the smallest frames on purpose.
        for event in running.events().into_iter().filter(|event| *event != Event::NoSpaceForSessions) {
            let is_major = !matches!(
                event,
                Event::BecameFollower { .. }
                    | Event::PreVoteStarted { .. }
                    | Event::ElectionStarted { .. }
                    | Event::VoteGranted { .. }
            );
            if self.shows_details || is_major {
                self.lines.push(format!("{id} {event}"));
            }
            self.events.push((id, event));
        }
    }

    /// Sends all frames that the core of a node has scheduled. Like the replicators of the drivers,
    /// it asks the core once for each peer that the core reports, and again only if the core
    /// reports the peer again.
    pub(super) fn replicate(&mut self, id: NodeId) {
        let Some(running) = &mut self.node(id).running else { return };
        let pending_peers = std::mem::take(&mut running.pending_peers);
        let mut shareable = None;
        for peer in pending_peers.iter() {
            if self.held_replicators.contains(&(id, peer)) {
                self.unpolled.insert((id, peer));
                continue;
            }
            self.unpolled.remove(&(id, peer));
            // More frames than one call may yield.
            for round in 0.. {
                assert!(round < 200, "the replicator {id}>{peer} sends without end");
                match self.next_frame(id, peer, &mut shareable) {
                    None => break,
                    Some(Built::Frame(bytes)) => self.send(id, peer, bytes),
                    Some(Built::Stale | Built::LeftRing) => {}
                }
                if !self.has_more(id, peer) {
                    break;
                }
            }
        }
        self.assert_no_unreported_frame(id);
    }

    /// Whether the core reports that it has more for this peer.
    fn has_more(&mut self, id: NodeId, peer: NodeId) -> bool {
        let Some(running) = &mut self.node(id).running else { return false };
        let mut peers = running.raft.take_changes().peers;
        let has_more = peers.contains(peer);
        peers.remove(peer);
        running.pending_peers = NodeSet::from_bits(running.pending_peers.bits() | peers.bits());
        has_more
    }

    /// Checks that the core has nothing for a peer that it did not report: no replicator would ask
    /// for it.
    fn assert_no_unreported_frame(&mut self, id: NodeId) {
        // If a snapshot has just replaced entries, a peer may wait for it until the next tick.
        let Some(running) = self.node(id).running.as_ref().filter(|running| running.raft.snapshot().is_none()) else {
            return;
        };
        let unreported = running.raft.config().peers().bits() & !running.pending_peers.bits();
        for peer in NodeSet::from_bits(unreported).iter() {
            if !self.held_replicators.contains(&(id, peer)) && !self.unpolled.contains(&(id, peer)) {
                let frame = self.build_frame(id, peer);
                assert!(frame.is_none(), "node {id} has a frame for {peer}, but did not report it: {frame:?}");
            }
        }
    }

    /// Builds the next frame, or takes the last one with entries from the ring if the peer can
    /// share it.
    fn next_frame(&mut self, id: NodeId, peer: NodeId, last: &mut Option<(RingBatch, Vec<u8>)>) -> Option<Built> {
        let Settings { frame: size, shares_appends, .. } = self.settings;
        let (now, node) = (self.clock(id), self.node(id));
        let running = node.running.as_mut()?;
        if let Some((batch, frame)) = last
            && shares_appends
            && running.raft.share_append(batch, peer, frame)
        {
            let frame = Built::Frame(frame.clone());
            self.shared_appends += 1;
            return Some(frame);
        }
        let builder = FrameBuilder::plan(running, now, peer, size)?;
        let (plan, built) = (builder.plan, builder.finish(node, now));
        if let (Transmit::FromRing(batch), Built::Frame(frame)) = (plan, &built) {
            *last = Some((batch, frame.clone()));
        }
        Some(built)
    }

    fn build_frame(&mut self, id: NodeId, peer: NodeId) -> Option<Built> {
        let (now, size) = (self.clock(id), self.settings.frame);
        let node = self.node(id);
        Some(FrameBuilder::plan(node.running.as_mut()?, now, peer, size)?.finish(node, now))
    }

    pub(super) fn send(&mut self, from: NodeId, to: NodeId, bytes: Vec<u8>) {
        assert!(bytes.len() <= self.settings.frame, "the frame is larger than the transport allows");
        let number = self.network.next_number();
        let frame = InFlight { number, from, to, bytes };
        let pipeline = match frame.decode(CLUSTER) {
            Some(Frame { term, message: Message::Append(append), .. }) => Some((term, append.pipeline)),
            Some(Frame { term, message: Message::InstallSnapshot(chunk), .. }) => Some((term, chunk.pipeline)),
            _ => None,
        };
        self.pipelines.extend(pipeline.map(|pipeline| ((from, to), pipeline)));
        self.oracle.check_frame(&frame, &self.nodes);
        let frame = if self.settings.released.contains(from) || self.settings.released.contains(to) {
            let Some(bytes) = released::translate(&frame) else { return };
            InFlight { bytes, ..frame }
        } else {
            frame
        };
        if self.network.send(frame.clone()) && self.shows_details {
            self.lines.push(frame.describe(CLUSTER));
        }
        self.sent.push(frame);
    }
}
