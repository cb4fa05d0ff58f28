//! The handle for the application: committed entries to apply, and snapshots to save and restore.

mod application;
mod context;
mod copied_records;
#[cfg(feature = "digests")]
mod digest;
mod entry;
#[cfg(feature = "time")]
mod local_timer;
mod restore;
mod save;
mod sessions;
#[cfg(feature = "time")]
mod time;

use core::fmt;
use core::sync::atomic::Ordering;

use quoring_core::{
    EntryId, LogIndex, LogState, Lost, NewGeneration, Planted, RequestId, Response, Snapshot, Term, Timestamp,
};
use quoring_ring::{Applier, CopyError, Expected, Kind};

pub use self::application::{Application, ByteState, StateReader, StateWriter, UpdateError};
pub use self::context::CommandContext;
use self::copied_records::CopiedRecords;
#[cfg(feature = "digests")]
pub use self::digest::{DigestWriter, OnDifference};
pub use self::entry::Entry;
use self::restore::ReadProgress;
pub use self::restore::{Restore, RestoreError};
pub use self::save::{Save, SaveError};
#[cfg(feature = "time")]
pub use self::{local_timer::LocalTimer, time::TimeError};

use crate::clock::Clock;
use crate::engine::Halt;
use crate::node::Platform;
use crate::shared::waiter_table::RequestKey;
use crate::shared::{Shared, State};
use crate::store::{LogStore, ReadError};
use quoring_core::sessions::SessionTable;

/// The handle for the application. It yields the committed commands, and snapshots to save and to
/// restore.
///
/// Each committed entry comes once, in the order of the log, and only when it is durable on this
/// node.
pub struct Committed<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    applier: Applier<'a>,
    buffer: &'a mut [u8],
    /// The last entry whose effect the application's state has.
    applied: EntryId,
    /// The sessions after that entry. While a snapshot is being restored, they are incomplete.
    sessions: SessionTable<'a>,
    #[cfg(feature = "session-guard")]
    protects_sessions: bool,
    /// What the log up to that entry says about itself. The time may be that of the next entry.
    log: LogState,
    #[cfg(feature = "time")]
    timer: time::Timer,
    #[cfg(feature = "digests")]
    comparison: digest::Comparison,
    current: Current,
    /// The current entry in the buffer.
    entry: EntryId,
    /// Its request, if the command came in a session or a stream.
    request: Option<RequestKey>,
    copied: CopiedRecords,
    /// Whether a client or a read may wait for one of the copied entries.
    is_awaited: bool,
}

/// The step that the application is working on.
#[derive(Clone, Copy, Debug)]
enum Current {
    None,
    Apply,
    Save,
}

/// A step that the application must perform.
pub enum Step<'s, 'a, P: Platform> {
    /// Apply this command.
    Apply(Entry<'s, 'a, P>),
    /// Save a snapshot of your current state, so that the log can be purged. Drop it to decline;
    /// the node asks again later.
    Save(Save<'s, 'a, P>),
    /// Replace your state by this snapshot. This is the first step after a restart if the store
    /// holds a snapshot. It also comes when this node was behind and the leader sent its snapshot.
    Restore(Restore<'s, 'a, P>),
    /// The time that you set with `Committed::set_timer` has come; this is the current time of the
    /// cluster. All nodes get this step before the same entry. It never comes if you set no timer.
    Timer(Timestamp),
}

/// The result of a search for the next entries.
enum Found {
    /// Entries were copied from the ring into the buffer.
    Copied,
    /// The next entry has left the ring. It is in the store, or a snapshot covers it.
    NotInRing,
    /// There may be a snapshot to save or to restore.
    SnapshotPending,
    /// The node has stopped.
    Halted(Halt),
}

/// The next step, before it borrows the handle of the application.
enum NextStep {
    /// The command is in the buffer.
    Apply,
    Save(Snapshot),
    Restore(Snapshot, ReadProgress),
    #[cfg(feature = "time")]
    Timer(Timestamp),
}

/// What an entry leads to.
enum Outcome {
    /// The application applies it.
    Apply,
    /// It has this outcome without the application.
    Done(Result<Response, Lost>),
    /// The node must stop.
    Halt(Halt),
}

impl<'a, P: Platform> Committed<'a, P> {
    pub(crate) const fn new(
        shared: &'a Shared<'a, P>,
        applier: Applier<'a>,
        buffer: &'a mut [u8],
        sessions: SessionTable<'a>,
    ) -> Self {
        Self {
            shared,
            applier,
            buffer,
            applied: EntryId::ZERO,
            sessions,
            #[cfg(feature = "session-guard")]
            protects_sessions: false,
            log: LogState::EMPTY,
            #[cfg(feature = "time")]
            timer: time::Timer::NONE,
            #[cfg(feature = "digests")]
            comparison: digest::Comparison::NONE,
            current: Current::None,
            entry: EntryId::ZERO,
            request: None,
            copied: CopiedRecords::new(0),
            is_awaited: true,
        }
    }

