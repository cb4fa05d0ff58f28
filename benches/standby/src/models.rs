//! The models of CAN and RS-485 on which the transports are tested.

#![allow(dead_code, unreachable_pub)] // Only the tests use their faults.

#[path = "../../../drivers/tests/can/bus.rs"]
pub(crate) mod bus;
#[path = "../../../drivers/tests/links/rs485.rs"]
pub(crate) mod rs485;
#[path = "../../../drivers/tests/can/timing.rs"]
pub(crate) mod timing;
#[path = "../../../drivers/tests/links/uart.rs"]
mod uart;
