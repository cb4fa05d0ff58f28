//! The commit index of a leader when its peers and its own disk make progress in any order.

use quoring_core::LogIndex;
use quoring_core::wire::{AppendResponse, Message};
use quoring_tests::cluster::Cluster;
use quoring_tests::random::Random;
use quoring_tests::script::ScriptPlayer;
use quoring_tests::short::{encode, envelope, node};

const LEADER: u8 = 1;
/// The entries of clients after the no-op.
const ENTRIES: u64 = 12;

/// Returns a cluster whose leader has entries that no disk holds yet, not even its own.
fn leader_of(voters: u8) -> ScriptPlayer {
    let mut player =
        ScriptPlayer::played(&[&format!("cluster 1..{voters}"), "start", "elect 1", "settle", "hold disk 1"]);
    for _ in 0..ENTRIES {
        player.cluster().propose(node(LEADER), b"x").expect("the node leads");
    }
    player
}

/// Makes a peer acknowledge the entries up to `matched`.
fn acknowledge(cluster: &mut Cluster, from: u8, matched: u64) {
    let pipeline = cluster.pipelines[&(node(LEADER), node(from))].1;
    let (matched, now) = (LogIndex(matched), cluster.clock(node(LEADER)));
    let response = Message::AppendResponse(AppendResponse { matched, received: matched, pipeline, credit: u32::MAX });
    let frame = encode(envelope(from), LEADER, 1, &response);
    // This bypasses the network and its oracle, because the peer does not really hold the entries.
    let running = cluster.node(node(LEADER)).running.as_mut().expect("the node runs");
    let _ = running.raft.handle_message(now, &frame).expect("it is whole");
    running.raft.assert_invariants();
}

/// The commit index is the highest index that a quorum holds, whatever the order of
/// acknowledgements.
/// covers: L5, P6
#[test]
fn the_commit_index_is_what_a_quorum_holds() {
    for seed in 0..300 {
        let mut random = Random::new(seed);
        let voters = 2 + (seed % 6) as u8;
        let mut player = leader_of(voters);
        let cluster = player.cluster();
        // The first element is the leader's own disk.
        let mut held = vec![1_u64; usize::from(voters)];
        for step in 0..40 {
            let place = random.below(voters.into()) as usize;
            let more = 1 + random.below(1 + ENTRIES - (held[place] - 1));
            let before = held[place];
            held[place] = (before + more).min(1 + ENTRIES);
            if place == 0 {
                let now = cluster.clock(node(LEADER));
                let written = cluster.node(node(LEADER)).flush(now, (held[0] - before) as usize);
                assert_eq!(written as u64, held[0] - before);
            } else {
                acknowledge(cluster, LEADER + place as u8, held[place]);
            }
            let mut descending = held.clone();
            descending.sort_unstable_by(|a, b| b.cmp(a));
            let quorum = usize::from(voters) / 2 + 1;
            let committed = cluster.nodes[&node(LEADER)].status().expect("the node runs").committed;
            assert_eq!(committed, LogIndex(descending[quorum - 1]), "seed {seed}, step {step}: {held:?}");
        }
    }
}
