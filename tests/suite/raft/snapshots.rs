//! Snapshot transfers that are interrupted at any point, and recovery from any combination of
//! snapshot and log.

use quoring_core::wire::{InstallSnapshot, Message};
use quoring_core::{
    Config, ConfigError, EntryId, HardState, Instant, Late, LogIndex, Members, Progress, Raft, Recovered, Recovery,
    RecoveryError, Snapshot, Term,
};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Kind, Position, Record, Storage};
use quoring_tests::log::AppState;
use quoring_tests::{CLUSTER, Cluster, Id, THREE, ms, node, record, set};

use crate::capacity_limits::set_space;

/// Returns a cluster in which nodes 1 and 2 have committed and purged the entries up to 6, and node
/// 3 has none. The snapshots have four chunks. `padding` can change the last bytes of node 2's.
fn with_purged_logs(padding: &str) -> Cluster {
    let mut cluster =
        Cluster::scripted("cluster 1..3 message-size 144; start 1 2; elect 1; settle; propose 1 8 bytes 5 times");
    cluster
        .play(&format!("run 200; save 1 200 bytes; purge 1; save 2 200 bytes {padding}; purge 2; start 3; wait 300"));
    cluster.play("timeout 1; deliver heartbeat 1>3; drop append-ok; drop heartbeat; drop commit");
    cluster
}

/// Delivers the only chunk that is in flight from a node, and the response. Returns its number.
fn deliver_chunk(cluster: &mut Cluster, from: Id) -> Option<u64> {
    let [message] = &cluster.messages(&format!("install-snapshot {from}>3"))[..] else { return None };
    let Message::InstallSnapshot(chunk) = message.decode().message else { return None };
    cluster.play(&format!("deliver f{}; deliver snapshot-ok 3>{from}", message.number));
    Some(chunk.offset / 64)
}

/// Scenario 44. The leader is isolated when the follower has some of the chunks. The next leader
/// continues where the old one stopped if its snapshot is the same, and starts again if it is not.
#[test]
fn a_transfer_continues_with_another_leader_if_the_snapshot_is_the_same() {
    for (padding, stored) in (0..4).flat_map(|stored| [("", stored), ("padded with x", stored)]) {
        let mut cluster = with_purged_logs(padding);
        (0..stored).for_each(|chunk| assert_eq!(deliver_chunk(&mut cluster, 1), Some(chunk)));
        cluster.play("drop *; cut 1; wait 3000; elect 2 with 3; deliver append 2>3; deliver append-refused 3>2");
        // At first, the new leader does not know which chunks the follower has.
        let expected = [0].into_iter().chain(if padding.is_empty() { stored.max(1)..4 } else { 1..4 });
        assert!(std::iter::from_fn(|| deliver_chunk(&mut cluster, 2)).eq(expected), "{stored} chunks, {padding}");
        cluster.play("heal; run 3000");
        assert_eq!((cluster.applied().0, &cluster[3].disk.snapshot), (7, &cluster[2].disk.snapshot));
    }
}

