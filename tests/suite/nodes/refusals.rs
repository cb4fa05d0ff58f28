//! What a refusal in a session means: no attempt takes effect, and no number is used up.

use crate::*;

const REJECTED: Outcome = Err(ProposeError::Refused(Refused::Rejected(BAD)));
const NO_PLACE: Outcome = Err(ProposeError::Refused(Refused::TooManyPending));
const UNKNOWN: Outcome = Err(ProposeError::Lost(Lost::LeadershipLost));

/// Firmware that does not admit an empty command.
fn reject_empty(config: &mut Config) {
    config.admit = |command| if command.is_empty() { Err(BAD) } else { Ok(()) };
}

/// Updates a follower, and waits until it follows again.
fn update(node: Member, firmware: fn(&mut Config)) {
    node.install(firmware);
    sleep(ms(3000));
}

/// Returns a session of a node, without the empty command with which the kit opens a polled node's
/// session.
fn session_of(node: Member) -> TestSession {
    match front_end() {
        FrontEnd::Asynchronous => node.begin_session(),
        FrontEnd::Plain => TestSession::Plain(node),
    }
}

/// Returns what `call` returns while another client has the only place of a node.
fn without_place<V>(cluster: &Nodes, node: Member, call: impl FnOnce() -> V) -> V {
    node.isolate();
    let waiting = node.session().start_waiting();
    let result = call();
    cluster.links.heal();
    until(|| waiting.is_done());
    result
}

#[test]
fn admit_sees_no_entry_of_the_library() {
    on_both_front_ends(|| {
        on_leader_and_follower(
            || Setup::tuned(reject_empty),
            |cluster, _, node| {
                let mut session = session_of(node);
                assert_eq!(session.propose(b"one").wait(), Ok(response(1)));
                assert_eq!(session.propose_before(b"two", now() + ms(50)).wait(), Ok(response(2)));
                assert_eq!(session.propose(b"").wait(), REJECTED);
                assert_eq!(session.propose_before(b"", now() + ms(50)).wait(), REJECTED);
                if !node.leads() {
                    // Only an inquiry can tell that a command has expired after it was sent.
                    cluster.links.lose_next(1, |message| forwards(message, b"late"));
                    assert_eq!(session.propose_before(b"late", now() + ms(20)).wait(), TOO_LATE);
                }
                assert_eq!(cluster.history(), "one, two");
            },
        );
    });
}

#[test]
fn a_leader_rejects_an_empty_command_that_its_follower_admits() {
    on_both_front_ends(|| {
        let (_, [leader, updated, _]) = elect();
        update(updated, reject_empty);
        leader.hand_over(updated);
        assert_eq!(session_of(leader).propose(b"").wait(), REJECTED);
    });
}

#[test]
fn a_command_that_an_earlier_leader_has_stored_is_not_reported_as_rejected() {
    on_both_front_ends(|| {
        let (cluster, [leader, updated, client]) = elect();
        update(updated, reject_bad);
        let session = leak(client.begin_session());
        client.misses(|message| matches!(message, Message::Append(append) if append.bytes > 0));
        let outcome = session.propose(b"bad").start_waiting();
        leader.hand_over(updated);
        sleep(ms(3000));
        cluster.links.heal();
        sleep(ms(3000));
        assert_eq!((outcome.outcome(), &*cluster.history()), (UNKNOWN, "bad"));
    });
}

#[test]
fn no_refusal_uses_up_a_number() {
    on_leader_and_follower(
        || Setup::tuned(reject_bad).clients::<1>(),
        |cluster, _, node| {
            let mut session = node.open_session();
            without_place(cluster, node, || {
                assert_eq!(session.propose(b"x").wait(), NO_PLACE);
                assert_eq!(session.propose_before(b"x", now() + ms(50)).wait(), NO_PLACE);
            });
            assert_eq!(session.propose(b"bad").wait(), REJECTED);
            assert!(matches!(session.propose(&[0; 999]).wait(), Err(ProposeError::Refused(Refused::TooLarge { .. }))));
            assert_eq!(session.propose_unless(b"x", async {}).wait(), Err(Refused::Canceled.into()));
            node.isolate();
            assert_eq!(session.propose_before(b"x", now() + ms(50)).wait(), TOO_LATE);
            assert_eq!(session.next_sequence(), 1);
            cluster.links.heal();
            assert_eq!((session.propose(b"one").wait(), session.next_sequence()), (Ok(response(1)), 2));
        },
    );
}

