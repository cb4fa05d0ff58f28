//! The interface to the driver of a CAN controller.

pub(super) mod command_fifo;
mod embassy_version;
mod fdcan;
pub(super) mod polled;
pub(super) mod shared;
#[cfg(all(feature = "socketcan", target_os = "linux"))]
pub(super) mod socket;
#[cfg(all(feature = "socketcan", target_os = "linux"))]
pub(super) mod socket_withdrawal;
mod twai;

use core::task::{Context, Poll};

use embedded_can::Id;

use crate::transport::copy;

/// The driver of a CAN controller. [CAN bus](crate::guide::can) lists the ports for common ones.
///
/// # Contract
/// 1. **In order**: frames with the same identifier leave in the order in which they were taken.
///    See also [`KEEPS_ORDER`](Self::KEEPS_ORDER).
/// 2. **No echo**: frames that this port has sent are not received.
/// 3. **No errors**: the controller repeats a frame after a bus error. Frames may be lost or arrive
///    twice. After bus-off, the port or its controller starts the recovery. If that takes
///    long, the transport offers a frame now and then, which the port may drop or refuse.
/// 4. **Never blocks**: the transport calls it with its mutex locked.
pub trait CanPort {
    /// Whether frames with different identifiers leave in order, too. Set it to `false` if the
    /// controller sends the lowest identifier first. The node then uses only one identifier, and
    /// pauses after each frame.
    const KEEPS_ORDER: bool = true;

    /// Whether [`poll_receive`](Self::poll_receive) wakes the task when a frame arrives. If not,
    /// the transport calls it twice in the time of a frame.
    ///
    /// A node without an executor has no task to wake. There, `true` means that the program polls
    /// the node when a frame has arrived, for example after an interrupt.
    const WAKES: bool = true;

    /// Takes a frame to send, or returns `Pending` if the controller is full. The port should then
    /// wake the task when there is space. If it cannot, the transport tries again by its clock.
    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()>;

    /// Returns the next data frame. The transport ignores frames of other devices.
    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame>;

    /// Returns the error state of the controller.
    fn state(&mut self) -> BusState;

    /// Returns how many frames the driver has refused with an error. The counter wraps.
    fn failed_writes(&self) -> u32 {
        0
    }

    /// Returns how often it has withdrawn its waiting frames, as [`SharedPort`](super::SharedPort)
    /// does. The counter wraps. A controller then sends its outputs again.
    ///
    /// With `None`, it does so whenever a frame may have expired. If the product sends frames with
    /// a short expiry, slow outputs then go out up to twice in each election timeout.
    fn withdrawals(&self) -> Option<u32> {
        None
    }

    /// Returns the bit rate with which it sends the data of CAN FD, if it knows it. That replaces
    /// the one of [`CanConfig::with_data_bit_rate`](super::CanConfig::with_data_bit_rate).
    fn data_bit_rate(&self) -> Option<u32> {
        None
    }

    /// Returns [`KEEPS_ORDER`](Self::KEEPS_ORDER). The C library knows it only at run time.
    #[doc(hidden)]
    fn keeps_order(&self) -> bool {
        Self::KEEPS_ORDER
    }

    /// Returns [`WAKES`](Self::WAKES), for the same reason.
    #[doc(hidden)]
    fn wakes(&self) -> bool {
        Self::WAKES
    }
}

/// The error state of a CAN controller.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum BusState {
    /// Error-active: the normal state.
    #[default]
    Active,
    /// Error-passive: there were many errors, or no other device acknowledges frames. The
    /// controller still sends and receives.
    Passive,
    /// Bus-off: the controller neither sends nor receives until it has recovered.
    Off,
    /// The driver reports errors: its interface is down or gone, its chip does not respond, or it
    /// cannot send CAN FD. The state ends when it takes a frame again.
    Failed,
}

impl BusState {
    /// Returns whether no frames leave.
    pub(super) const fn is_fault(self) -> bool {
        matches!(self, Self::Off | Self::Failed)
    }
}

/// A data frame of CAN or CAN FD.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CanFrame {
    id: Id,
    len: u8,
    data: [u8; 64],
}

impl CanFrame {
    /// Creates a frame. More than 8 bytes are padded with zeros to the next length of CAN FD, and
    /// more than 64 are cut.
    #[must_use]
    pub fn new(id: Id, bytes: &[u8]) -> Self {
        let mut data = [0; 64];
        let len = match copy(&mut data, bytes) {
            len @ ..=8 => len,
            len @ ..=24 => len.next_multiple_of(4),
            len => len.next_multiple_of(16),
        };
        Self { id, len: len as u8, data }
    }

    /// Returns the identifier.
    #[must_use]
    pub const fn id(&self) -> Id {
        self.id
    }

    /// Returns the data: up to 8 bytes, or 12, 16, 20, 24, 32, 48 or 64.
    #[must_use]
    pub fn data(&self) -> &[u8] {
        self.data.get(..self.len.into()).unwrap_or_default()
    }
}

#[cfg(feature = "defmt")]
impl defmt::Format for CanFrame {
    fn format(&self, f: defmt::Formatter<'_>) {
        defmt::write!(f, "{=u32:x}: {=[u8]:02x}", super::link::config::raw(self.id).0, self.data());
    }
}
