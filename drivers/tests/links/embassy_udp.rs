//! The transport over `embassy-net`, on models of network chips.

use std::cell::Cell;
use std::future::{pending, poll_fn};
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::task::{Context, Wake, Waker};
use std::thread;

use embassy_futures::join::join;
use embassy_futures::select::{Either3, select, select_slice, select3};
use embassy_futures::yield_now;
use embassy_net::driver::HardwareAddress;
use embassy_net::udp::{PacketMetadata, UdpSocket};
use embassy_net::{
    Config, ConfigV6, IpEndpoint, Ipv4Address, Ipv4Cidr, Ipv6Address, Ipv6Cidr, Runner, Stack, StackResources,
    StaticConfigV4, StaticConfigV6,
};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_time::{Duration, Timer, with_timeout};
use futures_lite::future::block_on;
use quoring::clock::embassy::EmbassyClock;
use quoring::store::LogStore;
use quoring::transport::Transport;
use quoring::transport::embassy_udp::{Buffers, EmbassyUdp, Error};
use quoring::{Bootstrap, ClusterId, Config as NodeConfig, NodeSet, Platform, Recovery, Resources, Role};
use quoring_kit::{Executor, Log, log, node_id};

use super::chip::{Chip, segment};
use super::{elect_and_commit, ready};

const PORT: u16 = 8184;
/// The largest UDP payload in an Ethernet packet.
const FRAME: usize = 1472;
const DEPTH: usize = 4;

/// A transport to two peers.
type Udp = EmbassyUdp<'static, 2>;

/// A network chip with its stack.
struct Board {
    chip: Chip,
    stack: Stack<'static>,
    runner: Runner<'static, Chip>,
}

fn address(id: usize) -> Ipv4Address {
    Ipv4Address::new(10, 81, 85, 1 + id as u8)
}

fn endpoint(id: usize) -> IpEndpoint {
    (address(id), PORT).into()
}

fn board(id: usize, medium: HardwareAddress) -> Board {
    let chip = Chip::new(medium, true);
    let config =
        StaticConfigV4 { address: Ipv4Cidr::new(address(id), 24), gateway: None, dns_servers: Default::default() };
    let resources = Box::leak(Box::new(StackResources::<12>::new()));
    let (stack, runner) = embassy_net::new(chip.clone(), Config::ipv4_static(config), resources, id as u64);
    Board { chip, stack, runner }
}

/// Connects two boards and runs a test on them.
fn wired<T>([mut a, mut b]: [Board; 2], test: impl AsyncFnOnce() -> T) -> T {
    let (one, other) = (a.chip.clone(), b.chip.clone());
    let wire = async {
        loop {
            one.take_sent().into_iter().for_each(|packet| other.deliver(packet));
            other.take_sent().into_iter().for_each(|packet| one.deliver(packet));
            yield_now().await;
        }
    };
    let stacks = async {
        select3(a.runner.run(), b.runner.run(), pending::<()>()).await;
    };
    match block_on(select3(test(), wire, stacks)) {
        Either3::First(result) => result,
        _ => unreachable!("wires and stacks do not end"),
    }
}

fn ethernet(id: usize) -> Board {
    board(id, HardwareAddress::Ethernet([2, 0, 0, 0, 0, id as u8]))
}

/// covers: T1
#[test]
fn frames_of_every_size_arrive() {
    for boards in [[0, 1].map(ethernet), [0, 1].map(|id| board(id, HardwareAddress::Ip))] {
        let (a, b) = (udp::<2>(0, boards[0].stack), udp::<2>(1, boards[1].stack));
        wired(boards, async || {
            let mut buffer = [0; FRAME];
            for len in (0..100).chain([FRAME - 1, FRAME]) {
                a.send(node_id(1), &vec![7; len]).await.unwrap();
                assert_eq!(b.receive(&mut buffer).await, Ok(len));
                b.send(node_id(0), &buffer[..len]).await.unwrap();
                assert_eq!(a.receive(&mut buffer).await, Ok(len));
                assert_eq!(buffer[..len], vec![7; len]);
            }
            a.send(node_id(1), &[1; 11]).await.unwrap();
            a.send(node_id(1), &[2; 10]).await.unwrap();
            assert_eq!(b.receive(&mut buffer[..10]).await, Ok(10));
            assert_eq!((b.dropped(), buffer[0]), (1, 2));
            assert_eq!(a.send(node_id(1), &[0; FRAME * DEPTH + 1]).await, Err(Error::TooLarge(FRAME * DEPTH + 1)));
            assert_eq!(a.send(node_id(0), b"me").await, Err(Error::UnknownPeer(node_id(0))));
        });
    }
}

