//! The settings of a product, which its firmware and its tests share.

mod checks;

use core::fmt;

use quoring_core::{ClusterId, Config, ConfigError, Duration, NodeId, NodeSet};
use quoring_ports::Medium;

use super::SetupError;
use super::{Board, CommandInput, FlashTiming, IdMask, Input, Output, Pin};
use crate::parts::controller::{BoardTiming, CycleSettings, DEFAULT_BUS_LOAD, FrameAddress, ReservedIds};
use crate::transport::can::CanConfig;
use crate::typed::TypedState;

/// Maintenance reserves this many identifiers below `health_id`, and as many from there on.
const HEALTH_IDS: u32 = 16;
const ONE_PIN: &[Pin] = &[Pin::new(0)];

/// Returns one deadline of a state.
#[cfg(feature = "time")]
type DeadlineOf<S> = fn(&S) -> Option<crate::Timestamp>;

type RepeatFilter<S> = fn(&S, &<S as TypedState>::Command) -> bool;

/// The settings of a product with the state `S`. All its boards use the same.
///
/// The encoded state and each command take at most `BYTES` bytes: see
/// [the sizes](crate::typed#sizes). `FRAME` is at least the size of the largest command plus 80, or
/// 96 with a key, as a multiple of 16 from 128 to 256. `testing::Machine` checks both.
pub struct Settings<S: TypedState + 'static, const BYTES: usize = 64, const FRAME: usize = 128> {
    pub(crate) boards: u8,
    pub(crate) bus: CanConfig,
    pub(crate) second_bus: Option<CanConfig>,
    #[cfg(feature = "sealed")]
    pub(crate) key: Option<[u8; 16]>,
    /// The machine id, if there is a witness.
    pub(crate) witness: Option<u32>,
    pub(crate) health_id: u32,
    pub(crate) inputs: &'static [Input],
    pub(crate) outputs: &'static [Output],
    pub(crate) commands: &'static [CommandInput<S::Command>],
    /// `None` until the product has declared whether it has one.
    pub(crate) stop_command: Option<Option<&'static S::Command>>,
    pub(crate) pins: &'static [Pin],
    /// Whether the product has listed its pins. It need not use the default pin.
    lists_pins: bool,
    #[cfg(feature = "time")]
    pub(super) timers: &'static [DeadlineOf<S>],
    pub(super) is_repeat: Option<RepeatFilter<S>>,
    election_timeout: Option<Duration>,
    bus_load: u8,
    pub(crate) drift_ppm: u32,
    /// The release time of each pin without its own, if the product has declared one.
    release: Option<Duration>,
    pub(crate) snapshot_pages: u16,
    configure: fn(&mut Config),
}

impl<S: TypedState, const BYTES: usize, const FRAME: usize> Settings<S, BYTES, FRAME> {
    /// Creates the settings for this many `boards`, usually three, on a `bus`.
    ///
    /// The boards reserve two ranges of 32 CAN identifiers: the one that starts at the first
    /// identifier of `bus`, and `health_id - 16..health_id + 16`. `health_id` is a multiple of 16.
    ///
    /// On a J1939 bus, 11-bit identifiers for both ranges cannot collide with any parameter group.
    ///
    /// Each product must also call [`with_stop_command`](Self::with_stop_command) or
    /// [`without_stop_command`](Self::without_stop_command).
    #[must_use]
    pub const fn new(boards: u8, bus: CanConfig, health_id: u32) -> Self {
        Self {
            boards,
            bus,
            second_bus: None,
            #[cfg(feature = "sealed")]
            key: None,
            witness: None,
            health_id,
            inputs: &[],
            outputs: &[],
            commands: &[],
            stop_command: None,
            pins: ONE_PIN,
            lists_pins: false,
            #[cfg(feature = "time")]
            timers: &[],
            is_repeat: None,
            election_timeout: None,
            bus_load: DEFAULT_BUS_LOAD,
            drift_ppm: 200,
            release: None,
            snapshot_pages: 1,
            configure: |_| {},
        }
    }

