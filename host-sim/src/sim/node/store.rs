//! The log store of a simulated node: the flash log that firmware uses, on a simulated chip. It
//! tells the checkers which records become durable.

mod polled;

use std::fmt;
use std::rc::Rc;

use embassy_futures::block_on;
use quoring::repair::{LogTag, Repair};
use quoring::store::medium::Defect;
use quoring::store::{Capacity, ReadError, SnapshotError, paged};
use quoring::{Config, LogStore, NodeSet, StartError};
use quoring_core::{Bootstrap, EntryId, HardState, LogIndex, Recovered, Recovery, Snapshot, Term};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind, Record, Records, extend};

use self::polled::WriteStage;
use super::{Bus, ChipError, NodeSpec, id_of};
use crate::log_memory::{FlashLog, LogMemory};
use crate::sim::checker::{EntryDigest, vote_for};
use crate::sim::world::{CLUSTER, World, uncounted};
use crate::{Action, Checker, Fault, PlantedFault};

/// The flag of a vote record that says that the node grants leases. It is not part of the vote.
const GRANTS_LEASES: u8 = 0x20;

type Error = paged::Error<ChipError>;

/// What a node is writing. After a power loss, any part of it may be durable.
#[derive(Debug, Default)]
pub(crate) struct PendingWrite {
    pub(crate) batch: Vec<u8>,
    pub(crate) snapshot: Option<Snapshot>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DurableRecord<'b> {
    /// An entry. It replaces everything that the log contained from its index on.
    Entry { index: u64, term: u32, kind: Kind, payload: &'b [u8] },
    /// A vote record: its flags name the candidate.
    Vote { term: u32, flags: u8, incarnation: u32 },
    /// A record that resets the log to start after entry `index`.
    Reset { index: u64, term: u32 },
}

impl<'b> DurableRecord<'b> {
    /// Interprets a record that follows a log whose last entry is `last`.
    pub(crate) fn of(record: &Record<'b>, last: u64) -> Self {
        let Header { kind, term, flags, index_low, .. } = record.header;
        match (kind, record.reset_index()) {
            (Kind::Reset, Some(index)) => Self::Reset { index, term },
            (Kind::Vote, _) => Self::Vote { term, flags: flags & !GRANTS_LEASES, incarnation: index_low },
            _ => Self::Entry { index: extend(last, index_low), term, kind, payload: record.payload },
        }
    }
}

pub(crate) struct SimStore<'a> {
    world: Rc<World>,
    node: usize,
    log: FlashLog<'a, Bus>,
    /// The batch that [`PlantedFault::EarlyDurability`] has reported as durable and not written.
    delayed_batch: Vec<u8>,
    stage: WriteStage,
}

impl<'a> SimStore<'a> {
    pub(super) fn new(&NodeSpec { ref world, node, choice, .. }: &NodeSpec, memory: &'a LogMemory) -> Self {
        let log = Bus::new(world, node).open(memory).with_salt(choice as u32);
        Self { world: Rc::clone(world), node, log, delayed_batch: Vec::new(), stage: WriteStage::Idle }
    }

    async fn write(&mut self, batch: &[u8]) -> Result<(), Error> {
        let (world, node) = (Rc::clone(&self.world), self.node);
        world.begin_append(node, batch);
        let written = self.log.append(batch).await;
        world.chips[node].borrow_mut().is_appending = false;
        // The store refuses records that do not continue the log. Show them to the checkers all the
        // same: the node should not have tried.
        if matches!(written, Ok(()) | Err(Error::Record(_))) {
            world.end_append(node, batch);
        }
        if written.is_ok() {
            world.record_purge(node, &self.log.capacity());
        }
        written
    }

    /// Prepares the chip. Returns the highest count of its changes that replay may leave.
    fn begin_replay(&self) -> u64 {
        let (world, node) = (&self.world, self.node);
        world.provision(node);
        if world.has_planted(PlantedFault::LostLastRecord) {
            world.chips[node].borrow_mut().spoil_last_word();
        } else if world.has_planted(PlantedFault::InventedRecord) {
            world.append_unseen(node, |last| encode_record(Kind::NoOp, (u32::MAX, last as u32 + 1), 0, &[]));
        }
        // The store may write one word to a blank chip: it marks the chip as used.
        let chip = world.chips[node].borrow();
        chip.changes() + u64::from(chip.is_blank())
    }

    fn end_replay(&self, replayed: Result<(), Error>, allowed_changes: u64) -> Result<(), Error> {
        let (world, node) = (&self.world, self.node);
        let has_written = world.chips[node].borrow().changes() > allowed_changes;
        if replayed.is_ok() || !world.chips[node].borrow().has_failed {
            let found = world.replayed_state(node);
            world.observe(node, |checkers| checkers.on_replay(node, &found, has_written));
        }
        replayed.map_err(|error| self.report(error))
    }

