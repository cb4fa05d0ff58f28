//! Boards with FRAM that lose power, on a bus that delays frames. Each is polled only when it has
//! asked for it, has a frame, or was given a request.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::task::Poll;

use quoring::plain::{Link, PlainNode, PlainResources, Received, Request, RequestError, Sending};
use quoring::store::mock::{ChipKind, MockSpiChip};
use quoring::store::spi::{Fram, FramLog};
use quoring::{Clock, Config, Instant, NodeId, NodeSet, Response, Role};
use quoring_kit::{CLUSTER, Random, leak, ms, node_id};

use crate::rig::{Journal, NOW, REQUESTS, SESSIONS};

const FRAME: usize = 256;
const FRAM_SIZE: u32 = 8 << 10;
/// The most frames of one board that are on the way.
const MAILBOXES: usize = 16;

type Store = FramLog<MockSpiChip, 1024, 5, FRAME>;
type Node = PlainNode<'static, Store, Port, Oscillator>;

/// What happens to the frames from and to a board.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Plug {
    Connected,
    Loses,
    /// Its own frames wait until it is connected again. The others are lost.
    Holds,
}

#[derive(Default)]
struct Queues {
    sent: Vec<(usize, Vec<u8>)>,
    received: VecDeque<Vec<u8>>,
}

#[derive(Clone, Default)]
pub(super) struct Port(Rc<RefCell<Queues>>);

impl Link for Port {
    fn try_send(&mut self, peer: NodeId, frame: &[u8]) -> Sending {
        let sent = &mut self.0.borrow_mut().sent;
        sent.push((peer.get().into(), frame.to_vec()));
        sent.truncate(MAILBOXES);
        Sending::Taken
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        let Some(frame) = self.0.borrow_mut().received.pop_front() else { return Received::Nothing };
        buffer[..frame.len()].copy_from_slice(&frame);
        Received::Frame(frame.len())
    }
}

#[derive(Clone, Default)]
pub(super) struct Oscillator(Rc<Cell<u64>>);

impl Clock for Oscillator {
    fn now(&self) -> Instant {
        Instant(self.0.get())
    }

    async fn sleep_until(&self, _: Instant) {
        unreachable!("a plain node never sleeps");
    }
}

pub(super) struct Board {
    pub(super) plug: Plug,
    clock: Oscillator,
    /// The rate of its clock.
    pub(super) clock_percent: u64,
    pub(super) node: Option<Node>,
    state: Journal,
    next_poll: Instant,
    chip: MockSpiChip,
    port: Port,
}

pub(super) struct Rack {
    pub(super) boards: Vec<Board>,
    pub(super) random: Random,
    /// Whether frames overtake each other, and come twice or not at all.
    pub(super) is_noisy: bool,
    configure: fn(&mut Config),
}

impl Rack {
    pub(super) fn new(seed: u64, boards: usize, configure: fn(&mut Config)) -> Self {
        let board = |_| Board {
            plug: Plug::Connected,
            clock: Oscillator::default(),
            clock_percent: 100,
            node: None,
            state: Journal::default(),
            next_poll: Instant(0),
            chip: MockSpiChip::new(ChipKind::Fram, FRAM_SIZE),
            port: Port::default(),
        };
        let boards = (0..boards).map(board).collect();
        let mut rack = Self { boards, random: Random::new(seed), is_noisy: false, configure };
        rack.settle();
        rack
    }

    pub(super) fn power_on(&mut self, number: usize) {
        let mut config =
            Config::new(node_id(number), CLUSTER, (0..self.boards.len()).map(node_id).collect::<NodeSet>());
        config.election_timeout = ms(150);
        config.heartbeat_interval = ms(30);
        config.seed = self.random.below(1 << 30) as u64;
        (self.configure)(&mut config);
        let board = &mut self.boards[number];
        board.node.get_or_insert_with(|| {
            board.clock.0.set(0);
            board.next_poll = Instant(0);
            board.state = Journal::default();
            let store =
                Store::open_fram(Fram::new(board.chip.clone(), FRAM_SIZE).unwrap(), CLUSTER, config.id).unwrap();
            let memory = leak(PlainResources::<256, 32, 4, FRAME, REQUESTS, SESSIONS>::new());
            Node::start(&config, leak(store), leak(board.port.clone()), board.clock.clone(), memory).unwrap()
        });
    }

