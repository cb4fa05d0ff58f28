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
//! | on another chip | a [`Controller`], with your own [`Board`] |

mod binding;
mod board;
mod commands;
mod cycle;
mod flash;
mod hardware;
mod inputs;
mod memory;
mod node;
mod outputs;
mod report;
mod run;
mod service;
mod settings;
#[doc(hidden)]
pub mod stm32;

pub use self::board::{Board, IdFilter};
pub use self::commands::CommandInput;
pub use self::cycle::Cycle;
pub use self::flash::FlashFailed;
pub use self::inputs::Input;
pub use self::memory::Memory;
pub use self::outputs::Output;
pub use self::report::{Reason, Report, Warning};
pub use self::run::Controller;
pub use self::service::Button;
pub use self::settings::{Settings, SetupError};
pub use crate::engine::timing::FlashTiming;
#[doc(no_inline)]
pub use crate::transport::can::CanConfig;

/// The maximum data length of an input or output, in bytes.
const DATA: usize = 8;
