//! A clock that also provides the chip's unique id and a random seed.

use quoring_core::{Duration, Instant};
use quoring_ring::{DEFAULT_CRC32C, continue_crc32c};

use super::Clock;

/// The clock `C` of a board, with the unique id of its chip and a random number. They make the ids
/// and timeouts of this board differ from those of other boards and of earlier starts. The unique
/// id also marks the log, so that a copy of it does not start on another board.
///
/// ```
/// use quoring::clock::{OnBoard, embassy::EmbassyClock};
///
/// let parts = board::init();
/// let clock = OnBoard::new(EmbassyClock, &parts.uid, parts.random);
/// ```
///
/// [Board bring-up](crate::guide::board) lists where to find both on each chip.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct OnBoard<C> {
    clock: C,
    /// 0 if the chip has no id.
    board: u32,
    /// 0 if the chip has no generator.
    random: u64,
    /// In microseconds, or `UNKNOWN`.
    shortest_erase: u32,
}

const UNKNOWN: u32 = u32::MAX;

impl<C> OnBoard<C> {
    /// Adds the two numbers to `clock`.
    ///
    /// `uid` is the unique id of the chip, always with its bytes in the same order. If the chip has
    /// none, pass `&[]`. An id of which all bits are equal counts as none: it comes from memory
    /// that was never written.
    ///
    /// `random` is a fresh 32- or 64-bit number from the chip's RNG at each start. If the chip has
    /// none, pass 0, not a constant or the time: ciphers that need random numbers rely on it.
    #[must_use]
    pub fn new(clock: C, uid: &[u8], random: u64) -> Self {
        let is_blank = [0, 0xFF].iter().any(|blank| uid.iter().all(|byte| byte == blank));
        // Chips of one wafer differ in few bits. CRC-32C never maps two ids to the same number that
        // differ in up to five bits, or only within four bytes. It must stay the same in all
        // versions, so that a board keeps its number.
        let board = if is_blank { 0 } else { continue_crc32c(DEFAULT_CRC32C, 0, uid).max(1) };
        Self { clock, board, random, shortest_erase: UNKNOWN }
    }

    /// Sets the minimum erase time of the board's flash: see [`Clock::shortest_erase`].
    #[must_use]
    pub fn with_shortest_erase(self, time: Duration) -> Self {
        Self { shortest_erase: time.0.min((UNKNOWN - 1).into()) as u32, ..self }
    }
}

impl<C: Clock> Clock for OnBoard<C> {
    fn now(&self) -> Instant {
        self.clock.now()
    }

    fn seed(&self) -> u64 {
        // The odd factor spreads a number of 32 bits to the upper half, and keeps 0. The sum does
        // not cancel out if both are the same number.
        self.clock.seed().wrapping_add(self.random).wrapping_mul(0x9E37_79B9_7F4A_7C15)
    }

    fn board(&self) -> u32 {
        match self.board {
            0 => self.clock.board(),
            board => board,
        }
    }

    fn shortest_erase(&self) -> Option<Duration> {
        match self.shortest_erase {
            UNKNOWN => self.clock.shortest_erase(),
            micros => Some(Duration(micros.into())),
        }
    }

    fn may_lose_time(&self) -> bool {
        self.clock.may_lose_time()
    }

    // Not an `async fn`, which would be one more state machine.
    fn sleep_until(&self, deadline: Instant) -> impl Future<Output = ()> {
        self.clock.sleep_until(deadline)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// A clock without time, and its seed.
    struct Stopped(u64);

    impl Clock for Stopped {
        fn now(&self) -> Instant {
            Instant(7)
        }

        fn seed(&self) -> u64 {
            self.0
        }

        async fn sleep_until(&self, _: Instant) {}
    }

    fn board(uid: &[u8]) -> u32 {
        OnBoard::new(Stopped(0), uid, 0).board()
    }

    #[test]
    fn chips_with_similar_ids_have_different_numbers() {
        // The id of an STM32: the position on the wafer, the number of the wafer, and the lot.
        let lot = (0..64).flat_map(|x| (0..64).flat_map(move |y| (1..=25).map(move |wafer| [x, 0, y, 0, wafer])));
        let boards: BTreeSet<_> = lot.map(|chip| board(&[&chip[..], b"Q012345"].concat())).collect();
        assert!(boards.len() == 64 * 64 * 25 && !boards.contains(&0));

        // Ids that differ in up to three bits.
        let flips = || (0..96).map(|bit| 1_u128 << bit);
        let mut changes = flips().flat_map(|a| flips().flat_map(move |b| flips().map(move |c| a | b | c)));
        let changed = |change: u128| board(&(0x0123_4567_89AB_CDEF_0011_2233 ^ change).to_le_bytes()[..12]);
        let own = changed(0);
        assert!(changes.all(|change| changed(change) != own));
    }

    /// Logs may contain the number.
    #[test]
    fn a_board_has_the_same_number_in_all_versions_and_a_blank_id_is_none() {
        assert_eq!([board(b"123456789"), board(&[]), board(&[0; 12]), board(&[0xFF; 8])], [0xE306_9283, 0, 0, 0]);
        let outer = OnBoard::new(OnBoard::new(Stopped(0), b"a chip", 0), &[], 0);
        assert_eq!((outer.board(), outer.now()), (board(b"a chip"), Instant(7)));
    }

    #[test]
    fn there_is_a_seed_only_with_a_generator_and_32_bits_change_its_upper_half() {
        let seed = |inner, random| OnBoard::new(Stopped(inner), b"a chip", random).seed();
        assert_eq!(seed(0, 0), 0, "ciphers that need random numbers refuse to start then");
        assert!(seed(0, 1) != 0 && seed(1, 0) != 0 && seed(1, 1) != 0);
        assert_eq!((0..32).map(|bit| seed(0, 1 << bit) >> 33).collect::<BTreeSet<_>>().len(), 32);
    }
}
