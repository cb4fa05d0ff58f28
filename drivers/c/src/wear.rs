//! Estimates flash lifetime from the erase rate.

use crate::ffi::RawFlash;

const SECONDS_IN_DAY: u64 = 24 * 60 * 60;

/// The erases since the start.
pub struct Wear {
    started_at: u64,
    /// Those of all pages of the log, which wear alike.
    log_erases: u32,
    /// Those of the first page of the first snapshot. No other page of a snapshot has more.
    snapshot_erases: u32,
}

impl Wear {
    pub const fn since(started_at: u64) -> Self {
        Self { started_at, log_erases: 0, snapshot_erases: 0 }
    }

    pub fn count_erase(&mut self, flash: &RawFlash, offset: u32) {
        let log_end = flash.page_size.wrapping_mul(flash.log_pages.into());
        self.log_erases = self.log_erases.saturating_add((offset < log_end).into());
        self.snapshot_erases = self.snapshot_erases.saturating_add((offset == log_end).into());
    }

    /// Returns after how many days the busiest page has had `cycles` erases, if that is known.
    pub fn days(&self, flash: &RawFlash, now: u64, cycles: u32) -> Option<u32> {
        let pages = u64::from(flash.log_pages);
        // A start erases pages ahead of their use, which says nothing about the rate.
        if flash.overwrites != 0 || u64::from(self.log_erases) < 2 * pages {
            return None;
        }
        let erases = u64::from(self.log_erases).max(u64::from(self.snapshot_erases) * pages);
        let seconds = now.saturating_sub(self.started_at) / 1_000_000;
        let lifetime = seconds.saturating_mul(pages * u64::from(cycles)).checked_div(erases)?;
        (lifetime / SECONDS_IN_DAY).try_into().ok()
    }
}
