//! A complete hot-standby controller: the active board drives the output, and a standby takes over
//! when it fails. The [Rust tutorial](crate::guide::integration) builds a product with it.
//!
//! You write a [state](crate::typed::TypedState), the [`Settings`], and a control function that is
//! called with each [`Cycle`]. The [`Controller`] replicates the state, monitors the inputs,
//! switches the outputs off in time, feeds the watchdog, sends the health frames, and handles the
//! BEGIN and ERASE buttons.
//!
//! | to run it | pass the settings and your function to |
//! |---|---|
//! | in a host test | `testing::Machine` |
//! | on an STM32 | a [`Controller`], with a board from `stm32_board!` |
//! | on another chip | a [`Controller`], with your own [`Board`], which a [`BoardCheck`] tests |
//!
//! | the product needs | use |
//! |---|---|
//! | several loads, or a minimum off time | [`Pin`] |
//! | several deadlines | `Settings::with_timers`, with the feature `time` |
//! | an integrator, an alive counter or a multiplexed output | [`Output::live`] |
//! | a new value on the bus at once | [`Output::on_change`] |
//! | a single frame, such as an NMT start | [`Output::once`] |
//! | J1939 identifiers, or multiplexed inputs | [`Input::with_mask`], [`Input::with_page`] |
//! | a keypad that repeats its frame | [`Settings::with_repeat_filter`] |
//! | a display or another task | [`Handle`] |
//!
//! Remote frames and messages of several frames, such as those of the J1939 transport protocol or
//! ISO-TP, are not supported.
//!
//! A program pays for each of these options only if it uses it:
//!
//! | option | in the [`Settings`] | in the firmware | feature |
//! |---|---|---|---|
//! | authentication | `with_key` | `Memory::with_key` | `sealed` |
//! | a second bus | `with_second_bus` | [`Memory::with_second_bus`] | |
//! | a witness | `with_witness` | `WitnessController` on the third chip | `witness` |
//! | frames of up to 64 bytes | a CAN FD bus | [`Memory::with_long_frames`] | |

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
mod inputs;
#[cfg(feature = "sealed")]
mod key;
mod link;
mod listener;
mod memory;
mod node;
mod outputs;
mod pins;
mod report;
mod run;
mod second_bus;
mod service;
mod settings;
mod setup_error;
#[doc(hidden)]
pub mod stm32;
#[cfg(feature = "time")]
mod timers;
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
pub use self::inputs::Input;
#[cfg(feature = "testing")]
pub(crate) use self::inputs::Page;
#[cfg(feature = "sealed")]
pub use self::key::KeyMemory;
pub use self::memory::Memory;
pub use self::outputs::Output;
#[cfg(feature = "testing")]
pub(crate) use self::pins::PINS;
pub use self::pins::Pin;
pub use self::report::{Reason, Report, Warning};
pub use self::run::Controller;
pub use self::second_bus::SecondBusMemory;
pub use self::service::Button;
pub use self::settings::Settings;
pub use self::setup_error::SetupError;
#[cfg(feature = "witness")]
pub use self::witness::{WitnessController, WitnessMemory};
pub use crate::engine::controller::EXTENDED;
pub use crate::engine::timing::FlashTiming;
#[doc(no_inline)]
pub use crate::transport::can::CanConfig;

/// The most bytes in a classic frame, and in one of CAN FD.
const CLASSIC_DATA: usize = 8;
const FD_DATA: usize = 64;

/// Returns the most bytes in a frame on this bus.
const fn data_limit(bus: CanConfig) -> usize {
    if bus.is_fd() { FD_DATA } else { CLASSIC_DATA }
}
