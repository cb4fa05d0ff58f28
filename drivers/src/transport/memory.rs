//! A transport between nodes in one process or firmware.

use core::fmt;
use core::future::poll_fn;
use core::task::{Poll, Waker};

use embassy_sync::blocking_mutex::Mutex;
use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_core::NodeId;
use quoring_ports::{Link, Received, Sending};

use super::Transport;

/// A network of `NODES` nodes, each with a mailbox of `DEPTH` messages of at most `FRAME` bytes.
///
/// A message to a full mailbox is lost. The initial image is all zero. `M` guards the mailboxes.
/// Use `NoopRawMutex` on one executor, `CriticalSectionRawMutex` between threads or interrupts.
#[derive(Debug)]
pub struct MemoryNetwork<M: RawMutex, const NODES: usize, const FRAME: usize, const DEPTH: usize> {
    mailboxes: [Mailbox<M, FRAME, DEPTH>; NODES],
}

impl<M: RawMutex, const NODES: usize, const FRAME: usize, const DEPTH: usize> MemoryNetwork<M, NODES, FRAME, DEPTH> {
    /// Creates a network with empty mailboxes.
    #[must_use]
    pub const fn new() -> Self {
        const { assert!(DEPTH > 0, "DEPTH must be above 0") };
        Self { mailboxes: [const { Mailbox::new() }; NODES] }
    }

    /// Returns the transport of `node`; `None` if it is not one of the nodes 0 to `NODES - 1`.
    pub fn endpoint(&self, node: NodeId) -> Option<MemoryTransport<'_, M, FRAME, DEPTH>> {
        let own = self.mailboxes.get(usize::from(node.get()))?;
        Some(MemoryTransport { mailboxes: &self.mailboxes, own })
    }
}

impl<M: RawMutex, const NODES: usize, const FRAME: usize, const DEPTH: usize> Default
    for MemoryNetwork<M, NODES, FRAME, DEPTH>
{
    fn default() -> Self {
        Self::new()
    }
}

/// The transport of one node in a [`MemoryNetwork`].
#[derive(Debug)]
pub struct MemoryTransport<'n, M: RawMutex, const FRAME: usize, const DEPTH: usize> {
    mailboxes: &'n [Mailbox<M, FRAME, DEPTH>],
    own: &'n Mailbox<M, FRAME, DEPTH>,
}

impl<M: RawMutex, const FRAME: usize, const DEPTH: usize> Clone for MemoryTransport<'_, M, FRAME, DEPTH> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<M: RawMutex, const FRAME: usize, const DEPTH: usize> Copy for MemoryTransport<'_, M, FRAME, DEPTH> {}

/// The reason why a message was not sent. Receiving does not fail.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Error {
    /// The network has no such node. Increase `NODES`.
    UnknownPeer(NodeId),
    /// The message has this many bytes, more than `FRAME`. Use the same message size for the node.
    TooLarge(usize),
}

impl<M: RawMutex, const FRAME: usize, const DEPTH: usize> Transport for MemoryTransport<'_, M, FRAME, DEPTH> {
    type Error = Error;

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Error> {
        self.post(peer, message)
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Error> {
        poll_fn(|cx| {
            self.own.with(|queue| match queue.pop(buffer) {
                Some(size) => (Poll::Ready(Ok(size)), None),
                None => (Poll::Pending, queue.register(cx.waker())),
            })
        })
        .await
    }
}

impl<M: RawMutex, const FRAME: usize, const DEPTH: usize> Link for MemoryTransport<'_, M, FRAME, DEPTH> {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        self.post(peer, message).map_or(Sending::Failed, |()| Sending::Taken)
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        self.own.with(|queue| (queue.pop(buffer), None)).map_or(Received::Nothing, Received::Frame)
    }
}

impl<M: RawMutex, const FRAME: usize, const DEPTH: usize> MemoryTransport<'_, M, FRAME, DEPTH> {
    /// Puts a message into the mailbox of a peer, and wakes its receiver.
    fn post(&self, peer: NodeId, message: &[u8]) -> Result<(), Error> {
        if message.len() > FRAME {
            return Err(Error::TooLarge(message.len()));
        }
        let mailbox = self.mailboxes.get(usize::from(peer.get())).ok_or(Error::UnknownPeer(peer))?;
        mailbox.with(|queue| (queue.push(message), queue.receiver.take()));
        Ok(())
    }
}

/// The messages on their way to one node.
#[derive(Debug)]
struct Mailbox<M: RawMutex, const FRAME: usize, const DEPTH: usize> {
    queue: Mutex<M, Queue<FRAME, DEPTH>>,
}

impl<M: RawMutex, const FRAME: usize, const DEPTH: usize> Mailbox<M, FRAME, DEPTH> {
    const fn new() -> Self {
        let queue = Queue { messages: [[0; FRAME]; DEPTH], sizes: [0; DEPTH], first: 0, count: 0, receiver: None };
        Self { queue: Mutex::new(queue) }
    }

