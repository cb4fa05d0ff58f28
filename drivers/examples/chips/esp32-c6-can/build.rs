//! Tells the linker which scripts it needs, and creates the key and the id of the cluster.

use std::hash::{BuildHasher, RandomState};

fn main() {
    println!("cargo:rustc-link-arg-bins=-Tlinkall.x");
    // Never publish the key. The id stays the same if you replace it.
    for name in ["cluster.key", "cluster.id"] {
        println!("cargo:rerun-if-changed={name}");
        if !std::path::Path::new(name).exists() {
            let random = RandomState::new();
            let halves = [0, 1].map(|half| random.hash_one(half).to_ne_bytes());
            std::fs::write(name, halves.concat()).expect("this folder can be written");
        }
    }
}
