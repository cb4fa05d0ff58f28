//! Elections that scenarios cannot express: thousands of them, forged requests, and their times.

use std::collections::HashSet;

use quoring_core::wire::{Message, VoteRequest, VoteResponse};
use quoring_core::{Duration, Event, LogIndex, Role, Term, Wait};
use quoring_kit::short_or_full;
use quoring_tests::timed::TimedCluster;
use quoring_tests::{Cluster, Id, Settings, THREE, append_ok, ms, node, set};

use crate::capacity_limits::set_space;

/// Returns a request for `term`, from a candidate with this many entries of term 1.
pub(crate) fn candidacy(term: u32, entries: u32) -> VoteRequest {
    VoteRequest { term: Term(term), last: LogIndex(entries.into()), last_term: Term(entries.min(1)) }
}

/// Scenario 23. Nodes with equal seeds have clocks that tick together and rarely. Catches: all
/// election timeouts fire at the same tick, again and again, and no node is elected.
#[test]
fn nodes_with_coarse_equal_clocks_elect_a_leader() {
    for (millis, seed) in (0..short_or_full(50, 200)).flat_map(|seed| [100, 333, 500].map(|millis| (millis, seed))) {
        let mut cluster = Cluster::started(Settings { seed, ..Settings::of(5, 0) });
        while cluster.leader().is_none() {
            cluster.tick(millis, &[0, 1, 2, 3, 4]);
            assert!(cluster.now.0 < 60_000_000, "seed {seed}: no leader after a minute of ticks of {millis} ms");
        }
    }
}

#[test]
fn election_timeouts_differ_between_nodes_and_stay_in_range() {
    let mut cluster = Cluster::started(Settings::of(5, 0));
    let spans = |cluster: &Cluster| {
        HashSet::<_>::from_iter(cluster.running().map(|node| node.deadline().unwrap() - cluster.now))
    };
    let first = spans(&cluster);
    assert!(first.len() == 5 && first.iter().all(|span| (ms(1000)..ms(2000)).contains(span)), "{first:?}");
    // Nothing happens before the deadline.
    cluster.call(0, |raft, now| raft.handle_timeout(now));
    assert_eq!(spans(&cluster), first);
}

#[test]
fn a_leader_that_steps_down_waits_for_a_whole_election_timeout() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("cut 0");
    let has_stepped_down = (0..20).any(|_| {
        cluster.time_out(0);
        !cluster[0].is_leader()
    });
    assert!(has_stepped_down);
    assert!(cluster[0].deadline().unwrap() >= cluster.now + THREE.election_timeout);
}

/// The leader hears nobody, but its messages arrive.
///
/// Bug: after it had stepped down, it asked for pre-votes forever. The others gave way to it each
/// time, because it has the lowest id.
#[test]
fn a_node_whose_receiver_has_failed_does_not_prevent_elections() {
    for (nodes, deaf) in [3, 5].into_iter().flat_map(|nodes| (0..nodes as Id).map(move |deaf| (nodes, deaf))) {
        let mut cluster = Cluster::with_leader(Settings { seed: u64::from(deaf) + 7, ..Settings::of(nodes, 0) });
        cluster.play(&format!("elect {deaf}; cut *>{deaf}; run 10000"));
        assert!(cluster.leader().is_some_and(|leader| leader != deaf), "node {deaf} hears nothing:{cluster}");
    }
}

/// Scenario 27. Nodes 0 and 1 are elected in turn by the vote of node 2, and no append ever
/// arrives. Catches: each election writes a vote and a no-op, until a ring buffer full of
/// uncommitted entries accepts no more records.
#[test]
fn a_full_ring_allows_hundreds_of_elections_without_a_commit() {
    let mut cluster = Cluster::started(Settings { ring: (16, 8), message_size: 128, ..THREE });
    let elections = short_or_full(300, 1000);
    for id in [0, 1].into_iter().cycle().take(elections) {
        let is_elected = (0..10).any(|_| {
            cluster.play(&format!("drop *; wait 2000; elect {id} with 2"));
            cluster[id].is_leader()
        });
        assert!(is_elected, "node {id}:{cluster}");
        while cluster.propose(id, b"full").is_ok() {}
    }
    assert_eq!((cluster.oracle.committed().0, cluster.oracle.leaders.len()), (0, elections));
    cluster.play("drop *; run 20000");
    assert!(cluster.applied().0 >= elections as u64 / 2, "the nodes have not applied the leader's log:{cluster}");
}

/// The store must have space for four votes that are reserved, for the node's own, and for a
/// provisional no-op.
#[test]
fn a_node_with_a_full_store_does_not_campaign() {
    for (records, role) in [(6, Role::Follower), (7, Role::PreCandidate)] {
        let mut cluster = Cluster::started(THREE);
        set_space(&mut cluster, 0, 1 << 20, 16 * records);
        cluster.time_out(0);
        assert_eq!(cluster[0].status().role, role);
    }
}

