//! Tests with a power cut at each word, and a second one after it: no acknowledged record is lost,
//! and no record appears that was not written.

use super::*;

/// The results of one run.
#[derive(Default, Debug)]
struct Tally {
    cuts: u64,
    again: u64,
    /// Interrupted operations that had no effect, a partial one, and the full one.
    before: u64,
    within: u64,
    after: u64,
    /// Merged pages, seen after each step without a cut.
    merged: u64,
}

/// Replays the log, checks that this writes nothing, and returns the index of the matching model.
fn find(log: &mut MockLog, models: &[Model], context: &dyn Fn() -> String) -> usize {
    let written = |log: &MockLog| (log.medium().counters().words, log.medium().counters().erases);
    let before = written(log);
    let found = replay(log).unwrap_or_else(|error| panic!("{}: {error:?}", context()));
    assert_eq!(written(log), before, "recovery writes nothing");
    let verdicts: Vec<_> = models.iter().map(|model| model.agrees(&found)).collect();
    verdicts.iter().position(Result::is_ok).unwrap_or_else(|| {
        log.inspect(|finding| println!("{finding:?}")).unwrap();
        panic!("{}: {verdicts:?}\n{found:?}", context())
    })
}

/// Gives the medium a fault at each restart without a cut.
type Disturb = fn(&mut MockFlash);

fn sweep(geometry: Geometry, seed: u64, steps: usize, disturb: Disturb, tally: &mut Tally) {
    let (mut generator, mut model, earlier_cuts) = (OpGenerator::new(random(seed)), Model::default(), tally.cuts);
    let mut log = open(MockFlash::new(geometry).with_seed(seed).with_weak_bits());
    replay(&mut log).unwrap();
    for step in 0..steps {
        let op = generator.next(&model, log.capacity().free);
        let mut done = log.clone();
        op.run(&mut done).unwrap_or_else(|error| panic!("step {step} {op:?}: {error} with {:?}", log.capacity()));
        let count = done.medium().operations() - log.medium().operations();
        let outcomes = op.outcomes(&model);
        for cut in 0..count {
            for tear in Tear::ALL {
                tally.cuts += 1;
                let context = || format!("{geometry:?} seed {seed} step {step} {op:?} cut {cut} {tear:?}");
                let seed = seed ^ (tally.cuts - earlier_cuts);
                let mut cut_log = log.clone();
                cut_log.medium_mut().cut_after(cut, tear);
                cut_log.medium_mut().set_seed(seed);
                assert!(op.run(&mut cut_log).is_err(), "{}", context());
                assert!(op.run(&mut cut_log).is_err(), "a failed log accepts a write: {}", context());
                assert_eq!(cut_log.medium().counters().violations, 0, "{}", context());
                let mut flash = cut_log.into_medium();
                flash.restore_power();
                let mut log = open(flash);
                let outcome = find(&mut log, &outcomes, &context);
                match outcome {
                    0 => tally.before += 1,
                    last if last + 1 == outcomes.len() => tally.after += 1,
                    _ => tally.within += 1,
                }
                go_on(log, outcomes[outcome].clone(), seed, tally, &context);
            }
        }
        op.apply(&mut model);
        log = done;
        log.assert_invariants();
        tally.merged += merged_pages(&mut log).len() as u64;
        if step % 7 == 0 {
            // Restart without a cut from time to time.
            generator.restart(&model);
            log = restarted(log.medium());
            disturb(log.medium_mut());
            find(&mut log, std::slice::from_ref(&model), &|| format!("{geometry:?} seed {seed} step {step}"));
        }
    }
}

/// Continues to write after a power cut, sometimes with a second cut, and checks the log again.
fn go_on(mut log: MockLog, mut model: Model, seed: u64, tally: &mut Tally, context: &dyn Fn() -> String) {
    let mut generator = OpGenerator::new(random(seed ^ 0x5555));
    generator.restart(&model);
    let second = seed.is_multiple_of(3);
    for number in 0..2 + seed % 3 {
        let op = generator.next(&model, log.capacity().free);
        let context = || format!("{}; then {op:?}", context());
        let mut done = log.clone();
        op.run(&mut done).unwrap_or_else(|error| panic!("{}: {error} {:?}", context(), log.capacity()));
        let count = done.medium().operations() - log.medium().operations();
        if second && number > 0 && count > 0 {
            tally.again += 1;
            let tear = Tear::ALL[(seed / 3 % 6) as usize];
            let cut = (seed / 18) % count;
            log.medium_mut().cut_after(cut, tear);
            assert!(op.run(&mut log).is_err(), "{}", context());
            assert_eq!(log.medium().counters().violations, 0, "{}", context());
            let context = || format!("{} cut again at {cut} {tear:?}", context());
            find(&mut restarted(log.medium()), &op.outcomes(&model), &context);
            return;
        }
        op.apply(&mut model);
        log = done;
    }
    assert_eq!(log.medium().counters().violations, 0, "{}", context());
    find(&mut restarted(log.medium()), std::slice::from_ref(&model), context);
}

fn sweeps(geometry: Geometry, seeds: std::ops::Range<u64>, steps: usize, disturb: Disturb) {
    let mut sum = Tally::default();
    seeds.for_each(|seed| sweep(geometry, seed, steps, disturb, &mut sum));
    let Geometry { word, erased, ordered, .. } = geometry;
    println!("word size {word}, erased {erased:?}, ordered {ordered}: {sum:?}");
    assert!(sum.cuts > 1000 && sum.again > 100 && sum.before > 0 && sum.after > 0 && sum.merged > 0);
}

macro_rules! every_cut {
    ($($name:ident: $geometry:expr, $seeds:expr, $steps:expr;)*) => {
        $(
            ///
            /// Scenarios 34, 35, 36, 64
            #[test]
            fn $name() {
                sweeps($geometry, $seeds, $steps, |_| {});
            }
        )*
    };
}

// Cut at each word. The runs with large words have fewer words, so they use several seeds.
every_cut! {
    words_of_1_byte: geometry(1, Some(0xFF)), 0..1, 100;
    words_of_4_bytes: geometry(4, Some(0xFF)), 2..3, 150;
    words_of_8_bytes: NOR, 4..6, 150;
    words_of_16_bytes: geometry(16, Some(0xFF)), 7..9, 250;
    words_of_32_bytes: geometry(32, Some(0xFF)), 11..14, 250;
    words_of_256_bytes: geometry(256, Some(0xFF)), 14..18, 250;
    words_erased_to_zeros: geometry(8, Some(0)), 18..20, 150;
    words_erased_to_another_value: geometry(4, Some(0xA5)), 21..22, 150;
    words_without_erase: geometry(8, None), 25..26, 250;
    words_of_1_byte_without_erase: geometry(1, None), 26..27, 100;
    bytes_programmed_together: unordered(1, Some(0xFF)), 30..33, 250;
    words_of_4_bytes_programmed_together: unordered(4, Some(0xFF)), 33..36, 250;
    words_of_32_bytes_programmed_together: unordered(32, Some(0)), 36..39, 250;
    words_of_256_bytes_without_order: unordered(256, Some(0xFF)), 39..42, 250;
    words_with_a_cache: unordered(16, None), 28..30, 250;
}

#[test]
fn words_that_a_tool_has_programmed() {
    for geometry in [NOR, unordered(32, Some(0xFF))] {
        sweeps(geometry, 42..44, 150, MockFlash::program_blank_words);
    }
}
