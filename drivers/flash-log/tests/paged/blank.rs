//! Tests that only a blank medium is taken for an empty log: not a chip that is not ready, a
//! partition with other data, or memory with random content.

use super::rig::*;
use quoring_core::{LogIndex, Recovery};
use quoring_flash_log::mock::{self, MockFlash, Tear};
use quoring_flash_log::paged::{Error, PagedLog};
use quoring_ports::{Geometry, LogStore, Medium};
use quoring_ring::DEFAULT_CRC32C;

/// All kinds of media.
const MEDIA: [Geometry; 11] = [
    geometry(1, Some(0xFF)),
    geometry(4, Some(0xFF)),
    geometry(8, Some(0x00)),
    geometry(16, Some(0xA5)),
    geometry(32, Some(0xFF)),
    geometry(256, Some(0xFF)),
    Geometry { ordered: false, ..geometry(1, Some(0xFF)) },
    Geometry { ordered: false, ..geometry(256, Some(0xFF)) },
    geometry(1, None),
    geometry(32, None),
    Geometry { ordered: false, ..geometry(16, None) },
];

/// The data that a chip returns while it is not ready.
#[derive(Clone, Copy, Debug)]
enum Response {
    Same(u8),
    Noise,
}

const RESPONSES: [Response; 4] = [Response::Same(0xFF), Response::Same(0x00), Response::Same(0xA5), Response::Noise];

/// A chip whose reads return wrong data for some time.
struct UnreadyChip {
    flash: MockFlash,
    /// The number of correct reads,
    right: u64,
    /// and of the wrong ones after them; or the page that always reads wrongly.
    reads: u64,
    page: Option<u32>,
    response: Response,
    random: u8,
}

impl UnreadyChip {
    fn new(flash: MockFlash, reads: u64, response: Response) -> Self {
        Self { flash, right: 0, reads, page: None, response, random: 1 }
    }
}

impl Medium for UnreadyChip {
    type Error = mock::Error;

