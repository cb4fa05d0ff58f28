//! The link on the caller's CAN controller.

use core::task::{Context, Poll};

use quoring::mutex::NoopRawMutex;
use quoring::transport::can::{BusState, Can, CanFrame, CanPort, ExtendedId, Id, StandardId};

use crate::code::Code;
use crate::devices::BoardClock;
use crate::ffi::{EXTENDED, RawCan, RawCanFrame};

pub type CanLink = Can<'static, NoopRawMutex, Controller, BoardClock>;

/// The caller's controller.
pub struct Controller {
    raw: RawCan,
    failed_writes: u32,
    /// Whether the last frame was refused with an error.
    has_failed: bool,
}

impl Controller {
    pub const fn new(raw: RawCan) -> Self {
        Self { raw, failed_writes: 0, has_failed: false }
    }
}

impl RawCan {
    /// Returns the identifier of a received frame. One that is too large for the cluster gets the
    /// other length, so that the link ignores it.
    fn identifier(&self, number: u32) -> Id {
        if self.flags & EXTENDED != 0 {
            return ExtendedId::new(number).map_or(Id::Standard(StandardId::MAX), Id::Extended);
        }
        number.try_into().ok().and_then(StandardId::new).map_or(Id::Extended(ExtendedId::MAX), Id::Standard)
    }
}

impl From<&CanFrame> for RawCanFrame {
    fn from(frame: &CanFrame) -> Self {
        let id = match frame.id() {
            Id::Standard(id) => id.as_raw().into(),
            Id::Extended(id) => id.as_raw(),
        };
        let mut raw = Self { id, size: frame.data().len() as u8, data: [0; _] };
        raw.data.iter_mut().zip(frame.data()).for_each(|(to, from)| *to = *from);
        raw
    }
}

impl CanPort for Controller {
    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        let result = self.raw.send(&frame.into());
        if result == Code::BUSY {
            return Poll::Pending;
        }
        self.has_failed = result != Code::OK;
        self.failed_writes = self.failed_writes.wrapping_add(self.has_failed.into());
        Poll::Ready(())
    }

    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        let mut frame = RawCanFrame { id: u32::MAX, size: 0, data: [0; _] };
        if self.raw.receive(&mut frame) != Code::OK {
            return Poll::Pending;
        }
        Poll::Ready(CanFrame::new(
            self.raw.identifier(frame.id),
            frame.data.get(..frame.size.into()).unwrap_or_default(),
        ))
    }

    fn state(&mut self) -> BusState {
        match self.raw.state() {
            0 if !self.has_failed => BusState::Active,
            1 => BusState::Passive,
            2 => BusState::Off,
            _ => BusState::Failed,
        }
    }

    fn failed_writes(&self) -> u32 {
        self.failed_writes
    }

    fn keeps_order(&self) -> bool {
        self.raw.keeps_order != 0
    }

    fn wakes(&self) -> bool {
        self.raw.is_polled == 0
    }
}
