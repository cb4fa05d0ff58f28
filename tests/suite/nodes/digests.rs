//! Nodes compare the state of their applications, here mostly after each 100 entries.

use crate::*;

/// Starts a node that adds up its commands, and flips a bit after command `damaged_after`.
fn start(node: Member, initial: u64, damaged_after: Option<u64>) -> &'static Cell<[u8; 8]> {
    start_with(OnDifference::Halt, node, initial, damaged_after)
}

fn start_with(action: OnDifference, node: Member, initial: u64, damaged_after: Option<u64>) -> &'static Cell<[u8; 8]> {
    let shown = shared::<Cell<[u8; 8]>>();
    let after_update = move |sum: &mut ByteState<8>| {
        shown.set(sum.bytes);
        if damaged_after.is_some_and(|count| u64::from_le_bytes(sum.bytes) >= count) {
            sum.bytes[4] = 1;
        }
    };
    node.set_plain_program(move |node| {
        let (main_loop, mut sum) = (node.main_loop(), ByteState::new(initial.to_le_bytes(), add));
        main_loop.look().compare_states(100, action);
        Box::new(move || main_loop.poll(&mut sum).inspect(|_| after_update(&mut sum)))
    });
    node.reboot_with(async move |_, mut committed| {
        let mut sum = ByteState::new(initial.to_le_bytes(), add);
        committed.compare_states(100, action);
        loop {
            match committed.update(&mut sum).await {
                Ok(()) => after_update(&mut sum),
                Err(error) => return assert!(matches!(error, UpdateError::Halted(_)), "{error}"),
            }
        }
    });
    shown
}

fn add(sum: &mut [u8; 8], command: &[u8]) -> Response {
    *sum = (u64::from_le_bytes(*sum) + u64::from(command[0])).to_le_bytes();
    Response::EMPTY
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
    (0..commands).for_each(|_| while cluster.leader().offer(&[1]).wait().is_err() {});
    sleep(ms(3000));
}

/// The odd node is a follower, or the leader itself. It heals by entries, or by a snapshot.
#[test]
fn a_node_with_another_state_is_named_and_gets_the_state_of_the_others() {
    on_both_front_ends(|| {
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
    });
}

/// Starts a node with default settings, whose state the test can reach.
fn start_by_default<const SIZE: usize>(node: Member) -> &'static Cell<bool> {
    let flips = shared::<Cell<bool>>();
    let initial = ByteState::new([1; SIZE], |_, _| Response::EMPTY);
    let flip = move |state: &mut ByteState<SIZE>| state.bytes[0] ^= u8::from(flips.take());
    node.set_plain_program(move |node| {
        let (main_loop, mut state) = (node.main_loop(), initial);
        Box::new(move || main_loop.poll(&mut state).inspect(|_| flip(&mut state)))
    });
    node.reboot_with(async move |_, mut committed| {
        let mut state = initial;
        while committed.update(&mut state).await.is_ok() {
            flip(&mut state);
        }
    });
    flips
}

#[test]
fn by_default_a_node_with_a_flipped_bit_halts_also_while_the_log_is_idle() {
    on_both_front_ends(|| {
        for odd in 0..3 {
            let cluster = Setup::new().start();
            let flips = cluster.each(start_by_default::<8>);
            commit(&cluster, 3);
            sleep(ms(60_000));
            assert_eq!(cluster.each(Slot::runs), [true; 3]);
            flips[odd].set(true);
            commit(&cluster, 1);
            sleep(ms(12_000));
            assert!(matches!(cluster[odd].halted(), Some(Halt::StateDiffers(_))), "node {odd}");
            assert_eq!(cluster.iter().filter(|node| node.runs()).count(), 2);
        }
    });
}

/// Each node has another state. None of them is right.
#[test]
fn without_a_majority_nobody_halts() {
    on_both_front_ends(|| {
        let cluster = Setup::new().start();
        cluster.each(|node| start(node, node.number as u64, None));
        let leader = cluster.leader();
        commit(&cluster, 250);
        let others = set(&cluster).without(leader.id).iter().map(|node| (node, set(&[leader])));
        assert_eq!(differences(&cluster), others.collect::<Vec<_>>());
        assert_eq!(cluster.each(Slot::runs), [true; 3]);
    });
}

