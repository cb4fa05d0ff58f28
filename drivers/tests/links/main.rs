//! Transports over small datagrams, serial lines, Ethernet and a network stack: the bytes of
//! `LINKS.md`, faults of the link, and clusters on top.

mod chip;
mod embassy_udp;
mod ethernet;
mod half_duplex;
mod lines;
mod radio;
mod sealed;
mod sealing;
mod serial;

use std::cell::{Cell, RefCell};
use std::collections::{HashSet, VecDeque};
use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use embassy_futures::poll_once;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use futures_lite::future::block_on;
use quoring::transport::fragment::{Assemblies, DropCounts, Error, Fragments};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::transport::sealed::{Ascon, Cipher, Sealed, SipMac};
use quoring::{Clock, ClusterId, Config, Instant, NodeId, NodeSet, Transport};
use quoring_kit::{CLUSTER, Cluster, Executor, Random, VirtualClock, node_id};

const PAGE: &str = include_str!("../../LINKS.md");

/// Returns the lines of a test vector in `LINKS.md`.
fn vector(title: &str) -> Vec<Vec<u8>> {
    let (_, block) = PAGE.split_once(&format!("```vector {title}\n")).expect("`LINKS.md` has this vector");
    let (lines, _) = block.split_once("```").expect("the vector ends");
    let byte = |digits| u8::from_str_radix(digits, 16).expect("hex digits");
    lines.lines().map(|line| line.split_whitespace().map(byte).collect()).collect()
}

/// Polls a future many times, and returns its result if it is ready by then.
fn ready<T>(future: impl Future<Output = T>) -> Option<T> {
    let mut future = pin!(future);
    (0..2000).find_map(|_| match poll_once(future.as_mut()) {
        Poll::Ready(value) => Some(value),
        Poll::Pending => None,
    })
}

/// A link whose datagrams the test can read and change.
#[derive(Default)]
struct OpenLink<const BROADCASTS: bool = false> {
    datagrams: RefCell<VecDeque<Vec<u8>>>,
}

impl<const BROADCASTS: bool> Transport for OpenLink<BROADCASTS> {
    type Error = Infallible;

    const BROADCASTS: bool = BROADCASTS;

    async fn send(&self, _: NodeId, datagram: &[u8]) -> Result<(), Infallible> {
        self.datagrams.borrow_mut().push_back(datagram.to_vec());
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Infallible> {
        let datagram = poll_fn(|_| match self.datagrams.borrow_mut().pop_front() {
            Some(datagram) => Poll::Ready(datagram),
            None => Poll::Pending,
        });
        let datagram = datagram.await;
        let len = datagram.len().min(buffer.len());
        buffer[..len].copy_from_slice(&datagram[..len]);
        Ok(len)
    }
}

/// The largest frame for fragments of 8 bytes: it takes 256 of them.
const FRAME: usize = 1530;

type Side<'l, const FRAGMENT: usize> = Fragments<'static, NoopRawMutex, &'l OpenLink, FRAGMENT, FRAME, 32>;

fn side<const FRAGMENT: usize>(own: usize, link: &OpenLink) -> Side<'_, FRAGMENT> {
    Fragments::new(node_id(own), link, Box::leak(Box::new(Assemblies::new())))
}

fn split<const FRAGMENT: usize>(link: &OpenLink, sender: &Side<'_, FRAGMENT>, frame: &[u8]) -> Vec<Vec<u8>> {
    assert!(link.datagrams.borrow().is_empty());
    block_on(sender.send(node_id(1), frame)).unwrap();
    link.datagrams.take().into()
}

/// Returns the frame that is assembled from these datagrams.
fn join<const FRAGMENT: usize>(
    link: &OpenLink,
    receiver: &Side<'_, FRAGMENT>,
    datagrams: &[Vec<u8>],
) -> Option<Vec<u8>> {
    link.datagrams.borrow_mut().extend(datagrams.iter().cloned());
    let mut buffer = vec![0; FRAME];
    let len = ready(receiver.receive(&mut buffer))?.unwrap();
    Some(buffer[..len].to_vec())
}

/// covers: T1
#[test]
fn fragments_have_the_documented_bytes() {
    let link = OpenLink::default();
    let sender = side::<8>(3, &link);
    let frame = [0x11, 0x22, 0, 0x33, 0x44, 0x55, 0x66];
    split(&link, &sender, &[]);
    assert_eq!(
        split(&link, &sender, &frame),
        vector("fragments of 8 bytes: message 1 of node 3, 11 22 00 33 44 55 66")
    );
    let sender = side::<64>(31, &link);
    assert_eq!(
        split(&link, &sender, &frame),
        vector("a fragment of 64 bytes: message 0 of node 31, 11 22 00 33 44 55 66")
    );
}

