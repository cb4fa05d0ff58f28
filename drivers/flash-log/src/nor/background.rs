//! Background erase: the node keeps running while the flash erases.

use core::fmt;
use core::task::{Poll, ready};

use embedded_storage::nor_flash::NorFlash;
use quoring_core::{ClusterId, Duration, Instant, NodeId};
use quoring_ports::{Clock, Geometry, Medium};

use super::{Nor, assert_fits};
use crate::paged::{LayoutError, Owner, PagedLog};

/// The interval at which an asynchronous node polls the flash.
const POLL_INTERVAL: Duration = Duration(500);

/// The time after which an erase has failed. The largest sectors take 4 s.
const ERASE_LIMIT: Duration = Duration::from_millis(10_000);

/// A flash driver that can start an erase without waiting for its end.
///
/// An erase that has not ended after 10 s stops the node. `Partition`, `Sectors` and `Guarded` pass
/// this trait on. Two common drivers lack what it needs:
///
/// - For the second bank of an STM32, `embassy-stm32` has only an `async` erase. Await that in your
///   own `Medium::erase`, or implement this trait on the registers.
/// - `embassy-nrf` does not offer the partial erase of the nRF52. Implement this trait on the
///   registers, with one slice in each `is_erase_done`.
pub trait BackgroundErase: NorFlash {
    /// Starts erasing the page `from..to`. Only [`is_erase_done`](Self::is_erase_done) is called
    /// until that returns `true` or an error.
    ///
    /// # Errors
    /// The flash failed; the page may contain anything.
    fn begin_erase(&mut self, from: u32, to: u32) -> Result<(), Self::Error>;

    /// Returns whether the erase has ended. Flash that erases in slices does the next one here.
    ///
    /// # Errors
    /// The flash failed; the page may contain anything.
    fn is_erase_done(&mut self) -> Result<bool, Self::Error>;
}

/// A [`NorLog`](super::NorLog) that erases in the [`Background`]. See
/// [`open_background`](PagedLog::open_background).
pub type BackgroundLog<F, C, const LOG_PAGES: usize, const WORD: usize, const FRAME: usize> =
    PagedLog<Background<F, C>, LOG_PAGES, WORD, FRAME>;

impl<F: BackgroundErase, C: Clock, const LOG_PAGES: usize, const WORD: usize, const FRAME: usize>
    BackgroundLog<F, C, LOG_PAGES, WORD, FRAME>
{
    /// Opens the log of a node on the whole of `flash`. It has the same bytes as with
    /// [`open`](PagedLog::open), so an update of the firmware can change from one to the other.
    ///
    /// # Errors
    /// See [`LayoutError`].
    pub fn open_background(flash: F, clock: C, cluster: ClusterId, node: NodeId) -> Result<Self, LayoutError> {
        const { assert_fits::<F>(WORD, FRAME) };
        Self::on_whole(Background::new(Nor::new(flash), clock), Owner { cluster, node })
    }
}

/// A [`Medium`] like [`Nor`] whose erases do not block. Meanwhile, the node answers heartbeats and
/// keeps its lease. Its commands and votes wait, because they must be written.
#[derive(Clone, Debug)]
pub struct Background<F, C> {
    nor: Nor<F>,
    clock: C,
    running: Option<RunningErase>,
}

#[derive(Clone, Copy, Debug)]
struct RunningErase {
    offset: u32,
    deadline: Instant,
}

/// The error of flash that erases in the [`Background`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum BackgroundError<E> {
    /// An erase has not ended within 10 s. Check the flash's supply and its driver.
    StaysBusy,
    /// The flash driver failed.
    Flash(E),
}

impl<F: BackgroundErase, C: Clock> Background<F, C> {
    /// Lets `nor` erase in the background. The `clock` limits the erase time, and wakes an
    /// asynchronous node to poll for completion.
    pub const fn new(nor: Nor<F>, clock: C) -> Self {
        Self { nor, clock, running: None }
    }

    /// Returns the flash driver, which may still be erasing.
    pub fn into_inner(self) -> F {
        self.nor.flash
    }

    /// Asks whether the running erase has ended.
    fn poll_idle(&mut self) -> Poll<Result<(), BackgroundError<F::Error>>> {
        let Some(running) = self.running else { return Poll::Ready(Ok(())) };
        let is_overdue = self.clock.now() > running.deadline;
        match self.nor.flash.is_erase_done() {
            Ok(false) if is_overdue => Poll::Ready(Err(BackgroundError::StaysBusy)),
            Ok(false) => Poll::Pending,
            ended => {
                self.running = None;
                Poll::Ready(ended.map(drop).map_err(BackgroundError::Flash))
            }
        }
    }

    /// Returns the flash when it accepts commands. That blocks only if an erase was abandoned.
    fn idle(&mut self) -> Result<&mut Nor<F>, BackgroundError<F::Error>> {
        while self.poll_idle()?.is_pending() {}
        Ok(&mut self.nor)
    }

    async fn pause(&self) {
        self.clock.sleep_until(self.clock.now() + POLL_INTERVAL).await;
    }
}

impl<F: BackgroundErase, C: Clock> Medium for Background<F, C> {
    type Error = BackgroundError<F::Error>;

    fn geometry(&self) -> Geometry {
        self.nor.geometry()
    }

    fn read_size(&self) -> u32 {
        self.nor.read_size()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        self.idle()?.read(offset, bytes).map_err(BackgroundError::Flash)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        self.idle()?.write(offset, bytes).map_err(BackgroundError::Flash)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), Self::Error> {
        while self.poll_erase(offset)?.is_pending() {
            self.pause().await;
        }
        Ok(())
    }

    async fn sync(&mut self) -> Result<(), Self::Error> {
        while self.poll_sync()?.is_pending() {
            self.pause().await;
        }
        Ok(())
    }

    fn poll_erase(&mut self, offset: u32) -> Poll<Result<(), Self::Error>> {
        if self.running.is_none_or(|running| running.offset != offset) {
            ready!(self.poll_idle())?;
            self.nor.flash.begin_erase(offset, offset + F::ERASE_SIZE as u32).map_err(BackgroundError::Flash)?;
            self.running = Some(RunningErase { offset, deadline: self.clock.now() + ERASE_LIMIT });
        }
        self.poll_idle()
    }

    fn poll_sync(&mut self) -> Poll<Result<(), Self::Error>> {
        self.poll_idle()
    }
}

impl<E: fmt::Debug> fmt::Display for BackgroundError<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StaysBusy => f.write_str("an erase does not end: check the flash's supply and its driver"),
            Self::Flash(error) => write!(f, "the flash driver failed: {error:?}"),
        }
    }
}

impl<E: fmt::Debug> core::error::Error for BackgroundError<E> {}
