//! Replication in situations that scripts cannot express: many wraps, many terms, long times.

use quoring_core::wire::{Append, AppendResponse, Message};
use quoring_core::{Duration, Instant, LogIndex, NodeSet};
use quoring_tests::cluster::{CLUSTER, Cluster, Settings};
use quoring_tests::replicator::Built;
use quoring_tests::script::ScriptPlayer;
use quoring_tests::short::{append, ms, node, send, three_nodes};

/// Advances the time until `until`. Returns when node 1 sent entries to node 3.
fn appends_to_3(cluster: &mut Cluster, until: Instant) -> Vec<Instant> {
    let mut sent = Vec::new();
    while cluster.now < until {
        cluster.sent.clear();
        cluster.run(Duration::from_millis(50));
        let now = cluster.now;
        let appends = cluster
            .sent
            .iter()
            .filter(|frame| (frame.from, frame.to, frame.kind(CLUSTER)) == (node(1), node(3), "append"));
        sent.extend(appends.map(|_| now));
    }
    sent
}

/// The leader repeats entries for a silent follower less and less often. It does not slow down
/// heartbeats, and serves the follower at once when it responds.
/// covers: L13, L14
#[test]
fn the_backoff_for_a_silent_follower_grows_and_ends_with_its_response() {
    let mut player = ScriptPlayer::played(&["cluster 1..3", "start", "crash 3", "elect 1", "settle 1 2"]);
    let cluster = player.cluster();
    cluster.shows_details = false;
    cluster.propose(node(1), b"x").expect("node 1 leads");
    let start = cluster.now;
    let sent = appends_to_3(cluster, start + Duration::from_millis(20_000));
    let pauses: Vec<u64> = sent.windows(2).map(|pair| (pair[1] - pair[0]).0 / 1000).collect();
    assert!(sent.len() < 30, "{} times in 20 s: {pauses:?}", sent.len());
    assert!(pauses.last() >= Some(&900), "the last pauses should be about an election timeout: {pauses:?}");
    assert!(pauses.first() < Some(&400), "the first pause should be one or two heartbeats: {pauses:?}");
    cluster.start(node(3));
    cluster.run(Duration::from_millis(1500));
    assert_eq!(cluster.nodes[&node(3)].status().map(|status| status.applied), Some(LogIndex(2)));
    // After the first response, the leader sends missing entries without a pause.
    cluster.propose(node(1), b"y").expect("node 1 leads");
    cluster.settle(NodeSet::from_bits(0b1110));
    assert_eq!(cluster.nodes[&node(3)].status().map(|status| status.last), Some(LogIndex(3)));
}

/// Scenario 30. A follower compares pipeline numbers across the wrap.
/// covers: L8, L15
#[test]
fn pipeline_numbers_are_compared_across_the_wrap() {
    let mut player = ScriptPlayer::played(&["cluster 1..3", "start", "elect 1", "settle", "crash 2", "start 2"]);
    let cluster = player.cluster();
    for (pipeline, is_newer) in
        [(u32::MAX - 1, true), (u32::MAX, true), (0, true), (u32::MAX, false), (1, true), (0, false)]
    {
        cluster.sent.clear();
        send(cluster, (1, 2), 1, &Message::Append(Append { commit: LogIndex(1), ..append(1, pipeline, &[]) }));
        let responses =
            cluster.sent.iter().filter_map(|frame| frame.decode(CLUSTER)).filter_map(|frame| match frame.message {
                Message::AppendResponse(response) => Some(response.pipeline),
                _ => None,
            });
        assert_eq!(
            responses.collect::<Vec<_>>(),
            if is_newer { vec![pipeline] } else { vec![] },
            "pipeline {pipeline}"
        );
    }
}