    /// Names the command that the controller applies when it cannot be sure that it has obeyed all
    /// others: see [`StopCause`](super::StopCause). It must be safe in any state, and harmless if
    /// it is applied twice. Usually it is the operator's STOP. In an update, the old firmware must
    /// know it too: a board that cannot apply its stop does not drive.
    #[must_use]
    pub const fn with_stop_command(self, command: &'static S::Command) -> Self {
        Self { stop_command: Some(Some(command)), ..self }
    }

    /// Declares that no command switches an output off, because the outputs follow only the inputs.
    /// A lost command then causes only a warning.
    #[must_use]
    pub const fn without_stop_command(self) -> Self {
        Self { stop_command: Some(None), ..self }
    }

    /// Sets the frames that the product reads. With command inputs and live outputs, there may be
    /// eight, unless the firmware raises `SLOTS` of its [`Memory`](super::Memory).
    #[must_use]
    pub const fn with_inputs(self, inputs: &'static [Input]) -> Self {
        Self { inputs, ..self }
    }

    /// Sets the frames that the active board sends.
    #[must_use]
    pub const fn with_outputs(self, outputs: &'static [Output]) -> Self {
        Self { outputs, ..self }
    }

    /// Sets the output pins. By default, there is only pin 0. Each pin needs
    /// [a release time](Self::with_release).
    #[must_use]
    pub const fn with_pins(self, pins: &'static [Pin]) -> Self {
        Self { pins, lists_pins: true, ..self }
    }

    /// Gives each deadline that ends an output a local timer of its own, for
    /// [`Cycle::deadline`](super::Cycle::deadline) or [`deadline_of`](super::Cycle::deadline_of).
    /// Each function returns one field of the state, never the earlier of two.
    /// [`next_deadline`](TypedState::next_deadline) still returns the earliest of all deadlines.
    ///
    /// A board that restarts treats these deadlines as passed until they change, and meanwhile
    /// yields to other boards. So do not list a schedule, which only starts something.
    ///
    /// ```
    /// # use quoring::controller::{CanConfig, Cycle, Pin, Settings};
    /// # use quoring::{Duration, Timestamp};
    /// # const BUS: CanConfig = CanConfig::standard(0x680, 250_000);
    /// # #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// struct Doser { valve_end: Option<Timestamp>, horn_end: Option<Timestamp> }
    /// # impl quoring::typed::TypedState for Doser {
    /// #     type Command = ();
    /// #     type Reply = ();
    /// #     fn apply(&mut self, _: ()) {}
    /// # }
    ///
    /// const VALVE: Pin = Pin::new(0);
    /// const HORN: Pin = Pin::new(1);
    /// const SETTINGS: Settings<Doser> = Settings::<Doser>::new(3, BUS, 0x6C0)
    ///     .with_pins(&[VALVE, HORN])
    ///     .with_release(Duration::from_millis(5))
    ///     .with_timers(&[|doser| doser.valve_end, |doser| doser.horn_end]);
    ///
    /// fn control(cycle: &mut Cycle<Doser>) {
    ///     cycle.drive_until(VALVE, cycle.deadline_of(cycle.state().valve_end));
    ///     cycle.drive_until(HORN, cycle.deadline_of(cycle.state().horn_end));
    /// }
    /// ```
    #[cfg(feature = "time")]
    #[must_use]
    pub const fn with_timers(self, deadlines: &'static [fn(&S) -> Option<crate::Timestamp>]) -> Self {
        Self { timers: deadlines, ..self }
    }

    /// Sets the frames of a tool or a panel that become commands.
    #[must_use]
    pub const fn with_commands(self, commands: &'static [CommandInput<S::Command>]) -> Self {
        Self { commands, ..self }
    }

