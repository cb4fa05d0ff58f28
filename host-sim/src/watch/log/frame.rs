//! A logged frame, and its length in bits on the bus.

use std::fmt;

use quoring::transport::can::{CanFrame, CanListener, Id};

use crate::sim::Micros;

/// An identifier of 11 or 29 bits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub(crate) struct Identifier {
    pub(crate) number: u32,
    pub(crate) is_extended: bool,
}

/// The name of an interface. A log has few, so they are never freed.
pub(crate) type InterfaceName = &'static str;

#[derive(Clone, Copy, Debug)]
pub(crate) struct LoggedFrame {
    /// The time since the first frame of the log.
    pub(crate) time: Micros,
    pub(crate) interface: InterfaceName,
    pub(crate) id: Identifier,
    pub(crate) payload: Payload,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Payload {
    /// Data, which a remote frame lacks.
    Classic(CanFrame),
    Fd(CanFrame),
    /// The adapter has seen an error on the bus.
    BusError,
    /// The adapter has lost frames.
    Overflow,
    /// Any other error frame, such as that for a lost arbitration. It says nothing about the bus.
    Notice,
}

impl Identifier {
    /// Returns `None` if the number is too large.
    pub(crate) fn to_id(self) -> Option<Id> {
        CanListener::id(self.number, self.is_extended)
    }

    /// Returns the first identifier of the cluster that would have this one.
    pub(crate) const fn block(self) -> Self {
        Self { number: self.number - self.number % CanListener::IDENTIFIERS, ..self }
    }

    pub(crate) const fn plus(self, offset: u32) -> Self {
        Self { number: self.number + offset, ..self }
    }
}

impl fmt::Display for Identifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_extended { write!(f, "0x{:08X}", self.number) } else { write!(f, "0x{:03X}", self.number) }
    }
}

impl LoggedFrame {
    /// Returns whether a device has sent it, and not the adapter.
    pub(crate) const fn is_from_bus(&self) -> bool {
        matches!(self.payload, Payload::Classic(_) | Payload::Fd(_))
    }

    pub(crate) fn data(&self) -> &[u8] {
        match &self.payload {
            Payload::Classic(frame) | Payload::Fd(frame) => frame.data(),
            _ => &[],
        }
    }

    /// Estimates its bits at the nominal bit rate, and those at the data bit rate. They include the
    /// pause after the frame, and typical stuff bits.
    pub(crate) fn bits(&self) -> (u64, u64) {
        let stuffed = |bits: u64| bits + bits / 16;
        let identifier = if self.id.is_extended { 31 } else { 11 };
        let data = 8 * self.data().len() as u64;
        match self.payload {
            Payload::Classic(_) => (stuffed(identifier + 23 + data) + 13, 0),
            Payload::Fd(_) => (stuffed(identifier + 6) + 13, stuffed(5 + data) + 30),
            _ => (0, 0),
        }
    }
}
