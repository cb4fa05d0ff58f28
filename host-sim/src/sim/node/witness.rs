//! A simulated witness: the witness of the crate `quoring`, on the same devices as other nodes. It
//! has no log, no clock and no application.

use std::future::{pending, poll_fn};
use std::pin::pin;
use std::task::Poll;

use allocation_counter::measure;
use quoring::members::{WitnessError, WitnessVote};
use quoring::store::DEFAULT_CRC32C;
use quoring::store::medium::Medium;
use quoring::{Halt, Witness, WitnessEvent};
use quoring_core::WitnessRecord;

use super::{Bus, NodeSpec};
use crate::sim::world::{CLUSTER, SimLink, World, uncounted};
use crate::{Checker, NodeRole};

pub(crate) async fn run_witness(NodeSpec { world, node, config, .. }: NodeSpec) {
    world.chips[node].borrow_mut().is_appending = true;
    let medium = Bus::new(&world, node);
    let transport = SimLink::new(&world, node, &config);
    let mut witness = match Witness::new(&config, transport, medium).await {
        Ok(witness) => witness,
        // The medium has failed.
        Err(WitnessError::Medium(_)) => return,
        Err(error) => return world.report_failure(node, format!("did not start: {error}")),
    };
    world.trace_vote(node, "starts", witness.vote());
    // It has written both copies again.
    world.chips[node].borrow_mut().flipped_bits = 0;
    world.check(Checker::Recovery, node, |checkers| checkers.witness.check_start(witness.vote()));
    world.network.borrow_mut().set_open(node, true);
    let mut steps = pin!(async {
        loop {
            match witness.step().await {
                Ok(WitnessEvent::Voted(vote)) => uncounted(|| world.trace_vote(node, "voted", Some(vote))),
                Ok(_) => {}
                Err(WitnessError::DuplicateId) => break Halt::DuplicateId,
                Err(_) => break Halt::Append,
            }
        }
    });
    let halt = poll_fn(|cx| {
        let mut polled = Poll::Pending;
        let allocated = measure(|| polled = steps.as_mut().poll(cx));
        world.record_poll(node, "witness", allocated);
        polled
    });
    world.slots[node].halt.set(Some(halt.await));
    pending().await
}

impl World {
    /// Returns the records on the medium of a witness. It keeps two copies.
    pub(crate) fn stored_votes(&self, node: usize) -> [Option<WitnessRecord>; 2] {
        let flash = &self.chips[node].borrow().flash;
        [0, flash.geometry().page].map(|offset| {
            // A torn word may still contain its old bytes.
            let stored = flash.image()[offset as usize..].first_chunk()?;
            let is_readable = flash.is_readable(offset, stored.len());
            WitnessRecord::decode(stored, CLUSTER, DEFAULT_CRC32C).filter(|_| is_readable)
        })
    }

    fn trace_vote(&self, node: usize, what: &str, vote: Option<WitnessVote>) {
        self.record_without_log(node, NodeRole::Witness, vote.map_or(0, |vote| vote.term.0));
        let vote = vote.map_or("blank".into(), |vote| format!("node {} in term {}", vote.node, vote.term));
        self.trace(node, "witness", format_args!("{what}: {vote}"));
    }
}
