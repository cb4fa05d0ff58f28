//! Which log each board really has, as observed from outside of the controller. Each commission and
//! each rescue starts a *lineage*, and only the newest one may drive.

use quoring::controller::{Button, Cycle, Reason, Report};
use quoring::status::{LogIndex, Term};
use quoring::testing::{BoardObserver, NodeView};
use quoring::{Instant, NodeSet, Role, Status};
use quoring_flash_log::mock::MockFlash;
use quoring_ports::Medium;

use super::Counts;
use super::product::{Commands, Equipment};

/// A rescue raises the term by more than this.
const TERMS_OF_A_RESCUE: u32 = 1_000_000;
/// The start of the page with the machine id, after an erase.
const NO_MACHINE_ID: [u8; 8] = [0, 0, 0, 0, 0xFF, 0xFF, 0xFF, 0xFF];

pub(super) type Lineage = u32;

/// What a board's flash contains, wherever that board is.
#[derive(Clone, Copy, Default)]
pub(super) struct Log {
    pub(super) lineage: Option<Lineage>,
    pub(super) voters: NodeSet,
    pub(super) applied: Commands,
    /// Whether the board has been on the shelf with this log.
    pub(super) is_used: bool,
    /// The term before a rescue whose result the next start shows.
    rescued_in: Option<Term>,
    /// Whether the power has failed in an erase.
    is_half_erased: bool,
}

/// What a board has done since its start.
#[derive(Default)]
pub(super) struct Program {
    pub(super) report: Option<Report>,
    pub(super) node: Option<NodeView>,
    is_active: bool,
    /// The last buttons that were down.
    pub(super) buttons: Vec<Button>,
    /// Since when the board has been on and connected, without an error.
    pub(super) sound_since: Option<Instant>,
}

#[derive(Default)]
pub(super) struct Slot {
    pub(super) log: Log,
    pub(super) program: Program,
    /// The buttons that a person has held here, each with the time of its release.
    pub(super) requests: Vec<(Button, Instant)>,
}

pub(super) struct Lineages {
    pub(super) equipment: Equipment,
    pub(super) slots: Vec<Slot>,
    pub(super) present: Option<Lineage>,
    /// The newest lineage of any machine.
    pub(super) newest: Lineage,
    /// Whether no leader has tolerated a failure since the last rescue.
    pub(super) is_adding_spares: bool,
    pub(super) submitted: u16,
    pub(super) acknowledged: Commands,
    pub(super) has_had_used_majority: bool,
    pub(super) counts: Counts,
    is_verbose: bool,
}

impl Program {
    pub(super) fn has_error(&self) -> bool {
        let reason = self.report.and_then(|report| report.reason);
        matches!(reason, Some(Reason::Flash | Reason::Setup(_) | Reason::Start(_) | Reason::Halted(_)))
    }

    /// Returns the node, if it runs.
    pub(super) fn running(&self) -> Option<&NodeView> {
        self.node.as_ref().filter(|_| !self.has_error())
    }

    /// Returns whether the node counts as a voter without any entry, as only in a new cluster.
    fn is_founder(&self) -> bool {
        self.running().is_some_and(|node| !node.status.is_recovering && node.status.last == LogIndex::ZERO)
    }
}

impl Lineages {
    pub(super) fn new(equipment: Equipment, is_verbose: bool) -> Self {
        Self {
            equipment,
            slots: (0..equipment.slots).map(|_| Slot::default()).collect(),
            present: None,
            newest: 0,
            is_adding_spares: false,
            submitted: 0,
            acknowledged: Commands::default(),
            has_had_used_majority: false,
            counts: Counts::default(),
            is_verbose,
        }
    }

    pub(super) fn note_control(&mut self, board: usize, cycle: &Cycle<'_, Commands>) {
        self.slots[board].log.applied.insert_all(cycle.state());
        self.slots[board].program.is_active = cycle.is_active();
    }

    /// Only a technician who connects used boards without erasing them gets such a majority.
    pub(super) fn look_for_used_majority(&mut self) {
        let has_majority = |log: &Log| {
            let peers = log.voters.iter().filter(|id| self.slots[usize::from(id.get())].log.lineage == log.lineage);
            NodeSet::from_iter(peers).is_quorum_of(log.voters)
        };
        let is_outdated = |log: &Log| log.is_used && log.lineage.is_some() && log.lineage != self.present;
        self.has_had_used_majority |= self.slots.iter().any(|slot| is_outdated(&slot.log) && has_majority(&slot.log));
    }

    pub(super) fn trace(&self, now: Instant, event: std::fmt::Arguments<'_>) {
        if self.is_verbose {
            println!("{:9.3} s: {event}", now.0 as f64 / 1e6);
        }
    }

    fn start_lineage(&mut self, kept: Commands) {
        self.newest += 1;
        (self.present, self.acknowledged, self.is_adding_spares) = (Some(self.newest), kept, false);
    }

