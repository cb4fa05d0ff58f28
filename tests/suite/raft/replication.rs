//! Replication in situations that scenarios cannot express: many wraps, terms and orders, long
//! times, and messages that no correct node sends.

use std::collections::BTreeSet;

use quoring_core::wire::{Append, Message};
use quoring_core::{LogIndex, Role};
use quoring_tests::{Cluster, Id, Random, Settings, THREE, append, append_ok, encode, envelope, node};

use crate::members::played;

/// Sends a heartbeat in the name of a node, after the entry `prev` of term 1. Returns what the
/// receiver sends.
fn heartbeat(cluster: &mut Cluster, link: (Id, Id), term: u32, prev: u64, commit: u64) -> Vec<String> {
    let pipeline = cluster.pipelines.get(&link).map_or(0, |&(_, newest)| newest);
    cluster.clear_history();
    cluster.forge(link, term, &Message::Append(Append { commit: LogIndex(commit), ..append(prev, pipeline, &[]) }));
    cluster.sent.iter().map(ToString::to_string).collect()
}

/// Returns the command that writes a log with entries of these terms.
fn log(id: Id, terms: impl Iterator<Item = u32>) -> String {
    terms.fold(format!("log {id}:"), |command, term| format!("{command} {term}"))
}

/// The commit index is the highest index that a quorum holds, whatever the order in which the peers
/// and the leader's own disk make progress.
#[test]
fn the_commit_index_is_what_a_quorum_holds() {
    for (seed, voters) in (0..300).zip((2..8).cycle()) {
        let (mut cluster, mut random) = (played(voters, 0, "hold disk 0; propose 0 x 12 times"), Random::new(seed));
        let (mut held, now) = (vec![1_u64; voters as usize], cluster.now);
        for step in 0..40 {
            let id = random.place(held.len());
            let more = (1 + random.below(14 - held[id])).min(13 - held[id]);
            held[id] += more;
            // This bypasses the oracle, because the peers do not really hold the entries.
            let response = |&(_, pipeline)| encode(envelope(id as Id), 0, 1, &append_ok(pipeline, held[id], held[id]));
            match cluster.pipelines.get(&(0, id as Id)).map(response) {
                Some(response) => cluster[0].receive(now, &response),
                None => assert_eq!(cluster[0].flush(now, more as usize) as u64, more),
            }
            cluster[0].raft().assert_invariants();
            let by_quorum =
                held.iter().filter(|&index| 2 * held.iter().filter(|&other| other >= index).count() > held.len());
            assert_eq!(Some(&cluster[0].status().committed.0), by_quorum.max(), "seed {seed}, step {step}: {held:?}");
        }
    }
}

/// The rest of the follower's log may conflict with the leader's.
#[test]
fn a_follower_commits_only_entries_that_it_shares_with_its_leader() {
    let mut cluster =
        Cluster::scripted("cluster 1..3; log 1: 1 1, term 1; log 2: 1 1, term 1; log 3: 1 1 1 1 1, term 1");
    cluster.play("start; elect 1 with 2; settle 1 2");
    heartbeat(&mut cluster, (1, 3), 2, 2, 4);
    assert_eq!(cluster[3].to_string(), "3 follows 1 in term 2: 1-1..5, committed 2");
}

#[test]
fn a_second_leader_of_a_term_is_ignored() {
    let mut cluster = Cluster::with_leader(THREE);
    for (to, role) in [(2, Role::Follower), (0, Role::Leader)] {
        heartbeat(&mut cluster, (1, to), 1, 1, 1);
        let (status, refusals) = (cluster[to].status(), cluster[to].raft().refusals());
        assert_eq!((status.leader, status.role, refusals.invalid), (Some(node(0)), role, 1));
    }
}

/// Bug: after a break, a follower did not report the committed entries that it had. Its leader
/// waited for the response to an earlier message forever, and sent no more entries.
#[test]
fn a_follower_reports_its_committed_entries_after_a_break() {
    let mut cluster = played(3, 0, "propose 0 x; settle; timeout 1");
    assert_eq!(heartbeat(&mut cluster, (0, 1), 1, 2, 2), ["1>0 term 1: append-ok up to 2"]);
}

