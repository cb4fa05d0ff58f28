//! The event loop for hosts: its clock, its sockets, and that no task keeps the others waiting.

use std::cell::Cell;
use std::io::{ErrorKind, Read, Write};
use std::net::{self, Ipv4Addr, Shutdown, UdpSocket};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};
use std::thread;

use embassy_futures::select::{Either, select};
use futures_lite::future::{block_on, poll_once, yield_now};
use futures_lite::io::{AsyncReadExt, AsyncWriteExt};
use quoring::event_loop::{EventLoop, LoopUdp, TcpListener, TcpStream};
use quoring::testing::{check_clock, check_transport};
use quoring::transport::udp::Error;
use quoring::{Clock, Instant, Transport};
use quoring_kit::{leak, ms, node_id, shared};

use crate::{folder, sleep};

const ANY: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 0);

/// Runs `main`, and fails if it hangs.
fn run<T>(event_loop: &EventLoop, main: impl Future<Output = T>) -> T {
    let clock = event_loop.clock();
    // The limit comes first, or its wake-up would hide one that was lost.
    match event_loop.block_on(select(clock.sleep_until(clock.now() + ms(60_000)), main)) {
        Either::First(()) => panic!("the test hangs"),
        Either::Second(result) => result,
    }
}

/// Returns both ends of a connection.
fn connect(event_loop: &EventLoop) -> (net::TcpStream, TcpStream) {
    let mut listener = TcpListener::bind(event_loop, ANY).unwrap();
    let client = net::TcpStream::connect(listener.local_address().unwrap()).unwrap();
    let (server, address) = run(event_loop, listener.accept()).unwrap();
    assert_eq!(address, client.local_addr().unwrap());
    (client, server)
}

#[test]
fn clock_and_transport_keep_their_contracts() {
    let event_loop = EventLoop::new().unwrap();
    let (clock, [first, second]) = (event_loop.clock(), [0, 1].map(node_id));
    run(&event_loop, check_clock(&clock));
    let a = LoopUdp::bind(&event_loop, ANY, &[]).unwrap();
    let b = LoopUdp::bind(&event_loop, ANY, &[(first, a.local_address().unwrap())]).unwrap();
    assert!(matches!(run(&event_loop, a.send(second, b"x")), Err(Error::UnknownPeer(peer)) if peer == second));
    a.set_peer(second, b.local_address().unwrap());
    run(&event_loop, check_transport([(first, a), (second, b)], 64, &clock));
}

#[test]
fn datagrams_that_wait_arrive_in_order_and_are_cut_to_the_buffer() {
    let event_loop = EventLoop::new().unwrap();
    let (udp, sender) = (LoopUdp::bind(&event_loop, ANY, &[]).unwrap(), UdpSocket::bind(ANY).unwrap());
    // Fewer than one system call takes, exactly as many, and more.
    for count in [3, 16, 40] {
        for len in 0..count {
            sender.send_to(&vec![len as u8; len], udp.local_address().unwrap()).unwrap();
        }
        for len in 0..count {
            let mut buffer = [0; 32];
            let received = run(&event_loop, udp.receive(&mut buffer)).unwrap();
            assert_eq!(buffer[..received], vec![len as u8; len.min(32)]);
        }
    }
}

#[test]
fn a_datagram_that_has_waited_is_cut_to_a_smaller_buffer() {
    let event_loop = EventLoop::new().unwrap();
    let udp = LoopUdp::bind(&event_loop, ANY, &[]).unwrap();
    let sender = UdpSocket::bind(ANY).unwrap();
    for _ in 0..2 {
        sender.send_to(&[7; 32], udp.local_address().unwrap()).unwrap();
    }
    assert_eq!(run(&event_loop, udp.receive(&mut [0; 32])).unwrap(), 32);
    assert_eq!(run(&event_loop, udp.receive(&mut [0; 8])).unwrap(), 8);
}

/// A waker that notes whether it was called.
#[derive(Default)]
struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Polls a future that must wait. Returns a function that tells whether it was woken since.
fn watch(future: impl Future + Unpin) -> Box<dyn Fn() -> bool> {
    let flag = Arc::<Flag>::default();
    let waker = Waker::from(Arc::clone(&flag));
    assert!(pin!(future).poll(&mut Context::from_waker(&waker)).is_pending());
    Box::new(move || flag.0.load(Ordering::Relaxed))
}

