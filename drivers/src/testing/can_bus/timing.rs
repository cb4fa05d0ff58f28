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
    run: BitRun,
    crc: u32,
}

/// The level of the last bit in bit 0, and above it how many equal bits end there, up to 4.
type BitRun = u8;

/// For each run and the byte after it, the number of stuff bits and the next run.
static STUFFING: [[(u8, BitRun); 256]; 10] = {
    let (mut table, mut at) = ([[(0, 0); 256]; 10], 0);
    while at < 10 * 256 {
        table[at / 256][at % 256] = stuff((at / 256) as BitRun, at as u32, 8);
        at += 1;
    }
    table
};

/// The CRC of each byte.
static CRC: [u32; 256] = {
    let (mut table, mut byte) = ([0; 256], 0);
    while byte < 256 {
        table[byte] = continue_crc(0, byte as u32, 8);
        byte += 1;
    }
    table
};

impl StuffedBits {
    /// Adds the low `bits` of `value`, whole bytes by table.
    #[inline]
    fn push(&mut self, value: u32, bits: u32) {
        let (mut stuffed, mut run) = stuff(self.run, value >> (bits / 8 * 8), bits % 8);
        self.crc = continue_crc(self.crc, value >> (bits / 8 * 8), bits % 8);
        for byte in (0..bits / 8).rev().map(|at| (value >> (8 * at)) as u8) {
            let (more, next) = STUFFING[usize::from(run)][usize::from(byte)];
            (stuffed, run) = (stuffed + more, next);
            self.crc = (self.crc << 8 & 0x7FFF) ^ CRC[usize::from((self.crc >> 7) as u8 ^ byte)];
        }
        (self.count, self.run) = (self.count + u64::from(bits) + u64::from(stuffed), run);
    }
}

/// Returns the number of stuff bits in the low `bits` of `value`, and the run at their end.
const fn stuff(mut run: BitRun, value: u32, mut bits: u32) -> (u8, BitRun) {
    let mut stuffed = 0;
    while bits > 0 {
        bits -= 1;
        let bit = (value >> bits & 1) as u8;
        run = if bit == run & 1 { run + 2 } else { 2 | bit };
        if run >> 1 == 5 {
            (stuffed, run) = (stuffed + 1, 2 | (bit ^ 1));
        }
    }
    (stuffed, run)
}

const fn continue_crc(mut crc: u32, value: u32, mut bits: u32) -> u32 {
    while bits > 0 {
        bits -= 1;
        crc = (crc << 1 & 0x7FFF) ^ (((value >> bits ^ crc >> 14) & 1) * 0x4599);
    }
    crc
}
