//! Plain nodes on SPI FRAM, in virtual time: fitness, handover, deadlines, commands that expire,
//! and a plain witness.
//!
//!     plain check FOLDER    starts from the images in FOLDER/node-*, and goes on from there
//!     plain make FOLDER     makes them; only for new cases

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::{env, fs, task::Poll};

use quoring::mutex::NoopRawMutex;
use quoring::plain::{
    PlainEntry, PlainNode, PlainResources, PlainWitness, Request, RequestError, SnapshotContext, StateMachine,
    StateRefused, Uptime,
};
use quoring::store::medium::Geometry;
use quoring::store::mock::{ChipKind, MockFlash, MockSpiChip};
use quoring::store::ram::Ram;
use quoring::store::spi::{Fram, FramLog};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{
    ClusterId, Config, Duration, Instant, LocalTimer, NodeId, NodeSet, OnDifference, Refused, Response, Timestamp,
};

const FRAME: usize = 128;
const FRAM: u32 = 8192;
type Store = FramLog<MockSpiChip, 1024, 5, FRAME>;
type Link = MemoryTransport<'static, NoopRawMutex, FRAME, 16>;

static MICROSECONDS: AtomicU64 = AtomicU64::new(0);

fn now() -> Instant {
    Instant(MICROSECONDS.load(Relaxed))
}

fn keep<T>(value: T) -> &'static mut T {
    Box::leak(Box::new(value))
}

/// A command adds its byte to the litres, and opens the valve for 20 s.
#[derive(Clone, Copy, Default, PartialEq, Debug)]
struct Tank {
    litres: u64,
    closings: u64,
    open_until: u64,
}

impl StateMachine for Tank {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        assert!(entry.term().0 > 0);
        self.litres += u64::from(entry.command()[0]);
        self.open_until = entry.context().time().map_or(0, |time| (time + Duration::from_millis(20_000)).0);
        self.litres.to_le_bytes().into()
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        piece[..24].copy_from_slice([self.litres, self.closings, self.open_until].map(u64::to_le_bytes).as_flattened());
        if offset == 0 { 24 } else { 0 }
    }

    fn restore(&mut self, _offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        match *piece.as_chunks().0 {
            [] => {}
            [a, b, c] => [self.litres, self.closings, self.open_until] = [a, b, c].map(u64::from_le_bytes),
            _ => return Err(StateRefused),
        }
        Ok(())
    }

    fn begin_restore(&mut self, snapshot: &SnapshotContext) {
        assert!(snapshot.last.index.0 > 0 && snapshot.command_version == 0);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        (self.open_until != 0).then_some(Timestamp(self.open_until))
    }

    fn handle_deadline(&mut self, _now: Timestamp) {
        (self.closings, self.open_until) = (self.closings + 1, 0);
    }
}

struct Board {
    node: PlainNode<'static, Store, Link, Uptime>,
    chip: MockSpiChip,
    tank: Tank,
    timer: LocalTimer,
    timer_end: Instant,
    is_on: bool,
    is_fit: bool,
}

struct Rack {
    network: &'static MemoryNetwork<NoopRawMutex, 3, FRAME, 16>,
    boards: Vec<Board>,
    witness_id: Option<NodeId>,
    witness: Option<PlainWitness<'static, Ram<256, 2>, Link, Uptime>>,
}

impl Rack {
    fn new(witness_id: Option<NodeId>, image: impl Fn(usize) -> Option<Vec<u8>>) -> Self {
        let mut rack = Self { network: keep(MemoryNetwork::new()), boards: Vec::new(), witness_id, witness: None };
        rack.boards = (0..3 - witness_id.iter().count()).map(|id| rack.board(id, image(id))).collect();
        rack.witness = witness_id.map(|id| {
            PlainWitness::start(&rack.config(2), Ram::new(), keep(rack.network.endpoint(id).unwrap()), Uptime(now))
                .unwrap()
        });
        rack
    }

