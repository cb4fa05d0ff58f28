//! The transport over `embassy-net`, on models of network chips. The stack runs in real time.

use std::cell::Cell;
use std::pin::Pin;
use std::thread;

use embassy_futures::join::join;
use embassy_futures::poll_once;
use embassy_futures::select::{Either, select, select_slice};
use embassy_net::udp::{PacketMetadata, UdpSocket};
use embassy_net::{ConfigV4, ConfigV6, IpEndpoint, Ipv4Address, Ipv4Cidr, Ipv6Address, Ipv6Cidr};
use embassy_net::{Runner, Stack, StackResources, StaticConfigV4, StaticConfigV6};
use embassy_time::{Instant, Timer, with_timeout};
use futures_lite::future::block_on;
use quoring::clock::embassy::EmbassyClock;
use quoring::mutex::NoopRawMutex;
use quoring::repair::Bootstrap;
use quoring::store::DEFAULT_CRC32C;
use quoring::transport::embassy_udp::{Buffers, EmbassyUdp, Error};
use quoring::{Config, NodeId, NodeSet, Platform, Resources, Role, Transport};
use quoring_kit::ethernet::{Chip, agree_on_segment};
use quoring_kit::{Boxed, CLUSTER, Random, Store, clock, executor, leak, log, node_id, reset_time, short_or_full};

const PORT: u16 = 8184;
/// The largest UDP payload in an Ethernet packet.
const FRAME: usize = 1472;
const DEPTH: usize = 4;
/// Less than the second that a stack waits between two requests for hardware addresses.
const AT_ONCE: embassy_time::Duration = embassy_time::Duration::from_millis(900);

/// A network chip with its stack.
struct Board {
    id: usize,
    chip: &'static Chip,
    stack: Stack<'static>,
    runner: Runner<'static, &'static Chip>,
}

fn address(id: usize) -> Ipv4Address {
    Ipv4Address::new(10, 81, 85, 1 + id as u8)
}

fn endpoint(id: usize) -> IpEndpoint {
    (address(id), PORT).into()
}

fn ethernet(id: usize) -> Board {
    Board::new(id, Chip::new(Some([2, 0, 0, 0, 0, id as u8]), true, 4))
}

fn ip(id: usize) -> Board {
    Board::new(id, Chip::new(None, true, 4))
}

impl Board {
    fn new(id: usize, chip: &'static Chip) -> Self {
        let (address, dns_servers) = (Ipv4Cidr::new(address(id), 24), Default::default());
        let config = embassy_net::Config::ipv4_static(StaticConfigV4 { address, gateway: None, dns_servers });
        let (stack, runner) = embassy_net::new(chip, config, leak(StackResources::<12>::new()), id as u64);
        Self { id, chip, stack, runner }
    }

    fn to<const PEERS: usize>(&self, peers: [(NodeId, IpEndpoint); PEERS]) -> EmbassyUdp<'static, PEERS> {
        EmbassyUdp::new(self.stack, PORT, peers, leak(Buffers::<FRAME, DEPTH, PEERS>::new())).unwrap()
    }

    /// Returns a transport to the `PEERS` other nodes.
    fn udp<const PEERS: usize>(&self) -> EmbassyUdp<'static, PEERS> {
        let peers = std::array::from_fn(|index| index + usize::from(index >= self.id));
        self.to(peers.map(|peer| (node_id(peer), endpoint(peer))))
    }

    /// Returns a socket that only receives.
    fn listen(&self, port: u16) -> UdpSocket<'static> {
        let (packets, bytes) = (leak([PacketMetadata::EMPTY; DEPTH]), leak([0; FRAME]));
        let mut socket = UdpSocket::new(self.stack, packets, bytes, &mut [], &mut []);
        socket.bind(port).unwrap();
        socket
    }
}

/// Runs the stacks of boards, and carries their packets on one segment.
async fn segment(boards: Vec<Board>) {
    let run = |mut board: Board| (board.chip, Box::pin(async move { board.runner.run().await }));
    let (chips, mut stacks): (Vec<_>, Vec<_>) = boards.into_iter().map(run).unzip();
    loop {
        for from in &chips {
            while let Some(packet) = from.take_sent() {
                chips.iter().filter(|to| !std::ptr::eq(*to, from)).for_each(|to| to.deliver(&packet));
            }
        }
        select(Timer::after_millis(1), select_slice(Pin::new(&mut stacks[..]))).await;
    }
}