/// The leader repeats entries for a silent follower less and less often. It does not slow down
/// heartbeats, and serves the follower at once when it responds.
#[test]
fn the_backoff_for_a_silent_follower_grows_and_ends_with_its_response() {
    let mut cluster = Cluster::scripted("cluster 1..3; start 1 2; elect 1; settle; propose 1 x");
    let mut sent = Vec::new();
    for millis in (0..20_000).step_by(50) {
        cluster.clear_history();
        cluster.run(50);
        sent.extend(vec![millis; cluster.count("append 1>3")]);
    }
    let pauses: Vec<_> = sent.windows(2).map(|pair| pair[1] - pair[0]).collect();
    // The first pause is one or two heartbeats, and the last about an election timeout.
    assert!(sent.len() < 30 && pauses[0] < 400 && pauses.last() >= Some(&900), "{pauses:?}");
    cluster.play("start 3; run 1500");
    assert_eq!(cluster.applied().0, 2);
    cluster.play("propose 1 y; settle");
    assert_eq!(cluster[3].status().last.0, 3);
}

/// The backoff for node 3 grows to an election timeout, and then the node responds. Later it
/// refuses an append, and the leader's probe is lost.
#[test]
fn a_response_makes_the_backoff_short_again() {
    let mut cluster = Cluster::scripted("cluster 1..3; start 1 2; elect 1; run 20000; start 3; run 1500");
    cluster.play("propose 1 x; drop 1>3; propose 1 y; deliver 1>3; cut 1>3");
    cluster.clear_history();
    cluster.play("deliver append-refused; run 400");
    assert!(cluster.count("append 1>3") >= 2, "the probe is not repeated");
}

#[test]
fn appends_with_entries_replace_heartbeats() {
    let cluster = played(3, 0, &"propose 0 x; run 50;".repeat(60));
    assert_eq!((cluster.count("heartbeat"), cluster.count("request-pre-vote")), (0, 0));
}

/// Scenario 11. No further entry follows.
#[test]
fn the_response_to_a_heartbeat_replaces_a_lost_acknowledgment() {
    let mut cluster = played(3, 0, "propose 0 x; deliver append; drop append-ok");
    assert_eq!(cluster[0].status().committed.0, 1);
    cluster.run(500);
    assert_eq!(cluster.applied().0, 2);
}

#[test]
fn the_status_of_a_peer_shows_its_last_acknowledged_entry() {
    let cluster = played(3, 0, "cut 2; propose 0 x; settle");
    let matched = |id| cluster[0].raft().peer_status(cluster.now, node(id)).map(|peer| peer.matched.0);
    assert_eq!([1, 2].map(matched), [Some(2), Some(1)]);
}

/// Scenario 30.
#[test]
fn pipeline_numbers_are_compared_across_the_wrap() {
    let mut cluster = played(3, 0, "restart 1");
    const LAST: u32 = u32::MAX;
    for (pipeline, is_newer) in [(LAST - 1, true), (LAST, true), (0, true), (LAST, false), (1, true), (0, false)] {
        cluster.clear_history();
        cluster.forge((0, 1), 1, &Message::Append(Append { commit: LogIndex(1), ..append(1, pipeline, &[]) }));
        let responds = |message: Message<'_>| matches!(message, Message::AppendResponse(ok) if ok.pipeline == pipeline);
        let sent = Vec::from_iter(cluster.sent.iter().map(|sent| responds(sent.decode().message)));
        assert_eq!(sent, vec![true; is_newer.into()], "pipeline {pipeline}");
    }
}

/// An append arrives whose previous entry is far below the commit index. The core has forgotten its
/// term, and the entry has left the ring buffer. The append matches all the same, because committed
/// entries do.
#[test]
fn an_append_far_below_the_commit_index_matches() {
    let logs = [1, 2, 3].map(|id| log(id, 1..=40)).join(";");
    let mut cluster =
        Cluster::scripted(&format!("cluster 1..3 ring 32x8 message-size 96; {logs}; start; elect 1; settle"));
    let (before, disk, (_, pipeline)) = (cluster[2].status(), cluster[1].disk.clone(), cluster.pipelines[&(1, 2)]);
    cluster.clear_history();
    for prev in 1..=41 {
        let records = Vec::from_iter((prev + 1..=prev + 3).filter_map(|index| disk.read(LogIndex(index)))).concat();
        let prev_fingerprint = disk.fingerprint(LogIndex(prev)).expect("the entry is on the disk");
        let append = Append { prev_fingerprint, commit: LogIndex(41), ..append(prev, pipeline, &records) };
        cluster.forge((1, 2), 41, &Message::Append(append));
    }
    cluster.sent.iter().for_each(|message| assert_eq!(message.to_string(), "2>1 term 41: append-ok up to 41"));
    assert_eq!((cluster[2].status(), before.committed.0, cluster[2].raft().refusals().invalid), (before, 41, 0));
}