    /// Waits as long as the chip needs for the reads and writes so far.
    async fn settle<T, E: From<Error>>(&self, done: Result<T, E>) -> Result<T, E> {
        let finished = self.log.medium().finish().await;
        done.and_then(|done| finished.map(|()| done).map_err(|error| Error::Medium(error).into()))
    }

    /// Counts and traces an error, and returns it.
    fn report<E: fmt::Debug>(&self, error: E) -> E {
        self.world.count_fault(Fault::StoreFailures);
        self.world.trace(self.node, "store error", format_args!("{error:?}"));
        error
    }
}

impl LogStore for SimStore<'_> {
    type Error = Error;

    async fn recover(&mut self, log: &mut Recovery) -> Result<(), Error> {
        let allowed_changes = self.begin_replay();
        let replayed = self.log.recover(log).await;
        let replayed = self.settle(replayed).await;
        self.end_replay(replayed, allowed_changes)
    }

    fn pause_between_erases(&mut self) {
        self.log.pause_between_erases();
    }

    fn take_erased(&mut self) -> bool {
        self.log.take_erased()
    }

    async fn append(&mut self, batch: &[u8]) -> Result<(), Error> {
        if self.world.has_planted(PlantedFault::EarlyDurability) {
            let delayed_batch = std::mem::take(&mut self.delayed_batch);
            if !delayed_batch.is_empty() {
                self.write(&delayed_batch).await?;
            }
            uncounted(|| self.delayed_batch = batch.to_vec());
            return Ok(());
        }
        let written = self.write(batch).await;
        self.settle(written).await.map_err(|error| self.report(error))
    }

    async fn read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<Error>> {
        let read = self.log.read(index, buffer).await;
        self.settle(read).await.map_err(|error| error.map_store(|error| self.report(error)))
    }

    fn capacity(&self) -> Capacity {
        self.log.capacity()
    }

    fn worn_pages(&self) -> u16 {
        self.log.worn_pages()
    }

    fn defect(error: &Error) -> Option<Defect> {
        FlashLog::<Bus>::defect(error)
    }

    fn purge(&mut self, index: LogIndex) {
        self.log.purge(index);
    }

    fn needs_maintenance(&self) -> bool {
        self.log.needs_maintenance()
    }

    async fn maintain(&mut self) -> Result<bool, Error> {
        let maintained = self.log.maintain().await;
        let maintained = self.settle(maintained).await.map_err(|error| self.report(error))?;
        self.world.record_purge(self.node, &self.log.capacity());
        Ok(maintained)
    }

    fn snapshot_limit(&self) -> u64 {
        self.log.snapshot_limit()
    }

    async fn begin_snapshot(&mut self, last: EntryId) -> Result<(), Error> {
        self.log.begin_snapshot(last).await.map_err(|error| self.report(error))
    }

    async fn write_snapshot(&mut self, last: EntryId, offset: u64, bytes: &[u8]) -> Result<(), SnapshotError<Error>> {
        let written = self.log.write_snapshot(last, offset, bytes).await;
        self.settle(written).await.map_err(|error| error.map_store(|error| self.report(error)))
    }

    async fn finish_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), SnapshotError<Error>> {
        if self.world.has_planted(PlantedFault::UnfinishedSnapshot) {
            return Ok(());
        }
        let (world, node) = (&self.world, self.node);
        world.slots[node].pending_write.borrow_mut().snapshot = Some(*snapshot);
        // A snapshot that the node made itself can be overtaken by one from the leader. The store
        // then refuses it, so there is nothing to check yet.
        if world.slots[node].saving_up_to.get() != Some(snapshot.last.index.0) {
            world.observe(node, |checkers| checkers.on_snapshot_finish(node, snapshot));
        }
        let finished = self.log.finish_snapshot(snapshot).await;
        if finished.is_ok() {
            world.record_snapshot(node, snapshot);
        }
        finished.map_err(|error| error.map_store(|error| self.report(error)))
    }

    async fn read_snapshot(&mut self, of: &Snapshot, at: u64, to: &mut [u8]) -> Result<usize, SnapshotError<Error>> {
        let read = self.log.read_snapshot(of, at, to).await;
        self.settle(read).await.map_err(|error| error.map_store(|error| self.report(error)))
    }
}

