//! A port on SocketCAN, the CAN interface of Linux.

use core::task::{Context, Poll, ready};
use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;
use std::string::String;
use std::{format, fs};

use async_io::Async;
use nix::libc::{CAN_MTU, ENOBUFS, ENODEV, ENXIO};
use socketcan::errors::ControllerProblems;
use socketcan::id::{CAN_EFF_FLAG, CAN_RTR_FLAG, FdFlags};
use socketcan::{CanAnyFrame, CanDataFrame, CanFdFrame, CanFdSocket, EmbeddedFrame, Socket, SocketOptions};

use crate::transport::can::{BusState, CanConfig, CanFrame, CanPort};

/// The classes of error frames that tell the state of a controller, as in `linux/can/error.h`:
/// `CAN_ERR_CRTL`, `CAN_ERR_BUSOFF` and `CAN_ERR_RESTARTED`.
const STATE_CHANGES: u32 = 0x004 | 0x040 | 0x100;

/// A port on a CAN interface of Linux. It works on any executor.
///
/// The system sets the bit rates, and restarts the controller after bus-off if it is told so:
/// `ip link set can0 up type can bitrate 250000 restart-ms 100`.
///
/// While the interface is down or its adapter is unplugged, the state is [`BusState::Failed`]. The
/// port continues when an interface with the same name is up again.
#[derive(Debug)]
pub struct SocketCan {
    socket: Async<CanFdSocket>,
    /// The name of the interface, unless the program has opened the socket.
    interface: Option<String>,
    bus: CanConfig,
    has_classic_frames: bool,
    state: BusState,
    failed_writes: u32,
}

impl SocketCan {
    /// Opens an interface, such as `can0`, for the identifiers of a cluster.
    ///
    /// # Errors
    /// There is no such interface, or the system has no SocketCAN. Or the cluster uses CAN FD, and
    /// the interface is up without it.
    pub fn open(interface: &str, bus: CanConfig) -> io::Result<Self> {
        let socket = CanFdSocket::open(interface)?;
        socket.set_filters(&[filter(bus)])?;
        socket.set_error_filter(STATE_CHANGES)?;
        // An interface that is down does not tell its carrier, and may still get other settings.
        let carrier = attribute(interface, "carrier");
        if bus.is_fd() && carrier.is_some() && attribute(interface, "mtu") == Some(CAN_MTU) {
            let advice = format!("{interface} has no CAN FD: set it up with `fd on`, or leave out `with_fd`");
            return Err(io::Error::new(ErrorKind::Unsupported, advice));
        }
        // No error frame tells of a bus-off that has started earlier.
        let state = if carrier == Some(0) { BusState::Off } else { BusState::Active };
        Ok(Self { interface: Some(interface.into()), state, ..Self::new(socket, bus)? })
    }

    /// Takes a raw CAN socket that is bound, for example one with filters of your own. The port
    /// cannot open it again, so it stays [`BusState::Failed`] after its adapter was unplugged.
    ///
    /// # Errors
    /// The system cannot watch the socket.
    pub fn from_socket(socket: OwnedFd, bus: CanConfig) -> io::Result<Self> {
        Self::new(socket.into(), bus)
    }

    /// Sends the program's frames of up to 8 bytes as classic ones. By default, they have the
    /// format of the cluster's frames, which may be CAN FD.
    #[must_use]
    pub fn with_classic_frames(self) -> Self {
        Self { has_classic_frames: true, ..self }
    }

    fn new(socket: CanFdSocket, bus: CanConfig) -> io::Result<Self> {
        let socket = Async::new(socket)?;
        Ok(Self { socket, interface: None, bus, has_classic_frames: false, state: BusState::Active, failed_writes: 0 })
    }

    fn poll_write(&self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<io::Result<()>> {
        let socket = self.socket.get_ref();
        let is_classic = self.has_classic_frames && self.bus.may_be_classic(frame);
        loop {
            let written = if self.bus.is_fd() && !is_classic {
                CanFdFrame::with_flags(frame.id(), frame.data(), FdFlags::BRS).map(|frame| socket.write_frame(&frame))
            } else {
                CanDataFrame::new(frame.id(), frame.data()).map(|frame| socket.write_frame(&frame))
            };
            match written.ok_or(ErrorKind::InvalidInput)? {
                Err(error) if error.kind() == ErrorKind::WouldBlock => ready!(self.socket.poll_writable(cx))?,
                // The queue of the interface is full. The socket counts as writable meanwhile, so
                // the transport must use its clock.
                Err(error) if error.raw_os_error() == Some(ENOBUFS) => return Poll::Pending,
                result => return Poll::Ready(result),
            }
        }
    }

    /// Handles an error of the socket. The transport must look at the new state.
    fn fail(&mut self, cx: &Context<'_>) {
        if core::mem::replace(&mut self.state, BusState::Failed) != BusState::Failed {
            cx.waker().wake_by_ref();
        }
    }

    /// Takes a new socket if the interface is back. Linux unbinds the old one for good.
    fn reopen(&mut self) {
        if let Some(Ok(port)) = self.interface.as_deref().map(|interface| Self::open(interface, self.bus)) {
            self.socket = port.socket;
        }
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

/// Returns a number that Linux tells about an interface.
fn attribute(interface: &str, name: &str) -> Option<usize> {
    fs::read_to_string(format!("/sys/class/net/{interface}/{name}")).ok()?.trim().parse().ok()
}

/// Returns the identifier and the mask that accept the data frames of a cluster.
const fn filter(bus: CanConfig) -> (u32, u32) {
    let id = bus.first_id() | if bus.is_extended() { CAN_EFF_FLAG } else { 0 };
    (id, CanConfig::MASK | CAN_EFF_FLAG | CAN_RTR_FLAG)
}

impl CanPort for SocketCan {
    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        match ready!(self.poll_write(cx, frame)) {
            Ok(()) if self.state == BusState::Failed => self.state = BusState::Active,
            // This does not end bus-off, in which Linux takes frames and drops them.
            Ok(()) => {}
            Err(error) => {
                self.failed_writes = self.failed_writes.wrapping_add(1);
                self.fail(cx);
                if matches!(error.raw_os_error(), Some(ENODEV | ENXIO)) {
                    self.reopen();
                }
            }
        }
        Poll::Ready(())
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
                Err(error) => {
                    // Linux reports once that the interface is down or gone.
                    if error.kind() == ErrorKind::NetworkDown || error.raw_os_error() == Some(ENODEV) {
                        self.fail(cx);
                    }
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

    fn failed_writes(&self) -> u32 {
        self.failed_writes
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
