//! Two running boards with one id, for instance because of a wrong switch.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::clock::OnBoard;
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{Config, Duration, Halt, NodeId, NodeSet, Role, Transport};
use quoring_kit::{CLUSTER, Cluster, Executor, VirtualClock, node_id};

/// The board that starts later, with the id of another one.
const SPARE: usize = 3;

/// A line on which all boards hear what is sent to their id.
#[derive(Default)]
struct Bus {
    mailboxes: [Mailbox; 4],
    /// The node whose id the spare board has.
    twin: Cell<usize>,
    /// The boards on the other side of a broken cable.
    other_side: Cell<[bool; 4]>,
}

#[derive(Default)]
struct Mailbox {
    frames: RefCell<VecDeque<Vec<u8>>>,
    waker: Cell<Option<Waker>>,
}

/// The connection of a board to the bus.
struct Plug(usize, Rc<Bus>);

impl Bus {
    fn id(&self, board: usize) -> NodeId {
        node_id(if board == SPARE { self.twin.get() } else { board })
    }
}

impl Transport for Plug {
    type Error = ();

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), ()> {
        let Self(own, bus) = self;
        let sides = bus.other_side.get();
        for (board, mailbox) in bus.mailboxes.iter().enumerate() {
            if board != *own && bus.id(board) == peer && sides[board] == sides[*own] {
                mailbox.frames.borrow_mut().push_back(frame.to_vec());
                mailbox.waker.take().into_iter().for_each(Waker::wake);
            }
        }
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, ()> {
        let mailbox = &self.1.mailboxes[self.0];
        let frame = poll_fn(|cx| match mailbox.frames.borrow_mut().pop_front() {
            Some(frame) => Poll::Ready(frame),
            None => {
                mailbox.waker.set(Some(cx.waker().clone()));
                Poll::Pending
            }
        });
        let frame = frame.await;
        buffer[..frame.len()].copy_from_slice(&frame);
        Ok(frame.len())
    }
}

/// Starts a blank spare board with the id of a node that `finds_twin` selects by its role. It must
/// stop. Then a cable breaks, with one board of each id on both sides, and only one side may go on.
fn start_spare<T: Transport + 'static>(
    twin_role: Role,
    has_random_numbers: bool,
    connect: impl Fn(Plug, NodeId, VirtualClock, u64) -> T + 'static,
) {
    let (executor, bus, starts) = (Executor::default(), Rc::<Bus>::default(), Rc::new(Cell::new(0_u64)));
    let random = move || {
        starts.set(starts.get() + 1);
        if has_random_numbers { starts.get().wrapping_mul(0x9E37_79B9_7F4A_7C15) } else { 0 }
    };
    let (line, clock, seed) = (Rc::clone(&bus), executor.clock(), random.clone());
    let connect = move |board| connect(Plug(board, Rc::clone(&line)), line.id(board), clock.clone(), seed());
    let line = Rc::clone(&bus);
    let cluster: Cluster<T> = Cluster::over(executor, 4, connect, move |config| {
        (config.id, config.voters) = (line.id(config.id.get().into()), NodeSet::first(3));
        config.seed = random();
    });
    cluster.kill(SPARE);
    cluster.run(async {
        let role = |board: usize| cluster.status(board).role;
        cluster.until(|| (0..3).any(|board| role(board) == Role::Leader)).await;
        let leader = (0..3).find(|board| role(*board) == Role::Leader).expect("a leader");
        cluster.node(leader).propose(b"before").await.expect("a response");

        let twin = (0..3).find(|board| role(*board) == twin_role).expect("a node in this role");
        bus.twin.set(twin);
        bus.mailboxes[SPARE].frames.borrow_mut().clear();
        cluster.reboot(SPARE);
        let begin = cluster.now();
        while cluster.node(SPARE).halted().is_none() {
            assert!(cluster.status(SPARE).is_recovering, "the spare board takes part");
            assert!(cluster.now() - begin < Duration::from_millis(20_000), "nobody notices the spare board");
            cluster.sleep(Duration::from_millis(10)).await;
        }
        assert_eq!(cluster.node(SPARE).halted(), Some(Halt::DuplicateId));
        assert!((0..3).all(|board| cluster.node(board).halted().is_none()), "a node of the cluster has stopped");

        let mut sides = [false; 4];
        (sides[SPARE], sides[(twin + 1) % 3]) = (true, true);
        bus.other_side.set(sides);
        cluster.sleep(Duration::from_millis(10_000)).await;
        let leads = |board: usize| role(board) == Role::Leader && cluster.status(board).leader.is_some();
        assert!(!leads(SPARE) && !leads((twin + 1) % 3), "a leader on the side of the spare board");
        let leader = [twin, (twin + 2) % 3].into_iter().find(|board| leads(*board)).expect("a majority");
        cluster.node(leader).propose(b"after").await.expect("a response");
    });
}

/// covers: N5
#[test]
fn a_second_board_with_one_id_stops() {
    for twin_role in [Role::Follower, Role::Leader] {
        for has_random_numbers in [true, false] {
            start_spare(twin_role, has_random_numbers, |plug, _, _, _| plug);
        }
    }
}

/// covers: N5, T4
#[test]
fn a_second_board_with_one_id_stops_on_sealed_links() {
    for twin_role in [Role::Follower, Role::Leader] {
        for has_random_numbers in [true, false] {
            start_spare(twin_role, has_random_numbers, |plug, id, clock, random| {
                let config = Config::new(id, CLUSTER, NodeSet::first(3));
                let clock = OnBoard::new(clock, &[], random);
                Sealed::<NoopRawMutex, _, _, 2>::new(plug, clock, &config, SipMac, *b"a key for tests!").expect("a key")
            });
        }
    }
}