/// The stack drops it without an error. The node must be able to count it as a failure.
#[test]
fn a_frame_that_is_too_long_for_ipv6_is_an_error() {
    let boards = [0, 1].map(ethernet);
    let address = |id: usize| Ipv6Address::new(0xFD00, 0, 0, 0, 0, 0, 0, 1 + id as u16);
    let [a, b] = [0, 1].map(|id| {
        let own = Ipv6Cidr::new(address(id), 64);
        let config = StaticConfigV6 { address: own, gateway: None, dns_servers: Default::default() };
        boards[id].stack.set_config_v6(ConfigV6::Static(config));
        let peers = [(node_id(1 - id), (address(1 - id), PORT).into())];
        EmbassyUdp::new(boards[id].stack, PORT, peers, Box::leak(Box::new(Buffers::<FRAME, DEPTH, 1>::new()))).unwrap()
    });
    wired(boards, async || {
        assert_eq!(a.send(node_id(1), &[7; 1453]).await, Err(Error::TooLarge(1453)));
        a.send(node_id(1), &[7; 1452]).await.unwrap();
        assert_eq!(with_timeout(Duration::from_secs(60), b.receive(&mut [0; FRAME])).await, Ok(Ok(1452)));
    });
}

/// covers: T1
#[test]
fn a_dead_peer_does_not_block_frames_to_others() {
    let boards = [0, 1].map(ethernet);
    let (a, b) = (udp::<2>(0, boards[0].stack), udp::<2>(1, boards[1].stack));
    wired(boards, async || {
        for round in 0..10_u8 {
            // There is no host with the address of node 2.
            let lost = a.send(node_id(2), &[9; 1000]).await;
            assert_eq!(lost, if round < DEPTH as u8 { Ok(()) } else { Err(Error::Busy) });
            a.send(node_id(1), &[round]).await.unwrap();
            let mut buffer = [0; 10];
            let received = with_timeout(Duration::from_secs(10), b.receive(&mut buffer)).await;
            assert_eq!((received, buffer[0]), (Ok(Ok(1)), round));
        }
    });
}

/// covers: N9
#[test]
fn frames_follow_a_peer_to_its_new_address() {
    let boards = [0, 1].map(ethernet);
    let (a, b) = (udp::<2>(0, boards[0].stack), udp::<2>(1, boards[1].stack));
    wired(boards, async || {
        // Node 2 moves to a board at the address of node 1.
        for _ in 0..=DEPTH {
            let _ = a.send(node_id(2), b"lost").await;
        }
        a.set_peer(node_id(2), endpoint(1)).unwrap();
        a.send(node_id(2), b"hello").await.unwrap();
        assert_eq!(with_timeout(Duration::from_secs(10), b.receive(&mut [0; 10])).await, Ok(Ok(5)));
        assert_eq!(a.set_peer(node_id(0), endpoint(1)), Err(Error::UnknownPeer(node_id(0))));
    });
}

/// covers: T1
#[test]
fn frames_wait_while_the_queue_is_full() {
    let boards = [0, 1].map(|id| board(id, HardwareAddress::Ip));
    let (a, b) = (udp::<2>(0, boards[0].stack), udp::<2>(1, boards[1].stack));
    wired(boards, async || {
        for round in 0..50_u8 {
            a.send(node_id(1), &[round]).await.unwrap();
            a.send(node_id(1), &[round; 2]).await.unwrap();
            let mut buffer = [0; 10];
            assert_eq!(b.receive(&mut buffer).await, Ok(1));
            assert_eq!(b.receive(&mut buffer).await, Ok(2));
        }
        let sends = async {
            for round in 0..50_u8 {
                a.send(node_id(1), &[round]).await.unwrap();
            }
        };
        let receives = async {
            for round in 0..50_u8 {
                let mut buffer = [0; 10];
                assert_eq!((b.receive(&mut buffer).await, buffer[0]), (Ok(1), round));
            }
        };
        embassy_futures::join::join(sends, receives).await;
    });
}

