//! Finds the mistakes in a product's settings.

use quoring_core::{Duration, Instant};

use super::Settings;
use crate::controller::rust::data_limit;
use crate::controller::{Board, CommandInput, PINS, Pin, SetupError};
use crate::parts::controller::{BOARDS, Declarations, FrameAddress, HIGHEST_BUS_LOAD, Mistake, check_output_load};
use crate::typed::TypedState;

impl<S: TypedState, const BYTES: usize, const FRAME: usize> Settings<S, BYTES, FRAME> {
    /// Checks the settings for a memory with this many `peers` and `slots`.
    pub(in crate::controller) fn check(&self, peers: usize, slots: usize) -> Result<(), SetupError> {
        let require = |condition: bool, error: SetupError| if condition { Ok(()) } else { Err(error) };
        require(self.boards > 0 && self.nodes() <= BOARDS.min(peers + 1), SetupError::Boards)?;
        require(self.fixed_machine_id() != Some(0), SetupError::MachineId)?;
        // Such a value was probably meant as milliseconds. No cluster would keep a leader with it.
        require(self.election_timeout.is_none_or(|timeout| timeout.0 > 5000), SetupError::ElectionTimeout)?;
        require(self.bus_load <= HIGHEST_BUS_LOAD, SetupError::BusLoad)?;
        require(self.slots() <= slots, SetupError::Slots)?;
        let declarations = Declarations {
            health: Some(FrameAddress::of(self.health_id)),
            reserved: self.reserved(),
            bit_rate: self.bus.bit_rate().min(self.second_bus.unwrap_or(self.bus).bit_rate()),
            data_limits: [Some(data_limit(self.bus)), self.second_bus.map(data_limit)],
            inputs: &|row| self.inputs.get(row).copied(),
            commands: &|row| self.commands.get(row).map(CommandInput::as_input),
            outputs: &|row| self.outputs.get(row).copied(),
        };
        declarations.check().map_err(setup_error)?;
        self.buses()
            .try_for_each(|bus| check_output_load(self.outputs.iter().copied(), bus, self.bus_load))
            .map_err(setup_error)?;
        require(self.stop_command.is_some(), SetupError::NoStopCommand)
    }

    /// Returns how many `SLOTS` the memory needs.
    pub(crate) fn slots(&self) -> usize {
        let slots = self.all_inputs().count().max(self.outputs.len());
        #[cfg(feature = "time")]
        let slots = slots.max(self.timers.len());
        slots
    }

    /// Checks that each pin exists and has a release time, and switches it off.
    pub(in crate::controller) fn check_pins(&self, board: &mut impl Board) -> Result<(), SetupError> {
        let mut is_listed = [false; PINS];
        for &Pin { number, release, .. } in self.pins {
            let is_new = is_listed.get_mut(usize::from(number)).is_some_and(|it| !core::mem::replace(it, true));
            if !is_new || !board.drive_until(number, Instant(0)) {
                return Err(SetupError::Pin(number));
            }
            if self.lists_pins && release.or(self.release).is_none() {
                return Err(SetupError::NoRelease(number));
            }
        }
        Ok(())
    }

    /// Checks that no frame expires in a failover, unless it may be lost.
    pub(in crate::controller) fn check_expiries(&self, longest_gap: Duration) -> Result<(), SetupError> {
        let short = self.commands.iter().map(CommandInput::as_input).find(|input| input.expires_within(longest_gap));
        short.map_or(Ok(()), |input| Err(SetupError::Expiry(input.address.id, longest_gap)))
    }

    /// Checks that no input or output has more than `limit` bytes.
    pub(in crate::controller) fn check_data_sizes(&self, limit: usize) -> Result<(), SetupError> {
        let mut sizes = self.all_inputs().map(|input| input.size).chain(self.outputs.iter().map(|output| output.size));
        if sizes.all(|size| usize::from(size) <= limit) { Ok(()) } else { Err(SetupError::LongFrameMemory) }
    }
}

const fn setup_error(mistake: Mistake) -> SetupError {
    match mistake {
        Mistake::HealthId => SetupError::HealthId,
        Mistake::BitRate => SetupError::BitRate,
        Mistake::CommandBuses => SetupError::CommandBuses,
        Mistake::NoBus(frame) => SetupError::NoSecondBus(frame.id),
        Mistake::Frame(frame) => SetupError::Frame(frame.id),
        Mistake::Reserved(frame) => SetupError::Reserved(frame.id),
        Mistake::Page(frame) => SetupError::Page(frame.id),
        Mistake::Duplicate(frame) => SetupError::Duplicate(frame.id),
        Mistake::Period(frame) => SetupError::Period(frame.id),
        Mistake::Timeout(frame) => SetupError::Timeout(frame.id),
        Mistake::OwnFrame(frame) => SetupError::OwnFrame(frame.id),
        Mistake::Load(frame) => SetupError::OutputLoad(frame.id),
    }
}
