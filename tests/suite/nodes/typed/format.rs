//! The fingerprint in a snapshot: the example of `drivers/SNAPSHOT.md`, and damaged trailers.

use quoring::plain::{PIECE, StateMachine, block_on};
use quoring::typed::{Replica, TypedState};
use serde::{Deserialize, Serialize};

use super::{Board, start};
use crate::*;

const STATE: usize = 3;
const CELL: usize = 11;

#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
struct Range {
    low: u16,
    high: u16,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Swapped {
    high: u16,
    low: u16,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Raise(u16),
    Clear,
}

impl TypedState for Range {
    type Command = Command;
    type Reply = ();

    fn apply(&mut self, command: Command) {
        *self = match command {
            Command::Raise(high) => Self { low: 10, high },
            Command::Clear => Self::default(),
        };
    }
}

impl TypedState for Swapped {
    type Command = Command;
    type Reply = ();

    fn apply(&mut self, _: Command) {}
}

/// Returns the example of this version of the format.
fn example_of(version: u8) -> Vec<u8> {
    let page = std::fs::read_to_string("../../drivers/SNAPSHOT.md").unwrap();
    let (_, block) = page.split_once(&format!("```typed-state-{version}")).unwrap();
    let digits: Vec<_> = block.chars().take_while(|&c| c != '`').filter_map(|c| c.to_digit(16)).collect();
    digits.chunks(2).map(|pair| (16 * pair[0] + pair[1]) as u8).collect()
}

fn example() -> Vec<u8> {
    example_of(3)
}

fn restore<S: TypedState + Default + Clone>(mut bytes: &[u8]) -> Result<S, RestoreError> {
    let mut replica = Replica::<S, 6>::new(S::default());
    block_on(Application::restore(&mut replica, &mut bytes)).map(|()| S::clone(&replica))
}

#[test]
fn a_node_saves_the_example() {
    on_both_front_ends(|| {
        let (cluster, [leader, ..]) = start::<Range, 6>(&Range::default());
        (0..8).for_each(|_| leader.propose(&Command::Raise(300)).unwrap());
        // Only a polled replica shows its last snapshot.
        if front_end() == FrontEnd::Plain {
            let (mut saved, mut piece) = (Vec::<u8>::new(), [0; PIECE]);
            while let len @ 1.. = StateMachine::save(&*leader.owned(), saved.len(), &mut piece) {
                saved.extend(&piece[..len]);
            }
            assert_eq!(saved, example());
        }
        let restarted = leader.restart();
        cluster.leader();
        assert_eq!(restarted.read(), Range { low: 10, high: 300 });
    });
}

#[test]
fn the_examples_open_only_with_their_own_type() {
    for example in [2, 3].map(example_of) {
        assert_eq!(restore(&example), Ok(Range { low: 10, high: 300 }));
        assert_eq!(restore::<Swapped>(&example).err(), Some(RestoreError::StateTypeChanged));
    }
}

/// Quoring 0.1.5 has saved such snapshots after an update that appended a field.
#[test]
fn short_commands_can_follow_only_a_snapshot_of_version_2() {
    #[derive(Clone, Default, Serialize, Deserialize)]
    struct Same(Range);

    #[derive(Serialize, Deserialize)]
    enum Longer {
        Raise(u16),
        Clear,
        Shift { by: u16 },
    }

    impl TypedState for Same {
        type Command = Longer;
        type Reply = ();

        fn apply(&mut self, _: Longer) {}
    }

    let admits = |version, command: &[u8]| {
        let mut replica = Replica::<Same, 6>::new(Same::default());
        block_on(Application::restore(&mut replica, &mut example_of(version).as_slice())).unwrap();
        Application::known_commands(&replica).unwrap()(command).is_ok()
    };
    assert_eq!([2, 3].map(|version| admits(version, &[2])), [true, false]);
    assert!(!admits(2, &[2, 200]), "this ends within a field");
}

/// A leader in C may have sent any of the cells, as zeros.
#[test]
fn a_trailer_in_which_zeros_replace_cells_has_the_same_checksum_and_is_ignored() {
    for zeroed in 1..16 {
        let mut bytes = example();
        let cells = bytes[STATE..].chunks_mut(CELL).enumerate();
        cells.filter(|(cell, _)| zeroed >> cell & 1 == 1).for_each(|(_, cell)| cell.fill(0));
        assert_eq!(DEFAULT_CRC32C(0, &bytes), DEFAULT_CRC32C(0, &example()));
        assert_eq!(restore(&bytes), Ok(Range { low: 10, high: 300 }), "{zeroed:04b}");
    }
}

#[test]
fn a_snapshot_without_a_fingerprint_must_end_between_outermost_fields() {
    #[derive(Clone, Default, Serialize, Deserialize)]
    struct Nested([Range; 2]);

    impl TypedState for Nested {
        type Command = ();
        type Reply = ();

        fn apply(&mut self, (): ()) {}
    }

    assert_eq!(restore(&[10]), Ok(Range { low: 10, high: 0 }));
    assert_eq!(restore::<Range>(&[10, 0xAC]).err(), Some(RestoreError::StateTypeChanged));
    assert_eq!(restore::<Nested>(&[10, 20]).err(), Some(RestoreError::StateTypeChanged));
}

#[test]
fn a_cluster_that_starts_in_a_trial_writes_fingerprints() {
    on_both_front_ends(|| {
        let trial = |config: &mut Config| config.hold_command_version(0);
        let cluster = Setup::small().tune(|config| config.snapshot_after = 4).start();
        let boards = cluster.each(|node| Board::<_, 6>::install(node, &Range::default(), trial));
        (0..12).for_each(|_| boards[0].propose(&Command::Raise(300)).unwrap());
        let swapped = Board::<_, 6>::install(boards[0].node, &Swapped::default(), trial);
        sleep(ms(4000));
        assert_eq!(swapped.node.halted(), Some(Halt::StateTypeChanged));
    });
}

/// Each snapshot wears the flash.
#[test]
fn a_restart_needs_no_new_snapshot() {
    on_both_front_ends(|| {
        let cluster = Setup::small().tune(|config| config.snapshot_after = 4096).start();
        let boards = cluster.each(|node| Board::<_, 6>::install(node, &Range::default(), |_| {}));
        boards[0].propose(&Command::Raise(300)).unwrap();
        sleep(ms(4000));
        let snapshots = cluster.each(|node| node.status().snapshot);
        assert!(snapshots.iter().all(|&last| last > LogIndex(0)), "{snapshots:?}");
        let boards: Vec<_> = boards.into_iter().map(Board::restart).collect();
        boards[0].propose(&Command::Clear).unwrap();
        sleep(ms(4000));
        assert_eq!(cluster.each(|node| node.status().snapshot), snapshots);
    });
}

#[test]
fn the_fingerprint_reaches_a_blank_node_despite_lost_chunks_and_power_cuts() {
    on_both_front_ends(|| {
        for seed in 0..short_or_full(20, 500) {
            let (cluster, [leader, follower, _]) = start::<Range, 6>(&Range::default());
            (0..8).for_each(|_| leader.propose(&Command::Raise(300)).unwrap());
            sleep(ms(4000));
            let (mut random, mut losses) = (Random::new(seed), Random::new(!seed));
            cluster.links.filter(move |_, _, _| !losses.one_in(4));
            follower.node.erase();
            Board::<_, 6>::install(follower.node, &Range::default(), |_| {});
            for _ in 0..4 {
                sleep(ms(random.below(1500) as u64));
                Board::<_, 6>::install(cluster.starting_at(0)[random.below(3)], &Range::default(), |_| {});
            }
            cluster.links.heal();
            sleep(ms(20_000));
            assert_eq!(cluster.each(|node| node.halted()), [None; 3], "seed {seed}");
            let swapped = Board::<_, 6>::install(follower.node, &Swapped::default(), |_| {});
            sleep(ms(4000));
            assert_eq!(swapped.node.halted(), Some(Halt::StateTypeChanged), "seed {seed}");
            let restored = Board::<_, 6>::install(follower.node, &Range::default(), |_| {});
            cluster.leader();
            assert_eq!(restored.read(), Range { low: 10, high: 300 }, "seed {seed}");
        }
    });
}

#[test]
fn a_blank_node_keeps_the_fingerprint_that_arrives_before_its_application_starts() {
    let (_, [leader, follower, _]) = start::<Range, 6>(&Range::default());
    (0..300).for_each(|_| leader.propose(&Command::Raise(300)).unwrap());
    follower.node.erase();
    follower.node.reboot_with(async |_, committed| {
        let _idle = committed;
        std::future::pending().await
    });
    sleep(ms(8000));
    assert!(follower.node.status().snapshot > LogIndex(0));
    let swapped = Board::<_, 6>::install(follower.node, &Swapped::default(), |_| {});
    sleep(ms(4000));
    assert_eq!(swapped.node.halted(), Some(Halt::StateTypeChanged));
}

#[test]
fn another_initial_value_does_not_change_the_state_of_a_young_cluster() {
    on_both_front_ends(|| {
        let cluster = Setup::small().tune(|config| config.snapshot_after = 4096).start();
        let first = Range { low: 1, high: 2 };
        cluster.each(|node| Board::<_, 6>::install(node, &first, |_| {}));
        sleep(ms(4000));
        let updated = Board::<_, 6>::install(cluster.starting_at(0)[0], &Range::default(), |_| {});
        sleep(ms(4000));
        assert_eq!(updated.read(), first);
    });
}
