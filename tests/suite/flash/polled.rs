//! A log that is polled does exactly what an awaited one does.

use std::cell::RefCell;
use std::task::Poll;

use embassy_futures::{block_on, poll_once, yield_now};
use quoring_core::{Capacity, LogIndex, Recovery, Snapshot};
use quoring_flash_log::mock::{self, MockFlash, Tear};
use quoring_flash_log::paged::{Error, PagedLog};
use quoring_ports::{
    Defect, Geometry, LogStore, Medium, PolledStore, ReadError, SnapshotError, SnapshotPiece, WithoutReadBack, Write,
    WriteError,
};
use quoring_ring::DEFAULT_CRC32C;

use crate::model::{Model, Op, OpGenerator};
use crate::rig::{CLUSTER, NOR, RECORD, entry, fresh, geometry, now, open, random, scan, snapshot, unordered};

const GEOMETRIES: [Geometry; 6] = [
    NOR,
    geometry(1, Some(0)),
    geometry(64, Some(0xFF)),
    geometry(4, None),
    unordered(4, Some(0xFF)),
    unordered(16, None),
];

/// A call of the medium or a result of the log.
#[derive(PartialEq, Debug)]
enum Event {
    Read(u32, usize),
    Write(u32, Vec<u8>),
    Erase(u32),
    Sync,
    Replayed(Result<(), String>),
    Written(Result<bool, WriteError>),
    Entry(Result<usize, ReadError<()>>, Vec<u8>),
    Snapshot(Result<usize, SnapshotError<()>>, Vec<u8>),
    State { capacity: Capacity, needs_maintenance: bool, worn_pages: u16 },
}

/// Flash that records its calls, and that is busy for up to three polls of an erase or a sync.
struct Chip {
    flash: MockFlash,
    events: Vec<Event>,
    polls: usize,
    /// The number of the event that fails if it is a call.
    fails_at: usize,
}

impl Chip {
    fn new(flash: MockFlash) -> RefCell<Self> {
        RefCell::new(Self { flash, events: Vec::new(), polls: 0, fails_at: 0 })
    }

    fn call(&mut self, call: Event) -> Result<&mut MockFlash, mock::Error> {
        assert_eq!(self.polls, 0, "the chip is busy");
        self.events.push(call);
        if self.events.len() == self.fails_at { Err(mock::Error::Unreadable(0)) } else { Ok(&mut self.flash) }
    }

    fn poll(&mut self) -> Poll<()> {
        self.polls = if self.polls < (self.events.len() + 1) % 4 { self.polls + 1 } else { 0 };
        if self.polls > 0 { Poll::Pending } else { Poll::Ready(()) }
    }
}

struct Busy<'c>(&'c RefCell<Chip>);

impl Medium for Busy<'_> {
    type Error = mock::Error;

    fn geometry(&self) -> Geometry {
        self.0.borrow().flash.geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), mock::Error> {
        self.0.borrow_mut().call(Event::Read(offset, bytes.len()))?.read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), mock::Error> {
        self.0.borrow_mut().call(Event::Write(offset, bytes.to_vec()))?.write(offset, bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), mock::Error> {
        self.0.borrow_mut().call(Event::Erase(offset))?.erase_now(offset)
    }

    async fn sync(&mut self) -> Result<(), mock::Error> {
        self.0.borrow_mut().call(Event::Sync)?.sync_now()
    }

    fn poll_erase(&mut self, offset: u32) -> Poll<Result<(), mock::Error>> {
        let done = self.0.borrow_mut().poll();
        done.map(|()| now(self.erase(offset)))
    }

    fn poll_sync(&mut self) -> Poll<Result<(), mock::Error>> {
        let done = self.0.borrow_mut().poll();
        done.map(|()| now(self.sync()))
    }
}

type Log<'c> = PagedLog<Busy<'c>, 8, 256, RECORD>;

/// The way in which a node calls its log.
#[derive(Clone, Copy)]
enum Calls {
    Awaited,
    Polled,
}

impl Calls {
    fn format(self, log: &mut Log<'_>) -> Result<(), Error<mock::Error>> {
        match self {
            Self::Awaited => now(log.format()),
            Self::Polled => log.blocking_format(),
        }
    }

    fn replay(self, log: &mut Log<'_>) -> Result<Recovery, Error<mock::Error>> {
        let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        match self {
            Self::Awaited => now(log.recover(&mut recovery))?,
            Self::Polled => log.blocking_recover(&mut recovery)?,
        }
        Ok(recovery)
    }

    fn write(self, log: &mut Log<'_>, write: &Write<'_>) -> Result<bool, WriteError> {
        match self {
            Self::Awaited => now(await_write(log, write)).map_err(|error| error.map_store(|error| Log::defect(&error))),
            Self::Polled => poll_to_end(log, write),
        }
    }

    fn read(self, log: &mut Log<'_>, index: LogIndex, mut buffer: Vec<u8>) -> Event {
        let result = match self {
            Self::Awaited => now(log.read(index, &mut buffer)).map_err(|error| error.map_store(drop)),
            Self::Polled => log.blocking_read(index, &mut buffer),
        };
        Event::Entry(result, buffer)
    }

