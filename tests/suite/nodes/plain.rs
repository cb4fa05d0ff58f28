//! What only polled nodes have: numbered requests that wait in one queue, and a state that is
//! copied piece by piece.

mod expiry;
mod requests;
mod search;
mod state;

use std::cell::RefMut;

use quoring::Response;
use quoring::plain::{Request, RequestError};
use quoring_kit::{Drive, Member, Plain};

/// How many requests a node of most of these tests has space for.
const REQUESTS: usize = 4;

/// Returns a node for a request.
fn plain(node: Member) -> RefMut<'static, Plain> {
    node.main_loop().node()
}

#[track_caller]
fn submit(node: Member, command: &[u8]) -> Request {
    plain(node).submit(command).expect("there is space")
}

/// Waits for the result of a request.
fn result(node: Member, request: Request) -> Result<Response, RequestError> {
    node.main_loop().result(request).wait()
}

/// Submits a command, which must succeed.
#[track_caller]
fn apply(node: Member, command: &[u8]) -> Response {
    result(node, submit(node, command)).expect("it takes effect")
}
