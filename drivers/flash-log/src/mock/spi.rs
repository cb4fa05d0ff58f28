//! Simulated memory chips on an SPI bus.

mod modes;

use core::cell::{RefCell, RefMut};
use std::rc::Rc;
use std::vec::Vec;

use embedded_hal::spi::{ErrorKind, ErrorType, Operation, SpiDevice};
use quoring_ports::{Geometry, Medium};

use self::modes::{Attention, Modes, WINBOND};
use super::{MockFlash, PROGRAM};

// These do not come from the drivers, so that a wrong number there fails a test.
const WRITE_STATUS: u8 = 0x01;
const WRITE: u8 = 0x02;
const READ: u8 = 0x03;
const DISABLE_WRITE: u8 = 0x04;
const READ_STATUS: u8 = 0x05;
const ENABLE_WRITE: u8 = 0x06;
const ERASE: u8 = 0x20;
const READ_ID: u8 = 0x9F;

/// Stands for a command that the chip has ignored.
const IGNORED: u8 = 0;

const SECTOR: u32 = 4096;

/// A chip on an SPI bus, simulated byte by byte. Its clones are the same chip.
///
/// Like a real chip, it reports no error. It ignores a write without the write-enable latch or to a
/// protected block, and the upper bits of an address. Without power, it reads as an open line.
///
/// It also accepts the commands with which a boot loader puts it to sleep, suspends an erase, or
/// chooses 4-byte addresses or a bank.
#[derive(Clone, Debug)]
pub struct MockSpiChip(Rc<RefCell<Chip>>);

/// The kinds of a [`MockSpiChip`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ChipKind {
    /// It has no id, and clears the latch after each write.
    Fram,
    /// It keeps the latch, and shows a wrong status directly after a read.
    Mram,
    /// It writes within blocks of 256 bytes, and ignores commands while it is busy.
    Flash,
}

#[derive(Debug)]
struct Chip {
    kind: ChipKind,
    size: u32,
    maker: u8,
    cells: MockFlash,
    modes: Modes,
    has_only_four_bytes: bool,
    /// The byte that is read while the chip does not drive its output.
    open_line: u8,
    /// The bits BP0 and BP1.
    protection: u8,
    is_write_enabled: bool,
    /// The reads of the status until the chip is ready.
    busy_polls: u32,
    erase_polls: u32,
    /// The transactions before the one that reports an error.
    fails_after: Option<u32>,
    last_command: u8,
    /// The bytes since the chip was selected.
    received: Vec<u8>,
}

impl MockSpiChip {
    /// Creates a blank chip of `size` bytes, which is a power of two from 4,096 on.
    #[must_use]
    pub fn new(kind: ChipKind, size: u32) -> Self {
        let geometry = match kind {
            ChipKind::Flash => Geometry { ordered: false, ..Geometry::flash(1, SECTOR, size / SECTOR) },
            ChipKind::Fram | ChipKind::Mram => Geometry::overwritable(1, size, 1),
        };
        Self(Rc::new(RefCell::new(Chip {
            kind,
            size,
            maker: WINBOND,
            cells: MockFlash::new(geometry),
            modes: Modes::default(),
            has_only_four_bytes: false,
            open_line: 0xFF,
            protection: 0,
            is_write_enabled: false,
            busy_polls: 0,
            erase_polls: 20,
            fails_after: None,
            last_command: 0,
            received: Vec::new(),
        })))
    }

    /// Returns the memory of the chip, to look at it or to cut its power.
    #[must_use]
    pub fn cells(&self) -> RefMut<'_, MockFlash> {
        RefMut::map(self.0.borrow_mut(), |chip| &mut chip.cells)
    }

    /// Switches the chip on after a power cut.
    pub fn restore_power(&self) {
        let mut chip = self.0.borrow_mut();
        chip.cells.restore_power();
        chip.is_write_enabled = false;
        chip.busy_polls = 0;
        chip.modes = Modes::default();
    }

    /// Sets the first byte of a flash's id, and with it the commands for its addresses. The default
    /// is Winbond's 0xEF.
    pub fn set_maker(&self, maker: u8) {
        self.0.borrow_mut().maker = maker;
    }

    /// Lets a flash use 4-byte addresses regardless of commands, as the MX25L25735 does.
    pub fn fix_addresses_at_four_bytes(&self) {
        self.0.borrow_mut().has_only_four_bytes = true;
    }

    /// Puts a flash into continuous read mode, as a program leaves it after running from it over
    /// two data lines.
    pub fn begin_continuous_read(&self) {
        let mut chip = self.0.borrow_mut();
        // The bits that end it follow the address.
        chip.modes.attention = Attention::Reading((chip.address_width() + 1).div_ceil(2));
    }

    /// Sets the byte that is read while the chip does not answer. The default is 0xFF.
    pub fn set_open_line(&self, byte: u8) {
        self.0.borrow_mut().open_line = byte;
    }

    /// Sets for how many reads of the status an erase lasts. The default is 20.
    pub fn set_erase_polls(&self, polls: u32) {
        self.0.borrow_mut().erase_polls = polls;
    }

    /// Lets the bus report one error after this many transactions, although the chip got the bytes.
    pub fn fail_after(&self, transactions: u32) {
        self.0.borrow_mut().fails_after = Some(transactions);
    }
}

