//! A full log keeps no cluster from electing a leader, committing what it has, and saving a
//! snapshot. See `core/src/raft/replication/no_op.rs`.

use quoring_core::{Members, NodeSet};
use quoring_tests::{Cluster, Id, Random, Settings, THREE};

use crate::capacity_limits::set_space;

pub(crate) const TOTAL: u64 = 1 << 16;
/// Space for four votes, and for one more vote and a no-op.
pub(crate) const LEAST: u64 = 7 * 16;

/// Clusters, and the nodes of each that stay down.
const CLUSTERS: [(Settings, &[Id]); 7] = [
    (Settings::of(1, 0), &[]),
    (Settings::of(2, 0), &[]),
    (THREE, &[]),
    (THREE, &[2]),
    (Settings::of(5, 0), &[1, 4]),
    (Settings { witness: Some(2), ..THREE }, &[]),
    (Settings { witness: Some(2), ..THREE }, &[1]),
];

fn running(cluster: &Cluster) -> Vec<Id> {
    cluster.running().map(|node| node.id).collect()
}

/// Returns a cluster with 10 commands, whose nodes in `down` have failed since.
fn with_commands(settings: Settings, down: &[Id]) -> Cluster {
    let mut cluster = Cluster::with_leader(settings);
    cluster.play("propose 0 x 10 times; run 3000");
    down.iter().for_each(|&id| cluster.crash(id, 0, 0));
    cluster.run(3000);
    cluster
}

/// Restarts a node with this much space. Its application does not get to any entry.
fn reset(cluster: &mut Cluster, id: Id, free: u64) {
    cluster.play(&format!("restart {id}; hold application {id}"));
    set_space(cluster, id, TOTAL, free);
}

fn longest_log(cluster: &Cluster) -> u64 {
    cluster.running().map(|node| node.status().last.0).max().expect("a node")
}

/// Lets the applications go on, and checks that they can free the log, and that all works then.
fn assert_way_out(cluster: &mut Cluster) {
    let ids = running(cluster);
    ids.iter().for_each(|id| cluster.play(&format!("release application {id}")));
    cluster.run(20_000);
    for &id in &ids {
        assert!(cluster[id].status().applied.0 >= 11, "the commands are not applied:{cluster}");
        cluster.play(&format!("save {id}; purge {id}"));
        set_space(cluster, id, TOTAL, TOTAL);
    }
    cluster.run(500);
    let leader = cluster.leader().expect("a leader");
    assert_eq!(cluster[leader].status().committed, cluster[leader].status().last, "reads must not wait for a command");
    cluster.assert_works();
}

/// The power fails at each step of an election and of the replication of its no-op, 30 times.
#[test]
fn elections_do_not_fill_the_log_while_nothing_is_applied() {
    for (settings, down) in CLUSTERS {
        for steps in [0, 1, 2, 4, 8, 30] {
            let mut cluster = with_commands(settings, down);
            let before = longest_log(&cluster);
            for _ in 0..30 {
                running(&cluster).into_iter().for_each(|id| reset(&mut cluster, id, TOTAL));
                (0..5000).find(|_| (cluster.step(), cluster.leader().is_some()).1).expect("a leader");
                (0..steps).for_each(|_| cluster.step());
            }
            // Eight ordinary no-ops after the commit index, and a provisional one.
            assert!(longest_log(&cluster) <= before + 9, "{steps} steps:{cluster}");
            assert_way_out(&mut cluster);
        }
    }
}

/// After the restart, no node knows that the commands are committed.
#[test]
fn a_cluster_with_full_logs_commits_its_entries_after_any_number_of_restarts() {
    for (settings, down) in CLUSTERS {
        let mut cluster = with_commands(settings, down);
        let before = longest_log(&cluster);
        for _ in 0..5 {
            running(&cluster).into_iter().for_each(|id| reset(&mut cluster, id, LEAST));
            cluster.run(20_000);
            assert!(cluster.running().all(|node| node.status().committed.0 == before), "{cluster}");
        }
        assert_eq!(longest_log(&cluster), before + 1);
        assert_way_out(&mut cluster);
    }
}

