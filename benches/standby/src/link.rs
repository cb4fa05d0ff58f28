//! The links between the boards.

use quoring::mutex::NoopRawMutex;
use quoring::transport::can::{Can, CanBuffers, CanConfig};
use quoring::transport::half_duplex::{HalfDuplex, HalfDuplexLink, NoPin};
use quoring::{Config, Duration, Instant, plain};
use quoring_kit::can_bus::{Bus, Controller, Format, InterruptingPort, standard};
use quoring_kit::rs485::{self, Rs485Bus};
use quoring_kit::{Processor, executor, leak, reset_time};

use crate::ethernet::Switch;
use crate::{BOARDS, FRAME, Setup};

const CAN_BIT_RATE: u32 = 500_000;
const CAN_DATA_BIT_RATE: u32 = 2_000_000;
const FIRST_ID: u16 = 0x680;
const BAUD: u32 = 115_200;

/// A kind of link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Link {
    /// 100 Mbit/s, with a switch.
    Ethernet,
    /// 500 kbit/s.
    Can,
    /// The same, with 2 Mbit/s for the data.
    CanFd,
    /// 115,200 baud.
    Rs485,
}

impl Link {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Ethernet, Self::Can, Self::CanFd, Self::Rs485];

    /// Returns its name in the table and on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Ethernet => "ethernet",
            Self::Can => "can",
            Self::CanFd => "can-fd",
            Self::Rs485 => "rs485",
        }
    }

    /// Returns the time for a message and its response. On CAN, the first of a term is the longest.
    pub(crate) const fn round_trip(self) -> Duration {
        match self {
            Self::Ethernet => Duration(100),
            Self::Can => Duration(4000),
            Self::CanFd => Duration(1000),
            Self::Rs485 => Duration(40_000),
        }
    }
}

/// The running model of a link.
#[derive(Clone, Copy)]
pub(crate) enum Network {
    Ethernet(&'static Switch),
    Can(&'static Bus, CanConfig),
    Rs485(&'static Rs485Bus),
}

impl Network {
    /// Resets the time, and starts the model.
    pub(crate) fn start(setup: &Setup, seed: u64) -> Self {
        reset_time();
        let classic = CanConfig::standard(FIRST_ID, CAN_BIT_RATE);
        let can = |config: CanConfig| {
            let bus = Bus::start(executor(), CAN_BIT_RATE.into(), setup.foreign.into(), seed);
            bus.wires().is_foreign_first = true;
            Self::Can(bus, setup.share.map_or(config, |share| config.with_share(share)))
        };
        match setup.link {
            Link::Ethernet => Self::Ethernet(leak(Switch::new())),
            Link::Can => can(classic),
            Link::CanFd => can(classic.with_fd().with_data_bit_rate(CAN_DATA_BIT_RATE)),
            Link::Rs485 => Self::Rs485(Rs485Bus { is_automatic: true, ..rs485::bus(BAUD) }.start(BOARDS)),
        }
    }

    /// Returns the link of a board.
    pub(crate) fn connect(
        self,
        config: &Config,
        processor: &'static Processor,
    ) -> anyhow::Result<&'static mut dyn plain::Link> {
        let board = config.id.get().into();
        Ok(match self {
            Self::Ethernet(switch) => leak(switch.connect(board, processor)),
            Self::Can(bus, can) => {
                let format = if can.is_fd() { Format::Fd(CAN_DATA_BIT_RATE.into()) } else { Format::Classic };
                let port = bus.attach(board, Controller::new(|id| id >= standard(FIRST_ID)), format);
                let buffers = leak(CanBuffers::<FRAME, { BOARDS - 1 }>::new());
                leak(Can::<NoopRawMutex, _, _>::new(
                    InterruptingPort { port, processor },
                    processor,
                    config,
                    can,
                    buffers,
                )?)
            }
            Self::Rs485(bus) => {
                let access = HalfDuplex::<NoopRawMutex, _, _>::new(config.id, BAUD, processor, NoPin);
                leak(HalfDuplexLink::new(bus.port(board, processor), access, leak([0; 4 * FRAME])))
            }
        })
    }

    /// Handles that a board has no interrupts until `end`. Only CAN needs them to receive.
    pub(crate) fn stall(self, board: usize, end: Instant) {
        if let Self::Can(bus, _) = self {
            bus.controller(board).stalled_until = end;
        }
    }

    pub(crate) fn power_off(self, board: usize) {
        if let Self::Can(bus, _) = self {
            bus.wires().controllers[board] = None;
        }
    }

    /// Returns for how long the boards have sent since the last call.
    pub(crate) fn take_busy_time(self) -> Duration {
        match self {
            Self::Ethernet(switch) => Duration(switch.busy.take()),
            Self::Can(bus, _) => Duration(bus.take_traffic().busy / 1000),
            Self::Rs485(bus) => bus.characters(bus.sent.take()),
        }
    }
}
