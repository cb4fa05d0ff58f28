//! The board that owns a log in a file.
//!
//! On flash, the salt of the pages names the board. A file needs a random salt, so its last bytes
//! name the board instead. They belong to the second snapshot, which rarely reaches them.
//!
//! ```text
//!  0      4       8            12      32
//!  +------+-------+------------+-------+
//!  |"QBRD"| board | complement | zeros |
//!  +------+-------+------------+-------+
//! ```

use core::task::Poll;

use quoring::store::medium::Medium;
use quoring::store::paged::SnapshotHeader;
use quoring::store::{DEFAULT_CRC32C, LogStore};

use crate::code::{Code, FlashFailed};
use crate::devices::{Flash, Store};
use crate::ffi::RawFlash;
use crate::limits::MAX_WORD;

/// Size in bytes of the note: whole words of any medium.
const SIZE: usize = MAX_WORD;

/// Notes `board` as the owner, unless that is another one. The board 0 removes the note. Call it
/// after the log was read.
pub fn claim(store: &mut Store, raw: &RawFlash, board: u32) -> Result<(), Code> {
    let longest_beside_note = store.snapshot_limit() - SIZE as u64;
    let flash = store.medium_mut();
    let slot = raw.page_size * u32::from(raw.snapshot_pages);
    let end = raw.page_size * u32::from(raw.log_pages) + 2 * slot;
    let at = end - SIZE as u32;
    let snapshot = SnapshotHeader::parse(&read(flash, end - slot)?, DEFAULT_CRC32C);
    if snapshot.is_some_and(|header| header.snapshot.length > longest_beside_note) {
        return Ok(());
    }
    match decode(&read(flash, at)?) {
        owner if owner == board => Ok(()),
        owner if owner == 0 || board == 0 => write(flash, at, &encode(board)).map_err(|_| Code::E_FLASH),
        _ => Err(Code::E_OTHER_BOARD),
    }
}

fn encode(board: u32) -> [u8; SIZE] {
    let mut note = [0; SIZE];
    note[..12].copy_from_slice([*b"QBRD", board.to_le_bytes(), (!board).to_le_bytes()].as_flattened());
    note
}

/// Returns the board of a note, or 0 for any other bytes.
fn decode(note: &[u8; SIZE]) -> u32 {
    let board = u32::from_le_bytes([note[4], note[5], note[6], note[7]]);
    if *note == encode(board) { board } else { 0 }
}

fn read<const N: usize>(flash: &mut Flash, at: u32) -> Result<[u8; N], Code> {
    let mut bytes = [0; N];
    flash.read(at, &mut bytes).map(|()| bytes).map_err(|_| Code::E_FLASH)
}

fn write(flash: &mut Flash, at: u32, note: &[u8]) -> Result<(), FlashFailed> {
    flash.write(at, note)?;
    loop {
        if let Poll::Ready(synced) = flash.poll_sync() {
            return synced;
        }
    }
}