    fn config(&self, id: usize) -> Config {
        let mut config = Config::new(NodeId::new(id as u8).unwrap(), ClusterId(0x54414E4B), NodeSet::first(3));
        (config.election_timeout, config.heartbeat_interval) = (Duration::from_millis(200), Duration::from_millis(20));
        (config.lease_drift, config.time_stamps, config.snapshot_after) = (Some(1000), true, 25);
        (config.witness, config.seed) = (self.witness_id, now().0 + 1 + id as u64);
        config
    }

    fn board(&self, id: usize, image: Option<Vec<u8>>) -> Board {
        let (config, chip) = (self.config(id), MockSpiChip::new(ChipKind::Fram, FRAM));
        if let Some(image) = image {
            *chip.cells() = MockFlash::from_image(Geometry::overwritable(1, FRAM, 1), &image);
        }
        let store = keep(Store::open_fram(Fram::new(chip.clone(), FRAM).unwrap(), config.cluster, config.id).unwrap());
        let (link, memory) =
            (keep(self.network.endpoint(config.id).unwrap()), keep(PlainResources::<128, 16, 2, FRAME>::new()));
        let mut node = PlainNode::start(&config, store, link, Uptime(now), memory).unwrap();
        node.compare_states(8, OnDifference::Halt);
        node.set_application_timeout(Duration::from_millis(1000));
        Board {
            node,
            chip,
            tank: Tank::default(),
            timer: LocalTimer::default(),
            timer_end: Instant(0),
            is_on: true,
            is_fit: true,
        }
    }

    #[track_caller]
    fn until<T>(&mut self, mut found: impl FnMut(&mut Self) -> Option<T>) -> T {
        for _ in 0..60_000 {
            for board in self.boards.iter_mut().filter(|board| board.is_on) {
                board.node.set_fit_until(if board.is_fit { now() + Duration::from_millis(50) } else { Instant(0) });
                board.node.poll(&mut board.tank).expect("a running node");
                board.timer_end = board.node.update_local_timer(&mut board.timer, board.tank.next_deadline());
                while board.node.poll_event().is_some() {}
            }
            self.witness.iter_mut().for_each(|witness| _ = witness.poll().expect("a running witness"));
            MICROSECONDS.fetch_add(1000, Relaxed);
            assert!(
                self.boards.iter().filter(|board| board.node.output_lease().holds(now())).count() < 2,
                "two boards drive"
            );
            if let Some(value) = found(self) {
                return value;
            }
        }
        panic!("not within a minute")
    }

    fn pass(&mut self, milliseconds: u64) {
        let end = now() + Duration(1000 * milliseconds);
        self.until(|_| (now() >= end).then_some(()));
    }

    fn driver(&self) -> Option<usize> {
        self.boards.iter().position(|board| board.is_on && board.node.output_lease().holds(now()))
    }

    /// Returns the driver when all boards have its state, and any one may fail.
    #[track_caller]
    fn settle(&mut self) -> usize {
        self.pass(500);
        let is_whole = |boards: &[Board], id: usize| {
            boards[id].node.tolerates_failure() && boards.iter().all(|board| board.tank == boards[id].tank)
        };
        self.until(|rack| rack.driver().filter(|&id| is_whole(&rack.boards, id)))
    }

    #[track_caller]
    fn result(&mut self, id: usize, request: Request) -> Result<Response, RequestError> {
        self.until(
            |rack| if let Poll::Ready(result) = rack.boards[id].node.result(request) { Some(result) } else { None },
        )
    }

    #[track_caller]
    fn add(&mut self, id: usize, litres: u8) -> u64 {
        let request = self.boards[id].node.submit(&[litres]).unwrap();
        u64::from_le_bytes(self.result(id, request).unwrap()[..].try_into().unwrap())
    }

    fn state(&self) -> String {
        format!("{:?}, generations {:?}\n", self.boards[0].tank, self.boards[0].node.generations().as_bytes())
    }
}