/// Scenario 45. Node 3 loses power at any point of the installation, with any number of records on
/// its disk. After the restart it has either its old log or the snapshot, and the cluster
/// continues. The application may have restored the snapshot before the record that resets the log
/// is durable.
#[test]
fn a_power_cut_during_an_installation_leaves_the_old_log_or_the_snapshot() {
    let chunks = ["store-chunk 3; report-chunk 3"; 4].join("; deliver snapshot-ok 3>1; deliver install-snapshot 1>3;");
    let entries = "deliver append-ok 3>1; propose 1 8 bytes; propose 1 8 bytes; deliver append 1>3";
    let installation = format!("{chunks}; {entries}; flush 3 1; deliver append-ok 3>1; flush 3 1; flush 3");
    let (steps, mut restored_before_flush) = (Vec::from_iter(installation.split(';')), 0);
    // The log of node 3 is empty, shorter than the snapshot, as long or longer with conflicting
    // entries, or has a replaced tail. Its disk purges records at once or not at all.
    let logs = [(0, None), (3, None), (7, None), (9, None), (9, Some(8))];
    for ((length, replaced), purge) in logs.into_iter().flat_map(|log| [(log, ""), (log, "purge 3")]) {
        for (taken, kept) in (0..=steps.len()).flat_map(|taken| (0..=4).map(move |kept| (taken, kept))) {
            let mut cluster = Cluster::scripted("cluster 1..3 message-size 144; log 1: 1, term 2; log 2: 1, term 2");
            cluster.play(&format!("log 3: {} term 1", "1 ".repeat(length)));
            replaced.into_iter().for_each(|index| cluster[3].disk.push(record(Kind::NoOp, 2, index, &[])));
            cluster.play("start; elect 1 with 2; settle 1 2; propose 1 8 bytes 5 times; settle 1 2");
            cluster.play("save 1 200 bytes; purge 1; save 2 200 bytes; purge 2; hold chunks 3; wait 100; timeout 1");
            while !cluster[3].has_chunk() {
                cluster.play("deliver 1>3; deliver 3>1");
            }
            cluster.play("drop *; hold disk 3");
            steps[..taken].iter().for_each(|step| cluster.play(&format!("{step}; {purge}")));
            let (applied, covered) = (cluster[3].status().applied, cluster[3].disk.covered().index);
            restored_before_flush += u32::from(cluster[3].disk.log.start() < applied);
            cluster.play(&format!("crash 3 keeping {kept} torn; start 3"));
            let (found, case) = (cluster[3].status(), (length, replaced, purge, taken, kept));
            assert_eq!((found.committed, found.applied), (covered, covered), "{case:?}");
            assert!(covered <= found.last && covered <= found.durable, "{case:?}: {found:?}");
            cluster.play("release chunks 3; release disk 3; run 5000");
            assert!(cluster.applied().0 >= 7 && cluster.applied() == cluster.oracle.committed(), "{case:?}:{cluster}");
        }
    }
    assert!(restored_before_flush > 50);
}

const fn entry_id((term, index): (u32, u64)) -> EntryId {
    EntryId { term: Term(term), index: LogIndex(index) }
}

fn snapshot(last: (u32, u64)) -> Snapshot {
    AppState { after: entry_id(last), chain: 0 }.save(Members::voters(THREE.voters), 0, 0).0
}

/// Recovers from a snapshot and a log that begins after `start`, with a vote for node 2 in term 9.
fn recover(snapshot: Option<Snapshot>, start: Option<(u32, u64)>, log: &[Vec<u8>]) -> Result<Recovered, RecoveryError> {
    let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
    snapshot.inspect(|snapshot| recovery.snapshot(snapshot));
    start.inspect(|&start| recovery.start(entry_id(start), &HardState::decode(Term(9), 0x80 | 2, 7)));
    log.iter().try_for_each(|bytes| recovery.record(&Record::parse(bytes).expect("a whole record")).map(drop))?;
    recovery.finish()
}

/// Returns entries of these terms after an index.
fn entries(start: u64, terms: &[u32]) -> Vec<Vec<u8>> {
    (start + 1..).zip(terms).map(|(index, &term)| record(Kind::NoOp, term, index, &[])).collect()
}

#[test]
fn recovery_handles_newer_overlapping_conflicting_and_missing_snapshots() {
    let found = |last: Option<_>, start: (u32, u64), terms: &[u32]| {
        let found = recover(last.map(snapshot), Some(start), &entries(start.1, terms))?;
        let (origin, HardState { term, vote, incarnation, .. }) = (found.origin(Position::new(0)), found.hard);
        assert!(origin.committed <= origin.last && origin.applied == 0);
        assert_eq!((term, vote, incarnation), (Term(9), Some(node(2)), 7), "the vote is not purged");
        Ok((found.needs_reset, found.start.index.0, found.last.0, origin.committed))
    };
    // The snapshot covers more than the log, which is reset to it.
    assert_eq!(found(Some((3, 8)), (1, 2), &[1, 1, 3]), Ok((true, 8, 8, 8)));
    assert_eq!(found(Some((3, 8)), (0, 0), &[]), Ok((true, 8, 8, 8)));
    assert_eq!(found(Some((9, 8)), (1, 2), &[1, 1]), Ok((true, 8, 8, 8)));
    assert_eq!(found(Some((3, 8)), (1, 7), &[]), Ok((true, 8, 8, 8)));
    // The snapshot ends inside the log or right before it. The log continues.
    assert_eq!(found(Some((3, 4)), (1, 2), &[1, 3, 3]), Ok((false, 2, 5, 4)));
    assert_eq!(found(Some((3, 5)), (1, 2), &[1, 3, 3]), Ok((false, 2, 5, 5)));
    assert_eq!(found(Some((3, 4)), (3, 4), &[3]), Ok((false, 4, 5, 4)));
    assert_eq!(found(Some((3, 4)), (0, 4), &[3]), Ok((false, 4, 5, 4)));
    // The log has another entry at the end of the snapshot. Its tail was never committed.
    assert_eq!(found(Some((3, 4)), (1, 2), &[1, 2, 2]), Ok((true, 4, 4, 4)));
    // The log is purged beyond the snapshot, or there is no snapshot. The node does not start.
    assert_eq!(found(Some((3, 4)), (3, 5), &[3]), Err(RecoveryError::MissingEntries(LogIndex(5))));
    assert_eq!(found(None, (3, 5), &[3]), Err(RecoveryError::MissingEntries(LogIndex(5))));
}