fn every_size<const FRAGMENT: usize>() {
    let link = OpenLink::default();
    let (sender, receiver) = (side::<FRAGMENT>(0, &link), side::<FRAGMENT>(1, &link));
    let mut random = Random::new(FRAGMENT as u64);
    for len in (0..300).chain([767, 768, 1471, 1472, FRAME]) {
        let frame = random.frame(len);
        let fragments = split(&link, &sender, &frame);
        assert!(fragments.iter().all(|fragment| (3..=FRAGMENT).contains(&fragment.len())));
        assert_eq!(fragments.len(), (len + 6).div_ceil(FRAGMENT - 2));
        assert_eq!(join(&link, &receiver, &fragments), Some(frame));
    }
    assert_eq!(receiver.dropped(), DropCounts::default());
    assert_eq!(block_on(sender.send(node_id(1), &[0; FRAME + 1])), Err(Error::TooLarge(FRAME + 1)));
}

/// covers: T1
#[test]
fn frames_of_every_size_arrive_in_small_and_large_fragments() {
    macro_rules! every {
        ($($size:literal)*) => { $(every_size::<$size>();)* };
    }
    // Each size is compiled again.
    every!(8 9 10 11 12 20 33 64 70);
}

/// covers: T1
#[test]
fn fragments_arrive_in_any_order_and_more_than_once() {
    let link = OpenLink::default();
    let (sender, receiver) = (side::<8>(0, &link), side::<8>(1, &link));
    let mut random = Random::new(5);
    for _ in 0..500 {
        let len = random.below(60);
        let frame = random.frame(len);
        let mut fragments = split(&link, &sender, &frame);
        fragments.extend_from_within(..);
        for at in (1..fragments.len()).rev() {
            fragments.swap(at, random.below(at + 1));
        }
        assert_eq!(join(&link, &receiver, &fragments), Some(frame));
        // The duplicates that are left give nothing, or the same frame again.
        while join(&link, &receiver, &[]).is_some() {}
    }
}

/// covers: T1
#[test]
fn fragments_of_different_senders_are_not_mixed() {
    let link = OpenLink::default();
    let receiver = side::<8>(1, &link);
    let mut random = Random::new(9);
    let frames: Vec<_> = (0..32).map(|_| random.frame(100)).collect();
    let split = |(from, frame): (usize, &Vec<u8>)| split(&link, &side::<8>(from, &link), frame);
    let fragments: Vec<_> = frames.iter().enumerate().map(split).collect();
    let mixed: Vec<_> =
        (0..fragments[0].len()).flat_map(|number| fragments.iter().map(move |of| of[number].clone())).collect();
    assert_eq!(join(&link, &receiver, &mixed).as_ref(), Some(&frames[0]));
    for frame in &frames[1..] {
        assert_eq!(join(&link, &receiver, &[]).as_ref(), Some(frame));
    }
}

/// covers: T1, T2
#[test]
fn a_lost_or_late_fragment_costs_only_its_own_frame() {
    let link = OpenLink::default();
    let (sender, receiver) = (side::<8>(0, &link), side::<8>(1, &link));
    for lost in 0..5 {
        let [old, new] = [[7; 20], [8; 20]].map(|frame| split(&link, &sender, &frame));
        let mut fragments = old.clone();
        let late = fragments.remove(lost);
        fragments.push(new[0].clone());
        fragments.push(late);
        fragments.extend_from_slice(&new[1..]);
        assert_eq!(join(&link, &receiver, &fragments), Some(vec![8; 20]));
        let round = lost as u32 + 1;
        assert_eq!(receiver.dropped(), DropCounts { frames: round, fragments: round });
    }
}

/// Message numbers repeat after eight messages. The checksum over the frame finds such a mix.
///
/// covers: T1, T2
#[test]
fn fragments_of_two_messages_with_the_same_number_give_no_frame() {
    let link = OpenLink::default();
    let (sender, receiver) = (side::<8>(0, &link), side::<8>(1, &link));
    let first = split(&link, &sender, &[1; 20]);
    (1..8).for_each(|_| drop(split(&link, &sender, &[])));
    let second = split(&link, &sender, &[2; 20]);
    assert_eq!(first[1][..2], second[1][..2]);
    for cut in 1..first.len() {
        assert_eq!(join(&link, &receiver, &[&first[..cut], &second[cut..]].concat()), None);
    }
    assert_eq!(receiver.dropped(), DropCounts { frames: first.len() as u32 - 1, fragments: 0 });
}

