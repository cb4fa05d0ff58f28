//! Admission of client commands, from any node, to the leader's log.

pub(crate) mod admission;
mod fair_share;
mod forward;
pub(super) mod forward_receiver;
pub(crate) mod forwarder;
mod propose;
mod receive_forwarded;
mod store_space;
mod time_limit;
