//! Builds the images of `tests/firmware` when a test needs them. A link takes many seconds, so
//! tests share images where they can.

use std::sync::Mutex;

use crate::*;

const CORTEX_M0: &str = "thumbv6m-none-eabi";
const CORTEX_M3: &str = "thumbv7m-none-eabi";

/// A firmware image: a package of the workspace `tests/firmware` with a target and features.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Firmware {
    package: &'static str,
    binary: &'static str,
    target: &'static str,
    features: &'static str,
    /// The folder in which cargo runs, and finds its settings.
    directory: &'static str,
    is_unmerged: bool,
}

impl Firmware {
    /// The node for the mps2-an385 that sends raw Ethernet frames.
    pub const MPS2: Self = Self::cortex_m3("quoring-mps2");

    /// The same node over UDP, with a place for a fourth member, a recording in RAM, and an output
    /// that only the lease holder drives.
    pub const MPS2_EXTRAS: Self = Self::MPS2.with("members,output,recording,udp");

    pub const MICROBIT: Self = Self::new("quoring-microbit", CORTEX_M0);

    pub const WITNESS: Self = Self::new("quoring-witness", CORTEX_M0);

    /// A transport for CAN without a node.
    pub const CAN: Self = Self::cortex_m3("quoring-can");

    /// The polled node on CAN for a chip with 128 KiB.
    pub const SMALL: Self = Self { directory: "tests/firmware/small", ..Self::new("quoring-small", CORTEX_M0) };

    /// The same node with a link of its own in the place of CAN.
    pub const OWN_LINK: Self = Self::SMALL.with("own-link");

    /// The core and the ring with the example engine, built in the same way.
    pub const CORE_ALONE: Self = Self { binary: "core-alone", ..Self::SMALL };

    /// A program that prints the stack and the RAM of a large typed state, built in the same way.
    pub const TYPED_STACK: Self = Self { binary: "typed-stack", ..Self::SMALL.with("typed").for_cortex_m3() };

    /// Returns the image of a package without features.
    pub const fn new(package: &'static str, target: &'static str) -> Self {
        Self { package, binary: package, target, features: "", directory: "tests/firmware", is_unmerged: false }
    }

    pub const fn cortex_m3(package: &'static str) -> Self {
        Self::new(package, CORTEX_M3)
    }

    /// Returns the same image for a Cortex-M3.
    pub const fn for_cortex_m3(self) -> Self {
        Self { target: CORTEX_M3, ..self }
    }

    /// Returns the same image with these features, separated by commas.
    pub const fn with(self, features: &'static str) -> Self {
        Self { features, ..self }
    }

    /// Returns the same image for the search for panics. The compiler keeps equal branches apart,
    /// and inlines enough to remove branches that are never taken.
    pub const fn unmerged(self) -> Self {
        Self { is_unmerged: true, ..self }
    }

    /// Builds the image for a test. Fails at once if QEMU is missing.
    pub fn for_test(self) -> Result<PathBuf> {
        setup::require(&[QEMU_ARM])?;
        self.build()
    }

    /// Builds the image, once in a process, and returns its path.
    pub fn build(self) -> Result<PathBuf> {
        static BUILT: Mutex<Vec<Firmware>> = Mutex::new(Vec::new());
        let Self { package, binary, target, features, directory, is_unmerged } = self;
        let folder = setup::built("firmware");
        let suffix = if is_unmerged { "-unmerged" } else { "" };
        let image = folder.join(format!("{binary}-{target}-{features}{suffix}.elf"));
        if BUILT.lock().unwrap().contains(&self) {
            return Ok(image);
        }
        // A build with other features would overwrite the linked file before it is copied.
        fs::create_dir_all(&folder)?;
        let lock = File::create(folder.join("images.lock"))?;
        lock.lock()?;
        let mut cargo = setup::cargo("rustc", directory, target, &folder)?;
        cargo.args(["--package", package, "--bin", binary, "--features", features]);
        if is_unmerged {
            // Merged functions would give all kinds of panic one name.
            let options = "llvm-args=-enable-tail-merge=0 -opt-disable=mergefunc -opt-bisect-verbose=false";
            cargo.args(["--", "-C", "opt-level=s", "-C", options]);
        }
        setup::run(&mut cargo)?;
        // A running board may still use the old copy, so it is replaced and not changed.
        let fresh = image.with_extension("new");
        fs::copy(folder.join(target).join("release").join(binary), &fresh)?;
        fs::rename(fresh, &image)?;
        BUILT.lock().unwrap().push(self);
        Ok(image)
    }
}
