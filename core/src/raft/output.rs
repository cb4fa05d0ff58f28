//! The output: which node may drive it, and until when.

pub(crate) mod fitness;
mod handover;
mod lease;
mod promise;
mod record;
mod successor;