#[test]
fn an_election_in_the_last_term_is_refused_and_counted() {
    let cluster = Cluster::scripted(&format!("cluster 1..3; log 1: 1, term {}; start; timeout 1", u32::MAX));
    let (status, refusals) = (cluster[1].status(), cluster[1].raft().refusals());
    assert_eq!((status.role, status.term, refusals.election), (Role::Follower, Term::CEILING, 1));
}

/// Everything that decides the future of a node is part of its state. A search through all possible
/// schedules relies on this.
#[test]
fn equal_inputs_give_equal_states_and_different_ones_do_not() {
    let play = |millis| {
        let cluster = Cluster::scripted(&format!("cluster 0..2; start; elect 0; settle; propose 0 x; run {millis}"));
        Vec::from_iter(cluster.running().map(|node| node.raft().state().clone()))
    };
    assert!(play(500) == play(500));
    assert_eq!(HashSet::from([500, 501, 700].map(play)).len(), 2, "nothing happens between 500 and 501 ms");
}

#[test]
fn a_node_that_hears_its_leader_ignores_other_candidates() {
    for (from, silence, term) in [(2, 999, 1), (2, 1000, 2), (0, 0, 2)] {
        let mut cluster = Cluster::with_leader(THREE);
        cluster.tick(silence, &[]);
        cluster.forge((from, 1), 2, &Message::Vote(candidacy(2, 1)));
        assert_eq!(cluster[1].status().term, Term(term), "node {from} asks after {silence} ms");
    }
}

#[test]
fn a_refusal_replaces_a_vote_that_was_not_sent_yet() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("hold disk 1");
    cluster.forge((0, 1), 2, &Message::Vote(candidacy(2, 1)));
    cluster.forge((0, 1), 3, &Message::Vote(candidacy(3, 0)));
    cluster.play("flush 1");
    assert_eq!((cluster.count("vote-granted"), cluster.count("vote-refused")), (0, 1));
}

#[test]
fn a_node_that_has_halted_sends_no_vote() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("hold disk 1");
    cluster.forge((0, 1), 2, &Message::Vote(candidacy(2, 1)));
    cluster.play("halt 1; flush 1");
    assert_eq!(cluster.sent, []);
}

#[test]
fn a_vote_counts_once() {
    use Role::{Candidate, Leader, PreCandidate};
    let mut cluster = Cluster::scripted("cluster 1..5; start; timeout 1");
    for (kind, voter, role) in
        [("pre-vote", 2, PreCandidate), ("pre-vote", 3, Candidate), ("vote", 2, Candidate), ("vote", 3, Leader)]
    {
        cluster.play(&format!("deliver request-{kind} 1>{voter}; duplicate {kind}-granted; deliver {kind}-granted"));
        assert_eq!(cluster[1].status().role, role);
    }
}

#[test]
fn a_single_node_leads_when_its_own_vote_is_durable() {
    let mut cluster = Cluster::scripted("cluster 1..1; start; hold disk 1; timeout 1");
    assert_eq!(cluster[1].status().role, Role::Candidate);
    cluster.play("release disk 1");
    assert!(cluster[1].is_leader());
}

#[test]
fn a_node_reserves_its_pre_vote_for_one_heartbeat_interval_and_once_for_each_peer() {
    let mut cluster = Cluster::with_leader(THREE);
    let reservations = [(1000, 0, 1), (0, 0, 1), (99, 2, 0), (1, 2, 1)];
    let retries = [(0, 0, 1), (99, 2, 1), (1, 0, 1), (0, 2, 1)];
    for (wait, from, granted) in reservations.into_iter().chain(retries) {
        cluster.play(&format!("drop *; wait {wait}"));
        cluster.forge((from, 1), 2, &Message::PreVote(candidacy(2, 1)));
        assert_eq!(cluster.messages("pre-vote-granted").len(), granted, "node {from} asks {wait} ms later");
    }
}

/// Until the term is written, the node could not become a candidate.
#[test]
fn the_later_term_of_a_response_is_written_at_once() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.forge((1, 0), 2, &append_ok(0, 0, 0));
    assert_eq!(cluster[0].disk.hard_state().term, Term(2));
}

/// Returns the leader if it has committed an entry of its term.
fn committing_leader(cluster: &Cluster) -> Option<Id> {
    cluster.leader().filter(|&id| cluster[id].status().committed == cluster[id].status().last)
}

/// Lets the leader fail after a calm time. Returns the time to the next commit.
fn failover(timed: &mut TimedCluster) -> Duration {
    let pause = 10_000 + timed.random.below(1000);
    timed.run(pause);
    let (leader, failed_at) = (committing_leader(&timed.cluster).expect("a leader"), timed.cluster.now);
    timed.cluster.crash(leader, 0, 0);
    while committing_leader(&timed.cluster).is_none() {
        assert!(timed.step(failed_at + Duration(100_000)), "no leader is elected");
    }
    timed.cluster.start(leader);
    timed.cluster.clear_history();
    timed.cluster.now - failed_at
}

