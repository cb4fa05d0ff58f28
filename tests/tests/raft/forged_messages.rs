//! Intact frames with arbitrary contents, sent to a node in every role (scenario 60).

use quoring_core::wire::{
    Append, AppendRefusal, AppendResponse, ConfirmLeadership, Forward, ForwardOutcome, ForwardResponse,
    InstallSnapshot, Item, Message, ReadIndexRequest, ReadIndexResponse, SnapshotResponse, TimeoutNow, VoteRequest,
    VoteResponse,
};
use quoring_core::{
    Capabilities, ClientId, Duration, EntryId, Fingerprint, Instant, LogIndex, Members, NodeSet, Rejection, RequestId,
    Snapshot, Status, Term,
};
use quoring_ring::{DEFAULT_CRC32C, Kind};
use quoring_tests::cluster::{Cluster, Settings};
use quoring_tests::node::Node;
use quoring_tests::random::Random;
use quoring_tests::script::ScriptPlayer;
use quoring_tests::short::{self, encode, envelope, node, record, send};

/// The commands that bring the node under test, node 2, into each role in a term above 1. Its log
/// has the entries 1-1 to 1-3 and 2-4. At least those up to 1-3 are committed.
const ROLES: [(&str, &[&str]); 10] = [
    ("follower", &["elect 1", "settle", "propose 1 x"]),
    ("leader", &["elect 2", "settle", "propose 2 x"]),
    ("pre-candidate", &["elect 1", "settle", "wait 3000", "timeout 2"]),
    ("candidate", &["elect 1", "settle", "wait 3000", "timeout 2", "deliver 2>3", "deliver 3>2"]),
    ("waiting", &["elect 1", "settle", "crash 2", "start 2"]),
    (
        "purged leader",
        &["elect 2", "settle", "run 200", "save 2 300 bytes", "purge 2", "propose 2 x", "wait 100", "timeout 2"],
    ),
    ("purged follower", &["elect 1", "settle", "run 200", "save 2 300 bytes", "purge 2", "propose 1 x"]),
    (
        "leader of clients",
        &["elect 2", "settle", "open-forwarder 1", "run 300", "forward 1 a", "settle", "cut 2>3", "read 2", "read 1"],
    ),
    ("leader in a transfer", &["elect 2", "settle", "open-forwarder 1", "run 300", "propose 2 x", "transfer 2 to 3"]),
    (
        "follower with clients",
        &["elect 1", "settle", "open-forwarder 2", "run 300", "forward 2 a b", "read 2", "wait 1"],
    ),
];

/// The kinds of messages that carry entries, commands or snapshot chunks. Lower numbers are other
/// kinds.
const APPEND: u64 = 16;
const CHUNK: u64 = 15;
const FORWARD: u64 = 14;
/// The number of kinds.
const KINDS: u64 = 17;

/// Returns the id of the first client in the first incarnation of a node.
const fn client(node: u8) -> u64 {
    (node as u64) << 56 | 1 << 24 | 1
}

fn player(role: &[&str]) -> ScriptPlayer {
    let mut player = ScriptPlayer::default();
    let logs =
        ["cluster 1..3 ring 64x16", "log 1: 1 1 1, term 1", "log 2: 1 1 1, term 1", "log 3: 1 1 1, term 1", "start"];
    logs.iter().chain(role).for_each(|line| drop(player.play(line)));
    player
}

/// The values for each field: those near the state of the node, and those at the ends of the range.
const VALUES: [u64; 16] = [
    0,
    1,
    2,
    3,
    4,
    5,
    6,
    100,
    0x7FFF_FFFF,
    0x8000_0000,
    0xFFFF_FFFE,
    0xFFFF_FFFF,
    1 << 32,
    1 << 63,
    u64::MAX - 1,
    u64::MAX,
];

