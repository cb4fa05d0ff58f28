//! Tests of starts, also of boards that restart repeatedly because of a weak battery or a watchdog.

use quoring_flash_log::paged::{Damage, WearEstimate};

use super::*;

type Log = worn::Log;

/// Starts a board, which writes a vote, does its maintenance, and loses power.
fn start(flash: MockFlash, layout: Layout, number: u32) -> MockFlash {
    let mut log: Log = PagedLog::new(flash, owner(), layout).unwrap();
    let found = scan(&mut log).unwrap().finish().unwrap();
    assert_eq!(found.hard.incarnation, number);
    log.purge(found.purgeable());
    while log.needs_maintenance() && now(log.maintain()).unwrap() {}
    now(log.append(&vote_with_incarnation(number + 2, 0x83, number + 1))).unwrap();
    while log.needs_maintenance() && now(log.maintain()).unwrap() {}
    assert_eq!(log.medium().counters().violations, 0);
    log.into_medium()
}

#[test]
fn starts_wear_all_pages_alike() {
    let nor = |word, page, pages, ordered| Geometry { word, page, pages, erased: Some(0xFF), ordered };
    // No snapshot covers the entries, so their pages are never purged.
    for (geometry, log_pages, entries, starts) in [
        (nor(4, 4096, 12, true), 8, 20, 10_000),
        (nor(4, 4096, 12, true), 8, 150, 4000),
        (nor(1, 4096, 12, false), 8, 0, 1000),
        (nor(1, 4096, 12, false), 8, 20, 2000),
        (nor(8, 2048, 16, false), 12, 20, 2000),
        (nor(32, 16384, 8, false), 4, 20, 2000),
    ] {
        let layout = Layout { log_pages, snapshot_pages: 2 };
        let mut log: Log = PagedLog::new(MockFlash::new(geometry), owner(), layout).unwrap();
        scan(&mut log).unwrap();
        (1..=entries).for_each(|index| now(log.append(&entry(1, index, &[7; 40]))).unwrap());
        let mut flash = log.into_medium();
        let before = flash.wear().to_vec();
        for number in 0..starts {
            flash = start(flash, layout, number);
        }
        let pages = flash.wear().iter().zip(&before).take(log_pages.into());
        let erases: Vec<u32> = pages.map(|(after, before)| after - before).collect();
        let mean = erases.iter().sum::<u32>() / u32::from(log_pages);
        println!("{geometry:?}, {entries} entries, {starts} starts: {mean} of {erases:?}");
        assert!(erases.iter().all(|erases| *erases <= 2 * mean), "{erases:?}");
        if entries == 0 {
            let plan = WearEstimate { word: geometry.word, page: geometry.page, log_pages };
            let pages = starts * plan.start_bytes() / (plan.page - plan.page_overhead());
            assert!(mean.abs_diff(pages / u32::from(log_pages)) <= 1, "{mean}, not {pages} on all pages");
        }
        assert!(mean <= starts / 20, "{mean}");
    }
}

/// A partition held other data, and a watchdog resets the board during the first erases.
#[test]
fn formatting_continues_after_each_reset() {
    let geometry = Geometry { word: 4, page: 4096, pages: 64, erased: Some(0xFF), ordered: true };
    let layout = Layout { log_pages: 12, snapshot_pages: 26 };
    let image: Vec<u8> = (0..64 * 4096_u32).map(|at| (at.wrapping_mul(at) >> 5) as u8).collect();
    let mut flash = MockFlash::from_image(geometry, &image);
    let mut resets = 0;
    loop {
        let mut log: Log = PagedLog::new(flash, owner(), layout).unwrap();
        if scan(&mut log).is_ok() {
            now(log.append(&entry(1, 1, b"first"))).unwrap();
            flash = log.into_medium();
            break;
        }
        log.medium_mut().cut_after(5, Tear::Partial);
        resets += u32::from(now(log.format()).is_err());
        flash = log.into_medium();
        flash.restore_power();
    }
    assert!(resets > 1, "the formatting was interrupted only {resets} times");
    assert_eq!(flash.counters().violations, 0);
    // Once, once more after a reset in the middle, and page 0 for the log.
    assert!(flash.wear().iter().all(|erases| (1..=3).contains(erases)), "{:?}", flash.wear());
}

/// A start passes entries on before it knows whether later ones replace them.
#[test]
fn a_replaced_entry_leaves_no_trace_at_a_start() {
    // Only the newest terms are remembered, so those of the replaced entries could push others out.
    let replayed = |replaced: std::ops::Range<u32>| {
        let mut log = fresh(NOR);
        append(&mut log, &[entry(1, 1, b""), entry(2, 2, b"")].concat());
        replaced.for_each(|term| append(&mut log, &entry(term, term.into(), b"")));
        append(&mut log, &[vote(30, 0x81), entry(30, 3, b"")].concat());
        format!("{:?}", scan(&mut restarted(log.medium())).unwrap())
    };
    assert_eq!(replayed(3..23), replayed(3..3));
}

#[test]
fn an_entry_with_a_wrong_checksum_stops_a_start_unless_it_was_replaced() {
    let (mut log, mut wrong) = (fresh(NOR), entry(1, 2, b"b"));
    wrong[0] ^= 1;
    append(&mut log, &[entry(1, 1, b"a"), wrong].concat());
    let refusal = after_restart(&log).unwrap_err();
    assert!(matches!(refusal, Refusal::Store(Error::Corrupt { damage: Damage::Record(_), .. })), "{refusal:?}");
    append(&mut log, &entry(2, 2, b"c"));
    assert_eq!(after_restart(&log).unwrap().entries[&2], entry(2, 2, b"c"));
}
