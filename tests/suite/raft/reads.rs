//! Linearizable reads: by rounds, by leases, on followers, and after restarts. The oracle checks
//! that each read sees everything that was committed before it began.

use quoring_core::wire::{Message, ReadIndexRequest, ReadIndexResponse, VoteResponse};
use quoring_core::{LogIndex, Refused, Term};
use quoring_tests::{Cluster, Settings, THREE, encode, envelope, ms, set};

use crate::elections::candidacy;
use crate::forwarding::assert_stale;

/// The clock drift that leases allow for, in parts per million. It is large, so that the heartbeat
/// interval, by which leases are shorter as well, does not hide errors.
const DRIFT: u32 = 90_000;
const LEASES: Settings = Settings { lease_drift: Some(DRIFT), ..THREE };

/// Plays a script. Returns how many reads complete in it, and how many requests to confirm the
/// leader are sent: two in each round.
fn reads(cluster: &mut Cluster, script: &str) -> (u32, usize) {
    let before = cluster.clients.completed;
    cluster.clear_history();
    cluster.play(script);
    (cluster.clients.completed - before, cluster.count("confirm-leadership"))
}

/// Lets the time pass for these two nodes until one of them leads.
fn elect_one_of(cluster: &mut Cluster, nodes: [u8; 2], mut meanwhile: impl FnMut(&mut Cluster)) {
    let end = cluster.now + ms(3000);
    while !nodes.iter().any(|&id| cluster[id].is_leader()) {
        assert!(cluster.now < end, "no other node is elected");
        cluster.tick(5, &nodes);
        meanwhile(cluster);
    }
}

/// The first read uses one round, and all others share the next one. A follower asks the leader.
#[test]
fn a_thousand_reads_need_two_rounds() {
    for (read, requests) in [("read 0;", 0), ("read 1;", 2)] {
        let mut cluster = Cluster::with_leader(THREE);
        assert_eq!(reads(&mut cluster, &(read.repeat(1000) + "settle")), (1000, 4));
        assert_eq!(cluster.count("read-index"), requests);
    }
    assert_eq!(reads(&mut Cluster::with_leader(Settings::of(1, 0)), "read 0"), (1, 0), "a single node needs none");
}

/// Raft section 8: a new leader knows what its predecessor has committed only after it has
/// committed an entry of its own term.
#[test]
fn a_leader_completes_no_read_before_it_has_committed_an_entry_of_its_term() {
    let mut cluster = Cluster::with_leader(THREE);
    // Node 1 gets the entry, but not the new commit index.
    cluster.play("propose 0 x; deliver append; deliver append-ok; drop *; cut 0; wait 3000; elect 1 with 2");
    assert_eq!((cluster.leader(), cluster[1].status().committed.0, cluster.oracle.committed().0), (Some(1), 1, 2));
    assert_eq!(reads(&mut cluster, "read 1; timeout 1"), (0, 0), "no round begins");
    assert_eq!(reads(&mut cluster, "settle"), (1, 2), "the no-op is committed");
}

#[test]
fn responses_to_an_earlier_round_or_incarnation_complete_no_read() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("read 1; deliver read-index; deliver confirm-leadership; deliver leadership-confirmed");
    let first = cluster.message("read-index-response");
    // It arrives again during the next round, and during the first round after a restart.
    for script in ["settle; read 1", "drop *; restart 1; run 300; read 1"] {
        cluster.play(script);
        assert_stale(&mut cluster, 1, &first);
        assert_eq!((cluster.clients.completed, cluster.messages("read-index").len()), (1, 1));
    }
    assert_eq!((cluster[1].disk.hard_state().incarnation, reads(&mut cluster, "settle").0), (2, 1));
}

/// Catches: late confirmations of an earlier round complete a round that began after the leader was
/// deposed.
#[test]
fn confirmations_of_an_earlier_round_complete_no_later_one() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("read 0; deliver confirm-leadership");
    let late = ["1>0", "2>0"].map(|link| cluster.message(link));
    // Node 0 is deposed and does not know it.
    cluster.play("settle; cut 0");
    elect_one_of(&mut cluster, [1, 2], |_| {});
    cluster.play("read 0");
    late.iter().for_each(|message| assert_stale(&mut cluster, 0, message));
    assert_eq!((cluster.clients.completed, cluster[0].is_leader(), cluster.oracle.committed().0), (1, true, 2));
}

/// The leader does not respond to a late request of an earlier round. Otherwise the follower could
/// take the response for that of its newest round.
#[test]
fn late_requests_of_earlier_rounds_and_incarnations_are_ignored() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("read 1");
    let late = cluster.message("read-index");
    for script in ["settle; read 1; settle", "restart 1; run 300; read 1; settle"] {
        cluster.play(script);
        assert_stale(&mut cluster, 0, &late);
        assert_eq!(cluster.network.messages, []);
    }
}

