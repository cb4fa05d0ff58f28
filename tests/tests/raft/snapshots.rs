//! Snapshot transfers that are interrupted at any point, and recovery from any combination of
//! snapshot and log.

use quoring_core::wire::{InstallSnapshot, Message};
use quoring_core::{
    Capacity, Config, ConfigError, EntryId, HardState, Instant, Late, LogIndex, Members, NodeSet, Progress, Raft,
    Recovered, Recovery, RecoveryError, Snapshot, Term,
};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Handles, Kind, Record};
use quoring_tests::cluster::CLUSTER;
use quoring_tests::memory::{RingSize, ring};
use quoring_tests::script::{ScriptPlayer, status_line};
use quoring_tests::short::{ms, node, record, send};
use quoring_tests::snapshots::AppState;

/// The size of a chunk in these tests.
const CHUNK: u64 = 64;
/// The size of a snapshot: four chunks, of which the last one is shorter.
const LENGTH: u64 = 200;
const CHUNKS: u64 = LENGTH.div_ceil(CHUNK);

fn play(player: &mut ScriptPlayer, lines: &[&str]) {
    lines.iter().for_each(|line| drop(player.play(line)));
}

fn status(player: &mut ScriptPlayer, id: u8) -> quoring_core::Status {
    player.cluster().nodes[&node(id)].status().expect("the node runs")
}

/// Returns a cluster in which nodes 1 and 2 have committed and purged the entries up to 6, and node
/// 3 has none. `padding` can change the last bytes of node 2's snapshot.
fn cluster_with_purged_logs(padding: &str) -> ScriptPlayer {
    let save_2 = format!("save 2 200 bytes {padding}");
    let lines =
        ["cluster 1..3 frame 144", "start 1 2", "elect 1", "settle", "propose 1 8 bytes 5 times", "settle", "run 200"];
    let mut player = ScriptPlayer::played(&lines);
    play(&mut player, &["save 1 200 bytes", "purge 1", &save_2, "purge 2", "start 3", "wait 300", "timeout 1"]);
    play(&mut player, &["deliver heartbeat 1>3", "drop append-ok", "drop heartbeat", "drop commit"]);
    player
}

/// Returns the offsets of the chunks in flight from node `from` to node 3.
fn chunks_in_flight(player: &mut ScriptPlayer, from: u8) -> Vec<u64> {
    let frames = player.cluster().network.frames.iter().filter(|frame| (frame.from, frame.to) == (node(from), node(3)));
    let offset = |frame: quoring_core::wire::Frame<'_>| match frame.message {
        Message::InstallSnapshot(chunk) => Some(chunk.offset),
        _ => None,
    };
    frames.filter_map(|frame| frame.decode(CLUSTER).and_then(offset)).collect()
}

/// Scenario 44. The leader is isolated when the follower has some of the chunks. The next leader
/// continues where the old one stopped if its snapshot is the same, and starts again if it is not.
/// covers: S1, S2
#[test]
fn a_transfer_continues_with_another_leader_if_the_snapshot_is_the_same() {
    for (same, stored) in [true, false].into_iter().flat_map(|same| (0..CHUNKS).map(move |stored| (same, stored))) {
        let mut player = cluster_with_purged_logs(if same { "" } else { "padded with x" });
        for chunk in 0..stored {
            assert_eq!(chunks_in_flight(&mut player, 1), [chunk * CHUNK]);
            play(&mut player, &["deliver install-snapshot 1>3", "deliver snapshot-ok 3>1"]);
        }
        play(
            &mut player,
            &["drop *", "cut 1", "wait 3000", "elect 2 with 3", "deliver append 2>3", "deliver append-refused 3>2"],
        );
        assert_eq!(chunks_in_flight(&mut player, 2), [0], "the new leader does not know which chunks the follower has");
        let mut sent = Vec::new();
        while let [offset] = chunks_in_flight(&mut player, 2)[..] {
            sent.push(offset);
            play(&mut player, &["deliver install-snapshot 2>3", "deliver snapshot-ok 3>2"]);
        }
        let goes_on_at = if same { stored.max(1) } else { 1 };
        let expected: Vec<u64> = [0].into_iter().chain(goes_on_at..CHUNKS).map(|chunk| chunk * CHUNK).collect();
        assert_eq!(sent, expected, "same: {same}, {stored} chunks before");
        play(&mut player, &["heal", "run 3000"]);
        let lines: Vec<_> = player.cluster().nodes.values().map(status_line).collect();
        assert!((1..=3).all(|id| status(&mut player, id).applied == LogIndex(7)), "{lines:?}");
        let [two, three] = [2, 3].map(|id| player.cluster().nodes[&node(id)].disk.snapshots().newest().cloned());
        assert_eq!(two, three, "node 3 has the snapshot of node 2");
    }
}

