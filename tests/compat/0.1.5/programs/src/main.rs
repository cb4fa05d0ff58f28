//! The controller for Rust, with a typed state, its fingerprint and a migration.
//!
//!     station check FOLDER    starts from FOLDER/first and FOLDER/migrated, and goes on from there
//!     station make FOLDER     makes them; only for new cases

mod rack;
mod station;

use std::{env, fs};

use quoring::controller::{FlashTiming, Reason, Warning};
use quoring::testing::{Machine, check_typed_update};
use quoring::typed::Replica;
use quoring::{Duration, Halt};
use rack::{PAGE, PAGES, Rack, blank};
use station::*;

const ID_PAGE: usize = (PAGES - 1) * PAGE;

/// Boards 0 and 1 have the stored flash, and board 2 is a blank spare.
fn stored(folder: &str) -> (Rack, String) {
    let read = |name| fs::read(format!("{folder}/{name}")).unwrap();
    (Rack::new([read("node-0"), read("node-1"), blank()]), String::from_utf8(read("state.txt")).unwrap())
}

fn store(rack: &mut Rack, folder: &str) {
    fs::create_dir(folder).unwrap();
    (0..2).for_each(|board| fs::write(format!("{folder}/node-{board}"), rack.image(board)).unwrap());
    fs::write(format!("{folder}/state.txt"), rack.look(0).0).unwrap();
}

#[track_caller]
fn expect(rack: &mut Rack, state: &str) {
    rack.settle();
    (0..3).for_each(|board| assert_eq!(rack.look(board).0, state, "the state of board {board}"));
}

/// Updates the boards one by one, with a command after each.
fn migrate(rack: &mut Rack) {
    for board in [2, 0, 1] {
        rack.start(board, later::<true>());
        rack.settle();
        rack.command(RAN, board as u8);
    }
    rack.run(1000);
    rack.command(TRIPPED, 1);
}

fn make(folder: &str) {
    let mut rack = Rack::new([blank(), blank(), blank()]);
    (0..3).for_each(|board| rack.start(board, FIRST));
    for (is_pressed, milliseconds) in [(false, 11_000), (true, 4000), (false, 4000)] {
        rack.cabinet.slots[0].is_pressed.set(is_pressed);
        rack.run(milliseconds);
    }
    rack.settle();
    [(SET, 6), (FLUSH, 1)]
        .into_iter()
        .chain((0..40).map(|number| (RAN, number % 5)))
        .for_each(|(id, byte)| rack.command(id, byte));
    // The last snapshot has this timer, and the log the commands after it.
    [(FLUSH, 250)]
        .into_iter()
        .chain((0..18).map(|number| (RAN, number)))
        .chain([(SET, 9)])
        .for_each(|(id, byte)| rack.command(id, byte));
    rack.settle();
    store(&mut rack, &format!("{folder}/first"));
    migrate(&mut rack);
    rack.command(FLUSH, 1);
    rack.run(2000);
    rack.command(TRIPPED, 2);
    rack.settle();
    store(&mut rack, &format!("{folder}/migrated"));
}

fn first_firmware(folder: &str) {
    let (mut rack, state) = stored(&format!("{folder}/first"));
    let id_page = rack.image(0)[ID_PAGE..].to_vec();
    (0..3).for_each(|board| rack.start(board, FIRST));
    expect(&mut rack, &state);
    rack.run(1500);
    assert!(rack.image(2)[ID_PAGE..] == id_page, "the spare has another id page");
    (0..3).for_each(|board| assert_eq!(rack.last(0x320 + board).as_deref(), Some(&id_page[..4]), "the announcement"));
    assert_eq!(rack.last(0x202), Some(vec![7]));
    migrate(&mut rack);
    let state = rack.look(0).0;
    expect(&mut rack, &state);
    assert!(
        state.starts_with(
            "LaterStation { pumps: [Pump { hours: 2300, trips: 0 }, Pump { hours: 2300, trips: 1 }, Pump { hours: 1500,"
        ),
        "{state}"
    );
}

fn migrated_firmware(folder: &str) {
    let (mut rack, state) = stored(&format!("{folder}/migrated"));
    rack.start(0, later::<true>());
    (1..3).for_each(|board| rack.start(board, later::<false>()));
    expect(&mut rack, &state);
}

/// The stored fingerprint must still stop firmware whose types have changed.
fn changed_types(folder: &str) {
    let (mut rack, _) = stored(&format!("{folder}/first"));
    rack.start(0, settings::<LaterStation<false>>());
    rack.start(1, settings::<Mistaken>());
    rack.run(3000);
    assert_eq!(
        [0, 1].map(|board| rack.look(board).1.reason),
        [Halt::StateTypeChanged, Halt::CommandTypeChanged].map(|halt| Some(Reason::Halted(halt)))
    );
}

fn host_tests() {
    let machine = Machine::new(FIRST, control).with_seed(5).with_flash(FlashTiming::STM32G4.in_separate_bank());
    machine.set_input(LEVEL, &[9], Duration::from_millis(100));
    machine.set_input(DRIVE, &[0, 0], Duration::from_millis(100));
    machine.commission();
    machine.send(RAN, &[1]);
    machine.run_until(|| machine.state().hours == [0, 100, 0] && machine.output(SPEED) == Some(vec![9]));
    // The output moves to a board that hears the monitored input, and stays on if none does.
    let first = machine.active().unwrap();
    machine.block_input(first, DRIVE);
    machine.run_until(|| machine.active().is_some_and(|board| board != first));
    assert_eq!(machine.report(first).unwrap().warning, Some(Warning::SilentDevice(0x182)));
    machine.silence_input(DRIVE);
    machine.run_until(|| machine.output(SPEED) == Some(vec![1]));
    machine.block_input(first, LEVEL);
    machine.run_until(|| machine.report(first).unwrap().reason == Some(Reason::MissingInput(0x181)));
    machine.run_until_ready();
    machine.hang(machine.active().unwrap());
    machine.run_until(|| !machine.is_pin_on());
    assert!(
        machine.run_until(|| machine.is_pin_on()) <= machine.longest_gap()
            && machine.election_timeout() < machine.longest_gap()
    );

    let (old, new) = (Replica::<_, 96>::new(Station::default()), Replica::<LaterStation, 96>::new(Default::default()));
    check_typed_update(
        old,
        new,
        1,
        |random| Command::Ran(random as u8),
        |random| [LaterCommand::Ran, LaterCommand::Tripped][random as usize % 2](1),
        [1],
    );
}

fn main() {
    let [what, folder] = Vec::from_iter(env::args().skip(1)).try_into().expect("two words");
    if what == "make" {
        make(&folder)
    }
    first_firmware(&folder);
    migrated_firmware(&folder);
    changed_types(&folder);
    host_tests();
}
