//! Intact messages with arbitrary contents, sent to a node in every role (scenario 60).

use std::num::NonZeroU32;

use quoring_core::wire::*;
use quoring_core::{Capabilities, ClientId, EntryId, Fingerprint, LogIndex, Rejection, Snapshot, Status, Term};
use quoring_ring::{DEFAULT_CRC32C, Kind};
use quoring_tests::*;

use crate::wire::with_byte;

/// The commands that bring node 2 into each role in term 2. The entries 1-1 to 1-3 are committed.
const ROLES: [&str; 10] = [
    // Follower, leader, pre-candidate, candidate, and after a restart.
    "elect 1; settle; propose 1 x",
    "elect 2; settle; propose 2 x",
    "elect 1; settle; wait 3000; timeout 2",
    "elect 1; settle; wait 3000; timeout 2; deliver 2>3; deliver 3>2",
    "elect 1; settle; restart 2",
    // With a purged log.
    "elect 2; settle; run 200; save 2 300 bytes; purge 2; propose 2 x; wait 100; timeout 2",
    "elect 1; settle; run 200; save 2 300 bytes; purge 2; propose 1 x",
    // With clients.
    "elect 2; settle; open-forwarder 1; run 300; forward 1 a; settle; cut 2>3; read 2; read 1",
    "elect 2; settle; open-forwarder 1; run 300; propose 2 x; transfer 2 to 3",
    "elect 1; settle; open-forwarder 2; run 300; forward 2 a b; read 2; wait 1",
];

/// The kinds of messages that carry commands, snapshot chunks or entries. Lower numbers are others.
const FORWARD: u64 = 14;
const CHUNK: u64 = 15;
const APPEND: u64 = 16;

fn in_role(role: &str) -> Cluster {
    let logs = "log 1: 1 1 1, term 1; log 2: 1 1 1, term 1; log 3: 1 1 1, term 1";
    Cluster::scripted(&format!("cluster 1..3 ring 64x16; {logs}; start; {role}"))
}

/// Returns the id of the first client in the first incarnation of a node.
const fn client(node: Id) -> u64 {
    (node as u64) << 56 | 1 << 24 | 1
}

fn pipeline(cluster: &Cluster, link: (Id, Id)) -> u32 {
    cluster.pipelines.get(&link).map_or(0, |&(_, pipeline)| pipeline)
}

/// Returns a message of this kind with these numbers in its fields.
fn message(kind: u64, [a, b, c, d, e]: [u64; 5], data: &[u8]) -> Message<'_> {
    use ForwardOutcome::{Open, Rejected, Resume, TooLarge, Unsupported};
    let (last, other, client, d, e) = (LogIndex(a), LogIndex(b), ClientId(a), d as u32, e as u32);
    let (pipeline, credit, term, capabilities) = (d, e, Term(e), Capabilities::from_bits(e));
    let request = VoteRequest { term: Term(d), last, last_term: term };
    let vote = VoteResponse { term: Term(d), granted: a % 2 == 0 };
    let confirm = ConfirmLeadership { round: d, capabilities, promise: d };
    let read = ReadIndexRequest { incarnation: d, round: e };
    let state = [Open, Resume, Unsupported, TooLarge].get(c as usize).copied().unwrap_or(Rejected(Rejection(c as u8)));
    let (checksum, bootstrap_id, members) = (DEFAULT_CRC32C(0, data), NonZeroU32::MIN, members(&[1, 2, 3], &[]));
    let snapshot = Snapshot { last: EntryId { term, index: last }, length: b, checksum, bootstrap_id, members };
    let prev_fingerprint = Fingerprint { term, checksum: 0 };
    [
        Message::PreVote(request),
        Message::Vote(request),
        Message::PreVoteResponse(vote),
        Message::VoteResponse(vote),
        Message::AppendResponse(AppendResponse { pipeline, credit, matched: last, received: other }),
        Message::AppendRefusal(AppendRefusal {
            pipeline,
            credit,
            refused: last,
            hint: other,
            hint_term: Term(c as u32),
        }),
        Message::SnapshotResponse(SnapshotResponse { pipeline, last, received: b }),
        Message::ConfirmLeadership(confirm),
        Message::ConfirmLeadershipResponse(confirm),
        Message::ReadIndex(read),
        Message::ReadIndexResponse(ReadIndexResponse { read, index: last }),
        Message::TimeoutNow(TimeoutNow { last }),
        Message::TransferVote(request),
        Message::ForwardResponse(ForwardResponse { client, next: d, state }),
        Message::Forward(Forward { client, first: d, capabilities, items: data }),
        Message::InstallSnapshot(InstallSnapshot { snapshot, offset: c, pipeline, data }),
        Message::Append(Append { prev_fingerprint, commit: other, respond: c % 2 == 0, ..append(a, pipeline, data) }),
    ][kind as usize]
}

