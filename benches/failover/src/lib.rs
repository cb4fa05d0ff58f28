//! Measures the failover and the handover of three controllers on a [`Machine`], in virtual time.
//!
//! [`Machine`]: quoring::testing::Machine

mod bench;
mod calm;
mod options;
mod switchover;
pub mod table;

use quoring::Duration;

use self::bench::Bench;
pub use self::options::Options;
use self::switchover::Cause;
pub use self::switchover::{Spread, Switchovers};

/// All figures of one configuration.
#[derive(Clone, Debug)]
pub struct Measurement {
    /// The configuration.
    pub options: Options,
    /// The boards' election timeout.
    pub timeout: Duration,
    /// The boards' heartbeat interval.
    pub heartbeat: Duration,
    /// The worst-case failover time that the boards report.
    pub longest_gap: Duration,
    /// The switchovers after a power loss.
    pub failovers: Switchovers,
    /// The planned switchovers.
    pub handovers: Switchovers,
    /// How often, without a fault, the pin has gone off or the output frames have paused.
    pub needless_gaps: usize,
    /// The percentage of the bus that the boards' own frames take without commands.
    pub idle_load: f64,
}

/// Takes each measurement on a machine of its own.
///
/// # Panics
/// The boards refuse the options, or a machine fails one of its checks.
#[must_use]
pub fn measure(options: Options) -> Measurement {
    let idle = Bench::start(Options { commands: 0, ..options });
    Measurement {
        options,
        timeout: idle.machine.election_timeout(),
        heartbeat: idle.heartbeat,
        longest_gap: idle.machine.longest_gap(),
        failovers: switchover::measure(options, Cause::PowerLoss, options.runs),
        handovers: switchover::measure(options, Cause::Handover, options.handovers),
        needless_gaps: calm::count_needless_gaps(&Bench::start(options)),
        idle_load: calm::measure_load(&idle),
    }
}
