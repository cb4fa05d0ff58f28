//! What a controller tells its node in each cycle.

use quoring_core::Role;
use quoring_ports::{Clock, Link, PolledStore};

use super::PlainNode;
use crate::engine::controller::{ControlCycle, FrameGate, NodeFacts, QueuedFrame, ServiceReason};

#[doc(hidden)]
impl<S: PolledStore, L: Link + ?Sized, C: Clock> PlainNode<'_, S, L, C> {
    /// Sets the node's health from a cycle's checks. Returns why the board cannot become active.
    pub fn set_fitness(&mut self, cycle: &ControlCycle, has_passed: bool) -> Option<ServiceReason> {
        let fitness = cycle.fitness(has_passed, self.front.raft.role() == Role::Leader);
        self.front.raft.set_degraded(fitness.is_degraded);
        self.set_fit_until(fitness.until);
        fitness.reason
    }

    /// Returns what the service must know about this node.
    pub fn service_facts(&self) -> NodeFacts {
        let status = self.status();
        let leader = status.leader.filter(|_| status.role != Role::Halted);
        NodeFacts {
            has_entries: status.last.0 > 0,
            is_recovering: status.is_recovering,
            leader,
            voters: status.members.voters,
            // Only a rescue needs it, and it takes time in each cycle.
            wait: if leader.is_none() { self.waits_for() } else { None },
        }
    }

    /// See [`FrameGate::follow_log`].
    pub fn update_gate(&self, gate: &mut FrameGate) {
        gate.follow_log(self.front.raft.last_inherited());
    }

    /// See [`FrameGate::forward`]. Poll afterwards.
    pub fn forward(&mut self, cycle: &mut ControlCycle, gate: &FrameGate, queued: &QueuedFrame, bytes: &[u8]) -> bool {
        let term = self.front.raft.leads();
        gate.forward(cycle, queued, || term.is_some_and(|term| self.try_propose_in_term(term, bytes).is_ok()))
    }
}
