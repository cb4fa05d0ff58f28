//! Division for small chips. The compiler's runtime library needs 1 kB of flash for 64 bits, and on
//! a Cortex-M0 another 400 bytes for 32 bits.

/// Returns the quotient and the remainder. Division by zero returns `u64::MAX` and `number`.
#[cfg_attr(target_pointer_width = "32", inline(never))]
pub const fn divide(number: u64, by: u64) -> (u64, u64) {
    // Bit by bit, which is slow: do not use this for every message. The bits of the number shift
    // out of the top of `quotient`, and the bits of the result shift in at the bottom.
    let (mut quotient, mut rest, mut bits) = (number, 0_u64, 0);
    while bits < u64::BITS {
        let overflows = rest >> 63 == 1;
        rest = rest << 1 | quotient >> 63;
        quotient <<= 1;
        if overflows || rest >= by {
            rest = rest.wrapping_sub(by);
            quotient |= 1;
        }
        bits += 1;
    }
    (quotient, rest)
}

/// Returns the quotient and the remainder of two words. Division by zero returns 0 and `number`.
/// Cores without atomic operations, such as the Cortex-M0, have no instruction for it either.
#[cfg_attr(not(target_has_atomic = "ptr"), inline(never))]
#[cfg_attr(target_has_atomic = "ptr", inline)]
pub const fn divide_word(number: u32, by: u32) -> (u32, u32) {
    match by {
        0 => (0, number),
        _ if cfg!(target_has_atomic = "ptr") => (number / by, number % by),
        _ => divide_by_shifts(number, by),
    }
}

/// Divides by a number other than 0, in two steps for each bit of the quotient.
const fn divide_by_shifts(mut rest: u32, mut by: u32) -> (u32, u32) {
    let (mut quotient, mut bit) = (0, 1_u32);
    while by <= rest >> 1 {
        (by, bit) = (by << 1, bit << 1);
    }
    while bit > 0 {
        if rest >= by {
            (rest, quotient) = (rest - by, quotient | bit);
        }
        (by, bit) = (by >> 1, bit >> 1);
    }
    (quotient, rest)
}

#[cfg(test)]
mod tests {
    use super::{divide, divide_by_shifts, divide_word};

    #[test]
    fn division_of_words_matches_the_standard_library() {
        let numbers = [0, 1, 2, 3, 7, 10, 999, 2048, 1_000_000, (1 << 31) - 1, 1 << 31, u32::MAX - 1, u32::MAX];
        for number in numbers {
            for by in numbers.into_iter().filter(|by| *by > 0) {
                assert_eq!(divide_by_shifts(number, by), (number / by, number % by), "{number} by {by}");
            }
        }
        assert_eq!(divide_word(7, 0), (0, 7));
    }

    #[test]
    fn division_matches_the_standard_library() {
        let numbers =
            [0, 1, 2, 3, 10, 999, 1_000_000, u32::MAX.into(), 1 << 32, (1 << 63) - 1, 1 << 63, u64::MAX - 1, u64::MAX];
        for number in numbers {
            for by in numbers.into_iter().filter(|by| *by > 0) {
                assert_eq!(divide(number, by), (number / by, number % by), "{number} by {by}");
            }
        }
        assert_eq!(divide(7, 0), (u64::MAX, 7));
    }
}