fn make(folder: &str) {
    let mut rack = Rack::new(None, |_| None);
    rack.settle();
    (0..40).for_each(|number| _ = rack.add(number % 3, number as u8));
    rack.settle();
    rack.boards[2] = rack.board(2, None);
    rack.settle();
    (40..83).for_each(|number| _ = rack.add(number % 3, number as u8));
    rack.settle();
    for (id, board) in rack.boards.iter().enumerate() {
        fs::create_dir_all(format!("{folder}/node-{id}")).unwrap();
        fs::write(format!("{folder}/node-{id}/image"), board.chip.cells().image()).unwrap();
    }
    fs::write(format!("{folder}/state.txt"), rack.state()).unwrap();
}

fn check(folder: &str) {
    let mut rack = Rack::new(None, |id| Some(fs::read(format!("{folder}/node-{id}/image")).unwrap()));
    rack.settle();
    assert_eq!(rack.state(), fs::read_to_string(format!("{folder}/state.txt")).unwrap());
    rack.until(|rack| rack.boards.iter().all(|board| board.tank.closings == 1).then_some(()));

    // A local timer is never late.
    let litres = rack.add(1, 1);
    assert!(rack.boards[1].node.check_time().is_ok());
    assert!((now()..=now() + Duration::from_millis(20_000)).contains(&rack.boards[1].timer_end));

    hand_over(&mut rack, litres);
    expire(&mut rack, litres + 2);
    go_on_with_witness();
}

/// The output goes to the board that is named, and then to the only one that is fit.
fn hand_over(rack: &mut Rack, litres: u64) {
    let first = rack.settle();
    let (second, third) = ((first + 1) % 3, (first + 2) % 3);
    let token = rack.boards[first].node.output_lease().token(now()).unwrap();
    rack.boards[first].node.try_propose_in_term(token, &[2]).unwrap();
    let request = rack.boards[first].node.transfer(NodeId::new(second as u8)).unwrap();
    rack.result(first, request).unwrap();
    assert_eq!((rack.settle(), rack.boards[second].tank.litres), (second, litres + 2));
    assert!(
        rack.boards[second].node.output_lease().token(now()) > Some(token)
            && rack.boards[first].node.lease_drops() == 0
    );
    assert!(rack.boards[first].node.try_propose_in_term(token, &[4]).is_err());
    [first, second].iter().for_each(|&id| rack.boards[id].is_fit = false);
    rack.until(|rack| rack.driver().filter(|&id| id == third));
    rack.boards[first].is_fit = true;
    rack.settle();
    let request = rack.boards[third].node.transfer_at_once(NodeId::new(first as u8)).unwrap();
    rack.boards[third].node.forget(request).unwrap();
    rack.until(|rack| rack.driver().filter(|&id| id == first));
}

/// Without a majority, a command expires or is taken back, and never takes effect.
fn expire(rack: &mut Rack, litres: u64) {
    let first = rack.settle();
    let (second, third) = ((first + 1) % 3, (first + 2) % 3);
    [first, third].iter().for_each(|&id| rack.boards[id].is_on = false);
    rack.pass(1000);
    let late = rack.boards[second].node.submit_within(&[8], Duration::from_millis(100)).unwrap();
    let unwanted = rack.boards[second].node.submit(&[16]).unwrap();
    rack.boards[second].node.cancel(unwanted).unwrap();
    rack.pass(1000);
    assert!(rack.boards[second].node.waits_for().is_some());
    [first, third].iter().for_each(|&id| rack.boards[id].is_on = true);
    assert_eq!(rack.result(second, late), Err(RequestError::Refused(Refused::Expired)));
    let read = rack.boards[second].node.read().unwrap();
    assert_eq!(rack.result(second, read), Ok(Response::EMPTY));
    assert_eq!(rack.add(second, 0), litres);
}

fn go_on_with_witness() {
    let mut pair = Rack::new(NodeId::new(2), |_| None);
    pair.add(0, 5);
    let lost = pair.settle();
    pair.boards[lost].is_on = false;
    assert_eq!(pair.add(1 - lost, 6), 11);
    assert_eq!(pair.witness.unwrap().vote().map(|vote| usize::from(vote.node.get())), Some(1 - lost));
}

fn main() {
    let [what, folder] = Vec::from_iter(env::args().skip(1)).try_into().expect("two words");
    if what == "make" { make(&folder) } else { check(&folder) }
}
