//! The product of the repair search: each board submits numbered commands, and the active board
//! drives a pin and an output frame.

use std::cell::RefCell;
use std::rc::Rc;

use quoring::controller::{CanConfig, Cycle, Output, Settings};
use quoring::typed::TypedState;
use quoring::{Duration, Instant};
use quoring_kit::ms;
use serde::{Deserialize, Serialize};

use super::super::{HEALTH, KEY, TIMEOUT};
use super::lineage::{Lineage, Lineages};

const WORDS: usize = 8;
const MOST_COMMANDS: u16 = 64 * WORDS as u16;
/// Postcard needs up to ten bytes for each word.
const BYTES: usize = 10 * WORDS;
const COMMAND_PERIOD: Duration = ms(3000);
const DRIVE: Output = Output::new(0x202, 1, ms(1000));

/// A set of command numbers, which is also the replicated state.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Commands([u64; WORDS]);

impl Commands {
    pub(super) fn insert(&mut self, number: u16) {
        self.0[usize::from(number / 64)] |= 1 << (number % 64);
    }

    pub(super) fn insert_all(&mut self, other: &Self) {
        self.0.iter_mut().zip(other.0).for_each(|(own, other)| *own |= other);
    }

    pub(super) fn contains_all(&self, other: &Self) -> bool {
        self.0.iter().zip(other.0).all(|(own, other)| other & !own == 0)
    }
}

impl TypedState for Commands {
    type Command = u16;
    type Reply = ();

    fn apply(&mut self, number: u16) {
        self.insert(number);
    }
}

/// The hardware of a machine.
#[derive(Clone, Copy, Debug)]
pub(super) struct Equipment {
    /// The number of slots, with that of the witness.
    pub(super) slots: usize,
    has_key: bool,
    pub(super) has_second_bus: bool,
    pub(super) has_witness: bool,
    is_fd: bool,
}

impl Equipment {
    pub(super) const PLAIN: Self =
        Self { slots: 3, has_key: false, has_second_bus: false, has_witness: false, is_fd: true };

    pub(super) const FIVE_BOARDS: Self = Self { slots: 5, ..Self::PLAIN };

    /// Each fourth seed has a key, a second bus or a witness, in all seven combinations. Most buses
    /// have CAN FD, because their runs take less time.
    pub(super) const fn of(seed: u64) -> Self {
        let extras = if seed % 4 == 1 { 1 + seed % 7 } else { 0 };
        let has_witness = extras & 4 != 0;
        Self {
            slots: if seed % 11 == 2 && !has_witness { 5 } else { 3 },
            has_key: extras & 1 != 0,
            has_second_bus: extras & 2 != 0,
            has_witness,
            is_fd: seed % 13 != 3,
        }
    }

    pub(super) const fn is_witness(&self, board: usize) -> bool {
        self.has_witness && board == self.slots - 1
    }

    /// Returns the settings. With a witness, each seed has its own machine id.
    pub(super) fn settings(&self, seed: u64) -> Settings<Commands, BYTES> {
        let bus = CanConfig::standard(0x680, 500_000);
        let bus = if self.is_fd { bus.with_fd() } else { bus };
        let settings = Settings::<Commands, BYTES>::new(self.slots as u8 - u8::from(self.has_witness), bus, HEALTH)
            .without_stop_command()
            .with_release(Duration::ZERO)
            .with_election_timeout(TIMEOUT)
            .with_outputs(&[DRIVE])
            .with_config(|config| (config.heartbeat_interval, config.snapshot_after) = (ms(250), 8));
        let settings = if self.has_key { settings.with_key(KEY) } else { settings };
        let settings = if self.has_second_bus { settings.with_second_bus(bus) } else { settings };
        if self.has_witness { settings.with_witness(seed as u32 | 1) } else { settings }
    }
}

/// A command in flight.
pub(super) struct Submission {
    pub(super) number: u16,
    /// The present lineage and its acknowledged commands, at the time of the submission.
    pub(super) lineage: Option<Lineage>,
    pub(super) earlier: Commands,
}

pub(super) fn control(board: usize, lineages: Rc<RefCell<Lineages>>) -> impl FnMut(&mut Cycle<'_, Commands>) {
    let (mut due, mut submission) = (Instant(0), None);
    move |cycle| {
        let lineages = &mut *lineages.borrow_mut();
        lineages.note_control(board, cycle);
        cycle.drive_pin();
        cycle.set(DRIVE, &[1]);
        if let Some((Ok(()), submission)) = cycle.result(&0).zip(submission.as_ref()) {
            lineages.acknowledge(board, submission, cycle.state());
        }
        let number = lineages.submitted;
        if cycle.now() >= due && number < MOST_COMMANDS && cycle.submit_local(number) {
            submission = Some(Submission { number, lineage: lineages.present, earlier: lineages.acknowledged });
            lineages.submitted += 1;
            due = cycle.now() + COMMAND_PERIOD;
        }
    }
}
