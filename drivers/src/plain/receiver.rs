//! The turn of the receiver.

use core::task::{Poll, ready};

use quoring_core::Instant;
use quoring_ports::{Clock, Link, PolledStore, Received, Write};
use quoring_ring::HEADER;

use super::PlainNode;
use super::store::{StoreUser, read_generations};
use crate::engine::receiver::{self, MAX_BURST, ReceiverNeed};
use crate::engine::{FrontEnd, Halted};

/// The message in the receiver's buffer.
#[derive(Default)]
pub(super) struct Incoming {
    len: usize,
    /// What the message waits for.
    need: Option<ReceiverNeed>,
}

impl<S: PolledStore, L: Link + ?Sized, C: Clock> PlainNode<'_, S, L, C> {
    /// Handles the messages that have arrived. Returns when the link has work of its own.
    pub(super) fn receive(&mut self) -> Result<Option<Instant>, Halted> {
        for _ in 0..MAX_BURST {
            self.front.check_halted()?;
            match self.incoming.need {
                None => match self.link.try_receive(self.receiver.buffer) {
                    Received::Frame(len) => self.incoming.len = len,
                    Received::Nothing => return Ok(None),
                    Received::NothingUntil(deadline) => return Ok(Some(deadline)),
                },
                Some(_) if !self.store.is_free_for(StoreUser::Receiver) => return Ok(None),
                Some(ReceiverNeed::Header(index)) => {
                    let mut header = [0; HEADER];
                    let read = self.store.device.blocking_read(index, &mut header);
                    receiver::handle_header(&mut self.front, index, read, &header)?;
                }
                Some(ReceiverNeed::Write(_)) => {
                    if self.write_chunk()?.is_pending() {
                        return Ok(None);
                    }
                    self.incoming.need = None;
                    break;
                }
            }
            self.receiver.handle_message(&mut self.front, self.incoming.len, &mut self.incoming.need)?;
        }
        self.front.due.round = true;
        Ok(None)
    }

    fn write_chunk(&mut self) -> Poll<Result<(), Halted>> {
        let Some(ReceiverNeed::Write(chunk)) = &self.incoming.need else { return Poll::Ready(Ok(())) };
        let written = match self.receiver.piece(&self.front.common, chunk) {
            Ok(piece) => {
                ready!(self.store.poll_write(&mut self.front, StoreUser::Receiver, &Write::Snapshot(piece))).map(drop)
            }
            Err(error) => Err(error),
        };
        let generations = match written {
            Ok(()) if chunk.is_last() => read_generations(self.store.device, Some(&chunk.snapshot)),
            _ => None,
        };
        Poll::Ready(receiver::handle_written(&mut self.front, self.store.device, chunk, written, generations.as_ref()))
    }
}