/// The steps of node 3 from the first chunk on.
const INSTALL: [&str; 22] = [
    "store-chunk 3",
    "report-chunk 3",
    "deliver snapshot-ok 3>1",
    "deliver install-snapshot 1>3",
    "store-chunk 3",
    "report-chunk 3",
    "deliver snapshot-ok 3>1",
    "deliver install-snapshot 1>3",
    "store-chunk 3",
    "report-chunk 3",
    "deliver snapshot-ok 3>1",
    "deliver install-snapshot 1>3",
    "store-chunk 3",
    "report-chunk 3",
    "deliver append-ok 3>1",
    "propose 1 8 bytes",
    "propose 1 8 bytes",
    "deliver append 1>3",
    "flush 3 1",
    "deliver append-ok 3>1",
    "flush 3 1",
    "flush 3",
];

/// Scenario 45. Node 3 loses power at any point of the installation, with any number of records on
/// its disk. After the restart it has either its old log or the snapshot, and the cluster
/// continues. The application may have restored the snapshot before the record that resets the log
/// is durable.
/// covers: S3, S4, S5, R11
#[test]
fn a_power_cut_during_an_installation_leaves_the_old_log_or_the_snapshot() {
    let (mut restored_before_flush, mut cuts) = (0, 0);
    // The log of node 3 is empty, shorter than the snapshot, as long or longer with conflicting
    // entries, or has a replaced tail. Its disk purges records at once or not at all.
    let logs = [("", 0), ("1 1 1", 0), ("1 1 1 1 1 1 1", 0), ("1 1 1 1 1 1 1 1 1", 0), ("1 1 1 1 1 1 1 1 1", 8)];
    for ((log, replaced), purge) in logs.into_iter().flat_map(|log| ["", "purge 3"].map(|purge| (log, purge))) {
        for (steps, kept) in (0..=INSTALL.len()).flat_map(|steps| (0..=4).map(move |kept| (steps, kept))) {
            let lines =
                ["cluster 1..3 frame 144", "log 1: 1, term 2", "log 2: 1, term 2", &format!("log 3: {log}, term 1")];
            let mut player = ScriptPlayer::played(&lines);
            if replaced > 0 {
                player.cluster().node(node(3)).disk.push(record(Kind::NoOp, 2, replaced, &[]));
            }
            play(&mut player, &["start"]);
            play(&mut player, &["elect 1 with 2", "settle 1 2", "propose 1 8 bytes 5 times", "settle 1 2"]);
            play(
                &mut player,
                &[
                    "save 1 200 bytes",
                    "purge 1",
                    "save 2 200 bytes",
                    "purge 2",
                    "hold chunks 3",
                    "wait 100",
                    "timeout 1",
                ],
            );
            while !player.cluster().nodes[&node(3)].running.as_ref().is_some_and(|node| node.holds_chunk()) {
                play(&mut player, &["deliver 1>3", "deliver 3>1"]);
            }
            play(&mut player, &["drop *", "hold disk 3"]);
            for step in &INSTALL[..steps] {
                let purge = Some(purge).filter(|purge| !purge.is_empty());
                [Some(*step), purge].into_iter().flatten().for_each(|line| drop(player.play(line)));
            }
            let (applied, disk) = (status(&mut player, 3).applied, &player.cluster().nodes[&node(3)].disk);
            let covered = disk.snapshots().covered();
            restored_before_flush += u32::from(applied > LogIndex::ZERO && disk.log().base() < applied);
            play(&mut player, &[&format!("crash 3 keeping {kept} torn"), "start 3"]);
            let found = status(&mut player, 3);
            let what = format!(
                "log {log:?}, replaced from {replaced}, {purge:?}, {steps} steps, {kept} records kept: {found:?}"
            );
            assert_eq!(
                (found.committed, found.applied),
                (covered.index, covered.index),
                "the entries that the snapshot covers should be committed and restored: {what}"
            );
            assert!(found.committed <= found.last && found.committed <= found.durable, "{what}");
            play(&mut player, &["release chunks 3", "release disk 3", "run 5000"]);
            let applied = [1, 2, 3].map(|id| status(&mut player, id).applied);
            assert!(applied[0] >= LogIndex(7) && applied.iter().all(|&each| each == applied[0]), "{applied:?}: {what}");
            cuts += 1;
        }
    }
    println!("{cuts} power cuts, {restored_before_flush} of them between restoring and flushing");
    assert!(restored_before_flush > 50);
}

