//! Maintenance decisions: joining or commissioning a machine, rescuing it, and erasing a board.

use quoring_core::{Duration, Instant, NodeId, NodeSet, Wait};

use super::BOARDS;
use super::buttons::{BEGIN, Buttons, ERASE};
use super::inbox::MaintenanceInbox;
use crate::controller::gate::Neighbors;

/// A board announces itself once a second, and counts as absent after this time.
pub(super) const SILENCE: Duration = Duration::from_millis(2500);
/// After its start, a board hears each running one within this time.
const FIRST_ANNOUNCEMENT: Duration = Duration::from_millis(1100);
/// A blank board joins a machine when it has heard no other one for this time.
const LISTENING: Duration = Duration::from_millis(3000);
/// A repair needs this long without a leader.
const NO_LEADER: Duration = Duration::from_millis(10_000);
/// The other boards adopt a new machine's id within this time, and respond within this many
/// election timeouts.
const COMMISSIONING: Duration = Duration::from_millis(10_000);
const COMMISSIONING_TIMEOUTS: u32 = 5;

/// What a board knows of its buttons and of the other boards.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MaintenanceRules {
    buttons: Buttons,
    /// What each board has last announced, and until when that counts.
    announced: [u32; BOARDS],
    heard_until: [Instant; BOARDS],
    /// The last id that was announced, and since when no other one was.
    heard_machine: u32,
    heard_machine_since: Instant,
    /// Until when another board counts as present because of its reason frame. A board with an
    /// error sends no announcements.
    reason_heard_until: Instant,
    /// The first cycle.
    started_at: Option<Instant>,
    commissioning_until: Instant,
    /// No repair is allowed before this time, because a leader was known.
    repairs_from: Instant,
}

/// The board in one cycle.
#[derive(Clone, Copy, Debug)]
pub(super) struct BoardStatus {
    /// The time of its clock.
    pub(super) now: Instant,
    /// Its node id.
    pub(super) id: NodeId,
    /// All boards of the machine, at most [`BOARDS`].
    pub(super) boards: NodeSet,
    /// Its node's election timeout.
    pub(super) election_timeout: Duration,
    /// The id of its machine; 0 while it has none.
    pub(super) machine: u32,
    /// The buttons that are down: 1 for BEGIN, 2 for ERASE.
    pub(super) buttons: u8,
    /// The button that a maintenance tool has pressed, or 0.
    pub(super) pressed: u8,
    /// Whether its node has failed to start, or has halted.
    pub(super) has_error: bool,
    /// Whether that is only because the log needs other firmware.
    pub(super) needs_other_firmware: bool,
    /// Its node, once that has started.
    pub(super) node: Option<NodeStatus>,
}

/// The node of a board in one cycle.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeStatus {
    /// Whether its log has an entry.
    pub(super) has_entries: bool,
    /// Whether it recovers its log from the others.
    pub(super) is_recovering: bool,
    /// The leader that it knows.
    pub(super) leader: Option<NodeId>,
    /// The voters in its log.
    pub(super) voters: NodeSet,
    /// What it waits for, if it knows no leader.
    pub(super) wait: Option<Wait>,
}

/// What a board must do in this cycle, in this order.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MaintenanceActions {
    /// Store this machine id, and then start the node with it.
    pub(super) join: Option<u32>,
    /// Confirm a new cluster, if the node finds one.
    pub(super) commission: bool,
    /// Announce this machine id, or 0 for a board without a log.
    pub(super) announce: Option<u32>,
    /// The machine was rescued: stop it, and then make all boards voters.
    pub(super) is_rescued: bool,
    /// The effect of a button.
    pub(super) action: Option<ButtonAction>,
}

/// The effect of a button.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ButtonAction {
    /// Choose a random id for a new machine, and store it.
    CreateMachine,
    /// Stop the node, make it the only voter of its log, and reset the board.
    Rescue,
    /// Stop the node, erase its log and then the machine id, and reset the board.
    Erase,
}

impl BoardStatus {
    const fn runs(&self) -> bool {
        self.node.is_some() && !self.has_error
    }

    fn has_log(&self) -> bool {
        self.node.is_some_and(|node| node.has_entries && !node.is_recovering)
    }

    fn others(&self) -> NodeSet {
        self.boards.without(self.id)
    }

    /// Spares in all other slots show that the old cluster is gone, and not merely unplugged.
    fn are_other_logs_lost(&self) -> bool {
        let wait = self.node.and_then(|node| node.wait);
        matches!(wait, Some(Wait::LostLogs { recovering }) if self.others().difference(recovering).is_empty())
    }

    fn is_only_voter(&self) -> bool {
        self.node.is_some_and(|node| node.voters == NodeSet::EMPTY.with(self.id))
    }
}