/// Returns entries of 32 bytes after `prev`, which also serve as the data of a snapshot.
fn entries(term: u32, prev: u64, count: u64) -> Vec<u8> {
    (1..=count).flat_map(|above| record(Kind::Command, term, prev.wrapping_add(above), b"fake")).collect()
}

/// Returns forwarded commands in batches of two. They belong to a stream, or to sessions for every
/// third number.
fn commands(client: u64, first: u64, count: u64) -> Vec<u8> {
    let kind = if first % 3 == 2 { Kind::Session } else { Kind::Stream };
    let request = |above| request(ClientId(client), first.wrapping_add(above) as u32);
    (0..count).flat_map(|above| item(kind, above % 2 == 0 && above + 1 < count, request(above), b"fake")).collect()
}

/// Passes a message to node 2, without the oracle, and checks what must hold whatever it contains.
fn receive(cluster: &mut Cluster, bytes: &[u8]) -> Result<Status, String> {
    let (now, target) = (cluster.now, &mut cluster[2]);
    let (old, given) = (target.status(), target.raft().forwarder());
    let committed = target.running().log.state(old.committed);
    catch(|| {
        target.receive(now, bytes);
        target.store_chunk();
        if let Some((chunk, _)) = target.report_chunk(now) {
            let is_inside = chunk.offset.checked_add(chunk.len as u64).is_some_and(|end| end <= chunk.snapshot.length);
            assert!(chunk.at + chunk.len == bytes.len() && is_inside, "{chunk:?}");
        }
        target.raft().assert_invariants();
        let (new, log, forwarder) = (target.status(), &target.running().log, target.raft().forwarder());
        assert!(new.term >= old.term && old.committed <= new.committed && new.committed <= new.last, "{old:?} {new:?}");
        assert!(new.snapshot >= old.snapshot && new.start >= old.start && !new.accepted.precedes(old.accepted));
        // Entries that a snapshot covers are committed as well, even if the snapshot is forged.
        assert!(log.state(old.committed) == committed || log.start() > old.committed, "a committed entry has changed");
        let is_in_order =
            forwarder.next.wrapping_sub(forwarder.accepted) >= forwarder.next.wrapping_sub(forwarder.sent);
        assert!(is_in_order && given.next == forwarder.next, "{forwarder:?}");
        // The node must be able to send its responses.
        let running = target.running.as_mut().expect("the node runs");
        for peer in [1, 3].map(node) {
            _ = (0..100).any(|_| running.call(|raft| raft.poll_transmit(now, peer, &mut [0; 512])).is_none());
        }
        running.raft().assert_invariants();
        running.raft().status()
    })
}

