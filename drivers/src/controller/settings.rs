//! The settings of a product, which its firmware and its tests share.

use core::fmt;

use quoring_core::{ClusterId, Config, ConfigError, Duration, NodeId, NodeSet};

use super::{CommandInput, DATA, FlashTiming, IdFilter, Input, Output};
use crate::engine::controller::{
    BOARDS, BoardTiming, CycleSettings, FrameAddress, HIGHEST_BUS_LOAD, ReservedIds, WarningKind, is_valid_health_id,
};
use crate::transport::can::CanConfig;
use crate::typed::TypedState;

/// The service reserves this many identifiers below `health_id`, and as many from there on.
const HEALTH_IDS: u32 = 16;
/// The lowest CANopen bit rate. A lower value was probably meant as kbit/s.
const LOWEST_BIT_RATE: u32 = 10_000;

/// The settings of a product with the state `S`. All its boards use the same.
///
/// The encoded state takes at most `BYTES` bytes: see [the sizes](crate::typed#sizes). `FRAME` is
/// the size of the largest command plus 80, as a multiple of 16 from 128 to 256.
pub struct Settings<S: TypedState + 'static, const BYTES: usize = 64, const FRAME: usize = 128> {
    pub(crate) boards: u8,
    pub(crate) bus: CanConfig,
    pub(crate) health_id: u32,
    pub(crate) inputs: &'static [Input],
    pub(crate) outputs: &'static [Output],
    pub(crate) commands: &'static [CommandInput<S::Command>],
    election_timeout: Option<Duration>,
    bus_load: u8,
    pub(crate) drift_ppm: u32,
    pub(crate) release: Duration,
    pub(crate) snapshot_pages: u16,
    configure: fn(&mut Config),
}

/// Why a controller cannot run with its settings. The text names the fix.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum SetupError {
    /// The number of boards is not 1 to 8, or exceeds `PEERS` + 1 of the [`Memory`](super::Memory).
    Boards,
    /// The board has this id, which is not below the number of boards.
    BoardId(u8),
    /// `health_id` is 0, too high, not a multiple of 16, or too near the identifiers of the bus.
    HealthId,
    /// The bit rate is below 10,000 bit/s.
    BitRate,
    /// The boards reserve the identifier of this frame.
    Reserved(u32),
    /// The frame with this identifier has more than 8 bytes, or an identifier above 29 bits.
    Frame(u32),
    /// Two inputs or two outputs have this identifier.
    Duplicate(u32),
    /// The output with this identifier has the period 0.
    Period(u32),
    /// There are more inputs or outputs than `SLOTS` of the [`Memory`](super::Memory).
    Slots,
    /// The flash has fewer pages than this.
    FlashTooSmall(u32),
    /// The log has this many pages, more than `PAGES` of the [`Memory`](super::Memory).
    FlashTooLarge(u32),
    /// The snapshot pages are too small for the state.
    SnapshotPages,
    /// The election timeout is 5 ms or less.
    ElectionTimeout,
    /// The load of the bus is above 75 percent.
    BusLoad,
    /// The configuration of the node is invalid.
    Config(ConfigError),
    /// The settings of the bus are invalid.
    Bus(crate::transport::can::CanError),
    /// The log does not suit the flash.
    Layout(crate::store::paged::LayoutError),
    /// The board has refused the settings, for this reason.
    Board(&'static str),
}

impl<S: TypedState, const BYTES: usize, const FRAME: usize> Settings<S, BYTES, FRAME> {
    /// Creates the settings for this many `boards`, usually three, on a `bus`.
    ///
    /// The boards reserve two ranges of 32 CAN identifiers: the one that starts at the first
    /// identifier of `bus`, and `health_id - 16..health_id + 16`. `health_id` is a multiple of 16.
    #[must_use]
    pub const fn new(boards: u8, bus: CanConfig, health_id: u32) -> Self {
        Self {
            boards,
            bus,
            health_id,
            inputs: &[],
            outputs: &[],
            commands: &[],
            election_timeout: None,
            bus_load: 50,
            drift_ppm: 200,
            release: Duration::ZERO,
            snapshot_pages: 1,
            configure: |_| {},
        }
    }

    /// Sets the frames that the product reads.
    #[must_use]
    pub const fn with_inputs(self, inputs: &'static [Input]) -> Self {
        Self { inputs, ..self }
    }

    /// Sets the frames that the active board sends.
    #[must_use]
    pub const fn with_outputs(self, outputs: &'static [Output]) -> Self {
        Self { outputs, ..self }
    }

    /// Sets the frames of a tool or a panel that become commands.
    #[must_use]
    pub const fn with_commands(self, commands: &'static [CommandInput<S::Command>]) -> Self {
        Self { commands, ..self }
    }

