//! Replication loops of a user's own, such as that of the example `multicast`.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;

use embassy_futures::select::{Either, select, select_array};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::transport::memory::{Error, MemoryNetwork};
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{Config, Halt, Node, NodeId, NodeSet, Replicator, Transport};
use quoring_kit::{CLUSTER, Cluster, Executor, Mailboxes, Random, TestPlatform, VirtualClock, node_id};

#[path = "../../examples/multicast/replicate.rs"]
mod replicate;

use replicate::{Multicast, replicate};

const COMMANDS: usize = 300;

/// What a node has sent.
#[derive(Clone, Copy, Default, Debug)]
struct Traffic {
    datagrams: usize,
    bytes: usize,
}

/// A link that carries each datagram to all three nodes. All clones are one link.
#[derive(Clone)]
struct Bus {
    network: &'static MemoryNetwork<NoopRawMutex, 3, 512, 64>,
    sent: Rc<[Cell<Traffic>; 3]>,
    /// Decides which receiver misses a datagram.
    losses: Rc<RefCell<Option<Random>>>,
}

/// The end of the link at one node.
struct Port {
    node: NodeId,
    mailboxes: Mailboxes<512, 64>,
    bus: Bus,
}

impl Bus {
    fn new() -> Self {
        Self { network: Box::leak(Box::default()), sent: Rc::default(), losses: Rc::default() }
    }

    fn port(&self, node: usize) -> Port {
        let node = node_id(node);
        Port { node, mailboxes: self.network.endpoint(node).unwrap(), bus: self.clone() }
    }

    /// Replicates commands of 100 bytes, one after the other, and returns what the leader has sent.
    fn measure<T: Transport>(&self, cluster: &Cluster<T>) -> Traffic {
        cluster.run(async {
            let leader = cluster.leader().await;
            let before = self.sent[leader].get();
            for number in 0..COMMANDS {
                cluster.node(leader).propose(&[number as u8; 100]).await.expect("it leads on");
            }
            cluster.agree_with(leader).await;
            assert_eq!(cluster.application(leader).applied().len(), COMMANDS);
            let after = self.sent[leader].get();
            Traffic { datagrams: after.datagrams - before.datagrams, bytes: after.bytes - before.bytes }
        })
    }
}

impl Transport for Port {
    type Error = Error;

    async fn send(&self, _: NodeId, datagram: &[u8]) -> Result<(), Error> {
        let sent = &self.bus.sent[usize::from(self.node.get())];
        let Traffic { datagrams, bytes } = sent.get();
        sent.set(Traffic { datagrams: datagrams + 1, bytes: bytes + datagram.len() });
        for receiver in NodeSet::first(3).without(self.node).iter() {
            let is_lost = self.bus.losses.borrow_mut().as_mut().is_some_and(|random| random.below(10) == 0);
            if !is_lost {
                self.mailboxes.send(receiver, datagram).await?;
            }
        }
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Error> {
        self.mailboxes.receive(buffer).await
    }
}

fn plain(bus: &Bus, node: usize, _: VirtualClock) -> Multicast<Port> {
    Multicast { node: node_id(node), link: bus.port(node) }
}

/// Each frame has a tag of its own after the entries.
fn sealed(bus: &Bus, node: usize, clock: VirtualClock) -> Sealed<NoopRawMutex, Multicast<Port>, VirtualClock, 2> {
    let config = Config::new(node_id(node), CLUSTER, NodeSet::first(3));
    Sealed::new(plain(bus, node, clock.clone()), clock, &config, SipMac, *b"sixteen bytes...").unwrap()
}

fn start<T: Transport>(bus: &Bus, connect: fn(&Bus, usize, VirtualClock) -> T) -> Cluster<T> {
    let (executor, bus) = (Executor::default(), bus.clone());
    let clock = executor.clock();
    Cluster::over(executor, 3, move |node| connect(&bus, node, clock.clone()), |_| {})
}

/// Returns what the leader sends with the loop of the nodes, and with that of the example, which
/// `replace` starts.
fn compare<T: Transport>(
    connect: fn(&Bus, usize, VirtualClock) -> T,
    replace: fn(&Cluster<T>),
    losses: Option<Random>,
) -> [Traffic; 2] {
    [false, true].map(|is_replaced| {
        let bus = Bus::new();
        let cluster = start(&bus, connect);
        if is_replaced {
            replace(&cluster);
        }
        cluster.run(cluster.leader());
        bus.losses.replace(losses.clone());
        bus.measure(&cluster)
    })
}

fn use_example(cluster: &Cluster<Multicast<Port>>) {
    cluster.reboot_with_loop(|node, replicators| {
        Box::pin(async move { _ = replicate(replicators, node.transport().link()).await })
    });
}

/// covers: X3
#[test]
fn entries_for_two_followers_are_sent_once() {
    let with_seals = compare(
        sealed,
        |cluster| {
            cluster.reboot_with_loop(|node, replicators| {
                Box::pin(async move { _ = replicate(replicators, node.transport().link().link()).await })
            });
        },
        None,
    );
    for [usual, shared] in [compare(plain, use_example, None), with_seals] {
        println!("the leader sends {shared:?} instead of {usual:?}");
        assert!(shared.datagrams * 100 <= usual.datagrams * 55, "{shared:?}, {usual:?}");
        assert!(shared.bytes * 100 <= usual.bytes * 70, "{shared:?}, {usual:?}");
    }
}

/// Followers that miss different datagrams need different entries.
///
/// covers: X3
#[test]
fn nodes_agree_although_followers_miss_different_datagrams() {
    let [usual, shared] = compare(plain, use_example, Some(Random::new(7)));
    println!("with losses, the leader sends {shared:?} instead of {usual:?}");
    assert!(shared.bytes < usual.bytes, "{shared:?}, {usual:?}");
}

/// Runs a replicator, but drops calls of `next` after different numbers of polls.
async fn hesitate(mut replicator: Replicator<'static, TestPlatform>, node: Node<'static, TestPlatform>) -> Halt {
    for limit in (1..10).cycle() {
        let mut polls = 0;
        let give_up = poll_fn(|_| {
            polls += 1;
            if polls > limit { Poll::Ready(()) } else { Poll::Pending }
        });
        match select(replicator.next(), give_up).await {
            Either::First(Ok((peer, frame))) => node.transport().send(peer, frame).await.expect("there is such a peer"),
            Either::First(Err(halt)) => return halt,
            Either::Second(()) => {}
        }
    }
    unreachable!("it is a cycle")
}

/// The node would repeat a lost message after a while. So no time may pass.
///
/// covers: X3
#[test]
fn dropping_a_call_loses_no_message() {
    let cluster = Cluster::new();
    cluster.reboot_with_loop(|node, replicators| {
        Box::pin(async move { _ = select_array(replicators.map(|replicator| hesitate(replicator, node))).await })
    });
    cluster.run(async {
        let (leader, [away, _]) = cluster.roles().await;
        let before = cluster.now();
        for count in 0..100 {
            cluster.propose(leader, count..count + 1).await;
            cluster.idle().await;
            (0..3).for_each(|node| assert_eq!(cluster.applied(node).len() as u64, count + 1));
        }
        assert_eq!(cluster.now(), before);

        // Its entries come from the store.
        cluster.links().isolate(away);
        cluster.propose(leader, 100..300).await;
        cluster.links().heal();
        cluster.agree(300).await;
    });
}