/// An append arrives whose previous entry is far below the commit index. The core has forgotten its
/// term, and the entry has left the ring buffer. The append matches all the same, because committed
/// entries do.
/// covers: L2, L11, P12
#[test]
fn an_append_far_below_the_commit_index_matches() {
    let terms: Vec<String> = (1..=40).map(|term: u32| term.to_string()).collect();
    let log = |id: u8| format!("log {id}: {}", terms.join(" "));
    let (one, two, three) = (log(1), log(2), log(3));
    let mut player =
        ScriptPlayer::played(&["cluster 1..3 ring 32x8 frame 96", &one, &two, &three, "start", "elect 1", "settle"]);
    let cluster = player.cluster();
    let before = cluster.nodes[&node(2)].status().expect("the node runs");
    assert_eq!(before.committed, LogIndex(41));
    for prev in 1..=41_u64 {
        let disk = &cluster.nodes[&node(1)].disk;
        let records: Vec<u8> =
            (prev + 1..=(prev + 3).min(41)).filter_map(|index| disk.read(LogIndex(index))).flatten().copied().collect();
        let pipeline = cluster.pipelines[&(node(1), node(2))].1;
        let prev_fingerprint = disk.fingerprint(LogIndex(prev)).expect("the entry is on the disk");
        let append = Append { prev_fingerprint, commit: before.committed, ..append(prev, pipeline, &records) };
        cluster.sent.clear();
        send(cluster, (1, 2), before.term.0, &Message::Append(append));
        let kinds: Vec<_> = cluster
            .sent
            .iter()
            .map(|frame| frame.describe(CLUSTER))
            .filter(|line| !line.contains("term 41: append-ok up to 41"))
            .collect();
        assert!(kinds.is_empty(), "after {prev}: {kinds:?}");
    }
    let after = cluster.nodes[&node(2)].status().expect("the node runs");
    assert_eq!(
        (after.last, after.committed, after.accepted),
        (before.last, before.committed, before.accepted),
        "the log has changed"
    );
    assert_eq!(
        cluster.nodes[&node(2)].refusals().map(|refusals| refusals.invalid),
        Some(0),
        "a correct message was refused as invalid"
    );
}

/// The logs have forty terms each and share only the first few. To find the last common entry, the
/// leader needs terms that its core has forgotten.
/// covers: L7, L11, P8
#[test]
fn logs_with_more_terms_than_the_core_remembers_converge() {
    for shared in [0, 1, 5, 20, 39] {
        let odd = |term: u32| if term <= shared { term } else { 2 * term };
        let even = |term: u32| if term <= shared { term } else { 2 * term + 1 };
        let log = |id: u8, terms: Vec<u32>| {
            format!("log {id}: {}", terms.iter().map(u32::to_string).collect::<Vec<_>>().join(" "))
        };
        let (one, two) = (log(1, (1..=40).map(odd).collect()), log(2, (1..=40).map(even).collect()));
        let three = log(3, (1..=40).map(even).take(30).collect());
        let mut player =
            ScriptPlayer::played(&["cluster 1..3 ring 32x8 frame 96", &one, &two, &three, "start", "run 20000"]);
        let all: Vec<_> =
            player.cluster().nodes.values().filter_map(|node| node.status()).map(|status| status.applied).collect();
        assert!(all.iter().all(|&applied| applied == LogIndex(41)), "{shared} shared terms: {all:?}");
    }
}

/// Catches: the leader reads from the store only if the limits for frames in flight have space for
/// the largest possible record, and small limits never have it.
/// covers: L1, P8, P11, R6
#[test]
fn small_limits_and_rings_are_served_from_the_store() {
    let log = "log 1: 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1 1";
    for (cluster, start) in [("cluster 1..3 in-flight-bytes 64", "start"), ("cluster 1..3", "start 2 3 ring 64x8")] {
        let mut player = ScriptPlayer::played(&[cluster, log, start]);
        if player.cluster().nodes[&node(1)].running.is_none() {
            player.play("start 1");
        }
        ["elect 1", "settle", "run 5000"].iter().for_each(|line| drop(player.play(line)));
        let applied =
            player.cluster().nodes.values().filter_map(|node| node.status()).map(|status| status.applied).min();
        assert_eq!(applied, Some(LogIndex(21)), "{cluster}, {start}");
    }
}

