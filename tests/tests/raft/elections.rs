//! Elections that scripts cannot express: thousands of them, and nodes with coarse clocks.

use std::collections::HashSet;

use quoring_core::wire::{AppendResponse, Message, VoteRequest};
use quoring_core::{Duration, Instant, LogIndex, NodeId, NodeSet, Role, Term};
use quoring_kit::short_or_full;
use quoring_tests::cluster::{Cluster, Settings};
use quoring_tests::memory::RingSize;
use quoring_tests::node::Node;
use quoring_tests::script::{ScriptPlayer, status_line};
use quoring_tests::short::{ms, node, send, status, three_nodes};

/// Scenario 23. Nodes with equal seeds have clocks that tick together and rarely. Catches: all
/// election timeouts fire at the same tick, again and again, and no node is elected.
/// covers: E1, E6
#[test]
fn nodes_with_coarse_equal_clocks_elect_a_leader() {
    for (millis, seed) in
        [100, 333, 500].into_iter().flat_map(|millis| (0..short_or_full(50, 200)).map(move |seed| (millis, seed)))
    {
        let mut cluster = Cluster::started(Settings { seed, ..Settings::new(NodeSet::first(5)) });
        while !cluster.nodes.values().any(|node| node.is_leader()) {
            cluster.now = cluster.now + Duration::from_millis(millis);
            assert!(cluster.now < Instant(60_000_000), "seed {seed}: no leader after a minute of ticks of {millis} ms");
            tick(&mut cluster);
        }
    }
}

/// Fires all deadlines that are due, before any frame arrives.
fn tick(cluster: &mut Cluster) {
    let due = |node: &Node| {
        node.running.as_ref().and_then(|node| node.raft.poll_timeout()).is_some_and(|at| at <= cluster.now)
    };
    let due: Vec<_> = cluster.nodes.values().filter(|node| due(node)).map(|node| node.id).collect();
    for id in due {
        cluster.time_out(id);
    }
    cluster.settle(cluster.settings.voters);
}

/// The first deadlines of nodes with the same seed differ, and so do the deadlines of one node.
/// covers: E1, F3
#[test]
fn election_timeouts_differ_between_nodes_and_stay_in_range() {
    let mut cluster = Cluster::started(Settings::new(NodeSet::first(5)));
    let deadlines = |cluster: &Cluster| -> Vec<Instant> {
        cluster.nodes.values().filter_map(|node| node.running.as_ref()?.raft.poll_timeout()).collect()
    };
    let (start, first) = (cluster.now, deadlines(&cluster));
    let spans: std::collections::BTreeSet<_> = first.iter().map(|&at| at - start).collect();
    assert_eq!(spans.len(), 5);
    assert!(
        spans.iter().all(|&span| Duration::from_millis(1000) <= span && span < Duration::from_millis(2000)),
        "{spans:?}"
    );
    // Nothing happens before the deadline.
    let id = NodeId::new(0).expect("0..=31");
    cluster.node(id).time_out(start);
    assert_eq!(deadlines(&cluster), first);
}

/// The leader hears nobody, but its frames arrive.
///
/// Bug: after it had stepped down, it asked for pre-votes for ever. The others gave way to it each
/// time, because it has the lowest id.
/// covers: E1
#[test]
fn a_node_whose_receiver_has_failed_does_not_prevent_elections() {
    for (nodes, deaf, seed) in [3, 5].into_iter().flat_map(|nodes| (0..nodes).map(move |deaf| (nodes, deaf, deaf + 7)))
    {
        let deaf = NodeId::new(deaf as u8).expect("0..=31");
        let voters = NodeSet::first(nodes);
        let mut cluster = Cluster::with_leader(Settings { seed: seed.into(), ..Settings::new(voters) });
        cluster.elect(deaf, voters);
        voters.without(deaf).iter().for_each(|peer| cluster.network.set_cut(peer, deaf, true));
        cluster.run(Duration::from_millis(10_000));
        let leader = cluster.nodes.values().find(|node| node.id != deaf && node.is_leader());
        assert!(leader.is_some(), "no leader beside node {deaf} of {nodes}");
    }
}

/// Scenario 27. Nodes 0 and 1 are elected in turn by the vote of node 2, and no append ever
/// arrives. Catches: each election writes a vote and a no-op, until a ring buffer full of
/// uncommitted entries accepts no more records.
/// covers: P12, R6
#[test]
fn a_full_ring_allows_hundreds_of_elections_without_a_commit() {
    let (ring, frame) = (RingSize { units: 16, slots: 8 }, 128);
    let mut cluster = Cluster::started(Settings { ring, frame, ..Settings::new(NodeSet::first(3)) });
    let voter = NodeId::new(2).expect("0..=31");
    let elections = short_or_full(300, 1000);
    for round in 0..elections {
        let id = NodeId::new(round as u8 % 2).expect("0..=31");
        let term = (0..10).find_map(|_| {
            cluster.now = cluster.now + Duration::from_millis(2000);
            cluster.elect(id, NodeSet::EMPTY.with(id).with(voter)).expect("a deadline");
            cluster.network.frames.clear();
            cluster.nodes[&id].status().filter(|_| cluster.nodes[&id].is_leader()).map(|status| status.term)
        });
        assert!(term.is_some(), "round {round}: {}", status_line(&cluster.nodes[&id]));
        while cluster.propose(id, b"full").is_ok() {}
        cluster.network.frames.clear();
    }
    assert_eq!((cluster.oracle.committed(), cluster.oracle.leaders().count()), (LogIndex::ZERO, elections));
    cluster.run(Duration::from_millis(20_000));
    let applied = cluster.nodes.values().filter_map(|node| node.status()).map(|status| status.applied.0).min();
    assert!(applied >= Some(elections as u64 / 2), "the nodes have not applied the leader's log: {applied:?}");
}