    /// Stops a board. Its frames stay on the way, as in a gateway.
    pub(super) fn power_off(&mut self, board: usize) {
        self.boards[board].node = None;
    }

    /// Returns a node, for a request.
    pub(super) fn node(&mut self, board: usize) -> &mut Node {
        self.boards[board].next_poll = Instant(0);
        self.boards[board].node.as_mut().unwrap()
    }

    pub(super) fn run(&mut self, milliseconds: u32) {
        for _ in 0..milliseconds {
            (0..self.boards.len()).for_each(|board| self.deliver_from(board));
            self.boards.iter_mut().for_each(Board::pass_millisecond);
            NOW.set(NOW.get() + ms(1));
        }
    }

    #[track_caller]
    pub(super) fn run_until(&mut self, mut is_done: impl FnMut(&mut Self) -> bool) {
        let end = NOW.get() + ms(30_000);
        while !is_done(self) {
            assert!(NOW.get() < end, "it did not happen in time");
            self.run(1);
        }
    }

    #[track_caller]
    pub(super) fn result(&mut self, board: usize, request: Request) -> Result<Response, RequestError> {
        let mut result = Poll::Pending;
        self.run_until(|rack| {
            result = rack.boards[board].node.as_mut().unwrap().result(request);
            result.is_ready()
        });
        let Poll::Ready(result) = result else { unreachable!() };
        result
    }

    #[track_caller]
    pub(super) fn apply(&mut self, board: usize, command: &[u8]) {
        let request = self.node(board).submit(command).unwrap();
        self.result(board, request).unwrap();
    }

    /// Waits for a leader.
    pub(super) fn leader(&mut self) -> usize {
        self.run_until(|rack| rack.boards.iter().any(Board::leads));
        self.boards.iter().position(Board::leads).unwrap()
    }

    /// Ends all faults, and returns the commands that all boards then have applied.
    pub(super) fn settle(&mut self) -> Vec<u8> {
        self.is_noisy = false;
        for board in 0..self.boards.len() {
            self.boards[board].plug = Plug::Connected;
            self.power_on(board);
        }
        self.run(3000);
        let applied = self.boards[0].state.bytes.clone();
        self.boards.iter().for_each(|board| assert_eq!(board.state.bytes, applied));
        applied
    }

    pub(super) fn is_on_the_way(&self, command: &[u8]) -> bool {
        self.boards.iter().any(|board| board.port.0.borrow().sent.iter().any(|(_, frame)| count(frame, command) > 0))
    }

    pub(super) fn is_stored(&self, command: &[u8]) -> bool {
        self.boards.iter().any(|board| count(board.chip.cells().image(), command) > 0)
    }

    fn deliver_from(&mut self, sender: usize) {
        let sender = &self.boards[sender];
        if sender.plug == Plug::Holds {
            return;
        }
        sender.port.0.borrow_mut().sent.retain(|(receiver, frame)| {
            let receiver = &self.boards[*receiver];
            let is_disturbed = self.is_noisy && self.random.one_in(8);
            if sender.plug == Plug::Connected && receiver.is_reachable() && !is_disturbed {
                receiver.port.0.borrow_mut().received.push_back(frame.clone());
            }
            self.is_noisy && self.random.one_in(if is_disturbed { 2 } else { 16 })
        });
    }
}

impl Board {
    pub(super) fn is_reachable(&self) -> bool {
        self.node.is_some() && self.plug == Plug::Connected
    }

    pub(super) fn leads(&self) -> bool {
        self.node.as_ref().is_some_and(|node| node.status().role == Role::Leader)
    }

    fn pass_millisecond(&mut self) {
        while let Some(node) = &mut self.node
            && (self.clock.now() >= self.next_poll || !self.port.0.borrow().received.is_empty())
        {
            self.next_poll = node.poll(&mut self.state).unwrap();
        }
        self.clock.0.update(|micros| micros + 10 * self.clock_percent);
    }
}

/// Returns how often `bytes` contain the command.
pub(super) fn count(bytes: &[u8], command: &[u8]) -> usize {
    bytes.windows(command.len()).filter(|window| *window == command).count()
}
