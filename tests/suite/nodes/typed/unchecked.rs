//! The size setting `TypedState::TYPE_CHECKS`, which an update can switch off and on again.

use quoring::typed::TypedState;
use serde::{Deserialize, Serialize};

use super::probes::Asserted;
use super::{Board, start};
use crate::*;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Sum<const CHECKS: bool>(u16);

impl<const CHECKS: bool> TypedState for Sum<CHECKS> {
    type Command = u8;
    type Reply = u16;

    const TYPE_CHECKS: bool = CHECKS;

    fn apply(&mut self, add: u8) -> u16 {
        self.0 += u16::from(add);
        self.0
    }
}

/// Updates a follower, and then lets a blank node of each firmware restore the other's snapshot.
fn switch<const OLD: bool, const NEW: bool>() {
    let (cluster, [leader, follower, other]) = start::<Sum<OLD>, 3>(&Sum(0));
    (0..12).for_each(|_| _ = leader.propose(&100).unwrap());
    let updated = Board::<Sum<NEW>, 3>::install(follower.node, &Sum(0), |_| {});
    cluster.leader();
    assert_eq!(updated.read().0, 1200);
    follower.node.erase();
    let updated = updated.restart();
    sleep(ms(4000));
    leader.node.hand_over(updated.node);
    (0..12).for_each(|_| _ = updated.propose(&100).unwrap());
    other.node.erase();
    let blank = other.restart();
    sleep(ms(4000));
    assert_eq!(blank.read().0, 2400);
    assert_eq!(cluster.each(|node| node.halted()), [None; 3]);
}

#[test]
fn nodes_with_and_without_checks_read_each_others_snapshots() {
    on_both_front_ends(switch::<true, false>);
    on_both_front_ends(switch::<false, true>);
}

/// Each snapshot wears the flash.
#[test]
fn a_restart_needs_no_new_snapshot() {
    on_both_front_ends(|| {
        let cluster = Setup::small().tune(|config| config.snapshot_after = 4096).start();
        let boards = cluster.each(|node| Board::<Sum<false>, 3>::install(node, &Sum(0), |_| {}));
        boards[0].propose(&1).unwrap();
        sleep(ms(4000));
        let snapshots = cluster.each(|node| node.status().snapshot);
        let boards: Vec<_> = boards.into_iter().map(Board::restart).collect();
        assert_eq!(boards[0].propose(&1), Ok(2));
        sleep(ms(4000));
        assert_eq!(cluster.each(|node| node.status().snapshot), snapshots);
    });
}

#[test]
fn a_conversion_gets_only_real_commands() {
    #[derive(Clone, Serialize, Deserialize)]
    struct Valve(u8);

    impl TypedState for Valve {
        type Command = Asserted;
        type Reply = ();

        const TYPE_CHECKS: bool = false;

        fn apply(&mut self, Asserted(milliamps): Asserted) {
            self.0 = milliamps;
        }
    }

    on_both_front_ends(|| {
        let (cluster, [leader, follower, _]) = start::<Valve, 1>(&Valve(4));
        (4..=20).for_each(|milliamps| leader.propose(&Asserted(milliamps)).unwrap());
        let follower = follower.restart();
        cluster.leader();
        assert_eq!(follower.read().0, 20);
    });
}