// Notifications to the checkers.
impl World {
    /// Returns what a node would replay if it started now. The result is cached until the chip
    /// changes.
    pub(crate) fn replayed_state(self: &Rc<Self>, node: usize) -> Rc<ReplayResult> {
        let version = self.chips[node].borrow().version();
        let known = self.slots[node].replayed.take().filter(|(of, _)| *of == version);
        let (_, replayed) = known.unwrap_or_else(|| {
            // The store marks a blank chip. Undo that: looking at a chip must not change it.
            let blank = Some(self.chips[node].borrow()).filter(|chip| chip.is_blank()).map(|chip| chip.flash.clone());
            let replayed = Rc::new(ReplayedState::of(Bus::instant(self, node)));
            if let Some(blank) = blank {
                self.chips[node].borrow_mut().flash = blank;
            }
            (version, replayed)
        });
        self.slots[node].replayed.replace(Some((version, Rc::clone(&replayed))));
        replayed
    }

    /// Finds out how much of a node's last write survived a power loss. Returns false if bit rot
    /// keeps the node from starting.
    pub(crate) fn settle_power_loss(self: &Rc<Self>, node: usize) -> bool {
        let pending = self.slots[node].pending_write.take();
        let replayed = self.replayed_state(node);
        self.trace(node, "durable", describe_replay(&replayed));
        if replayed.is_err() && self.chips[node].borrow().has_bit_rot() {
            return false;
        }
        self.check(Checker::Recovery, node, |all| all.on_power_loss(node, (*replayed).as_ref()?, &pending));
        true
    }

    /// Writes the bootstrap records to the new medium of a voter, in runs where they are installed
    /// before the first start.
    fn provision(self: &Rc<Self>, node: usize) {
        let is_new = self.chips[node].borrow().version() == 0;
        let is_voter = |bootstrap: &Bootstrap| bootstrap.voters.contains(id_of(node));
        let Some(bootstrap) = self.bootstrap.filter(|bootstrap| is_new && is_voter(bootstrap)) else { return };
        let records = bootstrap.records(CLUSTER, DEFAULT_CRC32C);
        self.prepare(node, &records);
        self.record_durable(node, &records);
    }

    /// Writes the bootstrap records to a blank chip.
    pub(crate) fn prepare(self: &Rc<Self>, node: usize, records: &[u8]) {
        assert!(self.append_unseen(node, |_| records.to_vec()), "a new chip has space for the bootstrap records");
    }

    /// Continues the log of a node that is off with these voters, as the firmware does in a rescue.
    pub(crate) fn continue_log(self: &Rc<Self>, node: usize, voters: NodeSet) -> Result<Repair, StartError<Error>> {
        let memory = LogMemory::default();
        let config = Config::new(id_of(node), CLUSTER, voters);
        let mut log = Bus::instant(self, node).open(&memory);
        let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        block_on(log.recover(&mut recovery)).map_err(StartError::Store)?;
        let tag = LogTag::of(&recovery.finish().map_err(StartError::Recovery)?, &config);
        self.trace(node, "rescue", format_args!("of the log {tag}"));
        self.chips[node].borrow_mut().is_appending = true;
        let repair = block_on(quoring::repair::continue_log(&mut log, &config, tag, voters));
        self.chips[node].borrow_mut().is_appending = false;
        repair
    }

    /// Appends records to the log on a chip, without its node. `batch` gets the last index.
    fn append_unseen(self: &Rc<Self>, node: usize, batch: impl FnOnce(u64) -> Vec<u8>) -> bool {
        let (memory, mut recovery) = (LogMemory::default(), Recovery::new(CLUSTER, DEFAULT_CRC32C));
        let mut log = Bus::instant(self, node).open(&memory);
        block_on(log.recover(&mut recovery)).is_ok() && block_on(log.append(&batch(recovery.last().0))).is_ok()
    }

    fn begin_append(&self, node: usize, batch: &[u8]) {
        self.slots[node].pending_write.borrow_mut().batch = uncounted(|| batch.to_vec());
        self.trace(node, "write", format_args!("{} bytes", batch.len()));
        self.chips[node].borrow_mut().is_appending = true;
    }

    fn end_append(&self, node: usize, batch: &[u8]) {
        self.slots[node].pending_write.borrow_mut().batch.clear();
        self.record_durable(node, batch);
    }

    fn record_snapshot(&self, node: usize, snapshot: &Snapshot) {
        let Snapshot { last: EntryId { index, term }, length, .. } = snapshot;
        self.slots[node].pending_write.borrow_mut().snapshot = None;
        self.observe(node, |checkers| checkers.on_snapshot_durable(node, snapshot));
        self.trace(node, "durable", format_args!("snapshot up to entry {index} of term {term}, {length} bytes"));
    }

    fn record_durable(&self, node: usize, batch: &[u8]) {
        self.check(Checker::Contracts, node, |checkers| {
            for record in Records::new(batch) {
                let broken = |error| format!("wrote a batch that does not consist of whole records: {error}");
                let record = record.map_err(broken)?;
                let (log, record) = (&checkers.logs[node], DurableRecord::of(&record, checkers.logs[node].last()));
                if matches!(record, DurableRecord::Vote { incarnation, .. } if incarnation > log.incarnation) {
                    self.count_action(Action::Incarnations);
                }
                checkers.on_durable(node, record);
                self.trace(node, "durable", record);
            }
            Ok(())
        });
    }

