//! Tests of an application with `quoring::testing`, as its users write them.

use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use quoring::clock::system::SystemClock;
use quoring::store::file::FileLog;
use quoring::testing::Cluster;
use quoring::transport::udp::UdpTransport;
use quoring::{
    Application, Committed, Duration, Platform, Response, RestoreError, SaveError, StateReader, StateWriter,
};

/// Sixteen valves. A command is the number of a valve and its new position.
#[derive(Clone, Default, Debug)]
struct Valves([u8; 16]);

impl Application for Valves {
    fn apply(&mut self, command: &[u8]) -> Response {
        match command {
            &[valve @ 0..16, position] => {
                self.0[usize::from(valve)] = position;
                b"done".into()
            }
            _ => b"no such valve".into(),
        }
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&self.0).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        snapshot.fill(&mut self.0).await
    }
}

/// covers: X1
#[test]
fn a_valve_stays_open_when_the_leader_dies() {
    let cluster = Cluster::<3>::new(Valves::default());
    assert_eq!(*cluster.propose(&[3, 1]), *b"done");
    cluster.kill(cluster.leader());
    assert_eq!(*cluster.propose(&[99, 1]), *b"no such valve");
    assert_eq!(*cluster.propose(&[4, 1]), *b"done");
    assert_eq!(cluster.state().0[3..5], [1, 1]);
}

#[test]
fn a_restarted_node_restores_a_snapshot_and_catches_up() {
    let cluster = Cluster::<3>::new(Valves::default());
    for position in 1..=40 {
        cluster.propose(&[position % 16, position]);
    }
    cluster.restart(2);
    cluster.isolate(1);
    assert_eq!(*cluster.propose(&[0, 77]), *b"done");
    cluster.reconnect();
    assert_eq!(cluster.state().0, [77, 33, 34, 35, 36, 37, 38, 39, 40, 25, 26, 27, 28, 29, 30, 31]);
    (0..3).for_each(|node| cluster.restart(node));
    assert_eq!(cluster.state().0[..2], [77, 33], "after all nodes lost power");
    let snapshots = (0..3).map(|node| cluster.node(node).status().snapshot.0);
    assert!(snapshots.into_iter().all(|index| index > 8), "each node has saved a snapshot");
}

#[test]
fn a_client_uses_the_handle_of_a_node() {
    let cluster = Cluster::<5>::new(Valves::default());
    let before = cluster.leader();
    cluster.run(async {
        let mut session = cluster.node((before + 1) % 5).session().await.unwrap();
        assert_eq!(*session.propose(&[1, 1]).await.unwrap(), *b"done");
        cluster.node((before + 2) % 5).read().await.unwrap();
    });
    cluster.isolate(before);
    cluster.sleep(Duration::from_millis(10_000));
    assert_ne!(cluster.leader(), before);
}

struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex;
    type Store = FileLog<1472>;
    type Transport = UdpTransport;
    type Clock = SystemClock;
}

/// Executors with several threads, such as that of tokio, need a future that is `Send`. This
/// function proves it when it is compiled.
#[allow(dead_code, clippy::manual_async_fn)]
fn run_on_threads(mut committed: Committed<'static, Host>) -> impl Future<Output = ()> + Send {
    async move {
        let mut valves = Valves::default();
        while committed.update(&mut valves).await.is_ok() {}
    }
}

/// An application whose state depends on the node.
#[derive(Clone, Default)]
struct Lottery(u8);

impl Application for Lottery {
    fn apply(&mut self, _: &[u8]) -> Response {
        static DRAWS: AtomicU8 = AtomicU8::new(0);
        self.0 = DRAWS.fetch_add(1, Relaxed);
        [self.0].into()
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&[self.0]).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let mut bytes = [0];
        snapshot.fill(&mut bytes).await?;
        self.0 = bytes[0];
        Ok(())
    }
}

#[test]
#[should_panic(expected = "node 0 has the state")]
fn nodes_with_different_states_are_found() {
    let cluster = Cluster::<3>::new(Lottery::default());
    cluster.propose(b"draw");
    cluster.state();
}
