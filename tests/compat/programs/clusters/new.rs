//! The nodes and controllers of the working tree.

#[path = "controller.rs"]
pub mod controller;
#[path = "node.rs"]
pub mod node;

use ::quoring;
use quoring::clock::OnBoard;
use quoring::controller::{Board, CanConfig, FlashTiming, IdMask, Settings};
use quoring::plain::Uptime;
use quoring::transport::can::{CanFrame, NotSent};
use quoring::{Duration, Instant};

use self::controller::Hardware;
use crate::machine::{Command, Doser};

/// Adds the declarations that the upgrade steps name.
const fn upgrade(settings: Settings<Doser>) -> Settings<Doser> {
    settings.with_stop_command(&Command::Stop).with_release(Duration::ZERO)
}

const fn upgrade_node(config: &mut quoring::Config) {
    config.without_commissioning = true;
}

impl Board for Hardware {
    type Flash = Self;
    type Port = Self;
    type Clock = OnBoard<Uptime>;

    fn id(&self) -> u8 {
        self.board as u8
    }

    fn clock(&self) -> Self::Clock {
        self.new_clock()
    }

    fn flash(&mut self) -> &mut Self {
        self
    }

    fn flash_timing(&self) -> FlashTiming {
        FlashTiming::STM32G0
    }

    fn start_can(
        &mut self,
        bus: u8,
        _: CanConfig,
        _: &mut dyn Iterator<Item = IdMask>,
        _: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<Self, &'static str> {
        Ok(self.port(bus.into()))
    }

    fn send_until(&mut self, bus: u8, frame: &CanFrame, _: Instant) -> Result<(), NotSent> {
        self.send(bus.into(), frame);
        Ok(())
    }

    fn take_command_overrun(&mut self) -> bool {
        false // the inboxes have no limit
    }

    fn drive_until(&mut self, pin: u8, end: Instant) -> bool {
        if pin == 0 {
            self.slot().pin_end.set(end.0);
        }
        pin == 0
    }

    fn margin(&self) -> Duration {
        Duration::ZERO
    }

    fn feed_watchdog(&mut self) {}

    fn is_begin_pressed(&mut self) -> bool {
        self.slot().is_begin_pressed.get()
    }

    fn is_erase_pressed(&mut self) -> bool {
        false
    }

    fn reset(&mut self) {
        panic!("board {} resets", self.board)
    }
}
