//! Detects a checkout without symbolic links, which is the default of git on Windows.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(no_symlinks)");
    if !std::path::Path::new("src/cli/serve/store").is_dir() {
        println!("cargo::rustc-cfg=no_symlinks");
    }
}
