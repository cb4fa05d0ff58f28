//! What a controller needs from the hardware.

use quoring_core::{Duration, Instant};
use quoring_ports::{Clock, Medium};

use super::{FlashTiming, IdFilter, IdMask};
use crate::transport::can::{CanConfig, CanFrame, CanPort, NotSent};

/// The error of a board with one CAN controller.
pub const NO_SECOND_CAN: &str = "the board has no second CAN controller: add `second_can` to `stm32_board!`, or implement `Board::start_second_can`";

const NO_MASKS: &str =
    "an input has a mask, but the board takes only ranges of identifiers: implement `Board::start_can_with_commands`";

/// The hardware of one board. Implement it only for a chip that
/// [`stm32_board!`](crate::stm32_board) does not support: see [Board
/// bring-up](crate::guide::board).
pub trait Board {
    /// The flash for the log, such as `store::nor::Nor`. The controller uses all its pages, and
    /// needs six or more.
    type Flash: Medium;

    /// The CAN driver, usually a reference to a [`SharedPort`](crate::transport::can::SharedPort).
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

    /// Starts the CAN controller. It is called once. The port must receive the cluster's frames and
    /// all that match one of the `filters`, and may receive others.
    ///
    /// # Errors
    /// The cause and the fix, if the hardware does not support this bus.
    fn start_can(
        &mut self,
        bus: CanConfig,
        filters: &mut dyn Iterator<Item = IdFilter>,
    ) -> Result<Self::Port, &'static str>;

    /// Sends a frame, and withdraws it if it cannot arrive by `end`, even if the program hangs. A
    /// frame of up to 8 bytes is a classic one, also on a CAN FD bus. See
    /// [`SharedPort::send_until`](crate::transport::can::SharedPort::send_until).
    ///
    /// # Errors
    /// See [`NotSent`].
    fn send_until(&mut self, frame: &CanFrame, end: Instant) -> Result<(), NotSent>;

    /// Like [`start_can`](Self::start_can), for the second bus. It is called only if the settings
    /// have one, after `start_can`. If the two drivers have different types, make
    /// [`Port`](Self::Port) an enum.
    ///
    /// # Errors
    /// The cause and the fix. By default, the board has no second CAN controller.
    fn start_second_can(
        &mut self,
        bus: CanConfig,
        filters: &mut dyn Iterator<Item = IdFilter>,
    ) -> Result<Self::Port, &'static str> {
        let _ = (bus, filters);
        Err(NO_SECOND_CAN)
    }

    /// Like [`send_until`](Self::send_until), for the second bus. Implement it together with
    /// [`start_second_can`](Self::start_second_can).
    ///
    /// # Errors
    /// See [`NotSent`].
    fn send_second_until(&mut self, frame: &CanFrame, end: Instant) -> Result<(), NotSent> {
        let _ = (frame, end);
        Err(NotSent::Full)
    }

    /// Starts the CAN controller of the bus with this `number`, 0 or 1. By default, it passes all
    /// filters to [`start_can`](Self::start_can) or [`start_second_can`](Self::start_second_can).
    ///
    /// Implement it for [an input with a mask](super::Input::with_mask), which is not a range,
    /// unless the board ignores the filters and receives all frames.
    ///
    /// Also implement it if an erase stalls the chip, and the CAN controller has two receive FIFOs.
    /// Give one to the frames that match `commands`, so that other frames cannot crowd out a STOP.
    /// If it overruns, keep the newest frame.
    ///
    /// The port must return the command frames in bus order, and **each one before any frame that
    /// followed it on the bus**. Otherwise a command can take effect twice. So read the other FIFO
    /// only while the command FIFO is empty.
    ///
    /// # Errors
    /// The cause and the fix, if the hardware does not support this bus.
    fn start_can_with_commands(
        &mut self,
        number: u8,
        bus: CanConfig,
        commands: &mut dyn Iterator<Item = IdMask>,
        others: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<Self::Port, &'static str> {
        let mut has_mask = false;
        let filters = &mut others.chain(commands).filter_map(|filter| {
            let range = filter.as_range();
            has_mask |= range.is_none();
            range
        });
        let port = if number == 0 { self.start_can(bus, filters) } else { self.start_second_can(bus, filters) };
        if has_mask { Err(NO_MASKS) } else { port }
    }

    /// Returns whether the CAN controller or its driver has lost a frame of a command input since
    /// the last call. The controller then warns of a dropped command.
    fn take_command_overrun(&mut self) -> bool {
        false
    }

    /// Keeps output pin 0 on until `end`, or switches it off if that has passed. A hardware timer
    /// must switch it off, even if the program hangs.
    fn drive_until(&mut self, end: Instant);

    /// Does the same for a further [pin](super::Pin), numbered from 1. Returns whether the board
    /// has that pin; by default, it has none.
    fn drive_pin_until(&mut self, number: u8, end: Instant) -> bool {
        let _ = (number, end);
        false
    }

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