const VOTERS: NodeSet = NodeSet::first(3);

fn snapshot(term: u32, index: u64) -> Snapshot {
    let state = AppState { after: EntryId { term: Term(term), index: LogIndex(index) }, chain: 0 };
    state.describe(&state.encode(0, 0), Members::voters(VOTERS))
}

/// Recovers from a snapshot and a log that begins after `start` with entries of these terms.
fn recover(snapshot: Option<Snapshot>, start: (u32, u64), terms: &[u32]) -> Result<Recovered, RecoveryError> {
    let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
    snapshot.iter().for_each(|snapshot| recovery.snapshot(snapshot));
    recovery.start(EntryId { term: Term(start.0), index: LogIndex(start.1) }, &HardState::decode(Term(9), 0x80 | 2, 7));
    for (index, &term) in (start.1 + 1..).zip(terms) {
        recovery.record(&Record::parse(&record(Kind::NoOp, term, index, &[])).expect("whole"))?;
    }
    recovery.finish()
}

/// covers: S5, R11, R15
#[test]
fn recovery_handles_newer_overlapping_conflicting_and_missing_snapshots() {
    let found = |snapshot: Option<Snapshot>, start, terms: &[u32]| {
        recover(snapshot, start, terms).map(|found| {
            let origin = found.origin(quoring_ring::Position::new(0));
            assert!(origin.committed <= origin.last && origin.applied == 0);
            assert_eq!((found.hard.term, found.hard.vote), (Term(9), Some(node(2))), "the vote is not purged");
            assert_eq!(found.hard.incarnation, 7, "the incarnation is not purged");
            (found.needs_reset, found.start.index.0, found.last.0, origin.committed)
        })
    };
    // The snapshot covers more than the log, which is reset to it.
    assert_eq!(found(Some(snapshot(3, 8)), (1, 2), &[1, 1, 3]), Ok((true, 8, 8, 8)));
    assert_eq!(found(Some(snapshot(3, 8)), (0, 0), &[]), Ok((true, 8, 8, 8)));
    assert_eq!(found(Some(snapshot(3, 8)), (1, 7), &[]), Ok((true, 8, 8, 8)));
    // The snapshot ends inside the log or right before it. The log continues.
    assert_eq!(found(Some(snapshot(3, 4)), (1, 2), &[1, 3, 3]), Ok((false, 2, 5, 4)));
    assert_eq!(found(Some(snapshot(3, 5)), (1, 2), &[1, 3, 3]), Ok((false, 2, 5, 5)));
    assert_eq!(found(Some(snapshot(3, 4)), (3, 4), &[3]), Ok((false, 4, 5, 4)));
    assert_eq!(found(Some(snapshot(3, 4)), (0, 4), &[3]), Ok((false, 4, 5, 4)));
    // The log has another entry at the end of the snapshot. Its tail was never committed.
    assert_eq!(found(Some(snapshot(3, 4)), (1, 2), &[1, 2, 2]), Ok((true, 4, 4, 4)));
    // The log is purged beyond the snapshot, or there is no snapshot. Entries are missing, and the
    // node does not start.
    assert_eq!(found(Some(snapshot(3, 4)), (3, 5), &[3]), Err(RecoveryError::MissingEntries(LogIndex(5))));
    assert_eq!(found(None, (3, 5), &[3]), Err(RecoveryError::MissingEntries(LogIndex(5))));
}