/// covers: T1
#[test]
fn sends_fail_without_an_address_or_a_running_stack() {
    let board = board(0, HardwareAddress::Ip);
    let peers = [(node_id(1), (Ipv4Address::UNSPECIFIED, PORT).into()), (node_id(2), endpoint(2))];
    let buffers = Box::leak(Box::new(Buffers::<FRAME, DEPTH, 2>::new()));
    let udp = EmbassyUdp::new(board.stack, PORT, peers, buffers).unwrap();
    assert_eq!(block_on(udp.send(node_id(1), b"x")), Err(Error::NoRoute));
    for round in 0..10 {
        let sent = block_on(udp.send(node_id(2), b"x"));
        assert_eq!(sent, if round < DEPTH { Ok(()) } else { Err(Error::Busy) });
    }
    assert_eq!(ready(udp.receive(&mut [0; 10])), None);
}

/// covers: T1, T5
#[test]
fn a_frame_from_an_unknown_address_is_received() {
    let boards = [0, 1].map(|id| board(id, HardwareAddress::Ip));
    let (a, stack) = (udp::<2>(0, boards[0].stack), boards[1].stack);
    wired(boards, async || {
        let (mut packets, mut bytes) = ([PacketMetadata::EMPTY; 1], [0; 10]);
        let mut sender = UdpSocket::new(stack, &mut [], &mut [], &mut packets, &mut bytes);
        sender.bind(99).unwrap();
        sender.send_to(b"hello", endpoint(0)).await.unwrap();
        assert_eq!(a.receive(&mut [0; 10]).await, Ok(5));
    });
}

/// Polls a future always with the same waker, like an executor. The stack would otherwise wake the
/// previous waker at each poll.
async fn with_fixed_waker<T>(future: impl Future<Output = T>) -> T {
    #[derive(Default)]
    struct FixedWaker(Mutex<Option<Waker>>);
    impl Wake for FixedWaker {
        fn wake(self: Arc<Self>) {
            let waker = self.0.lock().unwrap().take();
            waker.into_iter().for_each(Waker::wake);
        }
    }
    let fixed = Arc::<FixedWaker>::default();
    let waker = Waker::from(Arc::clone(&fixed));
    let mut future = pin!(future);
    poll_fn(|cx| {
        *fixed.0.lock().unwrap() = Some(cx.waker().clone());
        future.as_mut().poll(&mut Context::from_waker(&waker))
    })
    .await
}

/// covers: T1, T2, P1
#[test]
fn three_nodes_agree_over_a_network_stack() {
    for one_of in [20, 1_000_000] {
        let executor = Executor::default();
        let boards = [0, 1, 2].map(|id| board(id, HardwareAddress::Ip));
        let chips = boards.each_ref().map(|board| board.chip.clone());
        let transports = [0, 1, 2].map(|id| udp::<2>(id, boards[id].stack));
        for mut board in boards {
            executor.spawn(async move { with_fixed_waker(board.runner.run()).await });
        }
        let (carrier, faults) = (executor.clone(), Rc::<Cell<usize>>::default());
        let counted = Rc::clone(&faults);
        executor.spawn(async move { segment(&carrier, &chips, one_of, &counted).await });
        elect_and_commit(&executor, transports, 100);
        println!("{} packets were lost or damaged", faults.get());
        assert!(one_of > 20 || faults.get() > 10);
    }
}

/// Connects boards to one segment and runs a test on them.
fn segment_of<T>(boards: impl IntoIterator<Item = Board>, test: impl Future<Output = T>) -> T {
    let (chips, mut stacks): (Vec<_>, Vec<_>) = boards
        .into_iter()
        .map(|mut board| {
            (board.chip, Box::pin(async move { board.runner.run().await }) as Pin<Box<dyn Future<Output = _>>>)
        })
        .unzip();
    let wire = async {
        loop {
            for from in &chips {
                while let Some(packet) = from.take_sent() {
                    chips.iter().filter(|to| !Rc::ptr_eq(&to.0, &from.0)).for_each(|to| to.deliver(&packet[..]));
                }
            }
            Timer::after_millis(1).await;
        }
    };
    match block_on(select3(test, wire, select_slice(Pin::new(&mut stacks[..])))) {
        Either3::First(result) => result,
        _ => unreachable!("wires and stacks do not end"),
    }
}

