//! The settings of a bus: identifiers, bit rates, frame format and share.

use embedded_can::{ExtendedId, Id, StandardId};
use quoring_core::{Duration, divide_word};

/// The number of nodes that the identifiers tell apart.
pub(crate) const NODES: u8 = 8;

/// The number of identifiers of a cluster.
const IDENTIFIERS: u32 = 32;

/// The bits of a classic frame with 8 bytes, with typical stuff bits and the pause after it.
const FRAME_BITS: u32 = 130;

/// Those of these bits that CAN FD sends at the nominal bit rate.
const NOMINAL_BITS: u32 = 32;

/// The bits that an identifier of 29 bits adds.
const EXTENDED_BITS: u32 = 24;

/// The bits that CAN FD adds, for its longer checksum.
const FD_BITS: u32 = 16;

/// The most bits that a byte takes.
const BYTE_BITS: u32 = 10;

/// The settings of a bus. All nodes of a cluster use the same.
///
/// A cluster uses 32 consecutive identifiers. The first one is a multiple of 32, so that one filter
/// with [`MASK`](Self::MASK) accepts them all.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct CanConfig {
    first: u32,
    is_extended: bool,
    is_fd: bool,
    share: Option<u8>,
    bit_rate: u32,
    data_bit_rate: u32,
}

/// The priority of a frame on the bus. The first one wins.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    Election,
    Heartbeat,
    Entries,
    Snapshot,
}

impl CanConfig {
    /// The bits that all identifiers of a cluster have in common. For 11-bit identifiers, use its
    /// low 11 bits.
    pub const MASK: u32 = (1 << 29) - IDENTIFIERS;

    /// Returns the settings for classic CAN with 11-bit identifiers, from `first` on. `bit_rate` is
    /// the nominal one, in bit/s.
    #[must_use]
    pub const fn standard(first: u16, bit_rate: u32) -> Self {
        Self { first: first as u32, is_extended: false, is_fd: false, share: None, bit_rate, data_bit_rate: bit_rate }
    }

    /// Returns the settings for classic CAN with 29-bit identifiers, from `first` on.
    #[must_use]
    pub const fn extended(first: u32, bit_rate: u32) -> Self {
        Self { first, is_extended: true, ..Self::standard(0, bit_rate) }
    }

    /// Uses the frames of CAN FD, with up to 64 bytes.
    #[must_use]
    pub const fn with_fd(self) -> Self {
        Self { is_fd: true, ..self }
    }

    /// States the bit rate for the data of CAN FD, if [the port](super::super::CanPort) does not
    /// know it. Otherwise the pauses are those for the nominal bit rate, and longer than needed.
    #[must_use]
    pub const fn with_data_bit_rate(self, data_bit_rate: u32) -> Self {
        Self { data_bit_rate, ..self }
    }

    /// Sets the share of bus time that all nodes together may use, in percent. At 100 they never
    /// pause, which suits only a bus without other devices.
    ///
    /// The default is 25, or up to 90 if the timeouts need more. [CAN bus](crate::guide::can)
    /// explains how to choose.
    ///
    /// If a cluster with a lease needs 45 % or more for its timeouts, a node keeps only one message
    /// with commands in flight to each peer, so that the renewal does not wait behind several.
    #[must_use]
    pub const fn with_share(self, percent: u8) -> Self {
        Self { share: Some(percent), ..self }
    }

    /// Returns the first identifier of the cluster.
    #[must_use]
    pub const fn first_id(&self) -> u32 {
        self.first
    }

    /// Returns whether the identifiers have 29 bits.
    #[must_use]
    pub const fn is_extended(&self) -> bool {
        self.is_extended
    }

    /// Returns whether the frames are those of CAN FD.
    #[must_use]
    pub const fn is_fd(&self) -> bool {
        self.is_fd
    }

    /// Returns the nominal bit rate in bit/s.
    #[must_use]
    pub const fn bit_rate(&self) -> u32 {
        self.bit_rate
    }

