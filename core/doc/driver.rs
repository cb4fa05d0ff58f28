use quoring_core::{
    Capabilities, Config, Fingerprint, Handled, Instant, LogIndex, NodeId, OpenError, Opened, Raft, RaftMemory,
    Recovery, RecoveryError, StoreBatch, Term, Transmit,
};
use quoring_ring::{Kind, Record, Records};

/// The maximum message size in bytes.
pub const MESSAGE: usize = 128;

/// A ring of 128 times 8 bytes with up to 16 entries, and 2 peers.
pub type Memory<'a> = RaftMemory<'a, 128, 16, 2>;

/// Your storage, your network and your application.
pub trait Board {
    /// Returns all bytes that were appended, as in memory-mapped flash.
    fn log(&self) -> &[u8];
    /// Appends all bytes or none, also if the power fails. Returns whether they are durable.
    fn append(&mut self, records: &[u8]) -> bool;
    /// Sends a message. It may be lost, duplicated or delayed.
    fn send(&mut self, to: NodeId, message: &[u8]);
    /// Applies a committed command. After a restart, all commands are applied again.
    fn apply(&mut self, command: &[u8]);
}

/// Starts a node from its log. Give `config` a new seed each time.
pub fn start<'a>(
    memory: &'a mut Memory<'a>,
    config: &Config,
    board: &impl Board,
    now: Instant,
) -> Result<Opened<'a>, OpenError> {
    // This engine supports no sessions, and tells its peers so.
    let config = Config { capabilities: Capabilities::NONE, ..*config };
    let mut log = Recovery::new(config.cluster, config.crc);
    for record in Records::new(board.log()) {
        log.record(&record.map_err(RecoveryError::Record)?)?;
    }
    Raft::open(memory, &config, MESSAGE, log, None, now)
}

/// Handles a message that has arrived.
pub fn receive(raft: &mut Raft<'_>, board: &impl Board, now: Instant, message: &[u8]) {
    // The records in a longer message would not fit the buffers of this engine.
    if message.len() > MESSAGE {
        return;
    }
    loop {
        match raft.handle_message(now, message) {
            // An invalid message is treated as lost.
            Ok(Handled::Done) | Err(_) => return,
            Ok(Handled::NeedsFingerprint(index)) => match fingerprint(board, index) {
                Some(fingerprint) => raft.provide_fingerprint(index, fingerprint),
                None => return raft.halt(),
            },
            Ok(Handled::Chunk(_) | Handled::CommittedConflict(_) | Handled::DuplicateId) => return raft.halt(),
        }
    }
}

/// Does all work that is due. Call it after each message and command, and every few milliseconds.
pub fn poll(node: &mut Opened<'_>, board: &mut impl Board, now: Instant) {
    if node.raft.is_halted() {
        return;
    }
    node.raft.handle_timeout(now);
    let worked = store(node, board, now).and_then(|()| apply(node, board)).and_then(|()| send(node, board, now));
    if worked.is_none() {
        node.raft.halt();
    }
}

/// Moves `flushed` up to `accepted`. The records are entries, and also the term and the vote.
fn store(node: &mut Opened<'_>, board: &mut impl Board, now: Instant) -> Option<()> {
    let mut records = [0; MESSAGE];
    while node.flusher.pending() {
        let batch = node.flusher.gather(&mut records);
        board.append(records.get(..batch.bytes)?).then_some(())?;
        node.flusher.publish(batch.end);
        node.raft.handle_flushed(now);
    }
    Some(())
}

/// Moves `applied` up to `committed`. It runs after `store`, so the log contains these entries.
fn apply(node: &mut Opened<'_>, board: &mut impl Board) -> Option<()> {
    let mut buffer = [0; MESSAGE];
    while node.raft.applied() < node.raft.committed() {
        let index = node.raft.applied().next();
        let entry = find(board, index)?;
        if entry.header.kind == Kind::Command {
            let command = buffer.get_mut(..entry.payload.len())?;
            command.copy_from_slice(entry.payload);
            board.apply(command);
        }
        node.applier.publish(index.0);
        node.raft.handle_applied();
    }
    Some(())
}

/// Sends the messages for all peers.
fn send(node: &mut Opened<'_>, board: &mut impl Board, now: Instant) -> Option<()> {
    let mut message = [0; MESSAGE];
    for peer in node.raft.take_changes().peers.iter() {
        while let Some(transmit) = node.raft.poll_transmit(now, peer, &mut message) {
            let length = match transmit {
                Transmit::Frame(length) => Some(length),
                Transmit::FromRing(batch) => {
                    // Nothing runs between the poll and the copy, so the entries are still there.
                    node.reader.copy_span(batch.start, message.get_mut(batch.offset..batch.len)?).ok()?;
                    Some(batch.len)
                }
                Transmit::FromStore(batch) => {
                    let before = batch.prev_fingerprint.or_else(|| fingerprint(board, batch.first.previous()))?;
                    let (last, bytes) = copy_first(board, &batch, &mut message)?;
                    node.raft.finish_append(now, &batch, before, last, bytes, &mut message)
                }
                Transmit::FromSnapshot(_) => return None,
            };
            if let Some(length) = length {
                board.send(peer, message.get(..length)?);
            }
        }
    }
    Some(())
}

/// Copies the first entry of a batch, if the peer has space. Returns the last entry and the size.
fn copy_first(board: &impl Board, batch: &StoreBatch, message: &mut [u8]) -> Option<(LogIndex, usize)> {
    let bytes = find(board, batch.first)?.bytes;
    if bytes.len() > batch.limit {
        return Some((batch.first.previous(), 0));
    }
    message.get_mut(batch.offset..)?.get_mut(..bytes.len())?.copy_from_slice(bytes);
    Some((batch.first, bytes.len()))
}

/// Returns a log entry. A later record with the same index replaces an earlier one.
fn find(board: &impl Board, index: LogIndex) -> Option<Record<'_>> {
    Records::new(board.log()).flatten().filter(|record| record.header.is_entry_of(index.0)).last()
}

fn fingerprint(board: &impl Board, index: LogIndex) -> Option<Fingerprint> {
    let header = find(board, index)?.header;
    Some(Fingerprint { term: Term(header.term), checksum: header.checksum })
}
