//! Firmware that is updated node by node. Taking it back works, or is refused with advice that
//! works.

use crate::*;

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
const SOON: Duration = ms(4000);

/// The numbers of entries between snapshots: none is taken, or many are.
const SNAPSHOTS: [u32; 2] = [1000, 4];

struct Boards {
    nodes: Nodes,
    commands: Cell<usize>,
}

impl Boards {
    fn new(firmware: Firmware, snapshot_after: u32) -> Self {
        let nodes = Setup::tuned(move |config| config.snapshot_after = snapshot_after).logs(16 * 1024, 4096).start();
        nodes.each(|node| node.install(firmware));
        sleep(SOON);
        Self { nodes, commands: Cell::new(0) }
    }

    /// Installs firmware on one node after the other.
    fn install(&self, nodes: &[usize], firmware: Firmware) {
        for &node in nodes {
            self.nodes[node].install(firmware);
            sleep(SOON);
        }
    }

    /// Does so on all nodes. All must apply commands after each.
    fn install_on_all(&self, firmware: Firmware) {
        for node in 0..3 {
            self.install(&[node], firmware);
            self.assert_all_work();
        }
    }

    fn commit(&self) {
        self.nodes.leader().commit_numbers(0..5);
        self.commands.update(|count| count + 5);
    }

    /// Checks that all nodes apply new commands, and have lost none.
    fn assert_all_work(&self) {
        assert_eq!(self.halts(), [None; 3]);
        self.commit();
        self.nodes.agree(self.commands.get());
    }

    fn check(&self, firmware: Capabilities) -> Result<(), FirmwareError> {
        self.nodes[0].check_firmware(firmware).wait()
    }

    fn halts(&self) -> Vec<Option<Halt>> {
        self.nodes.each(|node| node.application().halt.get())
    }

    fn versions(&self) -> Vec<u8> {
        self.nodes.each(|node| node.command_version())
    }
}

#[test]
fn the_version_increases_after_the_last_member_was_updated() {
    on_both_front_ends(|| {
        let boards = Boards::new(|_| {}, 20);
        for (node, version) in [(0, 0), (1, 0), (2, 2)] {
            boards.install(&[node], NEW);
            boards.assert_all_work();
            assert_eq!(boards.versions(), [version; 3], "after the update of node {node}");
        }
        // A member that is silent does not hold up later leaders.
        boards.nodes.leader().kill();
        sleep(SOON);
        assert_eq!(boards.versions(), [2; 3]);
    });
}

/// The last node has old firmware, or holds the version.
#[test]
fn the_version_is_what_all_members_know_under_every_leader() {
    on_both_front_ends(|| {
        for last in [OLD, ON_TRIAL] {
            let boards = Boards::new(last, 20);
            boards.install(&[0], |config| config.command_version = 9);
            boards.install(&[1], |config| config.command_version = 4);
            for _ in 0..3 {
                let [leader, successor, _] = boards.nodes.roles();
                leader.hand_over(successor);
                sleep(SOON);
                assert_eq!(boards.versions(), [1; 3]);
            }
            boards.install(&[2], |config| config.command_version = 5);
            assert_eq!(boards.versions(), [4; 3]);
        }
    });
}

#[test]
fn each_of_the_two_steps_of_an_update_can_be_taken_back() {
    on_both_front_ends(|| {
        for snapshot_after in SNAPSHOTS {
            let boards = Boards::new(OLD, snapshot_after);
            for (firmware, version) in [(ON_TRIAL, 1), (OLD, 1), (ON_TRIAL, 1), (NEW, 2), (ON_TRIAL, 2)] {
                boards.install_on_all(firmware);
                assert_eq!((boards.versions(), boards.check(VERSION_1).is_ok()), (vec![version; 3], version == 1));
            }
            assert_eq!(boards.nodes[0].application().restored.get() > 0, snapshot_after == SNAPSHOTS[1]);
        }
    });
}

#[test]
fn a_node_goes_back_while_the_last_one_is_updated() {
    on_both_front_ends(|| {
        // Node 1 has old firmware meanwhile, or is off.
        for meanwhile in [&[1][..], &[]] {
            let boards = Boards::new(OLD, 1000);
            boards.install(&[0, 1], NEW);
            // The leader hears that node 1 has new firmware.
            boards.nodes.led_by_first();
            sleep(SOON);
            boards.nodes[1].kill();
            boards.install(meanwhile, OLD);
            boards.install(&[2], NEW);
            boards.install(&[1], OLD);
            assert_eq!(boards.versions(), [1; 3]);
            boards.assert_all_work();
            boards.install(&[1], NEW);
            assert_eq!(boards.versions(), [2; 3]);
        }
    });
}

#[test]
fn a_step_too_far_is_refused_on_each_node_and_the_advice_works() {
    on_both_front_ends(|| {
        for snapshot_after in SNAPSHOTS {
            let boards = Boards::new(OLD, snapshot_after);
            boards.install_on_all(NEW);
            assert_eq!(boards.check(VERSION_1), Err(FirmwareError::CommandVersion(2)));
            boards.install(&[0], OLD);
            assert_eq!(boards.halts(), [Some(TOO_OLD), None, None]);
            boards.commit();
            // The last node never hears a leader.
            boards.install(&[1, 2], OLD);
            assert_eq!((boards.halts(), &*boards.nodes.history()), (vec![Some(TOO_OLD); 3], ""));
            assert!(TOO_OLD.to_string().ends_with("the old code with Config::command_version = 2"));
            boards.install(&[0, 1, 2], NEW);
            boards.assert_all_work();
        }
    });
}

#[test]
fn a_spare_board_with_old_firmware_applies_no_new_command() {
    on_both_front_ends(|| {
        for snapshot_after in SNAPSHOTS {
            let boards = Boards::new(NEW, snapshot_after);
            boards.assert_all_work();
            let [_, spare, _] = boards.nodes.roles();
            spare.erase();
            boards.install(&[spare.number], OLD);
            assert_eq!((boards.halts()[spare.number], &*spare.history()), (Some(TOO_OLD), ""));
            boards.commit();
            boards.install(&[spare.number], ON_TRIAL);
            boards.assert_all_work();
        }
    });
}

#[test]
fn time_stamps_are_switched_on_and_back() {
    on_both_front_ends(|| {
        for snapshot_after in SNAPSHOTS {
            let boards = Boards::new(WITHOUT_TIME, snapshot_after);
            for firmware in [WITH_TIME, WITHOUT_TIME, WITH_TIME, WITH_STAMPS, WITH_TIME] {
                boards.install_on_all(firmware);
            }
            assert_eq!(boards.check(Capabilities::TIME), Ok(()));
            assert_eq!(boards.check(Capabilities::NONE), Err(FirmwareError::TimeStamps));
            boards.install(&[0], WITHOUT_TIME);
            assert!(boards.halts()[0].expect("two steps back").to_string().ends_with("with the feature `time`"));
            boards.install(&[0], WITH_TIME);
            boards.assert_all_work();
        }
    });
}

/// Its own log may be out of date. A polled node waits for a leader instead.
#[test]
fn a_node_without_a_leader_does_not_say_which_firmware_can_run() {
    let (_, [_, node, _]) = elect();
    node.isolate();
    assert!(matches!(node.check_firmware(Capabilities::ALL).wait(), Err(FirmwareError::Refused(_))));
}
