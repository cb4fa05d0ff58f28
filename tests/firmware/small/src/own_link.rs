//! A link of the program's own in the place of CAN: whole frames over the UART. An image with it is
//! only linked, for its size.

use core::sync::atomic::{AtomicU8, Ordering::Relaxed};

use quoring::clock::OnBoard;
use quoring::plain::{self, Received, Sending, Uptime};
use quoring::{Config, NodeId};
use static_cell::StaticCell;

use crate::uart;

static UNREAD_FRAMES: AtomicU8 = AtomicU8::new(0);

pub(crate) struct OwnLink;

pub(crate) fn open(_: &Config, _: OnBoard<Uptime>) -> Option<&'static mut OwnLink> {
    static LINK: StaticCell<OwnLink> = StaticCell::new();
    LINK.try_init(OwnLink)
}

/// Notes that this many frames have arrived.
pub(crate) fn begin_step(frames: u8) {
    UNREAD_FRAMES.store(frames, Relaxed);
}

pub(crate) fn has_frames() -> bool {
    UNREAD_FRAMES.load(Relaxed) > 0
}

impl plain::Link for OwnLink {
    fn try_send(&mut self, peer: NodeId, frame: &[u8]) -> Sending {
        uart::write(&[peer.get(), frame.len() as u8]);
        uart::write(frame);
        // The compiler must keep the code for a link that is busy or fails.
        core::hint::black_box(Sending::Taken)
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        let Some(unread) = UNREAD_FRAMES.load(Relaxed).checked_sub(1) else { return Received::Nothing };
        UNREAD_FRAMES.store(unread, Relaxed);
        let mut length = [0];
        uart::read(&mut length);
        let Some(frame) = buffer.get_mut(..length[0].into()) else { return Received::Nothing };
        uart::read(frame);
        Received::Frame(frame.len())
    }
}
