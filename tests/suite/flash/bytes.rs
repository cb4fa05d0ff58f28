//! Tests that the bytes on the medium are those that `STORE.md` describes.

use quoring_flash_log::paged::find_page_header;

use super::*;

#[test]
fn the_bytes_match_the_golden_images() {
    for (geometry, expected) in [(NOR, GOLDEN_8), (geometry(32, Some(0)), GOLDEN_32)] {
        let mut log = fresh(geometry);
        append(&mut log, &[vote(2, 0x81), entry(2, 1, b"valve 3 open")].concat());
        let state = save(&mut log, (2, 1), b"state").unwrap();
        let written = 2 * 64 + 96;
        let slot = LAYOUT.log_pages as usize * geometry.page as usize;
        let image = log.medium().image();
        let bytes = [&image[..written], &image[slot..slot + 96]].concat();
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, expected.concat(), "{geometry:?}");
        // They can be read again.
        let mut image = vec![geometry.erased.unwrap(); image.len()];
        image[..written].copy_from_slice(&bytes[..written]);
        image[slot..slot + 96].copy_from_slice(&bytes[written..]);
        let found = replay(&mut open(MockFlash::from_image(geometry, &image))).unwrap();
        assert_eq!((found.term, found.vote, found.last, found.snapshot), (2, 0x81, 1, Some(state)));
    }
}

#[test]
fn the_header_of_a_later_page_matches_its_golden_image() {
    let mut log = open(MockFlash::new(NOR)).with_salt(0xA1B2_C3D4);
    replay(&mut log).unwrap();
    let votes = [vote_with_incarnation(2, 0x81, 0x0708_090A), vote_with_incarnation(1, 0x82, 0x0708_090B)];
    append(&mut log, &votes.concat());
    (1..9).for_each(|index| append(&mut log, &entry(2, index, &[1; 48])));
    let (page, mut batches) = (NOR.page as usize, Vec::new());
    log.inspect(|finding| match finding {
        Finding::Page { .. } => batches.push(0_u16),
        Finding::Batch { .. } => *batches.last_mut().unwrap() += 1,
        _ => {}
    })
    .unwrap();
    assert_eq!(batches, [8, 1], "the votes and seven entries are on the first page, the eighth entry on the second");
    for copy in log.medium().image()[page..page + 128].chunks(64) {
        let hex: String = copy.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, GOLDEN_LATER.concat());
    }
}

/// The size of such a page does not fit the 16-bit field, even in units of 16 bytes.
#[test]
fn a_log_with_the_largest_pages_is_replayed() {
    let (size, layout) = (1 << 20, Layout { log_pages: 3, snapshot_pages: 0 });
    let geometry = Geometry { page: size, pages: 3, ..NOR };
    let open = |flash| MockLog::new(flash, owner(), layout).unwrap();
    let mut log = open(MockFlash::new(geometry));
    scan(&mut log).unwrap();
    append(&mut log, &entry(1, 1, b"on a large page"));
    let mut flash = log.into_medium();
    let header = find_page_header(&mut flash, DEFAULT_CRC32C).unwrap().unwrap();
    assert_eq!((header.page, header.previous_batches, &flash.image()[12..16]), (size, 0, &[0; 4][..]));
    assert_eq!(replay(&mut open(flash)).unwrap().last, 1);
    let refused = MockLog::new(MockFlash::new(Geometry { page: size + 16, ..geometry }), owner(), layout).unwrap_err();
    assert_eq!(refused, LayoutError::PageSize(size + 16));
}

// The checksums were verified by an independent CRC-32C.
const GOLDEN_8: &[&str] = &[
    "51504c02127ea5c1030300003000000004000200010000000000000000000000",
    "000000000000000000000000000000000000000000000000000000005ac6c82e",
    "51504c02127ea5c1030300003000000004000200010000000000000000000000",
    "000000000000000000000000000000000000000000000000000000005ac6c82e",
    "ffffffffffffffffffffffffffffffff",
    "000003008dfca45838a6fb503e65adae02000000000000000000048195f4c80d",
    "02000000010000000c00010076616c76652033206f70656e00000000b56bf120",
    "ffffffffffffffffffffffffffffffff",
    "51505302127ea5c1030000000100000001000000000000000200000005000000",
    "00000000df68db66070000000100000000000000000000000000000076554f56",
    "7374617465000000ffffffffffffffffffffffffffffffffffffffffffffffff",
];
const GOLDEN_LATER: &[&str] = &[
    "51504c02127ea5c1030300813000080004000200020000000100000001000000",
    "010000000b09080707000000000000000200000002000000d4c3b2a1586d6140",
];
const GOLDEN_32: &[&str] = &[
    "51504c02127ea5c1030500003000000004000200010000000000000000000000",
    "000000000000000000000000000000000000000000000000000000004e5938b8",
    "51504c02127ea5c1030500003000000004000200010000000000000000000000",
    "000000000000000000000000000000000000000000000000000000004e5938b8",
    "0000000000000000000000000000000000000000000000000000000000000000",
    "010003006222fe9983c9bf6d3e65adae02000000000000000000048195f4c80d",
    "02000000010000000c00010076616c76652033206f70656e00000000eb5a0d86",
    "51505302127ea5c1030000000100000001000000000000000200000005000000",
    "00000000df68db66070000000100000000000000000000000000000076554f56",
    "7374617465000000000000000000000000000000000000000000000000000000",
];
