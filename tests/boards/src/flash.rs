//! The flash of a board: a file that QEMU maps into the board's memory.

use std::os::unix::fs::FileExt;
use std::sync::LazyLock;

use anyhow::Result;
use tempfile::NamedTempFile;

/// Bytes that are erased in new flash, more than a board uses.
pub const SIZE: usize = 1 << 20;

/// Where a board finds the serial number and the key of its machine. They are not erased.
const IDENTITY: u64 = 15 << 20;

/// The serial number and the key of the machine to which all boards of this process belong.
static MACHINE: LazyLock<[u8; 20]> = LazyLock::new(|| std::array::from_fn(|_| fastrand::u8(..)));

/// The flash of a board, which survives the loss of its power. Each store of the board is in the
/// file as soon as the instruction has ended. Change it only while the board has no power.
#[derive(Debug)]
pub struct Flash(NamedTempFile);

impl Flash {
    /// Creates flash that holds zeros.
    pub fn zeroed() -> Result<Self> {
        let file = NamedTempFile::new()?;
        file.as_file().set_len(16 << 20)?;
        Ok(Self(file))
    }

    /// Creates erased flash.
    pub fn erased() -> Result<Self> {
        let flash = Self::zeroed()?;
        flash.write(&vec![0xFF; SIZE])?;
        flash.0.as_file().write_all_at(&*MACHINE, IDENTITY)?;
        Ok(flash)
    }

    /// Returns the options for an mps2-an385 with this flash.
    pub fn machine(&self) -> [String; 2] {
        let memory =
            format!("-object memory-backend-file,id=nvm,size=16M,share=on,mem-path={}", self.0.path().display());
        ["-M mps2-an385,memory-backend=nvm".into(), memory]
    }

    /// Returns the content of the flash.
    pub fn read(&self) -> Result<Vec<u8>> {
        let mut bytes = vec![0; SIZE];
        self.0.as_file().read_exact_at(&mut bytes, 0)?;
        Ok(bytes)
    }

    /// Replaces the content of the flash.
    pub fn write(&self, bytes: &[u8]) -> Result<()> {
        Ok(self.0.as_file().write_all_at(bytes, 0)?)
    }
}
