//! Tests that only a blank medium is taken for an empty log: not a chip that is not ready, a
//! partition with other data, or memory with random content.

use super::*;

/// All kinds of media.
pub(crate) const MEDIA: [Geometry; 11] = [
    geometry(1, Some(0xFF)),
    geometry(4, Some(0xFF)),
    geometry(8, Some(0x00)),
    geometry(16, Some(0xA5)),
    geometry(32, Some(0xFF)),
    geometry(256, Some(0xFF)),
    unordered(1, Some(0xFF)),
    unordered(256, Some(0xFF)),
    geometry(1, None),
    geometry(32, None),
    unordered(16, None),
];

/// The byte that a chip returns while it is not ready. `None` is noise.
const RESPONSES: [Option<u8>; 4] = [Some(0xFF), Some(0x00), Some(0xA5), None];

/// A chip whose reads return wrong data for some time.
#[derive(Clone, Copy, Debug, Default)]
struct Unready {
    /// The number of correct reads, and of the wrong ones after them.
    right: u64,
    wrong: u64,
    /// A page that always reads wrongly.
    page: Option<u32>,
    response: Option<u8>,
    noise: u8,
}

impl Quirk for Unready {
    fn after_read(&mut self, flash: &MockFlash, offset: u32, bytes: &mut [u8]) {
        if (self.wrong == 0 || self.right > 0) && self.page != Some(offset / flash.geometry().page) {
            self.right = self.right.saturating_sub(1);
            return;
        }
        self.wrong = self.wrong.saturating_sub(1);
        for byte in bytes {
            self.noise = self.noise.wrapping_mul(5).wrapping_add(113);
            *byte = self.response.unwrap_or(self.noise ^ (self.noise >> 3));
        }
    }
}

/// Creates a log on several pages that begins after a snapshot.
pub(crate) fn history(geometry: Geometry) -> (MockFlash, Model) {
    let (mut log, mut model) = (fresh(geometry), Model { allowed: 10, ..Model::default() });
    model.append(&mut log, &vote_with_incarnation(3, 0x81, 5));
    (1..=12).for_each(|index| model.append(&mut log, &entry(3, index, &[1; 40])));
    model.snapshot = Some((save(&mut log, (3, 10), b"state").unwrap(), b"state".to_vec()));
    log.purge(LogIndex(10));
    (13..=24).for_each(|index| model.append(&mut log, &entry(3, index, &[2; 40])));
    model.append(&mut log, &vote(4, 0x82));
    (log.into_medium(), model)
}

/// Starts a node on such a chip. It finds the whole log, or fails to start and finds it at the next
/// attempt. Returns whether it has started, and the chip after that.
fn start_on(flash: &MockFlash, model: &Model, chip: Unready) -> (bool, Quirky<Unready>) {
    let context = format!("{:?} {chip:?}", flash.geometry());
    let mut log = open(Quirky(flash.clone(), chip));
    let found = scan(&mut log).map(|found| assert_eq!(found.finish().unwrap().last.0, model.last, "{context}"));
    assert!(!matches!(found, Err(Error::Corrupt { .. })), "an intact log is called damaged: {context}");
    if found.is_err() {
        assert_eq!(now(log.append(&vote(9, 0x80))), Err(Error::Halted), "{context}");
    }
    model.agrees(&replay(&mut restarted(&log.medium().0)).expect(&context)).expect(&context);
    (found.is_ok(), log.into_medium())
}

/// The chip becomes ready after any number of reads.
#[test]
fn a_chip_that_is_not_ready_is_not_an_empty_log() {
    for geometry in MEDIA {
        let (flash, model) = history(geometry);
        for response in RESPONSES {
            let mut outcomes = [0; 2];
            for wrong in 0.. {
                let (has_started, chip) = start_on(&flash, &model, Unready { wrong, response, ..Unready::default() });
                outcomes[usize::from(has_started)] += 1;
                assert_eq!((chip.0.counters().erases, chip.0.counters().violations), (flash.counters().erases, 0));
                let mut log = restarted(&chip.0);
                replay(&mut log).unwrap();
                append(&mut log, &vote(9, 0x80));
                assert_eq!(after_restart(&log).unwrap().vote, 0x80, "{geometry:?} {response:?} {wrong}");
                if chip.1.wrong > 0 {
                    break; // The start needed fewer reads.
                }
            }
            assert!(!outcomes.contains(&0), "{geometry:?} {response:?}: {outcomes:?}");
        }
    }
}

/// The supply voltage drops during replay.
#[test]
fn a_brief_failure_of_the_chip_does_not_shorten_the_log() {
    for geometry in MEDIA {
        let ((flash, model), mut outcomes) = (history(geometry), [0; 2]);
        for (response, wrong) in RESPONSES.iter().flat_map(|&it| [1, 2, 3, 5, 9, 20, 1000].map(|wrong| (it, wrong))) {
            for right in 0.. {
                let (has_started, chip) =
                    start_on(&flash, &model, Unready { right, wrong, response, ..Unready::default() });
                outcomes[usize::from(has_started)] += 1;
                if chip.1.wrong == wrong {
                    break; // The start needed fewer reads.
                }
            }
        }
        assert!(!outcomes.contains(&0), "{geometry:?}: {outcomes:?}");
    }
}

#[test]
fn an_erased_chip_works_and_a_write_protected_one_is_refused() {
    for geometry in MEDIA {
        let mut log = open(MockFlash::new(geometry));
        assert_eq!(replay(&mut log).unwrap().last, 0, "{geometry:?}");
        let counters = log.medium().counters();
        assert_eq!((counters.erases, counters.words, counters.violations), (0, 1, 0), "{geometry:?}");
        append(&mut log, &entry(1, 1, b"first"));
        assert_eq!(after_restart(&log).unwrap().last, 1);

        let chip = Unready { wrong: u64::MAX, response: geometry.erased.or(Some(0)), ..Unready::default() };
        assert_eq!(scan(&mut open(Quirky(MockFlash::new(geometry), chip))).err(), Some(Error::Unreliable));
    }
}

