//! The controller's binding for Rust: the settings, the memory, the board and the product's view.

mod binding;
mod board;
mod board_timer;
mod check;
mod commands;
mod cycle;
mod filters;
mod flash;
mod frame_data;
mod handle;
mod hardware;
#[cfg(feature = "sealed")]
mod key;
mod link;
mod listener;
mod maintenance;
mod memory;
mod node;
mod report;
mod run;
mod second_bus;
mod settings;
mod setup_error;
#[doc(hidden)]
pub mod stm32;
mod submissions;
#[cfg(feature = "witness")]
mod witness;

pub use self::board::Board;
pub use self::board_timer::{BoardTimer, TimerRegisters, TimerState};
pub use self::check::BoardCheck;
pub use self::commands::CommandInput;
pub use self::cycle::Cycle;
pub use self::filters::IdMask;
pub use self::flash::FlashFailed;
pub use self::frame_data::LongFrameMemory;
pub use self::handle::{Handle, View};
#[cfg(feature = "sealed")]
pub use self::key::KeyMemory;
pub use self::maintenance::Button;
#[cfg(feature = "testing")]
pub(crate) use self::memory::DEFAULT_SLOTS;
pub use self::memory::Memory;
pub use self::report::{Reason, Report, Warning};
pub use self::run::Controller;
pub use self::second_bus::SecondBusMemory;
pub use self::settings::Settings;
pub use self::setup_error::SetupError;
#[cfg(feature = "witness")]
pub use self::witness::{WitnessController, WitnessMemory};
pub use super::commands::StopCause;
pub use super::identifiers::EXTENDED;
pub use super::inputs::Input;
pub use super::outputs::Output;
pub use super::pins::Pin;
use super::{CLASSIC_DATA, FD_DATA};
pub use crate::engine::timing::FlashTiming;
#[doc(no_inline)]
pub use crate::transport::can::CanConfig;

/// The most bytes in a message.
pub(crate) const LARGEST_FRAME: usize = 256;

/// The most output pins of a board.
pub(crate) const PINS: usize = 8;

/// Returns the most bytes in a frame on this bus.
const fn data_limit(bus: CanConfig) -> usize {
    if bus.is_fd() { FD_DATA } else { CLASSIC_DATA }
}