/// Connects boards, and runs a test on them. It must end within a minute, or three in
/// the long form.
fn wired<T>(boards: impl Into<Vec<Board>>, test: impl Future<Output = T>) -> T {
    let test = with_timeout(embassy_time::Duration::from_secs(short_or_full(60, 180)), test);
    let Either::First(Ok(result)) = block_on(select(test, segment(boards.into()))) else { panic!("the test hangs") };
    result
}

/// Runs a test on the transports of nodes 0 and 1. There is no host with the address of node 2.
fn on_pair(board: fn(usize) -> Board, test: impl AsyncFnOnce(&EmbassyUdp<'static, 2>, &EmbassyUdp<'static, 2>)) {
    let boards = [0, 1].map(board);
    let [a, b] = boards.each_ref().map(Board::udp);
    wired(boards, test(&a, &b));
}

async fn next(transport: &impl Transport) -> Vec<u8> {
    let mut buffer = [0; FRAME];
    let len = transport.receive(&mut buffer).await.unwrap();
    buffer[..len].to_vec()
}

#[test]
fn messages_of_every_size_arrive() {
    for board in [ethernet, ip] {
        on_pair(board, async |a, b| {
            for message in (0..100).chain([FRAME - 1, FRAME]).map(|len| vec![7; len]) {
                a.send(node_id(1), &message).await.unwrap();
                b.send(node_id(0), &next(b).await).await.unwrap();
                assert_eq!(next(a).await, message);
            }
            a.send(node_id(1), &[1; 11]).await.unwrap();
            a.send(node_id(1), &[2; 10]).await.unwrap();
            let mut buffer = [0; 10];
            assert_eq!((b.receive(&mut buffer).await, buffer, b.dropped()), (Ok(10), [2; 10], 1));
            assert_eq!(a.send(node_id(1), &[0; FRAME * DEPTH + 1]).await, Err(Error::TooLarge(FRAME * DEPTH + 1)));
            assert_eq!(a.send(node_id(0), b"me").await, Err(Error::UnknownPeer(node_id(0))));
        });
    }
}

/// The stack drops it without an error. The node must be able to count it as a failure.
#[test]
fn a_message_that_is_too_long_for_ipv6_is_an_error() {
    let (boards, ips) = ([0, 1].map(ethernet), [1, 2].map(|host| Ipv6Address::new(0xFD00, 0, 0, 0, 0, 0, 0, host)));
    let [a, b] = [0, 1].map(|id| {
        let (address, dns_servers) = (Ipv6Cidr::new(ips[id], 64), Default::default());
        boards[id].stack.set_config_v6(ConfigV6::Static(StaticConfigV6 { address, gateway: None, dns_servers }));
        boards[id].to([(node_id(1 - id), (ips[1 - id], PORT).into())])
    });
    wired(boards, async {
        assert_eq!(a.send(node_id(1), &[7; 1453]).await, Err(Error::TooLarge(1453)));
        a.send(node_id(1), &[7; 1452]).await.unwrap();
        assert_eq!(next(&b).await, [7; 1452]);
    });
}

/// At the end, node 2 moves to the board at the address of node 1.
#[test]
fn a_dead_peer_does_not_block_messages_to_others_or_to_its_new_address() {
    on_pair(ethernet, async |a, b| {
        for round in 0..10 {
            assert_eq!(a.send(node_id(2), &[9; 1000]).await, if round < DEPTH { Ok(()) } else { Err(Error::Busy) });
            a.send(node_id(1), &[round as u8]).await.unwrap();
            assert_eq!(next(b).await, [round as u8]);
        }
        a.set_peer(node_id(2), endpoint(1)).unwrap();
        a.send(node_id(2), b"hello").await.unwrap();
        assert_eq!(next(b).await, b"hello");
        assert_eq!(a.set_peer(node_id(0), endpoint(1)), Err(Error::UnknownPeer(node_id(0))));
    });
}