    /// Lets the command inputs act only on a change, for a keypad that repeats its frame. A frame
    /// is ignored if `is_repeat` finds that the state already reflects its command, so it causes no
    /// flash wear. Each change takes effect once, even across a failover or a blackout.
    ///
    /// Keep the key's position in the state, apart from what it controls. Otherwise the next frame
    /// would undo a trip.
    ///
    /// ```
    /// # use quoring::controller::{CanConfig, CommandInput, Settings};
    /// # use serde::{Deserialize, Serialize};
    /// # const BUS: CanConfig = CanConfig::standard(0x680, 250_000);
    /// #[derive(Default, Serialize, Deserialize)]
    /// struct Heater { switch: bool, is_on: bool }
    /// #[derive(Serialize, Deserialize)]
    /// enum Command { Switch(bool), Trip }
    ///
    /// impl quoring::typed::TypedState for Heater {
    ///     type Command = Command;
    ///     type Reply = ();
    ///
    ///     fn apply(&mut self, command: Command) {
    ///         match command {
    ///             Command::Switch(position) => (self.switch, self.is_on) = (position, position),
    ///             Command::Trip => self.is_on = false,
    ///         }
    ///     }
    /// }
    ///
    /// const SETTINGS: Settings<Heater> = Settings::<Heater>::new(3, BUS, 0x6C0)
    ///     .with_commands(&[CommandInput::new(0x210, 1, |it| Some(Command::Switch(it[0] == 1)))])
    ///     .with_stop_command(&Command::Trip)
    ///     .with_repeat_filter(|heater, command| match command {
    ///         Command::Switch(position) => *position == heater.switch,
    ///         Command::Trip => false,
    ///     });
    /// ```
    #[must_use]
    pub const fn with_repeat_filter(self, is_repeat: fn(&S, &S::Command) -> bool) -> Self {
        Self { is_repeat: Some(is_repeat), ..self }
    }

    /// Adds a second bus, so that one broken cable does not stop the machine. The boards send their
    /// own frames on both buses, and reserve the same kinds of identifiers on both. An input or
    /// output is on the first bus, unless you call its `on_second_bus`. A board that cannot send on
    /// the bus of an output is unhealthy. It notices that only after up to three election timeouts,
    /// so also put a required input on that bus.
    ///
    /// The timeouts are derived from the slower bus. The firmware also needs
    /// [`Memory::with_second_bus`](super::Memory::with_second_bus), and a board with a second CAN
    /// controller.
    #[must_use]
    pub const fn with_second_bus(self, bus: CanConfig) -> Self {
        Self { second_bus: Some(bus), ..self }
    }

    /// Authenticates the messages between the boards with 16 random bytes that all of them have. It
    /// does not protect the product's frames or the maintenance frames: see
    /// [Security](crate::guide::security). You can also call this at run time, with a key that the
    /// board has stored.
    ///
    /// The firmware also needs [`Memory::with_key`](super::Memory::with_key).
    #[cfg(feature = "sealed")]
    #[must_use]
    pub const fn with_key(self, key: [u8; 16]) -> Self {
        Self { key: Some(key), ..self }
    }

    /// Adds a witness, so that two boards tolerate the failure of one. It has the id after the last
    /// board's, and runs a [`WitnessController`](super::WitnessController) with these settings.
    ///
    /// A witness cannot learn the machine id, so you give it here: a number above 0 that differs
    /// between machines that could exchange a board.
    #[cfg(feature = "witness")]
    #[must_use]
    pub const fn with_witness(self, machine_id: u32) -> Self {
        Self { witness: Some(machine_id), ..self }
    }

    /// Sets the release time: how long the load on a pin takes to turn off. The pin goes off this
    /// much earlier, both at a deadline and before another board takes over. A [`Pin`] can have its
    /// own. A product that drives a pin must declare one of the two, even as `Duration::ZERO`.
    #[must_use]
    pub const fn with_release(self, release: Duration) -> Self {
        Self { release: Some(release), ..self }
    }

    /// Sets the bus load from the product's frames and other devices, in percent, up to 75. The
    /// default is 50. A lower load shortens the [failover time](crate::guide::failover). The
    /// settings are refused if the periodic outputs alone exceed it.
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

