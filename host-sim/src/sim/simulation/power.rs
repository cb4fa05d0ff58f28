//! Node starts and stops: power loss, store failures and bit rot.

use std::rc::Rc;

use quoring::{Duration, Halt, Instant};

use super::{LAST_OUTAGE, Simulation};
use crate::sim::checker::Corruption;
use crate::sim::faults::NEW;
use crate::sim::node::{
    Application, FrontEnd, LocalClock, NodeFuture, NodeSpec, ReadySet, describe_replay, id_of, run_plain, run_witness,
};
use crate::sim::prng::Prng;
use crate::sim::world::{Micros, SimEvent};
use crate::{Checker, Fault, NodeRole};

impl Simulation {
    pub(super) fn start(&mut self, node: usize) {
        let slot = &mut self.slots[node];
        if slot.running.is_some() {
            return;
        }
        let (world, now, ready) = (Rc::clone(&self.world), self.world.now(), ReadySet::default());
        (slot.starts, slot.started_at) = (slot.starts + 1, now);
        (slot.is_repair_planned, slot.paused_until) = (false, 0);
        let is_witness = world.witness == Some(world.node_id(node));
        let front_end = if is_witness { FrontEnd::Asynchronous } else { world.variant.draw_front_end(&mut self.prng) };
        world.trace(node, "start", format_args!("number {}, {}", slot.starts, front_end.name()));
        world.record_without_log(node, NodeRole::Starting, 0);
        let start_alike = self.plan.boards.start_alike;
        let origin = self.prng.below(1 << 40) * u64::from(!start_alike);
        world.slots[node].clock.replace(LocalClock::new(now, origin, slot.clock_ppm));
        if slot.starts == 1 && now > 0 && node < world.nodes() {
            world.count_fault(Fault::LateStarts);
        }
        world.slots[node].application.replace(Application::new(world.hardware.journal));
        world.reset_subject(node);
        world.slots[node].halt.set(None);
        // A board with a control loop is unhealthy until its first cycle.
        world.slots[node].fit_until.set(world.has_control_loops.then_some(Instant(0)));
        let mut config = self.options.config(world.node_id(node), &world.hardware, &self.plan, &mut self.prng);
        let choice = config.seed;
        // A witness does not start without a random number.
        config.seed *= u64::from(!start_alike || is_witness);
        config.time_stamps = self.plan.firmware.has_time_stamps || self.options.subject.is_some();
        config.command_version = self.plan.firmware.command_version(world.node_id(node), now);
        if self.plan.firmware.has_unequal_timeouts && self.prng.below(2) == 0 {
            world.count_fault(Fault::LongerTimeouts);
            config.election_timeout = Duration(config.election_timeout.0 * self.prng.between(11, 25) / 10);
            world.trace(node, "timeout", format_args!("{} us", config.election_timeout.0));
        }
        let before = std::mem::replace(&mut slot.command_version, config.command_version);
        if config.command_version > before && slot.starts > 1 {
            world.count_fault(Fault::FirmwareUpdates);
        }
        let (start_count, is_misconfigured) = (slot.starts, self.configure_members(node, &mut config));
        self.note_timeout(config.election_timeout);
        let is_quarantined = node == world.nodes() || self.rollback.is_some_and(|rollback| rollback.node == node);
        let (waker, prng) = (ready.waker(ReadySet::START), Prng::new(self.prng.next(), "schedule"));
        waker.wake_by_ref();
        let spec = NodeSpec { world, node, config, choice, is_misconfigured, is_quarantined, ready, prng, start_count };
        let ready = spec.ready.clone();
        let future: NodeFuture = match front_end {
            _ if is_witness => Box::pin(run_witness(spec)),
            FrontEnd::Asynchronous => (self.world.size.run)(spec),
            FrontEnd::Plain => Box::pin(run_plain(spec)),
        };
        self.slots[node].running = Some((future, ready, waker));
        self.schedule_reset(node);
    }

    /// Cuts the power of a node. A log in RAM is lost.
    pub(super) fn crash(&mut self, node: usize, outage: Micros) {
        // A power loss that was scheduled during the faults may come after their end.
        let outage = if self.world.have_faults_ended.get() { outage.min(LAST_OUTAGE) } else { outage };
        if self.slots[node].running.is_some() && self.plan.boards.in_ram && self.may_lose_log(node) {
            self.world.count_fault(Fault::RamLogsLost);
            return self.restart_blank(node, outage);
        }
        if self.switch_off(node) {
            self.world.schedule_after(outage, SimEvent::NodeStart(node));
        }
    }

    /// Stops the node, and tells the checkers what its medium contains. Returns whether it was
    /// running.
    pub(super) fn switch_off(&mut self, node: usize) -> bool {
        let was_running = self.cut_power(node);
        if was_running && self.world.witness != Some(node) && !self.world.settle_power_loss(node) {
            self.world.checkers.borrow_mut().nodes[node].is_damaged = true;
        }
        was_running
    }

