//! An entry is written three times before its first disk write completes. The disk writes of node 1
//! complete at all possible times and in all orders, and node 1 loses power between any two of
//! them.
//!
//! The commands are those of `scenarios/entry-written-three-times.txt`, which has only one order.

use quoring_core::{HardState, NodeId};
use quoring_tests::script::{ScriptPlayer, log_line};

const SCRIPT: &str = include_str!("../../scenarios/entry-written-three-times.txt");

/// The possible logs of node 1 after a power cut: any prefix of its records gives one of them.
const VALID_LOGS: [&str; 5] = ["empty log", "1-1", "1-1..2", "3-1", "4-1"];

const WRITES: usize = 4;

fn node_1() -> NodeId {
    NodeId::new(1).expect("0..=31")
}

/// A schedule: after which write each write completes, and whether the newer of several is first.
#[derive(Clone, Copy, Debug)]
struct Plan {
    after: [usize; WRITES],
    newest_first: bool,
}

fn plans() -> impl Iterator<Item = Plan> {
    let after =
        (0..WRITES).flat_map(|a| (1..WRITES).flat_map(move |b| (2..WRITES).map(move |c| [a, b, c, WRITES - 1])));
    after.flat_map(|after| [false, true].map(|newest_first| Plan { after, newest_first }))
}

/// Plays the commands up to the last write with the completions of `plan`. Calls `look` after every
/// write and completion with the number of these steps, and stops if it returns `false`.
fn play(plan: Plan, mut look: impl FnMut(&mut ScriptPlayer, usize) -> bool) -> ScriptPlayer {
    let (mut player, mut written, mut steps) = (ScriptPlayer::default(), 0, 0);
    let commands = SCRIPT.lines().take_while(|line| {
        *line != "# The other writes complete in the wrong order. Only the last one acknowledges 4-1."
    });
    for line in
        commands.filter(|line| !line.is_empty() && !line.starts_with(['#', ' ']) && !line.starts_with("complete"))
    {
        player.play(line);
        if line != "write 1" {
            continue;
        }
        let mut due: Vec<usize> = (0..=written).filter(|&write| plan.after[write] == written).collect();
        if plan.newest_first {
            due.reverse();
        }
        written += 1;
        for write in [None].into_iter().chain(due.into_iter().map(Some)) {
            if let Some(write) = write {
                player.play(&format!("complete 1 w{}", write + 1));
            }
            steps += 1;
            if !look(&mut player, steps) {
                return player;
            }
        }
    }
    player
}

/// covers: P4, R1, R2, R10
#[test]
fn writes_may_complete_in_any_order() {
    for plan in plans() {
        // The oracle checks after every step that only durable entries of the leader are
        // acknowledged.
        let mut player = play(plan, |_, _| true);
        let node = &player.cluster().nodes[&node_1()];
        assert_eq!(log_line(node.disk.log(), node.disk.log().last()), "4-1", "{plan:?}: the last write wins");
        assert_eq!(node.running.as_ref().map(|running| running.pending()), Some(0), "{plan:?}");
    }
}

/// covers: P4, E2
#[test]
fn a_power_cut_between_two_completions_leaves_a_valid_log_and_vote() {
    let mut crashes = 0;
    for plan in plans() {
        for (crash_after, kept) in (1..=2 * WRITES).flat_map(|after| (0..=7).map(move |kept| (after, kept))) {
            let torn = if kept % 2 == 0 { "" } else { " torn" };
            let mut player = play(plan, |_, steps| steps < crash_after);
            player.play(&format!("crash 1 keeping {kept}{torn}"));
            let disk = &player.cluster().nodes[&node_1()].disk;
            let (log, hard) = (log_line(disk.log(), disk.log().last()), disk.hard_state());
            let HardState { term, vote, .. } = hard;
            assert!(VALID_LOGS.contains(&log.as_str()), "{plan:?}: node 1 never had the log {log}");
            assert_eq!(vote, (term.0 == 1).then(node_1), "{plan:?}: node 1 has voted only in term 1, for itself");
            if kept % 4 == 0 {
                // Node 1 is back, and the cluster continues.
                for line in ["release disk 1", "release replicator 1>3", "start 1", "run 8000"] {
                    player.play(line);
                }
                let cluster = player.cluster();
                assert!(cluster.oracle.committed().0 >= 2, "{plan:?}: no new entry is committed");
                let all = cluster.nodes.values().filter_map(|node| node.status()).map(|status| status.applied);
                assert!(all.min() == Some(cluster.oracle.committed()), "{plan:?}: a node has not applied everything");
            }
            crashes += 1;
        }
    }
    assert!(crashes > 1000);
}

/// covers: P4, P7, R3
#[test]
fn a_copy_from_an_earlier_term_is_intact_and_known_to_be_stale() {
    let plan = Plan { after: [WRITES - 1; WRITES], newest_first: false };
    let (mut copies, mut buffer) = (Vec::new(), [0; 64]);
    play(plan, |player, _| {
        let reader = player.cluster().nodes[&node_1()].running.as_ref().expect("the node runs").reader;
        copies.push((reader.copy(1, &mut buffer).expect("the entry is in the ring"), reader.leading()));
        true
    });
    let terms: Vec<_> = copies.iter().map(|(copied, _)| copied.header.term).collect();
    assert_eq!(terms, [1, 3, 1, 4, 4, 4, 4, 4], "entry 1 after each write and completion");
    // These copies have the same term and index, but they are different records.
    assert_ne!(copies[0].0.position, copies[2].0.position);
    assert_eq!((copies[0].1, copies[2].1), (1, 0), "node 1 leads only in term 1, so it may send only the first copy");
}
