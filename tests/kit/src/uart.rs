//! The parts of which models of serial lines are made.

use embassy_sync::pipe::Pipe;
use embedded_io_async::{ErrorKind, ErrorType, Read, Write};
use quoring::mutex::NoopRawMutex;

use crate::leak;

/// A transmitter, as a function that takes bytes and returns how many. A flush does not wait.
pub struct Transmitter<F>(pub F);

impl<F> ErrorType for Transmitter<F> {
    type Error = ErrorKind;
}

impl<F: AsyncFnMut(&[u8]) -> usize> Write for Transmitter<F> {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, ErrorKind> {
        Ok(self.0(bytes).await)
    }

    async fn flush(&mut self) -> Result<(), ErrorKind> {
        Ok(())
    }
}

/// A receiver, as a function that fills a buffer.
pub struct Receiver<F>(pub F);

impl<F> ErrorType for Receiver<F> {
    type Error = ErrorKind;
}

impl<F: AsyncFnMut(&mut [u8]) -> Result<usize, ErrorKind>> Read for Receiver<F> {
    async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, ErrorKind> {
        self.0(buffer).await
    }
}

/// One direction of a line.
pub type Wire<const SIZE: usize = 1024> = &'static Pipe<NoopRawMutex, SIZE>;

pub fn wire<const SIZE: usize>() -> Wire<SIZE> {
    leak(Pipe::new())
}
