//! A command needs memory for its own size, not for that of the state.

use quoring::mutex::NoopRawMutex;
use quoring::typed::SharedReplica;

use super::*;

#[test]
fn the_future_of_a_command_does_not_grow_with_the_state() {
    fn sizes<const BYTES: usize>(node: Member) -> [usize; 3] {
        let words = SharedReplica::<NoopRawMutex, Words, BYTES, 16>::new(Words::default());
        let (mut session, mut stream) = (node.auto_session(), node.open_stream());
        let propose = size_of_val(&words.propose(&mut session, &Edit::Clear));
        let propose_before = size_of_val(&words.propose_before(&mut session, &Edit::Clear, now()));
        [propose, propose_before, size_of_val(&words.send(&mut stream, &Edit::Clear))]
    }
    let (_, [leader, follower, _]) = elect();
    assert_eq!(sizes::<8192>(leader), sizes::<16>(follower));
}

#[test]
fn a_command_is_limited_by_its_own_parameter() {
    let (_, [leader, ..]) = start::<Words, 64>(&Words::default());
    let (words, mut session) =
        (SharedReplica::<NoopRawMutex, Words, 64, 4>::new(Words::default()), leader.node.auto_session());
    assert_eq!(words.propose(&mut session, &add("abc")).wait(), Err(Error::CommandTooLong { limit: 4 }));
    assert_eq!(words.propose(&mut session, &add("ab")).wait(), Ok("ab".into()));
}

#[test]
fn a_command_within_bytes_that_exceeds_a_message_names_the_limit_of_the_node() {
    on_both_front_ends(|| {
        let (_, [_, follower, _]) = start::<Words, 2048>(&Words::default());
        let refused = follower.propose(&add(&"x".repeat(1000)));
        let Err(Error::Refused(Refused::TooLarge { limit })) = refused else { panic!("{refused:?}") };
        // The variant and the length take two or three bytes.
        let longest = limit - if limit < 130 { 2 } else { 3 };
        assert_eq!(follower.propose(&add(&"x".repeat(longest + 1))), refused);
        assert_eq!(follower.propose(&add(&"x".repeat(longest))), Err(Error::ReplyTooLong));
    });
}