#[test]
fn pending_reads_fail_when_the_leader_is_lost() {
    for id in [0, 1] {
        let mut cluster = Cluster::with_leader(THREE);
        cluster.play(&format!("cut 0; read {id}; read {id}; run 5000"));
        assert_eq!((cluster.clients.completed, cluster.clients.failed), (0, 2));
        // Later reads do not fail with them.
        cluster.play(&format!("heal; run 1000; read {id}; run 1000"));
        assert_eq!((cluster.clients.completed, cluster.clients.failed), (1, 2));
    }
    assert_eq!(Cluster::started(THREE).read(0), Err(Refused::NoLeader));
}

#[test]
fn pending_reads_fail_when_the_node_halts() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("read 1; halt 1");
    assert!(cluster.lines.contains(&"1 fails read r1: Halted".into()), "{:?}", cluster.lines);
    assert_eq!(cluster.read(1), Err(Refused::Halted));
}

#[test]
fn a_lease_saves_the_round() {
    let mut cluster = Cluster::with_leader(LEASES);
    // The oracle checks that the reads see this entry, which is newer than the last round.
    cluster.play("run 500; propose 0 x; settle");
    assert_eq!((reads(&mut cluster, "read 0"), cluster.sent.len()), ((1, 0), 0));
    assert_eq!((reads(&mut cluster, "read 1; settle"), cluster.count("read-index")), ((1, 0), 1));
}

/// Catches: the lease begins when the responses arrive, not when the round begins.
#[test]
fn a_lease_begins_with_its_round() {
    let mut cluster = Cluster::with_leader(LEASES);
    cluster.play("run 500; timeout 0; wait 600; settle");
    assert_eq!(reads(&mut cluster, "wait 100; read 0"), (1, 0));
    assert_eq!(reads(&mut cluster, "wait 300; read 0"), (0, 2), "the second read needs a round");
}

/// A follower without leases confirms the leader, but may vote for another node at once. The leader
/// has no lease then.
#[test]
fn a_lease_needs_followers_with_leases() {
    let mut cluster = Cluster::with_leader(Settings { without_leases: set(&[1, 2]), ..LEASES });
    cluster.run(500);
    assert_eq!(reads(&mut cluster, "read 0"), (0, 2), "the read needs a round");
}

/// Isolates a leader, waits until another node is elected, and returns whether a read at the old
/// leader was stale. The clock of the leader is slow by `drift`, and all others are fast by as
/// much.
fn is_stale(drift: i64, seed: u64) -> bool {
    let (mut cluster, mut is_stale) = (Cluster::new(Settings { seed, ..LEASES }), false);
    (cluster[0].drift, cluster[1].drift, cluster[2].drift) = (-drift, drift, drift);
    cluster.play("start; elect 0; settle; run 1000; cut 0");
    elect_one_of(&mut cluster, [1, 2], |cluster| {
        // This bypasses the oracle, which would end the test.
        let now = cluster.clock(0);
        let read = cluster[0].call(|raft| raft.begin_read(now).map(|round| raft.poll_read(round)));
        is_stale |= matches!(read, Ok(Some(Ok(index))) if index < cluster.oracle.committed());
    });
    is_stale
}

/// Scenario 51. Leases are safe up to the configured clock drift. Far beyond it, a stale read is
/// possible, and the test detects it.
#[test]
fn leases_are_safe_up_to_the_configured_clock_drift() {
    let drift = i64::from(DRIFT);
    (0..100).for_each(|seed| assert!((-2..=2).all(|half| !is_stale(drift * half / 2, seed)), "seed {seed}"));
    assert!((0..100).any(|seed| is_stale(3 * drift, seed)), "the test cannot detect a stale read");
}

/// Scenario 65. A voter confirms the leader, restarts at once, and gets a request for its vote. It
/// does not remember the lease, but must not vote before it can have ended.
#[test]
fn a_voter_respects_a_forgotten_lease_after_a_restart() {
    // The restart may also switch leases off.
    for without_leases in [set(&[]), set(&[1])] {
        let mut cluster = Cluster::with_leader(LEASES);
        cluster.play("cut 2");
        (0..600).for_each(|_| cluster.tick(5, &[0, 1]));
        cluster.settings.without_leases = without_leases;
        assert_eq!(reads(&mut cluster, "read 0; restart 1; heal; cut 0"), (1, 0), "the leader has a lease");
        let restarted = cluster.now;
        // The oracle checks that the old leader completes no stale read.
        elect_one_of(&mut cluster, [2, 1], |cluster| _ = cluster.read(0));
        assert!(cluster.count("pre-vote-refused") > 0 && cluster.now >= restarted + ms(1000));
    }
}