    fn geometry(&self) -> Geometry {
        self.flash.geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), mock::Error> {
        self.flash.read(offset, bytes)?;
        let is_hidden = self.page == Some(offset / self.geometry().page);
        if (self.reads == 0 || self.right > 0) && !is_hidden {
            self.right = self.right.saturating_sub(1);
            return Ok(());
        }
        self.reads = self.reads.saturating_sub(1);
        for byte in bytes {
            self.random = self.random.wrapping_mul(5).wrapping_add(113);
            *byte = match self.response {
                Response::Same(same) => same,
                Response::Noise => self.random ^ (self.random >> 3),
            };
        }
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), mock::Error> {
        self.flash.write(offset, bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), mock::Error> {
        self.flash.erase_now(offset)
    }

    async fn sync(&mut self) -> Result<(), mock::Error> {
        self.flash.sync_now()
    }
}

type UnreadyLog = PagedLog<UnreadyChip, 8, 256, RECORD>;

fn restarted(mut flash: MockFlash) -> Log {
    flash.cut_now();
    flash.restore_power();
    open(flash, LAYOUT)
}

/// Creates a log on several pages that begins after a snapshot.
fn history(geometry: Geometry) -> (MockFlash, Model) {
    let mut log = open(MockFlash::new(geometry), LAYOUT);
    recover(&mut log).unwrap();
    let mut model = Model::default();
    let mut do_it = |op: Op| {
        op.run(&mut log).unwrap();
        op.apply(&mut model);
    };
    do_it(Op::Append(vote_with_incarnation(3, 0x81, 5)));
    (1..=12).for_each(|index| do_it(Op::Append(entry(3, index, &[1; 40]))));
    let (saved, bytes) = (snapshot((3, 10), b"state"), b"state".to_vec());
    [Op::Begin(saved), Op::Chunk(saved, 0, bytes.clone()), Op::Finish(saved, bytes)].into_iter().for_each(&mut do_it);
    do_it(Op::Purge(10));
    (13..=24).for_each(|index| do_it(Op::Append(entry(3, index, &[2; 40]))));
    do_it(Op::Append(vote(4, 0x82)));
    (log.into_medium(), model)
}

/// The chip becomes ready after any number of reads. The node finds the whole log, or fails to
/// start and finds it at the next attempt.
///
/// covers: N1
#[test]
fn a_chip_that_is_not_ready_is_not_an_empty_log() {
    for geometry in MEDIA {
        let (flash, model) = history(geometry);
        for response in RESPONSES {
            let (mut found, mut refused) = (0, 0);
            for reads in (0..).chain([u64::MAX]) {
                let context = format!("{geometry:?} {response:?} {reads} reads");
                let before = flash.counters();
                let mut log: UnreadyLog =
                    PagedLog::new(UnreadyChip::new(flash.clone(), reads, response), owner(), LAYOUT).unwrap();
                let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
                let result = now(log.recover(&mut recovery));
                let after = log.medium().flash.counters();
                assert_eq!((after.erases, after.violations), (before.erases, before.violations), "{context}");
                if result.is_ok() {
                    assert_eq!(recovery.finish().unwrap().last.0, model.last, "{context}");
                    found += 1;
                } else {
                    refused += 1;
                    let refusal = now(log.append(&vote(9, 0x80)));
                    assert_eq!(refusal, Err(Error::Halted), "{context}");
                }
                let mut log = restarted(log.into_medium().flash);
                model.agrees(&recover(&mut log).unwrap_or_else(|error| panic!("{context}: {error:?}"))).unwrap();
                now(log.append(&vote(9, 0x80))).unwrap();
                assert_eq!(recover(&mut restarted(log.into_medium())).unwrap().vote, 0x80, "{context}");
                if reads > after.reads - before.reads {
                    break;
                }
            }
            assert!(found > 0 && refused > 0, "{geometry:?} {response:?}: {found} found, {refused} refused");
        }
    }
}

/// The supply voltage drops during recovery: the node finds the whole log or fails to start.
///
/// covers: N1
#[test]
fn a_brief_failure_of_the_chip_does_not_shorten_the_log() {
    for geometry in MEDIA {
        let (flash, model) = history(geometry);
        let (mut found, mut refused) = (0, 0);
        for (response, reads) in
            RESPONSES.iter().flat_map(|response| [1, 2, 3, 5, 9, 20].map(|reads| (*response, reads)))
        {
            for right in 0.. {
                let context = format!("{geometry:?} {response:?} {reads} reads after {right}");
                let chip = UnreadyChip { right, ..UnreadyChip::new(flash.clone(), reads, response) };
                let mut log: UnreadyLog = PagedLog::new(chip, owner(), LAYOUT).unwrap();
                let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
                if now(log.recover(&mut recovery)).is_ok() {
                    assert_eq!(recovery.finish().unwrap().last.0, model.last, "{context}");
                    found += 1;
                } else {
                    refused += 1;
                }
                let chip = log.into_medium();
                let mut log = restarted(chip.flash);
                model.agrees(&recover(&mut log).unwrap_or_else(|error| panic!("{context}: {error:?}"))).unwrap();
                if chip.reads == reads {
                    break; // The start needed fewer reads.
                }
            }
        }
        assert!(found > 0 && refused > 0, "{geometry:?}: {found} found, {refused} refused");
    }
}

/// covers: N1
#[test]
fn an_erased_chip_works_and_a_write_protected_one_is_refused() {
    for geometry in MEDIA {
        let mut log = open(MockFlash::new(geometry), LAYOUT);
        assert_eq!(recover(&mut log).unwrap().last, 0, "{geometry:?}");
        let counters = log.medium().counters();
        assert_eq!((counters.erases, counters.words, counters.violations), (0, 1, 0), "{geometry:?}");
        now(log.append(&entry(1, 1, b"first"))).unwrap();
        assert_eq!(recover(&mut restarted(log.into_medium())).unwrap().last, 1);

        let mut log: UnreadyLog = PagedLog::new(
            UnreadyChip::new(MockFlash::new(geometry), u64::MAX, Response::Same(geometry.erased.unwrap_or(0))),
            owner(),
            LAYOUT,
        )
        .unwrap();
        let refusal = now(log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C)));
        assert_eq!(refusal, Err(Error::Unreliable), "{geometry:?}");
    }
}

