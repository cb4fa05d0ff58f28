//! The careful technician, who follows "Commissioning and repair" and the known limits.

use quoring::controller::{Button, Reason};
use quoring::status::LogIndex;
use quoring::testing::NodeView;
use quoring::{NodeId, NodeSet, Role, Wait};
use quoring_kit::ms;

use super::bench::Bench;

impl Bench {
    pub(super) fn commission(&mut self) {
        self.wait(ms(1000));
        self.hold(0, Button::Begin);
        self.await_redundancy();
    }

    pub(super) fn repair_by_the_guide(&mut self) {
        self.trace(format_args!("the careful technician comes"));
        self.set_cut(None);
        self.plug_all();
        self.is_on.fill(true);
        self.boards().for_each(|board| self.machine.restore_power(board));
        self.wait(ms(4000));
        match self.find_survivor() {
            None => self.commission_again(),
            Some(survivor) if self.equipment.has_witness => self.save_machine_with_witness(survivor),
            Some(survivor) => self.save_machine(survivor),
        }
        assert!(self.await_redundancy(), "the careful technician cannot restore the machine:\n{}", self.machine);
    }

    fn save_machine(&mut self, survivor: usize) {
        self.erase_used_boards(survivor);
        if !self.await_redundancy() && !self.has_majority(survivor) {
            self.rescue(survivor);
        }
        if !self.await_redundancy() {
            self.erase_stuck_spares();
        }
        if !self.await_redundancy() {
            self.erase_unheard_spares(survivor);
        }
        // The cluster can stop if a board is lost while the voters change: a known limit.
        if !self.await_redundancy() && self.lineages().is_adding_spares {
            self.lineages_mut().counts.stuck_changes += 1;
            self.rescue(survivor);
        }
    }

    /// The buttons cannot rescue it. With one log left, it stops if the witness is blank, or has
    /// voted for the other node: a known limit.
    fn save_machine_with_witness(&mut self, survivor: usize) {
        self.erase_used_boards(survivor);
        let is_leader = |bench: &Self, board| bench.node(board).is_some_and(|node| node.status.role == Role::Leader);
        if self.await_redundancy() || self.boards().any(|board| is_leader(self, board)) {
            return;
        }
        if !self.boards().all(|board| self.equipment.is_witness(board) || self.has_kept_log(board)) {
            self.lineages_mut().counts.lost_machines += 1;
            self.commission_again();
        }
    }

    /// An erased board would take the old id again from a board that is not erased yet.
    fn commission_again(&mut self) {
        self.boards().for_each(|board| self.unplug(board));
        self.erase_boards(Self::has_machine_id);
        self.commission();
    }

    fn rescue(&mut self, survivor: usize) {
        self.erase_boards(|bench, board| board != survivor && bench.log(board).lineage.is_some());
        self.wait(ms(10_000));
        self.hold(survivor, Button::Begin);
    }

    fn erase_used_boards(&mut self, survivor: usize) {
        let machine_id = self.node(survivor).map(|node| node.machine_id);
        self.erase_boards(|bench, board| {
            let log = bench.log(board);
            let is_outdated = log.lineage.is_some() && log.lineage != bench.lineages().present;
            if bench.equipment.is_witness(board) {
                return log.is_used || is_outdated || !bench.is_witness_up(board);
            }
            let is_foreign = bench.node(board).is_none_or(|node| Some(node.machine_id) != machine_id);
            bench.has_machine_id(board) && !bench.has_present_log(board) && (is_foreign || is_outdated)
        });
    }

    /// A spare that has a part of the log from before a rescue does not join: a known limit.
    fn erase_stuck_spares(&mut self) {
        let count = self.erase_boards(|bench, board| {
            let status = bench.machine.status(board);
            status.is_some_and(|status| status.is_recovering && status.last > LogIndex::ZERO && status.leader.is_none())
        });
        self.lineages_mut().counts.stuck_spares += count;
    }

    /// If BEGIN does nothing, the survivor's report shows which spares it does not count as blank.
    fn erase_unheard_spares(&mut self, survivor: usize) {
        let Some(Wait::LostLogs { recovering }) = self.machine.report(survivor).and_then(|report| report.wait) else {
            return;
        };
        let count = self.erase_boards(|_, board| board != survivor && !recovering.contains(id_of(board)));
        self.lineages_mut().counts.unheard_spares += count;
        self.rescue(survivor);
    }

    /// Erases the selected boards, and only then connects all boards. Returns their number.
    pub(super) fn erase_boards(&mut self, is_selected: impl Fn(&Self, usize) -> bool) -> u32 {
        let mut count = 0;
        for board in self.boards() {
            if is_selected(self, board) {
                self.erase_alone(board);
                count += 1;
            }
        }
        self.plug_all();
        count
    }

    /// A witness has no buttons, so it is replaced.
    fn erase_alone(&mut self, board: usize) {
        self.unplug(board);
        if self.equipment.is_witness(board) {
            return self.put_in_blank(board);
        }
        self.restart(board);
        self.wait(ms(1000));
        self.hold(board, Button::Erase);
    }

    fn plug_all(&mut self) {
        self.boards().for_each(|board| self.plug(board));
    }

    /// Returns the board with the longest log of the present lineage.
    fn find_survivor(&self) -> Option<usize> {
        let survivors = self.boards().rev().filter(|board| self.has_present_log(*board));
        survivors.max_by_key(|board| self.node(*board).map(|node| node.status.last))
    }

    /// Returns whether a majority of the voters has stayed in the machine with its logs.
    fn has_majority(&self, survivor: usize) -> bool {
        let kept = self.boards().filter(|board| self.has_kept_log(*board)).map(id_of);
        NodeSet::from_iter(kept).is_quorum_of(self.log(survivor).voters)
    }

    fn has_kept_log(&self, board: usize) -> bool {
        self.has_present_log(board) && !self.log(board).is_used
    }

    fn has_present_log(&self, board: usize) -> bool {
        let lineage = self.log(board).lineage;
        let has_recovered = self.node(board).is_some_and(|node| !node.status.is_recovering);
        has_recovered && lineage.is_some() && lineage == self.lineages().present
    }

    fn has_machine_id(&self, board: usize) -> bool {
        self.machine.report(board).is_none_or(|report| report.reason != Some(Reason::NoMachineId))
    }

    fn node(&self, board: usize) -> Option<NodeView> {
        self.lineages().slots[board].program.running().copied()
    }
}

fn id_of(board: usize) -> NodeId {
    NodeId::new(board as u8).expect("a machine has at most eight boards")
}
