//! The timeouts that a controller derives from its flash and its bus.

use quoring_core::{Config, ConfigError, Duration, divide_word};

use super::health::micros;
use super::outputs::Output;
use super::setup::Mistake;
use crate::engine::timing::{FlashTiming, NodeTiming};
use crate::transport::can::{CanConfig, round_trip_frames};

/// The bus load from other frames unless the product declares it, in percent.
pub const DEFAULT_BUS_LOAD: u8 = 50;

/// The maximum bus load from other frames, in percent.
pub const HIGHEST_BUS_LOAD: u8 = 75;

/// The output is extended only between two cycles. So a lease must outlast its renewal by a poll of
/// 10 ms, a `control` of 20 ms, and the 10 ms that a port may need to withdraw a frame.
const CYCLE_RESERVE: Duration = Duration::from_millis(40);

/// What the timeouts of a controller depend on, besides its [`Config`].
#[derive(Clone, Copy, Debug)]
pub struct BoardTiming {
    /// The flash of the log.
    pub flash: FlashTiming,
    /// The pages of the log; 0 if unknown. Only the longest gap depends on them.
    pub log_pages: u16,
    /// The pages of one snapshot.
    pub snapshot_pages: u16,
    /// The bus; of two, the slower one.
    pub bus: CanConfig,
    /// The bus load from other frames in percent, up to [`HIGHEST_BUS_LOAD`].
    pub bus_load: u8,
    /// The bytes of the longest message.
    pub message_size: u16,
    /// Whether the messages are authenticated with short tags.
    pub has_key: bool,
    /// The time that the output takes to go off.
    pub release: Duration,
}

impl BoardTiming {
    /// Returns the arguments of `quoring bound` for the nodes in `config`.
    pub fn node_timing(&self, config: &Config) -> NodeTiming {
        let frames = round_trip_frames(config.peers().len(), self.message_size.into());
        // With tags, messages are longer, and a heartbeat takes a frame for each follower.
        let frames = if self.has_key { frames + frames / 2 } else { frames };
        // The link refuses a share that the timeouts would fill, so a part of it stays unused.
        let usable_share = self.bus.share().map_or(100, |share| share - share / 4);
        let free = (100 - self.bus_load.min(HIGHEST_BUS_LOAD)).min(usable_share).max(1);
        let (frame_time, _) = divide_word(self.bus.micros_of_frame(8).saturating_mul(100), free.into());
        let round_trip = Duration(frame_time.into()).times(frames);
        #[cfg_attr(not(feature = "witness"), expect(unused_mut))]
        let mut flash = FlashTiming { erase: self.flash.erase.times(self.snapshot_pages.max(1).into()), ..self.flash };
        // A witness waits for its erases, and the lease can wait for its vote.
        #[cfg(feature = "witness")]
        {
            flash.erases_in_background &= config.witness.is_none();
        }
        NodeTiming {
            flash,
            log_pages: self.log_pages,
            round_trip,
            // Heartbeats then take at most an eighth of what is free.
            shortest_heartbeat: round_trip.times(2),
            release: self.release,
            cycle: CYCLE_RESERVE,
        }
    }

    /// Returns the timing with the slower of its own bus and a second one. Each must suffice alone.
    #[must_use]
    pub fn with_second_bus(self, bus: CanConfig, config: &Config) -> Self {
        core::cmp::max_by_key(self, Self { bus, ..self }, |timing| timing.node_timing(config).round_trip)
    }

    /// Sets the shortest timeouts that are safe.
    ///
    /// # Errors
    /// The drift is invalid.
    pub fn derive_timeouts(&self, config: &mut Config) -> Result<(), ConfigError> {
        // With a large drift, no timeout would be long enough.
        if config.lease_drift.is_some_and(|drift| drift >= Config::DRIFT_LIMIT) {
            return Err(ConfigError::LeaseDrift);
        }
        self.node_timing(config).set_shortest_timeout(config);
        Ok(())
    }
}

/// Checks that the periodic outputs on the bus with this `number` do not exceed `bus_load`, in
/// whole percent. The timeouts would leave the cluster too little time.
///
/// # Errors
/// The output at which they do.
pub fn check_output_load(
    outputs: impl Iterator<Item = Output>,
    (number, bus): (u8, CanConfig),
    bus_load: u8,
) -> Result<(), Mistake> {
    const STEPS_PER_PERCENT: u32 = 100;
    let mut load = 0_u32;
    for Output { address, size, period, is_fd, .. } in outputs.filter(|output| output.address.bus == number) {
        let time = bus.micros_of_other_frame(size.into(), address.is_extended, is_fd);
        load = load.saturating_add(divide_word(time.saturating_mul(100 * STEPS_PER_PERCENT), micros(period).max(1)).0);
        if load >= (u32::from(bus_load) + 1) * STEPS_PER_PERCENT {
            return Err(Mistake::Load(address));
        }
    }
    Ok(())
}