    /// Sets the release time: how long the load on the pin takes to turn off. The pin goes off this
    /// much earlier, both at a deadline and before another board takes over.
    #[must_use]
    pub const fn with_release(self, release: Duration) -> Self {
        Self { release, ..self }
    }

    /// Sets the bus load from the product's frames and other devices, in percent, up to 75. The
    /// default is 50. A lower load shortens the [failover time](crate::guide::failover).
    #[must_use]
    pub const fn with_bus_load(self, bus_load: u8) -> Self {
        Self { bus_load, ..self }
    }

    /// Sets the election timeout. By default, it is the shortest one that the board's flash and the
    /// bus allow. If the boards have different flash, set the timeout of the slowest.
    #[must_use]
    pub const fn with_election_timeout(self, election_timeout: Duration) -> Self {
        Self { election_timeout: Some(election_timeout), ..self }
    }

    /// Sets the worst error of any board's clock, at any temperature. The default of 200 ppm suits
    /// a crystal, but not a ceramic resonator or an RC oscillator.
    #[must_use]
    pub const fn with_drift_ppm(self, drift_ppm: u32) -> Self {
        Self { drift_ppm, ..self }
    }

    /// Sets the flash pages for each of the two snapshots; by default, 1. They must hold the state
    /// and 1 KiB more. Later firmware cannot change this number.
    #[must_use]
    pub const fn with_snapshot_pages(self, snapshot_pages: u16) -> Self {
        Self { snapshot_pages, ..self }
    }

    /// Lets `configure` change further fields of the node's [`Config`], such as `command_version`.
    /// Its changes of the id, the cluster, the members and the lease have no effect.
    #[must_use]
    pub const fn with_config(self, configure: fn(&mut Config)) -> Self {
        Self { configure, ..self }
    }

    /// Returns the configuration of a board's node, and the worst-case failover time.
    pub(crate) fn config(&self, id: NodeId, flash: FlashTiming) -> Result<(Config, Duration), ConfigError> {
        let (cluster, voters) = (ClusterId(0), NodeSet::first(self.boards.into()));
        let mut config = Config::new(id, cluster, voters);
        config.lease_drift = Some(self.drift_ppm);
        let Self { snapshot_pages, bus, bus_load, release, .. } = *self;
        let timing =
            BoardTiming { flash, snapshot_pages, bus, bus_load, message_size: FRAME as u16, has_key: false, release };
        match self.election_timeout {
            Some(timeout) => config.set_election_timeout(timeout),
            None => timing.derive_timeouts(&mut config)?,
        }
        #[cfg(feature = "time")]
        {
            config.time_stamps = true;
        }
        (self.configure)(&mut config);
        (config.id, config.cluster, config.voters, config.spares) = (id, cluster, voters, NodeSet::EMPTY);
        config.lease_drift = Some(self.drift_ppm);
        config.validate()?;
        Ok((config, timing.node_timing(&config).longest_gap(&config)))
    }

    pub(super) fn for_cycles(&self, config: &Config, port_margin: Duration) -> CycleSettings {
        let Config { election_timeout, heartbeat_interval, .. } = *config;
        CycleSettings {
            election_timeout,
            heartbeat_interval,
            release: self.release,
            declared_margin: Some(port_margin),
            reserved: self.reserved(),
        }
    }

    fn reserved(&self) -> ReservedIds {
        let mut reserved = ReservedIds::default();
        reserved.add_cluster(FrameAddress { id: self.bus.first_id(), is_extended: self.bus.is_extended(), bus: 0 });
        reserved.add_service(FrameAddress::of(self.health_id));
        reserved
    }

    /// Returns the inputs, and then the command inputs.
    pub(super) fn all_inputs(&self) -> impl Iterator<Item = Input> + Clone {
        self.inputs.iter().copied().chain(self.commands.iter().map(CommandInput::as_input))
    }

    /// Returns the identifiers that a board must receive besides those of the cluster.
    pub(super) fn filters(&self) -> impl Iterator<Item = IdFilter> {
        // Each half is aligned, so that a hardware mask matches it exactly.
        let health = FrameAddress::of(self.health_id);
        let service = [FrameAddress { id: health.id - HEALTH_IDS, ..health }, health];
        let inputs = self.all_inputs().map(|input| (input.address, 1));
        let ranges = service.into_iter().map(|first| (first, HEALTH_IDS as u8)).chain(inputs);
        ranges.filter_map(|(first, count)| Some(IdFilter { first: first.can_id()?, count }))
    }

