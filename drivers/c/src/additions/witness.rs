//! `quoring_witness.h`

use core::cell::Cell;
use core::mem::MaybeUninit;

use quoring::clock::Clock;
use quoring::members::WitnessError;
use quoring::plain::PlainWitness;
use quoring::store::medium::Defect;
use quoring::{Config, NodeId};

use crate::arena::Arena;
use crate::code::{Code, FlashFailed, require};
use crate::config::{Kind, RawAdditions, RawConfig, Settings};
use crate::devices::Flash;
use crate::ffi::config::{Addition, Extensible};
use crate::ffi::{Given, Handle, In, Out, RawClock};
use crate::limits::MAX_WORD;
use crate::link::AnyLink;
use crate::new_link::{self, NewLink};
use crate::node::{Guarded, STOPPED};
use crate::waits::Sentence;

type Witness = PlainWitness<'static, Flash, dyn AnyLink, RawClock>;

pub type WitnessHandle = Handle<CWitness>;

/// `quoring_witness_t`
pub struct CWitness {
    witness: Guarded<Witness>,
    halt: Cell<Code>,
}

pub fn add(config: Extensible, id: In<Addition<u8>>) -> Result<(), Code> {
    config.extend(Kind::Witness, |additions| {
        let id = id.get()?;
        additions.witness_code = Some(tune);
        additions.witness_id = id;
        Ok(())
    })
}

fn tune(additions: &RawAdditions, config: &mut Config) -> Result<(), Code> {
    config.witness = NodeId::new(additions.witness_id).filter(|id| config.nodes().contains(*id));
    require(config.witness.is_some(), Code::E_WITNESS)
}

pub fn memory(config: In<RawConfig>) -> usize {
    let Ok(settings) = Settings::without_application(&config) else { return 0 };
    let mut arena = Arena::new(&mut []);
    take_places(&mut arena);
    new_link::count(&settings, &mut arena);
    arena.needed()
}

pub fn start(handle: Out<WitnessHandle>, memory: Given, size: usize, config: In<RawConfig>) -> Result<(), Code> {
    start_with(handle, memory, size, config, new_link::with_any_key)
}

pub fn start_without_key(
    handle: Out<WitnessHandle>,
    memory: Given,
    size: usize,
    config: In<RawConfig>,
) -> Result<(), Code> {
    start_with(handle, memory, size, config, new_link::without_key)
}

fn start_with(
    handle: Out<WitnessHandle>,
    memory: Given,
    size: usize,
    config: In<RawConfig>,
    new_link: NewLink,
) -> Result<(), Code> {
    handle.publish(Handle::NONE)?;
    let mut settings = Settings::without_application(&config)?;
    settings.config.seed = settings.clock()?.seed();
    let flash = &mut settings.raw.flash;
    require(flash.word_size.is_power_of_two() && flash.word_size <= MAX_WORD as u32, Code::E_WORD)?;
    require(flash.page_size > 0 && flash.page_size.is_multiple_of(MAX_WORD as u32), Code::E_PAGE)?;
    flash.log_pages = 2;
    flash.snapshot_pages = 0;

    let mut arena = Arena::new(memory.bytes(size)?);
    let (outer, inner) = take_places(&mut arena).ok_or(Code::E_MEMORY)?;
    let link = new_link(&settings, &mut arena)?;
    let witness = inner.write(Witness::start(&settings.config, settings.flash(), link, settings.raw.clock)?);
    handle.publish(Handle::new(outer.write(CWitness { witness: Guarded::new(witness), halt: Cell::new(Code::OK) })))
}

fn take_places(arena: &mut Arena) -> Option<(&'static mut MaybeUninit<CWitness>, &'static mut MaybeUninit<Witness>)> {
    arena.reserve_one().zip(arena.reserve_one())
}

pub fn poll(handle: WitnessHandle) -> u64 {
    match run(handle, Witness::poll) {
        Ok(next) => next.0.min(STOPPED - 1),
        Err(Code::E_CONTEXT) => 0,
        Err(_) => STOPPED,
    }
}

pub fn halt(handle: WitnessHandle) -> Result<(), Code> {
    run(handle, |witness| witness.check_clock())
}

pub fn waits_for(handle: WitnessHandle, text: Out<u8>, size: usize) -> Result<(), Code> {
    let mut sentence = Sentence::new(text, size)?;
    let stopped = halt(handle);
    handle.get()?.witness.enter(|witness| match stopped {
        Err(halt) => sentence.tell_halt(halt),
        Ok(()) => sentence.tell_trouble(witness.link().own_report().fault),
    })
}

pub fn set_keys(handle: WitnessHandle, preferred: In<u8>, other: In<u8>) -> Result<(), Code> {
    handle.get()?.witness.enter(|witness| witness.link().set_keys(&preferred, &other))
}

/// Runs a call unless the witness has stopped. An error stops it.
fn run<R>(
    handle: WitnessHandle,
    call: impl FnOnce(&mut Witness) -> Result<R, WitnessError<FlashFailed>>,
) -> Result<R, Code> {
    let CWitness { witness, halt } = handle.get()?;
    witness.enter(|witness| {
        halt.get().check()?;
        call(witness).map_err(Code::from).inspect_err(|error| halt.set(*error))
    })
}

impl From<WitnessError<FlashFailed>> for Code {
    fn from(error: WitnessError<FlashFailed>) -> Self {
        match error {
            WitnessError::Config(_) => Self::E_WITNESS,
            WitnessError::NoRandomness => Self::E_RANDOM,
            WitnessError::NotBlank => Self::E_NOT_BLANK,
            WitnessError::DuplicateId => Self::E_DUPLICATE_ID,
            WitnessError::Clock => Self::E_CLOCK,
            WitnessError::Defect(Defect::WriteProtected) => Self::E_PROTECTED,
            WitnessError::Defect(Defect::PageSize) => Self::E_ERASE_SIZE,
            WitnessError::Defect(Defect::WornOut) => Self::E_WORN_OUT,
            _ => Self::E_FLASH,
        }
    }
}
