//! The edges of these rules that a whole cluster rarely reaches, on single nodes.

use super::hard::WriteState;
use crate::raft::pending::Pending;
use crate::raft::snapshots::install::Snapshots;
use crate::raft::tests::{Change, NOW, follower, id, leader, poll, start};
use crate::{Duration, Instant, Raft, Recovered, Role};
#[cfg(feature = "membership")]
use crate::{LogIndex, Members, NodeSet};

#[test]
fn the_range_of_election_timeouts_grows_with_failures_up_to_a_limit() {
    let raft = start().0;
    for range in [250, 250, 2000, 3000, 4000, 4000].map(|millis| Duration::from_millis(millis).0) {
        let mut draw = || {
            raft.at(NOW).reset_election_timer();
            (raft.state.timers.election_deadline() - NOW).0 - raft.config.election_timeout.0
        };
        let longest = (0..200).map(|_| draw()).max().unwrap();
        assert!((range * 9 / 10..=range).contains(&longest), "{longest} of {range}");
        // An attempt in silence does not count.
        raft.peers[0].record_message(Instant(0));
        raft.at(NOW).start_pre_vote();
        raft.peers[0].record_message(NOW);
        raft.at(NOW).start_pre_vote();
    }
    raft.at(NOW).become_follower(Some(id(1)));
    assert!(raft.poll_timeout() <= Some(NOW + Duration::from_millis(1250)), "a leader ends the failures");
}

#[test]
fn each_role_acts_at_its_deadline_and_not_before() {
    let nodes: [(Role, Change<Raft<'static>>, bool); 4] = [
        (Role::Follower, |_| {}, false),
        (Role::Follower, |raft| _ = raft.begin_read(Instant(1)), true),
        (Role::Follower, |raft| raft.at(Instant(1)).start_pre_vote(), true),
        (Role::Leader, |_| {}, true),
    ];
    for (case, (role, change, ticks)) in nodes.into_iter().enumerate() {
        let raft = if role == Role::Leader { leader() } else { follower(2) };
        change(raft);
        let deadline = raft.poll_timeout().unwrap();
        assert_eq!(deadline == Instant(1) + raft.config.heartbeat_interval, ticks, "case {case}");
        raft.handle_timeout(Instant(deadline.0 - 1));
        assert_eq!(raft.poll_timeout(), Some(deadline), "case {case}");
        raft.handle_timeout(deadline);
        assert_eq!(raft.poll_timeout(), Some(deadline + raft.config.heartbeat_interval), "case {case}");
    }
}

#[test]
fn a_follower_trusts_its_leader_for_one_timeout_and_keeps_its_promise() {
    let raft = follower(2);
    let end = Instant(1) + raft.config.election_timeout;
    assert!(raft.at(Instant(end.0 - 1)).has_live_leader() && !raft.at(end).has_live_leader());
    assert!(leader().at(NOW).has_live_leader() && !start().0.at(Instant(1)).has_live_leader());
    raft.lock_votes(NOW);
    assert_eq!(raft.poll_timeout(), Some(NOW));
}

#[test]
fn a_node_that_could_not_lead_does_not_campaign() {
    let obstacles: &[Change<Raft<'static>>] = &[
        |raft| raft.state.hard.set_voter(false),
        |raft| raft.state.envelope.bootstrap_id = 0,
        |raft| raft.state.hard.vote_for(id(0)),
        |raft| raft.state.snapshots = Snapshots::new(&Recovered { needs_reset: true, ..Recovered::default() }),
        |raft| while raft.ring.room() >= 32 && raft.ring.append_vote(2, 0, 0).is_ok() {},
        #[cfg(feature = "membership")]
        |raft| raft.state.membership.append(LogIndex(1), Members::voters(NodeSet::first(3).without(id(0)))),
    ];
    assert!(follower(2).can_campaign());
    for (case, obstacle) in obstacles.iter().enumerate() {
        let raft = follower(2);
        obstacle(raft);
        raft.at(NOW).start_pre_vote();
        assert_eq!((raft.state.role, raft.refusals.election), (Role::Follower, 1), "case {case}");
    }
}

#[test]
fn messages_wait_for_the_record_that_they_depend_on() {
    let messages = [Pending::VOTE_RESPONSE, Pending::HIGHER_TERM, Pending::RECOVER_RESPONSE, Pending::CONFIRM_RESPONSE];
    let others: [Change<Raft<'static>>; 3] = [
        |raft| raft.respond(),
        |raft| raft.at(NOW).start_election(),
        // The term is durable here, but not the incarnation.
        |raft| {
            raft.begin_read(NOW).unwrap();
            raft.state.hard.vote_write = WriteState::Durable;
        },
    ];
    for case in 0..messages.len() + others.len() {
        let (raft, mut flusher) = start();
        raft.at(NOW).become_follower(Some(id(1)));
        raft.write_hard_state();
        match messages.get(case) {
            Some(message) => raft.schedule(id(1), *message),
            None => others[case - messages.len()](raft),
        }
        assert!(poll(raft, 1).is_none(), "case {case}");
        flusher.publish(raft.ring.accepted());
        raft.handle_flushed(NOW);
        assert!(poll(raft, 1).is_some() && poll(raft, 1).is_none(), "case {case}");
    }
}
