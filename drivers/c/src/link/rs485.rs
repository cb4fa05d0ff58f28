//! The link on the caller's RS-485 line.

use quoring::plain::Sending;
use quoring::transport::half_duplex::{HalfDuplexLink, SerialPort};

use crate::ffi::{RawClock, RawRs485};

pub type LineLink = HalfDuplexLink<'static, RawRs485, RawClock>;

impl SerialPort for RawRs485 {
    fn try_read(&mut self) -> Option<u8> {
        let mut byte = [0];
        (self.read(&mut byte) == 1).then_some(byte[0])
    }

    fn try_write(&mut self, bytes: &[u8]) -> Sending {
        self.write(bytes).into()
    }
}
