//! Starts and ends of nodes: loss of power, store failures and bit rot.

use std::rc::Rc;

use quoring::Halt;

use super::Simulation;
use crate::checker::Corruption;
use crate::faults::counts::Fault;
use crate::node::NodeSpec;
use crate::node::application::Application;
use crate::node::clock::LocalClock;
use crate::node::executor::ReadySet;
use crate::node::store::summary;
use crate::pictures::events::NodeRole;
use crate::prng::Prng;
use crate::world::event::SimEvent;
use crate::world::timeline::Micros;
use crate::world::trace::Source;

impl Simulation {
    pub(super) fn start(&mut self, node: usize) {
        let slot = &mut self.slots[node];
        if slot.running.is_some() {
            return;
        }
        let (world, now, ready) = (Rc::clone(&self.world), self.world.now(), ReadySet::new());
        slot.starts += 1;
        (slot.is_repair_planned, slot.paused_until) = (false, 0);
        world.trace(Source::Node(node), "start", format_args!("number {}", slot.starts));
        world.record_without_log(node, NodeRole::Starting);
        let start_alike = self.plan.boards.start_alike;
        let mut clock = LocalClock::new(now, self.prng.below(1 << 40) * u64::from(!start_alike));
        clock.set_rate(now, slot.clock_ppm);
        world.clocks[node].replace(clock);
        if slot.starts == 1 && now > 0 && node < world.nodes() {
            world.count_fault(Fault::LateStarts);
        }
        world.applications[node].replace(Application::new(world.hardware.journal));
        world.reset_subject(node);
        world.halts[node].set(None);
        let mut config = self.options.config(world.node_id(node), &world.hardware, &self.plan, &mut self.prng);
        let choice = config.seed;
        // A witness does not start without a random number.
        config.seed *= u64::from(!start_alike || config.witness == Some(config.id));
        config.time_stamps = self.plan.firmware.has_time_stamps || self.options.subject.is_some();
        config.command_version = self.plan.firmware.command_version(world.node_id(node), now);
        if config.command_version > std::mem::replace(&mut self.slots[node].command_version, config.command_version)
            && self.slots[node].starts > 1
        {
            world.count_fault(Fault::FirmwareUpdates);
        }
        let is_misconfigured;
        (config.voters, config.spares, is_misconfigured) = self.configured_nodes(node);
        let is_quarantined = self.is_quarantined(node);
        let slot = &mut self.slots[node];
        let spec = NodeSpec {
            config,
            choice,
            is_misconfigured,
            is_quarantined,
            world,
            node,
            ready: ready.clone(),
            prng: Prng::new(self.prng.next(), "schedule"),
            task_delay_rate: self.plan.task_delay_rate,
            slow_apply_rate: self.plan.slow_apply_rate,
            snapshot_abort_rate: self.plan.snapshot_abort_rate,
            limit: self.options.command_limit(),
            start_count: slot.starts,
        };
        let waker = ready.waker(ReadySet::START);
        waker.wake_by_ref();
        slot.ready = Some((ready, waker));
        slot.running = Some(self.options.spawn_node(spec));
    }

    /// Cuts the power of a node. A log in RAM is lost.
    pub(super) fn crash(&mut self, node: usize, outage: Micros) {
        if self.slots[node].running.is_some() && self.plan.boards.in_ram && self.may_lose_log(node) {
            self.world.count_fault(Fault::RamLogsLost);
            return self.restart_blank(node, outage);
        }
        if self.cut_power(node) {
            if self.world.witness != Some(node) && !self.world.settle_power_loss(node) {
                self.mark_damaged(node);
            }
            self.world.schedule(self.world.now() + outage, SimEvent::NodeStart(node));
        }
    }

    /// Stops the node at once. Returns whether it was running.
    pub(super) fn cut_power(&mut self, node: usize) -> bool {
        let world = Rc::clone(&self.world);
        let slot = &mut self.slots[node];
        (slot.crash, slot.crash_in_write) = (None, None);
        if slot.running.take().is_none() {
            return false;
        }
        world.count_fault(Fault::Crashes);
        if world.chips[node].borrow_mut().end_hang() {
            world.count_fault(Fault::FlashFailures);
        }
        let torn = world.chips[node].borrow_mut().lose_power();
        match torn {
            Some(torn) if torn.kept == 0 => world.count_fault(Fault::LostWrites),
            Some(torn) if torn.kept < torn.total => world.count_fault(Fault::TornWrites),
            _ => {}
        }
        let written =
            torn.map_or_else(String::new, |torn| format!("{} of {} words were written", torn.kept, torn.total));
        world.trace(Source::Node(node), "power off", format_args!("{written}"));
        world.record_without_log(node, NodeRole::Off);
        world.network.borrow_mut().set_open(node, false);
        world.close_inbox(node);
        world.statuses[node].set(None);
        world.leases[node].set(None);
        true
    }