    /// Waits for the next step and returns it. After a restart, the first step restores the newest
    /// snapshot. If there is none, it is the first entry of the log.
    ///
    /// Cancel-safe.
    ///
    /// # Errors
    /// The node has stopped; see [`Halt`].
    pub async fn next(&mut self) -> Result<Step<'_, 'a, P>, Halt> {
        Ok(match self.find_step().await? {
            NextStep::Apply => {
                self.current = Current::Apply;
                Step::Apply(Entry { committed: self })
            }
            NextStep::Save(snapshot) => Step::Save(Save::new(self, snapshot)),
            NextStep::Restore(snapshot, progress) => Step::Restore(Restore::new(self, snapshot, progress)),
            #[cfg(feature = "time")]
            NextStep::Timer(now) => Step::Timer(now),
        })
    }

    /// Ends the current step, and waits for the next one.
    async fn find_step(&mut self) -> Result<NextStep, Halt> {
        #[cfg(feature = "digests")]
        self.comparison.skip();
        match core::mem::replace(&mut self.current, Current::None) {
            Current::None => {}
            Current::Apply => self.finish(&Response::EMPTY),
            Current::Save => {
                let now = self.shared.clock.now();
                self.shared.with(|state| state.raft.handle_snapshot_declined(now, self.applied.index));
            }
        }
        loop {
            #[cfg(feature = "time")]
            if let Some(now) = self.take_timer() {
                return Ok(NextStep::Timer(now));
            }
            if !self.copied.is_empty() && self.next_copied()? {
                return Ok(NextStep::Apply);
            }
            #[cfg(feature = "time")]
            if self.is_timer_due() {
                continue;
            }
            let index = self.applied.index.next();
            let found = match self.is_committed(index).then(|| self.copy_entries(index)).flatten() {
                Some(found) => found,
                None => self.shared.wakers.committed.until_next(|| self.copy_entries(index)).await,
            };
            match found {
                Found::Copied => {}
                Found::Halted(halt) => return Err(halt),
                Found::NotInRing if !self.shared.is_covered(index) => self.read_from_store(index).await?,
                // A leader's snapshot replaces the entries that it covers. The store may still hold
                // some of them; they must not be applied any more.
                Found::NotInRing | Found::SnapshotPending => {
                    if let Some(step) = self.find_snapshot_step().await? {
                        return Ok(step);
                    }
                }
            }
        }
    }

    /// Moves to the next command in the buffer, and completes the entries before it. Returns
    /// `false` if there is none, or if something else comes first.
    fn next_copied(&mut self) -> Result<bool, Halt> {
        while !self.copied.is_empty() && !self.shared.interrupts_application() {
            let Some(header) = self.copied.header(self.buffer) else { break };
            let index = self.applied.index.next();
            debug_assert_eq!(header.index_low, index.0 as u32, "the buffer holds another entry");
            #[cfg(feature = "time")]
            if self.advance_time(index, &header) {
                break;
            }
            self.entry = EntryId { term: Term(header.term), index };
            self.request = self.decode_request(header.kind);
            let outcome = match (header.kind, self.request) {
                (Kind::Command, _) | (Kind::Stream, Some(_)) => return Ok(true),
                (kind, request) => self.outcome(kind, request),
            };
            match outcome {
                Outcome::Apply => return Ok(true),
                Outcome::Done(result) => self.complete(result.as_ref().map_err(|lost| *lost)),
                Outcome::Halt(halt) => return Err(self.shared.halt(halt)),
            }
        }
        Ok(false)
    }

    /// Returns whether another entry is committed already. An application with a store of its own
    /// can collect entries in one transaction, and end it when this returns `false`. The entry may
    /// be one that is not a step, such as the first one of a new leader.
    pub fn has_next(&self) -> bool {
        // An entry that was dropped without a response is completed only by the next step.
        let last = if matches!(self.current, Current::Apply) { self.entry } else { self.applied };
        self.is_committed(last.index.next())
    }

    fn is_committed(&self, index: LogIndex) -> bool {
        self.shared.committed(index) >= index.0
    }