/// The logs have forty terms each and share only the first few. To find the last common entry, the
/// leader needs terms that its core has forgotten.
#[test]
fn logs_with_more_terms_than_the_core_remembers_converge() {
    for shared in [0, 1, 5, 20, 39] {
        let terms = |length, odd| (1..=length).map(move |term| if term <= shared { term } else { 2 * term + odd });
        let logs = [log(1, terms(40, 0)), log(2, terms(40, 1)), log(3, terms(30, 1))].join(";");
        let cluster = Cluster::scripted(&format!("cluster 1..3 ring 32x8 message-size 96; {logs}; start; run 20000"));
        assert!(cluster.running().all(|node| node.status().applied.0 == 41), "{shared} shared terms:{cluster}");
    }
}

/// Catches: the leader reads from the store only if the limits for messages in flight have space
/// for the largest possible record, and small limits never have it.
#[test]
fn small_limits_and_rings_are_served_from_the_store() {
    for (limit, ring) in [("in-flight-bytes 64", ""), ("", "ring 64x8")] {
        let mut cluster = Cluster::scripted(&format!("cluster 1..3 {limit}; {}", log(1, [1; 20].into_iter())));
        cluster.play(&format!("start 2 3 {ring}; start 1; elect 1; run 5000"));
        assert_eq!(cluster.applied().0, 21, "{limit}{ring}");
    }
}

/// A replicator abandons its plans. This delays the entries, but loses none.
#[test]
fn an_abandoned_plan_loses_no_entry() {
    let plans = "propose 0 x; plan 0>1;".repeat(3);
    assert_eq!(played(3, 0, &format!("hold replicator 0>1; {plans} release replicator 0>1; run 2000")).applied().0, 4);
}

/// If planned entries leave the ring buffer, the replicator reads them from the store at once,
/// without waiting for a heartbeat.
#[test]
fn entries_that_leave_the_ring_are_read_from_the_store_at_once() {
    let mut cluster = Cluster::with_leader(Settings { ring: (32, 8), message_size: 96, ..THREE });
    cluster.play(&format!("hold replicator 0>2; propose 0 x; plan 0>2; {}", "settle; propose 0 x;".repeat(39)));
    assert_eq!(cluster.command("finish 0>2").unwrap(), "not sent: an entry has left the ring");
    assert!(cluster[0].running.as_mut().unwrap().call(|raft| raft.take_changes()).peers.contains(node(2)));
    cluster.play("plan 0>2");
    assert_eq!(cluster.command("finish 0>2").unwrap(), "sent");
}

#[test]
fn appends_in_flight_are_limited_by_number_and_by_bytes() {
    for limit in ["in-flight 3", "in-flight-bytes 48"] {
        let cluster =
            Cluster::scripted(&format!("cluster 1..2 {limit}; start; elect 1; settle; propose 1 0 bytes 10 times"));
        assert_eq!(cluster.messages("append").len(), 3, "{limit}");
    }
}

/// The header of an append has 48 bytes, and an empty command has 16.
#[test]
fn an_append_has_as_many_entries_as_fit_into_a_message() {
    let mut cluster = Cluster::with_leader(Settings { message_size: 128, ..THREE });
    cluster.play("hold replicator 0>1; propose 0 0 bytes 12 times");
    cluster.play(&"plan 0>1; finish 0>1;".repeat(3));
    assert_eq!(
        Vec::from_iter(cluster.messages("append 0>1").iter().map(|message| message.bytes.len())),
        [128, 128, 80]
    );
}

/// The link loses all messages with more than two of the entries.
#[test]
fn messages_get_shorter_until_they_arrive() {
    let mut cluster =
        Cluster::scripted("cluster 1..3; start 1 2; elect 1; settle; propose 1 48 bytes 20 times; settle");
    cluster.start(3);
    cluster.run_losing(10_000, |message| message.bytes.len() > 200);
    assert_eq!(cluster[3].disk.log.last().0, 21);
}

