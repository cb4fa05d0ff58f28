//! Tests of the rules and of power cuts.

use super::*;

const NOR: Geometry = Geometry { word: 4, page: 32, pages: 4, erased: Some(0xFF), ordered: true };

#[test]
fn a_word_is_programmed_once_between_two_erases() {
    let mut flash = MockFlash::new(NOR);
    assert_eq!(flash.write(8, &[1, 2, 3, 4, 5, 6, 7, 8]), Ok(()));
    assert_eq!(flash.write(4, &[0; 8]), Err(Error::NotErased(8)));
    assert_eq!(flash.image()[4..8], [0xFF; 4], "the failed write changed nothing");
    assert_eq!((flash.erase_now(0), flash.write(8, &[0xFF; 4])), (Ok(()), Ok(())));
    assert_eq!(flash.write(8, &[0; 4]), Err(Error::NotErased(8)), "a word of 0xFF bytes counts as programmed");
    assert_eq!((flash.counters().violations, flash.wear()), (2, &[1, 0, 0, 0][..]));
    let mut again = MockFlash::from_image(NOR, flash.image());
    assert_eq!(again.write(8, &[0; 4]), Ok(()), "an image does not show that");
}

#[test]
fn misaligned_and_outside_accesses_change_nothing() {
    let mut flash = MockFlash::new(NOR);
    assert_eq!(flash.write(2, &[0; 4]), Err(Error::Misaligned(2)));
    assert_eq!(flash.write(4, &[0; 3]), Err(Error::Misaligned(4)));
    assert_eq!(flash.write(124, &[0; 8]), Err(Error::OutOfBounds(124)));
    assert_eq!(flash.erase_now(16), Err(Error::Misaligned(16)));
    assert_eq!(flash.read(127, &mut [0; 2]), Err(Error::OutOfBounds(127)));
    assert_eq!((flash.counters().violations, flash.operations()), (5, 0));
    assert!(flash.image().iter().all(|&byte| byte == 0xFF));
}

#[test]
fn a_power_cut_tears_one_word() {
    for (tear, cut) in Tear::ALL.into_iter().flat_map(|tear| (0..4).map(move |cut| (tear, cut))) {
        let (mut flash, at) = (MockFlash::new(NOR).with_seed(cut), cut as u32 * 4);
        flash.cut_after(cut, tear);
        assert_eq!([flash.write(0, &[0x55; 16]), flash.read(0, &mut [0; 4])], [Err(Error::PowerLoss); 2]);
        flash.restore_power();
        let (before, rest) = flash.image().split_at(at as usize);
        let torn = u32::from_le_bytes(*rest.first_chunk().unwrap());
        assert!(before.iter().all(|&byte| byte == 0x55) && rest[4..].iter().all(|&byte| byte == 0xFF));
        match tear {
            Tear::Partial => assert_eq!(torn & 0x5555_5555, 0x5555_5555),
            Tear::AllButOneBit => assert_eq!((torn ^ 0x5555_5555).count_ones(), 1),
            Tear::Unreadable => assert_eq!(flash.read(0, &mut [0; 32]), Err(Error::Unreadable(at))),
            _ => {}
        }
        let is_untouched = torn == u32::MAX && tear != Tear::Unreadable;
        assert_eq!(flash.write(at, &[0; 4]), if is_untouched { Ok(()) } else { Err(Error::NotErased(at)) });
        assert_eq!((flash.erase_now(0), flash.read(0, &mut [0; 32])), (Ok(()), Ok(())));
    }
}

#[test]
fn a_power_cut_may_lose_any_unsynced_words() {
    let geometry = Geometry { erased: None, ordered: false, ..NOR };
    let mut seen = std::collections::BTreeSet::new();
    for seed in 0..64 {
        let mut flash = MockFlash::new(geometry).with_seed(seed);
        assert_eq!((flash.write(0, &[1; 4]), flash.sync_now()), (Ok(()), Ok(())));
        assert_eq!(flash.write(4, &[2; 8]), Ok(()));
        flash.cut_after(0, Tear::Whole);
        assert_eq!(flash.sync_now(), Err(Error::PowerLoss));
        assert_eq!(flash.image()[..4], [1; 4], "synced");
        seen.insert(flash.image()[4..12].to_vec());
    }
    assert_eq!(seen.len(), 4, "each of the two words may be lost");
}
