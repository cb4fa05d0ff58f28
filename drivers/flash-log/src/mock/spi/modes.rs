//! The states that a chip keeps while its processor is reset.

const WRITE_BANK: u8 = 0x17;
const SUSPEND: u8 = 0x75;
const RESUME: u8 = 0x7A;
const WAKE: u8 = 0xAB;
const ENTER_FOUR_BYTES: u8 = 0xB7;
const SLEEP: u8 = 0xB9;
const WRITE_EXTENDED_ADDRESS: u8 = 0xC5;
const LEAVE_FOUR_BYTES: u8 = 0xE9;

const SPANSION: u8 = 0x01;
const MICRON: u8 = 0x20;
const ISSI: u8 = 0x9D;
pub(super) const WINBOND: u8 = 0xEF;

/// The transactions that a chip misses while it wakes: 35 µs on a fast bus.
const WAKING: u32 = 150;

/// The modes of a chip. The default is that after powering up.
#[derive(Default, Debug)]
pub(super) struct Modes {
    pub(super) attention: Attention,
    pub(super) has_four_bytes: bool,
    /// The fourth byte of an address that has only three.
    pub(super) bank: u8,
    /// The reads of the status that a suspended erase has left.
    pub(super) suspended: Option<u32>,
}

/// Whether a chip accepts commands.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(super) enum Attention {
    #[default]
    Ready,
    Asleep,
    /// It misses this many more transactions.
    Waking(u32),
    /// It treats each transaction as the address of a read, until one has this many bytes of ones.
    Reading(usize),
}

impl Attention {
    /// Returns the state after a transaction with these bytes.
    pub(super) fn after(self, received: &[u8]) -> Self {
        let ones = received.iter().take_while(|byte| **byte == 0xFF).count();
        match (self, received) {
            (Self::Asleep, [WAKE, ..]) => Self::Waking(WAKING),
            (Self::Waking(left), _) => left.checked_sub(1).map_or(Self::Ready, Self::Waking),
            (Self::Reading(needed), _) if ones >= needed => Self::Ready,
            _ => self,
        }
    }
}

impl super::Chip {
    /// Carries out the received command if it changes a mode.
    pub(super) fn change_mode(&mut self) {
        let is_flash = self.kind == super::ChipKind::Flash;
        match self.received[..] {
            [SLEEP] => self.modes.attention = Attention::Asleep,
            [RESUME] => self.busy_polls = self.modes.suspended.take().unwrap_or(0),
            _ if is_flash => self.change_addresses(),
            _ => {}
        }
    }

    /// Suspends an erase, if that is the received command. A busy chip takes it, too.
    pub(super) fn suspend(&mut self) {
        if self.received == [SUSPEND] && self.busy_polls > 0 {
            self.modes.suspended = Some(core::mem::take(&mut self.busy_polls));
        }
    }

    fn change_addresses(&mut self) {
        let modes = &mut self.modes;
        match (self.maker, &self.received[..]) {
            (MICRON, _) if !self.is_write_enabled => return,
            (_, [ENTER_FOUR_BYTES]) => modes.has_four_bytes = true,
            (SPANSION | ISSI, [WRITE_BANK, bank]) => (modes.has_four_bytes, modes.bank) = (bank >> 7 == 1, bank & 0x7F),
            (SPANSION | ISSI, _) => return,
            // The W25Q256FV then reads its upper half.
            (WINBOND, [LEAVE_FOUR_BYTES]) if modes.has_four_bytes => (modes.has_four_bytes, modes.bank) = (false, 1),
            (_, [LEAVE_FOUR_BYTES]) => modes.has_four_bytes = false,
            (_, [WRITE_EXTENDED_ADDRESS, bank]) if self.is_write_enabled => modes.bank = *bank,
            _ => return,
        }
        self.is_write_enabled &= self.maker != MICRON;
    }
}