/// A node loses power when the snapshot is durable, but not the term in which it was sent.
#[test]
fn recovery_enters_the_term_of_the_snapshot_without_a_vote() {
    let found = recover(Some(snapshot((12, 8))), Some((1, 2)), &entries(2, &[1, 1])).expect("a valid log");
    assert_eq!((found.hard.term, found.hard.vote, found.last), (Term(12), None, LogIndex(8)));
}

/// A log that was reset to one snapshot can be reset to a newer one. The entries between them do
/// not count.
#[test]
fn recovery_follows_log_resets_and_truncations() {
    let found = |last, log: &[&[Vec<u8>]]| {
        recover(Some(snapshot(last)), None, &log.concat())
            .map(|found| (found.needs_reset, found.start.index.0, found.last.0))
    };
    let reset = |term, index: u64| vec![record(Kind::Reset, term, index, &index.to_le_bytes())];
    let (once, again) =
        ([entries(0, &[1, 1]), reset(1, 3), entries(3, &[1, 1])].concat(), [reset(2, 6), entries(6, &[2])].concat());
    assert_eq!(found((2, 6), &[&once, &again]), Ok((false, 6, 7)));
    assert_eq!(found((1, 5), &[&once]), Ok((false, 3, 5)));
    assert_eq!(found((1, 3), &[&once, &again]), Err(RecoveryError::MissingEntries(LogIndex(6))));
    // A later entry replaces the last one that the snapshot covers, so the log conflicts with it.
    assert_eq!(found((1, 5), &[&once, &entries(4, &[2])]), Ok((true, 5, 5)));
    assert_eq!(found((1, 5), &[&once, &entries(3, &[2])]), Ok((true, 5, 5)));
    // The oldest page that is left begins with an entry that replaces one of an erased page.
    let found = recover(Some(snapshot((3, 5))), Some((1, 4)), &entries(3, &[3, 3])).expect("a valid log");
    assert_eq!((found.needs_reset, found.start), (false, entry_id((0, 3))));
}

#[test]
fn recovery_refuses_gaps_and_damaged_resets() {
    let error = |record| recover(None, None, &[record]).err();
    assert_eq!([0, 2].map(|index| error(record(Kind::NoOp, 1, index, &[]))), [Some(RecoveryError::Gap); 2]);
    let reset = record(Kind::Reset, 1, 0, &[0; 8]);
    assert!(matches!(error([&[!reset[0]], &reset[1..]].concat()), Some(RecoveryError::Record(_))));
}

#[test]
fn invalid_configurations_are_refused_at_construction() {
    use ConfigError::*;
    let error = |config: Config| {
        let found = recover(Some(snapshot((3, 8))), Some((3, 8)), &entries(8, &[3])).expect("a valid log");
        let mut storage = Storage::<64, 8>::new();
        let ring = storage.split(found.origin(config.origin), Checksum::new(CLUSTER.0, config.crc));
        Raft::start(&mut Late::Empty, &config, 512, &found, ring.writer, &mut [Progress::EMPTY; 2], Instant(0)).err()
    };
    // This one is at the limits.
    let valid = Config { election_timeout: ms(300), lease_drift: Some(99_999), snapshot_after: 1, ..THREE.config(0) };
    assert_eq!(error(valid), None);
    let pair = set(&[0, 1]);
    for (config, expected) in [
        (Config { id: node(3), ..valid }, UnknownId),
        (Config { voters: pair, ..valid }, Members { members: THREE.voters, configured: pair }),
        (Config { witness: Some(node(0)), ..valid }, Witness),
        (Config { witness: Some(node(1)), voters: pair, ..valid }, Witness),
        (Config { heartbeat_interval: ms(0), ..valid }, Timeouts),
        (Config { heartbeat_interval: ms(101), ..valid }, Timeouts),
        (Config { max_in_flight: 0, ..valid }, InFlight),
        (Config { max_in_flight: 17, ..valid }, InFlight),
        (Config { max_in_flight_bytes: 0, ..valid }, InFlight),
        (Config { lease_drift: Some(100_000), ..valid }, LeaseDrift),
        (Config { snapshot_after: 0, ..valid }, SnapshotAfter),
    ] {
        assert_eq!(error(config), Some(expected), "{config:?}");
    }
}

