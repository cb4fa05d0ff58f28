//! The firmware of a witness, which votes but has no log, no product and no outputs.

use core::cell::RefCell;
use core::fmt;

use quoring_core::Instant;
use quoring_ports::Clock;

use super::flash::LogFlash;
use super::hardware::Hardware;
use super::link::{BoardLink, LinkMemory};
use super::{Board, Reason, Report, SecondBusMemory, Settings, SetupError};
#[cfg(feature = "sealed")]
use super::{KeyMemory, key::Keys};
use crate::parts::controller::CYCLE;
use crate::plain::PlainWitness;
use crate::typed::TypedState;

/// The memory of a [`WitnessController`]. `PEERS` is the number of boards, and `FRAME` is the same
/// as in the [`Settings`].
pub struct WitnessMemory<'a, B: Board, const PEERS: usize = 2, const FRAME: usize = 128>(
    LinkMemory<'a, B, PEERS, FRAME>,
);

/// Runs the witness of a machine whose settings have [one](Settings::with_witness).
///
/// ```
/// # use quoring::controller::{Board, Settings, WitnessController, WitnessMemory};
/// # async fn main_of<S: quoring::typed::TypedState>(settings: Settings<S>, board: impl Board) {
/// let mut memory: WitnessMemory<_> = WitnessMemory::new();
/// WitnessController::new(settings, board, &mut memory).unwrap().run().await
/// # }
/// ```
///
/// It stores its votes in the first two flash pages, and uses neither the pin nor the buttons. The
/// board's clock needs a [seed](Clock::seed) that is random at each start.
pub struct WitnessController<'a, B: Board> {
    hardware: &'a RefCell<Hardware<'a, B>>,
    clock: B::Clock,
    witness: PlainWitness<'a, LogFlash<'a, B>, BoardLink<'a, B>, B::Clock>,
    /// Why it has stopped.
    error: Option<Reason>,
}

impl<'a, B: Board> WitnessController<'a, B> {
    /// Checks the settings, starts the CAN controllers, and reads the last vote.
    ///
    /// # Errors
    /// The settings do not suit the board or the memory, or the flash has failed.
    #[inline(never)] // Its temporaries must not stay on the stack.
    pub fn new<S: TypedState, const BYTES: usize, const PEERS: usize, const FRAME: usize>(
        settings: Settings<S, BYTES, FRAME>,
        mut board: B,
        memory: &'a mut WitnessMemory<'a, B, PEERS, FRAME>,
    ) -> Result<Self, SetupError> {
        board.drive_until(0, Instant(0));
        settings.check(PEERS, usize::MAX)?;
        let id = settings.witness_id().filter(|id| id.get() == board.id()).ok_or(SetupError::WitnessId)?;
        let clock = board.clock();
        let (mut config, _) = settings.config(id, board.flash_timing(), 0).map_err(SetupError::Config)?;
        config.seed = clock.seed();
        let parts = memory.0.open(board, &settings, &config, |_, _| core::iter::empty())?;
        let hardware = parts.hardware;
        let witness = PlainWitness::start(&config, LogFlash(hardware), parts.connect(&config)?, clock.clone());
        Ok(Self { hardware, clock, witness: witness.map_err(SetupError::Witness)?, error: None })
    }

    /// Runs the witness forever, and lets other tasks run in between. With the feature `defmt` or
    /// `log`, it logs why it has stopped. Cancel-safe.
    pub async fn run(&mut self) -> ! {
        #[cfg(any(feature = "defmt", feature = "log"))]
        let mut logger = super::report::Logger::new();
        loop {
            let next = self.step();
            #[cfg(any(feature = "defmt", feature = "log"))]
            logger.update(self.clock.now(), || self.report());
            self.wait_until(next).await;
        }
    }

    /// Answers the boards, feeds the watchdog, and returns the time of the next call. Call it
    /// earlier when a frame arrives. It blocks while it stores a vote, for which it erases two
    /// pages.
    pub fn step(&mut self) -> Instant {
        let mut next = self.clock.now() + CYCLE;
        if self.error.is_none() {
            match self.witness.poll() {
                Ok(due) => next = next.min(due),
                Err(error) => self.error = Some(Reason::Witness(error)),
            }
        }
        self.hardware.borrow_mut().board.feed_watchdog();
        next
    }

    /// Waits until `time`, which [`step`](Self::step) has returned, or until a frame arrives. Other
    /// tasks run at least once. Cancel-safe.
    pub async fn wait_until(&mut self, time: Instant) {
        Hardware::wait(self.hardware, &self.clock, time).await;
    }

    /// Returns why the witness has stopped, if it has. Only a reset starts it again.
    pub fn report(&self) -> Report {
        Report { reason: self.error, ..Report::default() }
    }

    /// See [`Controller::set_keys`](super::Controller::set_keys).
    ///
    /// # Errors
    /// The same as there.
    #[cfg(feature = "sealed")]
    pub fn set_keys(&mut self, key: [u8; 16], other: Option<[u8; 16]>) -> Result<(), SetupError> {
        let link = Some(self.witness.link()).filter(|link| quoring_ports::Link::authenticates(*link));
        link.ok_or(SetupError::NoKey)?.set_keys(Keys::new(key, other)?);
        Ok(())
    }
}

impl<'a, B: Board, const PEERS: usize, const FRAME: usize> WitnessMemory<'a, B, PEERS, FRAME> {
    /// Creates empty memory.
    #[must_use]
    #[inline(always)] // So that it is built in place, not on the stack.
    pub const fn new() -> Self {
        Self(LinkMemory::NEW)
    }

    /// See [`Memory::with_key`](super::Memory::with_key).
    #[cfg(feature = "sealed")]
    pub fn with_key(&mut self, memory: &'a mut KeyMemory<'a, B, PEERS>) -> &mut Self {
        self.0.seal = Some(memory);
        self
    }

    /// See [`Memory::with_second_bus`](super::Memory::with_second_bus).
    pub fn with_second_bus(&mut self, memory: &'a mut SecondBusMemory<'a, B, PEERS, FRAME>) -> &mut Self {
        self.0.second_bus = Some(memory);
        self
    }
}

impl<B: Board, const PEERS: usize, const FRAME: usize> Default for WitnessMemory<'_, B, PEERS, FRAME> {
    fn default() -> Self {
        Self::new()
    }
}

impl<B: Board, const PEERS: usize, const FRAME: usize> fmt::Debug for WitnessMemory<'_, B, PEERS, FRAME> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WitnessMemory of {} bytes", size_of::<Self>())
    }
}

impl<B: Board> fmt::Debug for WitnessController<'_, B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("WitnessController").field(&self.report()).finish()
    }
}
