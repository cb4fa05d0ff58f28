//! Firmware that is taken back: that works, or it is refused with advice that works.

use std::cell::Cell;
use std::rc::Rc;

use quoring::{Capabilities, Config, Duration, FirmwareError, Halt};
use quoring_kit::{Cluster, Mailboxes};

type Firmware = fn(&mut Config);

const OLD: Firmware = |config| config.command_version = 1;
const NEW: Firmware = |config| config.command_version = 2;
const ON_TRIAL: Firmware = |config| {
    config.command_version = 2;
    config.hold_command_version(1);
};
const WITHOUT_TIME: Firmware = |config| config.capabilities = Capabilities::CLIENTS;
const WITH_TIME: Firmware = |_| {};
const WITH_STAMPS: Firmware = |config| config.time_stamps = true;

const VERSION_1: Capabilities = Capabilities::NONE.with_command_version(1);
const TOO_OLD: Halt = Halt::Firmware { command_version: 2 };

/// Longer than it takes to elect a leader and to ask all members.
const SOON: Duration = Duration::from_millis(4000);

/// The numbers of entries between snapshots: none is taken, or many are.
const SNAPSHOTS: [u32; 2] = [1000, 4];

struct Boards {
    cluster: Cluster<Mailboxes, { 16 * 1024 }, 4096>,
    /// The firmware of the next node that starts.
    firmware: Rc<Cell<Firmware>>,
    commands: Cell<u64>,
}

impl Boards {
    fn new(firmware: Firmware, snapshot_after: u32) -> Self {
        let firmware = Rc::new(Cell::new(firmware));
        let next = Rc::clone(&firmware);
        let cluster = Cluster::sized::<256, 64, 16, 8>(move |config: &mut Config| {
            config.snapshot_after = snapshot_after;
            next.get()(config);
        });
        cluster.run(cluster.sleep(SOON));
        Self { cluster, firmware, commands: Cell::new(0) }
    }

    fn install(&self, node: usize, firmware: Firmware) {
        self.firmware.set(firmware);
        self.cluster.reboot(node);
        self.cluster.run(self.cluster.sleep(SOON));
    }

    /// Installs firmware node by node. All nodes must apply commands after each.
    fn install_on_all(&self, firmware: Firmware) {
        for node in 0..3 {
            self.install(node, firmware);
            self.assert_all_work();
        }
    }

    fn propose(&self, leader: usize) {
        let first = self.commands.replace(self.commands.get() + 5);
        self.cluster.run(self.cluster.propose(leader, first..self.commands.get()));
    }

    /// Checks that all nodes apply new commands, and have lost none.
    fn assert_all_work(&self) {
        assert_eq!(self.halts(), [None; 3]);
        self.propose(self.roles().0);
        self.cluster.run(self.cluster.agree(self.commands.get() as usize));
    }

    fn check(&self, firmware: Capabilities) -> Result<(), FirmwareError> {
        self.cluster.run(self.cluster.node(0).check_firmware(firmware))
    }

    fn roles(&self) -> (usize, [usize; 2]) {
        self.cluster.run(self.cluster.roles())
    }

    fn halts(&self) -> [Option<Halt>; 3] {
        [0, 1, 2].map(|node| self.cluster.application(node).halted())
    }

    fn versions(&self) -> [u8; 3] {
        [0, 1, 2].map(|node| self.cluster.node(node).command_version())
    }
}

/// covers: K6
#[test]
fn each_of_the_two_steps_of_an_update_can_be_taken_back() {
    for snapshot_after in SNAPSHOTS {
        let boards = Boards::new(OLD, snapshot_after);
        for (firmware, version) in [(ON_TRIAL, 1), (OLD, 1), (ON_TRIAL, 1), (NEW, 2), (ON_TRIAL, 2)] {
            boards.install_on_all(firmware);
            assert_eq!(boards.versions(), [version; 3]);
            assert_eq!(boards.check(VERSION_1).is_ok(), version == 1);
        }
        assert_eq!(boards.cluster.application(0).restored() > 0, snapshot_after == SNAPSHOTS[1]);
    }
}

