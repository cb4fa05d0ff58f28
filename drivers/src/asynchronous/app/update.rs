//! The loop that performs the steps for an [`Application`].

use super::{Committed, NextStep, Restore, Save};
use crate::application::{Application, StateReader, StateWriter, check_unread};
use crate::asynchronous::Platform;
use crate::engine::applier::{RestoreError, SaveError, UpdateError};
#[cfg(feature = "typed")]
use crate::engine::applier::{StoredFingerprint, TypedContext};

/// How often in a row `Application::restore` may fail before the node halts. With the pauses
/// between the attempts, this takes about a second.
const RESTORE_ATTEMPTS: u8 = 100;

impl<P: Platform> Committed<'_, P> {
    /// Waits for the next step and performs it: applies the commands that are ready to
    /// `application` and responds to each, handles its deadline, saves its state, or replaces it.
    ///
    /// ```
    /// use quoring::state::Application;
    /// use quoring::{Committed, Halt, Platform, UpdateError};
    ///
    /// async fn run<P: Platform, A: Application>(
    ///     mut committed: Committed<'static, P>,
    ///     mut application: A,
    ///     drive_outputs: fn(&A),
    ///     report: fn(UpdateError),
    /// ) -> Halt {
    ///     loop {
    ///         match committed.update(&mut application).await {
    ///             Ok(()) => drive_outputs(&application),
    ///             Err(UpdateError::Halted(halt)) => return halt,
    ///             Err(error) => report(error), // the node goes on
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// A loop around this never spins: a failed step is retried after a delay, or up to a limit.
    ///
    /// After a restart, the state passes through old values until the node has caught up. A reader
    /// that waits for [`Node::read`](crate::Node::read) must read the state that `apply` changes,
    /// not a copy that is made after this function.
    ///
    /// Not cancel-safe: see [`Save`].
    ///
    /// # Errors
    /// See [`UpdateError`].
    pub async fn update(&mut self, application: &mut impl Application) -> Result<(), UpdateError> {
        #[cfg(feature = "typed")]
        let known = application.known_commands();
        #[cfg(feature = "typed")]
        self.applier.admit_only(&mut self.shared, known);
        #[cfg(feature = "time")]
        if let Err(error) = self.applier.follow_deadline(&mut self.shared, || application.next_deadline()) {
            // The next update fails here again if the deadline differs in each call.
            self.pause_before_retry().await;
            return Err(error);
        }
        let step = loop {
            match self.find_step().await.map_err(UpdateError::Halted)? {
                Some(step) => break step,
                #[cfg(feature = "digests")]
                None => self.compare_state(application).await,
                #[cfg(not(feature = "digests"))]
                None => {}
            }
        };
        match step {
            NextStep::Apply => loop {
                #[cfg(feature = "typed")]
                self.applier.check_command(&mut self.shared, known).map_err(UpdateError::Halted)?;
                let response = application.apply_with_context(self.applier.command(), self.applier.context());
                self.finish(&response);
                #[cfg(feature = "digests")]
                if self.needs_digest() {
                    self.compare_state(application).await;
                }
                #[cfg(feature = "time")]
                self.applier.follow_deadline(&mut self.shared, || application.next_deadline())?;
                // Commands that were copied together need no wait between them.
                if !self.applier.next_command(&mut self.shared).map_err(UpdateError::Halted)? {
                    return Ok(());
                }
            },
            NextStep::Save(snapshot) => {
                #[cfg(feature = "typed")]
                let common = &self.shared.common;
                let mut save = Save::new(self, snapshot);
                match application.save(&mut save).await {
                    Ok(()) => save.finish_in_place().await,
                    Err(error) => {
                        #[cfg(feature = "typed")]
                        error.note(common);
                        Err(error)
                    }
                }
                .or_else(SaveError::or_superseded)
            }
            NextStep::Restore(restoring) => {
                let restored = {
                    let mut restore = Restore::new(self, restoring);
                    match application.restore(&mut restore).await {
                        Ok(()) => restore.check_rest_and_finish().await,
                        Err(error) => Err(error),
                    }
                };
                self.handle_restored(restored)
            }
            #[cfg(feature = "time")]
            NextStep::Timer(now) => self.applier.fire_timer(application.next_deadline(), now, || {
                application.handle_deadline_with_context(self.deadline_context());
                application.next_deadline()
            }),
        }
    }

    /// Decides whether the application gets another attempt. A reader cannot rewind, so that is the
    /// only way to try an older state format.
    fn handle_restored(&mut self, restored: Result<(), RestoreError>) -> Result<(), UpdateError> {
        let failures = core::mem::take(&mut self.failed_restores) + 1;
        match restored {
            Err(error @ (RestoreError::TooShort | RestoreError::Incomplete)) if failures < RESTORE_ATTEMPTS => {
                self.failed_restores = failures;
                Err(UpdateError::Restore(error))
            }
            _ => restored.or_else(|error| error.halt_unless_superseded(&mut self.shared)),
        }
    }
}

impl<P: Platform> Restore<'_, '_, P> {
    /// Finishes, unless the application has left data unread.
    async fn check_rest_and_finish(mut self) -> Result<(), RestoreError> {
        let (mut rest, mut checked) = ([0; 16], Ok(()));
        // Only the checksum at the end tells damage from unknown data.
        while self.read(&mut rest).await? > 0 {
            checked = checked.and(check_unread(&rest));
        }
        checked?;
        self.finish()
    }
}

impl<P: Platform> StateWriter for Save<'_, '_, P> {
    async fn write(&mut self, bytes: &[u8]) -> Result<(), SaveError> {
        Save::write(self, bytes).await
    }

    #[cfg(feature = "typed")]
    fn typed_context(&self) -> Option<TypedContext> {
        self.committed.as_ref().map(|committed| committed.applier.typed_context(self.limit()))
    }
}

impl<P: Platform> StateReader for Restore<'_, '_, P> {
    async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, RestoreError> {
        Restore::read(self, buffer).await
    }

    #[cfg(feature = "typed")]
    fn typed_context(&self) -> Option<TypedContext> {
        Some(self.committed.applier.typed_context(0))
    }

    #[cfg(feature = "typed")]
    fn handle_fingerprint(&mut self, stored: StoredFingerprint) {
        self.committed.applier.handle_fingerprint(&mut self.committed.shared, stored);
    }
}