/// covers: T2
#[test]
fn every_flipped_bit_is_detected() {
    let link = OpenLink::default();
    let sender = side::<8>(0, &link);
    let frame = Random::new(3).frame(30);
    for fragment in 0..6 {
        for bit in 0..64 {
            let mut fragments = split(&link, &sender, &frame);
            fragments[fragment][bit / 8] ^= 1 << (bit % 8);
            assert_eq!(join(&link, &side::<8>(1, &link), &fragments), None, "{fragment} {bit}");
        }
    }
}

/// covers: T1
#[test]
fn a_link_may_pad_its_datagrams() {
    let link = OpenLink::default();
    let (sender, receiver) = (side::<64>(0, &link), side::<64>(1, &link));
    for len in 0..200 {
        let frame = vec![0xA5; len];
        let mut fragments = split(&link, &sender, &frame);
        fragments.iter_mut().for_each(|fragment| fragment.resize(70, 0xCC));
        fragments.reverse();
        assert_eq!(join(&link, &receiver, &fragments), Some(frame));
    }
}

/// covers: T1
#[test]
fn a_dropped_receive_keeps_the_fragments() {
    let link = OpenLink::default();
    let (sender, receiver) = (side::<8>(0, &link), side::<8>(1, &link));
    let fragments = split(&link, &sender, &[9; 50]);
    let (last, others) = fragments.split_last().unwrap();
    for fragment in others {
        assert_eq!(join(&link, &receiver, std::slice::from_ref(fragment)), None);
    }
    assert_eq!(join(&link, &receiver, std::slice::from_ref(last)), Some(vec![9; 50]));
}

/// covers: T1
#[test]
fn a_restarted_sender_loses_three_frames_at_most() {
    let link = OpenLink::default();
    for sent in 0..8 {
        for unfinished in [false, true] {
            let (sender, receiver) = (side::<8>(0, &link), side::<8>(1, &link));
            (0..sent).for_each(|_| assert!(join(&link, &receiver, &split(&link, &sender, &[1; 9])).is_some()));
            if unfinished {
                join(&link, &receiver, &split(&link, &sender, &[1; 9])[..2]);
            }
            let sender = side::<8>(0, &link);
            let lost = (0..4).position(|_| join(&link, &receiver, &split(&link, &sender, &[2; 9])).is_some());
            assert!(lost.is_some_and(|lost| lost <= if unfinished { 3 } else { 0 }), "{sent} {lost:?}");
        }
    }
}

/// covers: T5
#[test]
fn random_datagrams_do_no_harm() {
    let link: OpenLink = OpenLink::default();
    let receiver = Fragments::<NoopRawMutex, _, 8, 100, 3>::new(node_id(1), &link, Box::leak(Box::default()));
    assert_eq!(block_on(receiver.send(node_id(3), &[])), Err(Error::UnknownPeer(node_id(3))));
    let mut random = Random::new(77);
    for _ in 0..2000 {
        let mut garbage = VecDeque::new();
        for _ in 0..100 {
            let len = random.below(12);
            garbage.push_back(random.bytes(len));
        }
        link.datagrams.replace(garbage);
        assert_eq!(ready(receiver.receive(&mut [0; 100])), None);
    }
    assert!(receiver.dropped().fragments > 100_000);
}

/// covers: T1, T5
#[test]
fn duplicate_fragments_and_frames_that_are_too_large_are_counted() {
    let link = OpenLink::default();
    let (sender, receiver) = (side::<8>(0, &link), side::<8>(1, &link));
    let fragments = split(&link, &sender, &[1; 9]);
    assert_eq!(join(&link, &receiver, &[&fragments[..2], &fragments[..]].concat()), Some(vec![1; 9]));
    assert_eq!(receiver.dropped(), DropCounts { frames: 0, fragments: 2 });

    let receiver = Fragments::<NoopRawMutex, _, 8, 100, 3>::new(node_id(1), &link, Box::leak(Box::default()));
    block_on(sender.send(node_id(1), &[2; 101])).unwrap();
    assert_eq!(ready(receiver.receive(&mut [0; 200])), None);
    assert_eq!(receiver.dropped(), DropCounts { frames: 0, fragments: 1 });
    block_on(sender.send(node_id(1), &[3; 100])).unwrap();
    assert_eq!(ready(receiver.receive(&mut [0; 99])), None);
    assert_eq!(receiver.dropped(), DropCounts { frames: 2, fragments: 1 });
    block_on(sender.send(node_id(1), &[4; 100])).unwrap();
    assert_eq!(ready(receiver.receive(&mut [0; 100])), Some(Ok(100)));
}

