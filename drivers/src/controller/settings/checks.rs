//! Finds the mistakes in a product's settings.

use quoring_core::{Duration, Instant};

use super::Settings;
use crate::controller::pins::PINS;
use crate::controller::{Board, CommandInput, Input, Output, Pin, SetupError, data_limit};
use crate::engine::controller::{BOARDS, FrameAddress, HIGHEST_BUS_LOAD, ReservedIds, WarningKind, is_valid_health_id};
use crate::typed::TypedState;

/// The lowest CANopen bit rate. A lower value was probably meant as kbit/s.
const LOWEST_BIT_RATE: u32 = 10_000;

impl<S: TypedState, const BYTES: usize, const FRAME: usize> Settings<S, BYTES, FRAME> {
    /// Checks the settings for a memory with this many `peers` and `slots`.
    pub(in crate::controller) fn check(&self, peers: usize, slots: usize) -> Result<(), SetupError> {
        let require = |condition: bool, error: SetupError| if condition { Ok(()) } else { Err(error) };
        require(self.boards > 0 && self.nodes() <= BOARDS.min(peers + 1), SetupError::Boards)?;
        require(self.fixed_machine_id() != Some(0), SetupError::MachineId)?;
        require(is_valid_health_id(FrameAddress::of(self.health_id)), SetupError::HealthId)?;
        let reserved = self.reserved();
        require(reserved.check_service().kind == WarningKind::NONE, SetupError::HealthId)?;
        require(self.buses().all(|(_, bus)| bus.bit_rate() >= LOWEST_BIT_RATE), SetupError::BitRate)?;
        // Such a value was probably meant as milliseconds. No cluster would keep a leader with it.
        require(self.election_timeout.is_none_or(|timeout| timeout.0 > 5000), SetupError::ElectionTimeout)?;
        require(self.bus_load <= HIGHEST_BUS_LOAD, SetupError::BusLoad)?;
        require(self.all_inputs().count().max(self.outputs.len()) <= slots, SetupError::Slots)?;
        let on_second_bus = self.commands.iter().filter(|source| source.as_input().address.bus != 0).count();
        require(on_second_bus == 0 || on_second_bus == self.commands.len(), SetupError::CommandBuses)?;
        if let Some(output) = self.outputs.iter().find(|output| output.period == Duration::ZERO) {
            return Err(SetupError::Period(output.address.id));
        }
        #[cfg(feature = "time")]
        require(self.timers.map_or(0, <[_]>::len) <= slots, SetupError::Slots)?;
        self.check_frames(&reserved, &|row| self.inputs.get(row).copied())?;
        self.check_frames(&reserved, &|row| self.commands.get(row).map(CommandInput::as_input))?;
        let as_input = |output: &Output| Input { address: output.address, ..Input::optional(0, output.size) };
        self.check_frames(&reserved, &|row| self.outputs.get(row).map(as_input))
    }

    /// Checks that the board has each pin, and switches it off.
    pub(in crate::controller) fn check_pins(&self, board: &mut impl Board) -> Result<(), SetupError> {
        let mut is_listed = [false; PINS];
        for &Pin { number, .. } in self.pins {
            let is_new = is_listed.get_mut(usize::from(number)).is_some_and(|it| !core::mem::replace(it, true));
            if !is_new || !board.drive_until(number, Instant(0)) {
                return Err(SetupError::Pin(number));
            }
        }
        Ok(())
    }

    /// Checks that no input or output has more than `limit` bytes.
    pub(in crate::controller) fn check_data_sizes(&self, limit: usize) -> Result<(), SetupError> {
        let mut sizes = self.all_inputs().map(|input| input.size).chain(self.outputs.iter().map(|output| output.size));
        if sizes.all(|size| usize::from(size) <= limit) { Ok(()) } else { Err(SetupError::LongFrameMemory) }
    }

    /// Checks a list of frames, which `frame_at` returns by their position.
    fn check_frames(
        &self,
        reserved: &ReservedIds,
        frame_at: &dyn Fn(usize) -> Option<Input>,
    ) -> Result<(), SetupError> {
        for (row, frame @ Input { address, size, mask, .. }) in (0..).map_while(frame_at).enumerate() {
            let bus =
                if address.bus == 0 { self.bus } else { self.second_bus.ok_or(SetupError::NoSecondBus(address.id))? };
            if usize::from(size) > data_limit(bus) || address.can_id().is_none() {
                return Err(SetupError::Frame(address.id));
            }
            if reserved.overlaps(address, mask) {
                return Err(SetupError::Reserved(address.id));
            }
            if !frame.has_valid_page() {
                return Err(SetupError::Page(address.id));
            }
            if (row + 1..).map_while(frame_at).any(|other| frame.conflicts_with(&other)) {
                return Err(SetupError::Duplicate(address.id));
            }
        }
        Ok(())
    }
}