/// Each field of each kind gets each value, while the other fields are plausible. Both peers send
/// the messages, in the node's own term and in others.
#[test]
fn forged_values_in_any_field_cause_no_panic_and_undo_nothing() {
    // Values near the state of the node, and at the ends of the ranges.
    let ends = [100, 0x7FFF_FFFF, 0x8000_0000, 0xFFFF_FFFE, 0xFFFF_FFFF, 1 << 32, 1 << 63, u64::MAX - 1, u64::MAX];
    let changes = Vec::from_iter((0..7).chain(ends).flat_map(|value| (0..6).map(move |field| (field, value))));
    for (role, kind) in ROLES.into_iter().flat_map(|role| (0..=APPEND).map(move |kind| (role, kind))) {
        let mut cluster = in_role(role);
        let (fresh, pipeline) = (cluster[2].status(), pipeline(&cluster, (1, 2)).into());
        for ((from, count), &(field, value)) in
            changes.iter().flat_map(|to| [(1, 2), (3, 2), (1, 0), (3, 0)].map(|of| (of, to)))
        {
            // The plausible message is a whole snapshot up to 2-100, the next commands of the
            // sender's first forwarder, about the first client, or an append after 1-3.
            let (mut fields, mut term) = match kind {
                CHUNK => ([100, 32 * count, 0, pipeline, fresh.term.0.into()], fresh.term.0.into()),
                FORWARD => ([client(from), client(from), count / 2, count / 2, 1], fresh.term.0.into()),
                8..FORWARD => ([client(2), 3, 0, 1, 1], fresh.term.0.into()),
                _ => ([3, 3, 2, pipeline, 1], fresh.term.0.into()),
            };
            *fields.get_mut(field).unwrap_or(&mut term) = value;
            let data = if kind == FORWARD {
                commands(fields[1], fields[2], count)
            } else {
                entries(fresh.term.0, fields[0], count)
            };
            let message = message(kind, fields, &data);
            let status = receive(&mut cluster, &encode(envelope(from), 2, term as u32, &message));
            if status.unwrap_or_else(|error| panic!("{role}: {from} sends {message:?} in term {term}: {error}"))
                != fresh
            {
                cluster = in_role(role);
            }
        }
    }
}

#[test]
fn random_messages_cause_no_panic_and_undo_nothing() {
    let mut random = Random::new(60);
    for role in ROLES.into_iter().cycle().take(100) {
        let mut cluster = in_role(role);
        for _ in 0..1000 {
            let (last, own, now) = (cluster[2].status().last.0, cluster[2].status().term.0, cluster.now);
            let mut near = |around: u64| match random.below(8) {
                0 => random.word() >> random.below(64),
                nudge => (around + nudge).wrapping_sub(4),
            };
            let mut fields = [last, last, own.into(), pipeline(&cluster, (1, 2)).into(), own.into()].map(&mut near);
            let [first, second] = [4, 4].map(|small| u64::from(near(small) as u32));
            // The term rises slowly, so that the test does not reach the last one.
            let (term, kind) = ((own + random.pick(&[0, 0, 1])).min(1 << 20), random.below(APPEND + 3).min(APPEND));
            let (from, count) = (random.pick(&[1, 3]), random.below(4));
            if (7..=FORWARD).contains(&kind) {
                // Numbers of rounds, incarnations, commands and clients are small.
                let client = client(if kind == FORWARD { from } else { 2 }) + random.below(4) / 2;
                fields = [client, client, first, first, second];
            }
            let data = if kind == FORWARD {
                commands(fields[1], first, count)
            } else {
                entries(fields[4] as u32, fields[0], count)
            };
            let message = message(kind, fields, &data);
            let mut bytes = encode(envelope(from), 2, term, &message);
            if random.below(10) == 0 {
                let place = random.place(bytes.len());
                bytes[place] ^= 1 << random.below(8);
            }
            receive(&mut cluster, &bytes).unwrap_or_else(|error| panic!("{role}: {message:?} in term {term}: {error}"));
            cluster[2].flush(now, random.pick(&[usize::MAX, 0, 0]));
        }
    }
}