/// A link that loses, duplicates and delays datagrams.
struct LossyLink<T> {
    link: T,
    random: RefCell<Random>,
    /// Each fault hits one datagram out of this many.
    one_of: usize,
    held: RefCell<VecDeque<(NodeId, Vec<u8>)>>,
    lost: Rc<Cell<usize>>,
}

impl<T> LossyLink<T> {
    fn new(link: T, seed: u64, one_of: usize, lost: Rc<Cell<usize>>) -> Self {
        Self { link, random: RefCell::new(Random::new(seed)), one_of, held: RefCell::default(), lost }
    }
}

impl<T: Transport> Transport for LossyLink<T> {
    type Error = T::Error;

    async fn send(&self, peer: NodeId, datagram: &[u8]) -> Result<(), T::Error> {
        let event = self.random.borrow_mut().below(3 * self.one_of);
        match event {
            0 => self.lost.set(self.lost.get() + 1),
            1 => self.held.borrow_mut().push_back((peer, datagram.to_vec())),
            _ => self.link.send(peer, datagram).await?,
        }
        if event == 2 {
            self.link.send(peer, datagram).await?;
        }
        if self.random.borrow_mut().below(5) == 0 {
            let held = self.held.borrow_mut().pop_front();
            if let Some((peer, datagram)) = held {
                self.link.send(peer, &datagram).await?;
            }
        }
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, T::Error> {
        self.link.receive(buffer).await
    }
}

/// covers: T1, T2
#[test]
fn a_lossy_link_loses_frames_but_never_invents_one() {
    for (seed, one_of) in [(1, 2), (2, 4), (3, 16), (4, 100), (5, 1000)] {
        let link = OpenLink::default();
        let lossy = LossyLink::new(&link, seed, one_of, Rc::default());
        let mut random = Random::new(seed + 100);
        let assemblies = Box::leak(Box::new(Assemblies::new()));
        let sender = Fragments::<NoopRawMutex, _, 8, FRAME, 32>::new(node_id(0), &lossy, assemblies);
        let receiver = side::<8>(1, &link);
        let (mut sent, mut received) = (HashSet::new(), HashSet::new());
        for number in 0..5000_u32 {
            let len = random.below(40);
            let frame = [&number.to_le_bytes(), &random.frame(len)[..]].concat();
            block_on(sender.send(node_id(1), &frame)).unwrap();
            sent.insert(frame);
            let mut buffer = vec![0; FRAME];
            while let Some(len) = ready(receiver.receive(&mut buffer)) {
                let frame = buffer[..len.unwrap()].to_vec();
                assert!(sent.contains(&frame), "{frame:?}");
                received.insert(frame);
            }
        }
        println!("one fault in {one_of}: {} of {} frames, {:?}", received.len(), sent.len(), receiver.dropped());
        assert!(received.len() * 10 > sent.len() && received.len() < sent.len());
    }
}

/// Lets three nodes elect a leader over these transports, and commit and apply `count` commands.
fn elect_and_commit<T: Transport + 'static>(executor: &Executor, transports: [T; 3], count: usize) {
    let transports = transports.map(|transport| Cell::new(Some(transport)));
    let connect = move |id: usize| transports[id].take().expect("each node starts once");
    let cluster: Cluster<T> = Cluster::over(executor.clone(), 3, connect, |_| {});
    cluster.run(async {
        let (mut proposed, mut number) = (0, 0_u32);
        while proposed < count {
            let leader = cluster.leader().await;
            number += 1;
            let command = [&number.to_le_bytes()[..], &[0; 60]].concat();
            proposed += usize::from(cluster.node(leader).propose(&command).await.is_ok());
        }
        cluster.until(|| cluster.applied(0).len() >= count).await;
        cluster.agree_with(0).await;
    });
    println!("{count} commands in {:?}", cluster.now());
}

type Can = Fragments<'static, NoopRawMutex, LossyLink<MemoryTransport<'static, NoopRawMutex, 8, 256>>, 8, 256, 3>;

/// A stopped clock with a seed.
struct SeededClock;