/// The applications get through the log, and then the nodes reset while they save their snapshots.
#[test]
fn elections_do_not_fill_an_almost_full_log_while_no_snapshot_is_saved() {
    let mut cluster = with_commands(THREE, &[]);
    for _ in 0..30 {
        (0..3).for_each(|id| reset(&mut cluster, id, TOTAL / 5));
        cluster.play("release application; run 5000");
    }
    assert!(longest_log(&cluster) <= 11 + 8, "{cluster}");
    assert_way_out(&mut cluster);
}

/// The leader saves no snapshot while the blank node gets the last one.
#[test]
fn elections_do_not_fill_an_almost_full_log_while_a_blank_node_catches_up() {
    let mut cluster = with_commands(THREE, &[]);
    cluster.play("save 0 2000 bytes; purge 0; save 1 2000 bytes; purge 1");
    for _ in 0..30 {
        (0..2).for_each(|id| reset(&mut cluster, id, TOTAL / 5));
        cluster.play("replace 2");
        while cluster[2].raft().snapshot().is_none() {
            cluster.step();
        }
        cluster.play("release application; settle");
    }
    assert_eq!(longest_log(&cluster), 11 + 8 + 1, "eight no-ops and a provisional one:{cluster}");
}

/// Returns a cluster with half-full logs, whose nodes have reset 30 times right after they applied
/// the commands. They have just applied them once more.
fn with_half_full_logs_after_resets() -> Cluster {
    let mut cluster = with_commands(THREE, &[]);
    for _ in 0..30 {
        (0..3).for_each(|id| reset(&mut cluster, id, TOTAL / 3));
        while cluster.leader().is_none() {
            cluster.step();
        }
        cluster.play("release application; settle");
    }
    cluster
}

#[test]
fn elections_do_not_fill_a_half_full_log_while_the_nodes_reset_after_applying() {
    let cluster = with_half_full_logs_after_resets();
    assert!(longest_log(&cluster) <= 11 + 8, "{cluster}");
    assert!(cluster.running().all(|node| node.raft().wants_snapshot()), "{cluster}");
}

#[test]
fn a_leader_with_a_half_full_log_commits_its_no_op_even_without_a_snapshot() {
    let mut cluster = with_half_full_logs_after_resets();
    cluster.run(2000);
    assert_eq!(cluster[0].status().committed.0, longest_log(&cluster));
}

/// Only a migration needs a reserve against a run of elections.
#[test]
fn a_run_of_failovers_does_not_delay_a_leader_whose_log_has_space() {
    for (save, free) in [("save 0; save 1; save 2", TOTAL / 3), ("settle", TOTAL / 5)] {
        let mut cluster = with_commands(THREE, &[]);
        cluster.play(&format!("{save}; propose 0 y 10 times; run 500; propose 0 z 10 times; run 500"));
        (0..3).for_each(|id| set_space(&mut cluster, id, TOTAL, free));
        for id in (1..9).map(|round| round % 3) {
            cluster.play(&format!("transfer {} to {id}; settle", (id + 2) % 3));
            assert_eq!(cluster.leader(), Some(id), "{cluster}");
            assert_eq!(cluster[id].status().committed, cluster[id].status().last, "{cluster}");
        }
    }
}

/// Node 1 remembers only the last two changes, and has no space for the entries before the no-op.
#[test]
fn a_follower_with_a_full_log_can_save_a_snapshot_after_several_changes() {
    let of_members = "change-to 0 1 2 learners 3; change-to 0 1 2";
    let of_generations = "replace 2; run 4000; replace 2; run 4000";
    for changes in [of_members, of_generations] {
        let mut cluster = with_commands(Settings::of(3, 1), &[]);
        cluster.play(&format!("save 0; {changes}; crash 1 2; propose 0 y 5 times; drop *; restart 0; start 1"));
        set_space(&mut cluster, 1, TOTAL, LEAST);
        cluster.run(5000);
        assert!(cluster[1].raft().wants_snapshot(), "{changes}:{cluster}");
    }
}