#[test]
fn one_member_holds_the_version_under_every_leader() {
    let boards = Boards::new(ON_TRIAL, 1000);
    boards.install(0, NEW);
    boards.install(1, NEW);
    for _ in 0..3 {
        let leader = boards.roles().0;
        let successor = quoring_kit::node_id((leader + 1) % 3);
        boards.cluster.run(boards.cluster.node(leader).transfer(Some(successor))).expect("it is up to date");
        boards.cluster.run(boards.cluster.sleep(SOON));
        assert_eq!(boards.versions(), [1; 3]);
    }
}

#[test]
fn a_node_goes_back_while_the_last_one_is_updated() {
    for is_off_meanwhile in [false, true] {
        let boards = Boards::new(OLD, 1000);
        boards.install(0, NEW);
        boards.install(1, NEW);
        if boards.roles().0 == 2 {
            boards.cluster.run(boards.cluster.node(2).transfer(None)).expect("all are up to date");
            boards.cluster.run(boards.cluster.sleep(SOON));
        }
        // The leader has heard that this node has new firmware.
        let follower = 1 - boards.roles().0;
        if is_off_meanwhile {
            boards.cluster.kill(follower);
        } else {
            boards.install(follower, OLD);
        }
        boards.install(2, NEW);
        boards.install(follower, OLD);
        assert_eq!(boards.versions(), [1; 3]);
        boards.assert_all_work();
        boards.install(follower, NEW);
        assert_eq!(boards.versions(), [2; 3]);
    }
}

#[test]
fn a_step_too_far_is_refused_on_each_node_and_the_advice_works() {
    for snapshot_after in SNAPSHOTS {
        let boards = Boards::new(OLD, snapshot_after);
        boards.install_on_all(NEW);
        assert_eq!(boards.check(VERSION_1), Err(FirmwareError::CommandVersion(2)));
        boards.install(0, OLD);
        assert_eq!(boards.halts(), [Some(TOO_OLD), None, None]);
        boards.propose(boards.cluster.run(boards.cluster.leader_among([1, 2])));

        // The last node never hears a leader.
        boards.install(1, OLD);
        boards.install(2, OLD);
        assert_eq!(boards.halts(), [Some(TOO_OLD); 3]);
        assert!((0..3).all(|node| boards.cluster.applied(node).is_empty()));
        assert!(TOO_OLD.to_string().ends_with("the old code with Config::command_version = 2"));
        (0..3).for_each(|node| boards.install(node, NEW));
        boards.assert_all_work();
    }
}

#[test]
fn a_spare_board_with_old_firmware_applies_no_new_command() {
    for snapshot_after in SNAPSHOTS {
        let boards = Boards::new(NEW, snapshot_after);
        boards.assert_all_work();
        let (leader, [spare, _]) = boards.roles();
        boards.cluster.erase(spare);
        boards.install(spare, OLD);
        assert_eq!((boards.halts()[spare], boards.cluster.applied(spare).len()), (Some(TOO_OLD), 0));
        boards.propose(leader);
        boards.install(spare, ON_TRIAL);
        boards.assert_all_work();
    }
}

#[test]
fn time_stamps_are_switched_on_and_back() {
    for snapshot_after in SNAPSHOTS {
        let boards = Boards::new(WITHOUT_TIME, snapshot_after);
        for firmware in [WITH_TIME, WITHOUT_TIME, WITH_TIME, WITH_STAMPS, WITH_TIME] {
            boards.install_on_all(firmware);
        }
        assert_eq!(boards.check(Capabilities::TIME), Ok(()));
        assert_eq!(boards.check(Capabilities::NONE), Err(FirmwareError::TimeStamps));
        boards.install(0, WITHOUT_TIME);
        assert!(boards.halts()[0].expect("two steps back").to_string().ends_with("with the feature `time`"));
        boards.install(0, WITH_TIME);
        boards.assert_all_work();
    }
}