/// Power fails repeatedly while a new board starts and writes its first record.
///
/// covers: N1, D2
#[test]
fn a_new_board_starts_after_repeated_power_cuts() {
    let first = vote(1, 0x83);
    for geometry in MEDIA {
        let mut random = random(u64::from(geometry.word));
        let mut lives = 0;
        for seed in 0..1500 {
            let mut flash = MockFlash::new(geometry).with_seed(seed);
            let mut acknowledged = false;
            for life in 0..8 {
                let context = || format!("{geometry:?} seed {seed} life {life}");
                flash.cut_after(random(8), Tear::ALL[random(6) as usize]);
                let mut log = open(flash, LAYOUT);
                match recover(&mut log) {
                    Ok(found) => {
                        assert!(found.vote == 0x83 || !acknowledged, "{}", context());
                        acknowledged |= now(log.append(&first)).is_ok();
                        lives += 1;
                    }
                    Err(refusal) => {
                        let cut = Refusal::Store(Error::Medium(mock::Error::PowerLoss));
                        assert_eq!(refusal, cut, "{}", context());
                    }
                }
                flash = log.into_medium();
                assert_eq!(flash.counters().violations, 0, "{}", context());
                flash.cut_now();
                flash.restore_power();
            }
            let mut log = restarted(flash);
            let found = recover(&mut log).unwrap();
            assert!(found.vote == 0x83 || !acknowledged);
            now(log.append(&first)).unwrap();
        }
        assert!(lives > 1000, "{geometry:?}: {lives}");
    }
}

/// The other data is a few bytes anywhere, or a program that fills some of the pages.
///
/// covers: N1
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
            let mut log = open(MockFlash::from_image(geometry, &image), LAYOUT);
            let refusal = recover(&mut log).unwrap_err();
            let Refusal::Store(Error::NotBlank(found)) = refusal else { panic!("{geometry:?} {range:?}: {refusal:?}") };
            assert!((range.start / page..range.end.div_ceil(page)).contains(&found), "{range:?}: page {found}");
            assert_eq!(now(log.append(&vote(1, 0x80))), Err(Error::Halted));
            assert!(log.medium().image() == image && log.medium().counters().erases == 0, "{range:?}");
            if range.len() > 1 {
                now(log.format()).unwrap();
                assert_eq!(now(log.append(&vote(1, 0x80))), Err(Error::NotRecovered));
                assert_eq!(recover(&mut log).unwrap().last, 0);
                now(log.append(&entry(1, 1, b"new"))).unwrap();
                assert_eq!(recover(&mut restarted(log.into_medium())).unwrap().last, 1);
            }
        }
    }
}

/// The remains do not look like an older state of the log.
///
/// covers: N1, D2
#[test]
fn interrupted_formatting_leaves_the_whole_log_or_none() {
    for geometry in MEDIA {
        let (flash, model) = history(geometry);
        let mut whole = open(flash.clone(), LAYOUT);
        now(whole.format()).unwrap();
        let operations = whole.medium().operations() - flash.operations();
        let step = (operations / 300).max(1);
        for cut in (0..operations).step_by(step as usize) {
            for tear in Tear::ALL {
                let mut flash = flash.clone().with_seed(cut);
                flash.cut_after(cut, tear);
                let mut log = open(flash, LAYOUT);
                assert!(now(log.format()).is_err());
                log.medium_mut().restore_power();
                let mut log = restarted(log.into_medium());
                if let Ok(found) = recover(&mut log) {
                    let log = (found.term, found.vote, found.last);
                    let complete = (model.term, model.vote, model.last);
                    assert!(log == complete || log == (0, 0, 0), "{geometry:?} {cut} {tear:?}: {found:?}");
                }
                now(log.format()).unwrap();
                assert_eq!(recover(&mut log).unwrap().last, 0);
            }
        }
    }
}

/// covers: N1
#[test]
fn a_page_that_recovery_could_not_read_is_not_erased() {
    for geometry in MEDIA {
        let (flash, _) = history(geometry);
        let mut caught = 0;
        for page in 0..u32::from(LAYOUT.log_pages) {
            let blank = Response::Same(geometry.erased.unwrap_or(0));
            let mut log: UnreadyLog = PagedLog::new(
                UnreadyChip { page: Some(page), ..UnreadyChip::new(flash.clone(), 0, blank) },
                owner(),
                LAYOUT,
            )
            .unwrap();
            let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
            let begun = flash.image()[(page * geometry.page) as usize..].starts_with(b"QPL");
            if now(log.recover(&mut recovery)).is_err() || !begun {
                continue;
            }
            log.medium_mut().page = None;
            log.purge(LogIndex(u64::MAX));
            let mut erased = false;
            let refusal = (0..1000).find_map(|_| {
                let done = now(log.append(&vote(9, 0x80))).and_then(|()| now(log.maintain()));
                let image = &log.medium().flash.image()[(page * geometry.page) as usize..];
                erased |= !image.starts_with(b"QPL");
                done.err()
            });
            assert_eq!((refusal, erased), (Some(Error::Unreliable), false), "{geometry:?} page {page}");
            caught += 1;
        }
        assert!(caught > 0, "{geometry:?}");
    }
}
