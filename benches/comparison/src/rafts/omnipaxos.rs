//! `omnipaxos`, an implementation of Sequence Paxos, which does about the same work as Raft here.
//! It merges appends until they are sent.

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::messages::Message;
use omnipaxos::storage::{Entry, NoSnapshot, StopSign, Storage, StorageOp, StorageResult};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use serde::{Deserialize, Serialize};

use crate::cluster::{Applied, Cluster, Command, NODES};
use crate::codec::pass;
use crate::log::Log;

/// The initial capacity of the message buffers.
const MESSAGES: usize = 64;

/// The number of entries after which the leader trims the log.
const TRIM: u64 = 512;
/// The number of applied entries that are kept then.
const KEEP: usize = 256;

/// Three nodes and the messages in flight between them.
pub(crate) struct OmniPaxosCluster<const BYTES: usize> {
    nodes: [PaxosNode<BYTES>; NODES],
    link: Vec<Message<PaxosEntry<BYTES>>>,
    proposed: u64,
}

struct PaxosNode<const BYTES: usize> {
    paxos: OmniPaxos<PaxosEntry<BYTES>, PaxosStore<BYTES>>,
    next: usize,
    applied: Applied,
}

/// A command as a log entry.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct PaxosEntry<const BYTES: usize>(Command<BYTES>);

impl<const BYTES: usize> Entry for PaxosEntry<BYTES> {
    type Snapshot = NoSnapshot;
}

/// The log store.
#[derive(Default)]
struct PaxosStore<const BYTES: usize> {
    log: Log<PaxosEntry<BYTES>>,
    promise: Option<Ballot>,
    accepted: Option<Ballot>,
    decided: usize,
    compacted: usize,
    stop: Option<StopSign>,
}

impl<const BYTES: usize> OmniPaxosCluster<BYTES> {
    /// Returns a cluster whose first node is the leader. It collects `batch` commands for each
    /// append.
    pub(crate) fn new(batch: usize) -> Self {
        let node = |pid| PaxosNode::new(pid, batch);
        let mut cluster = Self { nodes: [1, 2, 3].map(node), link: Vec::with_capacity(MESSAGES), proposed: 0 };
        cluster.nodes[0].paxos.try_become_leader();
        while cluster.nodes.iter().any(|node| node.paxos.get_current_leader() != Some((1, true))) {
            cluster.round();
        }
        cluster
    }
}

impl<const BYTES: usize> PaxosNode<BYTES> {
    fn new(pid: u64, batch_size: usize) -> Self {
        let cluster = ClusterConfig { configuration_id: 1, nodes: vec![1, 2, 3], flexible_quorum: None };
        let server = ServerConfig { pid, batch_size, buffer_size: MESSAGES, ..ServerConfig::default() };
        let paxos = cluster.build_for_server(server, PaxosStore::default()).expect("configuration");
        Self { paxos, next: 0, applied: Applied::default() }
    }

    fn apply(&mut self) {
        if self.paxos.get_decided_idx() == self.next {
            return;
        }
        let decided = self.paxos.read_decided_suffix(self.next).unwrap_or_default();
        self.next += decided.len();
        for entry in decided {
            let LogEntry::Decided(PaxosEntry(command)) = entry else {
                unreachable!("commands alone, and none trimmed unread")
            };
            self.applied.apply(&*command);
        }
    }
}

impl<const BYTES: usize> Storage<PaxosEntry<BYTES>> for PaxosStore<BYTES> {
    fn write_atomically(&mut self, operations: Vec<StorageOp<PaxosEntry<BYTES>>>) -> StorageResult<()> {
        operations.into_iter().try_for_each(|operation| match operation {
            StorageOp::AppendEntry(entry) => self.append_entry(entry),
            StorageOp::AppendEntries(entries) => self.append_entries(entries),
            StorageOp::AppendOnPrefix(from, entries) => self.append_on_prefix(from, entries),
            StorageOp::SetPromise(ballot) => self.set_promise(ballot),
            StorageOp::SetDecidedIndex(index) => self.set_decided_idx(index),
            StorageOp::SetAcceptedRound(ballot) => self.set_accepted_round(ballot),
            StorageOp::SetCompactedIdx(index) => self.set_compacted_idx(index),
            StorageOp::Trim(index) => self.trim(index),
            StorageOp::SetStopsign(stop) => self.set_stopsign(stop),
            StorageOp::SetSnapshot(snapshot) => self.set_snapshot(snapshot),
        })
    }

