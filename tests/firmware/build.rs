//! The build script of all images. The linker finds `memory.x` in the folder of the image, or in
//! that of the board's package.

use std::env::var;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let out = var("OUT_DIR")?;
    // The library of each board defines the interrupt vectors.
    std::fs::write(format!("{out}/device.x"), "")?;
    println!("cargo:rustc-link-search={out}\ncargo:rustc-link-search={}", var("CARGO_MANIFEST_DIR")?);
    let first = if var("TARGET")?.starts_with("riscv") { "-Tmemory.x" } else { "--nmagic" };
    for argument in [first, "-Tlink.x"].into_iter().chain(var("CARGO_FEATURE_DEFMT").map(|_| "-Tdefmt.x")) {
        println!("cargo:rustc-link-arg-bins={argument}");
    }
    Ok(())
}