/// A replicator abandons its plans. This delays the entries, but loses none.
/// covers: P9
#[test]
fn an_abandoned_plan_loses_no_entry() {
    let mut cluster = Cluster::started(Settings::new(NodeSet::first(3)));
    cluster.elect(node(0), NodeSet::first(3)).expect("a deadline");
    cluster.settle(NodeSet::first(3));
    cluster.held_replicators.insert((node(0), node(1)));
    for command in [b"a", b"b", b"c"] {
        cluster.propose(node(0), command).expect("node 0 leads");
        // The replicator abandons this plan.
        cluster.plan(node(0), node(1));
    }
    cluster.held_replicators.clear();
    cluster.run(Duration::from_millis(2000));
    assert_eq!(cluster.nodes[&node(1)].status().map(|status| status.applied), Some(LogIndex(4)));
}

/// If planned entries leave the ring buffer, the replicator reads them from the store at once,
/// without waiting for a heartbeat.
/// covers: P8, P9
#[test]
fn entries_that_leave_the_ring_are_read_from_the_store_at_once() {
    let mut player = ScriptPlayer::played(&["cluster 1..3 ring 32x8 frame 96", "start", "elect 1", "settle"]);
    let cluster = player.cluster();
    let (leader, slow) = (node(1), node(3));
    cluster.held_replicators.insert((leader, slow));
    let mut planned = false;
    for _ in 0..40 {
        cluster.propose(leader, b"x").expect("node 1 leads");
        planned = planned || cluster.plan(leader, slow);
        cluster.settle(NodeSet::from_bits(0b1110));
    }
    cluster.node(leader).running.as_mut().expect("the node runs").pending_peers.remove(slow);
    assert!(planned && cluster.finish(leader, slow) == Some(Built::LeftRing));
    let running = cluster.node(leader).running.as_mut().expect("the node runs");
    assert!(running.pending_peers.contains(slow) || running.raft.take_changes().peers.contains(slow));
    assert!(cluster.plan(leader, slow), "the new plan reads from the store");
    assert!(matches!(cluster.finish(leader, slow), Some(Built::Frame(_))));
}

/// covers: L1, L9
#[test]
fn appends_in_flight_are_limited_by_number_and_by_bytes() {
    for limit in ["in-flight 3", "in-flight-bytes 48"] {
        let mut player = ScriptPlayer::played(&[&format!("cluster 1..2 {limit}"), "start", "elect 1", "settle"]);
        player.play("propose 1 0 bytes 10 times");
        assert_eq!(player.cluster().of_kind("append").len(), 3, "{limit}");
    }
}

/// The link loses all frames with more than two of the entries.
/// covers: T8
#[test]
fn frames_get_shorter_until_they_arrive() {
    let mut player = ScriptPlayer::played(&["cluster 1..3", "start 1 2", "elect 1", "settle"]);
    for line in ["propose 1 48 bytes 20 times", "settle", "start 3"] {
        player.play(line);
    }
    let cluster = player.cluster();
    cluster.run_with_losses(ms(10_000), |frame| frame.bytes.len() > 200);
    assert_eq!(cluster.nodes[&node(3)].disk.log().last(), LogIndex(21));
}

/// covers: R12
#[test]
fn a_response_that_acknowledges_more_than_the_log_is_ignored() {
    let mut cluster = Cluster::with_leader(three_nodes());
    let (_, pipeline) = cluster.pipelines[&(node(0), node(1))];
    for (matched, received) in [(2, 2), (2, 1)].map(|(matched, received)| (LogIndex(matched), LogIndex(received))) {
        let response = AppendResponse { pipeline, credit: 0, matched, received };
        send(&mut cluster, (1, 0), 1, &Message::AppendResponse(response));
    }
    assert_eq!(cluster.nodes[&node(0)].refusals().map(|refusals| refusals.invalid), Some(2));
}
