//! The handle for the application: committed entries to apply, and snapshots to save and restore.

#[cfg(feature = "digests")]
mod digest;
mod entry;
#[cfg(feature = "time")]
mod local_timer;
mod restore;
mod save;
#[cfg(feature = "session-guard")]
mod sessions;
#[cfg(feature = "time")]
mod time;
mod update;

use core::fmt;

use embassy_futures::yield_now;
use quoring_core::{Duration, Response, Snapshot, Timestamp};

pub use self::entry::Entry;
pub use self::restore::Restore;
pub use self::save::Save;
use crate::asynchronous::Platform;
use crate::asynchronous::shared::Shared;
use crate::clock::Clock;
use crate::engine::Halt;
use crate::engine::applier::{Applier, ApplierNeed, RestoreError, Restoring, committed};
use crate::store::LogStore;

/// The delay before an unfinished step is retried. Without it, the processor would never sleep, and
/// lower-priority tasks would starve.
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// The handle for the application. It yields the committed commands, and snapshots to save and to
/// restore.
///
/// Each committed entry is delivered once, in log order, and only after it is durable on this node.
pub struct Committed<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    applier: Applier<'a>,
    current: Current,
    /// The number of consecutive calls of `Application::restore` that have failed.
    failed_restores: u8,
}

/// The step that the application is working on.
#[derive(Clone, Copy, Debug)]
enum Current {
    None,
    Apply,
    Save,
    /// A step that is repeated until it is done.
    Repeating,
}

/// A step that the application must perform.
pub enum Step<'s, 'a, P: Platform> {
    /// Apply this command.
    Apply(Entry<'s, 'a, P>),
    /// Save a snapshot of your current state, so that the log can be purged. Drop it to decline;
    /// the node asks again later.
    Save(Save<'s, 'a, P>),
    /// Replace your state by this snapshot. This is the first step after a restart if the store
    /// contains a snapshot. It also comes when this node was behind and the leader sent its
    /// snapshot.
    Restore(Restore<'s, 'a, P>),
    /// The timer set with `Committed::set_timer` has fired; the value is the current cluster time.
    /// All nodes get this step before the same entry. It never occurs without a timer.
    Timer(Timestamp),
}

/// The next step, before it borrows the handle of the application.
enum NextStep {
    /// The command is in the buffer.
    Apply,
    Save(Snapshot),
    Restore(Restoring),
    #[cfg(feature = "time")]
    Timer(Timestamp),
}

