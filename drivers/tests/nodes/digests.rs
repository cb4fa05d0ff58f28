//! Nodes compare the state of their applications after each 100 entries.

use crate::*;

/// Starts a node that adds up its commands, and flips a bit after command `damaged_after`.
fn start(node: Member, initial: u64, damaged_after: Option<u64>) -> &'static Cell<[u8; 8]> {
    start_with(OnDifference::Halt, node, initial, damaged_after)
}

fn start_with(action: OnDifference, node: Member, initial: u64, damaged_after: Option<u64>) -> &'static Cell<[u8; 8]> {
    let shown = shared::<Cell<[u8; 8]>>();
    node.reboot_with(async move |_, mut committed| {
        let mut sum = ByteState::new(initial.to_le_bytes(), |sum, command| {
            *sum = (u64::from_le_bytes(*sum) + u64::from(command[0])).to_le_bytes();
            Response::EMPTY
        });
        committed.compare_states(100, action);
        loop {
            match committed.update(&mut sum).await {
                Ok(()) => shown.set(sum.bytes),
                Err(error) => return assert!(matches!(error, UpdateError::Halted(_)), "{error}"),
            }
            if damaged_after.is_some_and(|count| u64::from_le_bytes(sum.bytes) >= count) {
                sum.bytes[4] = 1;
            }
        }
    });
    shown
}

/// Returns which nodes the events name, and which ones have the right state.
fn differences(cluster: &Nodes) -> Vec<(NodeId, NodeSet)> {
    let named = |event: Event| {
        let Event::StateDiffers { node, same, .. } = event else { return None };
        assert!(event.to_string().starts_with(&format!("finds that the state of node {} after entry ", node.get())));
        Some((node, same))
    };
    cluster.iter().flat_map(|node| node.events()).filter_map(named).collect()
}

/// Commits commands that add 1, whichever node leads meanwhile. Then waits for three seconds.
fn commit(cluster: &Nodes, commands: usize) {
    (0..commands).for_each(|_| while cluster.leader().propose(&[1]).wait().is_err() {});
    sleep(ms(3000));
}

/// The odd node is a follower, or the leader itself. It heals by entries, or by a snapshot.
#[test]
fn a_node_with_another_state_is_named_and_gets_the_state_of_the_others() {
    let were_leaders = [0, 1, 2, 3, 4, 5].map(|run| {
        let (cluster, odd) = (if run < 3 { Setup::new() } else { Setup::small() }.start(), run % 3);
        let mut sums = cluster.each(|node| start(node, 0, (node.number == odd).then_some(250)));
        let (odd, leader) = (cluster[odd], cluster.leader());
        commit(&cluster, 240);
        assert_eq!(differences(&cluster), []);
        commit(&cluster, 200);
        assert_eq!(differences(&cluster), [(odd.id, set(&cluster).without(odd.id))]);
        let halt = odd.halted().unwrap();
        assert!(matches!(halt, Halt::StateDiffers(_)) && halt.to_string().starts_with("the state after entry"));

        odd.erase();
        sums[odd.number] = start(odd, 0, None);
        commit(&cluster, 1000);
        assert_eq!((differences(&cluster), &sums[..]), (vec![], &[sums[0]; 3][..]));
        odd == leader
    });
    assert!(were_leaders.contains(&true) && were_leaders.contains(&false));
}

/// Each node has another state. None of them is right.
#[test]
fn without_a_majority_nobody_halts() {
    let cluster = Setup::new().start();
    cluster.each(|node| start(node, node.number as u64, None));
    let leader = cluster.leader();
    commit(&cluster, 250);
    let others = set(&cluster).without(leader.id).iter().map(|node| (node, set(&[leader])));
    assert_eq!(differences(&cluster), others.collect::<Vec<_>>());
    assert_eq!(cluster.each(Slot::runs), [true; 3]);
}

/// The leader is the odd node. If it must halt, it hands over first.
#[test]
fn a_node_with_another_state_halts_only_if_it_is_set_to_and_not_as_the_leader() {
    for action in [OnDifference::Report, OnDifference::Halt] {
        let cluster = Setup::new().start();
        cluster.each(|node| start_with(action, node, u64::from(node.number == 0), None));
        let [odd, ..] = cluster.led_by_first();
        let handovers = cluster.links.count(|message| matches!(message, Message::TimeoutNow(_)));
        commit(&cluster, 250);
        let halts = action == OnDifference::Halt;
        assert_eq!((odd.halted().is_some(), handovers.get() > 0), (halts, halts));
    }
}