    fn record_purge(&self, node: usize, space: &Capacity) {
        self.slots[node].is_log_half_full.set(space.free <= space.total / 2);
        if self.chips[node].borrow().has_failed {
            self.observe(node, |checkers| checkers.check_purge(node, space.start.0));
        } else if self.observe(node, |checkers| checkers.on_purge(node, space.start.0)) {
            self.trace(node, "purge", format_args!("up to entry {}", space.start));
        }
    }
}

/// Returns a record with this term and index that no node wrote.
pub(crate) fn encode_record(kind: Kind, (term, index_low): (u32, u32), flags: u8, payload: &[u8]) -> Vec<u8> {
    let mut header = Header { checksum: 0, term, index_low, len: payload.len() as u16, kind, flags };
    header.checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, 0, payload);
    let mut bytes = [&header.encode(), payload].concat();
    bytes.resize(header.size(), 0);
    bytes
}

impl fmt::Display for DurableRecord<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Entry { index, term, payload, .. } => {
                write!(f, "entry {index} of term {term}, {} bytes", payload.len())
            }
            Self::Vote { term, flags, incarnation } => {
                write!(f, "term {term}, {}, incarnation {incarnation}", describe_vote(flags))
            }
            Self::Reset { index, term } => write!(f, "new log after entry {index} of term {term}"),
        }
    }
}

pub(crate) fn describe_vote(flags: u8) -> String {
    HardState::decode(Term::ZERO, flags, 0).vote.map_or("no vote".into(), |node| format!("vote for node {node}"))
}

pub(crate) fn describe_replay(replayed: &ReplayResult) -> String {
    match replayed {
        Ok(ReplayedState { term, vote, is_voter, incarnation, snapshot, start, entries }) => {
            let covered = snapshot.map_or(0, |snapshot| snapshot.last.index.0);
            let last = start + entries.len() as u64;
            let (vote, role) = (describe_vote(*vote), if *is_voter { "voter" } else { "recovering" });
            let log = format!("entries after {start} up to {last}, snapshot up to {covered}");
            format!("{log}, term {term}, {vote}, incarnation {incarnation}, {role}")
        }
        Err(error) => error.clone(),
    }
}

/// What a starting node finds, or why it could not start or read its entries.
pub(crate) type ReplayResult = Result<ReplayedState, String>;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct ReplayedState {
    pub(crate) term: u32,
    /// The candidate that the node voted for, as in the flags of a vote record.
    pub(crate) vote: u8,
    /// Whether the node may vote. If not, it must recover from the others first.
    pub(crate) is_voter: bool,
    pub(crate) incarnation: u32,
    pub(crate) snapshot: Option<Snapshot>,
    /// The log begins after this entry.
    pub(crate) start: u64,
    pub(crate) entries: Vec<EntryDigest>,
}

impl ReplayedState {
    /// Replays the log as a starting node does.
    pub(crate) fn of(bus: Bus) -> ReplayResult {
        let memory = LogMemory::default();
        let store = &mut bus.open(&memory);
        let mut log = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        block_on(store.recover(&mut log)).map_err(|error| format!("the store cannot be recovered: {error:?}"))?;
        let (start, last) = (store.capacity().start.0, log.last().0);
        let replayed = log.finish().map_err(|error| error.to_string())?;
        let (told, mut buffer) = (replayed.start.index.0, vec![0; 1 << 14]);
        let agrees = replayed.needs_reset || told == start;
        require!(agrees, "the store has purged entries up to {start}, but told recovery {told}")?;
        let entries =
            (start + 1..=last).map(|index| read_entry(store, index, &mut buffer)).collect::<Result<_, _>>()?;
        let vote = replayed.hard.vote.map_or(0, vote_for);
        let Recovered { hard: HardState { term, is_voter, incarnation, .. }, snapshot, .. } = replayed;
        Ok(Self { term: term.0, vote, is_voter, incarnation, snapshot, start, entries })
    }
}

fn read_entry(store: &mut impl LogStore, index: u64, buffer: &mut [u8]) -> Result<EntryDigest, String> {
    let read = block_on(store.read(LogIndex(index), buffer));
    let length = read.map_err(|error| format!("entry {index} cannot be read: {error:?}"))?;
    let record = Record::parse(&buffer[..length]).map_err(|error| format!("entry {index} is invalid: {error}"))?;
    let header = record.header;
    require!(header.is_entry_of(index), "another record was found instead of entry {index}: {header:?}")?;
    Ok(EntryDigest::new(header.term, header.kind, record.payload))
}
