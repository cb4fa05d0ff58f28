//! A replication loop that sends log entries once, however many followers need them, and the
//! transport that receives them. The link must carry each datagram to all nodes.
//!
//! A datagram contains log entries, then each message that has these entries, without them:
//!
//! ```text
//! +-----------+------------+-----------+------------+-----------+------------+--
//! | length(2) | entries .. | length(2) | message 1 .. | length(2) | message 2 .. |
//! +-----------+------------+-----------+------------+-----------+------------+--
//! ```

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::task::Poll;

use embassy_futures::select::{Either, select, select_array};
use embassy_futures::yield_now;
use quoring::tasks::Replicator;
use quoring::transport::ENTRIES_OFFSET;
use quoring::transport::Transport;
use quoring::{Halt, NodeId, NodeSet, Platform};

/// The size of the largest datagram in bytes: that of UDP on Ethernet.
const DATAGRAM: usize = 1472;

/// Runs the replicators of a node until it halts, and returns the reason.
pub(crate) async fn replicate<P: Platform, T: Transport, const PEERS: usize>(
    replicators: [Replicator<'_, P>; PEERS],
    link: &Multicast<T>,
) -> Halt {
    let outbox = Outbox::default();
    let fill = select_array(replicators.map(|replicator| outbox.fill(replicator)));
    // In this order: the outbox has the messages for all peers before it is emptied.
    match select(fill, outbox.empty(link)).await {
        Either::First((halt, _)) | Either::Second(halt) => halt,
    }
}

/// The datagrams that are sent next. All futures that use it are in one task, so they need no
/// wakers for each other.
#[derive(Default)]
struct Outbox {
    datagrams: RefCell<Vec<Datagram>>,
    is_sending: Cell<bool>,
    /// The receivers of datagrams that the link refused.
    failed: Cell<NodeSet>,
}

struct Datagram {
    receivers: NodeSet,
    bytes: Vec<u8>,
}

impl Outbox {
    /// Adds the messages for one peer.
    async fn fill<P: Platform>(&self, mut replicator: Replicator<'_, P>) -> Halt {
        loop {
            // The replicators continue together, so that they send the same entries.
            poll_fn(|_| if self.is_sending.get() { Poll::Pending } else { Poll::Ready(()) }).await;
            let (peer, message) = match replicator.next().await {
                Ok(next) => next,
                Err(halt) => return halt,
            };
            self.add(peer, message, P::Transport::TRAILER);
            if self.failed.get().contains(peer) {
                self.failed.set(self.failed.get().without(peer));
                replicator.count_send_failure();
            }
        }
    }

    /// Adds a message to a datagram with the same entries, or to a new one.
    fn add(&self, peer: NodeId, message: &[u8], trailer: usize) {
        let (header, rest) = message.split_at(message.len().min(ENTRIES_OFFSET));
        let (entries, trailer) = rest.split_at(rest.len().saturating_sub(trailer));
        let message = [header, trailer].concat();
        let mut datagrams = self.datagrams.borrow_mut();
        let shared = datagrams.iter_mut().find(|datagram| {
            !datagram.receivers.contains(peer)
                && datagram.bytes.len() + 2 + message.len() <= DATAGRAM
                && split(&datagram.bytes).is_some_and(|(others, _)| others == entries)
        });
        if let Some(datagram) = shared {
            datagram.receivers = datagram.receivers.with(peer);
            append(&mut datagram.bytes, &message);
        } else {
            datagrams.push(Datagram { receivers: NodeSet::EMPTY.with(peer), bytes: join(entries, &message) });
        }
    }

    /// Sends the datagrams whenever there are some.
    async fn empty<T: Transport>(&self, link: &Multicast<T>) -> Halt {
        loop {
            let datagrams = poll_fn(|_| match self.datagrams.take() {
                none if none.is_empty() => Poll::Pending,
                datagrams => Poll::Ready(datagrams),
            });
            let datagrams = datagrams.await;
            self.is_sending.set(true);
            for Datagram { receivers, bytes } in datagrams {
                if link.link.send(link.node, &bytes).await.is_err() {
                    self.failed.set(self.failed.get().union(receivers));
                }
            }
            self.is_sending.set(false);
            yield_now().await; // the replicators continue
        }
    }
}

/// The transport of a node, over a link that sends to all nodes, whatever peer it is told.
pub(crate) struct Multicast<T> {
    pub(crate) node: NodeId,
    pub(crate) link: T,
}

impl<T: Transport> Transport for Multicast<T> {
    type Error = T::Error;

    const NEEDS_KEY: bool = T::NEEDS_KEY;

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), T::Error> {
        self.link.send(peer, &join(&[], message)).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, T::Error> {
        let mut datagram = [0; DATAGRAM];
        loop {
            let len = self.link.receive(&mut datagram).await?;
            if let Some(message) = message_for(self.node, &datagram[..len])
                && let Some(buffer) = buffer.get_mut(..message.len())
            {
                buffer.copy_from_slice(&message);
                return Ok(message.len());
            }
        }
    }
}

/// Returns the message for `node`, with its entries; `None` if there is none.
fn message_for(node: NodeId, datagram: &[u8]) -> Option<Vec<u8>> {
    let (entries, mut messages) = split(datagram)?;
    loop {
        let (message, rest) = split(messages)?;
        // Byte 7 of a message is the id of its receiver.
        if message.get(7) == Some(&node.get()) {
            let (header, trailer) = message.split_at(message.len().min(ENTRIES_OFFSET));
            return Some([header, entries, trailer].concat());
        }
        messages = rest;
    }
}

fn join(entries: &[u8], message: &[u8]) -> Vec<u8> {
    let mut datagram = Vec::with_capacity(DATAGRAM);
    append(&mut datagram, entries);
    append(&mut datagram, message);
    datagram
}

/// Appends a part of a datagram after its length.
fn append(datagram: &mut Vec<u8>, part: &[u8]) {
    datagram.extend((part.len() as u16).to_le_bytes());
    datagram.extend(part);
}

/// Returns the first part, and the bytes after it.
fn split(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u16::from_le_bytes(*length).into())
}
