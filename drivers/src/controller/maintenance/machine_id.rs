//! The machine id, stored in the flash page after the node's pages. Its bitwise inverse follows it
//! as an integrity check.
//!
//! A board that wrongly counts as blank would adopt another id, and its log would never open again.
//! So without a valid id page, the log decides: each of its pages names the cluster.

use core::future::poll_fn;

use embassy_futures::block_on;
use quoring_flash_log::paged::PageHeader;
use quoring_ports::{Geometry, Medium};
use quoring_ring::DEFAULT_CRC32C;

use crate::controller::error_code::ErrorCode;
use crate::plain::copy;

/// How often the flash is searched while reads fail.
const PASSES: u8 = 3;

/// The size of a page's header, and a multiple of each read size.
const HEADER: usize = 64;

/// The longest flash word.
const WORD: usize = 32;

/// Some flash drivers need aligned buffers.
#[repr(align(8))]
struct Words<const BYTES: usize>([u8; BYTES]);

/// Returns the start of the page for this id. Zeros follow it, up to the end of a flash word.
const fn id_page(id: u32) -> [u8; 8] {
    let ([a, b, c, d], [e, f, g, h]) = (id.to_le_bytes(), (!id).to_le_bytes());
    [a, b, c, d, e, f, g, h]
}

/// Writes the machine id to the page after those of `flash`, and reads it back.
pub(super) fn store(flash: &mut impl Medium, id: u32) -> Result<(), ErrorCode> {
    let Geometry { pages, page, .. } = flash.geometry();
    let offset = pages.wrapping_mul(page);
    let Words(words) = &mut Words([0; WORD]);
    copy(&id_page(id), words);
    let is_stored = block_on(poll_fn(|_| flash.poll_erase(offset))).is_ok()
        && flash.write(offset, words).is_ok()
        && block_on(poll_fn(|_| flash.poll_sync())).is_ok()
        && load(flash) == Ok(id);
    if is_stored { Ok(()) } else { Err(ErrorCode::FLASH) }
}

/// Returns the id of the board's machine; 0 if the board is blank. It fails if no page can be read,
/// or the log has a later format.
pub(super) fn load(flash: &mut impl Medium) -> Result<u32, ErrorCode> {
    let Geometry { pages, page: page_size, .. } = flash.geometry();
    let id_size = size_of_val(&id_page(0)).max(flash.read_size() as usize).min(HEADER);
    let Words(bytes) = &mut Words([0; HEADER]);
    let mut failures = 0;
    for _ in 0..PASSES {
        // With ECC, the words after the id can be unreadable although the id is not.
        let is_read = flash.read(pages.wrapping_mul(page_size), &mut bytes[..id_size]).is_ok();
        if let Some(id) = stored_id(bytes).filter(|_| is_read) {
            return Ok(id);
        }
        failures = u32::from(!is_read);
        // Each page starts with two copies of its header.
        for (page, copy) in (0..2 * pages).map(|header| (header / 2, header % 2)) {
            if flash.read(page.wrapping_mul(page_size) + copy * HEADER as u32, bytes).is_err() {
                failures += 1;
            } else if let Some(header) = PageHeader::parse(bytes, DEFAULT_CRC32C) {
                return header.map(|header| header.owner.cluster.0).map_err(|_| ErrorCode::FLASH);
            }
        }
        if failures == 0 {
            break;
        }
    }
    // With ECC, a page whose erase or write was cut stays unreadable, also on a blank board.
    if failures > 2 * pages { Err(ErrorCode::FLASH) } else { Ok(0) }
}

fn stored_id(bytes: &[u8]) -> Option<u32> {
    let id = u32::from_le_bytes(*bytes.first_chunk()?);
    bytes.starts_with(&id_page(id)).then_some(id)
}
