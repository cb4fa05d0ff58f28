//! Tests of replay from torn, aged and random media.

use quoring_flash_log::paged::Damage;

use super::*;

/// After a flip of any bit, the node replays the whole log or reports an error. Only a flip in the
/// last word of the last batch looks like an interrupted write.
///
///
/// Scenarios 37, 59
#[test]
fn a_flipped_bit_is_detected() {
    for word in [1, 4, 8, 16, 32] {
        let (mut log, mut model) = random_history(geometry(word, Some(0xFF)), word.into(), 120);
        // The last batch has more than one word.
        let mut before = vec![model.clone()];
        let last =
            [entry(model.term.max(1), model.last + 1, &[0x5A; 48]), entry(model.term.max(1), model.last + 2, b"x")];
        append(&mut log, &last.concat());
        for record in &last {
            model.apply(record);
            before.push(model.clone());
        }
        let (page, batch) = newest_batch(&mut log);
        let tail = page * NOR.page + batch - word.max(4)..page * NOR.page + batch;
        let flash = log.into_medium();
        let (mut same, mut refused, mut explained) = (0, 0, 0);
        for offset in 0..flash.image().len() as u32 {
            let mut flash = flash.clone();
            flash.flip_bit(offset, (offset.wrapping_mul(7) % 8) as u8);
            match replay(&mut open(flash)) {
                Ok(found) if model.agrees(&found).is_ok() => same += 1,
                Ok(found) => {
                    let checksum = DEFAULT_CRC32C(0, &found.snapshot_bytes);
                    assert!(found.snapshot.is_none_or(|it| it.checksum == checksum), "word {word}, offset {offset}");
                    // If the newest snapshot is damaged, the older one counts, provided that the
                    // log covers the rest.
                    let older = Model { snapshot: None, ..model.clone() };
                    let found = Found { snapshot: None, ..found };
                    if older.agrees(&found).is_ok() {
                        same += 1;
                        continue;
                    }
                    assert!(tail.contains(&offset), "word {word}: {offset} is not in {tail:?}");
                    let prefix = |model: &Model| Model { snapshot: None, ..model.clone() }.agrees(&found).is_ok();
                    assert!(before.iter().any(prefix), "{found:?}");
                    explained += 1;
                }
                Err(Refusal::Store(Error::Corrupt { .. }) | Refusal::Hole) => refused += 1,
                Err(other) => panic!("{other:?}"),
            }
        }
        assert!(same > 0 && refused > 100 && explained <= word.max(4));
    }
}

/// Returns the newest page and the end of its last batch.
fn newest_batch(log: &mut MockLog) -> (u32, u32) {
    let (mut page, mut newest, mut end) = (0, None, (0, 0));
    let unit = log.wear_estimate().word.max(16);
    log.inspect(|finding| match finding {
        Finding::Page { number, header } => {
            page = number;
            newest = newest.max(Some(header.first_rank));
            if newest == Some(header.first_rank) {
                end.0 = number;
            }
        }
        Finding::Batch { offset, bytes, .. } if end.0 == page => end.1 = offset + (bytes + 16).next_multiple_of(unit),
        _ => {}
    })
    .unwrap();
    end
}

#[test]
fn damage_before_acknowledged_records_is_reported_with_its_page() {
    let mut log = fresh(NOR);
    append_each(&mut log, 1, 1..=3, &[1; 32]);
    for (offset, expected) in [(144, Damage::Number), (156, Damage::Batch)] {
        let mut damaged = log.medium().clone();
        damaged.flip_bit(offset, 0);
        let refusal = replay(&mut open(damaged)).unwrap_err();
        let Refusal::Store(Error::Corrupt { page: 0, damage, .. }) = refusal else { panic!("{refusal:?}") };
        assert!(damage == expected || damage == Damage::Header, "{damage:?}");
    }
    // Erase a page in the middle.
    fill(&mut log, 1, 3);
    log.medium_mut().erase_now(NOR.page).unwrap();
    let refusal = after_restart(&log).unwrap_err();
    assert!(matches!(refusal, Refusal::Store(Error::Corrupt { damage: Damage::Order | Damage::Missing, .. })));
}