/// The entries that the expired commands have left are committed, but this node applies them only
/// when it is cut off. They must not pass for an answer of the majority to the next command.
#[test]
fn a_command_with_the_number_of_an_expired_one_needs_its_own_answer_of_the_majority() {
    let (cluster, [leader, ..]) = elect();
    let session = leak(leader.begin_session());
    leader.application().pause_before_step();
    leader.commit(b"one");
    _ = leader.offer(b"two").start();
    for _ in 0..2 {
        assert_eq!(session.propose_before(b"early", now() + ms(50)).wait(), TOO_LATE);
    }
    leader.isolate();
    let outcome = session.propose_before(b"late", now() + ms(50)).start_waiting();
    leader.application().resume();
    sleep(ms(100));
    assert_eq!(outcome.outcome(), TOO_LATE);
    cluster.links.heal();
    sleep(ms(3000));
    assert_eq!(cluster.history(), "one, two");
}

#[test]
fn a_repeat_without_a_place_keeps_its_number_and_gives_it_to_no_other_command() {
    for (next, outcome, history) in [(&b"one"[..], response(1), "one"), (b"two", response(2), "one, two")] {
        let (cluster, [_, node, _]) = Setup::new().clients::<1>().elect();
        let mut first = node.open_session();
        first.propose(b"one").wait().unwrap();
        let mut resumed = node.resume_session(first.id(), 1);
        assert_eq!(without_place(&cluster, node, || resumed.propose(b"one").wait()), NO_PLACE);
        assert_eq!((resumed.next_sequence(), resumed.propose(next).wait()), (1, Ok(outcome)));
        cluster.agree_with(node);
        assert_eq!(cluster.history(), history);
    }
}

#[test]
fn a_repeat_that_new_firmware_rejects_gets_its_first_response() {
    on_leader_and_follower(Setup::new, |cluster, _, node| {
        let mut first = node.open_session();
        first.propose_before(b"bad", now() + ms(50)).wait().unwrap();
        cluster.each(|node| node.install(reject_bad));
        for node in cluster.roles() {
            assert_eq!(node.resume_session(first.id(), 1).propose(b"bad").wait(), Ok(response(1)));
            assert_eq!(
                node.resume_session(first.id(), 1).propose_before(b"bad", now() + ms(50)).wait(),
                Ok(response(1))
            );
        }
    });
}

#[test]
fn a_resumed_session_learns_that_a_new_command_is_rejected() {
    on_leader_and_follower(
        || Setup::tuned(reject_bad),
        |_, _, node| {
            let mut resumed = node.resume_session(node.open_session().id(), 1);
            assert_eq!((resumed.propose(b"bad").wait(), resumed.next_sequence()), (REJECTED, 1));
            assert_eq!(resumed.propose(b"bad").wait(), REJECTED);
            assert_eq!(resumed.propose(b"one").wait(), Ok(response(1)));
        },
    );
}

/// The first attempt still waits on another node, for a leader that admits it.
#[test]
fn the_leader_decides_about_a_repeat() {
    let (cluster, [_, first, updated]) = elect();
    update(updated, reject_bad);
    let mut session = first.open_session();
    first.isolate();
    assert_eq!(session.propose(b"bad").within(ms(10)), None);
    assert_eq!(updated.resume_session(session.id(), 1).propose(b"bad").wait(), Ok(response(1)));
    cluster.links.heal();
    cluster.agree(1);
}

#[test]
fn a_repeat_is_lost_if_the_term_changes_after_its_rejection() {
    let (cluster, [leader, other, node]) = Setup::tuned(reject_bad).elect();
    let resumed = leak(node.resume_session(node.open_session().id(), 1));
    node.misses(|message| matches!(message, Message::Append(append) if append.bytes > 0));
    let outcome = resumed.propose(b"bad").start_waiting();
    leader.hand_over(other);
    cluster.links.heal();
    sleep(ms(3000));
    assert_eq!(outcome.outcome(), UNKNOWN);
}

#[test]
fn a_repeat_on_a_halted_node_is_lost() {
    let (_, [leader, node, _]) = elect();
    let mut first = leader.open_session();
    first.propose(b"one").wait().unwrap();
    halt(node, leader);
    assert_eq!(node.resume_session(first.id(), 1).propose(b"one").wait(), Err(Lost::Halted.into()));
}

#[test]
fn a_session_that_is_resumed_at_0_goes_on_with_its_first_command() {
    let (cluster, [leader, ..]) = elect();
    assert_eq!(leader.resume_session(leader.open_session().id(), 0).propose(b"one").wait(), Ok(response(1)));
    cluster.agree(1);
}