#[test]
fn all_sleeps_with_one_deadline_wake_the_tasks_that_polled_them_last() {
    let event_loop = EventLoop::new().unwrap();
    let clock = event_loop.clock();
    let deadline = clock.now() + ms(1);
    let mut sleeps = [(); 2].map(|()| Box::pin(clock.sleep_until(deadline)));
    for sleep in &mut sleeps {
        _ = watch(sleep);
    }
    let watched = sleeps.each_mut().map(watch);
    run(&event_loop, clock.sleep_until(deadline + ms(1)));
    assert!(watched.iter().all(|was_woken| was_woken()));
}

#[test]
fn a_sleep_wakes_no_task_before_its_deadline_or_after_it_was_dropped() {
    let event_loop = EventLoop::new().unwrap();
    let clock = event_loop.clock();
    let deadline = clock.now() + ms(1);
    let mut endless = pin!(clock.sleep_until(Instant(u64::MAX)));
    let is_endless_woken = watch(&mut endless);
    let is_dropped_woken = watch(Box::pin(clock.sleep_until(deadline)));
    run(&event_loop, clock.sleep_until(deadline + ms(1)));
    assert!(!is_endless_woken());
    assert!(!is_dropped_woken());
}

/// The task takes more than a turn of the loop before each yield, and nothing else happens.
#[test]
fn the_loop_does_not_sleep_while_a_task_is_ready() {
    let event_loop = EventLoop::new().unwrap();
    let (mut client, mut server) = connect(&event_loop);
    event_loop.spawn(async move {
        for _ in 0..5 {
            sleep(2);
            yield_now().await;
        }
        client.write_all(b"done").unwrap();
    });
    assert_eq!(run(&event_loop, server.read(&mut [0; 8])).unwrap(), 4);
}

/// A client that leaves with unread data resets its connection.
#[test]
fn a_read_reports_that_the_connection_was_reset() {
    let event_loop = EventLoop::new().unwrap();
    let (client, mut server) = connect(&event_loop);
    run(&event_loop, server.write_all(b"unread")).unwrap();
    client.peek(&mut [0]).unwrap();
    drop(client);
    assert_eq!(run(&event_loop, server.read(&mut [0])).unwrap_err().kind(), ErrorKind::ConnectionReset);
}

/// The thread is blocked beyond a deadline, as by a disk, and a heartbeat arrives meanwhile.
#[test]
fn a_sleep_does_not_end_before_the_messages_that_came_in_time_are_seen() {
    let event_loop = EventLoop::new().unwrap();
    let (clock, udp) = (event_loop.clock(), LoopUdp::bind(&event_loop, ANY, &[]).unwrap());
    let first = run(&event_loop, async {
        let (deadline, mut buffer) = (clock.now() + ms(1), [0; 16]);
        assert!(poll_once(udp.receive(&mut buffer)).await.is_none());
        UdpSocket::bind(ANY).unwrap().send_to(b"heartbeat", udp.local_address().unwrap()).unwrap();
        sleep(20);
        select(udp.receive(&mut buffer), clock.sleep_until(deadline)).await
    });
    assert!(matches!(first, Either::First(Ok(9))));
}

/// The loop must wake up twice: for the earlier deadline, and for its main future.
#[test]
fn another_thread_can_sleep_on_the_clock_and_wake_the_loop() {
    use embassy_sync::{blocking_mutex::raw::CriticalSectionRawMutex, signal::Signal};
    static WOKEN: Signal<CriticalSectionRawMutex, bool> = Signal::new();
    let event_loop = EventLoop::new().unwrap();
    let clock = event_loop.clock();
    thread::spawn(move || {
        let pause = || sleep(20); // until the loop sleeps
        pause();
        let deadline = clock.now() + ms(5);
        block_on(select(clock.sleep_until(Instant(u64::MAX)), clock.sleep_until(deadline)));
        let is_due = clock.now() >= deadline;
        pause();
        WOKEN.signal(is_due);
    });
    assert!(run(&event_loop, WOKEN.wait()));
}

/// One event reports both, and the read of the data does not fill the buffer.
#[test]
fn the_end_of_a_stream_is_seen_if_it_comes_with_the_last_data() {
    let event_loop = EventLoop::new().unwrap();
    let (mut client, mut server) = connect(&event_loop);
    client.write_all(b"last").unwrap();
    client.shutdown(Shutdown::Write).unwrap();
    let mut buffer = [0; 16];
    assert_eq!([0; 2].map(|_| run(&event_loop, server.read(&mut buffer)).unwrap()), [4, 0]);
}

