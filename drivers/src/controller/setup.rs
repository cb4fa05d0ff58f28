//! The mistakes in a product's declarations with which a controller does not start.

use quoring_core::Duration;

use super::identifiers::{FrameAddress, ReservedIds};
use super::inputs::{Input, InputKind};
use super::maintenance::is_valid_health_id;
use super::outputs::Output;
use super::{BUSES, CLASSIC_DATA};

/// The lowest CANopen bit rate. A lower value was probably meant as kbit/s.
const LOWEST_BIT_RATE: u32 = 10_000;

/// A mistake, with the frame that it concerns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mistake {
    /// The health identifier is invalid, or too near the identifiers of the cluster.
    HealthId,
    /// A bit rate is below 10,000 bit/s.
    BitRate,
    /// The command inputs are on different buses, so their frames have no common order.
    CommandBuses,
    /// The board lacks the bus.
    NoBus(FrameAddress),
    /// The frame is too long for its bus, or its identifier for its format.
    Frame(FrameAddress),
    /// The cluster or the maintenance part reserves an identifier that matches.
    Reserved(FrameAddress),
    /// No frame can be on the page of this input.
    Page(FrameAddress),
    /// The frame is declared twice, or would become two commands.
    Duplicate(FrameAddress),
    /// The output has the period 0.
    Period(FrameAddress),
    /// The input has the timeout 0.
    Timeout(FrameAddress),
    /// An output has the only identifier of this input or command input.
    OwnFrame(FrameAddress),
    /// The periodic outputs up to this one exceed the declared load of their bus.
    Load(FrameAddress),
}

/// What a product declares. Each function returns the item at a position, from 0.
#[expect(missing_debug_implementations, reason = "it consists of functions")]
pub struct Declarations<'d> {
    /// The health frame of board 0, if there is a maintenance part.
    pub health: Option<FrameAddress>,
    /// The identifiers of the cluster and the maintenance part.
    pub reserved: ReservedIds,
    /// The bit rate of the slowest bus.
    pub bit_rate: u32,
    /// The most bytes in a frame on each bus that the board has.
    pub data_limits: [Option<usize>; BUSES],
    /// The inputs.
    pub inputs: &'d dyn Fn(usize) -> Option<Input>,
    /// The command inputs.
    pub commands: &'d dyn Fn(usize) -> Option<Input>,
    /// The outputs.
    pub outputs: &'d dyn Fn(usize) -> Option<Output>,
}

impl Declarations<'_> {
    /// Checks all declarations.
    ///
    /// # Errors
    /// The first mistake.
    pub fn check(&self) -> Result<(), Mistake> {
        require(self.health.is_none_or(is_valid_health_id), Mistake::HealthId)?;
        require(!self.reserved.overlaps_maintenance(), Mistake::HealthId)?;
        require(self.bit_rate >= LOWEST_BIT_RATE, Mistake::BitRate)?;
        let first_bus = (self.commands)(0).map(|input| input.address.bus);
        require(all(self.commands, 0).all(|input| Some(input.address.bus) == first_bus), Mistake::CommandBuses)?;
        for Output { address, size, period, is_fd, .. } in all(self.outputs, 0) {
            require(period != Duration::ZERO, Mistake::Period(address))?;
            require(is_fd || usize::from(size) <= CLASSIC_DATA, Mistake::Frame(address))?;
        }
        self.check_frames(self.inputs)?;
        for Input { address, timeout, .. } in all(self.inputs, 0) {
            require(timeout != Duration::ZERO, Mistake::Timeout(address))?;
        }
        self.check_frames(self.commands)?;
        // The other boards would take the output for the device's frame.
        for input in all(self.inputs, 0).chain(all(self.commands, 0)) {
            let is_sent = all(self.outputs, 0).any(|output| output.address == input.address);
            require(!is_sent || input.has_mask() || input.kind == InputKind::Live, Mistake::OwnFrame(input.address))?;
        }
        let as_input =
            |output: Output| Input::of_kind(InputKind::Optional, output.address, output.size, Duration::ZERO);
        self.check_frames(&|position| (self.outputs)(position).map(as_input))
    }

    fn check_frames(&self, frames: &dyn Fn(usize) -> Option<Input>) -> Result<(), Mistake> {
        for (position, frame @ Input { address, size, mask, .. }) in all(frames, 0).enumerate() {
            let limit = self.data_limits.get(usize::from(address.bus)).copied().flatten();
            let limit = limit.ok_or(Mistake::NoBus(address))?;
            require(usize::from(size) <= limit && address.id <= address.all_bits(), Mistake::Frame(address))?;
            require(!self.reserved.overlaps(address, mask), Mistake::Reserved(address))?;
            require(frame.has_valid_page(), Mistake::Page(address))?;
            require(!all(frames, position + 1).any(|other| frame.conflicts_with(&other)), Mistake::Duplicate(address))?;
        }
        Ok(())
    }
}

fn all<T>(items: &dyn Fn(usize) -> Option<T>, first: usize) -> impl Iterator<Item = T> {
    (first..usize::MAX).map_while(items)
}

const fn require(condition: bool, mistake: Mistake) -> Result<(), Mistake> {
    if condition { Ok(()) } else { Err(mistake) }
}
