//! The FRAM of three nodes with a typed state that 0.1.4 has stored, on both front ends.

use std::task::Poll;

use quoring::mutex::NoopRawMutex as Mutex;
use quoring::plain::{PlainNode, PlainResources, Uptime};
use quoring::state::OnDifference;
use quoring::status::LogIndex;
use quoring::store::medium::Geometry;
use quoring::store::mock::{ChipKind, MockFlash, MockSpiChip};
use quoring::store::spi::{Fram, FramLog};
use quoring::testing::{Executor, VirtualClock};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::typed::{Error, Replica, SharedReplica, TypedState};
use quoring::{ClusterId, Config, Duration, Instant, NodeId, NodeSet, Platform, Resources, resources};
use quoring::{CommandContext, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{NOW, Stage, keep, read, read_text};

const FRAME: usize = 128;
const FRAM: u32 = 8192;
const STATE: &str = "0.1.4/stored/typed/state.txt";
type Store = FramLog<MockSpiChip, 1024, 5, FRAME>;
type Network = MemoryNetwork<Mutex, 3, FRAME, 16>;
type Link = MemoryTransport<'static, Mutex, FRAME, 16>;
type First = Replica<Tank, 32>;
type Later = Replica<LaterTank, 40>;

#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
struct Tank {
    litres: u32,
    trim: (i16, f32),
    open_until: Option<u64>,
    closings: u8,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Add(u32),
    Trim { offset: i16, gain: f32 },
    Open { seconds: u8 },
}

impl TypedState for Tank {
    type Command = Command;
    type Reply = Result<u32, ()>;

    fn apply(&mut self, command: Command) -> Result<u32, ()> {
        match command {
            Command::Add(litres) => self.litres = self.litres.checked_add(litres).ok_or(())?,
            Command::Trim { offset, gain } => self.trim = (offset, gain),
            Command::Open { .. } => {}
        }
        Ok(self.litres)
    }

    fn apply_with_context(&mut self, command: Command, context: CommandContext) -> Result<u32, ()> {
        if let Command::Open { seconds } = command {
            self.open_until = context.time().ok().map(|time| (time + Duration::from_secs(seconds.into())).0);
        }
        self.apply(command)
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.open_until.map(Timestamp)
    }

    fn handle_deadline(&mut self, _now: Timestamp) {
        (self.open_until, self.closings) = (None, self.closings + 1);
    }
}

/// Version 1 has another field and another variant.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
struct LaterTank {
    tank: Tank,
    drains: u32,
}

#[derive(Serialize, Deserialize)]
enum LaterCommand {
    Add(u32),
    Trim { offset: i16, gain: f32 },
    Open { seconds: u8 },
    Drain,
}

impl TypedState for LaterTank {
    type Command = LaterCommand;
    type Reply = Result<u32, ()>;

    fn apply(&mut self, command: LaterCommand) -> Result<u32, ()> {
        self.apply_with_context(command, CommandContext::new(LogIndex(0)))
    }

    fn apply_with_context(&mut self, command: LaterCommand, context: CommandContext) -> Result<u32, ()> {
        let command = match command {
            LaterCommand::Add(litres) => Command::Add(litres),
            LaterCommand::Trim { offset, gain } => Command::Trim { offset, gain },
            LaterCommand::Open { seconds } => Command::Open { seconds },
            LaterCommand::Drain => {
                (self.tank.litres, self.drains) = (0, self.drains + 1);
                return Ok(0);
            }
        };
        self.tank.apply_with_context(command, context)
    }

    fn version_of(command: &LaterCommand) -> u8 {
        matches!(command, LaterCommand::Drain).into()
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.tank.next_deadline()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        self.tank.handle_deadline(now);
    }
}

fn now() -> Instant {
    Instant(NOW.get())
}

fn config(id: usize) -> Config {
    let mut config = Config {
        without_commissioning: true,
        ..Config::new(NodeId::new(id as u8).unwrap(), ClusterId(0x54414E4B), NodeSet::first(3))
    };
    (config.election_timeout, config.heartbeat_interval) = (Duration::from_millis(200), Duration::from_millis(20));
    (config.time_stamps, config.snapshot_after, config.seed) = (true, 25, now().0 + 1 + id as u64);
    config
}

fn chip(id: usize) -> MockSpiChip {
    let (chip, image) = (MockSpiChip::new(ChipKind::Fram, FRAM), read(&format!("0.1.4/stored/typed/node-{id}")));
    *chip.cells() = MockFlash::from_image(Geometry::overwritable(1, FRAM, 1), &image);
    chip
}

fn store(chip: &MockSpiChip, config: &Config) -> Store {
    Store::open_fram(Fram::new(chip.clone(), FRAM).unwrap(), config.cluster, config.id).unwrap()
}

struct Board {
    node: PlainNode<'static, Store, Link, Uptime>,
    chip: MockSpiChip,
    first: First,
    later: Option<Later>,
}

impl Board {
    fn new(network: &'static Network, id: usize, chip: MockSpiChip, stage: Stage) -> Self {
        let (mut config, is_later) = (config(id), stage == Stage::Final);
        config.command_version = is_later.into();
        let (link, memory) =
            (keep(network.endpoint(config.id).unwrap()), keep(PlainResources::<128, 16, 2, FRAME>::new()));
        let mut node = PlainNode::start(&config, keep(store(&chip, &config)), link, Uptime(now), memory).unwrap();
        node.compare_states(4, OnDifference::Halt);
        Self {
            node,
            chip,
            first: First::new(Tank::default()),
            later: is_later.then(|| Later::new(LaterTank::default())),
        }
    }

    fn tank(&self) -> &Tank {
        self.later.as_ref().map_or(&self.first, |later| &later.tank)
    }
}

#[track_caller]
fn until<T>(boards: &mut [Board], mut found: impl FnMut(&mut [Board]) -> Option<T>) -> T {
    for _ in 0..30_000 {
        for Board { node, first, later, .. } in &mut *boards {
            let polled = match later {
                Some(later) => node.poll(later),
                None => node.poll(first),
            };
            polled.expect("a running node");
        }
        NOW.set(NOW.get() + 2000);
        if let Some(value) = found(boards) {
            return value;
        }
    }
    panic!("not within a minute")
}

#[track_caller]
fn settle(boards: &mut [Board]) {
    let end = now() + Duration::from_secs(1);
    let is_whole = |boards: &[Board]| {
        boards.iter().any(|board| board.node.tolerates_failure())
            && boards.iter().all(|board| board.tank() == boards[0].tank())
    };
    until(boards, |boards| (now() >= end && is_whole(boards)).then_some(()));
}

#[track_caller]
fn send(boards: &mut [Board], id: usize, command: &Command) -> Result<u32, ()> {
    let replica = First::new(Tank::default());
    let request = replica.submit_within(&mut boards[id].node, command, Duration::from_secs(20)).unwrap();
    until(boards, |boards| {
        if let Poll::Ready(reply) = replica.result(&mut boards[id].node, request) { Some(reply.unwrap()) } else { None }
    })
}

struct Chip;

impl Platform for Chip {
    type Mutex = Mutex;
    type Store = Store;
    type Transport = Link;
    type Clock = VirtualClock;
}

mod stored {
    use super::*;

    #[test]
    fn polled_nodes_have_their_state_and_update_to_another_type() {
        let network = &*keep(Network::new());
        let mut boards = [0, 1, 2].map(|id| Board::new(network, id, chip(id), Stage::First));
        settle(&mut boards);
        assert_eq!(format!("{:?}\n", boards[0].tank()), read_text(STATE));
        // The update of the guide, node by node.
        let later = Later::new(LaterTank::default());
        for id in [2, 1, 0] {
            assert_eq!(
                later.submit(&mut boards[2].node, &LaterCommand::Drain).err(),
                Some(Error::CommandTooNew { version: 1 })
            );
            (0..30).for_each(|number| _ = send(&mut boards, number % 3, &Command::Add(1)));
            boards[id] = Board::new(network, id, boards[id].chip.clone(), Stage::Final);
            settle(&mut boards);
        }
        _ = until(&mut boards, |boards| later.submit(&mut boards[2].node, &LaterCommand::Drain).ok());
        let is_done = |board: &Board| {
            board
                .later
                .as_ref()
                .is_some_and(|later| (later.drains, later.tank.litres, later.tank.closings) == (1, 0, 1))
        };
        until(&mut boards, |boards| boards.iter().all(is_done).then_some(()));
    }

    #[test]
    fn asynchronous_nodes_have_their_state_and_apply_commands() {
        let (executor, network) = (Executor::default(), &*keep(Network::new()));
        let [(node, tank), (other_node, other_tank), _] = [0, 1, 2].map(|id| {
            let (config, tank) = (config(id), &*keep(SharedReplica::<Mutex, Tank, 32>::new(Tank::default())));
            let memory: &mut resources!(Chip, nodes: 3, frame: FRAME) = keep(Resources::new());
            let (store, link) = (store(&chip(id), &config), network.endpoint(config.id).unwrap());
            let (node, committed, runner) =
                executor.run(quoring::new(config, store, link, executor.clock(), memory)).unwrap();
            executor.spawn(async move { _ = runner.run().await });
            executor
                .spawn(async move { panic!("{}", tank.follow(committed, |_| {}, |error| panic!("{error}")).await) });
            (node, tank)
        });
        let client = async {
            let mut session = node.session().await?;
            let litres = tank.propose(&mut session, &Command::Add(0)).await?.unwrap();
            assert_eq!(tank.read_local(|tank| format!("{tank:?}\n")), read_text(STATE));
            let mut stream = node.stream().await?;
            assert_eq!(tank.send(&mut stream, &Command::Add(2)).await?.await?, Ok(litres + 2));
            assert_eq!(other_tank.read(other_node, |tank| tank.litres).await?, litres + 2);
            Ok::<(), Error>(())
        };
        executor.run(client).unwrap();
    }
}