/// A batch is interrupted before its last word. After the restart, another batch with the same last
/// bytes is written.
///
///
/// Scenario 35
#[test]
fn a_torn_batch_is_never_completed_by_a_later_one() {
    for geometry in [NOR, geometry(4, None), unordered(16, None)] {
        let first = [vote(5, 0x80), entry(5, 1, &[1; 40])].concat();
        let second = [vote(5, 0x81), entry(5, 1, &[1; 40])].concat();
        let words = 96 / u64::from(geometry.word);
        for cut in 0..words {
            for again in 0..words {
                let mut log = fresh(geometry);
                append(&mut log, &vote(4, 0));
                log.medium_mut().cut_after(cut, Tear::Partial);
                assert!(now(log.append(&first)).is_err());
                let mut log = restarted(log.medium());
                let found = replay(&mut log).unwrap();
                if found.term == 5 {
                    continue;
                }
                log.medium_mut().cut_after(again, Tear::Whole);
                let _ = now(log.append(&second));
                let found = after_restart(&log).unwrap();
                assert!(found.vote != 0x80, "{geometry:?} {cut} {again}: {found:?}");
            }
        }
    }
}

/// On a medium without word order, the header of the page may be missing although the interrupted
/// batch is whole.
///
///
/// Scenario 35
#[test]
fn a_batch_without_a_page_header_never_counts_later() {
    let geometry = unordered(16, None);
    let mut lost = 0;
    for seed in 0..2000 {
        let mut log = open(MockFlash::new(geometry).with_seed(seed));
        replay(&mut log).unwrap();
        let mut whole = log.clone();
        append(&mut whole, &vote(5, 0x80));
        let operations = whole.medium().operations() - log.medium().operations();
        log.medium_mut().cut_after(operations - 1, Tear::Whole);
        assert!(now(log.append(&vote(5, 0x80))).is_err());
        let mut log = restarted(log.medium());
        if replay(&mut log).unwrap().term == 5 {
            continue;
        }
        lost += 1;
        for again in 0..operations + 16 {
            let mut log = log.clone();
            log.medium_mut().set_seed(seed + again);
            log.medium_mut().cut_after(again, Tear::Whole);
            let _ = now(log.append(&vote(5, 0x81)));
            let found = after_restart(&log).unwrap();
            assert!(found.vote != 0x80, "seed {seed} again {again}: {found:?}");
        }
    }
    assert!(lost > 100);
}

///
/// Scenario 36
#[test]
fn batches_from_an_earlier_use_of_a_page_are_ignored() {
    let mut log = fresh(geometry(8, None));
    for lap in 0..300_u64 {
        append(&mut log, &entry(1, lap + 1, &lap.to_le_bytes()));
        log.purge(LogIndex(lap));
        assert_eq!(scan(&mut open(log.medium().clone())).unwrap().last(), LogIndex(lap + 1));
    }
    assert!(log.capacity().start > LogIndex(200));
}

/// The medium holds random bytes, or a valid log with damaged parts.
#[test]
fn random_bytes_are_replayed_or_refused() {
    let image = random_history(NOR, 77, 100).0.medium().image().to_vec();
    let mut random = random(78);
    let mut refused = 0;
    for round in 0..3000 {
        let mut bytes = image.clone();
        if round % 10 == 0 {
            bytes.iter_mut().for_each(|byte| *byte = random(256) as u8);
        }
        for _ in 0..random(12) {
            let (at, length) = (random(bytes.len() as u64) as usize, 1 + random(80) as usize);
            let from = random(bytes.len() as u64) as usize;
            for i in 0..length {
                let value = [random(256) as u8, 0xFF, bytes[(from + i) % bytes.len()]][random(3) as usize];
                let length = bytes.len();
                bytes[(at + i) % length] = value;
            }
        }
        let mut log = open(MockFlash::from_image(NOR, &bytes));
        let mut findings = 0;
        log.inspect(|_| findings += 1).unwrap();
        assert!(findings >= 4);
        refused += u64::from(replay(&mut log).is_err());
    }
    assert!(refused > 1000, "{refused}");
}
