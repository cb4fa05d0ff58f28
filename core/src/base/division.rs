//! Division of 64-bit numbers for small chips. The division of the compiler's library takes 1 kB of
//! flash there.

/// Returns the quotient and the remainder. Division by zero returns `u64::MAX` and `number`.
#[cfg_attr(target_pointer_width = "32", inline(never))]
pub const fn divide(number: u64, by: u64) -> (u64, u64) {
    // One bit after the other, which is slow: do not use this for every frame. The bits of the
    // number leave `quotient` at the top, and the bits of the result enter it below.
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

#[cfg(test)]
mod tests {
    use super::divide;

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
