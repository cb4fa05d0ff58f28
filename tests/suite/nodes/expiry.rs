//! Commands of a session that expire or are taken back. `late_messages.rs` has more, and
//! `plain/search.rs` searches for faults in the rules that both front ends share.

use quoring::client::Lost;
use quoring::{Clock, ProposeError, Refused};
use quoring_core::wire::Message;
use quoring_kit::{Drive, Setup, clock, elect, idle, leak, ms, now, on_both_front_ends, response, sleep};

use crate::{BAD, TOO_LATE, forwards, on_leader_and_follower, reject_bad};

fn forwards_close(message: &Message<'_>) -> bool {
    forwards(message, b"close")
}

#[test]
fn a_command_in_time_takes_effect_once_also_in_a_resumed_session() {
    on_both_front_ends(|| {
        on_leader_and_follower(
            || Setup::tuned(reject_bad),
            |cluster, _, node| {
                let mut session = node.begin_session();
                sleep(ms(60_000));
                let deadline = now() + ms(50);
                assert_eq!(session.propose_before(b"close", deadline).wait(), Ok(response(1)));
                if let Some(session) = session.resumable() {
                    let mut resumed = node.resume_session(session.id(), 1);
                    assert_eq!(resumed.propose_before(b"close", deadline).wait(), Ok(response(1)));
                }
                assert_eq!(session.propose_before(b"bad", deadline).wait(), Err(Refused::Rejected(BAD).into()));
                assert_eq!(session.propose_before(b"late", now()).wait(), TOO_LATE);
                assert_eq!(cluster.history(), "close");
            },
        );
    });
}

#[test]
fn a_repeat_that_expires_or_is_taken_back_has_an_unknown_outcome() {
    let (_, [leader, follower, _]) = elect();
    let mut session = leader.open_session();
    follower.isolate();
    session.propose(b"close").wait().unwrap();
    let unknown = Err(ProposeError::Lost(Lost::LeadershipLost));
    assert_eq!(follower.resume_session(session.id(), 1).propose_unless(b"close", async {}).wait(), unknown);
    let mut resumed = follower.resume_session(session.id(), 1);
    assert_eq!(resumed.propose_before(b"close", now() + ms(50)).wait(), unknown);
    assert_eq!(resumed.propose_before(b"open", now() + ms(50)).wait(), TOO_LATE);
}

#[test]
fn on_a_node_that_is_cut_off_a_command_expires_at_its_deadline() {
    on_both_front_ends(|| {
        on_leader_and_follower(Setup::new, |cluster, _, node| {
            let mut session = node.begin_session();
            node.isolate();
            let deadline = now() + ms(50);
            assert_eq!(session.propose_before(b"close", deadline).wait(), TOO_LATE);
            assert_eq!(now(), deadline);
            cluster.links.heal();
            session.propose(b"next").wait().unwrap();
            sleep(ms(1000));
            assert_eq!(cluster.history(), "next");
        });
    });
}

#[test]
fn the_leader_drops_a_late_repeat_also_if_its_client_is_gone() {
    on_both_front_ends(|| {
        for (patience, outcome) in [(ms(10), None), (ms(5000), Some(TOO_LATE))] {
            let (cluster, [_, follower, _]) = elect();
            let mut session = follower.begin_session();
            cluster.links.lose_next(1, forwards_close);
            assert_eq!(session.propose_before(b"close", now() + ms(20)).within(patience), outcome);
            session.propose(b"next").wait().unwrap();
            assert_eq!(cluster.history(), "next");
        }
    });
}

#[test]
fn a_late_command_of_another_session_does_not_lengthen_the_time() {
    let (cluster, [leader, follower, _]) = elect();
    let [session, other] = [(); 2].map(|()| leak(follower.open_session()));
    follower.application().stop();
    leader.commit(b"first");
    let client = session.propose_before(b"close", now() + ms(50)).start_waiting();
    cluster.links.lose(|message| matches!(message, Message::Forward(_)));
    let _ordinary = other.propose(b"log").start_waiting();
    follower.application().resume();
    sleep(ms(500));
    cluster.links.heal();
    sleep(ms(500));
    assert_eq!(client.outcome(), TOO_LATE);
    assert_eq!(cluster.history(), "first, log");
}

#[test]
fn a_repeat_of_the_first_inquiry_does_not_pass_for_the_second() {
    let (cluster, [leader, follower, successor]) = elect();
    let session = leak(follower.open_session());
    follower.application().stop();
    leader.commit(b"first");
    let client = session.propose_before(b"close", now() + ms(300)).start_waiting();
    // The follower repeats its inquiry to the successor, and gets that entry after the deadline.
    follower.misses(|message| matches!(message, Message::Append(_)));
    leader.hand_over(successor);
    idle();
    successor.read().wait().unwrap();
    idle();
    follower.application().resume();
    sleep(ms(400));
    assert_eq!(successor.history(), "first, close");
    cluster.links.heal();
    sleep(ms(2000));
    assert_eq!(client.outcome(), Ok(response(2)));
}

#[test]
fn a_command_goes_to_the_next_leader_while_there_is_time() {
    on_both_front_ends(|| {
        let (cluster, [leader, follower, _]) = elect();
        let session = leak(follower.begin_session());
        cluster.links.lose(forwards_close);
        let client = session.propose_before(b"close", now() + ms(10_000)).start_waiting();
        leader.kill();
        cluster.links.heal();
        sleep(ms(10_000));
        assert_eq!(client.outcome(), Ok(response(1)));
    });
}

#[test]
fn a_follower_that_missed_the_capabilities_of_its_leader_asks_for_them() {
    on_both_front_ends(|| {
        let (cluster, [_, follower, _]) = elect();
        follower.misses(|message| matches!(message, Message::ConfirmLeadership(_)));
        follower.reboot();
        let mut session = follower.begin_session();
        idle();
        cluster.links.heal();
        assert_eq!(session.propose_before(b"close", now() + ms(20)).wait(), Ok(response(1)));
    });
}

#[test]
fn only_a_command_that_has_not_left_is_taken_back() {
    on_both_front_ends(|| {
        let (cluster, [_, follower, _]) = elect();
        let mut session = follower.begin_session();
        let soon = async || clock().sleep_until(now() + ms(10)).await;
        cluster.links.lose_next(1, forwards_close);
        assert_eq!(session.propose_unless(b"close", soon()).wait(), Ok(response(1)));
        follower.isolate();
        sleep(ms(5000));
        assert_eq!(session.propose_unless(b"again", soon()).wait(), Err(Refused::Canceled.into()));
        cluster.links.heal();
        sleep(ms(5000));
        assert_eq!(cluster.history(), "close");
    });
}