/// The leader is the odd node. If it must halt, it hands over first.
#[test]
fn a_node_with_another_state_halts_only_if_it_is_set_to_and_not_as_the_leader() {
    on_both_front_ends(|| {
        for action in [OnDifference::Report, OnDifference::Halt] {
            let cluster = Setup::new().start();
            cluster.each(|node| start_with(action, node, u64::from(node.number == 0), None));
            let [odd, ..] = cluster.led_by_first();
            let handovers = cluster.links.count(|message| matches!(message, Message::TimeoutNow(_)));
            commit(&cluster, 250);
            let halts = action == OnDifference::Halt;
            assert_eq!((odd.halted().is_some(), handovers.get() > 0), (halts, halts));
        }
    });
}

#[test]
fn a_leader_with_another_state_halts_also_if_all_others_are_unfit() {
    on_both_front_ends(|| {
        let cluster = Setup::new().start();
        cluster.each(|node| start(node, u64::from(node.number == 0), None));
        let [odd, others @ ..] = cluster.led_by_first();
        others.iter().for_each(|node| node.set_fit_until(now()));
        commit(&cluster, 250);
        assert!(matches!(odd.halted(), Some(Halt::StateDiffers(_))));
    });
}

/// Starts an application that handles its steps itself, and reports a digest after each command,
/// whether or not one is due. Returns the entries after which the node has asked for one.
fn start_reporting(node: Member, digest: u32) -> &'static RefCell<Vec<u64>> {
    let asked = shared::<RefCell<Vec<u64>>>();
    node.reboot_with(async move |_, mut committed| {
        committed.compare_states(20, OnDifference::Report);
        loop {
            match committed.next().await.expect("the node runs") {
                Step::Apply(entry) => entry.respond(b""),
                Step::Save(save) => save.finish().await.expect("there is space"),
                Step::Restore(restore) => restore.finish().expect("there is nothing to read"),
                Step::Timer(_) => {}
            }
            if committed.needs_digest() {
                asked.borrow_mut().push(node.status().applied.0);
            }
            committed.report_digest(digest);
        }
    });
    asked
}

#[test]
fn a_digest_is_due_once_in_each_interval_also_after_a_snapshot() {
    let cluster = Setup::small().start();
    let asked = cluster.each(|node| start_reporting(node, 7));
    commit(&cluster, 70);
    assert_eq!(asked[0].take(), [20, 40, 60]);
    // Its snapshot ends with entry 50.
    let restarted = start_reporting(cluster.roles()[1], 7);
    sleep(ms(3000));
    assert_eq!(restarted.take(), [60]);
}

#[test]
fn digests_that_the_application_reports_itself_are_compared_when_they_are_due() {
    let cluster = Setup::new().start();
    cluster.each(|node| start_reporting(node, u32::from(node.number == 2)));
    commit(&cluster, 10);
    assert_eq!(differences(&cluster), []);
    commit(&cluster, 40);
    assert_eq!(differences(&cluster), [(cluster[2].id, set(&cluster[..2]))]);
}

/// It would be the digest of a later state than that on the other nodes.
#[test]
fn a_digest_is_no_longer_due_after_the_next_step_has_begun() {
    let due = shared::<Cell<u32>>();
    let setup = Setup::new().nodes(1).program(async move |_, mut committed| {
        committed.compare_states(1, OnDifference::Report);
        loop {
            if let Step::Apply(entry) = committed.next().await.expect("the node runs") {
                entry.respond(b"");
            }
            due.update(|count| count + u32::from(committed.needs_digest()));
            assert!(poll_once(committed.next()).is_pending());
            assert!(!committed.needs_digest());
        }
    });
    setup.start().leader().commit(b"one");
    assert_eq!(due.get(), 1);
}

#[test]
fn a_shorter_state_refuses_a_snapshot_unless_it_would_lose_only_zeros() {
    use quoring::plain::StateMachine;

    let mut state = ByteState::new([0; 2], |_, _| Response::EMPTY);
    assert!(StateMachine::restore(&mut state, 0, &[1, 2, 0, 0]).is_ok());
    assert!(StateMachine::restore(&mut state, 0, &[1, 2, 0, 3]).is_err());
    for (last, halt) in [(0, None), (1, Some(Halt::StateRefused))] {
        let node = Setup::small().nodes(1).start()[0];
        node.erase();
        node.reboot_with(async move |_, mut committed| {
            let mut longer = ByteState::new([7, 7, last], |_, _| Response::EMPTY);
            while committed.update(&mut longer).await.is_ok() {}
        });
        until(|| node.leads());
        (0..60).for_each(|_| _ = node.offer(&[1]).wait());
        node.reboot_with(async move |_, mut committed| while committed.update(&mut { state }).await.is_ok() {});
        sleep(ms(5000));
        assert_eq!(node.halted(), halt);
    }
}
