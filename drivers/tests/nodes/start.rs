//! What a node does with its store, transport and clock when it starts.

use std::rc::Rc;

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use futures_lite::future::block_on;
use quoring::clock::OnBoard;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{
    Clock, ClusterId, Config, ConfigError, Duration, Event, Instant, NodeId, NodeSet, Platform, Resources, StartError,
    Transport,
};
use quoring_kit::{Executor, Log, VirtualClock, log};

struct Board;

impl Platform for Board {
    type Mutex = NoopRawMutex;
    type Store = Log;
    type Transport = MemoryTransport<'static, NoopRawMutex, 256, 16>;
    type Clock = Device;
}

/// A clock that counts its owners.
#[derive(Clone, Default)]
struct Device(Rc<()>);

impl Clock for Device {
    fn now(&self) -> Instant {
        Instant(0)
    }

    async fn sleep_until(&self, _: Instant) {}
}

fn start(config: Config, device: Device) -> impl Future<Output = bool> {
    let network: &'static MemoryNetwork<NoopRawMutex, 1, 256, 16> = Box::leak(Box::new(MemoryNetwork::new()));
    let memory: &'static mut Resources<'static, Board, 256, 64, 2, 256, 16> = Box::leak(Box::new(Resources::new()));
    let transport = network.endpoint(config.id).expect("node 0");
    let started = quoring::new(config, log(64 * 1024, 0), transport, device, memory);
    async move { started.await.is_ok() }
}

fn config() -> Config {
    Config::new(NodeId::new(0).expect("a valid id"), ClusterId(7), NodeSet::first(1))
}

/// Otherwise a second attempt would find the file locked and the port in use.
#[test]
fn a_failed_start_drops_the_devices() {
    let device = Device::default();
    let wrong = Config { snapshot_after: 0, ..config() };
    assert!(!block_on(start(wrong, device.clone())));
    assert_eq!(Rc::strong_count(&device.0), 1);
}

#[test]
fn a_cancelled_start_drops_the_devices() {
    let device = Device::default();
    drop(start(config(), device.clone()));
    assert_eq!(Rc::strong_count(&device.0), 1);
}

/// Starts a node with a ring of this size, and returns its first event.
fn first_event<const RING: usize, const SESSIONS: usize>(config: Config) -> Result<Option<Event>, ConfigError> {
    let network: &'static MemoryNetwork<NoopRawMutex, 1, 256, 16> = Box::leak(Box::default());
    let memory = Box::leak(Box::new(Resources::<Board, RING, 4, 2, 256, 1, SESSIONS>::new()));
    let transport = network.endpoint(config.id).expect("node 0");
    match block_on(quoring::new(config, log(64 * 1024, 0), transport, Device::default(), memory)) {
        Ok((node, ..)) => Ok(node.poll_event()),
        Err(StartError::Config(error)) => Err(error),
        Err(error) => panic!("{error:?}"),
    }
}

#[test]
fn an_election_timeout_of_more_than_a_day_is_refused() {
    let start = |millis| first_event::<256, 8>(Config { election_timeout: Duration::from_millis(millis), ..config() });
    assert!(start(86_400_000).is_ok());
    assert_eq!([86_400_001, 1_000_000_000_000, u64::MAX].map(start), [Err(ConfigError::TimeoutTooLong); 3]);
}

#[test]
fn a_ring_that_is_too_small_for_sessions_is_reported_at_the_start() {
    let reported = Ok(Some(Event::NoSpaceForSessions));
    assert_eq!(first_event::<8, 8>(config()), reported);
    assert_ne!(first_event::<8, 0>(config()), reported);
    assert_ne!(first_event::<16, 8>(config()), reported);
}

struct Chip;

impl Platform for Chip {
    type Mutex = NoopRawMutex;
    type Store = Log;
    type Transport = MemoryTransport<'static, NoopRawMutex, 256, 16>;
    type Clock = OnBoard<VirtualClock>;
}

/// Starts a board as node 0 of three with a blank log. Returns the time and the content of its
/// first frame, which depend on its random numbers.
fn first_frame(uid: &[u8], random: u64) -> (Instant, Vec<u8>) {
    let network: &'static MemoryNetwork<NoopRawMutex, 3, 256, 16> = Box::leak(Box::new(MemoryNetwork::new()));
    let memory: &'static mut Resources<'static, Chip, 256, 64, 2, 256, 16> = Box::leak(Box::new(Resources::new()));
    let executor = Executor::default();
    let config = Config { voters: NodeSet::first(3), ..config() };
    let [own, other] = [0, 1].map(|id| network.endpoint(NodeId::new(id).unwrap()).unwrap());
    let clock = OnBoard::new(executor.clock(), uid, random);
    executor.run(async {
        let started = quoring::new(config, log(64 * 1024, 0), own, clock, memory).await;
        let (_, _, runner) = started.expect("a blank log");
        executor.spawn(async {
            runner.run().await;
        });
        let mut frame = [0; 256];
        let len = other.receive(&mut frame).await.expect("a frame");
        (executor.now(), frame[..len].to_vec())
    })
}

#[test]
fn boards_without_random_numbers_draw_different_ones() {
    assert_ne!(first_frame(b"chip 1", 0), first_frame(b"chip 2", 0));
    assert_eq!(first_frame(b"chip 1", 0), first_frame(b"chip 1", 0));
}

#[test]
fn a_board_with_a_generator_draws_different_numbers_at_each_start() {
    assert_ne!(first_frame(b"chip 1", 1), first_frame(b"chip 1", 2));
}