/// The snapshot of a leader has members that this node does not know, or none.
#[test]
fn a_snapshot_with_unknown_members_is_refused() {
    let mut cluster = with_purged_logs("");
    cluster.play("hold chunks 3");
    let messages = cluster.messages("install-snapshot");
    let Message::InstallSnapshot(chunk) = messages[0].decode().message else { unreachable!() };
    for (voters, is_taken, invalid) in [(&[0, 1, 2][..], false, 1), (&[], false, 2), (&[1, 2, 3], true, 2)] {
        let snapshot = Snapshot { members: Members::voters(set(voters)), ..chunk.snapshot };
        cluster.forge((1, 3), 1, &Message::InstallSnapshot(InstallSnapshot { snapshot, ..chunk }));
        assert_eq!((cluster[3].has_chunk(), cluster[3].raft().refusals().invalid), (is_taken, invalid), "{voters:?}");
    }
}

/// A snapshot arrives late, when the follower has all entries that it covers. The follower writes
/// nothing, and learns that the entries are committed.
#[test]
fn a_snapshot_of_known_entries_commits_them() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("propose 0 8 bytes 4 times; deliver append 0>2; settle 0 1; save 0 64 bytes; hold chunks 2");
    assert_eq!(cluster[2].to_string(), "2 follows 0 in term 1: 1-1..5, committed 1");
    let (snapshot, data) = cluster[0].disk.snapshot.clone().expect("it was saved");
    let chunk = InstallSnapshot { snapshot, offset: 0, pipeline: cluster.pipelines[&(0, 2)].1, data: &data };
    cluster.forge((0, 2), 1, &Message::InstallSnapshot(chunk));
    assert!(!cluster[2].has_chunk());
    assert_eq!(cluster[2].to_string(), "2 follows 0 in term 1: 1-1..5, committed 5");
}

#[test]
fn a_node_that_has_halted_neither_installs_nor_wants_a_snapshot() {
    let mut cluster = with_purged_logs("");
    (0..3).for_each(|_| _ = deliver_chunk(&mut cluster, 1));
    cluster.play("hold chunks 3; deliver install-snapshot; halt 3");
    let (now, halted) = (cluster.now, &mut cluster[3]);
    assert!(halted.store_chunk().is_some() && halted.report_chunk(now).is_some() && halted.status().last.0 == 0);
    assert_eq!(wants(&mut Cluster::with_leader(THREE), 1, "halt 1"), [false; 3]);
}

#[test]
fn only_entries_that_a_durable_snapshot_covers_are_purgeable() {
    let mut cluster = Cluster::with_leader(THREE);
    for purgeable in [0, 6] {
        cluster.play(if purgeable > 0 { "save 0" } else { "" });
        cluster.play("propose 0 8 bytes 5 times; run 200; purge 0");
        assert_eq!((cluster[0].raft().purgeable().0, cluster[0].disk.start().0), (purgeable, purgeable));
    }
    // A late snapshot that covers less has no effect.
    let newest = cluster[0].raft().snapshot().copied();
    cluster.call(0, |raft, _| raft.handle_snapshot_saved(&snapshot((1, 4))));
    assert_eq!((cluster[0].raft().snapshot().copied(), cluster[0].raft().purgeable().0), (newest, 6));
}

/// Plays a script. Returns whether a node then wants a snapshot if its store is empty, half full,
/// and three quarters full.
fn wants(cluster: &mut Cluster, id: Id, script: &str) -> [bool; 3] {
    cluster.play(script);
    let wants = [100_000, 49_999, 24_999].map(|free| {
        set_space(cluster, id, 100_000, free);
        cluster[id].raft().wants_snapshot()
    });
    set_space(cluster, id, 100_000, 100_000);
    wants
}