/// Returns a message of this kind with these numbers in its fields. `records` also serve as
/// snapshot data.
fn message(kind: u64, [a, b, c]: [u64; 3], [d, e]: [u32; 2], records: &[u8]) -> Message<'_> {
    let last = EntryId { term: Term(e), index: LogIndex(a) };
    let snapshot = Snapshot {
        last,
        length: b,
        checksum: DEFAULT_CRC32C(0, records),
        bootstrap_id: std::num::NonZeroU32::MIN,
        members: Members::voters(NodeSet::from_bits(0b1110)),
    };
    let request = VoteRequest { term: Term(d), last: LogIndex(a), last_term: Term(e) };
    match kind {
        0 => Message::PreVote(request),
        1 => Message::Vote(request),
        2 => Message::PreVoteResponse(VoteResponse { term: Term(d), granted: a % 2 == 0 }),
        3 => Message::VoteResponse(VoteResponse { term: Term(d), granted: a % 2 == 0 }),
        4 => Message::AppendResponse(AppendResponse {
            pipeline: d,
            credit: e,
            matched: LogIndex(a),
            received: LogIndex(b),
        }),
        5 => Message::AppendRefusal(AppendRefusal {
            pipeline: d,
            credit: e,
            refused: LogIndex(a),
            hint: LogIndex(b),
            hint_term: Term(c as u32),
        }),
        6 => Message::SnapshotResponse(SnapshotResponse { pipeline: d, last: LogIndex(a), received: b }),
        7 => Message::ConfirmLeadership(ConfirmLeadership {
            round: d,
            capabilities: Capabilities::from_bits(e),
            promise: d,
        }),
        8 => Message::ConfirmLeadershipResponse(ConfirmLeadership {
            round: d,
            capabilities: Capabilities::from_bits(e),
            promise: d,
        }),
        9 => Message::ReadIndex(ReadIndexRequest { incarnation: d, round: e }),
        10 => Message::ReadIndexResponse(ReadIndexResponse {
            read: ReadIndexRequest { incarnation: d, round: e },
            index: LogIndex(a),
        }),
        11 => Message::TimeoutNow(TimeoutNow { last: LogIndex(a) }),
        12 => Message::TransferVote(request),
        13 => {
            let state =
                [ForwardOutcome::Open, ForwardOutcome::Resume, ForwardOutcome::Unsupported, ForwardOutcome::TooLarge]
                    .get(c as usize)
                    .copied()
                    .unwrap_or(ForwardOutcome::Rejected(Rejection(c as u8)));
            Message::ForwardResponse(ForwardResponse { client: ClientId(a), next: d, state })
        }
        FORWARD => Message::Forward(Forward {
            client: ClientId(a),
            first: d,
            capabilities: Capabilities::from_bits(e),
            items: records,
        }),
        CHUNK => Message::InstallSnapshot(InstallSnapshot { snapshot, offset: c, pipeline: d, data: records }),
        _ => Message::Append(Append {
            prev: LogIndex(a),
            prev_fingerprint: Fingerprint { term: Term(e), checksum: 0 },
            is_acknowledged: false,
            commit: LogIndex(b),
            pipeline: d,
            respond: c % 2 == 0,
            bytes: records.len() as u16,
            records,
        }),
    }
}

/// Returns forwarded commands in batches of two. They belong to a stream, or to sessions for every
/// third number.
fn forwarded_commands(client: u64, first: u64, count: u64) -> Vec<u8> {
    let item = |above: u64| {
        let sequence = first.wrapping_add(above) as u32;
        let request = RequestId { client: ClientId(client), sequence, session: 0 };
        let kind = if first % 3 == 2 { Kind::Session } else { Kind::Stream };
        let mut bytes = [0; 64];
        let more = above.is_multiple_of(2) && above + 1 < count;
        let len = Item::encode(kind, more, &request.encode(), b"fake", &mut bytes).expect("it fits");
        bytes[..len].to_vec()
    };
    (0..count).flat_map(item).collect()
}

/// The size of a record.
const RECORD: u64 = 32;

fn frame(from: u8, term: u32, message: &Message<'_>) -> Vec<u8> {
    encode(envelope(from), 2, term, message)
}

/// Passes a frame to the node and checks what must hold whatever the frame contains.
fn receive_and_check(node: &mut Node, now: Instant, bytes: &[u8], what: &dyn Fn() -> String) {
    let before = node.status().expect("the node runs");
    let given = node.running.as_ref().map(|running| running.raft.forwarder());
    let committed = node.running.as_ref().and_then(|running| running.log().chain(before.committed));
    node.receive(now, bytes);
    store_chunk_and_check(node, now, bytes, what);
    let running = node.running.as_mut().expect("the node runs");
    running.raft.assert_invariants();
    let after: Status = running.raft.status();
    assert!(after.term >= before.term && after.committed >= before.committed, "{}: {before:?} {after:?}", what());
    assert!(!after.accepted.precedes(before.accepted), "{}: {before:?} {after:?}", what());
    // Entries that a snapshot covers are committed as well, even if the snapshot is forged.
    let kept = running.log().chain(before.committed);
    assert!(kept == committed || running.log().base() > before.committed, "{}: a committed entry has changed", what());
    assert!(after.snapshot >= before.snapshot && after.start >= before.start, "{}: {before:?} {after:?}", what());
    assert!(after.committed <= after.last, "{}: {after:?}", what());
    let forwarder = running.raft.forwarder();
    let (accepted, sent) = (forwarder.accepted, forwarder.sent);
    let is_in_order = forwarder.next.wrapping_sub(accepted) >= forwarder.next.wrapping_sub(sent);
    assert!(is_in_order && given.is_some_and(|given| given.next == forwarder.next), "{}: {forwarder:?}", what());
    // The node must be able to send its responses.
    let mut buffer = [0; 512];
    for peer in [1, 3].map(self::node) {
        for _ in 0..100 {
            if running.raft.poll_transmit(now, peer, &mut buffer).is_none() {
                break;
            }
        }
    }
    running.raft.assert_invariants();
}

