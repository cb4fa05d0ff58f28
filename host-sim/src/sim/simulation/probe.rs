//! A client that sends commands to the nodes of the core in turn: when the core has changed, and
//! when it has answered no client for two election timeouts. So an idle workload cannot hide a
//! stalled cluster.

use quoring::NodeSet;

use crate::sim::checker::{Guarantee, Wait};
use crate::sim::node::{ELECTION_TIMEOUT, HEARTBEAT, Request, RequestOutcome, Response, id_of};
use crate::sim::world::{Micros, World};

/// The probe's number in place of that of a client.
pub(super) const PROBE: usize = usize::MAX - 1;

#[derive(Default)]
pub(super) struct Probe {
    /// The node that it has asked last.
    node: usize,
    pub(super) wait: Option<Wait>,
    /// The number of the request that has no response yet.
    open: Option<u32>,
    /// It sends no request before this time.
    idle_until: Micros,
}

impl Probe {
    pub(super) const fn on_core_change(&mut self) {
        self.idle_until = 0;
    }

    /// Sends a command to one of the `servers` if one is due. Returns the node and the wait if an
    /// answer is outstanding.
    pub(super) fn act(
        &mut self,
        world: &World,
        servers: NodeSet,
        guarantee: Option<Guarantee>,
    ) -> Option<(usize, Wait)> {
        let now = world.now();
        self.wait = self
            .wait
            .filter(|_| servers.contains(id_of(self.node)))
            .and_then(|wait| Wait::update(Some(wait), guarantee, now));
        if self.wait.is_none() && now >= self.idle_until {
            let mut nodes = servers.iter().map(|id| usize::from(id.get()));
            let next = servers.iter().map(|id| usize::from(id.get())).find(|&node| node > self.node);
            (self.node, self.open) = (next.or_else(|| nodes.next())?, None);
            self.wait = Wait::update(None, guarantee, now);
        }
        if self.wait.is_some() && self.open.is_none() && now >= self.idle_until {
            let request = Request::greeting(PROBE, self.node, world.new_ticket());
            self.open = Some(request.key.sequence);
            world.send_request(request);
        }
        self.wait.map(|wait| (self.node, wait))
    }

    /// Notes a response to any client.
    pub(super) fn on_response(&mut self, &Response { key, node, outcome }: &Response, core: NodeSet, now: Micros) {
        let is_answer = matches!(outcome, RequestOutcome::Applied(_));
        if is_answer && core.contains(id_of(node)) && (self.wait.is_none() || node == self.node) {
            (self.wait, self.idle_until) = (None, now + 2 * ELECTION_TIMEOUT.0);
        } else if key.client == PROBE && self.open == Some(key.sequence) {
            (self.open, self.idle_until) = (None, now + HEARTBEAT.0 / 2);
        }
    }
}
