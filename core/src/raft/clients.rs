//! How the commands of clients on any node get their share of the leader's log.

pub(crate) mod admission;
mod fair_share;
mod forward;
pub(super) mod forward_receiver;
pub(crate) mod forwarder;
mod propose;
mod receive_forwarded;
mod store_space;
mod time_limit;