/// Checks that a snapshot chunk lies within the frame and within the snapshot, and stores it.
fn store_chunk_and_check(node: &mut Node, now: Instant, bytes: &[u8], what: &dyn Fn() -> String) {
    if node.running.as_ref().is_none_or(|running| !running.holds_chunk()) {
        return;
    }
    let stored = node.store_chunk();
    let (chunk, _) = node.report_chunk(now).unwrap_or_else(|| panic!("{}: it was stored", what()));
    assert!(chunk.at + chunk.len == bytes.len() && stored.is_some(), "{}: {chunk:?}", what());
    assert!(
        chunk.offset.checked_add(chunk.len as u64).is_some_and(|end| end <= chunk.snapshot.length),
        "{}: {chunk:?}",
        what()
    );
}

/// Scenario 60. Each field of each kind gets each value, while the other fields are plausible. Both
/// peers send the frames, in the node's own term and in others.
/// covers: T5, L15, R12
#[test]
fn forged_values_in_any_field_cause_no_panic_and_undo_nothing() {
    for (role, lines) in ROLES {
        let mut player = player(lines);
        let fresh = player.cluster().nodes[&node(2)].status().expect("the node runs");
        for (kind, field, value) in
            (0..KINDS).flat_map(|kind| (0..6).flat_map(move |field| VALUES.map(|value| (kind, field, value))))
        {
            for (from, entries) in [(1, 2), (3, 2), (1, 0), (3, 0)] {
                let cluster = player.cluster();
                let pipeline = cluster.pipelines.get(&(node(1), node(2))).map_or(0, |&(_, pipeline)| pipeline);
                // The default message is an append after 1-3, a whole snapshot up to 2-100, or the
                // next commands of the sender's first forwarder.
                let (mut long, mut short, mut term) = ([3, 3, 2], [pipeline, 1], fresh.term.0);
                match kind {
                    CHUNK => (long, short) = ([100, RECORD * entries, 0], [pipeline, fresh.term.0]),
                    FORWARD => (long, short) = ([client(from), client(from), entries / 2], [entries as u32 / 2, 1]),
                    8..14 => (long, short) = ([client(2), 3, 0], [1, 1]),
                    _ => {}
                }
                match field {
                    0..3 => long[field] = value,
                    3 | 4 => short[field - 3] = value as u32,
                    _ => term = value as u32,
                }
                let record = |above: u64| record(Kind::Command, fresh.term.0, long[0].wrapping_add(above), b"fake");
                let records: Vec<u8> = (1..=entries).flat_map(record).collect();
                assert_eq!(records.len() as u64, RECORD * entries);
                let records = if kind == FORWARD { forwarded_commands(long[1], long[2], entries) } else { records };
                let message = message(kind, long, short, &records);
                let (now, target) = (cluster.now, cluster.node(node(2)));
                let what = || format!("{role}, from {from} in term {term}: {message:?}");
                receive_and_check(target, now, &frame(from, term, &message), &what);
                if target.status() != Some(fresh) {
                    player = self::player(lines);
                }
            }
        }
    }
}

