//! An [`Application`] as the state of a polled node, so that a test writes it once.

use embassy_futures::block_on;
use quoring::plain::{PlainEntry, StateMachine, StateRefused};
use quoring::{Application, Response, Timestamp};

/// An application that is saved and restored through a copy of its whole snapshot.
pub struct Buffered<A> {
    pub application: A,
    /// The pieces of the snapshot that is being restored.
    pieces: Vec<u8>,
}

impl<A> Buffered<A> {
    pub const fn new(application: A) -> Self {
        Self { application, pieces: Vec::new() }
    }
}

impl<A: Application> StateMachine for Buffered<A> {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        self.application.apply_with_context(entry.command(), entry.context())
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        let mut state = Vec::new();
        block_on(self.application.save(&mut state)).expect("a vector takes all bytes");
        copy_piece(&state, offset, piece)
    }

    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        self.pieces.truncate(offset);
        self.pieces.extend(piece);
        if !piece.is_empty() {
            return Ok(());
        }
        block_on(self.application.restore(&mut &self.pieces[..])).map_err(|_| StateRefused)
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.application.next_deadline()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        self.application.handle_deadline(now);
    }

    fn handle_deadline_with_context(&mut self, context: quoring::state::CommandContext) {
        self.application.handle_deadline_with_context(context);
    }
}

/// Copies the bytes of `state` from `offset` on, as many as fit. Returns their number.
pub fn copy_piece(state: &[u8], offset: usize, piece: &mut [u8]) -> usize {
    let len = piece.len().min(state.len() - offset);
    piece[..len].copy_from_slice(&state[offset..][..len]);
    len
}
