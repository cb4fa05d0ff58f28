//! Old commands that lack a field. They are padded with zeros only if a fingerprint has shown that
//! the field was appended.

use std::marker::PhantomData;

use quoring::typed::{Error, TypedState};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Board;
use crate::*;

/// Longer than an election, and than the recovery of a blank node.
const SOON: Duration = ms(4000);

trait Command: Clone + Serialize + DeserializeOwned + 'static {
    const TYPE_CHECKS: bool = true;

    fn percent(self) -> u8;
}

#[derive(Clone, Serialize, Deserialize)]
struct Old {
    percent: u8,
}

/// The same in firmware that writes no fingerprint.
#[derive(Clone, Serialize, Deserialize)]
struct Unchecked {
    percent: u8,
}

impl Command for Unchecked {
    const TYPE_CHECKS: bool = false;

    fn percent(self) -> u8 {
        self.percent
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct Inserted {
    ramp: u8,
    percent: u8,
}

#[derive(Clone, Serialize, Deserialize)]
struct Appended {
    percent: u8,
    ramp: u8,
}

/// Its new field rejects the ones of a probe.
#[derive(Clone, Serialize, Deserialize)]
struct Zoned {
    percent: u8,
    zone: Zone,
}

#[derive(Clone, Serialize, Deserialize)]
struct ZonedFirst {
    zone: Zone,
    percent: u8,
}

#[derive(Clone, Serialize, Deserialize)]
enum Zone {
    Main,
}

/// A command type whose last variant is beyond the fingerprint's probes.
#[derive(Clone, Serialize, Deserialize)]
#[rustfmt::skip]
enum Large<C> {
    A0, A1, A2, A3, A4, A5, A6, A7, B0, B1, B2, B3, B4, B5, B6, B7,
    C0, C1, C2, C3, C4, C5, C6, C7, D0, D1, D2, D3, D4, D5, D6, D7,
    Run(C),
}

macro_rules! commands {
    ($($type:ty)*) => {$(
        impl Command for $type {
            fn percent(self) -> u8 {
                self.percent
            }
        }
    )*};
}
commands!(Old Inserted Appended Zoned ZonedFirst);

impl<C: Command> Command for Large<C> {
    fn percent(self) -> u8 {
        if let Self::Run(command) = self { command.percent() } else { 0 }
    }
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(bound = "")]
struct Pump<C>(u8, PhantomData<C>);

impl<C: Command> TypedState for Pump<C> {
    type Command = C;
    type Reply = ();
    const TYPE_CHECKS: bool = C::TYPE_CHECKS;

    fn apply(&mut self, command: C) {
        self.0 = command.percent();
    }
}

fn install<C: Command>(node: Member) -> Board<Pump<C>, 8> {
    Board::install(node, &Pump(0, PhantomData), |_| {})
}

/// Starts a cluster that needs no regular snapshot, and returns its nodes, the leader first.
fn start<C: Command>() -> (Nodes, [Board<Pump<C>, 8>; 3]) {
    let cluster = Setup::small().tune(|config| config.snapshot_after = 4096).start();
    let mut boards = cluster.starting_at(0).map(install);
    boards.rotate_left(cluster.leader().number);
    (cluster, boards)
}

/// A watchdog restarts a halted node, so the halt must not depend on RAM.
fn assert_halts_at_each_start<C: Command>(node: Member) {
    for start in 0..3 {
        install::<C>(node);
        sleep(SOON);
        assert!(matches!(node.halted(), Some(Halt::UnknownCommand(_))), "start {start}: {:?}", node.halted());
    }
}

#[test]
fn an_inserted_field_without_a_fingerprint_halts_all_nodes_and_can_be_rolled_back() {
    on_both_front_ends(|| {
        let (cluster, [leader, ..]) = start::<Unchecked>();
        leader.propose(&Unchecked { percent: 80 }).unwrap();
        sleep(SOON);
        for _ in 0..3 {
            let updated = cluster.each(install::<Inserted>);
            sleep(SOON);
            // The last node may get no commit index from the halted ones.
            let halted = updated.iter().filter(|board| matches!(board.node.halted(), Some(Halt::UnknownCommand(_))));
            assert!(halted.count() > 0);
        }
        for board in cluster.each(install::<Unchecked>) {
            cluster.leader();
            assert_eq!(board.read().0, 80);
        }
    });
}

#[test]
fn a_node_does_not_take_its_own_fingerprint_for_that_of_older_peers() {
    on_both_front_ends(|| {
        let (_, [leader, follower, _]) = start::<Unchecked>();
        for _ in 0..2 {
            install::<Inserted>(follower.node);
            sleep(SOON);
        }
        assert!(follower.node.status().snapshot > LogIndex(0));
        leader.propose(&Unchecked { percent: 80 }).unwrap();
        assert_halts_at_each_start::<Inserted>(follower.node);
        follower.node.erase();
        assert_halts_at_each_start::<Inserted>(follower.node);
    });
}

#[test]
fn a_leader_without_an_older_fingerprint_refuses_a_short_command() {
    on_both_front_ends(|| {
        let (_, [leader, follower, _]) = start::<Unchecked>();
        install::<Inserted>(follower.node);
        sleep(SOON);
        leader.node.hand_over(follower.node);
        assert_eq!(leader.propose(&Unchecked { percent: 80 }), Err(Error::UnknownCommand));
    });
}

#[test]
fn an_inserted_field_beyond_the_fingerprint_halts_the_node() {
    on_both_front_ends(|| {
        let (_, [leader, follower, _]) = start::<Large<Old>>();
        leader.propose(&Large::Run(Old { percent: 80 })).unwrap();
        sleep(SOON);
        assert_halts_at_each_start::<Large<Inserted>>(follower.node);
    });
}

#[test]
fn a_field_that_rejects_the_probe_can_be_appended_but_not_inserted() {
    on_both_front_ends(|| {
        let (cluster, [leader, follower, other]) = start::<Old>();
        leader.propose(&Old { percent: 0 }).unwrap();
        leader.propose(&Old { percent: 80 }).unwrap();
        let updated = install::<Zoned>(follower.node);
        cluster.leader();
        assert_eq!(updated.read().0, 80);
        assert_halts_at_each_start::<ZonedFirst>(other.node);
    });
}

#[test]
fn an_appended_field_stays_zero_after_newer_snapshots_and_on_blank_nodes() {
    on_both_front_ends(|| {
        let (cluster, [leader, follower, other]) = start::<Old>();
        leader.propose(&Old { percent: 70 }).unwrap();
        let first = follower.node.status().snapshot;
        let updated = install::<Appended>(follower.node);
        sleep(SOON);
        assert!(follower.node.status().snapshot > first);
        leader.propose(&Old { percent: 80 }).unwrap();
        let updated = updated.restart();
        cluster.leader();
        assert_eq!(updated.read().0, 80);

        leader.node.hand_over(follower.node);
        other.node.erase();
        let blank = install::<Appended>(other.node);
        sleep(SOON);
        leader.propose(&Old { percent: 90 }).unwrap();
        let blank = blank.restart();
        cluster.leader();
        assert_eq!(blank.read().0, 90);
    });
}
