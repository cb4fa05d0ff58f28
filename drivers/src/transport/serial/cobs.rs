//! Consistent overhead byte stuffing (COBS): removes the zeros from a frame, so that a zero can
//! mark its end.

/// The byte that ends a frame on the line.
pub(super) const DELIMITER: u8 = 0;

/// The largest number of bytes after one code.
const LONGEST: u8 = 254;

/// An iterator over the encoded form of `bytes`, without delimiters. It needs no buffer, because it
/// looks ahead in a clone of `bytes`.
#[derive(Clone, Debug)]
pub(super) struct Encoder<I> {
    bytes: I,
    /// How many bytes of the current run are left.
    rest: u8,
    end: RunEnd,
}

/// What follows a run of bytes.
#[derive(Clone, Copy, Debug)]
enum RunEnd {
    /// Another run. There was no zero between them.
    Run,
    /// A zero, which the code stands for, and then another run, which may be empty.
    Zero,
    /// The end of the frame.
    End,
}

impl<I: Iterator<Item = u8> + Clone> Encoder<I> {
    pub(super) const fn new(bytes: I) -> Self {
        Self { bytes, rest: 0, end: RunEnd::Run }
    }

    /// Begins the next run, and returns its code.
    fn begin_run(&mut self) -> u8 {
        let (mut ahead, mut run) = (self.bytes.clone(), 0);
        self.end = loop {
            match ahead.next() {
                None => break RunEnd::End,
                Some(_) if run == LONGEST => break RunEnd::Run,
                Some(DELIMITER) => break RunEnd::Zero,
                Some(_) => run += 1,
            }
        };
        self.rest = run;
        run + 1
    }
}

impl<I: Iterator<Item = u8> + Clone> Iterator for Encoder<I> {
    type Item = u8;

    fn next(&mut self) -> Option<u8> {
        if self.rest > 0 {
            self.rest -= 1;
            return self.bytes.next();
        }
        match self.end {
            RunEnd::End => return None,
            RunEnd::Zero => drop(self.bytes.next()),
            RunEnd::Run => {}
        }
        Some(self.begin_run())
    }
}

/// Decodes the output of an [`Encoder`] byte by byte.
#[derive(Debug, Default)]
pub(super) struct Decoder {
    rest: u8,
    /// Whether a zero comes before the next run.
    zero: bool,
}

/// The meaning of a byte on the line.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Decoded {
    /// It was a code.
    Nothing,
    /// The next byte of the frame.
    Byte(u8),
    /// The frame ends here.
    End,
    /// The frame ends in the middle of a run: bytes are missing.
    Truncated,
}

impl Decoder {
    pub(super) const fn feed(&mut self, byte: u8) -> Decoded {
        if byte == DELIMITER {
            let is_truncated = self.rest > 0;
            *self = Self { rest: 0, zero: false };
            return if is_truncated { Decoded::Truncated } else { Decoded::End };
        }
        if self.rest > 0 {
            self.rest -= 1;
            return Decoded::Byte(byte);
        }
        let zero = self.zero;
        self.rest = byte - 1;
        self.zero = self.rest < LONGEST;
        if zero { Decoded::Byte(DELIMITER) } else { Decoded::Nothing }
    }
}

#[cfg(test)]
mod tests {
    use std::vec::Vec;

    use super::*;

    fn encode(bytes: &[u8]) -> Vec<u8> {
        Encoder::new(bytes.iter().copied()).collect()
    }

    #[test]
    fn the_encoding_is_that_of_the_cobs_paper() {
        let run: Vec<u8> = (1..=254).collect();
        assert_eq!([encode(&[]), encode(&[0]), encode(&[0, 0])], [&[1][..], &[1, 1], &[1, 1, 1]]);
        assert_eq!(encode(&[0x11, 0x22, 0, 0x33]), [3, 0x11, 0x22, 2, 0x33]);
        assert_eq!(encode(&[0x11, 0, 0, 0]), [2, 0x11, 1, 1, 1]);
        assert_eq!(encode(&run), [&[255], &run[..]].concat());
        assert_eq!(encode(&[&run[..], &[0]].concat()), [&[255], &run[..], &[1, 1]].concat());
        assert_eq!(encode(&[&run[..], &[255]].concat()), [&[255], &run[..], &[2, 255]].concat());
    }

    #[test]
    fn frames_of_every_length_are_encoded_without_zeros() {
        for len in 0..600 {
            for zero_every in [1, 2, 7, 253, 254, 255, 256, 1000] {
                let bytes: Vec<u8> = (0..len).map(|at| if at % zero_every == 0 { 0 } else { at as u8 | 1 }).collect();
                let line = encode(&bytes);
                assert!(!line.contains(&DELIMITER) && line.len() <= len + 1 + len / 254);
                let mut decoder = Decoder::default();
                let decoded = line.iter().map(|&byte| decoder.feed(byte)).filter(|byte| *byte != Decoded::Nothing);
                assert!(decoded.eq(bytes.into_iter().map(Decoded::Byte)), "{len} bytes, a zero in {zero_every}");
                assert_eq!(decoder.feed(DELIMITER), Decoded::End);
            }
        }
    }

    #[test]
    fn a_truncated_frame_is_detected_and_the_next_one_is_decoded() {
        let mut decoder = Decoder::default();
        let line = [3, 9, DELIMITER, 2, 7, DELIMITER];
        let decoded = line.map(|byte| decoder.feed(byte));
        let (nothing, byte) = (Decoded::Nothing, Decoded::Byte);
        assert_eq!(decoded, [nothing, byte(9), Decoded::Truncated, nothing, byte(7), Decoded::End]);
    }
}