#[test]
fn messages_wait_while_the_queue_is_full() {
    let boards = [0, 1].map(ip);
    let [a, b] = boards.each_ref().map(Board::udp::<2>);
    let [from, to] = boards.each_ref().map(|board| board.chip);
    let sends = async {
        for round in 0..50 {
            a.send(node_id(1), &[round]).await.unwrap();
        }
    };
    let receives = async {
        for round in 0..50 {
            assert_eq!(next(&b).await, [round]);
        }
    };
    // A wire without delay.
    let carry = async {
        loop {
            from.take_sent().inspect(|packet| to.deliver(packet));
            embassy_futures::yield_now().await;
        }
    };
    wired(boards, select(join(sends, receives), carry));
}

/// Node 0 and its five peers. Each stack runs only when the test polls it, so no time matters.
struct Star {
    boards: [Board; 6],
    transports: [EmbassyUdp<'static, 5>; 6],
}

impl Star {
    fn new() -> Self {
        let boards = [0, 1, 2, 3, 4, 5].map(ip);
        Self { transports: boards.each_ref().map(Board::udp), boards }
    }

    /// Carries a message from a peer to the network chip of node 0.
    fn send(&mut self, peer: usize, message: &[u8]) {
        block_on(self.transports[peer].send(node_id(0), message)).unwrap();
        _ = poll_once(self.boards[peer].runner.run());
        self.boards[0].chip.deliver(&self.boards[peer].chip.take_sent().unwrap());
    }

    /// Lets the stack of node 0 run, and then receives up to `limit` messages.
    fn receive(&mut self, limit: usize) -> Vec<Vec<u8>> {
        _ = poll_once(self.boards[0].runner.run());
        let waiting = std::iter::from_fn(|| block_on(futures_lite::future::poll_once(next(&self.transports[0]))));
        waiting.take(limit).collect()
    }
}

#[test]
fn bursts_from_all_peers_at_once_arrive() {
    let mut star = Star::new();
    for (burst, len) in [(1, 40), (1, FRAME), (DEPTH, 40), (DEPTH, FRAME - 1), (DEPTH, FRAME)] {
        let senders = (1..=5).flat_map(|peer| vec![peer; burst]).collect::<Vec<u8>>();
        for &peer in &senders {
            star.send(peer.into(), &vec![peer; len]);
        }
        let heard = star.receive(usize::MAX).iter().map(|message| message[0]).collect::<Vec<_>>();
        assert_eq!(heard, senders, "{burst} messages of {len} bytes from each peer");
    }
}

/// Partial reads and mixed sizes make the stack's ring wrap around, which wastes space.
#[test]
fn each_overflow_is_counted_as_a_backlog_and_short_bursts_are_not() {
    let (mut star, mut random, mut overflows) = (Star::new(), Random::new(1), 0);
    for _ in 0..300 {
        let (before, mut sent, mut received) = (star.transports[0].backlogs(), 0, 0);
        for _ in 0..=random.below(3) {
            for _ in 0..random.below(6 * DEPTH) {
                star.send(1 + random.below(5), &vec![7; [40, FRAME - 100, FRAME, FRAME][random.below(4)]]);
                sent += 1;
            }
            received += star.receive(random.below(2 * DEPTH)).len();
        }
        received += star.receive(usize::MAX).len();
        let backlogs = star.transports[0].backlogs() - before;
        assert!(received == sent || backlogs > 0, "only {received} of {sent} messages arrived");
        assert!(sent >= 5 * DEPTH || backlogs == 0, "{sent} messages do not fill the queue");
        overflows += usize::from(received < sent);
    }
    assert!(overflows > 30, "only {overflows} overflows were tested");
}

#[test]
fn sends_fail_without_an_address_or_a_running_stack() {
    let udp = ip(0).to([(node_id(1), (Ipv4Address::UNSPECIFIED, PORT).into()), (node_id(2), endpoint(2))]);
    assert_eq!(block_on(udp.send(node_id(1), b"x")), Err(Error::NoRoute));
    for round in 0..10 {
        assert_eq!(block_on(udp.send(node_id(2), b"x")), if round < DEPTH { Ok(()) } else { Err(Error::Busy) });
    }
    assert!(poll_once(udp.receive(&mut [0; 10])).is_pending());
}

#[test]
fn a_message_from_an_unknown_address_is_received() {
    let boards = [0, 7].map(ip);
    let [udp, stranger] = boards.each_ref().map(Board::udp::<2>);
    assert_eq!(wired(boards, join(stranger.send(node_id(0), b"hello"), next(&udp))), (Ok(()), b"hello".into()));
}

#[test]
fn three_nodes_agree_over_a_network_stack() {
    for one_of in [20, 1_000_000] {
        reset_time();
        let boards = [0, 1, 2].map(ip);
        let (chips, transports) = (boards.each_ref().map(|board| board.chip), boards.each_ref().map(Board::udp::<2>));
        for mut board in boards {
            executor().spawn(async move { board.runner.run().await });
        }
        agree_on_segment(chips, transports.map(Boxed::new), one_of);
    }
}

/// Runs a test for each set of live boards, all at the same time.
fn in_parallel<const LIVE: usize, T: Send + 'static>(live: [[usize; LIVE]; 3], test: fn([usize; LIVE]) -> T) -> [T; 3] {
    live.map(|live| thread::spawn(move || test(live))).map(|thread| thread.join().unwrap())
}

