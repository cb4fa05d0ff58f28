//! Tells the linker which scripts it needs, and creates the key of the example `two_buses`.

fn main() {
    println!("cargo:rustc-link-search={}", env!("CARGO_MANIFEST_DIR"));
    println!("cargo:rustc-link-arg-examples=--defsym=EXAMPLE_RAM=48K");
    for argument in ["--nmagic", "-Tlink.x", "-Tdefmt.x"] {
        println!("cargo:rustc-link-arg={argument}");
    }
    println!("cargo:rerun-if-changed=memory.x");
    // Never publish the key.
    println!("cargo:rerun-if-changed=cluster.key");
    if !std::path::Path::new("cluster.key").exists() {
        let mut key = [0; 16];
        getrandom::fill(&mut key).expect("the system has random numbers");
        std::fs::write("cluster.key", key).expect("this folder can be written");
    }
}
