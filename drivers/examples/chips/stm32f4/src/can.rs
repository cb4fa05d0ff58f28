//! bxCAN as a port whose frames leave in order, and can be withdrawn.

use core::pin::pin;
use core::sync::atomic::{AtomicBool, Ordering};
use core::task::{Context, Poll};

use embassy_stm32::can::filter::Mask32;
use embassy_stm32::can::{self, BufferedCanRx, Can, ExtendedId, Fifo, Frame, Id, RxBuf, StandardId};
use embassy_stm32::interrupt::typelevel::{CAN1_RX0, Handler};
use embassy_stm32::{bind_interrupts, pac::CAN1, peripherals, rcc};
use quoring::controller::{CanConfig, IdMask};
use quoring::transport::can::{BusState, CanFrame, CanPort, Withdraw};

/// The received frames that can wait while the tasks block: 12 ms of a full bus at 500 kbit/s.
const QUEUE: usize = 128;

bind_interrupts!(pub struct Irqs {
    CAN1_TX => can::TxInterruptHandler<peripherals::CAN1>;
    CAN1_RX0 => NoteOverrun, can::Rx0InterruptHandler<peripherals::CAN1>;
    CAN1_RX1 => can::Rx1InterruptHandler<peripherals::CAN1>;
    CAN1_SCE => can::SceInterruptHandler<peripherals::CAN1>;
});

/// Whether the hardware FIFO has overrun, or the driver's queue was found full.
static HAS_OVERRUN: AtomicBool = AtomicBool::new(false);

/// Returns whether a frame may have been lost since the last call. It may have been a command,
/// because all frames share one FIFO.
pub fn take_overrun() -> bool {
    HAS_OVERRUN.swap(false, Ordering::Relaxed)
}

/// It must run before the driver's handler, which clears the overrun flag with each frame it reads.
struct NoteOverrun;

impl Handler<CAN1_RX0> for NoteOverrun {
    unsafe fn on_interrupt() {
        HAS_OVERRUN.fetch_or(CAN1.rfr(0).read().fovr(), Ordering::Relaxed);
    }
}

/// It has no send queue besides the three mailboxes, so aborting those withdraws all frames.
pub struct BxCan {
    can: Can<'static>,
    received: BufferedCanRx<'static, QUEUE>,
    /// The frames that were read since the queue was last found empty.
    in_a_row: usize,
}

impl BxCan {
    /// Joins the bus, and receives the cluster's frames and those that match a filter.
    pub fn start(
        mut can: Can<'static>,
        bus: CanConfig,
        filters: impl Iterator<Item = IdMask>,
    ) -> Result<Self, &'static str> {
        if bus.is_fd() {
            return Err("bxCAN does not support CAN FD: use a classic bus");
        }
        let clock = rcc::frequency::<peripherals::CAN1>();
        // The driver rounds a rate down.
        let timing = can::util::calc_can_timings(clock, bus.bit_rate()).ok();
        let timing = timing.filter(|_| clock.0.is_multiple_of(bus.bit_rate()));
        can.modify_config().set_bit_timing(timing.ok_or("the clock of APB1 does not divide into this bit rate")?);
        set_filters(&mut can, filters.chain([bus.into()]));
        let queue = cortex_m::singleton!(: RxBuf<QUEUE> = RxBuf::new()).ok_or("CAN1 runs already")?;
        let received = can.split().1.buffered(queue);
        // This also ends the sleep mode and the driver's time-triggered mode, and keeps automatic
        // retransmission on. The driver's `set_automatic_retransmit(true)` would switch that off.
        CAN1.mcr().write(|control| {
            control.set_txfp(true); // sends in the order of the requests, not by identifier
            control.set_abom(true); // recovers from bus-off
        });
        Ok(Self { can, received, in_a_row: 0 })
    }
}

/// All filters feed one FIFO, which keeps the frames in bus order. If there are too many, the last
/// bank accepts all identifiers.
fn set_filters(can: &mut Can<'static>, filters: impl Iterator<Item = IdMask>) {
    let mut banks = can.modify_filters();
    let last = banks.num_banks() - 1;
    for (bank, IdMask { id, mask }) in (0..=last).zip(filters) {
        let mut filter = match id {
            _ if bank == last => Mask32::accept_all(),
            Id::Standard(id) => {
                Mask32::frames_with_std_id(id, StandardId::new(mask as u16).unwrap_or(StandardId::ZERO))
            }
            Id::Extended(id) => Mask32::frames_with_ext_id(id, ExtendedId::new(mask).unwrap_or(ExtendedId::ZERO)),
        };
        banks.enable_bank(bank, Fifo::Fifo0, *filter.data_frames_only());
    }
}

impl CanPort for BxCan {
    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        // On a classic bus, the controller sends no frame that is too long.
        let Ok(frame) = Frame::new_data(frame.id(), frame.data()) else { return Poll::Ready(()) };
        pin!(self.can.write(&frame)).poll(cx).map(drop)
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        // The driver's queue never contains errors.
        let Poll::Ready(Ok(received)) = pin!(self.received.read()).poll(cx) else {
            self.in_a_row = 0;
            return Poll::Pending;
        };
        // The driver silently drops the newest frame while its queue is full, and does not show the
        // queue's length. But a queue that was full returns this many frames before it is empty.
        self.in_a_row += 1;
        if self.in_a_row == QUEUE {
            self.in_a_row = 0;
            HAS_OVERRUN.store(true, Ordering::Relaxed);
        }
        // The length codes 9 to 15 also mean 8 bytes, but `Frame::data` panics at them.
        let length = usize::from(received.frame.header().len()).min(8);
        Poll::Ready(CanFrame::new(*received.frame.id(), &received.frame.raw_data()[..length]))
    }

    fn state(&mut self) -> BusState {
        match CAN1.esr().read() {
            errors if errors.boff() => BusState::Off,
            errors if errors.epvf() => BusState::Passive,
            _ => BusState::Active,
        }
    }
}

impl Withdraw for BxCan {
    fn is_sending(&mut self) -> bool {
        !self.can.is_transmitter_idle()
    }

    fn withdraw(&mut self) {
        // The driver's `abort` waits for a frame on the bus, after which the next one can start.
        CAN1.tsr().write(|status| (0..3).for_each(|mailbox| status.set_abrq(mailbox, true)));
    }
}