/// Catches: split votes, which made one failover in a hundred take several election timeouts.
#[test]
fn failover_never_takes_longer_than_the_bound() {
    let (election_timeout, heartbeat_interval) = (Duration(1000), Duration(100));
    for (nodes, witness) in [(3, None), (5, None), (3, Some(2))] {
        for delay in [(0, 1), (10, 10), (5, 50)] {
            let settings = Settings { election_timeout, heartbeat_interval, witness, ..Settings::of(nodes, 0) };
            let mut times = Vec::new();
            for seed in 0..short_or_full(20, 40) {
                let mut timed = TimedCluster::new(Cluster::started(Settings { seed, ..settings }), seed, delay);
                times.extend((0..5).map(|_| failover(&mut timed).0));
            }
            times.sort_unstable();
            let (median, longest) = (times[times.len() / 2], times[times.len() - 1]);
            let bound = settings.config(0).failover_bound(Duration(2 * delay.1), Duration::ZERO).0;
            println!("{nodes} nodes, {witness:?}, {delay:?}: median {median}, longest {longest}, bound {bound}");
            assert!(longest <= bound);
        }
    }
}

/// Both survivors know at once that the leader has failed.
#[test]
fn a_hint_saves_the_election_timeout() {
    for seed in 0..20 {
        let mut timed = TimedCluster::new(Cluster::with_leader(Settings { seed, ..THREE }), seed, (5000, 5000));
        // One follower is wrong: nothing happens.
        timed.cluster.play("run 5000; suspect 1; run 5000");
        assert_eq!(timed.cluster.oracle.leaders.len(), 1);
        timed.cluster.play("crash 0; suspect 1 2");
        timed.run(8 * 5000);
        assert!(committing_leader(&timed.cluster).is_some(), "seed {seed}");
    }
}

#[test]
fn no_pre_vote_is_granted_for_a_term_that_has_begun() {
    let mut cluster = Cluster::with_leader(THREE);
    for (term, granted) in [(1, 0), (2, 1)] {
        cluster.play("drop *; wait 1000");
        cluster.forge((2, 1), term, &Message::PreVote(candidacy(term, 1)));
        assert_eq!(cluster.messages("pre-vote-granted").len(), granted, "term {term}");
    }
}

#[test]
fn a_late_pre_vote_starts_no_election_at_a_node_that_has_heard_its_leader_again() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("suspect 2; drop *; suspect 1; deliver request-pre-vote 1>2; propose 0 x; deliver 0>1");
    assert_eq!(cluster.messages("pre-vote-granted").len(), 1);
    cluster.play("deliver pre-vote-granted");
    assert_eq!((cluster[1].status().role, cluster[1].status().term), (Role::Follower, Term(1)));
}

#[test]
fn peers_that_were_never_heard_are_silent_from_the_start() {
    let mut cluster = Cluster::scripted("cluster 1..3; start 1");
    assert_eq!(cluster.call(1, |raft, now| raft.waits_for(now)), Some(Wait::Leader { silent: set(&[2, 3]) }));
}

#[test]
fn the_events_of_an_election_tell_its_steps() {
    let mut cluster = Cluster::started(Settings::of(2, 0));
    cluster.clear_history();
    cluster.play("elect 0");
    let term = Term(1);
    let steps = [
        Event::PreVoteStarted { term },
        Event::ElectionStarted { term },
        Event::VoteGranted { term, candidate: node(0) },
        Event::BecameLeader { term },
    ];
    let told = Vec::from_iter(cluster.events.iter().copied().filter(|event| steps.contains(event)));
    assert_eq!(told, steps);
}

/// Otherwise both would become candidates, and split the votes.
#[test]
fn of_two_nodes_that_ask_for_pre_votes_at_once_the_one_with_the_higher_id_gives_way() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("crash 0; suspect 1 2; deliver request-pre-vote");
    assert_eq!([1, 2].map(|id| cluster[id].status().role), [Role::PreCandidate, Role::Follower]);
    cluster.settle();
    assert_eq!((cluster.leader(), cluster[1].status().term), (Some(1), Term(2)));
}

#[test]
fn a_pre_vote_counts_only_for_the_term_that_it_names() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("suspect 1; drop *");
    for (term, role) in [(1, Role::PreCandidate), (3, Role::PreCandidate), (2, Role::Candidate)] {
        cluster.forge((2, 1), 1, &Message::PreVoteResponse(VoteResponse { term: Term(term), granted: true }));
        assert_eq!(cluster[1].status().role, role, "a pre-vote for term {term}");
    }
}

#[test]
fn a_pre_vote_is_refused_and_counted_while_the_leader_is_alive() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("suspect 1; deliver request-pre-vote");
    assert_eq!((cluster.count("pre-vote-refused 2>1"), cluster[2].raft().refusals().disruptive), (1, 1));
}

#[test]
fn a_pre_candidate_that_only_learns_a_later_term_asks_again_soon() {
    let mut cluster = Cluster::scripted("cluster 1..3; log 1: 1 1; log 2: 1, term 5; start 1 2; timeout 1");
    cluster.play("settle");
    assert_eq!((cluster[1].status().role, cluster[1].status().term.0), (Role::Follower, 5));
    // Two heartbeat intervals, and the random quarter of a timeout.
    cluster.run_losing(451, |message| message.is("2>1 request-pre-vote"));
    assert!(cluster[1].is_leader(), "{cluster}");
}
