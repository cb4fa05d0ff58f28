//! Checksums with a chip's hardware CRC unit.

use core::fmt;

use quoring_ring::DEFAULT_CRC32C;

/// The longest self-test input. It exceeds 255 bytes, and ends within a word.
const LONGEST: usize = 259;

/// The self-test data. Inputs start at every offset within a word.
#[repr(align(4))]
struct Sample([u8; LONGEST + 3]);

/// Returns `crc` if it matches the software implementation, for
/// [`Config::crc`](crate::Config::crc).
///
/// Check each hardware CRC function with this at each start, before the log is opened. With a wrong
/// one, a good log would look damaged. The self-test uses inputs of many lengths at each alignment,
/// empty ones among them, and continues checksums that `crc` has not computed before.
///
/// # Errors
/// [`WrongCrc`] if a result differs.
pub fn checked_crc32c<F: Fn(u32, &[u8]) -> u32>(crc: F) -> Result<F, WrongCrc> {
    let sample = Sample(core::array::from_fn(|at| (151 * at + at / 7) as u8));
    for start in [0, 0x1234_5678] {
        for offset in 0..4 {
            for len in (0..=9).chain([LONGEST]) {
                let bytes = sample.0.get(offset..offset + len).unwrap_or_default();
                if crc(start, bytes) != DEFAULT_CRC32C(start, bytes) {
                    return Err(WrongCrc);
                }
            }
        }
    }
    Ok(crc)
}

/// A function does not compute CRC-32C, as [`Crc32c`](crate::store::Crc32c) describes it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct WrongCrc;

impl WrongCrc {
    const TEXT: &str = "the function computes no CRC-32C: enable the unit's clock, set the polynomial 0x1EDC6F41, \
        reflect and invert, go on from the given checksum, and take any address and length";
}

impl fmt::Display for WrongCrc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::TEXT)
    }
}

#[cfg(feature = "defmt")]
impl defmt::Format for WrongCrc {
    fn format(&self, f: defmt::Formatter<'_>) {
        defmt::write!(f, "{=str}", Self::TEXT);
    }
}

impl core::error::Error for WrongCrc {}

/// Takes the CRC unit of an STM32, and returns a function for it from [`checked_crc32c`].
///
/// ```text
/// config.crc = unwrap!(quoring::stm32_crc32c!(p.CRC));
/// let store = store.with_crc(config.crc);
/// ```
///
/// Do this before you create the transport. The unit needs a programmable polynomial, as on the
/// STM32G0, STM32G4, STM32H7 and STM32L4. It then belongs to the function, which masks interrupts
/// for up to 128 bytes at a time, so that any task or interrupt may call it.
///
/// The program needs the crates `cortex-m`, and `embassy-stm32` with its feature `unstable-pac`.
#[macro_export]
macro_rules! stm32_crc32c {
    ($unit:expr) => {{
        use ::embassy_stm32::crc::{Config, Crc, InputReverseConfig, PolySize};
        use ::embassy_stm32::pac::CRC;

        fn continue_sum(sum: u32, bytes: &[u8]) -> u32 {
            let (words, rest) = bytes.as_chunks();
            CRC.init().write_value((!sum).reverse_bits());
            CRC.cr().modify(|w| w.set_reset(true));
            // The unit takes the highest byte of a word first.
            words.iter().for_each(|word| CRC.dr32().write_value(u32::from_be_bytes(*word)));
            rest.iter().for_each(|byte| CRC.dr8().write_value(*byte));
            !CRC.dr32().read()
        }

        fn crc32c(sum: u32, bytes: &[u8]) -> u32 {
            bytes.chunks(128).fold(sum, |sum, piece| ::cortex_m::interrupt::free(|_| continue_sum(sum, piece)))
        }

        // Only an even polynomial is an error.
        if let Ok(settings) = Config::new(InputReverseConfig::Byte, true, PolySize::Width32, 0, 0x1EDC_6F41) {
            #[allow(clippy::forget_non_drop, reason = "a later HAL may switch the unit off in `drop`")]
            ::core::mem::forget(Crc::new($unit, settings));
        }
        $crate::checked_crc32c::<$crate::store::Crc32c>(crc32c)
    }};
}

#[cfg(test)]
mod tests {
    use core::cell::Cell;

    use super::*;
    use crate::store::Crc32c;

    const RIGHT: Crc32c = DEFAULT_CRC32C;

    fn bitwise(polynomial: u32, sum: u32, bytes: &[u8]) -> u32 {
        let shift = |state: u32, _| (state >> 1) ^ (polynomial.reverse_bits() * (state & 1));
        !bytes.iter().fold(!sum, |state, byte| (0..8).fold(state ^ u32::from(*byte), shift))
    }

    fn each_byte(sum: u32, bytes: &[u8], change: fn(u8) -> u8) -> u32 {
        bytes.iter().fold(sum, |sum, byte| RIGHT(sum, &[change(*byte)]))
    }

    #[test]
    fn a_right_function_is_returned() {
        let crc = checked_crc32c(|sum, bytes| bitwise(0x1EDC_6F41, sum, bytes)).unwrap();
        assert_eq!(crc(0, b"123456789"), 0xE306_9283);
    }

    #[test]
    fn each_usual_mistake_is_refused() {
        let mistakes: [(&str, Crc32c); 13] = [
            ("no clock", |_, _| !0),
            ("the polynomial of Ethernet", |sum, bytes| bitwise(0x04C1_1DB7, sum, bytes)),
            ("input not reflected", |sum, bytes| each_byte(sum, bytes, u8::reverse_bits)),
            ("output not reflected", |sum, bytes| RIGHT(sum, bytes).reverse_bits()),
            ("start not reflected", |sum, bytes| RIGHT(sum.reverse_bits(), bytes)),
            ("not inverted", |sum, bytes| !RIGHT(!sum, bytes)),
            ("no continuation", |_, bytes| RIGHT(0, bytes)),
            ("seven bits", |sum, bytes| each_byte(sum, bytes, |byte| byte & 0x7F)),
            ("whole words only", |sum, bytes| RIGHT(sum, &bytes[..bytes.len() / 4 * 4])),
            ("no odd length", |sum, bytes| RIGHT(sum, &bytes[..bytes.len() / 2 * 2])),
            ("a length of 8 bits", |sum, bytes| RIGHT(sum, &bytes[..bytes.len() % 256])),
            ("aligned only", |sum, bytes| RIGHT(sum, &bytes[bytes.as_ptr().align_offset(4).min(bytes.len())..])),
            ("0 for no bytes", |sum, bytes| if bytes.is_empty() { 0 } else { RIGHT(sum, bytes) }),
        ];
        for (name, crc) in mistakes {
            assert!(checked_crc32c(crc).is_err(), "{name}");
        }
    }

    #[test]
    fn a_unit_that_goes_on_from_its_own_last_result_is_refused() {
        let last = Cell::new(0);
        let accumulate = |sum, bytes: &[u8]| {
            last.set(RIGHT(if sum == 0 { 0 } else { last.get() }, bytes));
            last.get()
        };
        assert!(checked_crc32c(accumulate).is_err());
    }
}