    /// Sets the flash pages for each of the two snapshots; by default, 1. They must have room for
    /// the state and 1 KiB more. Later firmware cannot change this number.
    #[must_use]
    pub const fn with_snapshot_pages(self, snapshot_pages: u16) -> Self {
        Self { snapshot_pages, ..self }
    }

    /// Lets `configure` change further fields of the node's [`Config`], such as `command_version`.
    /// Its changes of the id, the cluster, the members and the lease have no effect.
    ///
    /// With the feature `time`, the controller starts timestamps, which cannot be undone. So a
    /// trial with [`hold_command_version`](Config::hold_command_version) starts none in an existing
    /// machine, unless `configure` sets `time_stamps`. Timestamps that already run continue.
    #[must_use]
    pub const fn with_config(self, configure: fn(&mut Config)) -> Self {
        Self { configure, ..self }
    }

    /// Returns the machine id if there is a witness. Without its feature, that is a constant.
    fn fixed_machine_id(&self) -> Option<u32> {
        self.witness.filter(|_| cfg!(feature = "witness"))
    }

    /// Returns the bytes of each message that authenticate it.
    pub(crate) const fn trailer(&self) -> usize {
        #[cfg(feature = "sealed")]
        if self.key.is_some() {
            return crate::transport::sealed::SEAL;
        }
        0
    }

    /// Returns the id of the witness, if there is one.
    pub(crate) fn witness_id(&self) -> Option<NodeId> {
        self.fixed_machine_id().and(NodeId::new(self.boards))
    }

    /// Checks the id of a board that runs the product.
    pub(super) fn board_id(&self, id: u8) -> Result<NodeId, SetupError> {
        match NodeId::new(id) {
            Some(id) if id.get() < self.boards => Ok(id),
            Some(id) if Some(id) == self.witness_id() => Err(SetupError::WitnessId),
            _ => Err(SetupError::BoardId(id)),
        }
    }

    /// Returns the number of boards, with the witness.
    fn nodes(&self) -> usize {
        usize::from(self.boards) + usize::from(self.fixed_machine_id().is_some())
    }

    /// Returns the configuration of a board's node or of the witness, and the worst-case failover
    /// time. `pages` counts all pages of the board's flash.
    pub(crate) fn config(&self, id: NodeId, flash: FlashTiming, pages: u32) -> Result<(Config, Duration), ConfigError> {
        let (cluster, voters) = (ClusterId(self.fixed_machine_id().unwrap_or(0)), NodeSet::first(self.nodes() as u32));
        let fix = |config: &mut Config| {
            (config.id, config.cluster, config.voters, config.spares) = (id, cluster, voters, NodeSet::EMPTY);
            config.lease_drift = Some(self.drift_ppm);
            #[cfg(feature = "witness")]
            {
                config.witness = self.witness_id().or(config.witness);
            }
        };
        let mut config = Config::new(id, cluster, voters);
        fix(&mut config);
        let (Self { snapshot_pages, bus, bus_load, .. }, release) = (*self, self.longest_release());
        let other_pages = 2 * u32::from(snapshot_pages) + u32::from(self.fixed_machine_id().is_none());
        // The controller refuses a log whose size does not fit.
        let log_pages = pages.saturating_sub(other_pages) as u16;
        let timing = BoardTiming {
            flash,
            log_pages,
            snapshot_pages,
            bus,
            bus_load,
            message_size: FRAME as u16,
            has_key: self.trailer() > 0,
            release,
        };
        let timing = self.second_bus.map_or(timing, |bus| timing.with_second_bus(bus, &config));
        match self.election_timeout {
            Some(timeout) => config.set_election_timeout(timeout),
            None => timing.derive_timeouts(&mut config)?,
        }
        #[cfg(feature = "time")]
        {
            config.time_stamps = !self.postpones_time();
        }
        (self.configure)(&mut config);
        fix(&mut config);
        // A witness is not a valid node, so it checks the configuration of board 0.
        let checked = if Some(id) == self.witness_id() { NodeId::default() } else { id };
        Config { id: checked, ..config }.validate()?;
        let timing = timing.node_timing(&config);
        let has_frames = self.commands.iter().any(|input| input.as_input().uses_command_fifo());
        Ok((config, timing.longest_gap(&config) + if has_frames { timing.gate_delay() } else { Duration::ZERO }))
    }