    /// Flips bits on the chip of a node that is down. The node must then refuse to start, or lose
    /// nothing. If it refuses, it gets a new board.
    pub(super) fn corrupt(&mut self, node: usize, tail: bool) {
        let world = Rc::clone(&self.world);
        let slot = &self.slots[node];
        if slot.is_damaged || slot.running.is_some() || !self.may_lose_log(node) {
            return;
        }
        if world.witness == Some(node) {
            return self.corrupt_witness(node, tail);
        }
        let offset = world.chips[node].borrow_mut().flip_bits(tail);
        let recovered = world.recovered_state(node);
        let corruption = world.checkers.borrow_mut().on_bit_rot(node, &recovered);
        world.trace(
            Source::Node(node),
            "bit rot",
            format_args!("at {offset:#x}: {corruption:?}, {}", summary(&recovered)),
        );
        match corruption {
            Corruption::Harmless => return,
            Corruption::FellBack => {}
            Corruption::Detected => self.mark_damaged(node),
            // The damage looks like a torn write, so no store can detect it. The node could vote a
            // second time: replace its board before it starts.
            Corruption::Undetected if world.chips[node].borrow().looks_torn(offset) => self.restart_blank(node, 1_000),
            Corruption::NeedsRecovery => self.restart_blank(node, 1_000),
            Corruption::Undetected => world.checkers.borrow_mut().on_undetected_bit_rot(world.now(), node, offset),
        }
        world.count_fault(Fault::BitRot);
    }

    /// Marks the medium as damaged: the node must not start from it.
    fn mark_damaged(&mut self, node: usize) {
        self.slots[node].is_damaged = true;
        self.world.checkers.borrow_mut().on_medium_lost(node);
    }

    /// Cuts the power of all nodes. Each gets it back at another time.
    pub(super) fn cut_all_power(&mut self, outage: Micros) {
        if self.slots.iter().any(|slot| slot.running.is_some()) {
            self.world.count_fault(Fault::PowerLosses);
        }
        for node in 0..self.options.nodes {
            let outage = outage + self.prng.octaves(1, 100_000);
            self.crash(node, outage);
        }
    }

    /// Handles a node that has stopped. If its store had failed, the node gets a working one and
    /// starts again; any other reason is a violation.
    pub(super) fn on_halt(&mut self, node: usize, halt: &Halt) {
        self.world.trace(Source::Node(node), "halt", format_args!("{halt}"));
        if !std::mem::take(&mut self.world.chips[node].borrow_mut().has_failed) {
            // Each of its tasks reports the halt.
            if self.slots[node].is_repair_planned {
                return;
            }
            if self.world.chips[node].borrow().has_bit_rot {
                self.restart_blank(node, 1_000);
            } else if *halt == Halt::DuplicateId && self.may_stop_first_board(node) {
                self.slots[node].is_repair_planned = true;
                self.remove_second_board();
                self.world.schedule(self.world.now() + 1_000, SimEvent::PowerLoss(node, 1_000));
            } else if matches!(halt, Halt::Firmware { .. }) && self.operator.plan.has_changes {
                // The node was no member when the others got new firmware. Now it gets it too.
                self.world.count_fault(Fault::OldFirmware);
                self.slots[node].is_repair_planned = true;
                self.plan.firmware.update(node);
                self.world.schedule(self.world.now() + 1_000, SimEvent::PowerLoss(node, 1_000));
            } else {
                self.world.checkers.borrow_mut().on_unexpected_stop(self.world.now(), node, &halt.to_string());
            }
            return;
        }
        self.slots[node].is_repair_planned = true;
        let (at, outage) = (self.prng.octaves(1_000, 500_000), self.prng.octaves(1_000, 500_000));
        self.world.schedule(self.world.now() + at, SimEvent::PowerLoss(node, outage));
    }
}
