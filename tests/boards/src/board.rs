//! An emulated mps2-an385 board: Cortex-M3, Ethernet, flash and a client line.

use std::os::unix::fs::FileExt;

use crate::*;

/// A running board. Dropping it cuts its power.
#[derive(Debug)]
pub struct Board {
    pub qemu: Qemu,
    /// The client line. Its first message tells whether the node has started.
    pub line: Line,
    /// The other end of its Ethernet cable, for a [switch](crate::switch).
    pub cable: UnixStream,
}

impl Board {
    /// Starts `node` of a cluster of this many `boards`, with more options for QEMU. It does not
    /// wait for the node.
    pub fn start(image: &Path, node: u8, boards: u8, flash: &Flash, options: &[String]) -> Result<Self> {
        let (line, cable) = (Socket::new()?, Socket::new()?);
        let chip = format!("-net nic,model=lan9118,netdev=cable,macaddr=02:51:55:00:{boards:02x}:{node:02x}");
        let devices = [&*line.chardev("line"), "-serial chardev:line", &cable.netdev("cable"), &chip];
        let mut qemu = Qemu::start(QEMU_ARM, image, &devices, &[&flash.machine(), options].concat())?;
        Ok(Self { line: Line::new(qemu.accept(&line)?)?, cable: qemu.accept(&cable)?, qemu })
    }
}

/// Bytes that are erased in new flash, more than a board uses.
pub const FLASH_SIZE: usize = 1 << 20;

/// Where a board finds the serial number and the key of its machine. They are not erased.
const IDENTITY: u64 = 15 << 20;

/// The serial number and the key of the machine to which all boards of this process belong.
static MACHINE: LazyLock<[u8; 20]> = LazyLock::new(|| std::array::from_fn(|_| fastrand::u8(..)));

/// The flash of a board: a file that QEMU maps into the board's memory. Each store is in the file
/// as soon as the instruction has ended. Change it only while the board has no power.
#[derive(Debug)]
pub struct Flash(NamedTempFile);

impl Flash {
    pub fn erased() -> Result<Self> {
        let flash = Self(NamedTempFile::new()?);
        flash.0.as_file().set_len(16 << 20)?;
        flash.write(&vec![0xFF; FLASH_SIZE])?;
        flash.0.as_file().write_all_at(&*MACHINE, IDENTITY)?;
        Ok(flash)
    }

    /// Returns the options for an mps2-an385 with this flash.
    pub fn machine(&self) -> [String; 2] {
        let memory =
            format!("-object memory-backend-file,id=nvm,size=16M,share=on,mem-path={}", self.0.path().display());
        ["-M mps2-an385,memory-backend=nvm".into(), memory]
    }

    pub fn read(&self) -> Result<Vec<u8>> {
        let mut bytes = vec![0; FLASH_SIZE];
        self.0.as_file().read_exact_at(&mut bytes, 0)?;
        Ok(bytes)
    }

    pub fn write(&self, bytes: &[u8]) -> Result<()> {
        Ok(self.0.as_file().write_all_at(bytes, 0)?)
    }
}