impl ErrorType for MockSpiChip {
    type Error = ErrorKind;
}

impl SpiDevice for MockSpiChip {
    fn transaction(&mut self, operations: &mut [Operation<'_, u8>]) -> Result<(), ErrorKind> {
        let mut chip = self.0.borrow_mut();
        for operation in operations {
            match operation {
                Operation::Read(read) => chip.transfer(read, &[]),
                Operation::Write(written) => chip.transfer(&mut [], written),
                Operation::Transfer(read, written) => chip.transfer(read, written),
                Operation::TransferInPlace(bytes) => bytes.iter_mut().for_each(|byte| *byte = chip.exchange(*byte)),
                Operation::DelayNs(_) => {}
            }
        }
        chip.deselect();
        let fails = chip.fails_after == Some(0);
        chip.fails_after = chip.fails_after.and_then(|left| left.checked_sub(1));
        if fails { Err(ErrorKind::Overrun) } else { Ok(()) }
    }
}

impl Chip {
    fn transfer(&mut self, read: &mut [u8], written: &[u8]) {
        for position in 0..read.len().max(written.len()) {
            let answer = self.exchange(written.get(position).copied().unwrap_or(0xFF));
            if let Some(byte) = read.get_mut(position) {
                *byte = answer;
            }
        }
    }

    fn exchange(&mut self, byte: u8) -> u8 {
        let answer = self.answer().unwrap_or(self.open_line);
        self.received.push(byte);
        answer
    }

    /// Returns the byte that the chip sends after those that it has received.
    fn answer(&self) -> Option<u8> {
        match self.command()? {
            READ_STATUS if self.kind == ChipKind::Mram && self.last_command == READ => None,
            READ_STATUS => {
                Some(self.protection << 2 | u8::from(self.is_write_enabled) << 1 | u8::from(self.busy_polls > 0))
            }
            READ_ID if self.kind == ChipKind::Flash => {
                [self.maker, 0x40, self.size.ilog2() as u8].get(self.received.len() - 1).copied()
            }
            READ => {
                let (address, data) = self.address_and_data()?;
                Some(self.cells.image()[(address as usize + data.len()) % self.size as usize])
            }
            _ => None,
        }
    }

    /// Returns the current command, unless the chip ignores it.
    fn command(&self) -> Option<u8> {
        let command = *self.received.first()?;
        let listens = self.cells.is_on() && self.modes.attention == Attention::Ready;
        (listens && (self.busy_polls == 0 || command == READ_STATUS)).then_some(command)
    }

    fn address_width(&self) -> usize {
        match self.kind {
            ChipKind::Flash if self.modes.has_four_bytes || self.has_only_four_bytes => 4,
            ChipKind::Fram | ChipKind::Mram if self.size <= 1 << 16 => 2,
            _ => 3,
        }
    }

    fn address_and_data(&self) -> Option<(u32, &[u8])> {
        let (address, data) = self.received[1..].split_at_checked(self.address_width())?;
        // A fourth byte shifts the bank out.
        let bank = u32::from(self.modes.bank);
        Some((address.iter().fold(bank, |high, &low| high << 8 | u32::from(low)) % self.size, data))
    }

    fn deselect(&mut self) {
        let command = self.command().unwrap_or(IGNORED);
        self.modes.attention = self.modes.attention.after(&self.received);
        match command {
            IGNORED => self.suspend(),
            ENABLE_WRITE if self.received.len() == 1 => self.is_write_enabled = true,
            DISABLE_WRITE => self.is_write_enabled = false,
            READ_STATUS => self.busy_polls = self.busy_polls.saturating_sub(1),
            WRITE_STATUS | WRITE | ERASE if self.is_write_enabled => {
                self.change(command);
                self.is_write_enabled = self.kind == ChipKind::Mram;
            }
            _ => self.change_mode(),
        }
        self.last_command = command;
        self.received.clear();
    }

    /// Carries out a command that needs the latch. Returns `None` where it breaks off.
    fn change(&mut self, command: u8) -> Option<()> {
        if command == WRITE_STATUS {
            self.protection = self.received.get(1)? >> 2 & 0b11;
            return Some(());
        }
        let (address, data) = self.address_and_data()?;
        let data = data.to_vec();
        match (self.kind, command) {
            (ChipKind::Flash, ERASE) if data.is_empty() && self.modes.suspended.is_none() => {
                self.cells.erase_now(self.unprotected(address - address % SECTOR)?).ok()?;
                self.busy_polls = self.erase_polls;
            }
            (ChipKind::Flash, WRITE) => {
                let (inside, wrapped) = data.split_at(data.len().min((PROGRAM - address % PROGRAM) as usize));
                self.cells.write(self.unprotected(address)?, inside).ok()?;
                self.cells.write(address - address % PROGRAM, wrapped).ok()?;
                self.busy_polls = 2;
            }
            (_, WRITE) => {
                for (address, byte) in (address..).zip(data) {
                    self.cells.write(self.unprotected(address % self.size)?, &[byte]).ok()?;
                }
            }
            _ => {}
        }
        Some(())
    }

    fn unprotected(&self, address: u32) -> Option<u32> {
        let writable_quarters = [4, 3, 2, 0][usize::from(self.protection)];
        (address < self.size / 4 * writable_quarters).then_some(address)
    }
}
