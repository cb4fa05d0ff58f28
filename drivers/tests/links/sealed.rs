//! Clusters on sealed links, with an attacker who can record and send everything.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::transport::sealed::{Ascon, Cipher, Sealed, SipMac};
use quoring::{Clock, Config, Duration, Instant, NodeId, NodeSet, Role, Term, Transport};
use quoring_kit::{CLUSTER, Cluster, Executor, VirtualClock, node_id, numbers};

const OLD: [u8; 16] = *b"an old key: a...";
const NEW: [u8; 16] = *b"a new key: b....";

type Mailboxes = MemoryTransport<'static, NoopRawMutex, 256, 64>;

/// Everything that was sent, with sender and receiver.
type Tape = Rc<RefCell<Vec<(usize, usize, Vec<u8>)>>>;

/// A link that an attacker listens to.
#[derive(Clone)]
struct Tapped {
    own: usize,
    link: Mailboxes,
    tape: Tape,
}

impl Transport for Tapped {
    type Error = <Mailboxes as Transport>::Error;

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), Self::Error> {
        self.tape.borrow_mut().push((self.own, peer.get().into(), frame.to_vec()));
        self.link.send(peer, frame).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Self::Error> {
        self.link.receive(buffer).await
    }
}

/// The clock of a node with a source of random numbers.
#[derive(Clone)]
struct SeededClock(VirtualClock, u64);

impl Clock for SeededClock {
    fn now(&self) -> Instant {
        self.0.now()
    }

    fn seed(&self) -> u64 {
        self.1
    }

    async fn sleep_until(&self, deadline: Instant) {
        self.0.sleep_until(deadline).await;
    }
}

/// A network that an attacker has access to.
struct Network {
    executor: Executor,
    mailboxes: &'static MemoryNetwork<NoopRawMutex, 3, 256, 64>,
    tape: Tape,
}

impl Network {
    fn new() -> Self {
        Self { executor: Executor::default(), mailboxes: Box::leak(Box::default()), tape: Rc::default() }
    }

    fn link(&self, own: usize) -> Tapped {
        Tapped { own, link: self.mailboxes.endpoint(node_id(own)).unwrap(), tape: Rc::clone(&self.tape) }
    }

    /// Creates three nodes without authentication.
    fn open(&self) -> Cluster<Tapped> {
        let links = [0, 1, 2].map(|id| self.link(id));
        Cluster::over(self.executor.clone(), 3, move |id| links[id].clone(), |_| {})
    }

    /// Creates three nodes with this cipher.
    fn sealed<K: Cipher + Copy + 'static>(&self, cipher: K) -> Cluster<Node<K>> {
        let (links, clock, starts) = ([0, 1, 2].map(|id| self.link(id)), self.executor.clock(), Cell::new(0));
        let connect = move |id: usize| -> Node<K> {
            starts.set(starts.get() + 1);
            let config = Config::new(node_id(id), CLUSTER, NodeSet::first(3));
            let clock = SeededClock(clock.clone(), starts.get() << 40 | 1);
            let sealed = Sealed::new(links[id].clone(), clock, &config, cipher, OLD).unwrap();
            Box::leak(Box::new(sealed))
        };
        Cluster::over(self.executor.clone(), 3, connect, |_| {})
    }

    /// Sends bytes to a node.
    async fn inject(&self, to: usize, frame: &[u8]) {
        self.mailboxes.endpoint(node_id(0)).unwrap().send(node_id(to), frame).await.unwrap();
    }

    /// Kills the leader, replays what it has sent, and returns how long the others take to elect
    /// another one; `None` after ten seconds.
    async fn replay_dead_leader<T: Transport>(&self, cluster: &Cluster<T>) -> Option<Duration> {
        let leader = cluster.leader().await;
        cluster.sleep(Duration::from_millis(2_000)).await;
        cluster.kill(leader);
        let frames: Vec<_> = self.tape.borrow().iter().filter(|(from, ..)| *from == leader).cloned().collect();
        let (since, others) = (cluster.now(), [(leader + 1) % 3, (leader + 2) % 3]);
        // The newest ones: heartbeats.
        for (_, to, frame) in frames[frames.len() - 20..].iter().cycle().take(20_000) {
            self.inject(*to, frame).await;
            cluster.sleep(Duration::from_millis(1)).await;
            if others.iter().any(|node| cluster.status(*node).role == Role::Leader) {
                return Some(cluster.now() - since);
            }
        }
        None
    }
}

type Node<K> = &'static Sealed<NoopRawMutex, Tapped, SeededClock, 2, K>;

async fn work<T: Transport>(cluster: &Cluster<T>) {
    let leader = cluster.leader().await;
    cluster.propose(leader, 0..50).await;
    cluster.agree(50).await;
    let restarted = (leader + 1) % 3;
    cluster.reboot(restarted);
    cluster.propose(leader, 50..60).await;
    cluster.agree_with(leader).await;
    assert_eq!(cluster.leader().await, leader, "the restart ended its leadership");
    // Frames as long as possible: of one entry, of many, and from the store.
    cluster.kill(restarted);
    let limit = cluster.node(leader).command_limit();
    for len in (0..limit).step_by(7).chain([limit - 1, limit]) {
        cluster.node(leader).propose(&vec![7; len]).await.expect("it leads on");
    }
    cluster.reboot(restarted);
    cluster.agree_with(leader).await;
}

/// covers: T4
#[test]
fn three_nodes_agree_with_each_cipher() {
    let network = Network::new();
    let cluster = network.sealed(SipMac);
    cluster.run(work(&cluster));
    let network = Network::new();
    let cluster = network.sealed(Ascon);
    cluster.run(work(&cluster));
}

