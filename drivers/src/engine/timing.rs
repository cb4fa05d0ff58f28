//! The election timeout and the failover time that follow from the flash and the link. The
//! controllers and `quoring bound` share this calculation.

use quoring_core::{Config, Duration, divide};

/// The worst-case times of the flash that stores the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct FlashTiming {
    /// The time to write 256 bytes.
    pub write: Duration,
    /// The time to erase a page; zero for FRAM.
    pub erase: Duration,
    /// Whether the program keeps running during an erase. It then delays commands and votes, but
    /// neither heartbeats nor the lease.
    pub erases_in_background: bool,
}

impl FlashTiming {
    /// An STM32G0 with code in the log's bank, so that an erase stalls the chip.
    pub const STM32G0: Self = Self { write: Duration(4600), erase: Duration(40_000), erases_in_background: false };

    /// The same for an STM32G4.
    pub const STM32G4: Self = Self { write: Duration(2700), erase: Duration(24_500), erases_in_background: false };

    /// Returns the timing of this flash with the log in a bank without code.
    #[must_use]
    pub const fn in_separate_bank(self) -> Self {
        Self { erases_in_background: true, ..self }
    }

    /// Returns for how long an erase stalls the program.
    pub(crate) const fn erase_stall(&self) -> Duration {
        if self.erases_in_background { Duration::ZERO } else { self.erase }
    }

    /// Returns the longest time until a small record is durable.
    const fn longest_write(&self) -> Duration {
        Duration(self.write.0.saturating_add(self.erase.0))
    }
}

/// A log of this many pages gets its snapshot before it runs out of free pages. A smaller one
/// merges pages instead, with up to three erases for each merge.
const PAGES_WITHOUT_MERGES: u16 = 5;

/// The flash and the link of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct NodeTiming {
    /// Its `erase` is that of all pages of a snapshot.
    pub flash: FlashTiming,
    /// The pages of the log; 0 if unknown.
    pub log_pages: u16,
    /// The longest time for a message and its response.
    pub round_trip: Duration,
    /// The link has no space for more frequent heartbeats.
    pub shortest_heartbeat: Duration,
    /// How long before the end of the lease the output must be switched off.
    pub release: Duration,
    /// The longest time from a renewal of the lease until the application extends its output.
    pub cycle: Duration,
}

impl NodeTiming {
    /// Returns the timeout that a node with this heartbeat interval needs.
    pub fn needed_timeout(&self, config: &Config) -> Duration {
        let write = self.flash.longest_write();
        let stall = Duration(self.flash.write.0.saturating_add(self.flash.erase_stall().0));
        let for_link = config.needed_timeout(self.round_trip, stall);
        // One interval lies between two renewals, and the lease is one shorter than the timeout.
        let for_cycle = self.cycle.0.saturating_add(config.heartbeat_interval.times(2).0);
        // A CAN link prioritizes a renewal only after an eighth of the timeout. That delay grows
        // with the timeout, so the release time counts a quarter more.
        let for_release = self.release.0.saturating_add(self.release.0 / 4);
        let needed = Duration(for_link.0.max(for_cycle).saturating_add(for_release));
        // A leader waits only so long for a store that erases.
        if write > Config::LONGEST_ERASE { needed.max(write) } else { needed }
    }

    /// Sets the election timeout, and the heartbeat interval that goes with it.
    pub fn set_timeout(&self, config: &mut Config, timeout: Duration) {
        config.set_election_timeout(timeout);
        config.heartbeat_interval = config.heartbeat_interval.max(self.shortest_heartbeat);
    }

    /// Sets the shortest timeouts with which the leader stays, in whole milliseconds. The drift
    /// must be valid, or there are none.
    pub fn set_shortest_timeout(&self, config: &mut Config) {
        let mut needed = Duration(1);
        // A longer timeout may have a longer heartbeat interval, and then needs a little more.
        loop {
            self.set_timeout(config, Duration::from_millis(divide(needed.0.saturating_add(999), 1000).0));
            needed = self.needed_timeout(config);
            if needed <= config.election_timeout || needed.0 == u64::MAX {
                return;
            }
        }
    }