    /// Copies the entries from `index` on that may be applied from the ring into the buffer, as
    /// many as fit. Returns `None` if there are none yet.
    #[cfg_attr(target_pointer_width = "64", inline(never))]
    fn copy_entries(&mut self, index: LogIndex) -> Option<Found> {
        let (shared, reader) = (self.shared, &self.shared.ring);
        if let Some(halt) = shared.halted() {
            return Some(Found::Halted(halt));
        }
        #[cfg(feature = "digests")]
        if let Some(halt) = self.check_difference() {
            return Some(Found::Halted(halt));
        }
        if shared.snapshot_pending.load(Ordering::Acquire) {
            return Some(Found::SnapshotPending);
        }
        let committed = shared.committed(index);
        if committed < index.0 {
            return None;
        }
        #[cfg(feature = "time")]
        self.note_commit_time();
        // All nodes save their snapshots after the same entries, so the copy ends there.
        let (is_awaited, snapshot) = shared.with(|state| (state.awaits_application(), state.raft.next_snapshot().0));
        let last = if snapshot < index.0 { committed } else { committed.min(snapshot) };
        // Before the buffer changes: this future may be dropped before it holds the next entry.
        (self.copied, self.is_awaited) = (CopiedRecords::new(0), is_awaited);
        let copied = if shared.has_fault(Planted::ApplyAccepted) {
            reader.copy(index.0, self.buffer).map(|copied| copied.size)
        } else {
            reader.copy_durable(index.0, last, self.buffer).map(|span| span.bytes)
        };
        match copied {
            Ok(0) => None,
            Ok(end) => {
                self.copied = CopiedRecords::new(end);
                Some(Found::Copied)
            }
            // Entries leave the ring only when they are durable (ring rule 3).
            Err(CopyError::Gone) => Some(Found::NotInRing),
            // The record is larger than the buffer. No frame could have brought it here.
            Err(_) => Some(Found::Halted(shared.halt(Halt::Corrupt(index)))),
        }
    }

    /// Returns the snapshot to restore or to save, if there is one.
    async fn find_snapshot_step(&mut self) -> Result<Option<NextStep>, Halt> {
        if !self.copied.is_empty() {
            // A read may have begun to wait meanwhile.
            self.shared.handle_applied(self.applied, None, Ok(&Response::EMPTY));
        }
        // A snapshot needs the buffer.
        self.copied = CopiedRecords::new(0);
        // Before the check: a snapshot that comes after the check sets the flag again.
        self.shared.snapshot_pending.store(false, Ordering::Relaxed);
        let Some(snapshot) = self.unrestored_snapshot() else {
            return Ok(self.wanted_snapshot().map(NextStep::Save));
        };
        if self.shared.has_fault(Planted::SkipRestore) {
            self.jump_to(snapshot.last);
            return Ok(None);
        }
        Ok(self.read_sessions(snapshot).await?.map(|progress| NextStep::Restore(snapshot, progress)))
    }

    /// Returns the snapshot to save, if the node wants one.
    fn wanted_snapshot(&self) -> Option<Snapshot> {
        self.shared.with(|State { raft, is_saving, .. }| {
            let is_wanted = self.shared.snapshot_limit > 0 && !*is_saving && raft.wants_snapshot();
            // The timer may have changed the state already for the next entry.
            #[cfg(feature = "time")]
            let is_wanted = is_wanted && self.timer.reached <= self.applied.index;
            // Now, because later the core may not remember the members as of this entry.
            let members = raft.members_at(self.applied.index).filter(|_| is_wanted)?;
            let bootstrap_id = raft.bootstrap_id();
            Some(Snapshot { last: self.applied, length: 0, checksum: 0, bootstrap_id, members })
        })
    }

    /// Returns the newest snapshot if it is newer than the application's state: it came from a
    /// leader, or was found in the store at the start.
    fn unrestored_snapshot(&self) -> Option<Snapshot> {
        let newest = self.shared.with(|state| state.raft.snapshot().copied());
        newest.filter(|newest| newest.last.index > self.applied.index)
    }

    /// Reads the entry from the store into the buffer, and verifies its checksum. Reads nothing if
    /// a new snapshot covers it.
    async fn read_from_store(&mut self, index: LogIndex) -> Result<(), Halt> {
        let (shared, buffer) = (self.shared, &mut *self.buffer);
        let read = shared.use_store(&shared.wakers.committed).await.read(index, buffer).await;
        let failed = matches!(read, Err(ReadError::Store(_)));
        if !failed && shared.is_covered(index) {
            return Ok(());
        }
        let Ok(len) = read else { return Err(shared.halt(Halt::Read(index))) };
        let bytes = self.buffer.get(..len).expected().unwrap_or_default();
        if shared.checksum.entry(bytes, index.0).is_err() {
            return Err(shared.halt(Halt::Corrupt(index)));
        }
        self.copied = CopiedRecords::new(len);
        Ok(())
    }

    /// Returns the request in the buffer, if the entry has one.
    fn decode_request(&self, kind: Kind) -> Option<RequestKey> {
        if !matches!(kind, Kind::Session | Kind::Stream) {
            return None;
        }
        RequestId::decode(self.copied.payload(self.buffer)).map(|(request, _)| RequestKey { kind, request })
    }

