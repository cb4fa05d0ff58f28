//! Instance numbers: a byte in each message that tells the starts of a node apart, and two nodes
//! with one id.
//!
//! ```text
//!   bit   7 .. 2   1       0
//!        +--------+-------+---+
//!        | random | asked | 0 |      0 as a whole: no message has arrived
//!        +--------+-------+---+
//! ```
//! Each recovery begins with `asked` = 0. When all others have responded to the first request, or
//! the recovery ends without that, the node takes another number, with 1. So they notice the loss
//! of a log whatever the random numbers are: many boards have none, and all their starts look
//! alike. Bit 0 is 1 in version 0.1.0, which does not know these rules.

const ASKED: u8 = 0b10;

/// Returns the number of a node that has asked the others what it has lost, or need not ask.
pub(crate) const fn of_known(random: u64) -> u8 {
    (random >> 56) as u8 & !0b11 | ASKED
}

/// Returns the number of a node that must still ask.
pub(crate) const fn of_unknown(random: u64) -> u8 {
    match of_known(random) ^ ASKED {
        0 => 0b100,
        number => number,
    }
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
    number > 0 && number.is_multiple_of(2)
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
}