/// covers: E7
#[test]
fn an_election_in_the_last_term_is_refused_and_counted() {
    let mut player = ScriptPlayer::default();
    let logs = [1, 2, 3].map(|id| format!("log {id}: 1, term {}", u32::MAX));
    let lines = ["cluster 1..3", &logs[0], &logs[1], &logs[2], "start", "timeout 1"];
    lines.iter().for_each(|line| drop(player.play(line)));
    let node = &player.cluster().nodes[&NodeId::new(1).expect("0..=31")];
    assert_eq!(node.status().map(|status| (status.role, status.term)), Some((Role::Follower, Term::CEILING)));
    assert_eq!(node.refusals().map(|refusals| refusals.election), Some(1));
}

/// The output of a script depends on nothing but the script.
#[test]
fn a_script_has_the_same_output_each_time() {
    let script = include_str!("../../scenarios/figure-7.txt");
    let play = || {
        let mut player = ScriptPlayer::default();
        script
            .lines()
            .filter(|line| !line.is_empty() && !line.starts_with(['#', ' ']))
            .map(|line| player.play(line))
            .collect::<Vec<_>>()
    };
    assert_eq!(play(), play());
}

/// Everything that decides the future of a node is part of its state. A search through all possible
/// schedules relies on this.
///
/// covers: F3
#[test]
fn equal_inputs_give_equal_states_and_different_ones_do_not() {
    let play = |wait: u64| {
        let mut cluster = Cluster::with_leader(Settings::new(NodeSet::first(3)));
        cluster.propose(NodeId::default(), b"x").expect("the node leads");
        cluster.run(Duration::from_millis(wait));
        cluster
            .nodes
            .values()
            .map(|node| node.running.as_ref().expect("the node runs").raft.state().clone())
            .collect::<Vec<_>>()
    };
    let set: HashSet<_> = [play(500), play(500), play(501), play(700)].into_iter().collect();
    assert_eq!((play(500) == play(500), set.len()), (true, 2), "nothing happens between 500 and 501 ms");
}

/// Returns a vote request of `term`, from a candidate with this many entries of term 1.
fn vote(term: u32, entries: u32) -> Message<'static> {
    Message::Vote(VoteRequest { term: Term(term), last: LogIndex(entries.into()), last_term: Term(entries.min(1)) })
}

/// covers: E1
#[test]
fn a_node_that_hears_its_leader_ignores_other_candidates() {
    for (from, silence, term) in [(2, 999, 1), (2, 1000, 2), (0, 0, 2)] {
        let mut cluster = Cluster::with_leader(three_nodes());
        cluster.now = cluster.now + ms(silence);
        send(&mut cluster, (from, 1), 2, &vote(2, 1));
        assert_eq!(status(&cluster, 1).term, Term(term), "node {from} asks after {silence} ms");
    }
}

/// covers: P9, E2
#[test]
fn a_refusal_replaces_a_vote_that_was_not_sent_yet() {
    let mut cluster = Cluster::with_leader(three_nodes());
    cluster.held_disks.insert(node(1));
    send(&mut cluster, (0, 1), 2, &vote(2, 1));
    send(&mut cluster, (0, 1), 3, &vote(3, 0));
    cluster.flush(node(1), usize::MAX);
    assert_eq!(["vote-granted", "vote-refused"].map(|kind| cluster.count_sent(kind)), [0, 1]);
}

/// covers: E9
#[test]
fn a_vote_counts_once() {
    let mut player = ScriptPlayer::played(&["cluster 1..5", "start", "timeout 1"]);
    for (kind, roles) in
        [("pre-vote", [Role::PreCandidate, Role::Candidate]), ("vote", [Role::Candidate, Role::Leader])]
    {
        for (voter, role) in [2, 3].into_iter().zip(roles) {
            player.play(&format!("deliver request-{kind} 1>{voter}"));
            player.play(&format!("duplicate {kind}-granted"));
            player.play(&format!("deliver {kind}-granted"));
            assert_eq!(status(player.cluster(), 1).role, role);
        }
    }
}

/// covers: E3
#[test]
fn a_single_node_leads_when_its_own_vote_is_durable() {
    let mut player = ScriptPlayer::played(&["cluster 1..1", "start", "hold disk 1", "timeout 1"]);
    assert_eq!(status(player.cluster(), 1).role, Role::Candidate);
    player.play("release disk 1");
    assert_eq!(status(player.cluster(), 1).role, Role::Leader);
}

/// covers: E1
#[test]
fn one_node_gets_the_pre_vote_in_each_heartbeat_interval() {
    let mut cluster = Cluster::with_leader(three_nodes());
    let request = Message::PreVote(VoteRequest { term: Term(2), last: LogIndex(1), last_term: Term(1) });
    for (wait, from, granted) in [(1000, 0, 1), (99, 2, 0), (0, 0, 1), (1, 0, 0), (0, 2, 1)] {
        cluster.now = cluster.now + ms(wait);
        cluster.clear_history();
        send(&mut cluster, (from, 1), 2, &request);
        assert_eq!(cluster.count_sent("pre-vote-granted"), granted, "node {from} asks {wait} ms later");
    }
}

/// Until the term is written, the node could not become a candidate.
/// covers: E2
#[test]
fn the_later_term_of_a_response_is_written_at_once() {
    let mut cluster = Cluster::with_leader(three_nodes());
    let response = AppendResponse { pipeline: 0, credit: 0, matched: LogIndex(0), received: LogIndex(0) };
    send(&mut cluster, (1, 0), 2, &Message::AppendResponse(response));
    assert_eq!(cluster.nodes[&node(0)].disk.hard_state().term, Term(2));
}