    fn read_snapshot(self, log: &mut Log<'_>, snapshot: &Snapshot, offset: u64) -> Event {
        let mut buffer = vec![0; 70];
        let result = match self {
            Self::Awaited => {
                now(log.read_snapshot(snapshot, offset, &mut buffer)).map_err(|error| error.map_store(drop))
            }
            Self::Polled => log.blocking_read_snapshot(snapshot, offset, &mut buffer),
        };
        Event::Snapshot(result, buffer)
    }
}

/// Makes the calls that a write stands for.
async fn await_write<L: LogStore>(log: &mut L, write: &Write<'_>) -> Result<bool, SnapshotError<L::Error>> {
    match *write {
        Write::Append(batch) => log.append(batch).await?,
        Write::Maintain => return Ok(log.maintain().await?),
        Write::Snapshot(SnapshotPiece { snapshot, offset, bytes, is_last }) => {
            if offset == 0 {
                log.begin_snapshot(snapshot.last).await?;
            }
            log.write_snapshot(snapshot.last, offset, bytes).await?;
            if is_last {
                log.finish_snapshot(snapshot).await?;
            }
        }
    }
    Ok(true)
}

fn poll_to_end(log: &mut impl PolledStore, write: &Write<'_>) -> Result<bool, WriteError> {
    loop {
        match log.poll_write(write) {
            Poll::Ready(result) => return result,
            // A node may ask for these at any time.
            Poll::Pending => drop(state(log)),
        }
    }
}

fn state(log: &impl LogStore) -> Event {
    Event::State { capacity: log.capacity(), needs_maintenance: log.needs_maintenance(), worn_pages: log.worn_pages() }
}

/// Returns the write for an operation. Some snapshots begin anew in one piece, and some pieces
/// have a wrong offset.
fn write_for(op: &Op, choice: u64) -> Option<Write<'_>> {
    let piece = |snapshot, offset, bytes, is_last| Write::Snapshot(SnapshotPiece { snapshot, offset, bytes, is_last });
    Some(match op {
        Op::Purge(_) | Op::Begin(_) => return None,
        Op::Append(batch) => Write::Append(batch),
        Op::Maintenance => Write::Maintain,
        Op::Chunk(snapshot, offset, bytes) => piece(snapshot, offset + u64::from(choice == 0), bytes, false),
        Op::Finish(snapshot, bytes) if choice.is_multiple_of(2) => piece(snapshot, 0, bytes, true),
        Op::Finish(snapshot, _) => piece(snapshot, snapshot.length, &[], true),
    })
}

/// Sometimes lets a call fail soon, cuts the power soon, or damages a bit.
fn disturb(chip: &mut Chip, random: &mut impl FnMut(u64) -> u64) {
    let offset = random(chip.flash.image().len() as u64) as u32;
    match random(150) {
        0..4 => chip.fails_at = chip.events.len() + random(40) as usize,
        4..10 => chip.flash.cut_after(random(20), Tear::ALL[random(Tear::ALL.len() as u64) as usize]),
        10 => chip.flash.flip_bit(offset, random(8) as u8),
        11 => chip.flash.wear_out_bit(offset, random(8) as u8),
        _ => {}
    }
}

/// Replays the log with the power on, and formats it if that fails. Returns enough of a model to
/// continue the log.
fn restart(calls: Calls, log: &mut Log<'_>, chip: &RefCell<Chip>) -> Model {
    chip.borrow_mut().flash.cut_now();
    chip.borrow_mut().flash.restore_power();
    let recovery = calls.replay(log);
    let result = recovery.as_ref().map(drop).map_err(ToString::to_string);
    chip.borrow_mut().events.push(Event::Replayed(result));
    let Some(found) = recovery.ok().and_then(|recovery| recovery.finish().ok()) else {
        let result = calls.format(log).map_err(|error| error.to_string());
        chip.borrow_mut().events.push(Event::Replayed(result));
        return Model::default();
    };
    let term = found.hard.term.0;
    let last = if found.needs_reset { 0 } else { found.last.0 };
    let snapshot = found.snapshot.map(|snapshot| (snapshot, Vec::new()));
    Model { begin: (term, last), last, term, snapshot, ..Model::default() }
}

/// Returns all that happens in a run of random operations and faults.
fn history(calls: Calls, geometry: Geometry, seed: u64) -> Vec<Event> {
    let chip = Chip::new(MockFlash::new(geometry).with_seed(seed).with_weak_bits());
    let note = |event| chip.borrow_mut().events.push(event);
    let mut log = open(Busy(&chip));
    let mut model = Model::default();
    let mut ops = OpGenerator::new(random(seed));
    let mut random = random(!seed);
    for _ in 0..400 {
        disturb(&mut chip.borrow_mut(), &mut random);
        let op = ops.next(&model, log.capacity().free);
        if let Op::Purge(index) = op {
            log.purge(LogIndex(index));
        }
        let Some(write) = write_for(&op, random(30)) else { continue };
        let result = calls.write(&mut log, &write);
        note(Event::Written(result));
        if result.is_ok() {
            op.apply(&mut model);
        } else {
            // The log goes on after a refusal, and not after a failure.
            note(Event::Written(calls.write(&mut log, &Write::Maintain)));
            model = restart(calls, &mut log, &chip);
            ops.restart(&model);
        }
        note(state(&log));
        let index = LogIndex(model.last.saturating_sub(random(8)));
        note(calls.read(&mut log, index, vec![0; 40 + random(60) as usize]));
        if let Some((snapshot, _)) = &model.snapshot {
            note(calls.read_snapshot(&mut log, snapshot, random(300)));
        }
    }
    chip.into_inner().events
}