#[test]
fn a_response_that_acknowledges_more_than_the_log_is_ignored() {
    let mut cluster = Cluster::with_leader(THREE);
    let (_, pipeline) = cluster.pipelines[&(0, 1)];
    [2, 1].into_iter().for_each(|received| cluster.forge((1, 0), 1, &append_ok(pipeline, 2, received)));
    assert_eq!(cluster[0].raft().refusals().invalid, 2);
}

/// Returns the scenario in which node 1 writes an entry three times, with all times and orders in
/// which its four disk writes can complete. Each of the eight steps ends with a write or a
/// completion.
fn orders_of_writes() -> Vec<Vec<String>> {
    let lines = include_str!("../../scenarios/entry-written-three-times.txt").lines();
    let commands = Vec::from_iter(lines.filter(|line| !line.starts_with(['#', ' ']) && !line.starts_with("complete")));
    let writes =
        commands.split_inclusive(|line| *line == "write 1").take(4).map(|part| part.join(";").replace("quietly", ""));
    let mut orders = Vec::new();
    // After which write each one completes, and whether the newer of several is first.
    for after in (0..4).flat_map(|a| (1..4).flat_map(move |b| [[a, b, 2, 3], [a, b, 3, 3]])) {
        for order in [[0, 1, 2, 3], [3, 2, 1, 0]] {
            let mut steps = Vec::new();
            for (step, write) in writes.clone().enumerate() {
                let due = order.into_iter().filter(|&write| after[write] == step);
                steps.extend([write].into_iter().chain(due.map(|write| format!("complete 1 w{}", write + 1))));
            }
            orders.push(steps);
        }
    }
    orders
}

/// The oracle checks after every step that only durable entries of the leader are acknowledged.
#[test]
fn writes_may_complete_in_any_order() {
    for steps in orders_of_writes() {
        let mut cluster = Cluster::scripted(&steps.join(";"));
        assert!(cluster[1].running().pending.is_empty(), "{steps:?}");
        cluster.play("crash 1");
        assert_eq!(cluster[1].to_string(), "1 is down: 4-1", "{steps:?}");
    }
}

#[test]
fn a_power_cut_between_two_completions_leaves_a_valid_log_and_vote() {
    let prefixes = |steps: Vec<String>| (1..=8).map(move |taken| steps[..taken].join(";"));
    // Many orders begin alike.
    for steps in BTreeSet::from_iter(orders_of_writes().into_iter().flat_map(prefixes)) {
        let pending = Cluster::scripted(&steps)[1].running().pending.len();
        for kept in 0..=pending {
            let script = format!("{steps}; crash 1 keeping {kept} {}", ["", "torn"][kept % 2]);
            let mut cluster = Cluster::scripted(&script);
            let disk = &cluster[1].disk;
            let (log, hard) = (disk.log.show(LogIndex::ZERO, LogIndex::CEILING), disk.hard_state());
            assert!(["empty log", "1-1", "1-1..2", "3-1", "4-1"].contains(&&*log), "{script}: it never had {log}");
            assert_eq!(hard.vote, (hard.term.0 == 1).then_some(node(1)), "{script}: it has voted only in term 1");
            if kept == 0 || kept == pending.min(4) {
                cluster.play("release disk 1; release replicator 1>3; start 1; run 8000");
                assert!(cluster.applied().0 >= 2 && cluster.applied() == cluster.oracle.committed(), "{script}");
            }
        }
    }
}

#[test]
fn a_copy_from_an_earlier_term_is_intact_and_known_to_be_stale() {
    let mut cluster = Cluster::default();
    let copies = Vec::from_iter(orders_of_writes().pop().unwrap().iter().map(|step| {
        cluster.play(step);
        let reader = cluster[1].running().reader();
        (reader.copy(1, &mut [0; 64]).expect("the entry is in the ring"), reader.leading())
    }));
    assert_eq!(Vec::from_iter(copies.iter().map(|(copied, _)| copied.header.term)), [1, 3, 1, 4, 4, 4, 4, 4]);
    // These copies have the same term and index, but they are different records.
    assert_ne!(copies[0].0.position, copies[2].0.position);
    assert_eq!((copies[0].1, copies[2].1), (1, 0), "node 1 leads only in term 1, so it may send only the first copy");
}
