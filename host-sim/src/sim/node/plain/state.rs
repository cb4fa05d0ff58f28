//! The replicated application as the state machine of a polled node.

use quoring::client::RequestId;
use quoring::plain::{PlainEntry, SnapshotContext, StateMachine, StateRefused};
use quoring::state::DigestWriter;
use quoring::status::EntryId;
use quoring::{Response, Timestamp};

use crate::Fault;
use crate::sim::node::NodeSpec;
use crate::sim::prng::Prng;
use crate::sim::world::{Micros, uncounted};

pub(super) struct State<'s> {
    spec: &'s NodeSpec,
    /// A slow command keeps the main loop from its next poll until this time.
    pub(super) busy_until: Micros,
    /// The commands that the current poll has both committed and applied. The checkers learn of
    /// their commit only from the status after it.
    early_commands: Vec<(EntryId, Option<RequestId>, Vec<u8>)>,
    /// The bytes that are being saved or restored.
    snapshot: Vec<u8>,
    /// The last entry of the snapshot that is being restored.
    restored_index: u64,
    prng: Prng,
}

impl<'s> State<'s> {
    pub(super) const fn new(spec: &'s NodeSpec, prng: Prng) -> Self {
        Self { spec, busy_until: 0, early_commands: Vec::new(), snapshot: Vec::new(), restored_index: 0, prng }
    }

    pub(super) fn show_early_commands(&mut self) {
        let (world, node) = (&self.spec.world, self.spec.node);
        for (id, request, command) in self.early_commands.drain(..) {
            world.observe(node, |checkers| checkers.on_apply(node, id, request, &command));
        }
    }
}

impl StateMachine for State<'_> {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        let (world, node) = (&self.spec.world, self.spec.node);
        let id = EntryId { index: entry.context().index(), term: entry.term() };
        if world.is_faulting(id.index.0) {
            // The board resets after this poll, before another write ends or a client is answered.
            world.slots[node].has_faulted.set(true);
        }
        if self.prng.chance(world.rates.slow_apply) {
            world.count_fault(Fault::SlowApply);
            self.busy_until = world.now() + self.prng.octaves(10, 20_000);
        }
        world.observe(node, |checkers| {
            if id.index.0 <= checkers.commit.last() {
                checkers.on_apply(node, id, entry.request(), entry.command());
            } else {
                self.early_commands.push((id, entry.request(), entry.command().to_vec()));
            }
        });
        let response = uncounted(|| self.spec.apply(id.term, entry.context(), entry.command()));
        response.filter(|_| world.has_response(id.index.0)).map_or(Response::EMPTY, Response::from)
    }

    fn begin_save(&mut self, snapshot: &SnapshotContext) {
        self.snapshot = uncounted(|| self.spec.world.encode_state(self.spec.node, snapshot.last.index.0));
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        let (world, node) = (&self.spec.world, self.spec.node);
        if Some(world.slots[node].application.borrow().applied) > world.slots[node].saving_up_to.get() {
            world.report_failure(node, "applied a command between two pieces of a snapshot");
        }
        let rest = &self.snapshot[offset..];
        let len = rest.len().min(piece.len());
        piece[..len].copy_from_slice(&rest[..len]);
        len
    }

    fn begin_restore(&mut self, snapshot: &SnapshotContext) {
        self.restored_index = snapshot.last.index.0;
        self.snapshot.clear();
    }

    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        if offset != self.snapshot.len() {
            return Err(StateRefused);
        }
        uncounted(|| match piece {
            [] => self.spec.world.restore_state(self.spec.node, self.restored_index, &self.snapshot),
            _ => self.snapshot.extend_from_slice(piece),
        });
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.spec.world.next_deadline(self.spec.node)
    }

    fn handle_deadline_with_context(&mut self, context: quoring::CommandContext) {
        self.spec.fire_timer(context);
    }

    fn digest(&self, digest: &mut DigestWriter) {
        digest.add(&self.spec.world.slots[self.spec.node].application.borrow().digest().to_le_bytes());
    }
}
