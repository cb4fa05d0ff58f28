//! `noraft`, which replicates only log positions. The application encodes its messages, sends the
//! commands along with them, and stores them.

use noraft::{Action, ClusterConfig, LogEntries, LogEntry, LogIndex, LogPosition, Message, Node as Raft, NodeId, Term};
use serde::{Deserialize, Serialize};

use crate::cluster::{Applied, Cluster, Command, NODES};
use crate::codec::pass;
use crate::log::Log;

/// Three nodes and the messages in flight between them.
pub(crate) struct Noraft<const BYTES: usize> {
    nodes: [NoraftNode<BYTES>; NODES],
    link: Vec<Envelope<BYTES>>,
}

struct NoraftNode<const BYTES: usize> {
    raft: Raft,
    peers: [NodeId; NODES - 1],
    /// The command of each index, or `None` for entries of the crate itself.
    log: Log<Option<Command<BYTES>>>,
    /// The index of the next entry to apply.
    next: u64,
    applied: Applied,
}

/// A message with its entries, and the node that it goes to.
type Envelope<const BYTES: usize> = (NodeId, Frame<BYTES>);

/// A message as it is encoded.
#[derive(Serialize, Deserialize, Debug)]
struct Frame<const BYTES: usize> {
    kind: FrameKind,
    from: u64,
    term: u64,
    /// The position before the entries, or the last one: term and index.
    position: (u64, u64),
    /// The commit index, or 1 for a vote.
    value: u64,
    entries: Vec<FrameEntry<BYTES>>,
}

#[derive(Clone, Copy, Serialize, Deserialize, Debug)]
enum FrameKind {
    VoteCall,
    VoteReply,
    AppendCall,
    AppendReply,
}

#[derive(Serialize, Deserialize, Debug)]
enum FrameEntry<const BYTES: usize> {
    Command(Command<BYTES>),
    Term(u64),
    Voters(Vec<u64>),
}

impl<const BYTES: usize> Noraft<BYTES> {
    /// Returns a cluster whose first node is the leader.
    pub(crate) fn new() -> Self {
        let ids = [0, 1, 2].map(NodeId::new);
        let [a, b, c] = ids;
        let nodes = [NoraftNode::new(a, [b, c]), NoraftNode::new(b, [a, c]), NoraftNode::new(c, [a, b])];
        let mut cluster = Self { nodes, link: Vec::new() };
        let created = cluster.nodes[0].raft.create_cluster(&ids);
        while cluster.nodes[0].raft.get_commit_status(created).is_in_progress() {
            cluster.round();
        }
        assert!(cluster.nodes[0].raft.role().is_leader());
        cluster
    }
}

impl<const BYTES: usize> NoraftNode<BYTES> {
    fn new(id: NodeId, peers: [NodeId; NODES - 1]) -> Self {
        let mut log = Log::default();
        log.first = 1;
        Self { raft: Raft::start(id), peers, log, next: 1, applied: Applied::default() }
    }

    /// Handles a message. Its entries are stored before the response is sent.
    fn take(&mut self, frame: Frame<BYTES>) {
        let (message, commands) = frame.decode();
        let sent = match &message {
            Message::AppendEntriesCall { entries, .. } => Some(bounds(entries)),
            _ => None,
        };
        self.raft.handle_message(&message).expect("a peer's message");
        let Some((first, _)) = sent else { return };
        if let Some(entries) = self.raft.actions_mut().append_log_entries.take() {
            let (from, to) = bounds(&entries);
            self.log.truncate(from);
            commands[(from - first) as usize..(to - first) as usize].iter().for_each(|command| self.log.push(*command));
        }
    }

    /// Does what the crate asks for: first stores, then sends.
    fn drive(&mut self, link: &mut Vec<Envelope<BYTES>>) {
        if let Some(entries) = self.raft.actions_mut().append_log_entries.take() {
            // The commands were stored when they were proposed.
            (self.log.end()..bounds(&entries).1).for_each(|_| self.log.push(None));
        }
        while let Some(action) = self.raft.actions_mut().next() {
            match action {
                Action::BroadcastMessage(message) => link.extend(self.peers.map(|to| (to, self.frame(&message)))),
                Action::SendMessage(to, message) => link.push((to, self.frame(&message))),
                Action::InstallSnapshot(_) => unreachable!("no node lags behind"),
                // No timer runs, and no node restarts.
                _ => {}
            }
        }
        self.apply();
    }

