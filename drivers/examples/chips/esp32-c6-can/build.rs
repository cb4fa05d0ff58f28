//! Tells the linker which script it needs.

use std::hash::{BuildHasher, RandomState};

fn main() {
    println!("cargo:rustc-link-arg-bins=-Tlinkall.x");
    // The secret key of the boards that are programmed from this folder: never publish it. The id
    // of their cluster stays the same if you replace the key.
    create("cluster.key");
    create("cluster.id");
}

/// Creates a file with random bytes, if there is none.
fn create(name: &str) {
    println!("cargo:rerun-if-changed={name}");
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join(name);
    if !path.exists() {
        let random = RandomState::new();
        let bytes = [0, 1].map(|half| random.hash_one(half).to_ne_bytes());
        std::fs::write(path, bytes.concat()).expect("this folder can be written");
    }
}