/// A node loses power when the snapshot is durable, but not the term in which it was sent.
/// covers: S5, E2
#[test]
fn recovery_enters_the_term_of_the_snapshot_without_a_vote() {
    let found = recover(Some(snapshot(12, 8)), (1, 2), &[1, 1]).expect("a valid log");
    assert_eq!((found.hard.term, found.hard.vote, found.last), (Term(12), None, LogIndex(8)));
    let found = recover(Some(snapshot(9, 8)), (1, 2), &[1, 1]).expect("a valid log");
    assert_eq!((found.hard.term, found.hard.vote), (Term(9), Some(node(2))));
}

/// A log that was reset to one snapshot can be reset to a newer one. The entries between them do
/// not count.
/// covers: S5
#[test]
fn recovery_follows_log_resets_and_truncations() {
    let recover = |snapshot: &Snapshot, records: &[Vec<u8>]| {
        let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        recovery.snapshot(snapshot);
        for bytes in records {
            recovery.record(&Record::parse(bytes).expect("whole")).expect("in order");
        }
        recovery.finish().map(|found| (found.needs_reset, found.start.index.0, found.last.0))
    };
    let [one, two] =
        [(1, 3), (2, 6)].map(|(term, index): (u32, u64)| record(Kind::Reset, term, index, &index.to_le_bytes()));
    let entry = |term, index| record(Kind::NoOp, term, index, &[]);
    let log = [entry(1, 1), entry(1, 2), one, entry(1, 4), entry(1, 5), two, entry(2, 7)];
    assert_eq!(recover(&snapshot(2, 6), &log), Ok((false, 6, 7)));
    assert_eq!(recover(&snapshot(1, 5), &log[..5]), Ok((false, 3, 5)));
    assert_eq!(
        recover(&snapshot(1, 3), &log),
        Err(RecoveryError::MissingEntries(LogIndex(6))),
        "the newer snapshot is lost"
    );
    // A later entry replaces the last one that the snapshot covers, so the log conflicts with the
    // snapshot.
    assert_eq!(recover(&snapshot(1, 5), &[&log[..5], &[entry(2, 5)]].concat()), Ok((true, 5, 5)));
    assert_eq!(recover(&snapshot(1, 5), &[&log[..5], &[entry(2, 4)]].concat()), Ok((true, 5, 5)));
}

fn config_error(config: Config, recovered: Recovered) -> Option<ConfigError> {
    let origin = recovered.origin(config.origin);
    let checksum = Checksum::new(config.cluster.0, config.crc);
    let Handles { writer, .. } = ring(RingSize { units: 64, slots: 8 }, origin, checksum).expect("a ring of this size");
    let mut peers = [Progress::EMPTY, Progress::EMPTY];
    Raft::new(&mut Late::Empty, config, 512, recovered, writer, &mut peers, Instant(0)).err()
}

/// covers: S6, S8
#[test]
fn invalid_voters_and_thresholds_are_refused_at_construction() {
    let config = Config::new(node(0), CLUSTER, VOTERS);
    let of = |voters| {
        let snapshot = Snapshot { members: Members::voters(voters), ..snapshot(3, 8) };
        recover(Some(snapshot), (3, 8), &[3]).expect("a valid log")
    };
    assert_eq!(config_error(config, of(VOTERS)), None);
    assert_eq!(
        config_error(config, of(NodeSet::first(5))),
        Some(ConfigError::Members { members: NodeSet::first(5), configured: VOTERS })
    );
    assert_eq!(
        config_error(Config { snapshot_after: 0, ..config }, Recovered::default()),
        Some(ConfigError::SnapshotAfter)
    );
}

/// The snapshot of a leader has members that this node does not know, or none.
///
/// covers: S6
#[test]
fn a_snapshot_with_unknown_members_is_refused() {
    let mut player = cluster_with_purged_logs("");
    play(&mut player, &["hold chunks 3"]);
    let cluster = player.cluster();
    let frame = cluster
        .network
        .frames
        .iter()
        .find(|frame| frame.kind(CLUSTER) == "install-snapshot")
        .expect("the first chunk")
        .clone();
    let Some(Message::InstallSnapshot(chunk)) = frame.decode(CLUSTER).map(|frame| frame.message) else {
        panic!("a chunk")
    };
    for (voters, taken) in [(NodeSet::first(3), false), (NodeSet::EMPTY, false), (cluster.settings.voters, true)] {
        let snapshot = Snapshot { members: Members::voters(voters), ..chunk.snapshot };
        let message = Message::InstallSnapshot(InstallSnapshot { snapshot, ..chunk });
        send(cluster, (1, 3), 1, &message);
        let three = &cluster.nodes[&node(3)];
        assert_eq!(three.running.as_ref().map(|running| running.holds_chunk()), Some(taken), "{voters:?}");
        assert_eq!(three.refusals().map(|refusals| refusals.invalid > 0), Some(true));
    }
}

