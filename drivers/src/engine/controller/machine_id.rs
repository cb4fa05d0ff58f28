//! The machine id, stored in the flash page after the node's pages. Its bitwise inverse follows it
//! as an integrity check.
//!
//! A board that wrongly counts as blank would adopt another id, and its log would never open again.
//! So without a valid id page, the log decides: each of its pages names the cluster.

use quoring_flash_log::paged::PageHeader;
use quoring_ring::DEFAULT_CRC32C;

/// How often the flash is searched while reads fail.
const PASSES: u8 = 3;

/// No page of the flash can be read, or the log has a later format, so the machine is unknown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct UnreadableFlash;

/// The start of a page. Some flash drivers read whole words.
#[repr(align(8))]
struct PageStart([u8; 64]);

/// Returns the start of the page for this id. Zeros follow it, up to the end of a flash word.
pub const fn id_page(id: u32) -> [u8; 8] {
    let ([a, b, c, d], [e, f, g, h]) = (id.to_le_bytes(), (!id).to_le_bytes());
    [a, b, c, d, e, f, g, h]
}

/// Returns the id of the board's machine; 0 if the board is blank. The id page follows `pages`
/// pages of `page_size` bytes. `read` fills a buffer from an offset, and returns whether it could.
///
/// # Errors
/// See [`UnreadableFlash`].
pub fn load_machine_id(
    pages: u32,
    page_size: u32,
    read: &mut dyn FnMut(u32, &mut [u8]) -> bool,
) -> Result<u32, UnreadableFlash> {
    let PageStart(bytes) = &mut PageStart([0; _]);
    let mut failures = 0;
    for _ in 0..PASSES {
        // With ECC, the words after the id can be unreadable although the id is not.
        let is_read = read(pages.wrapping_mul(page_size), &mut bytes[..size_of_val(&id_page(0))]);
        if let Some(id) = stored_id(bytes).filter(|_| is_read) {
            return Ok(id);
        }
        failures = u32::from(!is_read);
        // Each page starts with two copies of its header.
        for (page, copy) in (0..2 * pages).map(|header| (header / 2, header % 2)) {
            if !read(page.wrapping_mul(page_size) + copy * bytes.len() as u32, bytes) {
                failures += 1;
            } else if let Some(header) = PageHeader::parse(bytes, DEFAULT_CRC32C) {
                return header.map(|header| header.owner.cluster.0).map_err(|_| UnreadableFlash);
            }
        }
        if failures == 0 {
            break;
        }
    }
    // With ECC, a page whose erase or write was cut stays unreadable, also on a blank board.
    if failures > 2 * pages { Err(UnreadableFlash) } else { Ok(0) }
}

fn stored_id(bytes: &[u8]) -> Option<u32> {
    let id = u32::from_le_bytes(*bytes.first_chunk()?);
    bytes.starts_with(&id_page(id)).then_some(id)
}
