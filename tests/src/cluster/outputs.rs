//! What happens after each input to a node: its events, messages, disk writes and applied entries
//! are handled, and the oracle checks every step.

use quoring_core::wire::{Frame, Message};
use quoring_core::{Event, RingBatch, Transmit};

use crate::replicator::MessageBuilder;
use crate::{Cluster, Id, InFlight, ids, node};

impl Cluster {
    pub(super) fn process_outputs(&mut self, id: Id) {
        let now = self.clock(id);
        loop {
            self.oracle.check_node(id, &self.nodes);
            self.take_events(id);
            self.replicate(id);
            if self[id].holds_disk || self[id].flush(now, usize::MAX) == 0 {
                break;
            }
        }
        if !self[id].holds_application {
            self.apply(id);
        }
        self.oracle.check_quorum_durability(&self.nodes);
        self.check_leases();
        self.notify_clients(id);
    }

    /// Checks that no leader was elected while an earlier one still holds a lease. Does nothing if
    /// clocks drift by more than the leases allow for.
    fn check_leases(&self) {
        let bound = i64::from(self.settings.lease_drift.unwrap_or(0));
        let newest = self.oracle.leaders.keys().next_back();
        for old in self.running().filter(|node| Some(&node.raft().term()) < newest) {
            let is_over = old.raft().lease_end().is_none_or(|end| end <= old.clock(self.now));
            let exceeds_drift = self.nodes.values().any(|node| node.drift.abs() > bound);
            assert!(is_over || exceeds_drift, "node {} still holds a lease, but {newest:?} has a leader", old.id);
        }
    }

    fn take_events(&mut self, id: Id) {
        use Event::{BecameFollower, ElectionStarted, PreVoteStarted, VoteGranted};
        let Some(running) = self.nodes.get_mut(&id).and_then(|node| node.running.as_mut()) else { return };
        // Some tests use the smallest messages on purpose.
        for event in std::iter::from_fn(|| running.call(|raft| raft.poll_event()))
            .filter(|event| *event != Event::NoSpaceForSessions)
        {
            let is_minor = matches!(
                event,
                BecameFollower { .. } | PreVoteStarted { .. } | ElectionStarted { .. } | VoteGranted { .. }
            );
            self.lines.extend((self.shows_details || !is_minor).then(|| format!("{id} {event}")));
            self.events.push(event);
        }
    }

    /// Sends all messages that the core of a node has scheduled. Like the replicators of the
    /// drivers, it asks the core once for each peer that the core reports, and again only if the
    /// core reports the peer again.
    pub(super) fn replicate(&mut self, id: Id) {
        let Some(running) = &mut self[id].running else { return };
        let mut shareable = None;
        for peer in ids(std::mem::take(&mut running.pending_peers)) {
            if self.held_replicators.contains(&(id, peer)) {
                self.unpolled.insert((id, peer));
                continue;
            }
            self.unpolled.remove(&(id, peer));
            let has_ended = (0..200).any(|_| !self.send_next(id, peer, &mut shareable) || !self.has_more(id, peer));
            assert!(has_ended, "the replicator {id}>{peer} sends without end");
        }
        // The core must have nothing for a peer that it did not report. But if a snapshot has just
        // replaced entries, a peer may wait for it until the next tick.
        let (raft, reported) = (self[id].raft(), self[id].running().pending_peers);
        let is_checked = raft.snapshot().is_none();
        for peer in ids(raft.config().peers().difference(reported)).filter(|_| is_checked) {
            let is_held = self.held_replicators.contains(&(id, peer)) || self.unpolled.contains(&(id, peer));
            let plan = if is_held { None } else { self.plan(id, peer).map(|builder| builder.plan) };
            assert!(plan.is_none(), "node {id} has a message for {peer}, but did not report it: {plan:?}{self}");
        }
    }

    /// Whether the core reports that it has more for this peer.
    fn has_more(&mut self, id: Id, peer: Id) -> bool {
        let running = self[id].running.as_mut().expect("the node runs");
        let peers = running.call(|raft| raft.take_changes()).peers;
        running.pending_peers = running.pending_peers.union(peers.without(node(peer)));
        peers.contains(node(peer))
    }

    pub(crate) fn plan(&mut self, id: Id, peer: Id) -> Option<MessageBuilder> {
        let (now, size) = (self.clock(id), self.settings.message_size);
        MessageBuilder::plan(&mut self[id], now, peer, size)
    }

    /// Builds and sends the next message, or the last one with entries from the ring if the peer
    /// can share it. Returns whether the core had a plan.
    fn send_next(&mut self, id: Id, peer: Id, last: &mut Option<(RingBatch, Vec<u8>)>) -> bool {
        if let Some((batch, message)) = last.as_mut().filter(|_| self.settings.shares_appends)
            && self[id]
                .running
                .as_mut()
                .is_some_and(|running| running.call(|raft| raft.share_append(batch, node(peer), message)))
        {
            self.shared_appends += 1;
            self.send(id, peer, message.clone());
            return true;
        }
        let Some(builder) = self.plan(id, peer) else { return false };
        let (plan, now) = (builder.plan, self.clock(id));
        if let Ok(message) = builder.finish(&mut self[id], now) {
            if let Transmit::FromRing(batch) = plan {
                *last = Some((batch, message.clone()));
            }
            self.send(id, peer, message);
        }
        true
    }

    pub(crate) fn send(&mut self, from: Id, to: Id, bytes: Vec<u8>) {
        assert!(bytes.len() <= self.settings.message_size, "the message is larger than the transport allows");
        let mut sent = InFlight::new(from, to, bytes);
        let Frame { term, message, .. } = sent.decode();
        match message {
            Message::Append(append) => _ = self.pipelines.insert((from, to), (term, append.pipeline)),
            Message::InstallSnapshot(chunk) => _ = self.pipelines.insert((from, to), (term, chunk.pipeline)),
            _ => {}
        }
        self.oracle.check_message(&sent, term, &message, &self.nodes);
        if self.network.send(&mut sent) && self.shows_details {
            self.lines.push(sent.line());
        }
        self.sent.push(sent);
    }
}
