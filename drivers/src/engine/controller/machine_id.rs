//! The id of the machine, in the flash page after those of the node. Its inverse follows it, and
//! shows that it is whole.
//!
//! A board that wrongly counts as blank would take another id, and its log would never open again.
//! So without a valid id page, the log decides: each of its pages names the cluster.

use quoring_flash_log::paged::PageHeader;
use quoring_ring::DEFAULT_CRC32C;

/// How often the flash is searched while reads fail.
const PASSES: u8 = 3;

/// No page of the flash can be read, so it is unknown whether the board is blank.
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

/// Returns the id of the board's machine; 0 if the board is blank. The id page follows `pages` pages
/// of `page_size` bytes. `read` fills a buffer from an offset, and returns whether it could.
///
/// # Errors
/// See [`UnreadableFlash`].
pub fn load_machine_id(
    pages: u32,
    page_size: u32,
    read: &mut dyn FnMut(u32, &mut [u8]) -> bool,
) -> Result<u32, UnreadableFlash> {
    let mut failures = 0;
    for _ in 0..PASSES {
        failures = 0;
        for page in (0..=pages).rev() {
            let PageStart(bytes) = &mut PageStart([0; _]);
            // With ECC, the words after the id can be unreadable although the id is not.
            let len = if page == pages { size_of_val(&id_page(0)) } else { bytes.len() };
            if !read(page.wrapping_mul(page_size), &mut bytes[..len]) {
                failures += 1;
            } else if let Some(id) = if page == pages { stored_id(bytes) } else { cluster_of_log(bytes) } {
                return Ok(id);
            }
        }
        if failures == 0 {
            break;
        }
    }
    // With ECC, a page whose erase or write was cut stays unreadable, also on a blank board.
    if failures > pages { Err(UnreadableFlash) } else { Ok(0) }
}

fn stored_id(bytes: &[u8]) -> Option<u32> {
    let id = u32::from_le_bytes(*bytes.first_chunk()?);
    bytes.starts_with(&id_page(id)).then_some(id)
}

fn cluster_of_log(bytes: &[u8; 64]) -> Option<u32> {
    Some(PageHeader::parse(bytes, DEFAULT_CRC32C)?.ok()?.owner.cluster.0)
}