    fn append_entry(&mut self, entry: PaxosEntry<BYTES>) -> StorageResult<()> {
        self.log.push(entry);
        Ok(())
    }

    fn append_entries(&mut self, entries: Vec<PaxosEntry<BYTES>>) -> StorageResult<()> {
        entries.into_iter().for_each(|entry| self.log.push(entry));
        Ok(())
    }

    fn append_on_prefix(&mut self, from: usize, entries: Vec<PaxosEntry<BYTES>>) -> StorageResult<()> {
        self.log.truncate(from as u64);
        self.append_entries(entries)
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.promise = Some(ballot);
        Ok(())
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        self.decided = index;
        Ok(())
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        Ok(self.decided)
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.accepted = Some(ballot);
        Ok(())
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.accepted)
    }

    fn get_entries(&self, from: usize, to: usize) -> StorageResult<Vec<PaxosEntry<BYTES>>> {
        Ok(self.log.range(from as u64, to as u64).cloned().collect())
    }

    fn get_log_len(&self) -> StorageResult<usize> {
        Ok((self.log.end() - self.log.first) as usize)
    }

    fn get_suffix(&self, from: usize) -> StorageResult<Vec<PaxosEntry<BYTES>>> {
        self.get_entries(from, self.log.end() as usize)
    }

    fn get_promise(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.promise)
    }

    fn set_stopsign(&mut self, stop: Option<StopSign>) -> StorageResult<()> {
        self.stop = stop;
        Ok(())
    }

    fn get_stopsign(&self) -> StorageResult<Option<StopSign>> {
        Ok(self.stop.clone())
    }

    fn trim(&mut self, index: usize) -> StorageResult<()> {
        self.log.purge(index as u64);
        Ok(())
    }

    fn set_compacted_idx(&mut self, index: usize) -> StorageResult<()> {
        self.compacted = index;
        Ok(())
    }

    fn get_compacted_idx(&self) -> StorageResult<usize> {
        Ok(self.compacted)
    }

    fn set_snapshot(&mut self, _snapshot: Option<NoSnapshot>) -> StorageResult<()> {
        Ok(())
    }

    fn get_snapshot(&self) -> StorageResult<Option<NoSnapshot>> {
        Ok(None)
    }
}

impl<const BYTES: usize> Cluster<BYTES> for OmniPaxosCluster<BYTES> {
    fn propose(&mut self, commands: &[Command<BYTES>]) {
        let [leader, ..] = &mut self.nodes;
        for command in commands {
            leader.paxos.append(PaxosEntry(*command)).expect("no new configuration");
            self.proposed += 1;
            if self.proposed.is_multiple_of(TRIM) {
                leader.paxos.trim(Some(leader.next.saturating_sub(KEEP))).expect("all have it");
            }
        }
    }

    fn round(&mut self) {
        let [leader, followers @ ..] = &mut self.nodes;
        leader.paxos.take_outgoing_messages(&mut self.link);
        for message in self.link.drain(..) {
            followers[message.get_receiver() as usize - 2].paxos.handle_incoming(pass(&message));
        }
        for follower in followers {
            follower.paxos.take_outgoing_messages(&mut self.link);
            for message in self.link.drain(..).filter(|message| message.get_receiver() == 1) {
                leader.paxos.handle_incoming(pass(&message));
            }
            follower.apply();
        }
        leader.apply();
    }

    fn applied(&self) -> [Applied; NODES] {
        self.nodes.each_ref().map(|node| node.applied)
    }
}
