//! The turn of the applier.

use core::task::{Poll, ready};

use quoring_core::{EntryId, Raft, Response};
use quoring_ports::{Clock, Link, PolledStore, Write};
use quoring_ring::Expected;

use super::store::StoreUser;
use super::{PIECE, PlainEntry, PlainNode, SnapshotContext, StateMachine};
use crate::engine::FrontEnd;
use crate::engine::applier::{Applier, ApplierNeed, RestoreError, Restoring, SaveError, Saving, UpdateError};

/// The snapshot that the applier is copying. `offset` counts the bytes of the application's state.
pub(super) enum Copying {
    None,
    /// The first `len` bytes of the applier's buffer are being written.
    Save {
        saving: Saving,
        offset: usize,
        len: usize,
    },
    Restore {
        restoring: Restoring,
        offset: usize,
    },
}

impl<S: PolledStore, L: Link + ?Sized, C: Clock> PlainNode<'_, S, L, C> {
    /// Applies commands, and saves and restores snapshots.
    pub(super) fn apply<M: StateMachine>(
        &mut self,
        state: &mut M,
        apply: &mut impl FnMut(&mut M, &PlainEntry<'_>, &Raft<'_>) -> Response,
    ) -> Result<(), UpdateError> {
        #[cfg(feature = "typed")]
        self.applier.admit_only(&mut self.front, state.known_commands());
        while self.front.due.applier {
            #[cfg(feature = "time")]
            self.applier.follow_deadline(&mut self.front, || state.next_deadline())?;
            match self.copying {
                Copying::None => {
                    if self.step(state, apply)?.is_pending() {
                        return Ok(());
                    }
                }
                _ if !self.store.is_free_for(StoreUser::Applier) => return Ok(()),
                // One piece ends the turn.
                Copying::Save { .. } => return self.save(state),
                Copying::Restore { .. } => return self.restore(state),
            }
        }
        Ok(())
    }

    /// Returns whether the application has a due deadline that its handler does not remove.
    #[cfg(all(feature = "time", feature = "controller"))]
    pub(crate) fn keeps_deadline(&self) -> bool {
        self.front.common.keeps_deadline.is_raised()
    }

    /// Does what the engine needs next; pending if that ends the turn.
    fn step<M: StateMachine>(
        &mut self,
        state: &mut M,
        apply: &mut impl FnMut(&mut M, &PlainEntry<'_>, &Raft<'_>) -> Response,
    ) -> Poll<Result<(), UpdateError>> {
        let Self { front, applier, store, .. } = self;
        match applier.poll(front).map_err(UpdateError::Halted)? {
            None => front.due.applier = false,
            Some(ApplierNeed::Pause) => {
                front.due.round = true;
                return Poll::Pending;
            }
            Some(ApplierNeed::Apply) => {
                #[cfg(feature = "typed")]
                applier.check_command(front, state.known_commands()).map_err(UpdateError::Halted)?;
                let response = front.with_core(|raft| apply(state, &PlainEntry::new(applier), raft));
                applier.finish(front, &response);
                #[cfg(feature = "digests")]
                if applier.needs_digest() {
                    self.compare_state(state);
                }
            }
            #[cfg(feature = "digests")]
            Some(ApplierNeed::Digest) => self.compare_state(state),
            Some(ApplierNeed::Entry(_)) if !store.is_free() => return Poll::Pending,
            Some(ApplierNeed::Entry(index)) => {
                let read = store.device.blocking_read(index, applier.buffer);
                applier.handle_read(front, index, read).map_err(UpdateError::Halted)?;
            }
            Some(ApplierNeed::Save(snapshot)) => {
                let saving = Saving::new(front, applier, snapshot);
                state.begin_save(&context(applier, snapshot.last, saving.limit()));
                self.copying = Copying::Save { saving, offset: 0, len: 0 };
            }
            Some(ApplierNeed::Restore(snapshot)) => {
                self.copying = Copying::Restore { restoring: Restoring::new(snapshot), offset: 0 };
            }
            #[cfg(feature = "time")]
            Some(ApplierNeed::Timer(now)) => applier.fire_timer(state.next_deadline(), now, || {
                state.handle_deadline_with_context(applier.deadline_context());
                state.next_deadline()
            })?,
        }
        Poll::Ready(Ok(()))
    }

    #[cfg(feature = "digests")]
    #[inline(never)]
    fn compare_state(&mut self, state: &mut impl StateMachine) {
        let Self { front, applier, .. } = self;
        let mut digest = applier.begin_digest(&front.common);
        state.begin_digest(&context(applier, applier.applied(), 0));
        state.digest(&mut digest);
        applier.finish_digest(front, &digest);
    }

    fn save(&mut self, state: &impl StateMachine) -> Result<(), UpdateError> {
        let Poll::Ready(saved) = self.save_piece(state) else { return Ok(()) };
        self.front.due.round = true;
        saved.or_else(|error| {
            self.copying = Copying::None;
            self.applier.decline_snapshot(&mut self.front);
            error.or_superseded()
        })
    }

    fn save_piece(&mut self, state: &impl StateMachine) -> Poll<Result<(), SaveError>> {
        let Self { front, applier, store, .. } = self;
        let Copying::Save { saving, offset, len } = &mut self.copying else { return Poll::Ready(Ok(())) };
        #[cfg(feature = "typed")]
        state.check_save().inspect_err(|error| error.note(&front.common))?;
        if store.is_free() {
            *len = saving.copy_table(front, applier)?.len();
            if *len == 0 {
                *len = state.save(*offset, piece_space(applier)).min(PIECE);
                *offset += *len;
            }
        }
        let bytes = applier.buffer.get(..*len).expected().unwrap_or_default();
        let piece = saving.piece(front, bytes)?;
        let written = ready!(store.poll_write(front, StoreUser::Applier, &Write::Snapshot(piece)));
        saving.handle_written(front, store.device, bytes, written.map(drop))?;
        if bytes.is_empty() {
            self.copying = Copying::None;
        }
        Poll::Ready(Ok(()))
    }

    fn restore(&mut self, state: &mut impl StateMachine) -> Result<(), UpdateError> {
        self.restore_piece(state).or_else(|error| {
            self.copying = Copying::None;
            error.halt_unless_superseded(&mut self.front)
        })
    }

    fn restore_piece(&mut self, state: &mut impl StateMachine) -> Result<(), RestoreError> {
        let Self { front, applier, store, .. } = self;
        let Copying::Restore { restoring, offset } = &mut self.copying else { return Ok(()) };
        let mut read = |front: &mut _, restoring: &mut Restoring, space: &mut [u8]| {
            let read = store.device.blocking_read_snapshot(restoring.snapshot(), restoring.offset(), space);
            restoring.handle_read(front, space, read)
        };
        if let Some(space) = restoring.table_space(front, applier).map_err(RestoreError::Halted)? {
            return read(front, restoring, space).map(drop);
        }
        if *offset == 0 {
            // It stays set if a newer snapshot supersedes this one: the state is partly replaced.
            self.is_restoring = true;
            state.begin_restore(&context(applier, restoring.snapshot().last, 0));
        }
        let len = match restoring.limit(piece_space(applier)) {
            [] => 0,
            space => read(front, restoring, space)?,
        };
        let piece = applier.buffer.get(..len).expected().unwrap_or_default();
        let restored = state.restore(*offset, piece);
        #[cfg(feature = "typed")]
        if (len == 0 || restored.is_err())
            && let Some(stored) = state.check_restore().0?
        {
            applier.handle_fingerprint(front, stored);
        }
        restored.map_err(|_| RestoreError::Refused)?;
        *offset += len;
        if len == 0 {
            applier.jump_to(front, restoring.snapshot().last);
            self.restored = restoring.snapshot().last.index;
            self.copying = Copying::None;
            self.is_restoring = false;
        }
        Ok(())
    }
}

/// Returns the place for a piece of the application's state.
fn piece_space<'b>(applier: &'b mut Applier<'_>) -> &'b mut [u8] {
    applier.buffer.get_mut(..PIECE).expected().unwrap_or_default()
}

/// `limit` is the space for a state that is saved.
#[cfg_attr(not(feature = "typed"), expect(unused_variables))]
fn context(applier: &Applier<'_>, last: EntryId, limit: u64) -> SnapshotContext {
    SnapshotContext {
        last,
        #[cfg(feature = "versions")]
        command_version: applier.command_version(),
        #[cfg(feature = "typed")]
        typed: applier.typed_context(limit),
    }
}