impl<'a, P: Platform> Committed<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>, applier: Applier<'a>) -> Self {
        Self { shared, applier, current: Current::None, failed_restores: 0 }
    }

    /// Waits for the next step and returns it. After a restart, the first step restores the newest
    /// snapshot. If there is none, it is the first entry of the log.
    ///
    /// ```
    /// use quoring::state::Step;
    /// use quoring::{Committed, Halt, Platform};
    ///
    /// async fn apply<P: Platform>(mut committed: Committed<'static, P>) -> Halt {
    ///     let mut total = 0_u64;
    ///     loop {
    ///         match committed.next().await {
    ///             Ok(Step::Apply(entry)) => {
    ///                 total += entry.command().len() as u64;
    ///                 entry.respond(&total.to_le_bytes());
    ///             }
    ///             Ok(Step::Save(mut save)) => {
    ///                 if save.write(&total.to_le_bytes()).await.is_ok() {
    ///                     let _ = save.finish().await; // if it fails, the node asks again
    ///                 }
    ///             }
    ///             Ok(Step::Restore(restore)) if restore.length() != 8 => restore.refuse(),
    ///             Ok(Step::Restore(mut restore)) => {
    ///                 let mut bytes = [0; 8];
    ///                 if restore.read(&mut bytes).await == Ok(8) && restore.finish().is_ok() {
    ///                     total = u64::from_le_bytes(bytes);
    ///                 }
    ///             }
    ///             Ok(Step::Timer(_)) => {} // comes only if you set a timer
    ///             Err(halt) => return halt,
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// Cancel-safe.
    ///
    /// # Errors
    /// The node has stopped; see [`Halt`].
    pub async fn next(&mut self) -> Result<Step<'_, 'a, P>, Halt> {
        loop {
            // There is no step for the digest of an idle state.
            if let Some(step) = self.find_step().await? {
                return Ok(self.begin_step(step));
            }
        }
    }

    fn begin_step(&mut self, step: NextStep) -> Step<'_, 'a, P> {
        match step {
            NextStep::Apply => {
                self.current = Current::Apply;
                Step::Apply(Entry { committed: self })
            }
            NextStep::Save(snapshot) => Step::Save(Save::new(self, snapshot)),
            NextStep::Restore(restoring) => Step::Restore(Restore::new(self, restoring)),
            #[cfg(feature = "time")]
            NextStep::Timer(now) => Step::Timer(now),
        }
    }

    /// Ends the current step, and waits for the next one; `None` if a digest is due instead.
    async fn find_step(&mut self) -> Result<Option<NextStep>, Halt> {
        #[cfg(feature = "digests")]
        self.applier.skip_digest();
        match core::mem::replace(&mut self.current, Current::None) {
            Current::None => {}
            Current::Apply => self.finish(&Response::EMPTY),
            Current::Save => self.applier.decline_snapshot(&mut self.shared),
            Current::Repeating => self.pause_before_retry().await,
        }
        loop {
            let wake = &self.shared.wakers.committed;
            let need = if self.applier.next_command(&mut self.shared)? {
                // Commands that were copied together need no waker.
                ApplierNeed::Apply
            } else {
                wake.until_next(|| self.applier.poll(&mut self.shared).transpose()).await?
            };
            match need {
                ApplierNeed::Pause => yield_now().await,
                ApplierNeed::Apply => return Ok(Some(NextStep::Apply)),
                ApplierNeed::Entry(index) => {
                    let read = self.shared.use_store(wake).await.read(index, self.applier.buffer).await;
                    self.applier.handle_read(&mut self.shared, index, read)?;
                }
                ApplierNeed::Save(snapshot) => return Ok(Some(NextStep::Save(snapshot))),
                ApplierNeed::Restore(snapshot) => {
                    let mut restoring = Restoring::new(snapshot);
                    match self.restore_table(&mut restoring).await {
                        Ok(()) => return Ok(Some(NextStep::Restore(restoring))),
                        Err(RestoreError::Halted(halt)) => return Err(halt),
                        // A newer snapshot comes next.
                        Err(_) => {}
                    }
                }
                #[cfg(feature = "digests")]
                ApplierNeed::Digest => return Ok(None),
                #[cfg(feature = "time")]
                ApplierNeed::Timer(now) => return Ok(Some(NextStep::Timer(now))),
            }
        }
    }

    fn pause_before_retry(&self) -> impl Future<Output = ()> {
        self.shared.clock.sleep_until(self.shared.now() + RETRY_PAUSE)
    }

    /// Completes the entry, which the application has applied.
    fn finish(&mut self, response: &Response) {
        self.applier.finish(&mut self.shared, response);
    }

    /// Returns whether another entry is already committed. An application with its own database can
    /// batch entries in one transaction, and commit it when this returns `false`. The next entry
    /// may not produce a step, such as a new leader's first entry. The transaction may then stay
    /// open until the next command. If the transaction is lost, the log still contains its
    /// commands.
    pub fn has_next(&self) -> bool {
        // An entry that was dropped without a response is completed only by the next step.
        let last = if matches!(self.current, Current::Apply) { self.applier.entry() } else { self.applier.applied() };
        let mut shared = self.shared;
        committed(&mut shared, last.index) > last.index
    }
}

impl<P: Platform> fmt::Debug for Committed<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Committed").field("applied", &self.applier.applied()).field("current", &self.current).finish()
    }
}

impl<P: Platform> fmt::Debug for Step<'_, '_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Apply(entry) => entry.fmt(f),
            Self::Save(save) => save.fmt(f),
            Self::Restore(restore) => restore.fmt(f),
            Self::Timer(now) => f.debug_tuple("Timer").field(now).finish(),
        }
    }
}
