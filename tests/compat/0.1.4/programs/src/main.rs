//! A typed state on both front ends, and the core alone, in virtual time.
//!
//!     typed check FOLDER    starts from FOLDER/typed and FOLDER/core, and goes on from there
//!     typed make FOLDER     makes them; only for new cases

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::{env, fs, task::Poll};

use fifth::{Command, LaterCommand, LaterTank, Tank, bitwise, driver};
use quoring::mutex::NoopRawMutex as Mutex;
use quoring::plain::{PlainEntry, PlainNode, PlainResources, SnapshotContext, StateMachine, StateRefused, Uptime};
use quoring::state::{Application, DigestWriter, OnDifference, Response, RestoreError, Timestamp};
use quoring::store::medium::Geometry;
use quoring::store::mock::{ChipKind, MockFlash, MockSpiChip};
use quoring::store::spi::{Fram, FramLog};
use quoring::store::{Crc32c, checked_crc32c};
use quoring::testing::{Cluster, Executor, VirtualClock};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::typed::{Error, Replica, SharedReplica};
use quoring::{ClusterId, Config, Duration, Instant, NodeId, NodeSet, Platform, Resources, resources};

const FRAME: usize = 128;
const FRAM: u32 = 8192;
const TRIM: Command = Command::Trim { offset: -300, gain: 1.5 };
type Store = FramLog<MockSpiChip, 1024, 5, FRAME>;
type Network = MemoryNetwork<Mutex, 3, FRAME, 16>;
type Link = MemoryTransport<'static, Mutex, FRAME, 16>;
type First = Replica<Tank, 32>;
type Later = Replica<LaterTank, 40>;

static MICROSECONDS: AtomicU64 = AtomicU64::new(0);

fn now() -> Instant {
    Instant(MICROSECONDS.load(Relaxed))
}

fn keep<T>(value: T) -> &'static mut T {
    Box::leak(Box::new(value))
}

fn config(id: usize) -> Config {
    let mut config = Config::new(NodeId::new(id as u8).unwrap(), ClusterId(0x54414E4B), NodeSet::first(3));
    (config.election_timeout, config.heartbeat_interval) = (core::time::Duration::from_millis(200).into(), Duration::from_millis(20));
    (config.time_stamps, config.snapshot_after, config.seed) = (true, 25, now().0 + 1 + id as u64);
    if id == 1 {
        config.crc = checked_crc32c::<Crc32c>(bitwise).expect("a right function");
    }
    config
}

fn chip(folder: Option<&str>, id: usize) -> MockSpiChip {
    let chip = MockSpiChip::new(ChipKind::Fram, FRAM);
    if let Some(folder) = folder {
        *chip.cells() = MockFlash::from_image(Geometry::overwritable(1, FRAM, 1), &fs::read(format!("{folder}/typed/node-{id}")).unwrap());
    }
    chip
}

fn store(chip: &MockSpiChip, config: &Config) -> Store {
    Store::open_fram(Fram::new(chip.clone(), FRAM).unwrap(), config.cluster, config.id).unwrap().with_crc(config.crc)
}

fn saved(replica: &impl Application) -> Vec<u8> {
    let mut bytes = Vec::new();
    Executor::default().run(replica.save(&mut bytes)).unwrap();
    bytes
}

/// Stands for a released node, whose digest is that of its snapshot without the zeros at the end.
struct Released(First);

impl StateMachine for Released {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response { StateMachine::apply(&mut self.0, entry) }
    fn begin_save(&mut self, snapshot: &SnapshotContext) { self.0.begin_save(snapshot) }
    fn save(&self, offset: usize, piece: &mut [u8]) -> usize { StateMachine::save(&self.0, offset, piece) }
    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused> { StateMachine::restore(&mut self.0, offset, piece) }
    fn next_deadline(&self) -> Option<Timestamp> { StateMachine::next_deadline(&self.0) }
    fn handle_deadline(&mut self, now: Timestamp) { StateMachine::handle_deadline(&mut self.0, now) }

    fn digest(&self, digest: &mut DigestWriter) {
        let bytes = saved(&self.0);
        digest.add(&bytes[..bytes.iter().rposition(|&byte| byte != 0).map_or(0, |last| last + 1)]);
    }
}

struct Board {
    node: PlainNode<'static, Store, Link, Uptime>,
    chip: MockSpiChip,
    first: Released,
    later: Option<Later>,
}

impl Board {
    fn new(network: &'static Network, id: usize, chip: MockSpiChip, is_later: bool) -> Self {
        let mut config = config(id);
        config.command_version = is_later.into();
        let (link, memory) = (keep(network.endpoint(config.id).unwrap()), keep(PlainResources::<128, 16, 2, FRAME>::new()));
        let mut node = PlainNode::start(&config, keep(store(&chip, &config)), link, Uptime(now), memory).unwrap();
        node.compare_states(4, OnDifference::Halt);
        Self { node, chip, first: Released(First::new(Tank::default())), later: is_later.then(|| Later::new(LaterTank::default())) }
    }

