//! Encoding, which the crates leave to the application. As in Quoring, every message and every
//! stored entry becomes bytes with a CRC-32C, and receivers check it.

use std::cell::RefCell;
use std::hint::black_box;

use quoring_ring::DEFAULT_CRC32C;
use serde::Serialize;
use serde::de::DeserializeOwned;

thread_local! {
    /// Enough for an append with 64 commands of 1,024 bytes.
    static BUFFER: RefCell<[u8; 96 * 1024]> = const { RefCell::new([0; 96 * 1024]) };
}

/// Returns the message as its receiver gets it.
pub(crate) fn pass<T: Serialize + DeserializeOwned>(message: &T) -> T {
    BUFFER.with_borrow_mut(|buffer| {
        let bytes = postcard::to_slice(message, buffer).expect("space for the largest message");
        let checksum = black_box(DEFAULT_CRC32C(0, bytes));
        assert_eq!(DEFAULT_CRC32C(0, bytes), checksum, "a damaged message");
        postcard::from_bytes(bytes).expect("a valid message")
    })
}

/// Writes an entry to the medium, which is as fast as memory.
pub(crate) fn store(entry: &impl Serialize) {
    BUFFER.with_borrow_mut(|buffer| black_box(DEFAULT_CRC32C(0, postcard::to_slice(entry, buffer).expect("space"))));
}
