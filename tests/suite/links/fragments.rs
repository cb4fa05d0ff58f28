//! The transport that splits messages into small datagrams.

use std::collections::HashSet;
use std::future::poll_fn;

use quoring::transport::fragment::{DropCounts, Error, Fragments};

use crate::*;

/// The largest message for fragments of 8 bytes: it takes 256 of them.
const FRAME: usize = 1530;

type Datagrams = Vec<Vec<u8>>;

/// A link that receives what it has sent. The test can read and change the datagrams.
#[derive(Default)]
struct Loop<const BROADCASTS: bool = false>(RefCell<VecDeque<Vec<u8>>>);

impl<const BROADCASTS: bool> Transport for Loop<BROADCASTS> {
    type Error = Infallible;

    const BROADCASTS: bool = BROADCASTS;

    async fn send(&self, _: NodeId, datagram: &[u8]) -> Result<(), Infallible> {
        self.0.borrow_mut().push_back(datagram.to_vec());
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Infallible> {
        let datagram = poll_fn(|_| self.0.borrow_mut().pop_front().map_or(Poll::Pending, Poll::Ready)).await;
        let len = datagram.len().min(buffer.len());
        buffer[..len].copy_from_slice(&datagram[..len]);
        Ok(len)
    }
}

/// The transport of one node, on a link of its own.
struct End<const SIZE: usize = 8, const LARGEST: usize = FRAME, const NODES: usize = 32, const ALL: bool = false> {
    link: &'static Loop<ALL>,
    transport: Fragments<'static, NoopRawMutex, &'static Loop<ALL>, SIZE, LARGEST, NODES>,
}

impl<const SIZE: usize, const LARGEST: usize, const NODES: usize, const ALL: bool> End<SIZE, LARGEST, NODES, ALL> {
    fn new(own: usize) -> Self {
        let link = shared();
        Self { link, transport: Fragments::new(node_id(own), link, Box::leak(Box::default())) }
    }

    /// Returns the datagrams of a message for node 1.
    fn split(&self, message: &[u8]) -> Datagrams {
        send(&self.transport, 1, message);
        self.link.0.take().into()
    }

    /// Returns the next message that is assembled after these datagrams have arrived.
    fn join(&self, datagrams: &[Vec<u8>]) -> Option<Vec<u8>> {
        self.link.0.borrow_mut().extend(datagrams.iter().cloned());
        receive(&self.transport, FRAME)
    }