/// Node 1 must hold all entries after the snapshot before any of them is committed. With older
/// entries in the same page, they might not fit.
#[test]
fn a_new_leader_with_a_half_full_log_sends_its_snapshot_in_place_of_the_entries_in_it() {
    for (free, start) in [(TOTAL, 0), (TOTAL / 3, 16)] {
        let mut cluster = with_commands(THREE, &[1]);
        cluster.play("propose 0 y 5 times; run 500; save 0; propose 0 z 5 times; run 500");
        cluster.play("crash 2; drop *; restart 0; start 1");
        set_space(&mut cluster, 0, TOTAL, free);
        cluster.run(5000);
        assert_eq!(cluster[1].raft().log_start().0, start, "{cluster}");
        assert_eq!(cluster[1].status().committed.0, longest_log(&cluster));
    }
}

/// The flags of an entry are its time stamp, also in a cluster that uses none.
#[test]
fn a_provisional_no_op_does_not_advance_the_time() {
    let mut cluster = with_commands(THREE, &[]);
    (0..3).for_each(|id| reset(&mut cluster, id, LEAST));
    cluster.run(20_000);
    let no_op = quoring_ring::Record::parse(cluster[0].disk.read(quoring_core::LogIndex(12)).unwrap()).unwrap();
    assert_eq!((no_op.header.flags, no_op.payload), (0, &[1][..]));
}

#[test]
fn a_leader_with_a_full_log_stays_in_office() {
    let mut cluster = with_commands(THREE, &[]);
    (0..3).for_each(|id| reset(&mut cluster, id, LEAST));
    cluster.run(60_000);
    assert_eq!(cluster[0].status().term.0, 2);
}

/// The store would refuse the entry, and the leader would halt.
#[test]
fn a_change_of_the_members_waits_for_space() {
    let mut cluster = Cluster::with_leader(THREE);
    set_space(&mut cluster, 0, TOTAL, LEAST);
    let target =
        Members { learners: NodeSet::first(3).difference(NodeSet::first(2)), ..Members::voters(NodeSet::first(2)) };
    cluster.insist_on(target);
    assert_eq!(longest_log(&cluster), 1);
    set_space(&mut cluster, 0, TOTAL, TOTAL);
    cluster.run(3000);
    assert_eq!(cluster[0].status().members, target);
}

/// The oracle checks that no entry is replaced that any node has committed.
#[test]
fn provisional_no_ops_lose_nothing_in_random_schedules() {
    let mut replaced = 0;
    for seed in 0..150 {
        let mut random = Random::new(seed);
        let settings = CLUSTERS[[1, 2, 4, 5][seed as usize % 4]].0;
        let mut cluster = with_commands(Settings { seed, ..settings }, &[]);
        let ids = running(&cluster);
        for _ in 0..300 {
            let id = ids[random.place(ids.len())];
            let (free, before) = (if random.below(4) == 0 { TOTAL } else { LEAST }, cluster[id].status());
            match random.below(16) {
                0..=2 => {
                    cluster.crash(id, random.place(2), 0);
                    cluster.start(id);
                    set_space(&mut cluster, id, TOTAL, free);
                }
                3 => set_space(&mut cluster, id, TOTAL, free),
                4 => cluster.set_cut(id, random.below(3) == 0),
                5 => _ = cluster.propose(id, b"y"),
                6 if settings.witness.is_none() => {
                    cluster.play(&format!("{} disk {id}", random.pick(&["hold", "release", "release"])));
                }
                7 => cluster.play(&format!("save {id}; purge {id}")),
                _ => (0..random.below(20)).for_each(|_| cluster.step()),
            }
            let after = cluster[id].status();
            replaced += u32::from(after.term > before.term && cluster[id].is_leader() && after.last == before.last);
        }
        cluster.play("heal; release disk");
        ids.iter().for_each(|&id| set_space(&mut cluster, id, TOTAL, TOTAL));
        cluster.run(30_000);
        cluster.assert_works();
    }
    assert!(replaced >= 20, "only {replaced} no-ops were replaced");
}

/// The no-op of the leader is provisional, so it can start no round until it has applied its log.
#[test]
fn a_leader_with_a_full_log_and_a_slow_application_hands_the_output_over() {
    let mut cluster = with_commands(Settings { lease_drift: Some(0), ..THREE }, &[]);
    reset(&mut cluster, 0, LEAST);
    while cluster.leader() != Some(0) {
        cluster.run_losing(10, |message| message.from != 0 && message.is("request-pre-vote"));
    }
    cluster.run(500);
    assert!(cluster.running().any(|node| node.lease_end() > cluster.now), "{cluster}");
}