/// Returns a transport to the `PEERS` other nodes, sorted by id.
fn udp<const PEERS: usize>(id: usize, stack: Stack<'static>) -> EmbassyUdp<'static, PEERS> {
    let peers =
        std::array::from_fn(|index| index + usize::from(index >= id)).map(|peer| (node_id(peer), endpoint(peer)));
    EmbassyUdp::new(stack, PORT, peers, Box::leak(Box::new(Buffers::<FRAME, DEPTH, PEERS>::new()))).unwrap()
}

/// Returns how many of 50 heartbeats two boards receive from each other if the third one is dead.
fn count_received(dead: usize) -> [u32; 2] {
    let live = [[1, 2], [0, 2], [0, 1]][dead];
    let boards = live.map(ethernet);
    let transports: [Udp; 2] = std::array::from_fn(|index| udp(live[index], boards[index].stack));
    let received = [0, 0].map(Cell::new);
    let talk = async |index: usize| {
        for _ in 0..50 {
            for peer in (0..3).filter(|&peer| peer != live[index]) {
                let _ = transports[index].send(node_id(peer), b"heartbeat").await;
            }
            Timer::after_millis(100).await;
        }
    };
    let listen = async |index: usize| loop {
        transports[index].receive(&mut [0; FRAME]).await.unwrap();
        received[index].set(received[index].get() + 1);
    };
    segment_of(boards, select(join(talk(0), talk(1)), join(listen(0), listen(1))));
    received.map(Cell::into_inner)
}

/// A stack asks for one hardware address per second. It must not ask only for the dead board.
///
/// covers: T6
#[test]
fn live_boards_find_each_other_if_one_is_dead() {
    let received =
        [0, 1, 2].map(|dead| thread::spawn(move || count_received(dead))).map(|received| received.join().unwrap());
    println!("{received:?}");
    assert!(
        received.as_flattened().iter().all(|&count| count > 10),
        "of 50 heartbeats, with each board dead: {received:?}"
    );
}

/// A node on a board.
struct Firmware<const PEERS: usize>;

impl<const PEERS: usize> Platform for Firmware<PEERS> {
    type Mutex = NoopRawMutex;
    type Store = Log;
    type Transport = EmbassyUdp<'static, PEERS>;
    type Clock = EmbassyClock;
}

/// Returns the time until these nodes elect a leader while the others are dead.
fn election<const PEERS: usize>(live: &[usize]) -> std::time::Duration {
    let bootstrap = Bootstrap { id: 1, voters: NodeSet::first(PEERS as u32 + 1) };
    let boards: Vec<_> = live.iter().map(|&id| ethernet(id)).collect();
    let (nodes, runners): (Vec<_>, Vec<_>) = live
        .iter()
        .zip(&boards)
        .map(|(&id, board)| {
            let config = NodeConfig::new(node_id(id), ClusterId(7), bootstrap.voters);
            let mut store = log(64 * 1024, 0);
            block_on(store.recover(&mut Recovery::new(config.cluster, config.crc))).unwrap();
            block_on(store.append(&bootstrap.records(config.cluster, config.crc))).unwrap();
            let memory = Box::leak(Box::new(Resources::<Firmware<PEERS>, 256, 64, PEERS, 256, 16>::new()));
            let udp = udp::<PEERS>(id, board.stack);
            let (node, committed, runner) = block_on(quoring::new(config, store, udp, EmbassyClock, memory)).unwrap();
            (node, async move {
                let _committed = committed;
                runner.run().await
            })
        })
        .unzip();
    let start = std::time::Instant::now();
    let mut runners: Vec<_> = runners.into_iter().map(Box::pin).collect();
    segment_of(boards, async {
        let elected = async {
            while !nodes.iter().any(|node| node.status().role == Role::Leader) {
                assert!(start.elapsed().as_secs() < 60, "{live:?} of {} nodes elect no leader", PEERS + 1);
                Timer::after_millis(10).await;
            }
        };
        select(elected, select_slice(Pin::new(&mut runners[..]))).await;
    });
    start.elapsed()
}

/// covers: T6
#[test]
fn two_of_three_boards_elect_a_leader() {
    let elections = [[1, 2], [0, 2], [0, 1]].map(|live| thread::spawn(move || election::<2>(&live)));
    let times = elections.map(|election| election.join().unwrap());
    println!("{times:?}");
    assert!(times.iter().all(|time| time.as_secs() < 10), "without 0, 1 and 2: {times:?}");
}

/// covers: T6
#[test]
fn seven_of_twelve_boards_elect_a_leader() {
    let live = [[5, 6, 7, 8, 9, 10, 11], [0, 1, 2, 3, 4, 5, 6], [2, 3, 4, 6, 7, 8, 9]];
    let elections = live.map(|live| thread::spawn(move || election::<11>(&live)));
    println!("{:?}", elections.map(|election| election.join().unwrap()));
}
