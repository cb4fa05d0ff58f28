//! A transport over a packet radio, which sends or receives, but not both at a time.

use core::fmt;
use core::sync::atomic::{AtomicBool, Ordering::SeqCst};

use embassy_futures::select::{Either, select};
use embassy_futures::yield_now;
use embassy_sync::blocking_mutex::raw::RawMutex;
use embassy_sync::mutex::Mutex;
use embassy_sync::semaphore::{FairSemaphore, Semaphore};
use embassy_sync::signal::Signal;
use quoring_core::NodeId;

use super::Transport;

/// A driver of a radio, or of another device that needs `&mut` both to send and to receive.
#[allow(async_fn_in_trait)] // As for `LogStore`.
pub trait PacketRadio {
    /// The error of the device.
    type Error: fmt::Debug;

    /// Waits until the channel is free, then sends a packet to all nodes.
    ///
    /// # Errors
    /// The packet was not sent.
    async fn send(&mut self, packet: &[u8]) -> Result<(), Self::Error>;

    /// Waits for a packet, copies it into `buffer`, and returns its length. Dropping the future
    /// must stop the receiver.
    ///
    /// # Errors
    /// A packet was damaged, or the device failed.
    async fn receive(&mut self, buffer: &mut [u8]) -> Result<usize, Self::Error>;
}

/// A transport over a [`PacketRadio`] to up to `PEERS` other nodes. It listens whenever it does not
/// send.
///
/// Packets go to all nodes; each ignores those for others. If packets are shorter than a message,
/// put [`Fragments`](super::fragment::Fragments) on top.
pub struct Radio<M: RawMutex, D, const PEERS: usize> {
    device: Mutex<M, D>,
    /// The packets to send take turns. So at most one task at a time waits for the device: several
    /// ones would wake each other again and again.
    turns: FairSemaphore<M, PEERS>,
    /// Whether a packet waits until the receiver releases the device.
    is_claimed: AtomicBool,
    interrupt: Signal<M, ()>,
}

/// The claim of a packet to the device. It ends even if its future is dropped.
struct Claim<'a>(&'a AtomicBool);

impl<M: RawMutex, D: PacketRadio, const PEERS: usize> Radio<M, D, PEERS> {
    /// Creates the transport.
    pub const fn new(device: D) -> Self {
        let is_claimed = AtomicBool::new(false);
        Self { device: Mutex::new(device), turns: FairSemaphore::new(1), is_claimed, interrupt: Signal::new() }
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.0.store(false, SeqCst);
    }
}

impl<M: RawMutex, D: PacketRadio, const PEERS: usize> Transport for Radio<M, D, PEERS> {
    type Error = D::Error;

    const NEEDS_KEY: bool = true;

    const BROADCASTS: bool = true;

    async fn send(&self, _: NodeId, message: &[u8]) -> Result<(), D::Error> {
        // If more tasks send than there are peers, their packets are lost.
        let Ok(_turn) = self.turns.acquire(1).await else { return Ok(()) };
        self.is_claimed.store(true, SeqCst);
        let claim = Claim(&self.is_claimed);
        self.interrupt.signal(());
        let mut device = self.device.lock().await;
        drop(claim);
        device.send(message).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, D::Error> {
        loop {
            let mut device = self.device.lock().await;
            if !self.is_claimed.load(SeqCst)
                && let Either::First(received) = select(device.receive(buffer), self.interrupt.wait()).await
            {
                return received;
            }
            // A packet to send comes first. Its task runs now.
            drop(device);
            yield_now().await;
        }
    }
}

impl<M: RawMutex, D, const PEERS: usize> fmt::Debug for Radio<M, D, PEERS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Radio").finish_non_exhaustive()
    }
}
