//! What a controller needs from the hardware.

use quoring_core::{Duration, Instant};
use quoring_ports::{Clock, Medium};

use super::{FlashTiming, IdMask};
use crate::transport::can::{CanConfig, CanFrame, CanPort, NotSent};

/// The hardware of one board. Implement it only for a chip that
/// [`stm32_board!`](crate::stm32_board) does not support: see [Board
/// bring-up](crate::guide::board).
pub trait Board {
    /// The flash for the log, such as `store::nor::Nor`. The controller uses all its pages, and
    /// needs six or more.
    type Flash: Medium;

    /// The CAN driver, usually a reference to a [`SharedPort`](crate::transport::can::SharedPort).
    /// Any other one should count its [`withdrawals`](CanPort::withdrawals).
    type Port: CanPort;

    /// A hardware counter that never stops, inside an [`OnBoard`](crate::clock::OnBoard).
    type Clock: Clock + Clone;

    /// Returns the board's position in the machine, from 0, as read from jumpers or the backplane.
    fn id(&self) -> u8;

    /// Returns the clock.
    fn clock(&self) -> Self::Clock;

    /// Returns the flash.
    fn flash(&mut self) -> &mut Self::Flash;

    /// Returns the worst-case flash timing from the data sheet. The timeouts are derived from it.
    fn flash_timing(&self) -> FlashTiming;

    /// Starts the CAN controller of the bus with this `number`. It is called once for bus 0, and
    /// then once for bus 1 if the settings have a second bus. If the two drivers have different
    /// types, make [`Port`](Self::Port) an enum.
    ///
    /// The port must receive the cluster's frames and all that match one of `commands` or `others`.
    /// It may receive more.
    ///
    /// If an erase stalls the chip, and the CAN controller has two receive FIFOs, give one to the
    /// frames that match `commands`, so that other frames cannot crowd out a STOP. If it overruns,
    /// keep the newest frame.
    ///
    /// The port must return the command frames in bus order, and **each one before any frame that
    /// followed it on the bus**. Otherwise a command can take effect twice. So read the other FIFO
    /// only while the command FIFO is empty.
    ///
    /// # Errors
    /// The cause and the fix, if the board has no such bus, or does not support its settings.
    fn start_can(
        &mut self,
        number: u8,
        bus: CanConfig,
        commands: &mut dyn Iterator<Item = IdMask>,
        others: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<Self::Port, &'static str>;

    /// Sends a frame on the bus with this `number`, which has been started. Withdraws it if it
    /// cannot arrive by `end`, even if the program hangs. A frame of up to 8 bytes is a classic
    /// one, also on a CAN FD bus. See
    /// [`SharedPort::send_until`](crate::transport::can::SharedPort::send_until).
    ///
    /// # Errors
    /// See [`NotSent`].
    fn send_until(&mut self, number: u8, frame: &CanFrame, end: Instant) -> Result<(), NotSent>;

    /// Returns whether a CAN controller or its driver may have lost a frame of a command input
    /// since the last call. The controller then warns of a dropped command, which may be a STOP.
    ///
    /// Report an overrun of any FIFO or queue that command frames pass through. If a driver drops
    /// frames silently, report that its queue was found full.
    fn take_command_overrun(&mut self) -> bool;

    /// Keeps the output [pin](super::Pin) with this `number` on until `end`, or switches it off if
    /// that has passed. The latest call wins, also with an earlier `end`. A hardware timer must
    /// switch the pin off, even if the program hangs.
    ///
    /// Pins are numbered from 0. Returns `false`, and drives nothing, if the board lacks this pin.
    fn drive_until(&mut self, number: u8, end: Instant) -> bool;

    /// Returns the maximum time by which a frame is withdrawn, or a pin goes off, before its
    /// `end`. With two buses, it is the larger of their margins.
    fn margin(&self) -> Duration;

    /// Feeds the watchdog. It is called in each cycle, and during long flash operations.
    fn feed_watchdog(&mut self);

    /// Returns whether the BEGIN button is pressed.
    fn is_begin_pressed(&mut self) -> bool;

    /// Returns whether the ERASE button is pressed.
    fn is_erase_pressed(&mut self) -> bool;

    /// Resets the chip, after an erase or a rescue.
    fn reset(&mut self);
}
