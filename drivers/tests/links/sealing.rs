//! A running cluster changes from plain to sealed links and back, node by node.

use std::cell::Cell;
use std::rc::Rc;

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::clock::OnBoard;
use quoring::transport::memory::MemoryNetwork;
use quoring::transport::sealed::{Ascon, Cipher, Mixed, Sealed, SipMac};
use quoring::{Config, Duration, NodeId, NodeSet, Transport};
use quoring_kit::{CLUSTER, Cluster, Executor, Mailboxes, VirtualClock, node_id};

type MixedLink<K> = Mixed<NoopRawMutex, Mailboxes, OnBoard<VirtualClock>, 2, K>;

/// The transport of a node after one of the steps.
enum Link<K> {
    Plain(Mailboxes),
    Mixed(MixedLink<K>),
    Sealed(Sealed<NoopRawMutex, Mailboxes, OnBoard<VirtualClock>, 2, K>),
}

/// Calls a method of the transport in a [`Link`].
macro_rules! call {
    ($link:ident $($call:tt)*) => {
        match $link {
            Link::Plain(link) => link $($call)*,
            Link::Mixed(link) => link $($call)*,
            Link::Sealed(link) => link $($call)*,
        }
    };
}

impl<K: Cipher> Transport for Link<K> {
    type Error = <Mailboxes as Transport>::Error;

    const TRAILER: usize = MixedLink::<K>::TRAILER;

    fn seal(&self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        call!(self.seal(peer, buffer, len))
    }

    fn needs_incarnation(&self) -> bool {
        call!(self.needs_incarnation())
    }

    fn set_incarnation(&self, incarnation: u32) {
        call!(self.set_incarnation(incarnation));
    }

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), Self::Error> {
        call!(self.send(peer, frame).await)
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Self::Error> {
        // Firmware with plain links has smaller buffers.
        let len = buffer.len() - if matches!(self, Self::Plain(_)) { 16 } else { 0 };
        call!(self.receive(&mut buffer[..len]).await)
    }
}

/// Creates a cluster with small logs. A node starts with the transport of the current `step`.
fn cluster<K: Cipher + Copy + 'static>(cipher: K, step: Rc<Cell<u8>>) -> Cluster<Link<K>, 8192, 131_072> {
    let network: &'static MemoryNetwork<NoopRawMutex, 3, 256, 16> = Box::leak(Box::default());
    let (executor, starts) = (Executor::default(), Cell::new(0));
    let clock = executor.clock();
    let connect = move |id| {
        starts.set(starts.get() + 1);
        let plain = || network.endpoint(node_id(id)).expect("one of three nodes");
        let config = Config::new(node_id(id), CLUSTER, NodeSet::first(3));
        let clock = OnBoard::new(clock.clone(), &[], starts.get());
        let sealed = Sealed::new(plain(), clock, &config, cipher, *b"a key for tests!").expect("a key");
        match step.get() {
            0 => Link::Plain(plain()),
            1 => Link::Mixed(Mixed::sending_plain(sealed)),
            2 => Link::Mixed(Mixed::sending_sealed(sealed)),
            _ => Link::Sealed(sealed),
        }
    };
    Cluster::over(executor, 3, connect, |_| {})
}

/// Takes all steps and takes them back. Each node misses so many entries that it needs a snapshot.
fn seal_and_unseal(cipher: impl Cipher + Copy + 'static) {
    let step = Rc::new(Cell::new(0));
    let cluster = cluster(cipher, Rc::clone(&step));
    cluster.run(async {
        cluster.propose(cluster.leader().await, 0..1).await;
        let mut count = 1;
        for next in [1, 2, 3, 2, 1, 0] {
            step.set(next);
            for node in 0..3 {
                cluster.kill(node);
                cluster.propose(cluster.leader().await, 0..300).await;
                cluster.reboot(node);
                count += 300;
                cluster.agree(count).await;
                for client in 0..3 {
                    let mut session = cluster.node(client).session().await.expect("a leader");
                    session.propose(&[7; 160]).await.expect("the largest command");
                    session.propose(&[]).await.expect("the smallest command");
                    count += 2;
                }
                cluster.sleep(Duration::from_millis(5_000)).await;
                cluster.agree(count).await;
                assert_eq!([0, 1, 2].map(|node| cluster.node(node).halted()), [None; 3], "step {next}");
            }
        }
    });
}

/// covers: T4, K6
#[test]
fn links_are_sealed_node_by_node_and_back() {
    seal_and_unseal(SipMac);
    seal_and_unseal(Ascon);
}

/// covers: T4
#[test]
fn a_node_that_skips_a_step_is_cut_off_until_it_is_taken_back() {
    let step = Rc::new(Cell::new(0));
    let cluster = cluster(SipMac, Rc::clone(&step));
    cluster.run(async {
        let (leader, [early, _]) = cluster.roles().await;
        cluster.propose(leader, 0..10).await;
        step.set(3);
        cluster.reboot(early);
        cluster.propose(leader, 10..20).await;
        cluster.sleep(Duration::from_millis(5_000)).await;
        assert_eq!(cluster.status(early).leader, None);
        step.set(1);
        cluster.reboot(early);
        cluster.agree(20).await;
    });
}
