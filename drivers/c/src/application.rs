//! The task that keeps the caller's state up to date.

use quoring::{
    Application, Committed, RESPONSE_LIMIT, Response, RestoreError, SaveError, StateReader, StateWriter, UpdateError,
};

use crate::code::Code;
use crate::config::RawApp;
use crate::devices::Board;
use crate::node::CNode;

/// The bytes of a snapshot that are copied at a time.
const PIECE: usize = 64;

/// The caller's application.
struct App(&'static CNode);

/// Applies commands, and saves and restores snapshots, until the node stops. Returns the reason.
#[allow(clippy::manual_async_fn)] // The future of an `async fn` would contain `committed` twice.
pub fn update((node, mut committed): (&'static CNode, Committed<'static, Board>)) -> impl Future<Output = Code> {
    async move {
        loop {
            match committed.update(&mut App(node)).await {
                Err(UpdateError::Halted(halt)) => return halt.into(),
                // Another attempt would fail in the same way.
                Err(UpdateError::Restore(RestoreError::TooShort)) => return Code::E_RESTORE,
                // The node goes on until its log is full. `quoring_waits_for` then names the cause.
                _ => {}
            }
        }
    }
}

impl Application for App {
    fn apply(&mut self, command: &[u8]) -> Response {
        let mut response = [0; RESPONSE_LIMIT];
        let len = self.0.app.apply(command, &mut response);
        Response::new(response.get(..len).unwrap_or(&response)).unwrap_or(Response::EMPTY)
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        let (mut offset, mut piece) = (0, [0; PIECE]);
        loop {
            let len = save_piece(&self.0.app, offset, &mut piece).min(PIECE);
            if len == 0 {
                return Ok(());
            }
            snapshot.write(&piece[..len]).await?;
            offset += len;
        }
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let (mut offset, mut piece) = (0, [0; PIECE]);
        // It stays set if a newer snapshot supersedes this one: the state is half replaced then.
        self.0.is_restoring.set(true);
        loop {
            let len = snapshot.read(&mut piece).await?.min(PIECE);
            restore_piece(&self.0.app, offset, &piece[..len]).ok_or(RestoreError::TooShort)?;
            if len == 0 {
                self.0.is_restoring.set(false);
                return Ok(());
            }
            offset += len;
        }
    }
}

/// Copies the state from `offset` on into `piece`, and returns the number of bytes; 0 at the end.
fn save_piece(app: &RawApp, offset: usize, piece: &mut [u8]) -> usize {
    if app.state_size() == 0 {
        return app.save(offset, piece);
    }
    app.with_state(|state| piece.iter_mut().zip(state.iter().skip(offset)).map(|(to, from)| *to = *from).count())
}

/// Copies `piece` into the state from `offset` on; an empty one is the end. Returns `None` if the
/// application cannot take it.
fn restore_piece(app: &RawApp, offset: usize, piece: &[u8]) -> Option<()> {
    if app.state_size() == 0 {
        return app.restore(offset, piece).check().ok();
    }
    app.with_state(|state| {
        let rest = state.get_mut(offset..)?;
        match piece.len() {
            // Earlier firmware has saved a shorter state.
            0 => rest.fill(0),
            len => rest.get_mut(..len)?.copy_from_slice(piece),
        }
        Some(())
    })
}
