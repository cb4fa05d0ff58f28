//! A complete hot-standby controller: one board of several drives the output, and another one takes
//! over when it fails. [The tutorial](crate::guide::integration) builds a product with it.
//!
//! You write a [state](crate::typed::TypedState), the [`Settings`], and a function that gets each
//! [`Cycle`]. The [`Controller`] replicates the state, monitors the inputs, ends the outputs in
//! time, feeds the watchdog, sends the health frames, and serves the buttons BEGIN and ERASE.
//!
//! | to run it | pass the settings and your function to |
//! |---|---|
//! | in a host test | `testing::Machine` |
//! | on an STM32 | a [`Controller`], with a board from `stm32_board!` |
//! | on another chip | a [`Controller`], with your own [`Board`] |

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
mod steps;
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

/// The most data bytes in an input or an output.
const DATA: usize = 8;