#[test]
fn polled_and_awaited_calls_have_the_same_results_and_do_the_same_to_the_medium() {
    let mut unseen = vec![
        Ok(true),
        Ok(false),
        Err(SnapshotError::Superseded),
        Err(SnapshotError::Mismatch),
        Err(SnapshotError::Store(None)),
        Err(SnapshotError::Store(Some(Defect::WornOut))),
    ];
    for (seed, geometry) in (0..60).zip(GEOMETRIES.into_iter().cycle()) {
        let awaited = history(Calls::Awaited, geometry, seed);
        let polled = history(Calls::Polled, geometry, seed);
        for (number, (awaited, polled)) in awaited.iter().zip(&polled).enumerate() {
            assert_eq!(awaited, polled, "event {number} of seed {seed}");
        }
        assert_eq!(awaited.len(), polled.len(), "seed {seed}");
        unseen.retain(|result| !polled.contains(&Event::Written(*result)));
    }
    assert_eq!(unseen, [], "each kind of result has occurred");
}

#[test]
fn one_piece_may_begin_a_snapshot_fill_several_pages_and_finish_it() {
    let bytes = [7; 1200];
    let saved = snapshot((1, 5), &bytes);
    let chip = Chip::new(MockFlash::new(NOR));
    let mut log = open(Busy(&chip));
    scan(&mut log).unwrap();
    let write = Write::Snapshot(SnapshotPiece { snapshot: &saved, offset: 0, bytes: &bytes, is_last: true });
    assert_eq!(poll_to_end(&mut log, &write), Ok(true));
    assert_eq!(scan(&mut log).unwrap().finish().unwrap().snapshot, Some(saved));
}

#[test]
fn wrappers_of_a_busy_medium_do_not_block() {
    let chip = || Chip::new(MockFlash::new(NOR));
    assert!(WithoutReadBack(&mut Busy(&chip())).poll_erase(0).is_pending());
    assert!(WithoutReadBack(&mut Busy(&chip())).poll_sync().is_pending());
}

/// Flash whose futures wait once, and that has only the default methods for polling.
struct Waiting(MockFlash);

impl Medium for Waiting {
    type Error = mock::Error;

    fn geometry(&self) -> Geometry {
        self.0.geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), mock::Error> {
        self.0.read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), mock::Error> {
        self.0.write(offset, bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), mock::Error> {
        let result = self.0.erase_now(offset);
        yield_now().await;
        result
    }

    async fn sync(&mut self) -> Result<(), mock::Error> {
        let result = self.0.sync_now();
        yield_now().await;
        result
    }
}

#[test]
fn a_medium_that_only_has_futures_blocks_and_does_each_operation_once() {
    let batch = entry(1, 1, b"on");
    let [mut awaited, mut polled] = [(); 2].map(|()| open(Waiting(MockFlash::new(NOR))));
    scan(&mut awaited).unwrap();
    scan(&mut polled).unwrap();
    block_on(awaited.append(&batch)).unwrap();
    assert_eq!(poll_to_end(&mut polled, &Write::Append(&batch)), Ok(true));
    assert_eq!(polled.medium().0.counters(), awaited.medium().0.counters());
}

/// The history has appends that need a merge, and so several erases.
#[test]
fn a_poll_erases_one_page_at_most() {
    let mut log = fresh(NOR);
    let mut model = Model::default();
    let mut ops = OpGenerator::new(random(4));
    let mut most_in_a_write = 0;
    for _ in 0..1000 {
        let op = ops.next(&model, log.capacity().free);
        op.apply(&mut model);
        let Op::Append(batch) = &op else {
            op.run(&mut log).unwrap();
            continue;
        };
        let mut awaited = log.clone();
        let first = log.medium().counters().erases;
        let mut before = first;
        while log.poll_write(&Write::Append(batch)).is_pending() {
            before += 1;
            assert_eq!(log.medium().counters().erases, before);
        }
        assert_eq!(log.medium().counters().erases, before);
        most_in_a_write = most_in_a_write.max(before - first);

        awaited.pause_between_erases();
        awaited.take_erased();
        let mut append = std::pin::pin!(awaited.append(batch));
        let pauses = (0..).take_while(|_| poll_once(append.as_mut()).is_pending()).count();
        assert_eq!(pauses as u64, 2 * (before - first).saturating_sub(1));
    }
    assert!(most_in_a_write > 1);
}
