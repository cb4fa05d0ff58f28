//! Instance numbers: a byte in each message that distinguishes successive starts of a node, and two
//! nodes with the same id.
//!
//! ```text
//!   bit   7 .. 2   1       0
//!        +--------+-------+---+
//!        | random | asked | 0 |      0 as a whole: no message has arrived
//!        +--------+-------+---+
//! ```
//! Each recovery starts with `asked` = 0. When all peers have responded to the first request, or
//! the recovery ends earlier, the node switches to a number with `asked` = 1. So peers detect a
//! lost log even without random numbers: many boards have no entropy source, and all their starts
//! look alike. Bit 0 is 1 in version 0.1.0, which predates these rules.

const ASKED: u8 = 0b10;

/// Returns the number of a node that has asked the others what it has lost, or need not ask.
pub(crate) const fn of_known(random: u64) -> u8 {
    (random >> 56) as u8 & !0b11 | ASKED
}

/// Returns the number of a node that must still ask.
pub(crate) const fn of_unknown(random: u64) -> u8 {
    nonzero(of_known(random) ^ ASKED)
}

/// Returns whether this is the number of a node that must still ask.
pub(crate) const fn is_unknown(number: u8) -> bool {
    number & ASKED == 0
}

/// Returns whether the number itself shows that its node lacks its log. Those of version 0.1.0 show
/// nothing.
pub(crate) const fn shows_missing_log(number: u8) -> bool {
    number & 0b11 == 0
}

/// Returns whether a node with this number may have lost a log that it had under its last number.
pub(crate) const fn may_have_lost_log(number: u8) -> bool {
    number & 0b11 != ASKED
}

/// Returns whether the node understands votes that name the log of the candidate.
pub(crate) const fn understands_named_votes(number: u8) -> bool {
    number > 0 && !is_version_0_1_0(number)
}

/// Returns whether this is the number of a node with version 0.1.0.
pub(crate) const fn is_version_0_1_0(number: u8) -> bool {
    number & 1 == 1
}

/// Returns another number with the same flags.
pub(crate) const fn next(number: u8) -> u8 {
    nonzero(number.wrapping_add(0b100))
}

/// Replaces 0, which is reserved, by a number with the same flags.
const fn nonzero(number: u8) -> u8 {
    if number == 0 { 0b100 } else { number }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_lost_its_log_never_looks_like_one_that_has_it() {
        for random in (0..=u8::MAX).map(|high| u64::from(high) << 56 | 7) {
            let (known, unknown) = (of_known(random), of_unknown(random));
            assert!(!is_unknown(known) && is_unknown(unknown), "{random:x}");
            assert!(understands_named_votes(known) && understands_named_votes(unknown), "{random:x}");
        }
        assert!(!understands_named_votes(0) && !understands_named_votes(7));
    }

    #[test]
    fn the_next_number_differs_only_in_its_random_bits() {
        for number in 1..=u8::MAX {
            let next = next(number);
            assert!(next != number && next != 0 && next & 0b11 == number & 0b11, "{number:x}");
        }
    }
}
