//! What is measured: the hardware, the timeouts and the load.

use quoring::{Config, Duration, NodeSet};
use quoring_kit::{CLUSTER, ms, node_id};

use crate::{BOARDS, Chip, Link};

/// The most bytes that a snapshot has besides the state.
const SNAPSHOT_OVERHEAD: u32 = 600;

/// The settings of three equal boards.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Setup {
    /// What connects them.
    pub link: Link,
    /// What holds their logs.
    pub chip: Chip,
    /// The election timeout; `None` for the shortest one that `quoring bound` allows.
    pub timeout: Option<Duration>,
    /// The heartbeats in an election timeout.
    pub heartbeats: u64,
    /// The percent of a CAN bus that the cluster may take; `None` for the default.
    pub share: Option<u8>,
    /// The percent of a CAN bus that other devices take, all with a higher priority.
    pub foreign: u8,
    /// The commands that the leader sends in a second.
    pub rate: u64,
    /// The bytes of a command.
    pub command: usize,
    /// The bytes of the state.
    pub state: usize,
}

impl Setup {
    /// Returns the usual settings for this hardware.
    pub const fn new(link: Link, chip: Chip) -> Self {
        Self { link, chip, timeout: None, heartbeats: 10, share: None, foreign: 0, rate: 10, command: 32, state: 256 }
    }

    /// Sets the election timeout in milliseconds.
    #[must_use]
    pub const fn with_timeout(self, millis: u64) -> Self {
        Self { timeout: Some(ms(millis)), ..self }
    }

    /// Returns the election timeout.
    pub fn election_timeout(&self) -> Duration {
        self.config(0).election_timeout
    }

    /// Returns the longest output gap that `quoring bound` promises.
    pub fn takeover_bound(&self) -> Duration {
        self.config(0).takeover_bound(self.link.round_trip(), self.chip.longest_write().max(self.stall()))
    }

    pub(crate) const fn snapshot_pages(&self) -> u32 {
        (self.state as u32 + SNAPSHOT_OVERHEAD).div_ceil(self.chip.page)
    }

    /// Returns the longest stall. The pages of a snapshot are erased one after the other.
    const fn stall(&self) -> Duration {
        Duration(self.chip.stall().0 * self.snapshot_pages() as u64)
    }

    pub(crate) fn config(&self, board: usize) -> Config {
        let mut config = Config {
            without_commissioning: true,
            ..Config::new(node_id(board), CLUSTER, NodeSet::first(BOARDS as u32))
        };
        config.lease_drift = Some(1000);
        let mut shortest_interval = Duration::ZERO;
        if self.link == Link::Rs485 {
            config.max_in_flight = 1;
            // As with `quoring bound --half-duplex`.
            shortest_interval = Duration(2 * self.link.round_trip().0);
        }
        let with = |election_timeout: Duration| Config {
            election_timeout,
            heartbeat_interval: Duration(election_timeout.0 / self.heartbeats).max(shortest_interval),
            ..config
        };
        let suffices =
            |timeout: &Duration| *timeout >= with(*timeout).needed_timeout(self.link.round_trip(), self.stall());
        with(self.timeout.or_else(|| (1..).map(ms).find(suffices)).expect("some timeout is long enough"))
    }
}
