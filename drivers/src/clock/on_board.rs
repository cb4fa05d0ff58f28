//! A clock that knows its board.

use quoring_core::Instant;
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
/// [On your board](crate::guide::board) says where chips have the two numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct OnBoard<C> {
    clock: C,
    /// 0 if the chip has no id.
    board: u32,
    /// 0 if the chip has no generator.
    random: u64,
}

impl<C> OnBoard<C> {
    /// Adds the two numbers to `clock`.
    ///
    /// `uid` is the unique id of the chip, always with its bytes in the same order. If the chip has
    /// none, pass `&[]`. An id of which all bits are equal counts as none: it comes from memory
    /// that was never written.
    ///
    /// `random` is a new number from the generator of the chip at each start, of 32 or 64 bits. If
    /// the chip has none, pass 0, not a constant or the time: ciphers that need random numbers rely
    /// on it.
    #[must_use]
    pub fn new(clock: C, uid: &[u8], random: u64) -> Self {
        let is_blank = [0, 0xFF].iter().any(|blank| uid.iter().all(|byte| byte == blank));
        // Chips of one wafer differ in few bits. CRC-32C never maps two ids to the same number that
        // differ in up to five bits, or only within four bytes. It must stay the same in all
        // versions, so that a board keeps its number.
        let board = if is_blank { 0 } else { continue_crc32c(DEFAULT_CRC32C, 0, uid).max(1) };
        Self { clock, board, random }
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

    // Not an `async fn`, which would be one more state machine.
    fn sleep_until(&self, deadline: Instant) -> impl Future<Output = ()> {
        self.clock.sleep_until(deadline)
    }
}

#[cfg(test)]
mod tests {
    use std::vec::Vec;

    use futures_lite::future::block_on;

    use super::*;
    use crate::clock::system::SystemClock;
    use crate::testing::check_clock;

    /// A clock without time.
    #[derive(Clone, Copy)]
    struct Stopped {
        seed: u64,
    }

    impl Clock for Stopped {
        fn now(&self) -> Instant {
            Instant(7)
        }

        fn seed(&self) -> u64 {
            self.seed
        }

        async fn sleep_until(&self, _: Instant) {}
    }

    const NO_SEED: Stopped = Stopped { seed: 0 };

    fn board(uid: &[u8]) -> u32 {
        OnBoard::new(NO_SEED, uid, 0).board()
    }

    fn seed(inner: u64, random: u64) -> u64 {
        OnBoard::new(Stopped { seed: inner }, b"a chip", random).seed()
    }

    /// The id of an STM32: the position on the wafer, the number of the wafer, and the lot.
    #[test]
    fn all_chips_of_a_lot_have_different_numbers() {
        let positions = (0..64_u16).flat_map(|x| (0..64_u16).map(move |y| (x, y)));
        let chips = positions.flat_map(|(x, y)| (1..=25).map(move |wafer| (x.to_le_bytes(), y.to_le_bytes(), wafer)));
        let mut boards: Vec<_> = chips
            .map(|([a, b], [c, d], wafer)| board(&[a, b, c, d, wafer, b'Q', b'0', b'1', b'2', b'3', b'4', b'5']))
            .collect();
        let count = boards.len();
        boards.sort_unstable();
        boards.dedup();
        assert_eq!((boards.len(), boards.first() > Some(&0)), (count, true));
    }

    #[test]
    fn ids_that_differ_in_up_to_three_bits_have_different_numbers() {
        let flips = || (0..96).map(|bit| 1_u128 << bit);
        let changes = flips().flat_map(|a| flips().flat_map(move |b| flips().map(move |c| a | b | c)));
        let id = |change: u128| (0x0123_4567_89AB_CDEF_0011_2233 ^ change).to_le_bytes();
        let own = board(&id(0)[..12]);
        assert!(changes.into_iter().all(|change| board(&id(change)[..12]) != own));
    }

    /// Logs may contain the number.
    #[test]
    fn a_board_has_the_same_number_in_all_versions() {
        assert_eq!(board(b"123456789"), 0xE306_9283);
    }

    #[test]
    fn a_missing_or_blank_id_is_none() {
        assert_eq!([board(&[]), board(&[0; 12]), board(&[0xFF; 8])], [0; 3]);
        let known = OnBoard::new(NO_SEED, b"a chip", 0);
        assert_eq!(OnBoard::new(known, &[], 0).board(), known.board());
    }

    /// Ciphers that need random numbers refuse to start then.
    #[test]
    fn without_a_generator_there_is_no_seed() {
        assert_eq!(seed(0, 0), 0);
        assert!(seed(0, 1) != 0 && seed(1, 0) != 0 && seed(1, 1) != 0);
    }

    #[test]
    fn a_random_number_of_32_bits_changes_the_upper_half_of_the_seed() {
        let mut halves: Vec<_> = (0..32).map(|bit| seed(0, 1 << bit) >> 33).collect();
        halves.sort_unstable();
        halves.dedup();
        assert_eq!(halves.len(), 32);
    }

    #[test]
    fn the_time_is_that_of_the_inner_clock() {
        assert_eq!(OnBoard::new(NO_SEED, &[], 0).now(), Instant(7));
        block_on(check_clock(&OnBoard::new(SystemClock::new(), &[], 0)));
    }
}