impl MaintenanceRules {
    /// Records the frames of the machine's boards since the last cycle.
    pub(super) fn hear(&mut self, board: &BoardStatus, inbox: &MaintenanceInbox) {
        let heard = self.announced.iter_mut().zip(&mut self.heard_until);
        for (other, (announced, until)) in heard.take(board.boards.len() as usize).enumerate() {
            let Some(machine) = inbox.take_announcement(other) else { continue };
            *announced = machine;
            *until = board.now + SILENCE;
            if machine != 0 && machine != self.heard_machine {
                self.heard_machine = machine;
                self.heard_machine_since = board.now;
            }
        }
        if inbox.take_reason() {
            self.reason_heard_until = board.now + SILENCE;
        }
    }

    /// Runs one cycle.
    pub(super) fn step(&mut self, board: &BoardStatus) -> MaintenanceActions {
        let mut actions = MaintenanceActions::default();
        let leader = board.node.and_then(|node| node.leader);
        if !board.has_error {
            actions.join = self.machine_to_join(board);
            if board.node.is_some_and(|node| node.has_entries) {
                self.commissioning_until = Instant(0);
            }
            // Board 0 announces a new id until the others have started with it.
            let is_founding = board.now < self.commissioning_until;
            actions.commission = is_founding && board.node.is_some();
            actions.announce = Some(if is_founding || board.has_log() { board.machine } else { 0 });
            // After a rescue, this board is the only voter.
            let has_spares = board.boards != NodeSet::EMPTY.with(board.id);
            // A spare in its place later copies the entry that says so.
            let is_copy = leader.is_some_and(|leader| leader != board.id) || !board.has_log();
            actions.is_rescued = board.is_only_voter() && has_spares && !is_copy;
        }
        if leader.is_some() {
            self.repairs_from = board.now + NO_LEADER;
        }
        let is_quiet = !board.runs() || board.now >= self.repairs_from;
        match self.buttons.update(board.now, board.buttons) | board.pressed {
            // A sole voter is always the leader, so it could otherwise never be erased.
            ERASE if (is_quiet || board.is_only_voter()) && self.may_erase(board) => {
                actions.action = Some(ButtonAction::Erase)
            }
            BEGIN if is_quiet && !board.has_error => self.begin(board, &mut actions),
            _ => {}
        }
        actions
    }

    /// Returns whether the other boards belong to this one's machine.
    pub(super) fn neighbors(&mut self, board: &BoardStatus) -> Neighbors {
        let is_early = board.now < *self.started_at.get_or_insert(board.now) + FIRST_ANNOUNCEMENT;
        let is_foreign = |other| self.announcement(board.now, other).is_some_and(|it| it != 0 && it != board.machine);
        if board.boards.iter().any(is_foreign) {
            Neighbors::OtherMachine
        } else if is_early && board.others().iter().any(|other| self.announcement(board.now, other).is_none()) {
            Neighbors::Unknown
        } else {
            Neighbors::SameMachine
        }
    }

    /// A blank board joins the boards that have a log. It waits while they disagree, because one of
    /// them is from another machine.
    fn machine_to_join(&self, board: &BoardStatus) -> Option<u32> {
        let is_agreed = self.heard_machine != 0 && board.now - self.heard_machine_since >= LISTENING;
        (board.machine == 0 && is_agreed).then_some(self.heard_machine)
    }

    fn may_erase(&self, board: &BoardStatus) -> bool {
        let heard = || board.boards.iter().filter_map(|other| self.announcement(board.now, other));
        // If other boards are present, this one may have the last copy of the log.
        let hears_none = heard().next().is_none();
        if board.needs_other_firmware {
            // Its log is intact. The other boards may have halted for the same reason.
            let has_moved = heard().any(|machine| machine != 0 && machine != board.machine);
            return has_moved || hears_none && board.now >= self.reason_heard_until;
        }
        hears_none || !board.runs()
    }

    fn begin(&mut self, board: &BoardStatus, actions: &mut MaintenanceActions) {
        if board.has_log() {
            actions.action = board.are_other_logs_lost().then_some(ButtonAction::Rescue);
            return;
        }
        // The boards of a new machine run no node yet, so only their announcements show them.
        let are_others_blank = board.others().iter().all(|other| self.announcement(board.now, other) == Some(0));
        actions.commission = board.node.is_some();
        if board.id.get() == 0 && are_others_blank {
            actions.action = (board.machine == 0 && actions.join.is_none()).then_some(ButtonAction::CreateMachine);
            self.commissioning_until = board.now + COMMISSIONING + board.election_timeout.times(COMMISSIONING_TIMEOUTS);
        }
    }

    /// Returns what a board announces, unless it is silent.
    fn announcement(&self, now: Instant, board: NodeId) -> Option<u32> {
        let board = usize::from(board.get());
        self.announced.get(board).copied().filter(|_| self.heard_until.get(board).is_some_and(|&until| now < until))
    }
}