    /// Handles an entry that is neither a plain command nor a command of a stream.
    fn outcome(&mut self, kind: Kind, request: Option<RequestKey>) -> Outcome {
        match (kind, request) {
            _ if NewGeneration::decode(kind, self.copied.payload(self.buffer)).is_some() => {
                Outcome::Done(Ok(Response::EMPTY))
            }
            (Kind::Session, Some(RequestKey { request, .. })) => self.request_outcome(&request),
            #[cfg(feature = "versions")]
            (Kind::Capabilities, _) => self.add_capabilities(),
            // All members had newer firmware when this entry was appended.
            #[cfg(not(feature = "versions"))]
            (Kind::Capabilities, _) => Outcome::Halt(Halt::Firmware { command_version: 0 }),
            // Other entries have no effect, nor do requests without a valid id from a faulty node.
            _ => Outcome::Done(Ok(Response::EMPTY)),
        }
    }

    /// Handles an entry with the capabilities of all members. Firmware that lacks one of them
    /// cannot apply the entries that follow.
    #[cfg(feature = "versions")]
    #[cold]
    fn add_capabilities(&mut self) -> Outcome {
        let payload = self.copied.payload(self.buffer);
        self.log.add_capabilities(payload);
        match self.check_capabilities() {
            Ok(()) => Outcome::Done(Ok(Response::EMPTY)),
            Err(halt) => Outcome::Halt(halt),
        }
    }

    /// Tells the core what the log says about itself, and fails if this firmware is too old for it.
    #[cfg(feature = "versions")]
    fn check_capabilities(&self) -> Result<(), Halt> {
        self.shared.step(|state| {
            state.raft.handle_log_state(&self.log);
            crate::node::firmware::check_own_firmware(state.raft.config(), self.log.capabilities())
        })
    }

    fn command(&self) -> &[u8] {
        let start = if self.request.is_some() { RequestId::SIZE } else { 0 };
        self.copied.payload(self.buffer).get(start..).expected().unwrap_or_default()
    }

    /// Completes the entry, which the application has applied.
    fn finish(&mut self, response: &Response) {
        self.record_response(response);
        self.complete(Ok(response));
        #[cfg(feature = "digests")]
        self.comparison.handle_command(self.applied.index);
    }

    /// Moves `applied` to the entry, and tells its clients the outcome.
    fn complete(&mut self, outcome: Result<&Response, Lost>) {
        self.copied.advance();
        self.applied = self.entry;
        self.applier.publish(self.applied.index.0);
        // Clients wait for an entry before it is committed, and reads for the last committed one or
        // a later one. So if nobody waited for these entries, only the last one matters.
        if self.is_awaited || self.copied.is_empty() {
            self.shared.handle_applied(self.entry, self.request, outcome);
        }
    }

    /// Moves `applied` to the last entry of a restored snapshot.
    fn jump_to(&mut self, entry: EntryId) {
        self.applied = entry;
        #[cfg(feature = "time")]
        {
            (self.timer.reached, self.timer.is_restoring) = (entry.index, false);
        }
        #[cfg(feature = "digests")]
        self.comparison.jump_to(entry.index);
        #[cfg(feature = "session-guard")]
        self.note_restored_sessions();
        self.shared.step(|state| state.raft.handle_snapshot_restored(entry.index));
        self.applier.publish(entry.index.0);
        self.shared.handle_restored(entry.index, &self.sessions);
    }
}

impl<P: Platform> Shared<'_, P> {
    /// Returns the commit index. `index` is the next one to apply.
    fn committed(&self, index: LogIndex) -> u64 {
        if self.has_fault(Planted::ApplyAccepted) { self.ring.last(index.0) } else { self.ring.committed(index.0) }
    }

    /// Returns whether the application must not apply the next entry now.
    fn interrupts_application(&self) -> bool {
        self.is_halted() || self.snapshot_pending.load(Ordering::Acquire)
    }

    /// Returns whether the newest snapshot covers the entry.
    fn is_covered(&self, index: LogIndex) -> bool {
        self.with(|state| state.raft.snapshot().is_some_and(|newest| newest.last.index >= index))
    }

    /// Returns whether this node has a protocol fault, for a test. Normal builds have none.
    fn has_fault(&self, fault: Planted) -> bool {
        #[cfg(feature = "planted-faults")]
        let planted = self.with(|state| state.raft.config().planted);
        #[cfg(not(feature = "planted-faults"))]
        let planted = None;
        planted == Some(fault)
    }
}

impl<P: Platform> fmt::Debug for Committed<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Committed").field("applied", &self.applied).field("current", &self.current).finish()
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
