//! Transports without nodes and without a bus: a test writes the messages, and carries each frame.

use std::cell::RefMut;

use embassy_futures::poll_once;
use quoring::store::DEFAULT_CRC32C;
use quoring_ring::Kind;

use crate::*;

/// A leader and one follower.
pub const PAIR: Setup = Setup { nodes: 2, ..CLASSIC.without_pauses() };

/// A controller that a test operates.
#[derive(Default)]
pub struct Controls {
    pub sent: Vec<CanFrame>,
    pub received: VecDeque<CanFrame>,
    pub state: BusState,
    /// How many more frames it takes, if not all.
    pub space: Option<usize>,
}

/// Its port.
#[derive(Clone, Default)]
pub struct Queues(Rc<RefCell<Controls>>);

impl Queues {
    pub fn controls(&self) -> RefMut<'_, Controls> {
        self.0.borrow_mut()
    }
}

impl CanPort for Queues {
    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        let mut controls = self.0.borrow_mut();
        if controls.space == Some(0) {
            return Poll::Pending;
        }
        controls.space = controls.space.map(|space| space - 1);
        controls.sent.push(*frame);
        Poll::Ready(())
    }

    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        self.0.borrow_mut().received.pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    fn state(&mut self) -> BusState {
        self.0.borrow().state
    }
}

/// The transport of one node.
pub struct End {
    link: Link,
    queues: Queues,
}

impl End {
    /// Creates a transport that has begun to listen. It sends while the time stands.
    pub fn listening(setup: Setup, node: usize, incarnation: u32) -> Self {
        let queues = Queues::default();
        let end = Self { link: setup.without_pauses().link(node, queues.clone()), queues };
        end.link.transport.set_incarnation(incarnation);
        end.receive(&[]);
        end
    }

    /// Creates a transport that has listened for long enough.
    pub fn new(setup: Setup, node: usize, incarnation: u32) -> Self {
        let end = Self::listening(setup, node, incarnation);
        sleep(setup.config(node).election_timeout);
        end
    }

    /// Sends messages, and returns their frames and those that were sent before.
    pub fn send(&self, messages: &[Vec<u8>]) -> Vec<CanFrame> {
        for message in messages {
            let (mut buffer, to) = ([message, &[0; 32][..]].concat(), node_id(message[7].into()));
            if let Some(len) = self.link.transport.seal(to, &mut buffer, message.len()) {
                assert_eq!(poll_once(self.link.transport.send(to, &buffer[..len])), Poll::Ready(Ok(())));
            }
        }
        assert_eq!(self.receive(&[]), Vec::<Vec<u8>>::new());
        std::mem::take(&mut self.controls().sent)
    }

    /// Returns the messages that these frames give.
    pub fn receive(&self, frames: &[CanFrame]) -> Vec<Vec<u8>> {
        self.controls().received.extend(frames);
        let receive = |_| {
            let mut buffer = [0; 272];
            let Poll::Ready(len) = poll_once(self.link.transport.receive(&mut buffer)) else { return None };
            Some(buffer[..len.unwrap()].to_vec())
        };
        (0..16 + frames.len()).filter_map(receive).collect()
    }

    pub fn controls(&self) -> RefMut<'_, Controls> {
        self.queues.controls()
    }

    pub fn status(&self) -> CanStatus {
        (self.link.status)()
    }
}

/// The transports of a leader, node 0, and its followers.
pub struct Ends {
    pub ends: Vec<End>,
    /// All frames that were carried, each with its sender.
    pub carried: RefCell<Vec<(usize, CanFrame)>>,
}

