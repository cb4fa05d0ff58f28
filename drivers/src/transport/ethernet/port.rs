//! The driver of the network chip, and the tasks that wait for it.
//!
//! A driver stores the waker of the task that called it last, and some drivers store one waker for
//! all events. So while several tasks wait, the driver gets the waker of only one of them, the
//! *watcher*. The watcher wakes the others:
//!
//! ```text
//!         a receiver waits                  only senders wait
//!   driver ----> receiver ----> senders     driver ----> sender ----> other senders
//! ```
//!
//! A watcher that leaves wakes a sender. If that one must still wait, it becomes the watcher. A
//! receiver always becomes the watcher at once.

use core::task::{Context, Poll, Waker};

use embassy_net_driver::{Driver, LinkState, RxToken, TxToken};

use super::copy::copy_message;
use super::senders::Senders;
use super::{Address, DroppedFrames, ETHERTYPE, Error};

/// Bytes before a message: two addresses, ethertype and length.
const HEADER: usize = 16;

/// How often a sender is polled before it drops its message. Received packets may wake it too, so
/// this is more than the number of the smallest packets that arrive while seven of the largest are
/// sent.
const TRIES: u8 = 128;

/// The state of the transport under its lock.
pub(super) struct Port<D> {
    driver: D,
    own: Address,
    pub(super) ethertype: [u8; 2],
    /// Size in bytes of the largest message.
    limit: usize,
    pub(super) dropped: DroppedFrames,
    watcher: Watcher,
    /// The waker of the watcher. Stale if there is none.
    waker: Option<Waker>,
    senders: Senders,
}

/// The task that the driver wakes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Watcher {
    None,
    Receiver,
    Sender,
}

/// The state of a waiting sender, kept in its future.
#[derive(Default)]
pub(super) struct SendWait {
    /// Its place among the senders, once it waits.
    pub(super) slot: Option<usize>,
    /// How often the driver had no space for the packet.
    tries: u8,
}

/// The content of a received packet.
enum Packet {
    Message(usize),
    /// It is not for this transport.
    Foreign,
    Damaged,
    TooLong,
}

/// Wakers to wake and to drop after the lock is released, because they run the executor's code.
#[derive(Default)]
pub(super) struct DeferredWakers {
    wake: Option<Waker>,
    // Replaced wakers, only to be dropped.
    sender: Option<Waker>,
    watcher: Option<Waker>,
}

impl<D: Driver> Port<D> {
    pub(super) fn new(driver: D, own: Address) -> Self {
        let limit = driver.capabilities().max_transmission_unit.saturating_sub(HEADER).min(usize::from(u16::MAX));
        Self {
            driver,
            own,
            ethertype: ETHERTYPE.to_be_bytes(),
            limit,
            dropped: DroppedFrames::default(),
            watcher: Watcher::None,
            waker: None,
            senders: Senders::new(),
        }
    }

    /// Receives a packet. Returns the length of its message, or `None` if it has no message for
    /// this node.
    pub(super) fn receive(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
        deferred: &mut DeferredWakers,
    ) -> Poll<Option<usize>> {
        let Some((packet, _)) = self.driver.receive(cx) else {
            self.set_watcher(Watcher::Receiver, cx.waker(), deferred);
            self.poll_for_senders(cx, deferred);
            return Poll::Pending;
        };
        let (own, ethertype) = (self.own, self.ethertype);
        let packet = packet.consume(|packet| read(packet, own, ethertype, buffer));
        self.receiver_left(deferred);
        let dropped = match packet {
            Packet::Message(len) => return Poll::Ready(Some(len)),
            Packet::Foreign => return Poll::Ready(None),
            Packet::Damaged => &mut self.dropped.damaged,
            Packet::TooLong => &mut self.dropped.too_long,
        };
        *dropped = dropped.wrapping_add(1);
        Poll::Ready(None)
    }