    /// Stops the node at once. Returns whether it was running.
    pub(super) fn cut_power(&mut self, node: usize) -> bool {
        let (world, slot) = (&self.world, &mut self.slots[node]);
        (slot.crash, slot.crash_in_write) = (None, None);
        let has_hung = world.chips[node].borrow_mut().end_hang();
        if slot.running.take().is_none() {
            return false;
        }
        world.count_fault(Fault::Crashes);
        if has_hung {
            world.count_fault(Fault::FlashFailures);
        }
        let torn = world.chips[node].borrow_mut().lose_power();
        match torn {
            Some((0, _)) => world.count_fault(Fault::LostWrites),
            Some((kept, total)) if kept < total => world.count_fault(Fault::TornWrites),
            _ => {}
        }
        let written = torn.map_or_else(String::new, |(kept, total)| format!("{kept} of {total} words were written"));
        world.trace(node, "power off", written);
        world.record_without_log(node, NodeRole::Off, 0);
        world.network.borrow_mut().set_open(node, false);
        world.close_inbox(node);
        world.slots[node].status.set(None);
        world.slots[node].lease.set(None);
        world.slots[node].output_end.take();
        world.show_output(node, None);
        true
    }

    /// Flips bits on the chip of a node that is down. The node must then refuse to start, or lose
    /// nothing. If it refuses, it gets a new board.
    pub(super) fn corrupt(&mut self, node: usize, tail: bool) {
        let world = Rc::clone(&self.world);
        let is_damaged = world.checkers.borrow().nodes[node].is_damaged;
        if is_damaged || self.slots[node].running.is_some() || !self.may_lose_log(node) {
            return;
        }
        let offset = world.chips[node].borrow_mut().flip_bits(tail);
        if world.witness == Some(node) {
            // It has a second copy of its vote, unless a power loss has damaged that one before.
            let stored = world.stored_votes(node);
            world.trace(node, "bit rot", format_args!("at {offset:#x}: {stored:?}"));
            let newest = stored.into_iter().flatten().map(|record| record.vote).max_by_key(|vote| vote.term);
            if world.checkers.borrow().witness.check_start(newest).is_err() {
                self.restart_blank(node, 1_000);
            }
            return world.count_fault(Fault::BitRot);
        }
        let replayed = world.replayed_state(node);
        let corruption = world.checkers.borrow_mut().logs.each[node].on_bit_rot(&replayed);
        world.trace(node, "bit rot", format_args!("at {offset:#x}: {corruption:?}, {}", describe_replay(&replayed)));
        let looks_torn = world.chips[node].borrow().looks_torn(offset);
        let has_several_bits = world.chips[node].borrow().may_have_several_wrong_bits();
        match corruption {
            // The batch may be lost, while the header of an unfinished page still has its vote,
            // or at a later start, when a weak bit reads differently.
            Corruption::Harmless if looks_torn && has_several_bits => self.restart_blank(node, 1_000),
            Corruption::Harmless => return,
            Corruption::FellBack => {}
            Corruption::Detected => world.checkers.borrow_mut().nodes[node].is_damaged = true,
            // The damage looks like a torn write, so no store can detect it. The node could vote a
            // second time: replace its board before it starts.
            Corruption::Undetected if looks_torn => self.restart_blank(node, 1_000),
            Corruption::NeedsRecovery => self.restart_blank(node, 1_000),
            Corruption::Undetected => {
                let what = format!("did not detect a changed word at offset {offset:#x}, and recovered a wrong log");
                world.report(Checker::Recovery, node, what);
            }
        }
        world.count_fault(Fault::BitRot);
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
        self.world.trace(node, "halt", halt);
        let has_duplicate_id = self.world.conflict.get().is_some_and(|conflict| conflict.node == node);
        let (mut at, mut outage) = (1_000, 1_000);
        let is_of_store =
            matches!(halt, Halt::Append | Halt::Read(_) | Halt::Corrupt(_) | Halt::Snapshot | Halt::Maintenance);
        let is_worn_out = *halt == Halt::WornOut;
        if is_worn_out && self.world.chips[node].borrow().worn_pages() > 0 {
            // Known limit: "A page wears out".
            return self.restart_blank(node, outage);
        } else if (is_of_store || is_worn_out) && std::mem::take(&mut self.world.chips[node].borrow_mut().has_failed) {
            // The log treats a page that fails twice as worn, until the next start.
            (at, outage) = (self.prng.octaves(1_000, 500_000), self.prng.octaves(1_000, 500_000));
        } else if self.slots[node].is_repair_planned {
            // Each of its tasks reports the halt.
            return;
        } else if is_of_store && self.world.chips[node].borrow().has_bit_rot() {
            return self.restart_blank(node, outage);
        } else if *halt == Halt::DuplicateId && has_duplicate_id && self.operator.plan.has_changes {
            // A node that was removed keeps asking both boards for votes. If it started after them,
            // it does not know which was first.
            self.remove_second_board();
        } else if self.has_missed_update(node, halt) {
            // The node was not a member when the others got new firmware. Now it gets it too.
            self.world.count_fault(Fault::OldFirmware);
            self.plan.firmware.updates[node] = Some(0);
        } else {
            return self.world.report_failure(node, halt);
        }
        self.slots[node].is_repair_planned = true;
        self.world.schedule_after(at, SimEvent::PowerLoss(node, outage));
    }

    /// Whether the board in this slot halts because it has old firmware, and its node has not
    /// always been a member. The cluster waits for the firmware of all others.
    pub(super) fn has_missed_update(&self, slot: usize, halt: &Halt) -> bool {
        let is_old = *halt == Halt::Firmware { command_version: NEW.into() } && self.slots[slot].command_version < NEW;
        is_old && self.world.checkers.borrow().commit.has_left_out(id_of(self.world.node_id(slot)))
    }
}