    /// Returns a message with its commands.
    fn frame(&self, message: &Message) -> Frame<BYTES> {
        let (kind, position, value) = match message {
            Message::RequestVoteCall { last_position, .. } => (FrameKind::VoteCall, *last_position, 0),
            Message::RequestVoteReply { vote_granted, .. } => {
                (FrameKind::VoteReply, LogPosition::ZERO, u64::from(*vote_granted))
            }
            Message::AppendEntriesCall { commit_index, entries, .. } => {
                (FrameKind::AppendCall, entries.prev_position(), commit_index.get())
            }
            Message::AppendEntriesReply { last_position, .. } => (FrameKind::AppendReply, *last_position, 0),
        };
        let entries = match message {
            Message::AppendEntriesCall { entries, .. } => self.entries(entries),
            _ => Vec::new(),
        };
        let (from, term) = (message.from().get(), message.term().get());
        Frame { kind, from, term, position: (position.term.get(), position.index.get()), value, entries }
    }

    /// Returns entries with their commands.
    fn entries(&self, entries: &LogEntries) -> Vec<FrameEntry<BYTES>> {
        let (from, to) = bounds(entries);
        let with_command = |(command, entry): (&Option<Command<BYTES>>, LogEntry)| match (command, entry) {
            (Some(command), _) => FrameEntry::Command(*command),
            (None, LogEntry::Term(term)) => FrameEntry::Term(term.get()),
            (None, LogEntry::ClusterConfig(config)) => {
                FrameEntry::Voters(config.voters.iter().map(|id| id.get()).collect())
            }
            (None, LogEntry::Command) => unreachable!("the log has each command"),
        };
        self.log.range(from, to).zip(entries.iter()).map(with_command).collect()
    }

    fn apply(&mut self) {
        let committed = self.raft.commit_index().get() + 1;
        for command in self.log.range(self.next, committed).flatten() {
            self.applied.apply(&**command);
        }
        self.next = committed;
    }
}

impl<const BYTES: usize> Frame<BYTES> {
    /// Returns the message of the crate, and the commands of its entries.
    fn decode(self) -> (Message, Vec<Option<Command<BYTES>>>) {
        let (from, term) = (NodeId::new(self.from), Term::new(self.term));
        let position = LogPosition { term: Term::new(self.position.0), index: LogIndex::new(self.position.1) };
        let message = match self.kind {
            FrameKind::VoteCall => Message::RequestVoteCall { from, term, last_position: position },
            FrameKind::VoteReply => Message::RequestVoteReply { from, term, vote_granted: self.value == 1 },
            FrameKind::AppendCall => {
                let entries = self.entries.iter().map(|entry| match entry {
                    FrameEntry::Command(_) => LogEntry::Command,
                    FrameEntry::Term(term) => LogEntry::Term(Term::new(*term)),
                    FrameEntry::Voters(voters) => LogEntry::ClusterConfig(ClusterConfig {
                        voters: voters.iter().copied().map(NodeId::new).collect(),
                        ..ClusterConfig::new()
                    }),
                });
                let entries = LogEntries::from_iter(position, entries);
                Message::AppendEntriesCall { from, term, commit_index: LogIndex::new(self.value), entries }
            }
            FrameKind::AppendReply => Message::AppendEntriesReply { from, term, last_position: position },
        };
        let command = |entry| match entry {
            FrameEntry::Command(command) => Some(command),
            _ => None,
        };
        (message, self.entries.into_iter().map(command).collect())
    }
}

/// Returns the index of the first entry, and the index after the last one.
fn bounds(entries: &LogEntries) -> (u64, u64) {
    (entries.prev_position().index.get() + 1, entries.last_position().index.get() + 1)
}

impl<const BYTES: usize> Cluster<BYTES> for Noraft<BYTES> {
    fn propose(&mut self, commands: &[Command<BYTES>]) {
        let [leader, ..] = &mut self.nodes;
        for command in commands {
            let position = leader.raft.propose_command();
            assert_eq!(position.index.get(), leader.log.end(), "a leader");
            leader.log.push(Some(*command));
        }
    }

    fn round(&mut self) {
        let [leader, followers @ ..] = &mut self.nodes;
        leader.drive(&mut self.link);
        for (to, frame) in self.link.drain(..) {
            followers[to.get() as usize - 1].take(pass(&frame));
        }
        for follower in followers {
            follower.drive(&mut self.link);
            self.link.drain(..).for_each(|(_, frame)| leader.take(pass(&frame)));
        }
        leader.apply();
    }

    fn applied(&self) -> [Applied; NODES] {
        self.nodes.each_ref().map(|node| node.applied)
    }

    fn heartbeat(&mut self) {
        self.nodes[0].raft.heartbeat();
    }
}