    /// The first status of a node shows whether a rescue or an erase has worked.
    fn note_start(&mut self, board: usize, now: Instant, status: &Status) {
        if let Some(term) = self.slots[board].log.rescued_in.take() {
            assert!(status.last > LogIndex::ZERO, "a rescue has erased the log of board {board}");
            if status.term.0 > term.0 + TERMS_OF_A_RESCUE {
                self.trace(now, format_args!("board {board} is rescued"));
                self.finish_rescue(board);
            }
        }
        if status.last == LogIndex::ZERO {
            self.slots[board].log = Log::default();
        }
        self.look_for_used_majority();
    }

    /// A rescue may lose the commands that its board has not applied, and no others.
    fn finish_rescue(&mut self, board: usize) {
        assert!(!self.equipment.has_witness, "a machine with a witness is rescued");
        let applied = self.slots[board].log.applied;
        self.counts.rescues += 1;
        self.counts.lossy_rescues += u32::from(!applied.contains_all(&self.acknowledged));
        self.start_lineage(applied);
        (self.slots[board].log.lineage, self.is_adding_spares) = (self.present, true);
    }

    /// The other nodes follow the commissioned one, once it has stored that.
    fn look_for_commission(&mut self, board: usize, now: Instant) {
        if self.slots.iter().enumerate().all(|(other, slot)| slot.program.is_founder() == (other == board)) {
            self.trace(now, format_args!("board {board} starts a cluster"));
            self.check_commission(board, now);
            self.counts.commissions += 1;
            self.start_lineage(Commands::default());
        }
    }

    fn note_entries(&mut self, board: usize, now: Instant, node: &NodeView) {
        self.slots[board].log.voters = node.status.members.voters;
        self.is_adding_spares &= !(node.tolerates_failure && self.slots[board].log.lineage == self.present);
        if self.slots[board].log.lineage.is_none() && !node.status.is_recovering {
            let of_leader = node.status.leader.and_then(|leader| self.slots[usize::from(leader.get())].log.lineage);
            let lineage = of_leader.or(self.present).expect("a cluster has started without a commission");
            self.trace(now, format_args!("board {board} has a log of lineage {lineage}"));
            self.slots[board].log.lineage = Some(lineage);
        }
        // A witness has no log, but it belongs to the first leader that counts on it.
        if self.equipment.has_witness && node.status.role == Role::Leader {
            let lineage = self.slots[board].log.lineage;
            let witness = &mut self.slots[self.equipment.slots - 1].log;
            witness.lineage = witness.lineage.or(lineage);
        }
        if self.slots[board].program.is_active {
            self.check_active(board);
        }
    }

    fn note_erase(&mut self, board: usize, now: Instant, flash: &MockFlash) {
        self.trace(now, format_args!("board {board} erases its log"));
        self.check_erase(board, now);
        self.counts.erases += 1;
        self.counts.cut_erases += u32::from(!flash.is_on());
        let log = &mut self.slots[board].log;
        *log = if flash.is_on() { Log::default() } else { Log { is_half_erased: true, ..*log } };
    }

    fn note_rescue(&mut self, board: usize, now: Instant, flash: &MockFlash) {
        self.trace(now, format_args!("board {board} starts a rescue"));
        self.check_rescue(board, now);
        self.counts.cut_rescues += u32::from(!flash.is_on());
        let slot = &mut self.slots[board];
        slot.log.rescued_in = slot.program.node.map(|node| node.status.term);
    }
}

impl BoardObserver for Lineages {
    fn note_cycle(&mut self, board: usize, now: Instant, report: &Report, node: Option<&NodeView>) {
        let Slot { log, program, .. } = &mut self.slots[board];
        let before = std::mem::replace(&mut program.node, node.copied());
        program.report = Some(*report);
        if log.is_half_erased && report.reason == Some(Reason::NoMachineId) {
            *log = Log::default();
        }
        let Some(node) = node else { return };
        match before {
            None => self.note_start(board, now, &node.status),
            Some(before) if before.status.is_recovering => self.look_for_commission(board, now),
            Some(_) => {}
        }
        if before.is_some() && node.status.last > LogIndex::ZERO {
            self.note_entries(board, now, node);
        }
    }

    /// A reset follows each repair. The flash shows which one it was, because only an erase clears
    /// the machine id, and does so last. If the power has failed before that, the last button
    /// tells. So it does with a witness, where no page contains the id.
    fn note_reset(&mut self, board: usize, now: Instant, flash: &MockFlash) {
        let id_page = &flash.image()[flash.image().len() - flash.geometry().page as usize..];
        let is_erase = if flash.is_on() && !self.equipment.has_witness {
            id_page.starts_with(&NO_MACHINE_ID)
        } else {
            self.slots[board].program.buttons == [Button::Erase]
        };
        if is_erase { self.note_erase(board, now, flash) } else { self.note_rescue(board, now, flash) }
    }

    fn note_stop(&mut self, board: usize) {
        self.slots[board].program = Program::default();
    }

    fn history_of(&self, board: usize) -> Option<u32> {
        self.present.filter(|_| self.slots[board].log.lineage == self.present)
    }
}
