//! A port on SocketCAN, the CAN interface of Linux.

use core::task::{Context, Poll, ready};
use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;

use async_io::Async;
use socketcan::errors::ControllerProblems;
use socketcan::id::{CAN_EFF_FLAG, CAN_RTR_FLAG, FdFlags};
use socketcan::{CanAnyFrame, CanDataFrame, CanFdFrame, CanFdSocket, EmbeddedFrame, Socket, SocketOptions};

use crate::transport::can::{BusState, CanConfig, CanFrame, CanPort};

/// The classes of error frames that tell the state of a controller, as in `linux/can/error.h`:
/// `CAN_ERR_CRTL`, `CAN_ERR_BUSOFF` and `CAN_ERR_RESTARTED`.
const STATE_CHANGES: u32 = 0x004 | 0x040 | 0x100;

/// The error number `ENOBUFS`: the queue of the interface is full.
const QUEUE_FULL: i32 = 105;

/// A port on a CAN interface of Linux. It works on any executor.
///
/// The system sets the bit rates, and restarts the controller after bus-off if it is told so:
/// `ip link set can0 up type can bitrate 250000 restart-ms 100`.
#[derive(Debug)]
pub struct SocketCan {
    socket: Async<CanFdSocket>,
    is_fd: bool,
    state: BusState,
}

impl SocketCan {
    /// Opens an interface, such as `can0`, for the identifiers of a cluster.
    ///
    /// # Errors
    /// There is no such interface, or the system has no SocketCAN.
    pub fn open(interface: &str, bus: CanConfig) -> io::Result<Self> {
        let socket = CanFdSocket::open(interface)?;
        socket.set_filters(&[filter(bus)])?;
        socket.set_error_filter(STATE_CHANGES)?;
        Self::new(socket, bus)
    }

    /// Takes a raw CAN socket that is bound, for instance one with filters of your own.
    ///
    /// # Errors
    /// The system cannot watch the socket.
    pub fn from_socket(socket: OwnedFd, bus: CanConfig) -> io::Result<Self> {
        Self::new(socket.into(), bus)
    }

    fn new(socket: CanFdSocket, bus: CanConfig) -> io::Result<Self> {
        Ok(Self { socket: Async::new(socket)?, is_fd: bus.is_fd(), state: BusState::Active })
    }

    fn handle_error(&mut self, error: &socketcan::CanError) {
        let problems = error.controller().unwrap_or(ControllerProblems::empty());
        let active = ControllerProblems::ACTIVE | ControllerProblems::RX_WARNING | ControllerProblems::TX_WARNING;
        if error.is_bus_off() {
            self.state = BusState::Off;
        } else if problems.intersects(ControllerProblems::RX_PASSIVE | ControllerProblems::TX_PASSIVE) {
            self.state = BusState::Passive;
        } else if error.is_restarted() || problems.intersects(active) {
            self.state = BusState::Active;
        }
    }

    /// Returns a frame that has arrived, which shows that the controller is on the bus.
    fn handle_frame(&mut self, frame: &impl EmbeddedFrame) -> Poll<CanFrame> {
        if self.state == BusState::Off {
            self.state = BusState::Active;
        }
        Poll::Ready(CanFrame::new(frame.id(), frame.data()))
    }
}

/// Returns the identifier and the mask that accept the data frames of a cluster.
const fn filter(bus: CanConfig) -> (u32, u32) {
    let id = bus.first_id() | if bus.is_extended() { CAN_EFF_FLAG } else { 0 };
    (id, CanConfig::MASK | CAN_EFF_FLAG | CAN_RTR_FLAG)
}

impl CanPort for SocketCan {
    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        let (id, data) = (frame.id(), frame.data());
        loop {
            let socket = self.socket.get_ref();
            let written = if self.is_fd {
                CanFdFrame::with_flags(id, data, FdFlags::BRS).map(|frame| socket.write_frame(&frame))
            } else {
                CanDataFrame::new(id, data).map(|frame| socket.write_frame(&frame))
            };
            match written {
                Some(Err(error)) if error.kind() == ErrorKind::WouldBlock => {}
                // The socket counts as writable meanwhile, so the transport must use its clock.
                Some(Err(error)) if error.raw_os_error() == Some(QUEUE_FULL) => return Poll::Pending,
                // After any other error the frame is lost, as when the interface is down.
                _ => return Poll::Ready(()),
            }
            if ready!(self.socket.poll_writable(cx)).is_err() {
                return Poll::Ready(());
            }
        }
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        loop {
            match self.socket.get_ref().read_frame() {
                Ok(CanAnyFrame::Normal(frame)) => return self.handle_frame(&frame),
                Ok(CanAnyFrame::Fd(frame)) => return self.handle_frame(&frame),
                Ok(CanAnyFrame::Remote(_)) => {}
                Ok(CanAnyFrame::Error(frame)) => {
                    self.handle_error(&frame.into_error());
                    // The transport must look at the new state.
                    cx.waker().wake_by_ref();
                    return Poll::Pending;
                }
                // Any other error is reported once, as when the interface goes down.
                Err(_) => {
                    if ready!(self.socket.poll_readable(cx)).is_err() {
                        return Poll::Pending;
                    }
                }
            }
        }
    }

    fn state(&mut self) -> BusState {
        self.state
    }
}

#[cfg(test)]
mod tests {
    use super::{CAN_EFF_FLAG, CAN_RTR_FLAG, CanConfig, filter};

    /// Linux accepts a frame if the bits of the mask are the same in its identifier and the filter.
    #[test]
    fn the_filter_accepts_the_data_frames_of_the_cluster_and_no_others() {
        const FIRST: u32 = 0x680;
        let standard = CanConfig::standard(FIRST as u16, 500_000);
        for (bus, own_flags) in [(standard, 0), (CanConfig::extended(FIRST, 500_000), CAN_EFF_FLAG)] {
            let (id, mask) = filter(bus);
            let one_bit_away = (0..29).map(|bit| FIRST ^ 1 << bit);
            for number in (FIRST - 32..FIRST + 64).chain(one_bit_away) {
                for flags in [0, CAN_EFF_FLAG, CAN_RTR_FLAG, CAN_EFF_FLAG | CAN_RTR_FLAG] {
                    let is_own = (FIRST..FIRST + 32).contains(&number) && flags == own_flags;
                    assert_eq!((number | flags) & mask == id & mask, is_own, "{:#x}", number | flags);
                }
            }
        }
    }
}
