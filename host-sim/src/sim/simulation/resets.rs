//! Boards in a reset loop: by themselves, or because a command faults in their application. When
//! the cause is gone, the cluster must continue, although its logs may be full.

use super::Simulation;
use crate::Fault;
use crate::sim::faults::MILLISECOND;
use crate::sim::world::{Micros, SimEvent};

/// A board that resets some time after each start.
#[derive(Clone, Copy)]
pub(super) struct ResetLoop {
    /// The longest time from a start to the reset.
    uptime: Micros,
    until: Micros,
}

impl Simulation {
    /// Lets this node reset repeatedly, or all nodes.
    pub(super) fn begin_reset_loop(&mut self, node: Option<usize>, uptime: Micros, span: Micros) {
        let until = self.world.now() + span;
        for node in node.map_or(0..self.options.nodes, |node| node..node + 1) {
            self.slots[node].reset_loop = Some(ResetLoop { uptime, until });
            self.schedule_reset(node);
        }
    }

    /// Schedules the next reset of a node that has started, if it is in a reset loop.
    pub(super) fn schedule_reset(&mut self, node: usize) {
        let Some(ResetLoop { uptime, .. }) = self.slots[node].reset_loop.filter(|it| self.world.now() < it.until)
        else {
            return;
        };
        self.world.count_fault(Fault::LoopResets);
        let outage = self.reset_time();
        self.world.schedule_after(self.prng.between(uptime / 2, uptime), SimEvent::PowerLoss(node, outage));
    }

    /// Lets the next command fault on every node, until the firmware is corrected after `span`.
    pub(super) fn begin_faulting_command(&self, span: Micros) {
        let (world, now) = (&self.world, self.world.now());
        let next = world.checkers.borrow().commit.last() + 1;
        world.faulting.update(|known| known.filter(|&(_, until)| now < until).or(Some((next, now + span))));
    }

    /// Resets a node whose application has faulted.
    pub(super) fn watch_application(&mut self, node: usize) {
        if self.world.slots[node].has_faulted.take() {
            self.world.count_fault(Fault::FaultingCommands);
            let outage = self.reset_time();
            self.crash(node, outage);
        }
    }

    /// Draws the time that a board needs to start again.
    pub(super) fn reset_time(&mut self) -> Micros {
        self.prng.octaves(100, 50 * MILLISECOND)
    }
}
