//! A leader of two voters commits entries of earlier terms only if its partner has no space for
//! more, and no third node can be elected.

use quoring_tests::disk::Disk;
use quoring_tests::{Cluster, Settings, THREE};

use crate::capacity_limits::set_space;
use crate::full_log::{LEAST, TOTAL};

/// Leaves node 1 with space for votes and a no-op only.
fn fill_log(cluster: &mut Cluster) {
    set_space(cluster, 1, TOTAL, LEAST);
}

/// After the restart, neither node knows that the first ten commands are committed.
#[test]
fn a_partner_with_a_full_log_gets_to_apply_what_it_has() {
    let mut cluster = Cluster::with_leader(Settings::of(2, 0));
    cluster.play("propose 0 x 10 times; settle; crash 1; propose 0 y 5 times; drop *; restart 0; start 1");
    fill_log(&mut cluster);
    cluster.run(5000);
    assert_eq!(cluster[1].status().applied.0, 11, "{cluster}");
}

/// Lets the nodes learn the term and the state of each other, without an election. Node 1 then
/// votes for the first node that asks.
const MEET: &str = "run 5000 losing pre-vote-granted; restart 1; wait 5000";

/// Figure 8 of the Raft paper, while the voters change from 0, 1, 2 to 0, 1. Node 2 does not need
/// the vote of node 0 if a blank board responds in its place. Nodes 1 and 2 keep their boards.
#[test]
fn an_outgoing_voter_does_not_overwrite_what_a_pair_has_committed() {
    let mut cluster = Cluster::with_leader(THREE);
    // Only node 0 has the final configuration and a command.
    cluster.play("hold disk 0; insist-on 0 1; cut 0; release disk 0; propose 0 x; settle");
    let command = cluster[0].status().last;

    // Only node 2 has an entry of the next term.
    let old = cluster.replace(0, Disk::default());
    cluster.play(&format!("heal; {MEET}; elect 2"));
    assert!(cluster[2].is_leader());
    cluster.play("drop *; crash 2");

    // The old board leads again. Node 1 stores the command, but no entry of the new term.
    let blank = cluster.replace(0, old);
    cluster.play(&format!("{MEET}; elect 0; hold disk 1; run 300"));
    fill_log(&mut cluster);
    cluster.play("flush 1 2; settle; restart 1; release disk 1");
    assert_eq!(cluster[1].status().last, command);

    set_space(&mut cluster, 1, TOTAL, TOTAL);
    cluster.replace(0, blank);
    cluster.play(&format!("start 2; {MEET}; elect 2"));
    assert!(cluster[2].is_leader());
    cluster.play("run 10000; work");
}
