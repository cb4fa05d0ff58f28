//! Whether the cluster can spare a node.
//!
//! A follower hears only its leader, and a leader detects a missing node only after a timeout. So
//! the node sends each voter `get ready`, which needs no token. A voter that replies `ok` is
//! running, has a leader and has caught up, whatever its version.

use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use futures_lite::future::block_on;
use quoring::{Members, Node, NodeId, NodeSet, Status};

use super::addresses::Address;
use super::connection::Connection;
use super::names::address_of;
use super::node::Host;

/// The shortest time that the voters get for their replies.
const PATIENCE: Duration = Duration::from_secs(1);

/// The state of the voters at one moment.
pub(super) struct Survey {
    own: NodeId,
    members: Members,
    /// The nodes that have completed a read, and those that have replied at all.
    working: NodeSet,
    reached: NodeSet,
}

impl Survey {
    /// Asks this node and all voters at once, and waits for up to an election timeout.
    pub(super) fn take(node: Node<'static, Host>, timeout: quoring::Duration) -> Self {
        let Status { id: own, members, .. } = node.status();
        let (sender, replies) = mpsc::channel();
        for id in members.electorate().with(own).iter() {
            let sender = sender.clone();
            thread::spawn(move || {
                let works = if id == own { Some(block_on(node.read()).is_ok()) } else { read_at(id) };
                works.map(|works| sender.send((id, works)))
            });
        }
        drop(sender);
        let end = Instant::now() + PATIENCE.max(Duration::from_micros(timeout.0));
        let mut survey = Self { own, members, working: NodeSet::EMPTY, reached: NodeSet::EMPTY };
        while let Ok((id, works)) = replies.recv_timeout(end.saturating_duration_since(Instant::now())) {
            survey.reached.insert(id);
            if works {
                survey.working.insert(id);
            }
        }
        survey
    }

    /// Returns whether this node has a leader and has caught up.
    pub(super) const fn has_caught_up(&self) -> bool {
        self.working.contains(self.own)
    }

    /// Returns whether the cluster would continue without any one node. With fewer than three
    /// voters it never does, so it is enough that none is missing.
    pub(super) fn has_reserve(&self) -> bool {
        self.missing().is_empty() || self.members.electorate().iter().all(|voter| self.can_spare(voter))
    }

    /// Returns whether the cluster does not need this node.
    pub(super) fn can_spare(&self, node: NodeId) -> bool {
        !self.members.electorate().contains(node) || self.members.is_quorum(self.working.without(node))
    }

    /// Returns whether a majority works, but this node cannot ask it, as behind a firewall.
    pub(super) const fn is_blocked(&self) -> bool {
        self.has_caught_up() && !self.members.is_quorum(self.reached)
    }

    /// Returns why the cluster may not be able to spare a node, and the remedy.
    pub(super) fn explain(&self) -> String {
        let missing = self.missing().without(self.own);
        let names = Vec::from_iter(missing.iter().map(|id| format!("node {id}"))).join(" and ");
        if self.is_blocked() {
            format!("the state of {names} is unknown: let the firewall admit the nodes to each other's TCP port")
        } else if missing.is_empty() {
            "it has fewer than three voters".into()
        } else {
            format!("there is no reply to a read from {names}: see the status there")
        }
    }

    const fn missing(&self) -> NodeSet {
        self.members.electorate().difference(self.working)
    }
}

/// Returns whether a peer completes a read; `None` if it does not reply.
fn read_at(peer: NodeId) -> Option<bool> {
    let mut connection = Connection::open(&Address::Fixed(address_of(peer)?)).ok()?;
    Some(connection.ask("get ready", || ()).ok()?.starts_with("ok "))
}