    /// Returns the numbers of messages and of fragments that were dropped.
    fn dropped(&self) -> [u32; 2] {
        let DropCounts { frames: messages, fragments } = self.transport.dropped();
        [messages, fragments]
    }
}

/// Returns a sender and its receiver.
fn pair<const SIZE: usize>() -> [End<SIZE>; 2] {
    [0, 1].map(End::new)
}

#[test]
fn fragments_have_the_documented_bytes() {
    let (small, message) = (End::<8>::new(3), [0x11, 0x22, 0, 0x33, 0x44, 0x55, 0x66]);
    small.split(&[]);
    assert_eq!(small.split(&message), vector("fragments of 8 bytes: message 1 of node 3, 11 22 00 33 44 55 66"));
    let large = End::<64>::new(31).split(&message);
    assert_eq!(large, vector("a fragment of 64 bytes: message 0 of node 31, 11 22 00 33 44 55 66"));
}

#[test]
fn messages_of_every_size_arrive_in_small_and_large_fragments() {
    fn check<const SIZE: usize>() {
        let ([sender, receiver], mut random) = (pair::<SIZE>(), Random::new(SIZE as u64));
        for len in (0..300).chain([767, 768, 1471, 1472, FRAME]) {
            let message = random.message(len);
            let fragments = sender.split(&message);
            assert!(fragments.iter().all(|fragment| (3..=SIZE).contains(&fragment.len())));
            assert_eq!((fragments.len(), receiver.join(&fragments)), ((len + 6).div_ceil(SIZE - 2), Some(message)));
        }
        assert_eq!(receiver.dropped(), [0, 0]);
        assert_eq!(sender.transport.send(node_id(1), &[0; FRAME + 1]).wait(), Err(Error::TooLarge(FRAME + 1)));
    }
    [check::<8>, check::<9>, check::<10>, check::<11>, check::<12>].iter().for_each(|small| small());
    [check::<20>, check::<33>, check::<64>, check::<70>].iter().for_each(|large| large());
}

#[test]
fn fragments_arrive_in_any_order_and_more_than_once() {
    let ([sender, receiver], mut random) = (pair::<8>(), Random::new(5));
    for _ in 0..500 {
        let len = random.below(60);
        let message = random.message(len);
        let mut fragments = sender.split(&message);
        fragments.extend_from_within(..);
        (1..fragments.len()).rev().for_each(|at| fragments.swap(at, random.below(at + 1)));
        assert_eq!(receiver.join(&fragments), Some(message));
        // The duplicates that are left give nothing, or the same message again.
        receive_all(&receiver.transport, FRAME);
    }
}

#[test]
fn fragments_of_different_senders_are_not_mixed() {
    let (receiver, mut random) = (End::<8>::new(1), Random::new(9));
    let messages = [(); 32].map(|()| random.message(100));
    let split: Vec<_> = (0..32).map(|from| End::<8>::new(from).split(&messages[from])).collect();
    receiver.link.0.replace((0..split[0].len()).flat_map(|at| split.iter().map(move |of| of[at].clone())).collect());
    assert_eq!(receive_all(&receiver.transport, FRAME), messages);
}

#[test]
fn a_lost_or_late_fragment_costs_only_its_own_message() {
    let [sender, receiver] = pair::<8>();
    for lost in 0..5 {
        let [mut old, mut new] = [[7; 20], [8; 20]].map(|message| sender.split(&message));
        new.insert(1, old.remove(lost));
        assert_eq!(receiver.join(&[old, new].concat()), Some(vec![8; 20]));
        assert_eq!(receiver.dropped(), [lost as u32 + 1; 2]);
    }
}

/// Message numbers repeat after eight messages. The checksum over the message finds such a mix.
#[test]
fn fragments_of_two_messages_with_the_same_number_are_not_joined() {
    let [sender, receiver] = pair::<8>();
    let [first, .., second] = [1, 2, 3, 4, 5, 6, 7, 8, 9].map(|byte| sender.split(&[byte; 20]));
    assert_eq!(first[1][..2], second[1][..2]);
    (1..first.len()).for_each(|cut| assert_eq!(receiver.join(&[&first[..cut], &second[cut..]].concat()), None));
    assert_eq!(receiver.dropped(), [first.len() as u32 - 1, 0]);
}

#[test]
fn every_flipped_bit_is_detected() {
    let (sender, message) = (End::<8>::new(0), Random::new(3).message(30));
    for bit in 0..6 * 64 {
        let mut fragments = sender.split(&message);
        fragments[bit / 64][bit / 8 % 8] ^= 1 << (bit % 8);
        assert_eq!(End::<8>::new(1).join(&fragments), None, "bit {bit}");
    }
}

/// Each fragment is taken by a call of `receive` that is then dropped.
#[test]
fn a_link_may_pad_its_datagrams_and_a_dropped_receive_keeps_them() {
    let [sender, receiver] = pair::<64>();
    for message in (0..200).map(|len| vec![0xA5; len]) {
        let padded = sender.split(&message).into_iter().rev().map(|it| [it, vec![0xCC; 70]].concat()[..70].to_vec());
        assert_eq!(Vec::from_iter(padded.filter_map(|fragment| receiver.join(&[fragment]))), [message]);
    }
}

#[test]
fn a_restarted_sender_loses_three_messages_at_most() {
    for (sent, unfinished) in (0..8).flat_map(|sent| [(sent, 0), (sent, 2)]) {
        let ([sender, receiver], restarted) = (pair::<8>(), End::<8>::new(0));
        assert!((0..sent).all(|_| receiver.join(&sender.split(&[1; 9])).is_some()));
        receiver.join(&sender.split(&[1; 9])[..unfinished]);
        let tries = if unfinished > 0 { 4 } else { 1 };
        assert!((0..tries).any(|_| receiver.join(&restarted.split(&[2; 9])).is_some()), "after {sent}");
    }
}

#[test]
fn random_datagrams_do_no_harm() {
    let (receiver, mut random) = (End::<8, 100, 3>::new(1), Random::new(77));
    assert_eq!(receiver.transport.send(node_id(3), &[]).wait(), Err(Error::UnknownPeer(node_id(3))));
    for _ in 0..2000 {
        let lengths = [(); 100].map(|()| random.below(12));
        assert_eq!(receiver.join(&lengths.map(|len| random.bytes(len))), None);
    }
    assert!(receiver.dropped()[1] > 100_000);
}

#[test]
fn duplicate_fragments_and_messages_that_are_too_large_are_counted() {
    let [sender, receiver] = pair::<8>();
    let fragments = sender.split(&[1; 9]);
    assert_eq!(receiver.join(&[&fragments[..2], &fragments[..]].concat()), Some(vec![1; 9]));
    assert_eq!(receiver.dropped(), [0, 2]);

    let small = End::<8, 100, 3>::new(1);
    for (len, buffer, dropped) in [(101, 200, [0, 1]), (100, 99, [2, 1]), (100, 100, [2, 1])] {
        small.link.0.replace(sender.split(&vec![2; len]).into());
        assert_eq!((receive(&small.transport, buffer).is_some(), small.dropped()), (len == buffer, dropped));
    }
}

#[test]
fn on_a_radio_fragments_for_other_nodes_are_ignored() {
    let [sender, receivers @ ..] = [0, 1, 2].map(End::<16, 64, 3, true>::new);
    let first = sender.split(&[1; 40]);
    send(&sender.transport, 2, &[2; 40]);
    assert_eq!(first[0], vector("on a radio: the first fragment of 16 bytes, from node 0 to node 1, 40 times 01")[0]);
    let heard: Datagrams = first.into_iter().zip(sender.link.0.take()).flat_map(<[_; 2]>::from).collect();
    for (own, receiver) in (1..).zip(receivers) {
        assert_eq!((receiver.join(&heard), receiver.dropped()), (Some(vec![own; 40]), [0, 0]));
    }
}

/// Returns a link that loses, duplicates and delays one of `one_of` datagrams, and counts losses.
fn lossy(link: impl Transport + 'static, seed: u64, one_of: usize, lost: &'static Cell<usize>) -> Boxed {
    let (random, held) = (RefCell::new(Random::new(seed)), RefCell::new(VecDeque::new()));
    Boxed::new(link).sending(async move |link, peer, datagram| {
        let event = random.borrow_mut().below(3 * one_of);
        match event {
            0 => lost.update(|lost| lost + 1),
            1 => held.borrow_mut().push_back((peer, datagram.to_vec())),
            _ => link.send(peer, datagram).await?,
        }
        if event == 2 {
            link.send(peer, datagram).await?;
        }
        let late = random.borrow_mut().one_in(5).then(|| held.borrow_mut().pop_front());
        if let Some(Some((peer, datagram))) = late { link.send(peer, &datagram).await } else { Ok(()) }
    })
}

#[test]
fn a_lossy_link_loses_messages_but_never_invents_one() {
    for (seed, one_of) in [(1, 2), (2, 4), (3, 16), (4, 100), (5, 1000)] {
        let ([sender, receiver], mut random) = (pair::<8>(), Random::new(seed + 100));
        let link = lossy(receiver.link, seed, one_of, shared());
        let (mut sent, mut received) = (HashSet::new(), HashSet::new());
        for number in 0..5000_u32 {
            let len = random.below(40);
            let message = [&number.to_le_bytes(), &random.message(len)[..]].concat();
            sender.split(&message).iter().for_each(|datagram| send(&link, 1, datagram));
            sent.insert(message);
            received.extend(receive_all(&receiver.transport, FRAME));
        }
        assert!(received.is_subset(&sent) && (501..5000).contains(&received.len()), "one fault in {one_of}");
    }
}

/// Returns the transport of one of three nodes over a link for datagrams of `SIZE` bytes.
pub(crate) fn in_fragments<const SIZE: usize>(link: impl Transport + 'static, node: usize) -> Boxed {
    Boxed::new(Fragments::<NoopRawMutex, _, SIZE, 256, 3>::new(node_id(node), link, Box::leak(Box::default())))
}

/// Returns the transports of three nodes over a lossy network for datagrams of 8 bytes.
fn network(one_of: usize, lost: &'static Cell<usize>) -> [Boxed; 3] {
    reset_time();
    let connect = mailboxes::<8, 256>();
    [0, 1, 2].map(|id| in_fragments::<8>(lossy(connect(id), id as u64 + 1, one_of, lost), id))
}

#[test]
fn three_nodes_agree_over_datagrams_of_8_bytes() {
    let lost = shared();
    elect_and_commit::<0>(network(40, lost));
    assert!(lost.get() > 10);
    elect_and_commit::<0>(network(1_000_000, lost));
    let links = network(40, lost);
    elect_and_commit::<SEAL>([0, 1, 2].map(|id| Boxed::new(seal(links[id], id, SipMac, 0))));
}