/// A snapshot arrives late, when the follower has all entries that it covers. The follower writes
/// nothing, and learns that the entries are committed.
/// covers: S2
#[test]
fn a_snapshot_of_known_entries_commits_them() {
    let mut player = ScriptPlayer::played(&["cluster 1..3 frame 512", "start", "elect 1", "settle"]);
    play(&mut player, &["propose 1 8 bytes 4 times", "deliver append 1>3", "settle 1 2", "save 1 64 bytes"]);
    play(&mut player, &["hold chunks 3"]);
    let saved = player.cluster().nodes[&node(1)].disk.snapshots().newest().expect("it was saved").clone();
    let before = status(&mut player, 3);
    assert_eq!((before.last, before.committed), (saved.snapshot.last.index, LogIndex(1)));

    // The pipeline is newer than any other.
    let chunk = InstallSnapshot { snapshot: saved.snapshot, offset: 0, pipeline: u32::MAX / 2, data: &saved.bytes };
    send(player.cluster(), (1, 3), 1, &Message::InstallSnapshot(chunk));
    let three = &player.cluster().nodes[&node(3)];
    assert_eq!(three.running.as_ref().map(|running| running.holds_chunk()), Some(false));
    let after = status(&mut player, 3);
    assert_eq!((after.last, after.committed, after.snapshot), (before.last, before.last, LogIndex::ZERO));
}

/// covers: S3, P9
#[test]
fn only_entries_that_a_durable_snapshot_covers_are_purgeable() {
    let mut player = ScriptPlayer::played(&[
        "cluster 1..3",
        "start",
        "elect 1",
        "settle",
        "propose 1 8 bytes 5 times",
        "settle",
        "run 200",
    ]);
    let allowed = |player: &mut ScriptPlayer| {
        player.cluster().nodes[&node(1)].running.as_ref().map(|running| running.raft.purgeable())
    };
    assert_eq!(allowed(&mut player), Some(LogIndex::ZERO), "the applied entries are not covered yet");
    play(&mut player, &["save 1", "propose 1 8 bytes 5 times", "settle"]);
    assert_eq!((allowed(&mut player), status(&mut player, 1).applied), (Some(LogIndex(6)), LogIndex(11)));
    assert_eq!(player.play("purge 1"), ["the log begins after 6"]);
    // A late snapshot that covers less has no effect.
    let running = player.cluster().node(node(1)).running.as_mut().expect("the node runs");
    let newest = *running.raft.snapshot().expect("it was saved");
    running.raft.handle_snapshot_saved(&snapshot(1, 4));
    assert_eq!((running.raft.snapshot(), running.raft.purgeable()), (Some(&newest), LogIndex(6)));
}

/// covers: S8, P9
#[test]
fn a_snapshot_is_requested_after_enough_entries_or_when_the_log_fills_up() {
    let mut player = ScriptPlayer::played(&["cluster 1..3 snapshot-after 8", "start", "elect 1", "settle", "run 200"]);
    let wants = |player: &mut ScriptPlayer, free: u64| {
        let running = player.cluster().node(node(1)).running.as_mut().expect("the node runs");
        running.raft.handle_capacity(&Capacity { total: 100_000, free, start: LogIndex::ZERO });
        running.raft.wants_snapshot()
    };
    let propose = |player: &mut ScriptPlayer, times| play(player, &[&format!("propose 1 x {times} times"), "settle"]);
    let [roomy, half, tight] = [100_000, 49_999, 24_999];
    assert_eq!([roomy, half, tight].map(|free| wants(&mut player, free)), [false, false, true], "one entry");
    propose(&mut player, 1);
    assert_eq!(
        [roomy, half].map(|free| wants(&mut player, free)),
        [false, true],
        "a quarter of the entries, and the log is half full"
    );
    propose(&mut player, 6);
    assert_eq!([roomy, half].map(|free| wants(&mut player, free)), [true, true], "all of them");
    // If the application declines, it is asked again after the same number of entries, or after a
    // while if the log is almost full.
    let running = player.cluster().node(node(1)).running.as_mut().expect("the node runs");
    let applied = running.raft.status().applied;
    running.raft.handle_snapshot_declined(Instant(0), applied);
    assert_eq!([roomy, half, tight].map(|free| wants(&mut player, free)), [false; 3], "declined");
    propose(&mut player, 8);
    assert!(wants(&mut player, roomy));
    play(&mut player, &["save 1"]);
    assert_eq!([roomy, half, tight].map(|free| wants(&mut player, free)), [false; 3], "there are no new entries");
}