impl Clock for SeededClock {
    fn now(&self) -> Instant {
        Instant(0)
    }

    fn seed(&self) -> u64 {
        3 << 33
    }

    async fn sleep_until(&self, _: Instant) {
        std::future::pending().await
    }
}

/// Returns the transport of one of three nodes with authentication on this link. `tune` changes the
/// configuration in the same way as that of the node.
fn sealed<T: Transport>(
    id: usize,
    clock: &VirtualClock,
    link: T,
    tune: impl Fn(&mut Config),
) -> Sealed<NoopRawMutex, T, VirtualClock, 2> {
    let mut config = Config::new(node_id(id), CLUSTER, NodeSet::first(3));
    tune(&mut config);
    Sealed::new(link, clock.clone(), &config, SipMac, *b"a key for tests!").expect("a random key")
}

/// covers: T4
#[test]
fn sealed_frames_have_the_documented_bytes() {
    fn check(cipher: impl Cipher + Copy, name: &str) {
        let network = MemoryNetwork::<NoopRawMutex, 3, 64, 2>::new();
        let links = [1, 2].map(|id| network.endpoint(node_id(id)).unwrap());
        let voters = NodeSet::EMPTY.with(node_id(1)).with(node_id(2));
        let ends = [1, 2].map(|id| {
            let config = Config::new(node_id(id), ClusterId(0xC0_FFEE), voters);
            let key = std::array::from_fn(|at| at as u8);
            let end = Sealed::<NoopRawMutex, _, _, 1, _>::new(links[id - 1], SeededClock, &config, cipher, key);
            let end = end.expect("a key that is not blank");
            end.set_incarnation(id as u32 + 4);
            end
        });
        let response = [0xfc, 0x02, 0x3e, 0xac, 0x44, 0, 2, 1, 0xee, 0xff, 0xc0, 0, 8, 0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0];
        let mut frame = [0; 64];
        // Node 2 sends a hello, and each hello is read before the receiver gets it.
        let len = ends[1].seal(node_id(1), &mut frame, response.len()).unwrap();
        block_on(links[1].send(node_id(1), &frame[..len])).unwrap();
        let hellos = [0, 1, 0].map(|receiver| {
            let len = block_on(links[receiver].receive(&mut frame)).unwrap();
            block_on(links[receiver].send(node_id(receiver + 1), &frame[..len])).unwrap();
            assert_eq!(ready(ends[receiver].receive(&mut [0; 64])), None);
            frame[..len].to_vec()
        });
        assert_eq!(vector(&format!("{name}: three hellos between nodes 2 and 1")), hellos);
        frame[..24].copy_from_slice(&response);
        let len = ends[1].seal(node_id(1), &mut frame, 24).unwrap();
        let sealed = frame[..len].to_vec();
        assert_eq!(vector(&format!("{name}: the first frame, a vote response of WIRE.md")), [sealed]);
    }
    check(SipMac, "SipMac");
    check(Ascon, "Ascon");
}

/// covers: T1, T4
#[test]
fn three_sealed_nodes_agree_over_datagrams_of_8_bytes() {
    let (network, executor): (&'static MemoryNetwork<NoopRawMutex, 3, 8, 256>, _) =
        (Box::leak(Box::default()), Executor::default());
    let transports = [0, 1, 2].map(|id| {
        let link = LossyLink::new(network.endpoint(node_id(id)).unwrap(), id as u64 + 1, 40, Rc::default());
        let link: Can = Fragments::new(node_id(id), link, Box::leak(Box::default()));
        sealed(id, &executor.clock(), link, |_| {})
    });
    elect_and_commit(&executor, transports, 100);
}

/// covers: T1, T2, P1
#[test]
fn three_nodes_agree_over_datagrams_of_8_bytes() {
    for one_of in [40, 1_000_000] {
        let network: &'static MemoryNetwork<NoopRawMutex, 3, 8, 256> = Box::leak(Box::default());
        let lost = Rc::<Cell<usize>>::default();
        let transports: [Can; 3] = [0, 1, 2].map(|id| {
            let link = LossyLink::new(network.endpoint(node_id(id)).unwrap(), id as u64 + 1, one_of, Rc::clone(&lost));
            Fragments::new(node_id(id), link, Box::leak(Box::default()))
        });
        elect_and_commit(&Executor::default(), transports, 100);
        println!("{} fragments were lost", lost.get());
        assert!(one_of > 40 || lost.get() > 10);
    }
}
