//! Driver for the chip's flash. The pages after the program hold the log and the identity of the
//! node.

use embedded_storage::nor_flash::{self, ErrorType, NorFlash, NorFlashErrorKind, ReadNorFlash};
use quoring::{NodeId, NodeSet};

use quoring_mmio::Register;

quoring_mmio::registers! {
    READY = 0x4001_E400,
    CONFIG = 0x4001_E504,
    ERASEPAGE = 0x4001_E508,
}

/// Bytes of a page.
const PAGE: usize = 1024;
/// Bytes of a word.
const WORD: usize = 4;
/// The address of the log. In `memory.x`, the program ends before it.
const LOG: usize = 0x3_DC00;
/// Bytes of the log.
const CAPACITY: usize = 8 * PAGE;
/// The address of the last page, which holds the [`Identity`].
const IDENTITY: usize = 0x3_FC00;

/// The place of a board in its cluster. The last page of the flash holds it, one word for each
/// field. It is written when the board is produced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Identity {
    /// The id of this node.
    pub node: NodeId,
    /// The voters of the cluster.
    pub voters: NodeSet,
    /// The voter that is a witness, if the cluster has one.
    pub witness: Option<NodeId>,
}

/// The pages 247 to 254 of the flash. An erase stops the processor for about 20 ms.
#[derive(Debug)]
pub struct Flash(());

/// The mode of the flash controller.
#[derive(Clone, Copy)]
enum Mode {
    Read = 0,
    Write = 1,
    Erase = 2,
}

impl Flash {
    /// Returns the flash. Call it once. New flash in QEMU contains zeros, unlike a real chip, and
    /// the log would refuse them. Therefore this function erases such pages.
    pub(crate) fn take() -> Self {
        for page in (LOG..LOG + CAPACITY).step_by(PAGE) {
            if (page..page + PAGE).step_by(WORD).all(|at| word(at).read() == 0) {
                program(Mode::Erase, || ERASEPAGE.write(page as u32));
            }
        }
        Self(())
    }
}

impl Identity {
    /// Reads the identity. If its page is erased, the result is a node without a cluster.
    pub(crate) fn read() -> Self {
        let [node, voters, witness] = [0, 1, 2].map(|at| word(IDENTITY + at * WORD).read());
        let id = |word: u32| NodeId::new(word as u8);
        match id(node) {
            Some(node) => Self { node, voters: NodeSet::from_bits(voters), witness: id(witness) },
            None => Self { node: NodeId::default(), voters: NodeSet::EMPTY, witness: None },
        }
    }
}

/// Returns a word of the flash.
fn word(address: usize) -> Register {
    // SAFETY: in `memory.x`, the program ends before the last nine pages, and all callers use only
    // these.
    unsafe { Register::at(address) }
}

/// Runs an operation in this mode, and waits until it is done.
fn program(mode: Mode, act: impl FnOnce()) {
    CONFIG.write(mode as u32);
    act();
    while READY.read() & 1 == 0 {}
    CONFIG.write(Mode::Read as u32);
}

impl ErrorType for Flash {
    type Error = NorFlashErrorKind;
}

impl ReadNorFlash for Flash {
    const READ_SIZE: usize = 1;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), NorFlashErrorKind> {
        nor_flash::check_read(self, offset, bytes.len())?;
        for (at, byte) in (LOG + offset as usize..).zip(bytes) {
            let word = word(at - at % WORD).read();
            *byte = (word >> (at % WORD * 8)) as u8;
        }
        Ok(())
    }

    fn capacity(&self) -> usize {
        CAPACITY
    }
}

impl NorFlash for Flash {
    const WRITE_SIZE: usize = WORD;
    const ERASE_SIZE: usize = PAGE;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), NorFlashErrorKind> {
        nor_flash::check_erase(self, from, to)?;
        for page in (LOG + from as usize..LOG + to as usize).step_by(PAGE) {
            program(Mode::Erase, || ERASEPAGE.write(page as u32));
        }
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), NorFlashErrorKind> {
        nor_flash::check_write(self, offset, bytes.len())?;
        for (at, bytes) in (LOG + offset as usize..).step_by(WORD).zip(bytes.as_chunks::<WORD>().0) {
            program(Mode::Write, || word(at).write(u32::from_le_bytes(*bytes)));
        }
        Ok(())
    }
}