#[test]
fn a_snapshot_is_requested_after_enough_entries_or_when_the_log_fills_up() {
    let cluster = &mut Cluster::scripted("cluster 1..3 snapshot-after 8; start; elect 1");
    assert_eq!(wants(cluster, 1, "run 200"), [false, false, true], "one entry");
    set_space(cluster, 1, 1000, 600);
    assert!(cluster[1].raft().wants_snapshot(), "a small log is almost full when the largest command does not fit");
    assert_eq!(wants(cluster, 1, "propose 1 x; settle"), [false, true, true], "a quarter of the entries");
    assert_eq!(wants(cluster, 1, "propose 1 x 6 times; settle"), [true; 3], "all of them");
    // If the application declines, it is asked again after the same number of entries, or after a
    // while if the log is almost full.
    cluster.call(1, |raft, now| raft.handle_snapshot_declined(now, raft.applied()));
    assert_eq!(wants(cluster, 1, ""), [false; 3]);
    assert_eq!(wants(cluster, 1, "propose 1 x 8 times; settle"), [true; 3]);
    assert_eq!(wants(cluster, 1, "save 1"), [false; 3], "there are no new entries");
    let lag = "propose 1 x; settle; hold application 1; propose 1 x; settle";
    assert_eq!(wants(cluster, 1, lag), [false; 3], "a snapshot would free little before more entries are applied");
}

/// Lets the application of the leader decline a snapshot while the log is almost full. Returns
/// after how many election timeouts it is asked again.
fn pause_after_declining(cluster: &mut Cluster) -> u64 {
    set_space(cluster, 1, 1000, 600);
    cluster.call(1, |raft, now| raft.handle_snapshot_declined(now, raft.applied()));
    let began = cluster.now;
    while !cluster[1].raft().wants_snapshot() {
        cluster.play("run 10");
    }
    (cluster.now - began).0 / cluster[1].raft().config().election_timeout.0
}

#[test]
fn a_full_log_asks_for_a_declined_snapshot_soon_and_then_less_often() {
    let cluster = &mut Cluster::scripted("cluster 1..3 snapshot-after 8; start; elect 1; run 200");
    assert_eq!([(); 6].map(|()| pause_after_declining(cluster)), [1, 2, 4, 8, 16, 16]);
    set_space(cluster, 1, 100_000, 100_000);
    cluster.play("save 1; propose 1 x; settle");
    assert_eq!(pause_after_declining(cluster), 1, "a snapshot was saved");
}

/// A newer snapshot would restart the transfer, so the leader waits with it until its log is almost
/// full.
#[test]
fn no_snapshot_is_requested_during_a_transfer() {
    let cluster = &mut Cluster::scripted("cluster 1..3 message-size 144 snapshot-after 4; start 1 2; elect 1; settle");
    cluster.play("propose 1 x 4 times; settle; save 1 200 bytes; purge 1; start 3; wait 300; timeout 1");
    cluster
        .play("deliver heartbeat; deliver append-ok; propose 1 x 4 times; deliver append 1>2; deliver append-ok 2>1");
    assert_eq!(wants(cluster, 1, "deliver install-snapshot 1>3"), [false, false, true]);
    assert_eq!(wants(cluster, 1, "run 300"), [true; 3], "the transfer is complete");
    // The leader does not wait forever for a silent follower.
    cluster.play("save 1 200 bytes; crash 3; propose 1 x 20 times; settle; save 1 200 bytes; purge 1; run 150");
    assert_eq!(wants(cluster, 1, "propose 1 x 4 times; settle"), [false, false, true], "node 3 may only be slow");
    assert_eq!(wants(cluster, 1, "run 10000"), [true; 3]);
}

/// The store has one place for a new snapshot. The node's own one would replace the chunks.
#[test]
fn no_snapshot_is_requested_while_one_is_received() {
    let cluster = &mut Cluster::scripted("cluster 1..3 message-size 144 snapshot-after 1; start; elect 1; settle");
    let fall_behind =
        "cut 3; propose 1 x 4 times; run 300; save 1 200 bytes; purge 1; heal; timeout 1; deliver 1>3; deliver 3>1";
    assert!(wants(cluster, 3, fall_behind)[0] && !wants(cluster, 3, "deliver install-snapshot first")[0]);
    // If the application had begun one before, the transfer starts again.
    cluster.play("save 3; run 1000");
    assert_eq!(cluster[3].status().snapshot.0, 5);
    // A node with an almost full log does not wait for the next chunk forever.
    cluster.play(&format!("propose 1 x; settle; {fall_behind}; deliver install-snapshot"));
    set_space(cluster, 3, 100_000, 24_999);
    for (wait, is_wanted) in [(15_999, false), (16_000, true)] {
        cluster.call(3, |raft, now| raft.handle_timeout(now + ms(wait)));
        assert_eq!(cluster[3].raft().wants_snapshot(), is_wanted);
    }
}