/// covers: T5, R7
#[test]
fn random_messages_cause_no_panic_and_undo_nothing() {
    let mut random = Random::new(60);
    for (role, lines) in ROLES.into_iter().cycle().take(100) {
        let mut player = player(lines);
        for _ in 0..1000 {
            let cluster = player.cluster();
            let status = cluster.nodes[&node(2)].status().expect("the node runs");
            let pipeline = cluster.pipelines.get(&(node(1), node(2))).map_or(0, |&(_, pipeline)| pipeline);
            let mut near = |around: u64| match random.below(8) {
                0 => random.word() >> random.below(64),
                nudge => (around + nudge).wrapping_sub(4),
            };
            let (last, own) = (status.last.0, u64::from(status.term.0));
            let (mut long, mut short) =
                ([near(last), near(last), near(own)], [near(u64::from(pipeline)) as u32, near(own) as u32]);
            let small = [near(4) as u32, near(4) as u32];
            // The term rises slowly, so that the test does not reach the last one.
            let (term, kind) = (own as u32 + random.below(3) as u32 / 2, random.below(KINDS + 2).min(APPEND));
            let (from, count) = (1 + 2 * random.below(2) as u8, random.below(4));
            if (7..=FORWARD).contains(&kind) {
                // Numbers of rounds, incarnations, commands and clients are small.
                let client = client(if kind == FORWARD { from } else { 2 }) + random.below(4) / 2;
                (long, short) = ([client, client, small[0].into()], small);
            }
            let record = |above: u64| record(Kind::Command, short[1], long[0].wrapping_add(above), b"fake");
            let records: Vec<u8> = (1..=count).flat_map(record).collect();
            let records = if kind == FORWARD { forwarded_commands(long[1], short[0].into(), count) } else { records };
            let message = message(kind, long, short, &records);
            let mut bytes = frame(from, term.min(1 << 20), &message);
            if random.below(10) == 0 {
                let place = random.below(bytes.len() as u64) as usize;
                bytes[place] ^= 1 << random.below(8);
            }
            let (now, target) = (cluster.now, cluster.node(node(2)));
            receive_and_check(target, now, &bytes, &|| format!("{role}, in term {term}: {message:?}"));
            if random.below(3) == 0 {
                target.flush(now, usize::MAX);
            }
        }
    }
}

/// Scenario 60. Forged snapshots end around the highest allowed index. The node refuses those
/// beyond it, and can append entries after the others.
/// covers: T5, L15
#[test]
fn a_snapshot_beyond_the_highest_index_is_refused() {
    const CEILING: u64 = LogIndex::CEILING.0;
    for last in [CEILING - 1, CEILING, CEILING + 1, u64::MAX - 1, u64::MAX] {
        let mut player = player(&["elect 1", "settle"]);
        let cluster = player.cluster();
        let (term, pipeline) = cluster.pipelines[&(node(1), node(2))];
        let (now, target) = (cluster.now, cluster.node(node(2)));
        let data = [7; 32];
        let chunk = message(CHUNK, [last, 32, 0], [pipeline, term.0], &data);
        receive_and_check(target, now, &frame(1, term.0, &chunk), &|| format!("{chunk:?}"));
        let taken = target.status().is_some_and(|status| status.last == LogIndex(last));
        assert_eq!(taken, last <= CEILING);
        for prev in [last, u64::MAX - 1, u64::MAX] {
            let records: Vec<u8> =
                (1..=3).flat_map(|above| record(Kind::Command, term.0, prev.wrapping_add(above), b"fake")).collect();
            let append = message(APPEND, [prev, u64::MAX, 0], [pipeline, term.0], &records);
            receive_and_check(target, now, &frame(1, term.0, &append), &|| format!("{append:?}"));
            target.flush(now, usize::MAX);
        }
    }
}

/// Catches: one frame with the highest term prevents all further elections, or one with a high
/// pipeline number makes a follower ignore its leader.
///
/// covers: T5, E7
#[test]
fn one_forged_frame_cannot_stop_a_cluster() {
    let nodes = NodeSet::EMPTY.with(node(1)).with(node(2)).with(node(3));
    for (kind, term) in [(0, u32::MAX), (1, u32::MAX), (3, u32::MAX), (4, u32::MAX), (APPEND, u32::MAX), (APPEND, 1)] {
        for target in nodes.iter() {
            let mut cluster = Cluster::with_leader(Settings::new(nodes));
            let leader = short::leader(&cluster).expect("one leads");
            let from = nodes.iter().find(|&id| id != target && (id == leader || target == leader)).expect("a peer");
            let pipeline = cluster.pipelines.get(&(from, target)).map_or(0, |&(_, pipeline)| pipeline);
            let forged = message(kind, [0; 3], [pipeline.wrapping_add(i32::MAX as u32), 0], &[]);
            send(&mut cluster, (from.get(), target.get()), term, &forged);
            cluster.run(Duration::from_millis(5000));
            let leader = short::leader(&cluster).expect("one leads");
            let entry = cluster.propose(leader, b"after it").expect("the leader accepts commands");
            cluster.run(Duration::from_millis(1000));
            for id in nodes.iter() {
                let status = cluster.nodes[&id].status().expect("the node runs");
                assert!(status.committed >= entry.index && status.term < Term(9), "{forged:?} to {target}: {status:?}");
            }
        }
    }
}