impl Ends {
    /// Creates them, and carries the messages of a first heartbeat. The next ones can be short.
    pub fn running(setup @ Setup { nodes, is_sealed, .. }: Setup) -> Self {
        reset_time();
        let ends = (0..nodes).map(|node| End::new(setup, node, 2)).collect();
        let ends = Self { ends, carried: RefCell::default() };
        ends.settle();
        // A hello of the seal takes the place of this message, and the other handshakes follow.
        assert!(!is_sealed || ends.carry(0, &[confirm(1, 0)]).concat().is_empty());
        ends.settle();
        for to in 1..nodes as u8 {
            ends.check(0, &[confirm(to, 4), append(to, 1, 9, 9, &[])]);
            ends.check(to.into(), &[confirm_response(to, 4), response(to, 1, 9, 4096)]);
        }
        ends
    }

    /// Sends messages, carries all frames, and returns what each node has received.
    pub fn carry(&self, from: usize, messages: &[Vec<u8>]) -> Vec<Vec<Vec<u8>>> {
        let received = self.broadcast(from, &self.ends[from].send(messages));
        self.settle();
        received
    }

    /// Sends messages, and checks that each node receives its own. Returns their frames.
    pub fn check(&self, from: usize, messages: &[Vec<u8>]) -> Vec<CanFrame> {
        let frames = self.ends[from].send(messages);
        for (node, received) in self.broadcast(from, &frames).into_iter().enumerate() {
            let own: Vec<_> = messages.iter().filter(|message| usize::from(message[7]) == node).cloned().collect();
            assert_eq!(received, own, "node {node}");
        }
        self.settle();
        frames
    }

    /// Carries the hellos.
    pub fn settle(&self) {
        for from in (0..4).flat_map(|_| 0..self.ends.len()) {
            self.broadcast(from, &self.ends[from].send(&[]));
        }
    }

    fn broadcast(&self, from: usize, frames: &[CanFrame]) -> Vec<Vec<Vec<u8>>> {
        self.carried.borrow_mut().extend(frames.iter().map(|frame| (from, *frame)));
        let receive = |(node, end): (usize, &End)| if node == from { Vec::new() } else { end.receive(frames) };
        self.ends.iter().enumerate().map(receive).collect()
    }
}

/// Returns a message of term 7 that consists of these words.
pub fn message(kind: u8, [from, to]: [u8; 2], words: &[u32]) -> Vec<u8> {
    let words = [CLUSTER.0, 7].iter().chain(words).flat_map(|word| word.to_le_bytes()).collect::<Vec<_>>();
    let counted = [&[0x40 | kind, 0, from, to][..], &words].concat();
    [&DEFAULT_CRC32C(0, &counted).to_le_bytes(), &counted[..]].concat()
}

/// Returns an append of node 0 after the acknowledged entry `prev`. Without commands it is a
/// heartbeat.
pub fn append(to: u8, pipeline: u32, prev: u32, commit: u32, commands: &[&[u8]]) -> Vec<u8> {
    let records = (prev + 1..).zip(commands).flat_map(|(index, command)| record(Kind::Command, 7, index, 0, command));
    let records: Vec<_> = records.collect();
    let flags = if commands.is_empty() { 3 } else { 2 };
    [message(5, [0, to], &[prev, 0, commit, 0, 7, pipeline, records.len() as u32 | flags << 16, 0]), records].concat()
}

/// Returns an append that only tells a new commit index, and needs no response.
pub fn commit_index(to: u8, prev: u32, commit: u32) -> Vec<u8> {
    message(5, [0, to], &[prev, 0, commit, 0, 7, 1, 2 << 16, 0])
}

pub fn response(from: u8, pipeline: u32, matched: u32, credit: u32) -> Vec<u8> {
    message(6, [from, 0], &[matched, 0, matched, 0, pipeline, credit])
}

pub fn confirm(to: u8, round: u32) -> Vec<u8> {
    message(10, [0, to], &[round, 1, 0])
}

pub fn confirm_response(from: u8, round: u32) -> Vec<u8> {
    message(11, [from, 0], &[round, 1, 1_000_000])
}

/// Returns a frame with some bits of one byte flipped.
pub fn flipped(frame: &CanFrame, at: usize, bits: u8) -> CanFrame {
    let mut data = frame.data().to_vec();
    data[at] ^= bits;
    CanFrame::new(frame.id(), &data)
}
