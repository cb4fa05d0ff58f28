//! The nodes and controllers of the last release.

#[path = "controller.rs"]
pub mod controller;
#[path = "node.rs"]
pub mod node;

use quoring::clock::OnBoard;
use quoring::controller::{Board, CanConfig, FlashTiming, IdFilter, Settings};
use quoring::plain::Uptime;
use quoring::transport::can::{CanFrame, NotSent};
use quoring::{Duration, Instant};
use quoring_old as quoring;

use self::controller::Hardware;
use crate::machine::Doser;

/// The release needs no further declarations.
const fn upgrade(settings: Settings<Doser>) -> Settings<Doser> {
    settings
}

const fn upgrade_node(_: &mut quoring::Config) {}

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

    fn start_can(&mut self, _: CanConfig, _: &mut dyn Iterator<Item = IdFilter>) -> Result<Self, &'static str> {
        Ok(self.port(0))
    }

    fn start_second_can(&mut self, _: CanConfig, _: &mut dyn Iterator<Item = IdFilter>) -> Result<Self, &'static str> {
        Ok(self.port(1))
    }

    fn send_until(&mut self, frame: &CanFrame, _: Instant) -> Result<(), NotSent> {
        self.send(0, frame);
        Ok(())
    }

    fn send_second_until(&mut self, frame: &CanFrame, _: Instant) -> Result<(), NotSent> {
        self.send(1, frame);
        Ok(())
    }

    fn drive_until(&mut self, end: Instant) {
        self.slot().pin_end.set(end.0);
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