/// A newer snapshot would restart the transfer, so the leader waits with it until its log is almost
/// full.
/// covers: S7, P9
#[test]
fn no_snapshot_is_requested_during_a_transfer() {
    let mut player = ScriptPlayer::played(&[
        "cluster 1..3 frame 144 snapshot-after 4",
        "start 1 2",
        "elect 1",
        "settle",
        "propose 1 x 4 times",
        "settle",
    ]);
    let wants = |player: &mut ScriptPlayer, id, free| {
        let running = player.cluster().node(node(id)).running.as_mut().expect("the node runs");
        let start = running.raft.log_start();
        running.raft.handle_capacity(&Capacity { total: 100_000, free, start });
        running.raft.wants_snapshot()
    };
    play(
        &mut player,
        &["save 1 200 bytes", "purge 1", "start 3", "wait 300", "timeout 1", "deliver heartbeat", "deliver append-ok"],
    );
    play(
        &mut player,
        &["propose 1 x 4 times", "deliver append 1>2", "deliver append-ok 2>1", "deliver install-snapshot 1>3"],
    );
    assert!(!wants(&mut player, 1, 100_000), "the snapshot is in transfer");
    assert!(wants(&mut player, 1, 24_999), "its log is almost full");
    play(&mut player, &["settle", "run 300"]);
    assert!(wants(&mut player, 1, 100_000), "the transfer is complete");
    // The leader does not wait forever for a silent follower.
    play(
        &mut player,
        &["save 1 200 bytes", "crash 3", "propose 1 x 20 times", "settle", "save 1 200 bytes", "purge 1", "run 150"],
    );
    play(&mut player, &["propose 1 x 4 times", "settle"]);
    assert!(!wants(&mut player, 1, 100_000), "node 3 may only be slow");
    play(&mut player, &["run 10000"]);
    assert!(wants(&mut player, 1, 100_000), "the follower does not respond");
}

/// The store has one place for a new snapshot. The node's own one would replace the chunks.
/// covers: S1
#[test]
fn no_snapshot_is_requested_while_one_is_received() {
    let mut player = ScriptPlayer::played(&["cluster 1..3 frame 144 snapshot-after 1", "start", "elect 1", "settle"]);
    let wants = |player: &mut ScriptPlayer| player.cluster().with_raft(node(3), |raft, _| raft.wants_snapshot());
    play(&mut player, &["cut 3", "propose 1 x 4 times", "run 300", "save 1 200 bytes", "purge 1", "heal"]);
    play(&mut player, &["timeout 1", "deliver 1>3", "deliver 3>1"]);
    assert_eq!((chunks_in_flight(&mut player, 1), wants(&mut player)), (vec![0], Some(true)));
    play(&mut player, &["deliver install-snapshot"]);
    assert_eq!(wants(&mut player), Some(false));
    // If the application had begun one before, the transfer starts again.
    play(&mut player, &["save 3", "run 1000"]);
    assert_eq!(status(&mut player, 3).snapshot, LogIndex(5));
    // A node with an almost full log does not wait for the next chunk for ever.
    play(&mut player, &["propose 1 x", "settle", "cut 3", "propose 1 x", "run 300", "save 1 200 bytes", "purge 1"]);
    play(&mut player, &["heal", "timeout 1", "deliver 1>3", "deliver 3>1", "deliver install-snapshot"]);
    for (wait, is_wanted) in [(15_999, false), (16_000, true)] {
        player.cluster().with_raft(node(3), |raft, now| {
            raft.handle_capacity(&Capacity { total: 100_000, free: 24_999, start: raft.log_start() });
            raft.handle_timeout(now + ms(wait));
            assert_eq!(raft.wants_snapshot(), is_wanted);
        });
    }
}
