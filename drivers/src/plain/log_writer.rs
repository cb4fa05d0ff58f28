//! The turn of the log writer.

use core::task::Poll;

use quoring_ports::{Clock, Link, PolledStore};

use super::PlainNode;
use super::store::StoreUser;
use crate::engine::{FrontEnd, Halted};

impl<S: PolledStore, L: Link + ?Sized, C: Clock> PlainNode<'_, S, L, C> {
    /// Starts or continues one write.
    pub(super) fn write_log(&mut self) -> Result<(), Halted> {
        let Self { front, store, log_writer, .. } = self;
        front.check_halted()?;
        if !store.is_free_for(StoreUser::LogWriter) {
            return Ok(());
        }
        if store.is_free() {
            if !log_writer.has_work(&front.common) {
                return Ok(());
            }
            log_writer.begin(front, log_writer.next_job(), store.device);
        }
        let polled = match log_writer.write() {
            Some(write) => store.poll_write(front, StoreUser::LogWriter, &write),
            None => Poll::Ready(Ok(false)),
        };
        let Poll::Ready(written) = polled else { return Ok(()) };
        front.due.round = true;
        log_writer.handle_written(front, store.device, written)
    }
}
