//! The clients of the test nodes, which read, forward commands and change the members. They check
//! that what a core reports is true, and that it reports every change.

use std::collections::BTreeMap;

use quoring_core::{ForwarderState, ForwarderStatus, LogIndex, Members, MembersError, ReadRound, Refused};
use quoring_ring::Kind;

use crate::{Cluster, Id, hash, request};

#[derive(Default)]
pub struct Clients {
    /// The numbers of reads that have completed and failed.
    pub completed: u32,
    pub failed: u32,
    /// The number of forwarded commands that are in a leader's log.
    pub forwarded: u32,
    pub reads: Vec<PendingRead>,
    last_read: u32,
    /// What the clients saw last of each forwarder, and how often it had changed by then.
    forwarders: BTreeMap<Id, (ForwarderStatus, u32)>,
}

pub struct PendingRead {
    /// Its number in scripts: `r1`.
    number: u32,
    node: Id,
    round: ReadRound,
    /// The highest commit index of all nodes when the read began.
    committed: LogIndex,
    /// The value of `client_changes` at the last check. The client checks again when it changes.
    checked_at: Option<u32>,
}

impl Cluster {
    /// Starts a linearizable read at a node. Returns the number of the read.
    pub fn read(&mut self, id: Id) -> Result<u32, Refused> {
        let (now, committed, number) = (self.clock(id), self.oracle.committed(), self.clients.last_read + 1);
        let round = self[id].call(|raft| raft.begin_read(now))?;
        self.clients.reads.push(PendingRead { number, node: id, round, committed, checked_at: None });
        self.clients.last_read = number;
        self.process_outputs(id);
        Ok(number)
    }

    /// Forwards a batch of commands to the leader. Returns the number of the first one.
    pub fn forward(&mut self, id: Id, commands: &[&[u8]]) -> Result<u32, Refused> {
        let (now, ForwarderStatus { client, next, .. }) = (self.clock(id), self[id].raft().forwarder());
        let requests = (next..).map(|number| request(client, number)).zip(commands.iter().copied());
        let first = self[id].call(|raft| raft.forward(now, Kind::Stream, requests))?;
        assert_eq!(first, next, "commands are numbered in order");
        for (place, command) in commands.iter().enumerate() {
            self.oracle.submitted.insert((client, first + place as u32), (hash(command), place + 1 < commands.len()));
        }
        self.process_outputs(id);
        Ok(first)
    }

    /// Asks the leader for these members. No time passes.
    pub fn ask_for(&mut self, target: Members) -> Result<(), MembersError> {
        let leader = self.leader().expect("a leader");
        let result = self.call(leader, |raft, now| raft.set_members(now, &target));
        if result != Err(MembersError::Refused(Refused::Busy)) {
            return result;
        }
        // The leader waits until the others have reported their features.
        self.settle();
        self.call(leader, |raft, now| raft.set_members(now, &target))
    }

    /// Asks twice, and delivers all messages each time. A leader may take the first step only then.
    pub fn insist_on(&mut self, target: Members) {
        let leader = self.leader().expect("a leader");
        for _ in 0..2 {
            _ = self.call(leader, |raft, now| raft.set_members(now, &target));
            self.settle();
        }
    }

    /// Asks each leader for these members until they are in force.
    pub fn change_to(&mut self, target: Members) {
        for _ in 0..100 {
            if let Some(leader) = self.leader() {
                _ = self.call(leader, |raft, now| raft.set_members(now, &target));
                let result = (0..20).find_map(|_| {
                    self.run(100);
                    self[leader].raft().poll_members(&target)
                });
                if result == Some(Ok(())) {
                    return;
                }
            }
            self.run(500);
        }
        panic!("the members do not change to {target}:{self}");
    }

    /// Lets the clients of a node see its changes.
    pub(super) fn notify_clients(&mut self, id: Id) {
        let Self { nodes, clients, oracle, lines, .. } = self;
        let Some(running) = &nodes[&id].running else {
            clients.forwarders.remove(&id);
            return clients.reads.retain(|read| read.node != id);
        };
        clients.reads.retain_mut(|read| {
            let is_notified =
                read.node == id && read.checked_at.replace(running.client_changes) != Some(running.client_changes);
            match is_notified.then(|| running.raft().poll_read(read.round)).flatten() {
                None => return true,
                Some(Ok(index)) => {
                    oracle.check_read(&nodes[&id], read.committed, index);
                    clients.completed += 1;
                    lines.push(format!("{id} completes read r{} at index {index}", read.number));
                }
                Some(Err(error)) => {
                    clients.failed += 1;
                    lines.push(format!("{id} fails read r{}: {error:?}", read.number));
                }
            }
            false
        });
        let new = running.raft().forwarder();
        let before = clients.forwarders.insert(id, (new, running.forwarder_changes));
        let old = before.map(|(old, _)| old).filter(|old| old.client == new.client);
        let (state, accepted) = old.map_or((ForwarderState::Unused, 0), |old| (old.state, old.accepted));
        if (new.state, new.accepted) != (state, accepted) && new.state != ForwarderState::Opening {
            let is_reported = before.is_none_or(|(_, changes)| changes != running.forwarder_changes);
            assert!(is_reported, "node {id} did not report a change of its forwarder: {new:?}");
            lines.extend(
                (new.state != state).then(|| format!("{id} forwarder of client {} is {:?}", new.client, new.state)),
            );
        }
        if new.accepted != accepted {
            oracle.check_forwarded(running.raft().term(), &new);
            clients.forwarded += new.accepted.wrapping_sub(accepted);
        }
    }
}
