//! The small types and numbers that all other parts use.

pub(crate) mod bytes;
pub(crate) mod capabilities;
pub(crate) mod division;
#[cfg(feature = "embassy-time")]
mod embassy;
pub(crate) mod instance;
pub(crate) mod late;
pub(crate) mod members;
pub(crate) mod node_set;
pub(crate) mod nonce;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod shift;
pub(crate) mod types;
