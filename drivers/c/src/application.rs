//! The caller's application, as a node uses it.

use quoring::plain::{PlainEntry, StateMachine, StateRefused};
use quoring::{RESPONSE_LIMIT, Response};

use crate::config::RawApp;

impl StateMachine for &RawApp {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        let mut response = [0; RESPONSE_LIMIT];
        let len = RawApp::apply(self, entry.command(), &mut response);
        Response::new(response.get(..len).unwrap_or(&response)).unwrap_or(Response::EMPTY)
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        if self.state_size() == 0 {
            return RawApp::save(self, offset, piece);
        }
        self.with_state(|state| {
            let rest = state.get(offset..).unwrap_or_default();
            piece.iter_mut().zip(rest).for_each(|(to, from)| *to = *from);
            piece.len().min(rest.len())
        })
    }

    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        if self.state_size() == 0 {
            return RawApp::restore(self, offset, piece).check().map_err(|_| StateRefused);
        }
        self.with_state(|state| {
            let rest = state.get_mut(offset..).unwrap_or_default();
            if piece.is_empty() {
                // Earlier firmware may have saved a shorter state.
                rest.fill(0);
            }
            rest.iter_mut().zip(piece).for_each(|(to, from)| *to = *from);
            // Later firmware may have saved a longer one. Fields that are still 0 are no loss.
            let beyond = piece.get(rest.len()..).unwrap_or_default();
            if beyond.iter().all(|&byte| byte == 0) { Ok(()) } else { Err(StateRefused) }
        })
    }
}
