//! A transport over raw Ethernet, for network chips with a driver of `embassy-net-driver`.
//! `LINKS.md` specifies the wire format.

mod copy;
mod port;
mod senders;

use core::fmt;
use core::future::poll_fn;
use core::task::{Context, Poll};

use embassy_net_driver::{Driver, HardwareAddress};
use embassy_sync::blocking_mutex::Mutex;
use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_core::NodeId;

use self::port::{DeferredWakers, Port, SendWait};
use super::{DroppedFrames, Transport};

/// An Ethernet address.
pub type Address = [u8; 6];

/// The address of all hosts on a segment.
pub const BROADCAST: Address = [0xFF; 6];

/// The default ethertype: IEEE 802 local experimental ethertype 1.
pub const ETHERTYPE: u16 = 0x88B5;

/// A transport that sends each message in one Ethernet packet, without IP. The nodes must be on one
/// segment; switches are allowed.
///
/// A message can be 16 bytes smaller than the largest packet of the driver: 1498 bytes with most
/// drivers.
///
/// `M` guards the driver. Use `NoopRawMutex` on one executor, `CriticalSectionRawMutex` between
/// threads or interrupts. The latter disables interrupts while a packet is copied.
///
/// If the driver has no space for a packet, the sender waits. The message is dropped if the link is
/// down, if eight others wait already, or if there is no space for too long.
pub struct Ethernet<M: RawMutex, D> {
    port: Mutex<M, Port<D>>,
    address_of: fn(NodeId) -> Address,
}

/// The reason why a message was not sent. Receiving does not fail.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Error {
    /// The message has this many bytes and does not fit into a packet. Use smaller messages.
    TooLarge(usize),
    /// The link is down. Check cable and switch.
    Down,
    /// The driver had no space for the packet for too long. Give it more buffers, or send less.
    Busy,
}

/// The error for a driver that is not for Ethernet. It has another type of hardware address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct NotEthernet(pub HardwareAddress);

impl<M: RawMutex, D: Driver> Ethernet<M, D> {
    /// Creates a transport on `driver`. `address_of` returns the Ethernet address of a node; it may
    /// return [`BROADCAST`] for all nodes.
    ///
    /// # Errors
    /// See [`NotEthernet`].
    pub fn new(driver: D, address_of: fn(NodeId) -> Address) -> Result<Self, NotEthernet> {
        match driver.hardware_address() {
            HardwareAddress::Ethernet(own) => Ok(Self { port: Mutex::new(Port::new(driver, own)), address_of }),
            other => Err(NotEthernet(other)),
        }
    }

    /// Replaces the default [`ETHERTYPE`]. It must be 0x0600 or above, and the same on all nodes.
    #[must_use]
    pub fn with_ethertype(mut self, ethertype: u16) -> Self {
        self.port.get_mut().ethertype = ethertype.to_be_bytes();
        self
    }
}

impl<M: RawMutex, D> Ethernet<M, D> {
    /// Returns how many packets with this ethertype were dropped since the start.
    pub fn dropped(&self) -> DroppedFrames {
        self.with(|port, _| port.dropped).unwrap_or_default()
    }

    /// Runs `work` under the lock. Returns `None` if the driver itself called this function.
    fn with<R>(&self, work: impl FnOnce(&mut Port<D>, &mut DeferredWakers) -> R) -> Option<R> {
        // `try_lock` of a `ThreadModeRawMutex` panics on reentry.
        if self.port.is_locked() {
            return None;
        }
        let mut deferred = DeferredWakers::default();
        let result = self.port.lock(|port| work(port, &mut deferred));
        deferred.wake();
        Some(result)
    }
}

impl<M: RawMutex, D: Driver> Transport for Ethernet<M, D> {
    type Error = Error;

    // A peer may have the broadcast address, and then other nodes receive its messages.
    const BROADCASTS: bool = true;

    // Cancel-safe: the driver has the message, or the message is lost.
    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Error> {
        let to = (self.address_of)(peer);
        let mut guard = SenderGuard { ethernet: self, wait: SendWait::default() };
        poll_fn(|cx| {
            let sent = self.with(|port, deferred| port.send(cx, to, message, &mut guard.wait, deferred));
            sent.unwrap_or(Poll::Ready(Err(Error::Busy)))
        })
        .await
    }

    // Cancel-safe: the driver keeps the packet.
    fn receive(&self, buffer: &mut [u8]) -> impl Future<Output = Result<usize, Error>> {
        let mut guard = ReceiverGuard { ethernet: self, is_waiting: false };
        poll_fn(move |cx| guard.poll(cx, buffer).map(Ok))
    }
}

/// Ends the wait of a sender when its future is dropped.
struct SenderGuard<'e, M: RawMutex, D> {
    ethernet: &'e Ethernet<M, D>,
    wait: SendWait,
}

impl<M: RawMutex, D> SenderGuard<'_, M, D> {
    #[cold]
    #[inline(never)]
    fn leave(&mut self) {
        self.ethernet.with(|port, deferred| port.sender_left(&mut self.wait, deferred));
    }
}

impl<M: RawMutex, D> Drop for SenderGuard<'_, M, D> {
    fn drop(&mut self) {
        if self.wait.slot.is_some() {
            self.leave();
        }
    }
}

/// Ends the wait of the receiver when its future is dropped.
struct ReceiverGuard<'e, M: RawMutex, D> {
    ethernet: &'e Ethernet<M, D>,
    is_waiting: bool,
}

impl<M: RawMutex, D: Driver> ReceiverGuard<'_, M, D> {
    /// Receives a message into `buffer`, and returns its length.
    fn poll(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<usize> {
        let received = self.ethernet.with(|port, deferred| port.receive(cx, buffer, deferred));
        self.is_waiting = received == Some(Poll::Pending);
        match received {
            Some(Poll::Ready(Some(len))) => return Poll::Ready(len),
            Some(Poll::Pending) => {}
            // A link that always has another packet must not starve the other tasks.
            Some(Poll::Ready(None)) | None => cx.waker().wake_by_ref(),
        }
        Poll::Pending
    }
}

impl<M: RawMutex, D> ReceiverGuard<'_, M, D> {
    #[cold]
    #[inline(never)]
    fn leave(&self) {
        self.ethernet.with(|port, deferred| port.receiver_left(deferred));
    }
}

impl<M: RawMutex, D> Drop for ReceiverGuard<'_, M, D> {
    fn drop(&mut self) {
        if self.is_waiting {
            self.leave();
        }
    }
}

impl<M: RawMutex, D> fmt::Debug for Ethernet<M, D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ethernet").field("dropped", &self.dropped()).finish_non_exhaustive()
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge(size) => write!(f, "a frame of {size} bytes is too large for the link"),
            Self::Down => f.write_str("the link is down"),
            Self::Busy => f.write_str("the driver had no space for a packet for too long"),
        }
    }
}

impl core::error::Error for Error {}

impl fmt::Display for NotEthernet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the driver is not for Ethernet: its hardware address is {:?}", self.0)
    }
}

impl core::error::Error for NotEthernet {}
