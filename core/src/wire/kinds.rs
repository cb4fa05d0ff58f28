//! The kinds of messages: their numbers, and the sizes of their fixed parts.

/// The version of the format, at most 7. Messages of another version are refused.
pub const VERSION: u8 = 2;

pub(crate) const PRE_VOTE: u8 = 1;
pub(super) const VOTE: u8 = 2;
pub(super) const PRE_VOTE_RESPONSE: u8 = 3;
pub(super) const VOTE_RESPONSE: u8 = 4;
pub(crate) const APPEND: u8 = 5;
pub(crate) const APPEND_RESPONSE: u8 = 6;
pub(super) const APPEND_REFUSAL: u8 = 7;
pub(super) const INSTALL_SNAPSHOT: u8 = 8;
pub(super) const SNAPSHOT_RESPONSE: u8 = 9;
pub(super) const CONFIRM: u8 = 10;
pub(super) const CONFIRM_RESPONSE: u8 = 11;
pub(super) const READ: u8 = 12;
pub(super) const READ_RESPONSE: u8 = 13;
pub(super) const TIMEOUT_NOW: u8 = 14;
pub(super) const TRANSFER_VOTE: u8 = 15;
pub(super) const FORWARD: u8 = 16;
pub(super) const FORWARD_RESPONSE: u8 = 17;
pub(super) const RECOVER: u8 = 18;
pub(super) const RECOVER_RESPONSE: u8 = 19;
pub(super) const DUPLICATE_ID: u8 = 20;
#[cfg(feature = "witness")]
pub(super) const WITNESS_REQUEST: u8 = 21;
#[cfg(feature = "witness")]
pub(super) const WITNESS_RESPONSE: u8 = 22;
pub(crate) const VOTE_FOR_LOG: u8 = 23;
#[cfg(feature = "digests")]
pub(crate) const STATE_DIGEST: u8 = 24;

/// The size in bytes of the header that every message starts with.
pub const HEADER: usize = 16;
/// The offset of the records in an append.
pub const APPEND_HEADER: usize = HEADER + 32;
/// The offset of the snapshot bytes in a message with a chunk.
pub const CHUNK_HEADER: usize = HEADER + 64;
/// The offset of the commands in a message that forwards them.
pub const FORWARD_HEADER: usize = HEADER + 24;

pub(super) const VOTE_SIZE: usize = HEADER + 16;
pub(super) const APPEND_RESPONSE_SIZE: usize = HEADER + 24;
#[cfg(feature = "digests")]
pub(super) const STATE_DIGEST_SIZE: usize = HEADER + 16;

/// Returns the size in bytes of the fixed part of a message of this kind, or `None` if there is no
/// such kind.
pub(super) fn fixed_size(kind: u8) -> Option<usize> {
    Some(match kind {
        APPEND => APPEND_HEADER,
        APPEND_RESPONSE => APPEND_RESPONSE_SIZE,
        APPEND_REFUSAL => HEADER + 32,
        PRE_VOTE | VOTE | TRANSFER_VOTE | VOTE_FOR_LOG => VOTE_SIZE,
        PRE_VOTE_RESPONSE | VOTE_RESPONSE => HEADER + 8,
        INSTALL_SNAPSHOT => CHUNK_HEADER,
        SNAPSHOT_RESPONSE => HEADER + 24,
        CONFIRM | CONFIRM_RESPONSE => HEADER + 12,
        READ => HEADER + 8,
        READ_RESPONSE => HEADER + 16,
        TIMEOUT_NOW => HEADER + 8,
        FORWARD => FORWARD_HEADER,
        FORWARD_RESPONSE => HEADER + 16,
        RECOVER | RECOVER_RESPONSE => HEADER + 32,
        DUPLICATE_ID => HEADER + 4,
        #[cfg(feature = "witness")]
        WITNESS_REQUEST => HEADER + 12,
        #[cfg(feature = "witness")]
        WITNESS_RESPONSE => HEADER + 20,
        _ => return None,
    })
}

/// Returns whether the cluster field of messages of this kind contains the bootstrap id. That of
/// recovery messages does not.
pub(crate) const fn has_bootstrap_id(kind: u8) -> bool {
    kind < RECOVER || kind >= VOTE_FOR_LOG
}