    /// Gives a packet to the driver, if it has space.
    pub(super) fn send(
        &mut self,
        cx: &mut Context<'_>,
        to: Address,
        message: &[u8],
        wait: &mut SendWait,
        deferred: &mut DeferredWakers,
    ) -> Poll<Result<(), Error>> {
        if message.len() > self.limit {
            return Poll::Ready(Err(Error::TooLarge(message.len())));
        }
        // A receiver stays the watcher. A sender becomes it, with its newest waker.
        let watcher = self.waker.as_ref().filter(|_| self.watcher == Watcher::Receiver);
        let mut shown = Context::from_waker(watcher.unwrap_or(cx.waker()));
        if let Some(packet) = self.driver.transmit(&mut shown) {
            let (own, ethertype) = (self.own, self.ethertype);
            packet.consume(HEADER + message.len(), |packet| write(packet, to, own, ethertype, message));
            return Poll::Ready(Ok(()));
        }
        if self.driver.link_state(&mut shown) == LinkState::Down {
            return Poll::Ready(Err(Error::Down));
        }
        wait.tries += 1;
        if wait.tries == TRIES {
            return Poll::Ready(Err(Error::Busy));
        }
        let Some(displaced) = self.senders.join(&mut wait.slot, cx.waker()) else {
            return Poll::Ready(Err(Error::Busy));
        };
        deferred.sender = displaced;
        if self.watcher != Watcher::Receiver {
            self.set_watcher(Watcher::Sender, cx.waker(), deferred);
        }
        Poll::Pending
    }

    /// Wakes a sender if the driver has space now, or if the link is down. The receiver calls this.
    fn poll_for_senders(&mut self, cx: &mut Context<'_>, deferred: &mut DeferredWakers) {
        if self.senders.are_waiting()
            && (self.driver.transmit(cx).is_some() || self.driver.link_state(cx) == LinkState::Down)
        {
            deferred.wake = self.senders.take_next();
        }
    }
}

impl<D> Port<D> {
    /// Ends the wait of the receiver.
    pub(super) fn receiver_left(&mut self, deferred: &mut DeferredWakers) {
        self.watcher = Watcher::None;
        deferred.wake = self.senders.take_next();
    }

    /// Ends the wait of a sender.
    pub(super) fn sender_left(&mut self, wait: &mut SendWait, deferred: &mut DeferredWakers) {
        if self.watcher == Watcher::Sender {
            self.watcher = Watcher::None;
        }
        deferred.sender = self.senders.leave(&mut wait.slot);
        deferred.wake = self.senders.take_next();
    }

    fn set_watcher(&mut self, watcher: Watcher, waker: &Waker, deferred: &mut DeferredWakers) {
        self.watcher = watcher;
        if !self.waker.as_ref().is_some_and(|current| current.will_wake(waker)) {
            deferred.watcher = self.waker.replace(waker.clone());
        }
    }
}

impl DeferredWakers {
    #[inline(always)]
    pub(super) fn wake(self) {
        if let Some(waker) = self.wake {
            waker.wake();
        }
    }
}

/// Writes the packet of a message.
fn write(packet: &mut [u8], to: Address, from: Address, ethertype: [u8; 2], message: &[u8]) -> Option<()> {
    let (place, rest) = packet.split_first_chunk_mut()?;
    *place = to;
    let (place, rest) = rest.split_first_chunk_mut()?;
    *place = from;
    let (place, rest) = rest.split_first_chunk_mut()?;
    *place = ethertype;
    let (place, rest) = rest.split_first_chunk_mut()?;
    *place = (message.len() as u16).to_le_bytes();
    copy_message(rest, message)
}

/// Copies the message of a packet into `buffer`.
fn read(packet: &[u8], own: Address, ethertype: [u8; 2], buffer: &mut [u8]) -> Packet {
    let Some(payload) = payload(packet, own, ethertype) else { return Packet::Foreign };
    let Some((&length, rest)) = payload.split_first_chunk() else { return Packet::Damaged };
    let Some(message) = rest.get(..usize::from(u16::from_le_bytes(length))) else { return Packet::Damaged };
    copy_message(buffer, message).map_or(Packet::TooLong, |()| Packet::Message(message.len()))
}

/// Returns the payload of a packet if it has this ethertype, and this address or that of a group.
fn payload(packet: &[u8], own: Address, ethertype: [u8; 2]) -> Option<&[u8]> {
    let (to, rest) = packet.split_first_chunk()?;
    let (_from, rest) = rest.split_first_chunk::<6>()?;
    let (kind, payload) = rest.split_first_chunk()?;
    let is_to_group = to.first().is_some_and(|first| first & 1 == 1);
    (*kind == ethertype && (*to == own || is_to_group)).then_some(payload)
}
