//! The link on CAN. What stands in for its controller exchanges frames with the bus on the host.

use core::sync::atomic::{AtomicU8, Ordering::Relaxed};
use core::task::{Context, Poll};

use quoring::Config;
use quoring::clock::OnBoard;
use quoring::mutex::NoopRawMutex;
use quoring::plain::Uptime;
use quoring::transport::can::{BusState, Can, CanBuffers, CanConfig, CanFrame, CanPort, Id};
use static_cell::{ConstStaticCell, StaticCell};

use crate::{FRAME, PEERS, host};

/// The frames that a board can send in a step. A bus of 250 kbit/s carries those of three boards.
const MAILBOXES: u8 = 3;

static FREE_MAILBOXES: AtomicU8 = AtomicU8::new(0);
static UNREAD_FRAMES: AtomicU8 = AtomicU8::new(0);

pub(crate) type CanLink = Can<'static, NoopRawMutex, Controller, OnBoard<Uptime>>;

pub(crate) struct Controller;

#[inline(never)]
pub(crate) fn open(config: &Config, clock: OnBoard<Uptime>) -> Option<&'static mut CanLink> {
    static BUFFERS: ConstStaticCell<CanBuffers<FRAME, PEERS>> = ConstStaticCell::new(CanBuffers::new());
    static LINK: StaticCell<CanLink> = StaticCell::new();
    let place = LINK.try_uninit()?;
    let bus = CanConfig::standard(0x680, 250_000);
    Some(place.write(Can::new(Controller, clock, config, bus, BUFFERS.try_take()?).ok()?))
}

/// Notes that the frames of the last step have left, and that this many have arrived.
pub(crate) fn begin_step(frames: u8) {
    FREE_MAILBOXES.store(MAILBOXES, Relaxed);
    UNREAD_FRAMES.store(frames, Relaxed);
}

pub(crate) fn has_frames() -> bool {
    UNREAD_FRAMES.load(Relaxed) > 0
}

impl CanPort for Controller {
    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        let Some(free) = FREE_MAILBOXES.load(Relaxed).checked_sub(1) else { return Poll::Pending };
        FREE_MAILBOXES.store(free, Relaxed);
        if let Id::Standard(id) = frame.id() {
            host::send_frame(id, frame.data());
        }
        Poll::Ready(())
    }

    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        let Some(unread) = UNREAD_FRAMES.load(Relaxed).checked_sub(1) else { return Poll::Pending };
        UNREAD_FRAMES.store(unread, Relaxed);
        host::receive_frame().map_or(Poll::Pending, Poll::Ready)
    }

    fn state(&mut self) -> BusState {
        // The compiler must keep the code for bus-off, which a real controller needs.
        core::hint::black_box(BusState::Active)
    }
}