    /// Runs `access`, then wakes the task that it returns. That is after the lock is released,
    /// because `wake` runs code of the executor.
    fn with<R>(&self, access: impl FnOnce(&mut Queue<FRAME, DEPTH>) -> (R, Option<Waker>)) -> R {
        let (result, waker) = self.queue.lock(access);
        waker.into_iter().for_each(Waker::wake);
        result
    }
}

/// A queue of messages in a ring buffer.
#[derive(Debug)]
struct Queue<const FRAME: usize, const DEPTH: usize> {
    messages: [[u8; FRAME]; DEPTH],
    sizes: [usize; DEPTH],
    first: usize,
    count: usize,
    receiver: Option<Waker>,
}

impl<const FRAME: usize, const DEPTH: usize> Queue<FRAME, DEPTH> {
    /// Appends a message of at most `FRAME` bytes. Drops it and returns `None` if the queue is
    /// full.
    fn push(&mut self, message: &[u8]) -> Option<()> {
        let slot = (self.count < DEPTH).then_some((self.first + self.count) % DEPTH)?;
        self.messages.get_mut(slot)?.get_mut(..message.len())?.copy_from_slice(message);
        *self.sizes.get_mut(slot)? = message.len();
        self.count += 1;
        Some(())
    }

    /// Copies the oldest message that fits into `buffer`, and returns its length. Drops larger
    /// messages before it.
    fn pop(&mut self, buffer: &mut [u8]) -> Option<usize> {
        while self.count > 0 {
            let slot = self.first;
            self.first = (slot + 1) % DEPTH;
            self.count -= 1;
            let size = self.sizes.get(slot).copied()?;
            if let Some(place) = buffer.get_mut(..size) {
                place.copy_from_slice(self.messages.get(slot)?.get(..size)?);
                return Some(size);
            }
        }
        None
    }

    /// Stores the waker of the receiver. Returns the waker that was there, if it was another
    /// task's.
    fn register(&mut self, waker: &Waker) -> Option<Waker> {
        match &self.receiver {
            Some(receiver) if receiver.will_wake(waker) => None,
            _ => self.receiver.replace(waker.clone()),
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownPeer(peer) => write!(f, "the network has no node {peer}"),
            Self::TooLarge(size) => write!(f, "a frame of {size} bytes is too large for the network"),
        }
    }
}

impl core::error::Error for Error {}

#[cfg(test)]
mod tests {
    use embassy_futures::poll_once;
    use futures_lite::future::block_on;

    use super::*;
    use crate::mutex::CriticalSectionRawMutex;

    type Network = MemoryNetwork<CriticalSectionRawMutex, 3, 8, 2>;

    fn id(id: u8) -> NodeId {
        NodeId::new(id).unwrap()
    }

    #[test]
    fn messages_arrive_in_order_at_their_receiver_if_they_fit() {
        let (network, mut buffer) = (Network::new(), [0; 4]);
        let [a, b, c] = [0, 1, 2].map(|node| network.endpoint(id(node)).unwrap());
        assert!(network.endpoint(id(3)).is_none());
        assert_eq!(block_on(a.send(id(3), b"?")), Err(Error::UnknownPeer(id(3))));
        assert_eq!(block_on(a.send(id(1), &[0; 9])), Err(Error::TooLarge(9)));
        // The mailbox has room for two messages, and the buffer for four bytes.
        let cases: [(&[&str], &[&str]); 4] = [
            (&["one", ""], &["one", ""]),
            (&["x"], &["x"]),
            (&["a", "b", "c"], &["a", "b"]),
            (&["too long", "fits"], &["fits"]),
        ];
        for (sent, received) in cases.repeat(3) {
            for (message, sender) in sent.iter().zip([a, c, a]) {
                assert_eq!(block_on(sender.send(id(1), message.as_bytes())), Ok(()));
            }
            assert!(poll_once(a.receive(&mut buffer)).is_pending());
            for message in received {
                assert_eq!(block_on(b.receive(&mut buffer)).map(|len| &buffer[..len]), Ok(message.as_bytes()));
            }
            assert!(poll_once(b.receive(&mut buffer)).is_pending());
        }
    }

    #[test]
    fn a_receiver_on_another_thread_is_woken_for_every_message() {
        static NETWORK: Network = Network::new();
        let exchange = |own, peer| {
            let (link, mut buffer) = (NETWORK.endpoint(id(own)).unwrap(), [0; 4]);
            for round in (0..1000).map(u32::to_le_bytes) {
                block_on(link.send(id(peer), &round)).unwrap();
                assert_eq!((block_on(link.receive(&mut buffer)), buffer), (Ok(4), round));
            }
        };
        let other = std::thread::spawn(move || exchange(1, 0));
        exchange(0, 1);
        other.join().unwrap();
    }
}