    fn tank(&self) -> &Tank {
        self.later.as_ref().map_or(&self.first.0, |later| &later.tank)
    }
}

#[track_caller]
fn until<T>(boards: &mut [Board], mut found: impl FnMut(&mut [Board]) -> Option<T>) -> T {
    for _ in 0..30_000 {
        for (id, Board { node, first, later, .. }) in boards.iter_mut().enumerate() {
            let polled = match later {
                Some(later) => node.poll(later),
                None if id == 0 => node.poll(first),
                None => node.poll(&mut first.0),
            };
            polled.expect("a running node");
        }
        MICROSECONDS.fetch_add(2000, Relaxed);
        if let Some(value) = found(boards) {
            return value;
        }
    }
    panic!("not within a minute")
}

#[track_caller]
fn settle(boards: &mut [Board]) {
    let end = now() + Duration::from_secs(1);
    let is_whole = |boards: &[Board]| boards.iter().any(|board| board.node.tolerates_failure()) && boards.iter().all(|board| board.tank() == boards[0].tank());
    until(boards, |boards| (now() >= end && is_whole(boards)).then_some(()));
}

#[track_caller]
fn send(boards: &mut [Board], id: usize, command: &Command) -> Result<u32, ()> {
    let replica = First::new(Tank::default());
    let request = replica.submit_within(&mut boards[id].node, command, Duration::from_secs(20)).unwrap();
    until(boards, |boards| if let Poll::Ready(reply) = replica.result(&mut boards[id].node, request) { Some(reply.unwrap()) } else { None })
}

fn bytes() {
    let commands = [Command::Add(300), TRIM, Command::Open { seconds: 200 }].map(|command| First::encode(&command).unwrap().to_vec());
    assert_eq!(commands, [vec![0, 0xAC, 2], vec![1, 0xD7, 4, 0, 0, 0xC0, 0x3F], vec![2, 200]]);
    let mut tank = First::new(Tank::default());
    let replies = commands.map(|command| Application::apply(&mut tank, &command));
    assert_eq!((&replies[0][..], First::decode_reply(&replies[0])), (&[0, 0xAC, 2][..], Ok(Ok(300))));
    assert_eq!(saved(&tank), [0xAC, 2, 0xD7, 4, 0, 0, 0xC0, 0x3F, 0, 0]);
    // Zeros at the end may be missing or too many. Other bytes there are a field of later firmware.
    let mut restore = |mut bytes: &[u8]| Executor::default().run(Application::restore(&mut tank, &mut bytes));
    assert!(restore(&[7, 0, 0, 0, 0, 0, 0]).is_ok() && restore(&[7, 0, 0, 0, 0, 0, 0, 0, 0, 0]).is_ok());
    assert!(matches!(restore(&[7, 0, 0, 0, 0, 0, 0, 0, 1]), Err(RestoreError::Refused)));
    // A leader tells a follower of another version with this number that it does not know a command.
    let admit = Application::known_commands(&tank).expect("a check of commands");
    assert_eq!([&[3][..], &[2, 1, 0]].map(|bytes| admit(bytes).map_err(|rejection| rejection.0)), [Err(255); 2]);
    assert_eq!(Error::from(quoring::Refused::Rejected(quoring::client::Rejection(255))), Error::UnknownCommand);
    assert!(checked_crc32c(|sum, bytes: &[u8]| !bitwise(sum, bytes)).is_err());

    let cluster = Cluster::<3>::new(First::new(Tank::default()));
    assert_eq!([5, u32::MAX].map(|litres| cluster.propose_typed(&Command::Add(litres))), [Ok(5), Err(())]);
    assert!(cluster.state().litres == 5 && cluster.now() > Instant(0));
}

fn plain_nodes(folder: &str, makes: bool) {
    let network = &*keep(Network::new());
    let mut boards = [0, 1, 2].map(|id| Board::new(network, id, chip((!makes).then_some(folder), id), false));
    settle(&mut boards);
    if makes {
        for number in 0..60 {
            let other = [TRIM, Command::Open { seconds: 20 }].into_iter().nth(number % 20);
            send(&mut boards, number % 3, &other.unwrap_or(Command::Add(1000 * number as u32))).unwrap();
        }
        send(&mut boards, 0, &Command::Trim { offset: 7, gain: -0.25 }).unwrap();
        settle(&mut boards);
        (0..3).for_each(|id| fs::write(format!("{folder}/typed/node-{id}"), boards[id].chip.cells().image()).unwrap());
        return fs::write(format!("{folder}/typed/state.txt"), format!("{:?}\n", boards[0].tank())).unwrap();
    }
    assert_eq!(format!("{:?}\n", boards[0].tank()), fs::read_to_string(format!("{folder}/typed/state.txt")).unwrap());
    // The update of the guide, node by node.
    let later = Later::new(LaterTank::default());
    for id in [2, 1, 0] {
        assert_eq!(later.submit(&mut boards[2].node, &LaterCommand::Drain).err(), Some(Error::CommandTooNew { version: 1 }));
        (0..30).for_each(|number| _ = send(&mut boards, number % 3, &Command::Add(1)));
        boards[id] = Board::new(network, id, boards[id].chip.clone(), true);
        settle(&mut boards);
    }
    _ = until(&mut boards, |boards| later.submit(&mut boards[2].node, &LaterCommand::Drain).ok());
    let is_done = |board: &Board| board.later.as_ref().is_some_and(|later| (later.drains, later.tank.litres, later.tank.closings) == (1, 0, 1));
    until(&mut boards, |boards| boards.iter().all(is_done).then_some(()));
}

