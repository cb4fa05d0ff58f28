//! A model of the FDCAN driver of `embassy-stm32` 0.6, as far as the port uses it. Its defaults
//! and its behaviour are those in the driver's source.

use self::config::{FdCanConfig, GlobalFilter, TxBufferMode};
use self::enums::BusErrorMode;
use self::filter::{ExtendedFilterSlot, Filter, FilterType, StandardFilterSlot};
use self::frame::{FdEnvelope, FdFrame, Header};
use crate::*;

pub mod config {
    #[derive(Clone, Copy, PartialEq, Default)]
    pub enum TxBufferMode {
        #[default]
        Priority,
        Fifo,
    }

    /// By default, frames that match no filter are received.
    #[derive(Clone, Copy, Default)]
    pub struct GlobalFilter {
        pub(super) rejects: bool,
    }

    impl GlobalFilter {
        pub const fn reject_all() -> Self {
            Self { rejects: true }
        }
    }

    #[derive(Clone, Copy, Default)]
    pub struct FdCanConfig {
        pub(super) mode: TxBufferMode,
        pub(super) global: GlobalFilter,
        /// `set_config` replaces these, too.
        pub(super) bit_rate: u64,
        pub(super) data_rate: Option<u64>,
    }

    impl FdCanConfig {
        pub const fn set_tx_buffer_mode(self, mode: TxBufferMode) -> Self {
            Self { mode, ..self }
        }

        pub const fn set_global_filter(self, global: GlobalFilter) -> Self {
            Self { global, ..self }
        }
    }
}

pub mod enums {
    #[allow(clippy::enum_variant_names)]
    pub enum BusErrorMode {
        ErrorActive,
        ErrorPassive,
        BusOff,
    }
}

pub mod filter {
    pub enum Action {
        StoreInFifo0,
    }

    pub enum FilterType<T> {
        BitMask { filter: T, mask: T },
    }

    pub struct Filter<T> {
        pub filter: FilterType<T>,
        pub action: Action,
    }

    pub enum StandardFilterSlot {
        _0,
    }

    pub type ExtendedFilterSlot = StandardFilterSlot;
}

pub mod frame {
    use super::{CanFrame, Id};

    #[derive(Clone, Copy)]
    pub struct Header {
        id: Id,
        pub(super) is_fd: bool,
        pub(super) switches_rate: bool,
    }

    impl Header {
        pub fn new_fd(id: Id, _len: u8, is_remote: bool, switches_rate: bool) -> Self {
            assert!(!is_remote);
            Self { id, is_fd: true, switches_rate }
        }

        pub fn new(id: Id, len: u8, is_remote: bool) -> Self {
            Self { is_fd: len > 8, ..Self::new_fd(id, len, is_remote, false) }
        }
    }

    #[derive(Clone, Copy)]
    pub struct FdFrame(pub(super) Header, pub(super) CanFrame);

    impl FdFrame {
        pub fn new(header: Header, data: &[u8]) -> Result<Self, &'static str> {
            let is_valid = matches!(data.len(), 0..=8 | 12 | 16 | 20 | 24 | 32 | 48 | 64);
            is_valid.then(|| Self(header, CanFrame::new(header.id, data))).ok_or("invalid length")
        }

        pub const fn id(&self) -> &Id {
            &self.0.id
        }

        pub fn data(&self) -> &[u8] {
            self.1.data()
        }
    }

    pub struct FdEnvelope {
        pub frame: FdFrame,
    }
}

pub struct TxFdBuf<const SIZE: usize>;

pub type RxFdBuf<const SIZE: usize> = TxFdBuf<SIZE>;

impl<const SIZE: usize> TxFdBuf<SIZE> {
    pub(crate) const fn new() -> Self {
        Self
    }
}

pub struct CanConfigurator<'d> {
    bus: &'d Bus,
    place: usize,
    config: FdCanConfig,
    /// Whether it is for 29 bits, its identifier and its mask.
    filter: RefCell<Option<(bool, u32, u32)>>,
}

impl<'d> CanConfigurator<'d> {
    pub fn new(bus: &'d Bus, place: usize) -> Self {
        Self { bus, place, config: FdCanConfig::default(), filter: RefCell::default() }
    }

