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
//! | timed outputs | `Settings::with_timers`, with the feature `time` |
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

// Both languages share the modules here, each of which has the declaration, the state and the rules
// of one subject. Start reading at `cycle`. `rust` is the binding for Rust, and the module
// `controller` of the C library is the one for C.
pub(crate) mod binding;
pub(crate) mod commands;
pub(crate) mod cycle;
mod entry_rate;
pub(crate) mod error_code;
mod error_text;
mod gate;
pub(crate) mod health;
pub(crate) mod identifiers;
pub(crate) mod inputs;
pub(crate) mod maintenance;
pub(crate) mod outputs;
pub(crate) mod pins;
#[cfg(feature = "controller")]
mod rust;
pub(crate) mod setup;
#[cfg(feature = "can")]
pub(crate) mod timeouts;
#[cfg(feature = "time")]
pub(crate) mod timers;
pub(crate) mod warning;

#[cfg(feature = "controller")]
pub use self::rust::*;

/// The maximum number of CAN buses of a board.
pub(crate) const BUSES: usize = 2;

/// The most bytes in a classic frame, and in one of CAN FD.
const CLASSIC_DATA: usize = 8;
const FD_DATA: usize = 64;
