//! The clients. They propose at the leader, use a session on every node and a stream on one, and
//! read on every node.

use std::cell::Cell;
use std::future::pending;

use anyhow::{Result, ensure};
use quoring::{Duration, ProposeError, Refused};
use quoring_kit::{Member, executor};

use crate::Cluster;
use crate::node::{NODES, State};

/// The number of clients that propose at the leader, each with one command in flight.
const PROPOSERS: usize = 8;
/// The number of these clients in an overload, which is more than the ring buffer has space for.
const OVERLOAD: usize = 24;
/// The number of commands in a session. Then the client opens another, so that old ones expire.
const SESSION: usize = 50;
const PAUSE: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(crate) struct ClientState {
    pub(crate) is_overloaded: Cell<bool>,
    /// The number of the next command.
    next: Cell<u64>,
    is_over: Cell<bool>,
    /// Whether a proposal, a session, a stream and a read have succeeded.
    has_succeeded: [Cell<bool>; 4],
    has_read_stale: Cell<bool>,
}

impl Cluster {
    pub(crate) fn spawn_clients(&'static self) {
        for number in 0..OVERLOAD {
            executor().spawn(self.propose(number));
        }
        for node in self.nodes.iter() {
            executor().spawn(self.propose_in_sessions(node));
            executor().spawn(self.read(node));
        }
        executor().spawn(self.stream(self.nodes[NODES - 1]));
    }

    /// Stops the clients, and checks what they saw and that all nodes reach the same state.
    pub(crate) async fn finish(&self) -> Result<()> {
        self.clients.is_over.set(true);
        self.clock.sleep(Duration::from_millis(5000)).await;
        let content = |state: &State| (state.count.get(), state.digest.get());
        ensure!(self.states.iter().all(|state| content(state) == content(&self.states[0])), "the nodes differ");
        ensure!(self.nodes.iter().any(|node| node.refusals().busy > 0), "no ring buffer was full");
        ensure!(self.clients.has_succeeded.iter().all(Cell::get), "one kind of client had no success");
        ensure!(!self.clients.has_read_stale.get(), "a read was stale");
        Ok(())
    }

    async fn propose(&self, number: usize) {
        let mut leader = 0;
        loop {
            // Without an overload the clients pause, so that a follower can catch up.
            while !self.clients.is_overloaded.get() {
                self.clock.sleep(Duration::from_millis(5)).await;
                if number < PROPOSERS {
                    break;
                }
            }
            leader = match self.nodes[leader].propose(&self.command().await).await {
                Ok(_) => {
                    self.clients.has_succeeded[0].set(true);
                    continue;
                }
                Err(ProposeError::Refused(Refused::NotLeader { leader })) => leader.get().into(),
                // The old leader may be isolated, so the client asks any other node.
                Err(_) => self.clients.next.get() as usize % NODES,
            };
            self.clock.sleep(PAUSE).await;
        }
    }

    async fn propose_in_sessions(&self, node: Member) {
        loop {
            self.clock.sleep(PAUSE).await;
            let Ok(mut session) = node.session().await else { continue };
            for _ in 0..SESSION {
                let Ok(_) = session.propose(&self.command().await).await else { break };
                self.clients.has_succeeded[1].set(true);
                self.clock.sleep(PAUSE).await;
            }
        }
    }

    async fn stream(&self, node: Member) {
        loop {
            self.clock.sleep(PAUSE).await;
            let Ok(mut stream) = node.stream().await else { continue };
            while let Ok(sent) = stream.send_batch([&self.command().await, &self.command().await]).await {
                for sent in sent {
                    let is_applied = sent.await.is_ok();
                    self.clients.has_succeeded[2].update(|before| before || is_applied);
                }
                self.clock.sleep(PAUSE).await;
            }
        }
    }

    async fn read(&self, node: Member) {
        loop {
            let before = self.applied();
            if node.read().await.is_ok() {
                self.clients.has_succeeded[3].set(true);
                self.clients.has_read_stale.update(|was| was || self.states[node.number].count.get() < before);
            }
            self.clock.sleep(PAUSE).await;
        }
    }

    /// Returns the next command. Waits forever after the end.
    async fn command(&self) -> [u8; 32] {
        if self.clients.is_over.get() {
            pending::<()>().await;
        }
        let mut command = [0; 32];
        command[..8].copy_from_slice(&self.clients.next.replace(self.clients.next.get() + 1).to_le_bytes());
        command
    }
}