/// The promises in those confirmations may have ended while the clock stood.
#[test]
fn confirmations_from_before_a_stop_of_the_clock_grant_no_lease() {
    let mut cluster = Cluster::with_leader(LEASES);
    cluster.play("run 1000; settle");
    cluster.call(0, |raft, _| raft.handle_clock_stop());
    cluster.play("read 0; deliver confirm-leadership");
    cluster.call(0, |raft, _| raft.handle_clock_stop());
    assert_eq!(reads(&mut cluster, "drop 0>1; drop 0>2; settle").0, 0);
    assert_eq!(cluster.call(0, |raft, _| raft.lease_end()), None);
    assert_eq!(reads(&mut cluster, "run 200").0, 1, "the next round completes the read");
    assert!(cluster.call(0, |raft, _| raft.lease_end()).is_some());
}

/// Catches: after each restart, a cluster without leases waits for their end.
#[test]
fn a_voter_without_leases_votes_right_after_a_restart() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("crash 0 1; wait 5000; start 1; timeout 2; settle");
    assert!(cluster[2].is_leader());
}

/// A follower moves to a later term, so it knows no leader. The old leader may still rely on its
/// lease.
#[test]
fn a_lease_holds_after_the_voter_enters_a_later_term() {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(0), ..THREE });
    cluster.play("run 1000; cut 0");
    cluster.forge((2, 1), 3, &Message::VoteResponse(VoteResponse { term: Term(3), granted: false }));
    assert_eq!((cluster[1].status().term, cluster[1].status().leader), (Term(3), None));
    for (wait, response) in [(0, "vote-refused"), (800, "vote-refused"), (300, "vote-granted")] {
        cluster.play(&format!("drop *; wait {wait}"));
        cluster.forge((2, 1), 3, &Message::Vote(candidacy(3, 1)));
        assert_eq!(
            Vec::from_iter(cluster.network.messages.iter().map(|message| message.kind)),
            [response],
            "{wait} ms later"
        );
    }
}

#[test]
fn a_response_to_a_node_without_a_request_is_refused() {
    let mut cluster = Cluster::with_leader(THREE);
    let response = ReadIndexResponse { read: ReadIndexRequest { incarnation: 0, round: 0 }, index: LogIndex(9) };
    assert_stale(&mut cluster, 1, &encode(envelope(0), 1, 1, &Message::ReadIndexResponse(response)));
    assert_eq!(reads(&mut cluster, "read 1"), (0, 0), "the late response has no effect on the next read");
}

/// With threads, a client reads the clock before it locks the core, so the core may get an earlier
/// time than before. A lease that has ended for one client must not come back for another.
#[test]
fn an_expired_lease_does_not_come_back_with_an_earlier_time() {
    let mut cluster = Cluster::with_leader(LEASES);
    cluster.play("run 1000; cut 0");
    let stalled = cluster.now;
    elect_one_of(&mut cluster, [1, 2], |_| {});
    cluster.call(0, |raft, now| {
        let first = raft.begin_read(now).expect("the node still believes that it leads");
        assert_eq!(raft.poll_read(first), None, "the lease has ended");
        _ = raft.begin_read(stalled);
        assert_eq!(raft.poll_read(first), None, "no node has confirmed the leader");
    });
}

/// A round that began before a request cannot confirm the leader for it.
#[test]
fn only_the_repetition_of_an_open_request_shares_its_round() {
    let request = |round| Message::ReadIndex(ReadIndexRequest { incarnation: 1, round });
    for (between, second, rounds) in [("", 1, 1), ("", 2, 2), ("settle", 1, 2)] {
        let mut cluster = Cluster::with_leader(THREE);
        cluster.forge((1, 0), 1, &request(1));
        cluster.play(between);
        cluster.forge((1, 0), 1, &request(second));
        cluster.settle();
        assert_eq!(cluster.count("confirm-leadership"), 2 * rounds, "request {second} after {between:?}");
    }
}

#[test]
fn only_the_leader_can_tell_a_follower_the_read_index() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("read 1; deliver read-index; deliver confirm-leadership; deliver leadership-confirmed");
    let response = cluster.messages("read-index-response").remove(0);
    for (from, completed) in [(2, 0), (0, 1)] {
        cluster.forge((from, 1), 1, &response.decode().message);
        assert_eq!(cluster.clients.completed, completed, "node {from}");
    }
}

#[test]
fn a_late_request_of_a_replaced_board_does_not_block_the_reads_of_the_new_one() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.forge((1, 0), 1, &Message::ReadIndex(ReadIndexRequest { incarnation: 0xD000_0000, round: 8 }));
    cluster.settle();
    assert_eq!(reads(&mut cluster, "read 1; run 500").0, 1);
}