/// Power fails repeatedly while a new board starts and writes its first record.
#[test]
fn a_new_board_starts_after_repeated_power_cuts() {
    let first = vote(1, 0x83);
    for geometry in MEDIA {
        let (mut random, mut lives) = (random(u64::from(geometry.word)), 0);
        for seed in 0..800 {
            let (mut log, mut is_acknowledged) = (open(MockFlash::new(geometry).with_seed(seed)), false);
            for life in 0..=8 {
                if life < 8 {
                    log.medium_mut().cut_after(random(8), Tear::ALL[random(6) as usize]);
                }
                match replay(&mut log) {
                    Ok(found) => {
                        assert!(found.vote == 0x83 || !is_acknowledged, "{geometry:?} seed {seed} life {life}");
                        is_acknowledged |= now(log.append(&first)).is_ok();
                        lives += u32::from(life < 8);
                    }
                    Err(Refusal::Store(Error::Medium(mock::Error::PowerLoss))) => {}
                    Err(refusal) => panic!("{geometry:?} seed {seed} life {life}: {refusal:?}"),
                }
                log = restarted(log.medium());
            }
            assert!(is_acknowledged && log.medium().counters().violations == 0, "{geometry:?} seed {seed}");
        }
        assert!(lives > 1000, "{geometry:?}: {lives}");
    }
}

/// The other data is a few bytes anywhere, or a program that fills some of the pages.
#[test]
fn a_partition_with_other_data_is_refused_until_it_is_formatted() {
    for geometry in MEDIA {
        let unit = geometry.word.max(16);
        let (page, size) = (geometry.page, geometry.page * geometry.pages);
        let blank = geometry.erased.unwrap_or(0);
        let mark = 2 * 64_u32.next_multiple_of(unit);
        let places = (0..size).step_by(unit as usize).filter(|at| at % page != mark).map(|at| at..at + 1);
        let programs = [0..size, 0..page, page + 7..3 * page + 9, 7 * page..size];
        for range in places.chain(programs) {
            let mut image = vec![blank; size as usize];
            let there = range.start as usize..range.end as usize;
            image[there].iter_mut().enumerate().for_each(|(at, byte)| *byte = !blank ^ ((at * at) >> 3) as u8);
            let mut log = open(MockFlash::from_image(geometry, &image));
            let refusal = replay(&mut log).unwrap_err();
            let Refusal::Store(Error::NotBlank(found)) = refusal else { panic!("{geometry:?} {range:?}: {refusal:?}") };
            assert!((range.start / page..range.end.div_ceil(page)).contains(&found), "{range:?}: page {found}");
            assert_eq!(now(log.append(&vote(1, 0x80))), Err(Error::Halted));
            assert!(log.medium().image() == image && log.medium().counters().erases == 0, "{range:?}");
            if range.len() > 1 {
                now(log.format()).unwrap();
                assert_eq!(now(log.append(&vote(1, 0x80))), Err(Error::NotRecovered));
                assert_eq!(replay(&mut log).unwrap().last, 0);
                now(log.append(&entry(1, 1, b"new"))).unwrap();
                assert_eq!(after_restart(&log).unwrap().last, 1);
            }
        }
    }
}

/// The remains do not look like an older state of the log.
#[test]
fn interrupted_formatting_leaves_the_whole_log_or_none() {
    for geometry in MEDIA {
        let (flash, model) = history(geometry);
        let mut whole = open(flash.clone());
        now(whole.format()).unwrap();
        let operations = whole.medium().operations() - flash.operations();
        let step = (operations / 300).max(1);
        for cut in (0..operations).step_by(step as usize) {
            for tear in Tear::ALL {
                let mut flash = flash.clone().with_seed(cut);
                flash.cut_after(cut, tear);
                let mut log = open(flash);
                assert!(now(log.format()).is_err());
                let mut log = restarted(log.medium());
                if let Ok(found) = replay(&mut log) {
                    let log = (found.term, found.vote, found.last);
                    let complete = (model.term, model.vote, model.last);
                    assert!(log == complete || log == (0, 0, 0), "{geometry:?} {cut} {tear:?}: {found:?}");
                }
                now(log.format()).unwrap();
                assert_eq!(replay(&mut log).unwrap().last, 0);
            }
        }
    }
}

#[test]
fn a_page_that_replay_could_not_read_is_not_erased() {
    for geometry in MEDIA {
        let (flash, _) = history(geometry);
        let mut caught = 0;
        for page in 0..u32::from(LAYOUT.log_pages) {
            let chip = Unready { page: Some(page), response: geometry.erased.or(Some(0)), ..Unready::default() };
            let mut log = open(Quirky(flash.clone(), chip));
            let begun = flash.image()[(page * geometry.page) as usize..].starts_with(b"QPL");
            if scan(&mut log).is_err() || !begun {
                continue;
            }
            log.medium_mut().1.page = None;
            log.purge(LogIndex(u64::MAX));
            let mut erased = false;
            let refusal = (0..1000).find_map(|_| {
                let done = now(log.append(&vote(9, 0x80))).and_then(|()| now(log.maintain()));
                let image = &log.medium().0.image()[(page * geometry.page) as usize..];
                erased |= !image.starts_with(b"QPL");
                done.err()
            });
            assert_eq!((refusal, erased), (Some(Error::Unreliable), false), "{geometry:?} page {page}");
            caught += 1;
        }
        assert!(caught > 0, "{geometry:?}");
    }
}