    /// Checks the settings for a memory with this many `peers` and `slots`.
    pub(super) fn check(&self, peers: usize, slots: usize) -> Result<(), SetupError> {
        let require = |condition: bool, error: SetupError| if condition { Ok(()) } else { Err(error) };
        require((1..=BOARDS.min(peers + 1)).contains(&self.boards.into()), SetupError::Boards)?;
        require(is_valid_health_id(FrameAddress::of(self.health_id)), SetupError::HealthId)?;
        let reserved = self.reserved();
        require(reserved.check_service().kind == WarningKind::NONE, SetupError::HealthId)?;
        require(self.bus.bit_rate() >= LOWEST_BIT_RATE, SetupError::BitRate)?;
        // Such a value was probably meant as milliseconds. No cluster would keep a leader with it.
        require(self.election_timeout.is_none_or(|timeout| timeout.0 > 5000), SetupError::ElectionTimeout)?;
        require(self.bus_load <= HIGHEST_BUS_LOAD, SetupError::BusLoad)?;
        require(self.all_inputs().count().max(self.outputs.len()) <= slots, SetupError::Slots)?;
        if let Some(output) = self.outputs.iter().find(|output| output.period == Duration::ZERO) {
            return Err(SetupError::Period(output.address.id));
        }
        check_frames(&reserved, self.inputs.iter().map(|input| (input.address, input.size)))?;
        check_frames(
            &reserved,
            self.commands.iter().map(CommandInput::as_input).map(|input| (input.address, input.size)),
        )?;
        check_frames(&reserved, self.outputs.iter().map(|output| (output.address, output.size)))
    }
}

fn check_frames(
    reserved: &ReservedIds,
    mut frames: impl Iterator<Item = (FrameAddress, u8)> + Clone,
) -> Result<(), SetupError> {
    while let Some((address, size)) = frames.next() {
        if usize::from(size) > DATA || address.can_id().is_none() {
            return Err(SetupError::Frame(address.id));
        }
        if reserved.contains(address) {
            return Err(SetupError::Reserved(address.id));
        }
        if frames.clone().any(|(other, _)| other == address) {
            return Err(SetupError::Duplicate(address.id));
        }
    }
    Ok(())
}

impl<S: TypedState, const BYTES: usize, const FRAME: usize> Clone for Settings<S, BYTES, FRAME> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<S: TypedState, const BYTES: usize, const FRAME: usize> Copy for Settings<S, BYTES, FRAME> {}

impl<S: TypedState, const BYTES: usize, const FRAME: usize> fmt::Debug for Settings<S, BYTES, FRAME> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings").field("boards", &self.boards).field("bus", &self.bus).finish_non_exhaustive()
    }
}

impl fmt::Display for SetupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Boards => f.write_str("a machine has 1 to 8 boards: for more than 3, raise `PEERS` of `Memory`"),
            Self::BoardId(id) => write!(f, "the board id {id} is not below the number of boards: check the jumpers"),
            Self::HealthId => f.write_str(
                "`health_id` must be a multiple of 16 above 0, and its 32 identifiers must not overlap those of the bus",
            ),
            Self::BitRate => f.write_str("the bit rate is too low: give it in bit/s, such as 250_000"),
            Self::Reserved(id) => write!(
                f,
                "the identifier {id:#x} is reserved: the boards use 32 from the first one of the bus, and 32 around \
                 `health_id`; move the frame or that range"
            ),
            Self::Frame(id) => write!(f, "the frame {id:#x} may have at most 8 bytes and an identifier of 29 bits"),
            Self::Duplicate(id) => write!(f, "the settings list the frame {id:#x} twice: remove one"),
            Self::Period(id) => write!(f, "the output {id:#x} needs a period above 0"),
            Self::Slots => f.write_str("there are too many inputs or outputs: raise `SLOTS` of `Memory`"),
            Self::FlashTooSmall(pages) => {
                write!(f, "the flash for the log is too small: give it {pages} pages or more")
            }
            Self::FlashTooLarge(pages) => write!(f, "the log has {pages} pages: raise `PAGES` of `Memory` to that"),
            Self::SnapshotPages => f.write_str("the state does not fit into a snapshot: call `with_snapshot_pages`"),
            Self::ElectionTimeout => {
                f.write_str("the election timeout must be above 5 ms: use `Duration::from_millis`")
            }
            Self::BusLoad => f.write_str("the bus load must be at most 75 percent: use a higher bit rate"),
            Self::Config(error) => error.fmt(f),
            Self::Bus(error) => error.fmt(f),
            Self::Layout(error) => error.fmt(f),
            Self::Board(text) => f.write_str(text),
        }
    }
}

impl core::error::Error for SetupError {}