    /// Returns the longest time from the failure of the leader to the next commit.
    pub const fn failover_bound(&self, config: &Config) -> Duration {
        let (write, erases) = self.flash_delays(config);
        Duration(config.failover_bound(self.round_trip, write).0.saturating_add(erases.0))
    }

    /// Returns the worst-case output gap after the active node fails.
    pub const fn longest_gap(&self, config: &Config) -> Duration {
        let (write, erases) = self.flash_delays(config);
        Duration(config.takeover_bound(self.round_trip, write).0.saturating_add(erases.0))
    }

    /// Returns how much longer that gap is if commands wait in a failover: for their commit,
    /// and for the report of a standby that it has applied them.
    #[cfg(feature = "controller")]
    pub(crate) fn gate_delay(&self) -> Duration {
        self.flash.longest_write() + self.round_trip.times(2)
    }

    /// Returns the longest delay by the flash in each phase of a failover, and the further delay by
    /// erases in all phases together.
    ///
    /// In general, each phase allows for an erase. But background erases delay only writes and the
    /// applier, so they can be counted if the log merges no pages and an erase fits into a timeout:
    ///
    /// 1. From its vote until it has applied the new leader's first entry, a node starts no
    ///    snapshot (`Raft::can_defer_erases`). Its log has the space for that, because it wants a
    ///    snapshot when a quarter is still free. The lease round needs no flash.
    /// 2. A snapshot after the old leader's last entries starts with the failure. So its erase ends
    ///    within the election timeout, unless it waits for the erase of a log page.
    /// 3. A node erases one log page for each that it fills, about half a page of records apart or
    ///    more. A failover writes less. So each node delays the election by at most one erase: of a
    ///    log page, or of the snapshot behind it. Erasing in advance cannot prevent that, because
    ///    it pauses after a restart.
    /// 4. Three writes follow each other: the candidate's vote, the other votes, and the first
    ///    entry. Each waits for at most one such erase. Of three nodes, only two are left to erase.
    /// 5. If both votes wait for an erase, the candidate can time out. It then repeats the pre-vote
    ///    and the vote, but only once, because the second erase has begun by then.
    ///
    /// The other nodes give a candidate half a timeout to write its vote. If an erase can take
    /// longer, a rival among five or more nodes can split the vote, which costs another timeout.
    ///
    /// Like the rest of the bound, this assumes standbys that are up to date, and equal timeouts.
    const fn flash_delays(&self, config: &Config) -> (Duration, Duration) {
        let FlashTiming { write, erase, erases_in_background } = self.flash;
        let timeout = config.election_timeout;
        // Times of up to four minutes cannot overflow 32 bits here, which need much less code.
        let is_short = (timeout.0 | self.round_trip.0 | write.0 | erase.0) < 1 << 28;
        if !is_short || !erases_in_background {
            return (self.flash.longest_write(), Duration::ZERO);
        }
        let (timeout, erase, nodes) = (timeout.0 as u32, erase.0 as u32, config.nodes().len());
        let round = self.round_trip.0 as u32 + write.0 as u32;
        let votes_with_erase = round + write.0 as u32 + erase;
        let may_split = nodes >= 5 && 2 * votes_with_erase > timeout;
        let split_vote = if may_split { timeout + timeout / 4 + 2 * round } else { 0 };
        if self.log_pages < PAGES_WITHOUT_MERGES || config.lease_drift.is_none() || votes_with_erase >= timeout {
            return (self.flash.longest_write(), Duration(split_vote as u64));
        }
        let erases = if nodes <= 3 { 2 } else { 3 };
        let repeated_rounds = if votes_with_erase + erase > timeout { 2 } else { 0 };
        (write, Duration((erases * erase + repeated_rounds * round + split_vote) as u64))
    }
}
