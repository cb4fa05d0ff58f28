//! Fragmentation: a transport for links with small datagrams, such as radios. `LINKS.md` specifies
//! the wire format. It works on CAN too, but `transport::can` needs far fewer frames there.
//!
//! It makes no pauses. To leave a part of a bus to other devices, pause in the `send` of your link.

mod assembly;

use core::fmt;

use embassy_futures::yield_now;
use embassy_sync::blocking_mutex;
use embassy_sync::blocking_mutex::raw::RawMutex;
use embassy_sync::mutex::Mutex;
use quoring_core::NodeId;
use quoring_ports::LinkReport;
use quoring_ring::{Crc32c, DEFAULT_CRC32C, Expected};

use self::assembly::{Added, Assembly};
use super::{Transport, fill};

/// Bytes before each fragment: its sender and message, and its number. If the link broadcasts, the
/// receiver follows.
const HEADER: usize = 2;

/// Bytes before each message: its length and checksum.
const PROLOGUE: usize = 6;

/// The number of message numbers. After the last one, they start again at 0.
const MESSAGES: u8 = 8;

/// Pads a fragment with zeros to the next length that a CAN FD frame can have. A fragment of more
/// than 64 bytes is cut.
#[must_use]
pub fn pad_for_can_fd(fragment: &[u8]) -> heapless::Vec<u8, 64> {
    let lengths = [8, 12, 16, 20, 24, 32, 48, 64];
    let len = lengths.into_iter().find(|len| *len >= fragment.len()).unwrap_or(64);
    fragment.iter().copied().chain(core::iter::repeat(0)).take(len).collect()
}

/// The memory in which a node assembles messages: one message of up to `FRAME` bytes for each of
/// the nodes 0 to `NODES - 1`.
///
/// It takes up to `FRAME + 64` bytes for each node. Its initial image is all zero.
#[derive(Debug)]
pub struct Assemblies<const FRAME: usize, const NODES: usize> {
    of: [Assembly<FRAME>; NODES],
}

impl<const FRAME: usize, const NODES: usize> Assemblies<FRAME, NODES> {
    /// Creates empty memory.
    #[must_use]
    pub const fn new() -> Self {
        const {
            assert!(FRAME <= u16::MAX as usize, "FRAME must be below 65,536");
            assert!(NODES <= NodeId::COUNT, "NODES must be 32 or less");
            assert!(size_of::<Assembly<FRAME>>() <= FRAME + 64, "the size is as documented");
        };
        Self { of: [const { Assembly::EMPTY }; NODES] }
    }
}

impl<const FRAME: usize, const NODES: usize> Default for Assemblies<FRAME, NODES> {
    fn default() -> Self {
        Self::new()
    }
}

/// A transport that sends each message in fragments over the link `T`. It connects the nodes 0 to
/// `NODES - 1`.
///
/// `T` transports datagrams of up to `FRAGMENT` bytes; use the same `FRAGMENT` on all nodes.
/// Messages have up to `FRAME` bytes. Fragments may arrive in any order. If one is lost, the
/// message is lost. A checksum over the message makes sure that it has no fragments of another
/// message.
///
/// # The link
/// - `T` must deliver only datagrams for this node, or declare that it [broadcasts][broadcasts]. On
///   CAN, put the receiver into the identifier and filter by it.
/// - `T` may pad datagrams at their end, as CAN FD does.
/// - `T` must do medium access if the hardware does not, as with some radios.
///
/// `M` guards the state. Use `NoopRawMutex` on one executor, `CriticalSectionRawMutex` between
/// threads or interrupts.
///
/// [broadcasts]: Transport::BROADCASTS
pub struct Fragments<'b, M: RawMutex, T, const FRAGMENT: usize, const FRAME: usize, const NODES: usize> {
    link: T,
    own: NodeId,
    /// The number of the next message to each peer.
    messages: blocking_mutex::Mutex<M, [u8; NODES]>,
    assemblies: Mutex<M, &'b mut Assemblies<FRAME, NODES>>,
    dropped: blocking_mutex::Mutex<M, DropCounts>,
    crc: Crc32c,
}

/// The numbers of received messages and fragments that were dropped. The counters wrap.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct DropCounts {
    /// Messages that were incomplete when the next one started, that failed their checksum, or that
    /// were larger than the buffer.
    pub frames: u32,
    /// Fragments that were too short, late, duplicated, from unknown nodes, or of messages that are
    /// too large.
    pub fragments: u32,
}

/// The reason why a message was not sent or received.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Error<E> {
    /// This node is not one of the `NODES`. Increase `NODES`.
    UnknownPeer(NodeId),
    /// The message has this many bytes, more than `FRAME`. Use the same message size for the node.
    TooLarge(usize),
    /// The link failed.
    Link(E),
}