#[test]
fn a_message_that_breaks_one_rule_is_counted_and_ignored() {
    let assert_ignored = |role, bytes: &[u8], counter: &str| {
        let mut cluster = in_role(role);
        let before = cluster[2].status();
        cluster.receive(2, bytes);
        assert_eq!((cluster.command("refusals 2"), cluster[2].status()), (Some(format!("{counter} 1")), before));
    };
    // A follower that has all entries gets its next append with one other byte in the header.
    let (follower, leader) = (ROLES[0], ROLES[1]);
    let next = in_role(follower).message("append 1>2");
    let headers = [(6, 2, "receiver"), (6, 5, "sender"), (7, 3, "receiver"), (11, 1, "cluster"), (12, 1, "stale term")];
    for (place, byte, counter) in headers {
        assert_ignored(follower, &with_byte(&next, place, byte), counter);
    }
    let pipeline = pipeline(&in_role(follower), (1, 2)).into();
    let encoded = |kind, fields, data: &[u8]| encode(envelope(1), 2, 2, &message(kind, fields, data));
    let chunk = |last, length, term| encoded(CHUNK, [last, length, 0, pipeline, term], &[7; 32]);
    assert_ignored(follower, &chunk(0, 32, 2), "invalid");
    assert_ignored(follower, &chunk(100, 32, 3), "invalid");
    assert_ignored(follower, &chunk(100, 31, 2), "damaged");
    assert_ignored(follower, &[&chunk(100, 32, 2)[..CHUNK_HEADER], &[8; 32]].concat(), "damaged");
    // A forwarder opens with number 0 and without commands.
    assert_ignored(leader, &encoded(FORWARD, [client(1), 0, 0, 1, 1], &[]), "stale response");
    assert_ignored(leader, &encoded(FORWARD, [client(1), 0, 0, 0, 1], &commands(client(1), 0, 1)), "stale response");
    let vote =
        WitnessResponse { nonce: 1, bootstrap_id: BOOTSTRAP_ID, challenge: 1, term: Term(2), vote: Some(node(2)) };
    assert_ignored(leader, &encode(envelope(1), 2, 2, &Message::WitnessResponse(vote)), "invalid");
}

/// Forged snapshots end around the highest allowed index. The node refuses those beyond it, and can
/// append entries after the others.
#[test]
fn a_snapshot_beyond_the_highest_index_is_refused() {
    const CEILING: u64 = LogIndex::CEILING.0;
    for last in [CEILING - 1, CEILING, CEILING + 1, u64::MAX - 1, u64::MAX] {
        let mut cluster = in_role("elect 1; settle");
        let (pipeline, now) = (pipeline(&cluster, (1, 2)).into(), cluster.now);
        let encoded = |kind, a, b, data: &[u8]| encode(envelope(1), 2, 2, &message(kind, [a, b, 0, pipeline, 2], data));
        assert_eq!(receive(&mut cluster, &encoded(CHUNK, last, 32, &[7; 32])).unwrap().last.0 == last, last <= CEILING);
        for prev in [last, u64::MAX - 1, u64::MAX] {
            receive(&mut cluster, &encoded(APPEND, prev, u64::MAX, &entries(2, prev, 3))).unwrap();
            cluster[2].flush(now, usize::MAX);
        }
    }
}

/// Catches: one message with the highest term prevents all further elections, or one with a high
/// pipeline number makes a follower ignore its leader.
#[test]
fn one_forged_message_cannot_stop_a_cluster() {
    for (kind, term) in [(0, u32::MAX), (1, u32::MAX), (3, u32::MAX), (4, u32::MAX), (APPEND, u32::MAX), (APPEND, 1)] {
        for link in [(2, 1), (1, 2), (1, 3)] {
            let mut cluster = Cluster::scripted("cluster 1..3; start; elect 1; settle");
            let forged = message(kind, [0, 0, 0, u64::from(pipeline(&cluster, link)) + i32::MAX as u64, 0], &[]);
            cluster.forge(link, term, &forged);
            cluster.play("run 5000; work");
            assert!(cluster.running().all(|node| node.status().term < Term(9)), "{forged:?} on {link:?}:{cluster}");
        }
    }
}
