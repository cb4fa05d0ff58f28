//! Withdrawal of frames on Linux, which aborts them only when their interface goes down.

use core::task::{Context, Poll};
use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::string::String;
use std::{format, fs};

use nix::libc::{IFF_ECHO, IFF_UP, NLM_F_ACK, NLM_F_REQUEST, RTM_NEWLINK};
use nix::net::if_::if_nametoindex;
use nix::sys::socket::{AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, socket};
use socketcan::{CanAnyFrame, CanFdSocket, EmbeddedFrame, Socket};

use super::shared::Withdraw;
use super::socket::SocketCan;
use crate::transport::can::{BusState, CanConfig, CanFrame, CanPort};

/// The drivers that confirm a frame when their USB adapter has taken it, before it has left.
/// The port for C has the same list in `linux_withdrawal.c`.
const CONFIRM_EARLY: [&str; 5] = ["ems_usb", "gs_usb", "mcba_usb", "peak_usb", "usb_8dev"];

/// A [`SocketCan`] that can [`Withdraw`] frames, by taking its interface down and up again.
///
/// The program needs the capability `CAP_NET_ADMIN`. If it is killed, its frames stay in the queue
/// of the interface, so let the service manager take that down and up when the program has ended.
#[derive(Debug)]
pub struct WithdrawingSocketCan {
    port: SocketCan,
    interface: String,
    bus: CanConfig,
    /// A second socket, which gets each frame of the port when it has left.
    observer: Option<CanFdSocket>,
    /// The frames of the program that it has not got yet, the oldest first.
    waiting: VecDeque<CanFrame>,
}

impl WithdrawingSocketCan {
    /// Opens an interface, as [`SocketCan::open`] does.
    ///
    /// # Errors
    /// The errors of that function. Or the program may not take the interface down, or its driver
    /// does not report when a frame has left, like those of many USB adapters.
    pub fn open(interface: &str, bus: CanConfig) -> io::Result<Self> {
        let port = SocketCan::open(interface, bus)?;
        if flags(interface)? & IFF_ECHO == 0 || confirms_early(interface) {
            let advice = format!(
                "the driver of {interface} does not report when a frame has left: use another adapter, or the guard"
            );
            return Err(io::Error::new(ErrorKind::Unsupported, advice));
        }
        change_flags(interface, 0, 0).map_err(|error| {
            io::Error::new(
                error.kind(),
                format!("{interface} cannot be taken down, which needs CAP_NET_ADMIN: {error}"),
            )
        })?;
        Ok(Self { port, interface: interface.into(), bus, observer: None, waiting: VecDeque::new() })
    }

    /// Does what [`SocketCan::with_classic_frames`] does.
    #[must_use]
    pub fn with_classic_frames(self) -> Self {
        Self { port: self.port.with_classic_frames(), ..self }
    }

    /// Takes a new observer, which has no earlier frames and knows an adapter that was plugged in
    /// again.
    fn observe_anew(&mut self) -> io::Result<()> {
        let observer = CanFdSocket::open(&self.interface)?;
        observer.set_nonblocking(true)?;
        self.observer = Some(observer);
        Ok(())
    }

    fn note_left(&mut self, frame: &impl EmbeddedFrame) {
        if self.waiting.front() == Some(&CanFrame::new(frame.id(), frame.data())) {
            self.waiting.pop_front();
        }
    }
}

fn flags(interface: &str) -> io::Result<i32> {
    let text = fs::read_to_string(format!("/sys/class/net/{interface}/flags"))?;
    i32::from_str_radix(text.trim().trim_start_matches("0x"), 16).map_err(io::Error::other)
}

fn confirms_early(interface: &str) -> bool {
    let driver = fs::read_link(format!("/sys/class/net/{interface}/device/driver"));
    driver.is_ok_and(|driver| CONFIRM_EARLY.iter().any(|name| driver.ends_with(name)))
}

/// Gives the flags in `mask` the values in `flags`, with a request of `rtnetlink(7)`.
fn change_flags(interface: &str, mask: i32, flags: i32) -> io::Result<()> {
    const LENGTH: u32 = 32;
    let link = socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::NetlinkRoute)?;
    let request: [&[u8]; 7] = [
        &LENGTH.to_ne_bytes(),
        &RTM_NEWLINK.to_ne_bytes(),
        &((NLM_F_REQUEST | NLM_F_ACK) as u16).to_ne_bytes(),
        &[0; 12], // the number of the request, its sender, and the kind of the interface
        &if_nametoindex(interface)?.to_ne_bytes(),
        &flags.to_ne_bytes(),
        &mask.to_ne_bytes(),
    ];
    send(link.as_raw_fd(), &request.concat(), MsgFlags::empty())?;
    // The response has a header of 16 bytes, and then the negated error.
    let mut response = [0; 20];
    recv(link.as_raw_fd(), &mut response, MsgFlags::empty())?;
    let [.., a, b, c, d] = response;
    match i32::from_ne_bytes([a, b, c, d]) {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(error.wrapping_neg())),
    }
}

impl Withdraw for WithdrawingSocketCan {
    fn is_sending(&mut self) -> bool {
        while let Some(Ok(frame)) = self.observer.as_ref().map(CanFdSocket::read_frame) {
            match frame {
                CanAnyFrame::Normal(frame) => self.note_left(&frame),
                CanAnyFrame::Fd(frame) => self.note_left(&frame),
                CanAnyFrame::Remote(_) | CanAnyFrame::Error(_) => {}
            }
        }
        !self.waiting.is_empty()
    }

    fn withdraw(&mut self) {
        // An interface that is down or gone has no frames, and must stay as it is.
        if flags(&self.interface).is_ok_and(|flags| flags & IFF_UP != 0) {
            _ = change_flags(&self.interface, IFF_UP, 0);
            _ = change_flags(&self.interface, IFF_UP, IFF_UP);
        }
        self.waiting.clear();
        self.observer = None;
    }
}

impl CanPort for WithdrawingSocketCan {
    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        if self.bus.sender(frame.id()).is_some() {
            return self.port.poll_send(cx, frame);
        }
        // This also drops what the observer has got before, so that it confirms no later frame.
        self.is_sending();
        if self.observer.is_none() && self.observe_anew().is_err() {
            return Poll::Pending;
        }
        let failed_writes = self.port.failed_writes();
        let sent = self.port.poll_send(cx, frame);
        if sent.is_ready() && self.port.failed_writes() == failed_writes {
            self.waiting.push_back(*frame);
        }
        sent
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        self.port.poll_receive(cx)
    }

    fn state(&mut self) -> BusState {
        self.port.state()
    }

    fn failed_writes(&self) -> u32 {
        self.port.failed_writes()
    }
}
