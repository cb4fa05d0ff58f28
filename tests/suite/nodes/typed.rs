//! Typed states on both front ends: commands, replies and their limits.

mod board;
mod changes;
mod command_memory;
mod conversions;
mod format;
mod kept_deadlines;
mod long_timers;
mod migration;
mod own_types;
mod probes;
mod round_trip;
mod short_commands;
mod unchecked;
mod updates;

use quoring::typed::{Error, Replica, TypedState};
use serde::{Deserialize, Serialize};

use self::board::Board;
use crate::*;

/// A list of words. The reply to each command is the whole list.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
struct Words(Vec<String>);

#[derive(Serialize, Deserialize)]
enum Edit {
    Add(String),
    Clear,
}

impl TypedState for Words {
    type Command = Edit;
    type Reply = String;

    fn apply(&mut self, edit: Edit) -> String {
        match edit {
            Edit::Add(word) => self.0.push(word),
            Edit::Clear => self.0.clear(),
        }
        self.0.concat()
    }
}

fn add(word: &str) -> Edit {
    Edit::Add(word.into())
}

/// Starts three boards that save a snapshot after four entries, the leader first.
fn start<S: TypedState + Clone + 'static, const BYTES: usize>(initial: &S) -> (Nodes, [Board<S, BYTES>; 3]) {
    let cluster = Setup::small().tune(|config| config.snapshot_after = 4).start();
    let mut boards = cluster.starting_at(0).map(|node| Board::install(node, initial, |_| {}));
    boards.rotate_left(cluster.leader().number);
    (cluster, boards)
}

#[test]
fn firmware_with_more_bytes_frees_a_log_that_a_long_state_has_filled() {
    on_both_front_ends(|| {
        let (cluster, mut boards) = start::<Words, 8>(&Words::default());
        let command = Replica::<Words, 8>::encode(&add("a")).unwrap().to_vec();
        for _ in 0..600 {
            _ = cluster.leader().try_offer(&command);
            sleep(ms(10));
        }
        let count = boards[0].read().0.len();
        assert!((100..600).contains(&count), "the log is full");
        for _ in 0..5 {
            boards = boards.map(Board::restart);
            sleep(ms(2000));
        }
        let boards = boards.map(|board| {
            let board = Board::<_, 2048>::install(board.node, &Words::default(), |_| {});
            sleep(ms(5000));
            board
        });
        assert!(boards[0].propose(&add("b")).is_err(), "the reply is too long");
        assert_eq!(boards[1].read().0.concat(), "a".repeat(count) + "b");
    });
}

#[test]
fn commands_survive_a_new_leader_a_blank_board_and_a_power_cut() {
    on_both_front_ends(|| {
        let (cluster, [leader, follower, other]) = start::<Words, 64>(&Words::default());
        for count in 1..=12 {
            assert_eq!(follower.propose(&add("a")), Ok("a".repeat(count)));
        }
        leader.node.erase();
        assert_eq!(other.propose(&add("b")), Ok("a".repeat(12) + "b"));
        let blank = leader.restart();
        assert_eq!(blank.propose(&add("c")), Ok("a".repeat(12) + "bc"));
        cluster.kill();
        let boards = [blank, follower, other].map(Board::restart);
        cluster.leader();
        for board in boards {
            assert_eq!(board.read().0.concat(), "a".repeat(12) + "bc");
        }
    });
}

#[test]
fn a_stream_from_a_follower_gets_its_replies_in_order() {
    let (_, [_, follower, _]) = start::<Words, 64>(&Words::default());
    let (words, mut stream) = (follower.shared(), follower.node.open_stream());
    let first = words.send(&mut stream, &add("a")).wait().unwrap();
    let too_long = words.send(&mut stream, &add(&"x".repeat(63))).wait().err();
    let second = words.send(&mut stream, &add("b")).wait().unwrap();
    assert_eq!(too_long, Some(Error::CommandTooLong { limit: 64 }));
    assert_eq!([first.wait(), second.wait()], [Ok("a".into()), Ok("ab".into())]);
    stream.close();
    assert_eq!(words.send(&mut stream, &add("c")).wait().err(), Some(Error::Closed(CloseReason::ByClient)));
}

#[test]
fn a_command_with_a_deadline_expires_on_a_board_that_is_cut_off() {
    on_both_front_ends(|| {
        let (cluster, [leader, follower, _]) = start::<Words, 64>(&Words::default());
        assert_eq!(follower.propose_within(&add("a"), ms(1000)), Ok("a".into()));
        follower.node.isolate();
        sleep(ms(5000));
        assert_eq!(follower.propose_within(&add("b"), ms(1000)), Err(Error::Refused(Refused::Expired)));
        cluster.links.heal();
        assert_eq!(leader.propose(&add("c")), Ok("ac".into()));
    });
}