/// A stack asks for one hardware address per second. It must not ask only for the dead board.
#[test]
fn live_boards_find_each_other_if_one_is_dead() {
    let received = in_parallel([[1, 2], [0, 2], [0, 1]], |live| {
        let (boards, received) = (live.map(ethernet), [0, 0].map(Cell::new));
        let transports = boards.each_ref().map(Board::udp::<2>);
        let talk = async |index: usize| {
            for _ in 0..50 {
                for peer in (0..3).filter(|&peer| peer != live[index]) {
                    _ = transports[index].send(node_id(peer), b"heartbeat").await;
                }
                Timer::after_millis(100).await;
            }
        };
        let listen = async |index: usize| loop {
            next(&transports[index]).await;
            received[index].update(|count| count + 1);
        };
        wired(boards, select(join(talk(0), talk(1)), join(listen(0), listen(1))));
        received.map(Cell::into_inner)
    });
    assert!(received.as_flattened().iter().all(|&count| count > 10), "of 50 heartbeats: {received:?}");
}

/// Node 0 is dead, node 1 leads, and node 2 follows. Node 3 sends nothing, like a follower without
/// keep-alives, and its port must get only messages. The long form outlasts the neighbor cache.
#[test]
fn a_follower_reaches_a_silent_peer_at_once_beside_a_dead_one() {
    let boards = [1, 2, 3].map(ethernet);
    let (leader, follower) = (boards[0].udp::<3>(), boards[1].udp::<3>());
    let (silent, discard) = (boards[2].listen(PORT), boards[2].listen(9));
    let heartbeats = async {
        loop {
            _ = leader.send(node_id(2), b"heartbeat").await;
            Timer::after_millis(50).await;
        }
    };
    let responses = async {
        loop {
            _ = follower.send(node_id(1), &next(&follower).await).await;
            next(&leader).await;
        }
    };
    wired(boards, async {
        let idle = async {
            discard.wait_recv_ready().await;
            // From now on, the stack answers with ICMP.
            drop(discard);
            Timer::after_secs(short_or_full(0, 70)).await;
        };
        select(idle, join(heartbeats, responses)).await;
        for peer in [0, 3] {
            follower.send(node_id(peer), b"pre-vote").await.unwrap();
        }
        let mut buffer = [0; FRAME];
        let (len, _) = with_timeout(AT_ONCE, silent.recv_from(&mut buffer)).await.unwrap().unwrap();
        assert_eq!(&buffer[..len], b"pre-vote");
    });
}

/// After a quick restart, a node gets messages from a peer whose hardware address it does not have.
#[test]
fn a_response_does_not_wait_for_a_keep_alive_to_a_dead_peer() {
    let boards = [1, 2].map(ethernet);
    let ([leader, follower], stack) = (boards.each_ref().map(Board::udp::<2>), boards[1].stack);
    wired(boards, async {
        leader.send(node_id(2), b"heartbeat").await.unwrap();
        next(&follower).await;
        // This empties the neighbor cache.
        stack.set_config_v4(ConfigV4::Static(stack.config_v4().unwrap()));
        Timer::after_millis(10).await;
        follower.send(node_id(1), b"response").await.unwrap();
        assert_eq!(with_timeout(AT_ONCE, next(&leader)).await.unwrap(), b"response");
    });
}

