//! Applications as their users write them, and their tests with `quoring::testing`.

use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

use quoring::testing::Cluster;

use crate::*;

/// Returns sixteen valves. A command is the number of a valve and its new position.
fn valves() -> ByteState<16> {
    ByteState::new([0; 16], |valves, command| {
        let &[valve @ 0..16, position] = command else { return b"no such valve".into() };
        valves[usize::from(valve)] = position;
        b"done".into()
    })
}

#[test]
fn a_valve_stays_open_when_the_leader_dies() {
    let cluster = Cluster::<5>::new(valves());
    let first = cluster.leader();
    let mut session = cluster.run(cluster.node((first + 1) % 5).session()).unwrap();
    assert_eq!(cluster.run(session.propose(&[3, 1])), Ok(b"done".into()));
    cluster.kill(first);
    assert_eq!([&[99, 1], &[4, 1]].map(|command| cluster.propose(command)), [b"no such valve".into(), b"done".into()]);
    assert_eq!(cluster.state().bytes[3..5], [1, 1]);
    let second = cluster.leader();
    cluster.isolate(second);
    cluster.sleep(ms(10_000));
    assert_ne!(cluster.leader(), second);
}

#[test]
fn a_restarted_node_restores_a_snapshot_and_catches_up() {
    let cluster = Cluster::<3>::new(valves());
    (1..=40).for_each(|position| _ = cluster.propose(&[position % 16, position]));
    cluster.restart(2);
    cluster.isolate(1);
    assert_eq!(*cluster.propose(&[0, 77]), *b"done");
    cluster.reconnect();
    assert_eq!(cluster.state().bytes, [77, 33, 34, 35, 36, 37, 38, 39, 40, 25, 26, 27, 28, 29, 30, 31]);
    (0..3).for_each(|node| cluster.restart(node));
    assert_eq!(cluster.state().bytes[..2], [77, 33], "after all nodes lost power");
    assert!((0..3).all(|node| cluster.node(node).status().snapshot.0 > 8), "each node has saved a snapshot");
}

#[test]
#[should_panic(expected = "node 0 has the state")]
fn nodes_with_different_states_are_found() {
    static DRAWS: AtomicU8 = AtomicU8::new(0);
    let cluster = Cluster::<3>::new(ByteState::new([0; 16], |state, _| {
        state[0] = DRAWS.fetch_add(1, Relaxed);
        Response::EMPTY
    }));
    cluster.propose(b"draw");
    cluster.state();
}

struct Host;

impl Platform for Host {
    type Mutex = mutex::CriticalSectionRawMutex;
    type Store = store::file::FileLog<1472>;
    type Transport = transport::udp::UdpTransport;
    type Clock = quoring::clock::system::SystemClock;
}

/// Executors with several threads, such as that of tokio, need a future that is `Send`. This
/// function proves it when it is compiled.
#[allow(dead_code, clippy::manual_async_fn)]
fn run_on_threads(mut committed: Committed<'static, Host>) -> impl Future<Output = ()> + Send {
    async move { while committed.update(&mut valves()).await.is_ok() {} }
}

/// A page survives 20 erases. Each board tells of its wear before it stops.
#[test]
fn boards_with_worn_flash_are_replaced_in_time() {
    let cluster = Cluster::<3>::new(ByteState::new([0; 16], |total, _| {
        *total = (u128::from_le_bytes(*total) + 1).to_le_bytes();
        (*total).into()
    }));
    (0..3).for_each(|node| cluster.wear_out(node, 20));
    let (mut replaced, mut commands) = ([0; 3], 0_u128);
    while replaced.iter().any(|times| *times < 2) {
        commands += 1;
        assert!(commands < 10_000, "{replaced:?}");
        assert_eq!(*cluster.propose(b"count"), commands.to_le_bytes(), "no command is lost");
        if let Some(node) = (0..3).find(|node| cluster.node(*node).worn_pages() > 0) {
            cluster.replace(node);
            cluster.wear_out(node, 20);
            replaced[node] += 1;
            while cluster.node(node).status().is_recovering {
                cluster.sleep(ms(100));
            }
        }
    }
    assert_eq!(cluster.state().bytes, commands.to_le_bytes());
}

#[test]
fn entries_that_were_committed_together_fit_one_transaction() {
    let (_, [leader, follower, _]) = elect();
    let transactions = shared::<RefCell<Vec<usize>>>();
    follower.reboot_with(async move |_, mut committed| {
        let mut open = 0;
        loop {
            if let Step::Apply(entry) = committed.next().await.expect("the node runs") {
                // Some transactions end with a response, and some without.
                if entry.index().0.is_multiple_of(2) {
                    entry.respond(b"");
                }
                open += 1;
            }
            if !committed.has_next() && open > 0 {
                transactions.borrow_mut().push(std::mem::take(&mut open));
            }
        }
    });
    sleep(ms(2000));
    for _ in 0..5 {
        leader.try_propose_all(&[&b"row"[..]; 9]).unwrap().wait().unwrap();
        idle();
    }
    let transactions = transactions.take();
    assert!(transactions.iter().sum::<usize>() == 45 && (5..=10).contains(&transactions.len()), "{transactions:?}");
}