    pub const fn config(&self) -> FdCanConfig {
        self.config
    }

    pub const fn set_config(&mut self, config: FdCanConfig) {
        self.config = config;
    }

    pub const fn properties(&self) -> &Self {
        self
    }

    pub fn set_standard_filter(&self, _: StandardFilterSlot, filter: Filter<u16>) {
        let Filter { filter: FilterType::BitMask { filter, mask }, action: filter::Action::StoreInFifo0 } = filter;
        self.filter.replace(Some((false, filter.into(), mask.into())));
    }

    pub fn set_extended_filter(&self, _: ExtendedFilterSlot, filter: Filter<u32>) {
        let FilterType::BitMask { filter, mask } = filter.filter;
        self.filter.replace(Some((true, filter, mask)));
    }

    pub fn set_bitrate(&mut self, bit_rate: u32) {
        self.config.bit_rate = bit_rate.into();
    }

    pub fn set_fd_data_bitrate(&mut self, bit_rate: u32, _compensates_delay: bool) {
        self.config.data_rate = Some(bit_rate.into());
    }

    pub const fn into_normal_mode(self) -> Self {
        self
    }

    pub fn buffered_fd<const TX: usize, const RX: usize>(
        self,
        _: &'static mut TxFdBuf<TX>,
        _: &'static mut RxFdBuf<RX>,
    ) -> BufferedCanFd<'d, TX, RX> {
        let FdCanConfig { mode, global: GlobalFilter { rejects }, bit_rate, data_rate } = self.config;
        assert_eq!(bit_rate, self.bus.bit_rate);
        let filter = self.filter.take();
        let matches = move |id| match (id, filter) {
            (Id::Standard(id), Some((false, first, mask))) => u32::from(id.as_raw()) & mask == first & mask,
            (Id::Extended(id), Some((true, first, mask))) => id.as_raw() & mask == first & mask,
            _ => false,
        };
        let mut controller = Controller::new(move |id| matches(id) || !rejects);
        // The chip has three mailboxes. Frames in the driver's queue follow them in order.
        (controller.order, controller.mailboxes) =
            if mode == TxBufferMode::Fifo { (Order::Fifo, 3 + TX) } else { (Order::IdThenMailbox, 3) };
        controller.depth = RX;
        let format = data_rate.map_or(Format::Classic, Format::Fd);
        BufferedCanFd { bus: self.bus, port: self.bus.attach(self.place, controller, format) }
    }
}

pub struct BufferedCanFd<'d, const TX: usize, const RX: usize> {
    bus: &'d Bus,
    port: Port,
}

impl<const TX: usize, const RX: usize> BufferedCanFd<'_, TX, RX> {
    pub const fn writer(&self) -> &Self {
        self
    }

    pub const fn reader(&self) -> &Self {
        self
    }

    pub const fn properties(&self) -> &Self {
        self
    }

    pub fn try_write(&self, FdFrame(header, frame): FdFrame) -> Result<(), &'static str> {
        let format = match self.port.format {
            Format::Fd(_) if header.is_fd && !header.switches_rate => Format::Fd(self.bus.bit_rate),
            format if header.is_fd => format,
            _ => Format::Classic,
        };
        self.port.poll_write(&Context::from_waker(Waker::noop()), &frame, format).is_ready().then_some(()).ok_or("full")
    }

    pub fn poll_ready_to_send(&self, cx: &Context<'_>) -> Poll<()> {
        self.port.poll_space(cx)
    }

    /// Bus errors arrive in the queue of the frames.
    pub fn poll_receive(&self, cx: &Context<'_>) -> Poll<Result<FdEnvelope, &'static str>> {
        let envelope = |it: CanFrame| FdEnvelope { frame: FdFrame(Header::new_fd(it.id(), 0, false, true), it) };
        self.port.poll_read(cx).map(|frame| frame.map(envelope).ok_or("bus error"))
    }

    pub fn bus_error_mode(&self) -> BusErrorMode {
        match self.bus.controller(self.port.place).state() {
            BusState::Active => BusErrorMode::ErrorActive,
            BusState::Passive => BusErrorMode::ErrorPassive,
            _ => BusErrorMode::BusOff,
        }
    }
}
