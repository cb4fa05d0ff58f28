//! Tells the linker which scripts it needs, and creates the cluster key and id.

fn main() {
    println!("cargo:rustc-link-search={}", env!("CARGO_MANIFEST_DIR"));
    for argument in ["--nmagic", "-Tlink.x", "-Tlink-rp.x", "-Tdefmt.x"] {
        println!("cargo:rustc-link-arg-bins={argument}");
    }
    println!("cargo:rerun-if-changed=memory.x");
    // Never publish the key. The id stays the same if you replace it.
    for name in ["cluster.key", "cluster.id"] {
        println!("cargo:rerun-if-changed={name}");
        if !std::path::Path::new(name).exists() {
            let mut random = [0; 16];
            getrandom::fill(&mut random).expect("the system has random numbers");
            std::fs::write(name, random).expect("this folder can be written");
        }
    }
}