#[test]
fn a_client_that_does_not_read_stops_only_its_own_task() {
    const SIZE: usize = 32 << 20;
    let event_loop = EventLoop::new().unwrap();
    let ((mut slow, mut to_slow), (mut other, mut from_other)) = (connect(&event_loop), connect(&event_loop));
    let is_written = shared::<Cell<bool>>();
    event_loop.spawn(async move {
        to_slow.write_all(&vec![7; SIZE]).await.unwrap();
        is_written.set(true);
    });
    for byte in 0..50 {
        other.write_all(&[byte]).unwrap();
        assert_eq!(run(&event_loop, from_other.read(&mut [0; 2])).unwrap(), 1);
    }
    assert!(!is_written.get());
    let reader = thread::spawn(move || {
        let mut bytes = Vec::new();
        slow.read_to_end(&mut bytes).unwrap();
        drop(other);
        bytes
    });
    assert_eq!(run(&event_loop, from_other.read(&mut [0; 2])).unwrap(), 0);
    assert!(reader.join().unwrap() == vec![7; SIZE]);
}

#[test]
fn a_task_whose_client_always_has_more_lets_others_run() {
    let event_loop = EventLoop::new().unwrap();
    let (mut client, mut server) = connect(&event_loop);
    client.write_all(&[0; 1000]).unwrap();
    client.shutdown(Shutdown::Write).unwrap();
    // The loop knows that there is data when this has read some.
    run(&event_loop, server.read(&mut [0])).unwrap();
    let (reads, seen) = (shared::<Cell<u32>>(), shared::<Cell<Option<u32>>>());
    event_loop.spawn(async move {
        while server.read(&mut [0]).await.unwrap() > 0 {
            reads.update(|count| count + 1);
        }
    });
    event_loop.spawn(async move { seen.set(Some(reads.get())) });
    run(&event_loop, async {
        while reads.get() < 999 || seen.get().is_none() {
            yield_now().await;
        }
    });
    assert!(seen.get() < Some(100), "the other task ran after {:?} reads", seen.get());
}

/// Each task takes a whole turn of the loop, and is always ready.
#[test]
fn the_main_future_does_not_wait_behind_a_crowd_of_tasks() {
    let event_loop = EventLoop::new().unwrap();
    let (clock, turns) = (event_loop.clock(), shared::<Cell<u32>>());
    for _ in 0..1000 {
        event_loop.spawn(async move {
            loop {
                sleep(1);
                turns.set(turns.get() + 1);
                yield_now().await;
            }
        });
    }
    run(&event_loop, clock.sleep_until(clock.now() + ms(5)));
    assert!((1..=7).contains(&turns.get()), "{} tasks ran first", turns.get());

    // Nor does it wait for a task each time that it yields.
    turns.set(0);
    run(&event_loop, async {
        for _ in 0..500 {
            yield_now().await;
        }
    });
    assert!(turns.get() < 250, "{} tasks ran meanwhile", turns.get());
}

#[test]
fn dropping_the_loop_drops_its_tasks_and_closes_their_connections() {
    let event_loop = EventLoop::new().unwrap();
    let (mut client, mut server) = connect(&event_loop);
    event_loop.spawn(async move {
        server.write_all(b"hello").await.unwrap();
        server.read_exact(&mut [0]).await.unwrap();
    });
    run(&event_loop, yield_now());
    drop(event_loop);
    assert_eq!(std::io::read_to_string(&mut client).unwrap(), "hello");
}

#[test]
fn a_node_refuses_udp_without_a_key_unless_it_trusts_the_network() {
    use quoring::store::file::{FileLog, FileSize};
    use quoring::{ClusterId, Config, ConfigError, NodeSet, StartError};

    struct Host;

    impl quoring::Platform for Host {
        type Mutex = quoring::mutex::NoopRawMutex;
        type Store = FileLog<256>;
        type Transport = LoopUdp;
        type Clock = quoring::event_loop::LoopClock;
    }

    for trusts_network in [false, true] {
        let event_loop = EventLoop::new().unwrap();
        let config = Config { trusts_network, ..Config::new(node_id(0), ClusterId(7), NodeSet::first(1)) };
        let size = FileSize::new(4096, 8, 1);
        let log = FileLog::open(folder(&format!("trusts-{trusts_network}")), config.cluster, config.id, size).unwrap();
        let udp = LoopUdp::bind(&event_loop, ANY, &[]).unwrap();
        let memory: &mut quoring::resources!(Host, nodes: 3, frame: 256) = leak(quoring::Resources::new());
        let started = event_loop.block_on(quoring::new(config, log, udp, event_loop.clock(), memory));
        assert_eq!(matches!(started, Err(StartError::Config(ConfigError::NoKey))), !trusts_network);
        assert_eq!(started.is_ok(), trusts_network);
    }
}
