//! The network between nodes: the trait [`Transport`], and transports to choose from.
//!
//! | module | feature | link |
//! |---|---|---|
//! | `can` | `can` | CAN and CAN FD |
//! | `embassy_udp` | `embassy-net` | UDP sockets of `embassy-net` |
//! | `ethernet` | `ethernet` | Ethernet without IP, on drivers of `embassy-net-driver` |
//! | [`fragment`] | | links with small datagrams, such as radios |
//! | `half_duplex` | `serial` | medium access for `serial` on a shared line: RS-485 |
//! | [`memory`] | | nodes in one process or firmware |
//! | [`radio`] | | packet radios, which cannot send and receive at the same time |
//! | [`redundant`] | | two links as one, for a node without an executor |
//! | `sealed` | `sealed` | any of the others, with authentication |
//! | `serial` | `serial` | byte streams of `embedded-io-async`: UART, RS-485, USB CDC |
//! | `udp` | `std` | UDP sockets of a host |
//!
//! `can`, `memory` and `sealed` also implement [`Link`](quoring_ports::Link), for a node without an
//! executor.
//!
//! With the feature `event-loop`, hosts also have `event_loop::LoopUdp`.
//!
//! [Transports](crate::guide::links) helps to choose one, and
//! [`LINKS.md`](crate::guide::formats::links) specifies the wire formats.

#[cfg(feature = "can")]
pub mod can;
#[cfg(feature = "embassy-net")]
pub mod embassy_udp;
#[cfg(feature = "ethernet")]
pub mod ethernet;
pub mod fragment;
#[cfg(feature = "serial")]
pub mod half_duplex;
pub mod memory;
pub mod radio;
pub mod redundant;
#[cfg(feature = "sealed")]
pub mod sealed;
#[cfg(feature = "serial")]
pub mod serial;
#[cfg(feature = "std")]
pub mod udp;

pub use quoring_ports::{LinkReport, Transport};

/// The offset of the log entries in a message that has some. They end before the transport's
/// [`TRAILER`](Transport::TRAILER). Messages for several peers may have the same entries.
pub const ENTRIES_OFFSET: usize = quoring_core::wire::APPEND_HEADER;

/// The numbers of received messages that a transport dropped. The counters wrap.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct DroppedFrames {
    /// Truncated or damaged messages.
    pub damaged: u32,
    /// Messages that were longer than the receiver's buffer.
    pub too_long: u32,
}

/// Copies bytes into `place` until it is full or there are no more. Returns their number.
fn fill(place: &mut [u8], bytes: &mut impl Iterator<Item = u8>) -> usize {
    let mut len = 0;
    for (place, byte) in place.iter_mut().zip(bytes) {
        *place = byte;
        len += 1;
    }
    len
}

/// Copies as many bytes into `place` as fit. Returns their number.
#[cfg(any(feature = "can", feature = "sealed"))]
#[inline(never)] // It has a dozen callers.
fn copy(place: &mut [u8], bytes: &[u8]) -> usize {
    fill(place, &mut bytes.iter().copied())
}

/// Returns the time after some intervals. It adds, because small chips cannot multiply 64 bits.
#[cfg(any(feature = "can", feature = "sealed"))]
#[inline(never)]
fn after(start: crate::Instant, intervals: u8, interval: crate::Duration) -> crate::Instant {
    (0..intervals).fold(start, |end, _| end + interval)
}
