//! Three plain nodes and their application.

use std::cell::Cell;
use std::task::Poll;

use quoring::mutex::CriticalSectionRawMutex;
use quoring::plain::{
    PlainEntry, PlainNode, PlainResources, Request, RequestError, StateMachine, StateRefused, Uptime,
};
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{
    ClusterId, Config, Duration, Instant, LocalTimer, NodeId, NodeSet, Response, Role, Timestamp, UpdateError,
};

pub(crate) const REQUESTS: usize = 4;
pub(crate) const SESSIONS: usize = 3;
/// For how long the command `open` opens the valve.
pub(crate) const OPEN_TIME: Duration = Duration::from_millis(2000);
const FRAME: usize = 256;

type Store = PagedLog<Ram<2048, 8>, 4, 4, FRAME>;
type Network = MemoryNetwork<CriticalSectionRawMutex, 3, FRAME, 16>;
pub(crate) type Node = PlainNode<'static, Store, MemoryTransport<'static, CriticalSectionRawMutex, FRAME, 16>, Uptime>;

thread_local! {
    pub(crate) static NOW: Cell<Instant> = const { Cell::new(Instant(0)) };
}

/// A state that consists of all commands so far. The response is the command.
#[derive(Default)]
pub(crate) struct Journal {
    pub(crate) bytes: Vec<u8>,
    pub(crate) open_until: Option<Timestamp>,
    pub(crate) refuses_snapshots: bool,
    is_half_replaced: bool,
}

pub(crate) struct Board {
    pub(crate) node: Node,
    pub(crate) state: Journal,
    pub(crate) is_on: bool,
    /// The last error of a poll.
    pub(crate) error: Option<UpdateError>,
    /// A local timer for the valve, and its end.
    pub(crate) timer: Option<(LocalTimer, Instant)>,
}

pub(crate) struct Rig {
    /// The first leader is the first of them.
    pub(crate) boards: Vec<Board>,
    network: &'static Network,
    configure: fn(&mut Config),
}

impl Rig {
    pub(crate) fn elect() -> Self {
        Self::elect_with(|_| {})
    }

    pub(crate) fn elect_with(configure: fn(&mut Config)) -> Self {
        let mut rig = Self { boards: Vec::new(), network: keep(Network::new()), configure };
        rig.boards = NodeSet::first(3).iter().map(|id| rig.blank_board(id)).collect();
        rig.run_until(|boards| boards.iter().any(|board| board.node.tolerates_failure()));
        rig.boards.sort_by_key(|board| board.node.status().role != Role::Leader);
        rig.run(1000);
        rig
    }

    pub(crate) fn replace(&mut self, board: usize) {
        self.boards[board] = self.blank_board(self.id(board));
    }

    pub(crate) fn id(&self, board: usize) -> NodeId {
        self.boards[board].node.status().id
    }

    pub(crate) fn run(&mut self, milliseconds: u32) {
        for _ in 0..milliseconds {
            self.boards.iter_mut().filter(|board| board.is_on).for_each(Board::poll);
            NOW.set(NOW.get() + Duration::from_millis(1));
        }
    }

    #[track_caller]
    pub(crate) fn run_until(&mut self, mut is_done: impl FnMut(&mut [Board]) -> bool) {
        let end = NOW.get() + Duration::from_millis(30_000);
        while !is_done(&mut self.boards) {
            assert!(NOW.get() < end, "it did not happen in time");
            self.run(1);
        }
    }

    #[track_caller]
    pub(crate) fn result(&mut self, board: usize, request: Request) -> Result<Response, RequestError> {
        let mut result = Poll::Pending;
        self.run_until(|boards| {
            result = boards[board].node.result(request);
            result.is_ready()
        });
        let Poll::Ready(result) = result else { unreachable!() };
        result
    }

    /// Submits a command, and checks its response.
    #[track_caller]
    pub(crate) fn apply(&mut self, board: usize, command: &[u8]) {
        let request = self.boards[board].node.submit(command).unwrap();
        assert_eq!(self.result(board, request).as_deref(), Ok(command));
    }

    fn blank_board(&self, id: NodeId) -> Board {
        let mut config = Config::new(id, ClusterId(7), NodeSet::first(3));
        config.seed = NOW.get().0;
        (self.configure)(&mut config);
        let owner = Owner { cluster: config.cluster, node: id };
        let store = keep(Store::new(Ram::new(), owner, Layout { log_pages: 4, snapshot_pages: 2 }).unwrap());
        let link = keep(self.network.endpoint(id).unwrap());
        let memory = keep(PlainResources::<256, 32, 2, FRAME, REQUESTS, SESSIONS>::new());
        let node = Node::start(&config, store, link, Uptime(|| NOW.get()), memory).unwrap();
        Board { node, state: Journal::default(), is_on: true, error: None, timer: None }
    }
}

impl Board {
    fn poll(&mut self) {
        self.error = self.node.poll(&mut self.state).err().or(self.error);
        if let Some((timer, end)) = &mut self.timer {
            *end = self.node.update_local_timer(timer, self.state.open_until);
        }
    }
}

impl StateMachine for Journal {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        self.bytes.extend(entry.command());
        if entry.command() == b"open" {
            self.open_until = Some(entry.context().time().unwrap() + OPEN_TIME);
        }
        Response::new(entry.command()).unwrap_or(Response::EMPTY)
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        let len = piece.len().min(self.bytes.len() - offset);
        piece[..len].copy_from_slice(&self.bytes[offset..][..len]);
        len
    }

    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        self.is_half_replaced = !piece.is_empty();
        self.bytes.truncate(offset);
        self.bytes.extend(piece);
        if self.refuses_snapshots { Err(StateRefused) } else { Ok(()) }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        assert!(!self.is_half_replaced, "the node looks at an incomplete state");
        self.open_until
    }

    fn handle_deadline(&mut self, _: Timestamp) {
        self.open_until = None;
    }
}

fn keep<T>(value: T) -> &'static mut T {
    Box::leak(Box::new(value))
}