#[test]
fn a_long_command_is_not_sent_and_a_long_reply_does_not_undo_its_command() {
    on_both_front_ends(|| {
        let (_, [_, follower, _]) = start::<Words, 64>(&Words::default());
        assert_eq!(follower.propose(&add(&"x".repeat(63))), Err(Error::CommandTooLong { limit: 64 }));
        assert_eq!(follower.propose(&add(&"a".repeat(31))), Ok("a".repeat(31)), "with its length, it has 32 bytes");
        assert_eq!(follower.propose(&add("b")), Err(Error::ReplyTooLong));
        assert_eq!(follower.read().0, ["a".repeat(31), "b".into()]);
    });
}

/// Starts boards with a state of 25 bytes, which has outgrown its 16.
fn outgrown() -> (Nodes, [Board<Words, 16>; 3]) {
    let (cluster, boards) = start::<Words, 16>(&Words::default());
    (0..12).for_each(|_| _ = boards[0].propose(&add("a")).unwrap());
    sleep(ms(5000));
    for board in &boards {
        assert_eq!(board.reported.get(), Some(UpdateError::Save(SaveError::StateTooLong(16))));
        assert_eq!((board.node.waits_for(), board.node.tolerates_failure()), (Some(Wait::SmallerState), false));
    }
    (cluster, boards)
}

#[test]
fn a_state_that_was_too_long_is_saved_when_it_has_shrunk() {
    on_both_front_ends(|| {
        let (_, [leader, ..]) = outgrown();
        (0..8).for_each(|_| _ = leader.propose(&Edit::Clear).unwrap());
        sleep(ms(5000));
        assert_eq!(leader.node.waits_for(), None);
    });
}

#[test]
fn firmware_with_more_bytes_finds_all_of_a_state_that_was_too_long() {
    on_both_front_ends(|| {
        let (cluster, _) = outgrown();
        let boards = cluster.each(|node| Board::<_, 64>::install(node, &Words::default(), |_| {}));
        assert_eq!(boards[0].propose(&add("b")), Ok("a".repeat(12) + "b"));
        sleep(ms(5000));
        assert_eq!(cluster.each(|node| node.waits_for()), [None; 3]);
    });
}

#[test]
fn bytes_that_are_no_command_do_not_reach_the_log() {
    on_both_front_ends(|| {
        let (cluster, [leader, ..]) = start::<Words, 64>(&Words::default());
        idle();
        // Nothing, an unknown variant, a cut text, no text, and a rest.
        for bytes in [&[][..], &[2], &[0, 2, b'a'], &[0, 1, 0xFF], &[1, 0]] {
            let refused = leader.node.try_offer(bytes).map_err(Error::from);
            assert_eq!(refused, Err(Error::UnknownCommand), "{bytes:?}");
        }
        assert_eq!(leader.propose(&add("a")), Ok("a".into()));
        assert_eq!(cluster.each(|node| node.halted()), [None; 3]);
    });
}

/// A value that postcard encodes, but cannot decode.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    Number(u8),
}

#[derive(Clone, Serialize, Deserialize)]
struct Odd(Untagged);

impl TypedState for Odd {
    type Command = Option<Untagged>;
    type Reply = Untagged;

    fn apply(&mut self, _: Self::Command) -> Untagged {
        let Untagged::Number(count) = &mut self.0;
        *count += 1;
        self.0.clone()
    }
}

#[test]
fn what_cannot_be_decoded_again_is_neither_sent_nor_saved() {
    on_both_front_ends(|| {
        let (cluster, [leader, follower, _]) = start::<Odd, 16>(&Odd(Untagged::Number(0)));
        assert_eq!(follower.propose(&Some(Untagged::Number(1))), Err(Error::UnknownCommand));
        (0..12).for_each(|_| assert_eq!(leader.propose(&None), Err(Error::UnknownReply)));
        assert_eq!(follower.reported.get(), Some(UpdateError::Save(SaveError::Undecodable)));
        let follower = follower.restart();
        cluster.leader();
        assert_eq!(follower.read().0, Untagged::Number(12));
    });
}

#[test]
#[should_panic(expected = "the state has more than 8 bytes")]
fn the_test_cluster_names_a_state_that_is_too_long() {
    let cluster = quoring::testing::Cluster::<3>::new(Replica::<_, 8>::new(Words::default()));
    (0..20).for_each(|_| _ = cluster.propose_typed(&add("a")));
}