struct Chip;

impl Platform for Chip {
    type Mutex = Mutex;
    type Store = Store;
    type Transport = Link;
    type Clock = VirtualClock;
}

fn asynchronous_nodes(folder: &str) {
    let (executor, network) = (Executor::default(), &*keep(Network::new()));
    let [(node, tank), (other_node, other_tank), _] = [0, 1, 2].map(|id| {
        let (config, tank) = (config(id), &*keep(SharedReplica::<Mutex, Tank, 32>::new(Tank::default())));
        let memory: &mut resources!(Chip, nodes: 3, frame: FRAME) = keep(Resources::new());
        let (store, link) = (store(&chip(Some(folder), id), &config), network.endpoint(config.id).unwrap());
        let (node, committed, runner) = executor.run(quoring::new(config, store, link, executor.clock(), memory)).unwrap();
        executor.spawn(async move { _ = runner.run().await });
        executor.spawn(async move { panic!("{}", tank.follow(committed, |_| {}, |error| panic!("{error}")).await) });
        (node, tank)
    });
    let client = async {
        let mut session = node.session().await?;
        let litres = tank.propose(&mut session, &Command::Add(0)).await?.unwrap();
        assert_eq!(tank.read_local(|tank| format!("{tank:?}\n")), fs::read_to_string(format!("{folder}/typed/state.txt")).unwrap());
        let mut stream = node.stream().await?;
        assert_eq!(tank.send(&mut stream, &Command::Add(2)).await?.await?, Ok(litres + 2));
        assert_eq!(other_tank.read(other_node, |tank| tank.litres).await?, litres + 2);
        Ok::<(), Error>(())
    };
    executor.run(client).unwrap();
}

#[derive(Default)]
struct Computer {
    log: Vec<u8>,
    sent: Vec<(NodeId, Vec<u8>)>,
    applied: Vec<u8>,
}

impl driver::Board for Computer {
    fn log(&self) -> &[u8] { &self.log }
    fn append(&mut self, records: &[u8]) -> bool { self.log.extend(records); true }
    fn send(&mut self, to: NodeId, message: &[u8]) { self.sent.push((to, message.to_vec())) }
    fn apply(&mut self, command: &[u8]) { self.applied.extend(command) }
}

/// Two nodes start from their records, and a blank one copies them.
fn cores(folder: &str, makes: bool) {
    let mut nodes = [0, 1, 2].map(|id| {
        let log = if makes || id == 2 { Vec::new() } else { fs::read(format!("{folder}/core/node-{id}")).unwrap() };
        let mut config = Config::new(NodeId::new(id).unwrap(), ClusterId(7), NodeSet::first(3));
        config.seed = u64::from(id) + if makes { 1 } else { 11 };
        let board = Computer { log, ..Computer::default() };
        (driver::start(keep(driver::Memory::new()), &config, &board, Instant(0)).unwrap(), board)
    });
    let mut commands: &[u8] = if makes { b"released" } else { b", and later" };
    for now in (0..15_000_000).step_by(10_000).map(Instant) {
        for from in 0..3 {
            let (node, board) = &mut nodes[from];
            if !commands.is_empty() && node.raft.propose(now, &commands[..1]).is_ok() {
                commands = &commands[1..];
            }
            driver::poll(node, board, now);
            for (to, message) in std::mem::take(&mut board.sent) {
                let (node, board) = &mut nodes[usize::from(to.get())];
                driver::receive(node.raft, board, now, &message);
            }
        }
    }
    nodes.iter().for_each(|(_, board)| assert_eq!(String::from_utf8_lossy(&board.applied), if makes { "released" } else { "released, and later" }));
    (0..2).filter(|_| makes).for_each(|id| fs::write(format!("{folder}/core/node-{id}"), &nodes[id].1.log).unwrap());
}

fn main() {
    let [what, folder] = Vec::from_iter(env::args().skip(1)).try_into().expect("two words");
    bytes();
    plain_nodes(&folder, what == "make");
    asynchronous_nodes(&folder);
    cores(&folder, what == "make");
}