    /// Returns whether the firmware uses timestamps, but freezes the command version for a trial.
    #[cfg(feature = "time")]
    #[inline(never)]
    pub(super) fn postpones_time(&self) -> bool {
        let mut config = Config::new(NodeId::default(), ClusterId(0), NodeSet::first(self.nodes() as u32));
        config.time_stamps = true;
        (self.configure)(&mut config);
        config.time_stamps && config.capabilities.is_held()
    }

    pub(super) fn for_cycles(&self, config: &Config, longest_gap: Duration, board: &mut impl Board) -> CycleSettings {
        let Config { election_timeout, heartbeat_interval, .. } = *config;
        CycleSettings {
            election_timeout,
            heartbeat_interval,
            longest_gap,
            has_stop_command: self.stop_command.flatten().is_some(),
            release: self.longest_release(),
            drift_ppm: self.drift_ppm,
            default_release: self.default_release(),
            margin: board.margin(),
            port_margin: Duration::ZERO,
            has_wear: board.flash().geometry().erased.is_some(),
            has_untraced_reads: false,
            reserved: self.reserved(),
        }
    }

    /// Returns the release time of each pin without its own.
    pub(crate) fn default_release(&self) -> Duration {
        self.release.unwrap_or(Duration::ZERO)
    }

    /// Returns whether the product has only the default pin, and no release time for it.
    pub(super) const fn lacks_release(&self) -> bool {
        !self.lists_pins && self.release.is_none()
    }

    fn longest_release(&self) -> Duration {
        self.pins.iter().filter_map(|pin| pin.release).fold(self.default_release(), Duration::max)
    }

    fn buses(&self) -> impl Iterator<Item = (u8, CanConfig)> {
        (0..).zip([Some(self.bus), self.second_bus].into_iter().flatten())
    }

    fn reserved(&self) -> ReservedIds {
        let mut reserved = ReservedIds::default();
        for (bus, config) in self.buses() {
            reserved.add_cluster(FrameAddress { id: config.first_id(), is_extended: config.is_extended(), bus });
        }
        reserved.add_maintenance(FrameAddress::of(self.health_id));
        reserved
    }

    /// Returns the inputs, those of the live outputs, and then the command inputs.
    pub(super) fn all_inputs(&self) -> impl Iterator<Item = Input> {
        let live = self.outputs.iter().filter_map(Output::live_input);
        opaque(self.inputs.iter().copied().chain(live).chain(self.commands.iter().map(CommandInput::as_input)))
    }

    /// Returns the identifiers for the command FIFO of a bus, or else all others that a board must
    /// receive there, besides those of the cluster.
    pub(super) fn filters(&self, bus: u8, are_commands: bool) -> impl Iterator<Item = IdMask> {
        // Each half is aligned, so that a hardware mask matches it exactly.
        let health = FrameAddress::of(self.health_id);
        let maintenance = [health.id - HEALTH_IDS, health.id].map(|id| Input {
            address: FrameAddress { id, bus, ..health },
            ..Input::optional(0, 0, Duration::ZERO).with_mask(!(HEALTH_IDS - 1))
        });
        let is_wanted = move |input: &Input| (input.address.bus, input.uses_command_fifo()) == (bus, are_commands);
        opaque(
            maintenance.into_iter().chain(self.all_inputs()).filter(is_wanted).filter_map(|input| IdMask::of(&input)),
        )
    }
}

/// Hides all methods of an iterator but `next`. Their specialized versions take much flash.
fn opaque<T>(mut items: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
    core::iter::from_fn(move || items.next())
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