impl<'b, M: RawMutex, T: Transport, const FRAGMENT: usize, const FRAME: usize, const NODES: usize>
    Fragments<'b, M, T, FRAGMENT, FRAME, NODES>
{
    const HEADER: usize = HEADER + T::BROADCASTS as usize;

    /// Size in bytes of the part of a message in each fragment.
    const PART: usize = {
        assert!(FRAGMENT >= Self::HEADER + PROLOGUE, "FRAGMENT must be at least 8, or 9 if the link broadcasts");
        assert!(PROLOGUE + FRAME <= 256 * (FRAGMENT - Self::HEADER), "FRAME is too large for 256 fragments");
        FRAGMENT - Self::HEADER
    };

    /// Creates the transport of node `own` on this `link`.
    pub const fn new(own: NodeId, link: T, assemblies: &'b mut Assemblies<FRAME, NODES>) -> Self {
        const { Self::PART };
        Self {
            link,
            own,
            messages: blocking_mutex::Mutex::new([0; NODES]),
            assemblies: Mutex::new(assemblies),
            dropped: blocking_mutex::Mutex::new(DropCounts { frames: 0, fragments: 0 }),
            crc: DEFAULT_CRC32C,
        }
    }

    /// Replaces the function that computes CRC-32C checksums, for example by one that uses
    /// hardware.
    #[must_use]
    pub const fn with_crc(mut self, crc: Crc32c) -> Self {
        self.crc = crc;
        self
    }

    /// Returns what was dropped since the start.
    pub fn dropped(&self) -> DropCounts {
        self.dropped.lock(|dropped| *dropped)
    }

    /// Returns the number for the next message to `peer`.
    fn next_message(&self, peer: NodeId) -> Option<u8> {
        self.messages.lock(|numbers| {
            let next = numbers.get_mut(usize::from(peer.get()))?;
            let message = *next;
            *next = message.wrapping_add(1) % MESSAGES;
            Some(message)
        })
    }

    /// Handles a fragment that did not come from the link's `receive`. Returns as `take`.
    #[cfg(feature = "can")]
    pub(super) fn handle(&self, fragment: &[u8], buffer: &mut [u8]) -> Option<usize> {
        let mut assemblies = self.assemblies.try_lock().ok()?;
        self.take(&mut assemblies, fragment, buffer)
    }

    /// Adds a fragment to its message. If that is complete, copies it into `buffer` and returns the
    /// length.
    fn take(&self, assemblies: &mut Assemblies<FRAME, NODES>, fragment: &[u8], buffer: &mut [u8]) -> Option<usize> {
        if T::BROADCASTS && fragment.get(HEADER).is_some_and(|receiver| *receiver != self.own.get()) {
            return None;
        }
        let (mut added, mut len) = (Added::REFUSED, None);
        if let [first, number, ..] = *fragment
            && let Some(assembly) = assemblies.of.get_mut(usize::from(first / MESSAGES))
        {
            let payload = fragment.get(Self::HEADER..).unwrap_or_default();
            let payload = payload.get(..Self::PART).unwrap_or(payload);
            added = assembly.add(first % MESSAGES, number, payload, Self::PART);
            len = if added.is_complete { assembly.copy(buffer, self.crc) } else { None };
        }
        let messages = u32::from(added.is_superseded) + u32::from(added.is_complete && len.is_none());
        self.dropped.lock(|dropped| {
            dropped.frames = dropped.frames.wrapping_add(messages);
            dropped.fragments = dropped.fragments.wrapping_add(u32::from(added.is_refused));
        });
        len
    }
}

impl<M: RawMutex, T: Transport, const FRAGMENT: usize, const FRAME: usize, const NODES: usize> Transport
    for Fragments<'_, M, T, FRAGMENT, FRAME, NODES>
{
    type Error = Error<T::Error>;

    const NEEDS_KEY: bool = T::NEEDS_KEY;

    // Cancel-safe: the next message has another number, so fragments that were sent do no harm.
    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Self::Error> {
        let length = u16::try_from(message.len()).ok().filter(|_| message.len() <= FRAME);
        let length = length.ok_or(Error::TooLarge(message.len()))?.to_le_bytes();
        let message_number = self.next_message(peer).ok_or(Error::UnknownPeer(peer))?;
        let sum = (self.crc)((self.crc)(0, &length), message).to_le_bytes();
        let mut bytes = length.iter().chain(&sum).chain(message).copied();
        for number in 0..=u8::MAX {
            let mut fragment = [0; FRAGMENT];
            let header = [self.own.get() * MESSAGES + message_number, number, peer.get()];
            let len = fill(&mut fragment, &mut header.into_iter().take(Self::HEADER).chain(&mut bytes));
            if len == Self::HEADER {
                break;
            }
            let fragment = fragment.get(..len).expected().unwrap_or_default();
            self.link.send(peer, fragment).await.map_err(Error::Link)?;
        }
        Ok(())
    }

    fn take_unlisted_node(&self) -> Option<NodeId> {
        self.link.take_unlisted_node()
    }

    fn report(&self) -> LinkReport {
        self.link.report()
    }

    fn pipelines(&self) -> bool {
        self.link.pipelines()
    }

    // Cancel-safe: fragments that have arrived stay in their messages.
    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Self::Error> {
        let mut assemblies = self.assemblies.lock().await;
        loop {
            let mut fragment = [0; FRAGMENT];
            let len = self.link.receive(&mut fragment).await.map_err(Error::Link)?;
            if let Some(len) = self.take(&mut assemblies, fragment.get(..len).unwrap_or(&fragment), buffer) {
                return Ok(len);
            }
            // A link that always has another fragment must not starve the other tasks.
            yield_now().await;
        }
    }
}

impl<M: RawMutex, T, const FRAGMENT: usize, const FRAME: usize, const NODES: usize> fmt::Debug
    for Fragments<'_, M, T, FRAGMENT, FRAME, NODES>
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fragments").field("dropped", &self.dropped.lock(|dropped| *dropped)).finish_non_exhaustive()
    }
}

impl<E: fmt::Display> fmt::Display for Error<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownPeer(peer) => write!(f, "node {peer} is not on this link"),
            Self::TooLarge(size) => write!(f, "a frame of {size} bytes is too large for the link"),
            Self::Link(cause) => cause.fmt(f),
        }
    }
}

impl<E: fmt::Debug + fmt::Display> core::error::Error for Error<E> {}
