//! The time of a frame on the bus, with its stuff bits (ISO 11898-1).

use crate::transport::can::{CanFrame, Id};

/// The delimiter of the CRC, the acknowledgment, the end of the frame, and the pause after it.
const TAIL: u64 = 13;

/// How a frame is sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    Classic,
    /// CAN FD, with this bit rate for the data.
    Fd(u64),
}

/// Returns the time of a frame in nanoseconds, on a bus with this nominal bit rate.
pub fn nanoseconds(frame: &CanFrame, format: Format, bit_rate: u64) -> u64 {
    let (mut bits, data) = (StuffedBits::default(), frame.data());
    bits.push(0, 1);
    match frame.id() {
        Id::Standard(id) => bits.push(id.as_raw().into(), 11),
        Id::Extended(id) => bits.push(id.as_raw() >> 18 << 20 | 3 << 18 | id.as_raw() & 0x3_FFFF, 31),
    }
    let (control, control_bits) = match (format, frame.id()) {
        (Format::Classic, _) => (0, 3),
        (Format::Fd(_), Id::Standard(_)) => (0b101, 5),
        (Format::Fd(_), Id::Extended(_)) => (0b101, 4),
    };
    bits.push(control, control_bits);
    let arbitration = bits.count;
    let code = [12, 16, 20, 24, 32, 48, 64].iter().position(|len| *len == data.len()).map_or(data.len(), |at| 9 + at);
    bits.push(code as u32, if format == Format::Classic { 4 } else { 5 });
    data.iter().for_each(|byte| bits.push((*byte).into(), 8));
    let time = |bits: u64, rate: u64| bits * 1_000_000_000 / rate;
    let Format::Fd(data_rate) = format else {
        assert!(data.len() <= 8, "a classic frame has up to 8 bytes");
        bits.push(bits.crc, 15);
        return time(bits.count + TAIL, bit_rate);
    };
    // The stuff count and the CRC have stuff bits at fixed places.
    let crc = if data.len() <= 16 { 4 + 17 + 6 } else { 4 + 21 + 7 };
    time(arbitration + TAIL, bit_rate) + time(bits.count - arbitration + crc, data_rate)
}

/// Counts bits. After five equal ones follows a stuff bit.
#[derive(Default)]
struct StuffedBits {
    count: u64,
    last: bool,
    equal: u8,
    crc: u32,
}

impl StuffedBits {
    fn push(&mut self, value: u32, bits: u32) {
        for bit in (0..bits).rev().map(|at| value >> at & 1 == 1) {
            self.crc = (self.crc << 1 & 0x7FFF) ^ if bit != (self.crc >> 14 == 1) { 0x4599 } else { 0 };
            self.equal = if bit == self.last { self.equal + 1 } else { 1 };
            (self.last, self.count) = (bit, self.count + 1);
            if self.equal == 5 {
                (self.last, self.equal, self.count) = (!bit, 1, self.count + 1);
            }
        }
    }
}