/// Node 3 has heard all peers. Then nodes 0 and 1 die, and its stack forgets all addresses, as
/// after a link loss with DHCP. Node 2 keeps sending, which does not bring its address back. Node 0
/// gets only one more message.
#[test]
fn a_live_peer_is_found_again_beside_dead_ones_after_the_stack_has_forgotten_all() {
    let boards = [0, 1, 2, 3].map(ethernet);
    let (transports, stacks) = (boards.each_ref().map(Board::udp::<3>), boards.each_ref().map(|board| board.stack));
    let [.., live, leader] = &transports;
    let heartbeats = async {
        loop {
            _ = live.send(node_id(3), b"pre-vote").await;
            next(leader).await;
            for peer in 1..3 {
                _ = leader.send(node_id(peer), b"heartbeat").await;
            }
            Timer::after_millis(50).await;
        }
    };
    wired(boards, async {
        for peer in &transports[..3] {
            peer.send(node_id(3), b"response").await.unwrap();
            next(leader).await;
        }
        stacks[..2].iter().for_each(|dead| dead.set_config_v4(ConfigV4::None));
        stacks[3].set_config_v4(ConfigV4::Static(stacks[3].config_v4().unwrap()));
        leader.send(node_id(0), b"response").await.unwrap();
        // A peer that was heard counts as known for 50 s.
        let found = with_timeout(embassy_time::Duration::from_secs(30), select(next(live), heartbeats));
        assert!(found.await.is_ok());
    });
}

/// A node on a board.
struct Firmware;

impl Platform for Firmware {
    type Mutex = NoopRawMutex;
    type Store = Store;
    type Transport = Boxed;
    type Clock = EmbassyClock;
}

#[test]
fn a_lease_needs_a_clock_that_is_declared_to_lose_no_time() {
    let bootstrap = Bootstrap { id: 1, voters: NodeSet::first(3) };
    let config = Config { lease_drift: Some(200), ..Config::new(node_id(0), CLUSTER, bootstrap.voters) };
    let (store, link) = (Store::new(log(64 * 1024, 0), clock(), 1), Boxed::new(ethernet(0).udp::<2>()));
    let memory = leak(Resources::<Firmware, 256, 64, 11, 256, 16>::new());
    let started = block_on(quoring::new(config, store, link, EmbassyClock, memory));
    assert!(matches!(started, Err(quoring::StartError::Clock)));
    assert!(quoring::clock::Clock::may_lose_time(&quoring::clock::OnBoard::new(EmbassyClock, &[], 0)));
    assert!(!quoring::clock::Clock::may_lose_time(&quoring::clock::embassy::NonstopEmbassyClock));
}

/// Returns the seconds until these nodes elect a leader while the others are dead.
fn election<const LIVE: usize, const PEERS: usize>(live: [usize; LIVE]) -> u64 {
    let (bootstrap, boards) = (Bootstrap { id: 1, voters: NodeSet::first(PEERS as u32 + 1) }, live.map(ethernet));
    let start = |board: &Board| {
        let config = Config::new(node_id(board.id), CLUSTER, bootstrap.voters);
        let (store, link) = (Store::new(log(64 * 1024, 0), clock(), 1), Boxed::new(board.udp::<PEERS>()));
        store.write(&bootstrap.records(CLUSTER, DEFAULT_CRC32C));
        let memory = leak(Resources::<Firmware, 256, 64, 11, 256, 16>::new());
        let (node, _, runner) = block_on(quoring::new(config, store, link, EmbassyClock, memory)).unwrap();
        (node, Box::pin(runner.run()))
    };
    let ((nodes, mut runners), begin) = (boards.iter().map(start).unzip::<_, _, Vec<_>, Vec<_>>(), Instant::now());
    let elected = async {
        while !nodes.iter().any(|node| node.status().role == Role::Leader) {
            Timer::after_millis(10).await;
        }
    };
    assert!(wired(boards, select(elected, select_slice(Pin::new(&mut runners[..])))).is_first());
    begin.elapsed().as_secs()
}

#[test]
fn two_of_three_and_seven_of_twelve_boards_elect_a_leader() {
    let of_three = thread::spawn(|| in_parallel([[1, 2], [0, 2], [0, 1]], election::<2, 2>));
    in_parallel([[5, 6, 7, 8, 9, 10, 11], [0, 1, 2, 3, 4, 5, 6], [2, 3, 4, 6, 7, 8, 9]], election::<7, 11>);
    let seconds = of_three.join().unwrap();
    assert!(seconds.iter().all(|seconds| *seconds < 10), "without 0, 1 and 2: {seconds:?}");
}