/// covers: T4, E7
#[test]
fn a_forged_vote_response_changes_no_sealed_node() {
    let network = Network::new();
    let cluster = network.sealed(SipMac);
    cluster.run(async {
        let leader = cluster.leader().await;
        let term = cluster.status(leader).term;
        for id in 0..3 {
            // A frame of this cluster with the last term that one step can reach.
            let envelope = quoring_core::wire::Envelope {
                cluster: CLUSTER,
                bootstrap_id: 0,
                node: node_id((id + 1) % 3),
                instance: 1,
                crc: quoring_ring::DEFAULT_CRC32C,
            };
            let response = quoring_core::wire::VoteResponse { term: Term(u32::MAX), granted: false };
            let mut frame = [0; 64];
            let message = quoring_core::wire::Message::VoteResponse(response);
            let len = envelope.encode(node_id(id), Term(1 << 24), &message, &mut frame).unwrap();
            network.inject(id, &frame[..len]).await;
            network.inject(id, &frame[..len + 12]).await;
        }
        cluster.sleep(Duration::from_millis(3_000)).await;
        assert!((0..3).all(|node| cluster.status(node).term == term));
        cluster.propose(leader, 0..10).await;
    });
}

/// covers: T4
#[test]
fn recorded_heartbeats_do_not_replace_a_dead_leader() {
    let network = Network::new();
    let cluster = network.open();
    let time = cluster.run(network.replay_dead_leader(&cluster));
    assert_eq!(time, None, "nodes without authentication follow the recording");

    let network = Network::new();
    let cluster = network.sealed(SipMac);
    let time = cluster.run(network.replay_dead_leader(&cluster)).expect("another leader");
    assert!(time < Duration::from_millis(2_500), "{time:?}");
}

/// covers: T4
#[test]
fn keys_are_replaced_under_load() {
    let network = Network::new();
    let cluster = network.sealed(SipMac);
    cluster.run(async {
        let leader = cluster.leader().await;
        let term = cluster.status(leader).term;
        let (mut number, mut longest) = (0, Duration::ZERO);
        for (key, other) in [(OLD, Some(NEW)), (NEW, Some(OLD)), (NEW, None)] {
            for node in 0..3 {
                cluster.node(node).transport().link().set_keys(key, other).unwrap();
                for value in numbers(number..number + 100) {
                    let since = cluster.now();
                    cluster.node(leader).propose(&value).await.expect("it leads on");
                    longest = longest.max(cluster.now() - since);
                    cluster.sleep(Duration::from_millis(5)).await;
                }
                number += 100;
            }
        }
        assert_eq!(cluster.status(leader).term, term);
        assert!(longest <= Duration::from_millis(100), "{longest:?}");
        cluster.agree(900).await;
        let sessions = [0, 1, 2].map(|node| cluster.node(node).transport().link().counts().sessions);
        println!("sessions: {sessions:?}, the longest response took {longest:?}");
    });
}

/// covers: T4, T5, P13
#[test]
fn frames_are_sealed_and_opened_without_a_heap() {
    let network = MemoryNetwork::<NoopRawMutex, 3, 256, 64>::new();
    let clock = SeededClock(VirtualClock::default(), 7);
    let voters = NodeSet::first(2);
    let nodes = [0, 1].map(|id| {
        let config = Config::new(node_id(id), CLUSTER, voters);
        let link = network.endpoint(node_id(id)).unwrap();
        let sealed = Sealed::<NoopRawMutex, _, _, 1>::new(link, clock.clone(), &config, SipMac, OLD).unwrap();
        sealed.set_incarnation(1);
        sealed
    });
    let mut received = 0;
    let info = allocation_counter::measure(|| {
        for round in 0..50_u8 {
            for (from, to) in [(0, 1), (1, 0)] {
                let mut buffer = [round; 256];
                buffer[6..8].copy_from_slice(&[from as u8, to as u8]);
                if let Some(len) = nodes[from].seal(node_id(to), &mut buffer, 100) {
                    embassy_futures::block_on(network.endpoint(node_id(to)).unwrap().send(node_id(to), &buffer[..len]))
                        .unwrap();
                }
                // Noise, and a hello that is none.
                for noise in [&buffer[..90], &buffer[..32]] {
                    embassy_futures::block_on(network.endpoint(node_id(to)).unwrap().send(node_id(to), noise)).unwrap();
                }
                let mut receiving = std::pin::pin!(nodes[to].receive(&mut buffer));
                let is_received = (0..9).any(|_| embassy_futures::poll_once(receiving.as_mut()).is_ready());
                received += usize::from(is_received);
            }
        }
    });
    assert!(received > 90, "{received}");
    assert_eq!(info.count_total, 0);
}

/// The leader still has a session with the node, and sends frames of it instead of hellos.
#[test]
fn a_node_that_restarts_with_the_old_key_counts_unknown_keys() {
    let network = Network::new();
    let cluster = network.sealed(SipMac);
    cluster.run(async {
        let (_, [follower, _]) = cluster.roles().await;
        for (key, other) in [(OLD, Some(NEW)), (NEW, Some(OLD)), (NEW, None)] {
            (0..3).for_each(|node| cluster.node(node).transport().link().set_keys(key, other).unwrap());
            cluster.sleep(Duration::from_millis(1_000)).await;
        }
        cluster.reboot(follower);
        cluster.sleep(Duration::from_millis(3_000)).await;
        let counts = cluster.node(follower).transport().link().counts();
        assert!(counts.unknown_key > 10, "{counts:?}");
    });
}