    /// Returns the bit rate for the data of CAN FD in bit/s, by default the nominal one.
    #[must_use]
    pub const fn data_bit_rate(&self) -> u32 {
        self.data_bit_rate
    }

    /// Returns the share that the program has stated.
    pub(crate) const fn share(&self) -> Option<u8> {
        self.share
    }

    pub(crate) fn is_valid(&self) -> bool {
        let has_rates = self.bit_rate > 0 && self.data_bit_rate > 0;
        self.first.is_multiple_of(IDENTIFIERS) && id(self.first, self.is_extended).is_some() && has_rates
    }

    /// Returns the largest number of bytes in a frame.
    pub(crate) const fn frame_size(&self) -> usize {
        if self.is_fd { 64 } else { 8 }
    }

    /// Returns about the time that a classic frame takes.
    #[inline(never)]
    pub(crate) fn frame_time(&self) -> Duration {
        Duration(micros(FRAME_BITS, self.bit_rate).max(2).into())
    }

    /// Returns about the microseconds of a frame with `len` bytes. A driver may pad it to 8.
    pub(crate) fn micros_of_frame(&self, len: usize) -> u32 {
        let identifier = if self.is_extended { EXTENDED_BITS } else { 0 };
        if !self.is_fd {
            return micros(FRAME_BITS + identifier, self.bit_rate);
        }
        let data = FRAME_BITS - NOMINAL_BITS + FD_BITS + BYTE_BITS * len.saturating_sub(8) as u32;
        micros(NOMINAL_BITS + identifier, self.bit_rate) + micros(data, self.data_bit_rate)
    }

    /// Returns the time of any frame on this bus. Its format may differ from the cluster's.
    pub(crate) fn micros_of_other_frame(&self, len: usize, is_extended: bool, is_fd: bool) -> u32 {
        if is_fd {
            return Self { is_extended, ..*self }.micros_of_frame(len);
        }
        let identifier = if is_extended { EXTENDED_BITS } else { 0 };
        micros(FRAME_BITS + identifier - BYTE_BITS * 8usize.saturating_sub(len) as u32, self.bit_rate)
    }

    /// Returns the identifier for frames of a node.
    pub(crate) fn id(&self, priority: Priority, sender: u8) -> Option<Id> {
        id(self.first | u32::from(priority as u8 * NODES + sender), self.is_extended)
    }

    /// Returns the identifier of a node that has the lowest priority.
    #[cfg(feature = "controller")]
    pub(crate) fn last_id(&self, sender: u8) -> Option<Id> {
        self.id(Priority::Snapshot, sender).filter(|_| sender < NODES)
    }

    /// Returns the node that sends with this identifier; `None` if it is not one of the cluster.
    pub(crate) fn sender(&self, id: Id) -> Option<u8> {
        let (raw, is_extended) = raw(id);
        (raw & Self::MASK == self.first && is_extended == self.is_extended).then_some(raw as u8 % NODES)
    }

    /// Returns whether a frame is one of the program that fits into classic CAN. The macros for
    /// ports call it.
    #[doc(hidden)]
    #[must_use]
    pub fn may_be_classic(&self, frame: &super::super::CanFrame) -> bool {
        frame.data().len() <= 8 && self.sender(frame.id()).is_none()
    }
}

#[inline(never)]
fn micros(bits: u32, bit_rate: u32) -> u32 {
    divide_word(bits * 1_000_000, bit_rate).0
}

/// Returns the identifier with this number; `None` if it is too large.
pub(crate) fn id(raw: u32, is_extended: bool) -> Option<Id> {
    if is_extended { ExtendedId::new(raw).map(Id::from) } else { StandardId::new(raw.try_into().ok()?).map(Id::from) }
}

/// Returns the number of an identifier, and whether it has 29 bits.
pub(crate) fn raw(id: Id) -> (u32, bool) {
    match id {
        Id::Standard(id) => (id.as_raw().into(), false),
        Id::Extended(id) => (id.as_raw(), true),
    }
}
