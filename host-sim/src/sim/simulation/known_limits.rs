//! The known limits. Each is one predicate that classifies a failure of the liveness rule after it
//! has happened. None moves a deadline.

use quoring::{Config, NodeId, Status, Term};

use super::Simulation;
use crate::KnownLimit;
use crate::sim::checker::Wait;
use crate::sim::node::HEARTBEAT;
use crate::sim::world::Micros;

/// A delay that is shorter than this explains no failure.
const NOTICEABLE: Micros = 2 * HEARTBEAT.0;

/// What the predicates need to know of the past. The rule itself never reads it.
#[derive(Default)]
pub(super) struct Evidence {
    /// The periods in which an application of the core was busy, the newest last.
    busy: Vec<(Micros, Micros)>,
    /// When a leader last waited for its store, for no longer than an erase may take.
    leader_erased_at: Micros,
    /// The newest term with a leader, and since when it has one.
    office: (Term, Micros),
    /// When the last lossy leader took office, and when it last led with lossy links.
    lossy_leader: (Micros, Micros),
}

impl Simulation {
    /// Returns the known limit that explains an overdue wait. None explains a gap of an active node
    /// in the core, whose bound is 0.
    pub(super) fn classify(&self, wait: Wait) -> Option<KnownLimit> {
        let Evidence { busy, leader_erased_at, lossy_leader, .. } = &self.liveness.evidence;
        let in_wait = busy.iter().rev().take_while(|&&(_, end)| end > wait.since);
        let busy_time: Micros = in_wait.map(|&(begin, end)| end - begin.max(wait.since)).sum();
        KnownLimit::all().filter(|_| wait.guarantee.bound > 0).find(|limit| match limit {
            KnownLimit::WitnessVote => self.is_witness_bound_to_minority(wait),
            KnownLimit::BusyApplication => busy_time >= NOTICEABLE,
            KnownLimit::LeaderErase => *leader_erased_at >= wait.since + NOTICEABLE,
            KnownLimit::LossyLeader => lossy_leader.0 <= wait.since && lossy_leader.1 >= wait.since + NOTICEABLE,
        })
    }

    /// Whether the core needs the witness, whose vote counts for the log of a node outside it.
    fn is_witness_bound_to_minority(&self, Wait { guarantee, .. }: Wait) -> bool {
        let checkers = self.world.checkers.borrow();
        let voted = checkers.witness.last.map(|(_, id)| id).filter(|&id| !guarantee.core.contains(id));
        let needs_witness = !self.members().is_quorum(self.with_log(guarantee.core));
        needs_witness && voted.is_some_and(|id| checkers.may_have_only_log(id.get().into()))
    }

    /// Notes what has happened since the sample at the time `before`.
    pub(super) fn gather_evidence(&mut self, before: Micros) {
        let now = self.world.now();
        if self.liveness.core.iter().any(|id| self.is_application_busy(id)) {
            let busy = &mut self.liveness.evidence.busy;
            let since = busy.pop_if(|(_, end)| *end == before).map_or(before, |(since, _)| since);
            busy.push((since, now));
        }
        let Some(Status { id, term, .. }) = self.newest_leader() else { return };
        let (node, network) = (usize::from(id.get()), self.world.network.borrow());
        let may_erase = self.stalled_since(node).is_some_and(|since| now <= since + Config::LONGEST_ERASE.0);
        // An attacker passes on some of the messages that a partition stops.
        let is_relayed = self.world.attacker.is_some() && network.is_partitioned(node);
        let evidence = &mut self.liveness.evidence;
        if evidence.office.0 != term {
            evidence.office = (term, now);
        }
        if may_erase {
            evidence.leader_erased_at = now;
        }
        if is_relayed || network.is_faulty(node, before) {
            evidence.lossy_leader = (evidence.office.1, now);
        }
    }

    /// Whether the application of a node has entries to apply, or writes a snapshot.
    fn is_application_busy(&self, id: NodeId) -> bool {
        let node = usize::from(id.get());
        self.status(node).is_some_and(|Status { applied, committed, durable, snapshot, .. }| {
            let is_saving = self.world.slots[node].saving_up_to.get() > Some(snapshot.0);
            applied < committed.min(durable) || is_saving && self.world.chips[node].borrow().is_writing
        })
    }
}
