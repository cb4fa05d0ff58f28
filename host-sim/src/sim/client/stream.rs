//! Clients that submit commands in a stream: many at a time, in order, through one node. When the
//! stream closes, the client opens another and repeats all unanswered commands. The application
//! recognizes those that it has applied.

use super::{Client, Verdict};
use crate::sim::node::{Command, RequestBody, RequestOutcome, Route, SubmitMode};
use crate::sim::world::Micros;

#[derive(Clone, Copy)]
pub(crate) struct ClientStream {
    number: u32,
    node: usize,
    /// The number of the next item; `None` until the node has opened the stream.
    next: Option<u32>,
}

impl Client {
    /// Whether the client waits until its stream is open.
    pub(super) fn is_opening(&self) -> bool {
        self.stream.is_some_and(|stream| stream.next.is_none())
    }

    /// Sends the command at this position, or opens a stream first. Returns false if the client can
    /// send nothing more now.
    pub(super) fn send_in_stream(&mut self, position: usize) -> bool {
        let invalid_command = self.draw_invalid_command();
        if self.stream.is_none() {
            let number = self.shared.streams.replace(self.shared.streams.get() + 1);
            let cancel_after = self.draw_cancel().or(self.timeout_at(self.node));
            self.send(position, self.node, RequestBody::OpenStream(number), cancel_after);
            self.stream = Some(ClientStream { number, node: self.node, next: None });
        }
        let Some(ClientStream { number: stream, node, next: Some(mut item) }) = self.stream else { return false };
        let mut next_item = |command: &[u8]| {
            let command = Command::with_route(command, Route::Stream { stream, item });
            item += 1;
            RequestBody::Apply(SubmitMode::StreamItem { stream, item: item - 1 }, command.into())
        };
        if let Some(command) = invalid_command {
            self.send_unawaited(node, next_item(&command));
        }
        self.send(position, node, next_item(&self.window[position].command), None);
        self.stream = Some(ClientStream { number: stream, node, next: Some(item) });
        true
    }

    /// Closes the stream, if there is one. The client will send its unanswered commands again.
    pub(super) fn close_stream(&mut self) {
        if let Some(ClientStream { number, node, .. }) = self.stream.take() {
            self.send_unawaited(node, RequestBody::CloseStream(number));
            self.repeat_sent(Micros::MAX);
        }
    }

    pub(super) fn receive_in_stream(&mut self, outcome: RequestOutcome) -> Verdict {
        let (reopens, pause) = (self.prng.chance(self.world.rates.reopen), self.prng.between(100, 20_000));
        let (verdict, closes) = match outcome {
            // A node serves one stream at a time. A client without further commands sometimes
            // closes its stream for the others.
            RequestOutcome::Applied(Some(reply)) if reply.took_effect() => {
                (Verdict::Done(Some(reply)), reopens || self.window.len() == 1 && self.prng.below(4) == 0)
            }
            // There is no reply, or an earlier command did not take effect.
            RequestOutcome::Applied(_) => (Verdict::Again(0), false),
            RequestOutcome::StreamOpened => {
                self.stream.iter_mut().for_each(|stream| stream.next = stream.next.or(Some(0)));
                (Verdict::Again(0), false)
            }
            _ => (Verdict::Again(pause), true),
        };
        if closes {
            self.close_stream();
            self.node = self.any_node();
        }
        verdict
    }
}
