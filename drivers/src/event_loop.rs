//! An event loop for hosts: one thread runs a node, its application and its clients.
//!
//! [`EventLoop`] is the executor. [`LoopClock`] and [`LoopUdp`] are the clock and the transport of
//! a node on it, and [`TcpListener`] accepts the clients. [Event loop on
//! Linux](crate::guide::linux) lists the rules for a service.
//!
//! One turn of the loop:
//!
//! ```text
//! wait for sockets or the next deadline --> run the spawned tasks --> run the main future
//!     ^                                           ^                         |
//!     '------- nothing is ready, or 1 ms is over -+------- otherwise -------'
//! ```
//!
//! The spawned tasks come first, so that the node finds the commands of all clients, and sends and
//! writes them together. But after a millisecond the main future gets one too, so that a burst of
//! clients cannot delay heartbeats or snapshots.
//!
//! # A service
//!
//! This is a replicated counter. Each line of a client adds one, and the reply is the new count.
//! Only the leader accepts these commands. With [sessions](crate::guide::clients), each node does,
//! and a client can repeat a command safely. For the first start, an operator must also trigger
//! [`Node::wait_and_commission`](crate::Node::wait_and_commission).
//!
//! ```no_run
//! use std::net::SocketAddr;
//!
//! use embassy_futures::select::{Either3, select3};
//! use futures_lite::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
//! use quoring::event_loop::{EventLoop, LoopClock, LoopUdp, TcpListener, TcpStream};
//! use quoring::store::file::{FileLog, FileSize};
//! use quoring::transport::sealed::{Sealed, SipMac};
//! use quoring::*;
//!
//! struct Host;
//!
//! impl Platform for Host {
//!     type Mutex = mutex::NoopRawMutex; // one thread needs no lock
//!     type Store = FileLog<1440>;
//!     type Transport = Sealed<Self::Mutex, LoopUdp, LoopClock, 2>;
//!     type Clock = LoopClock;
//! }
//!
//! type Memory = resources!(Host, nodes: 3, frame: 1440, clients: 64, batch: 8192);
//! type Failure = Box<dyn std::error::Error>;
//!
//! #[derive(Default)]
//! struct Counter(u64);
//!
//! impl Application for Counter {
//!     fn apply(&mut self, _: &[u8]) -> Response {
//!         self.0 += 1;
//!         (&self.0.to_le_bytes()).into()
//!     }
//!
//!     async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
//!         snapshot.write(&self.0.to_le_bytes()).await
//!     }
//!
//!     async fn restore(&mut self, from: &mut impl StateReader) -> Result<(), RestoreError> {
//!         let mut bytes = [0; 8];
//!         from.fill(&mut bytes).await?;
//!         self.0 = u64::from_le_bytes(bytes);
//!         Ok(())
//!     }
//! }
//!
//! type Peers = [(NodeId, SocketAddr)];
//!
//! fn run(config: Config, key: [u8; 16], own: SocketAddr, peers: &Peers) -> Result<(), Failure> {
//!     let event_loop = EventLoop::new()?;
//!     let clock = event_loop.clock();
//!     let udp = LoopUdp::bind(&event_loop, own, peers)?;
//!     let udp = Sealed::new(udp, clock.clone(), &config, SipMac, key)?;
//!     let log = FileLog::open("counter", config.cluster, config.id, FileSize::default())?;
//!     let memory = Box::leak(Box::new(Memory::new()));
//!     let start = quoring::new(config, log, udp, clock.clone(), memory);
//!     let (node, mut committed, runner) = event_loop.block_on(start)?;
//!     let mut clients = TcpListener::bind(&event_loop, own)?; // only now, or they would wait
//!
//!     let apply = async {
//!         let mut counter = Counter::default();
//!         loop {
//!             match committed.update(&mut counter).await {
//!                 Ok(()) => {}
//!                 Err(UpdateError::Halted(halt)) => break halt,
//!                 Err(error) => eprintln!("{error}"), // the node goes on
//!             }
//!         }
//!     };
//!     let accept = async {
//!         loop {
//!             match clients.accept().await {
//!                 Ok((tcp, _)) => event_loop.spawn(async move { _ = serve(node, tcp).await }),
//!                 Err(_) => clock.sleep_until(clock.now() + Duration::from_millis(100)).await,
//!             }
//!         }
//!     };
//!     match event_loop.block_on(select3(runner.run(), apply, accept)) {
//!         Either3::First(halt) | Either3::Second(halt) => Err(halt.into()),
//!         Either3::Third(()) => Ok(()),
//!     }
//! }
//!
//! async fn serve(node: Node<'static, Host>, client: TcpStream) -> Result<(), Failure> {
//!     let (mut client, mut line) = (BufReader::new(client), Vec::new());
//!     while (&mut client).take(1024).read_until(b'\n', &mut line).await? > 0 {
//!         let reply = match node.propose(b"add").await {
//!             Ok(count) => format!("{}\n", u64::from_le_bytes(count[..].try_into()?)),
//!             Err(error) => format!("{error}\n"),
//!         };
//!         client.write_all(reply.as_bytes()).await?;
//!         line.clear();
//!     }
//!     Ok(())
//! }
//! ```

mod clock;
mod inbox;
mod queue;
mod source;
mod tcp;
mod udp;

use std::boxed::Box;
use std::cell::RefCell;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};
use std::{fmt, io};

use slab::Slab;

pub use self::clock::LoopClock;
use self::queue::{RunQueue, TaskSignal};
use self::source::Sources;
pub use self::tcp::{TcpListener, TcpStream};
pub use self::udp::LoopUdp;

/// How long tasks may run before the loop looks at its sockets and deadlines again.
const SLICE: Duration = Duration::from_millis(1);

/// The largest number of sockets that one system call reports.
const EVENTS: usize = 1024;

/// The token of the event with which another thread ends the sleep of the loop.
const WAKE_UP: mio::Token = mio::Token(usize::MAX);

/// An executor for one thread, with sockets and a clock.
///
/// Other threads may wake its tasks, and use its clock and sockets. But these wait only while
/// [`block_on`](Self::block_on) runs.
pub struct EventLoop {
    poller: RefCell<(mio::Poll, mio::Events)>,
    /// The spawned tasks. The place of a task is empty while it runs.
    tasks: RefCell<Slab<Option<Spawned>>>,
    queue: Arc<RunQueue>,
    sources: Arc<Sources>,
    clock: LoopClock,
}

struct Spawned {
    future: Pin<Box<dyn Future<Output = ()>>>,
    signal: Arc<TaskSignal>,
    waker: Waker,
}

impl EventLoop {
    /// Creates a loop without tasks.
    ///
    /// # Errors
    /// The operating system returned an error, for example because too many files are open.
    pub fn new() -> io::Result<Self> {
        let poll = mio::Poll::new()?;
        let queue = Arc::new(RunQueue::new(mio::Waker::new(poll.registry(), WAKE_UP)?));
        Ok(Self {
            sources: Arc::new(Sources::new(poll.registry().try_clone()?)),
            poller: RefCell::new((poll, mio::Events::with_capacity(EVENTS))),
            tasks: RefCell::default(),
            clock: LoopClock::new(Arc::clone(&queue)),
            queue,
        })
    }

    /// Returns the clock of this loop.
    pub fn clock(&self) -> LoopClock {
        self.clock.clone()
    }

    /// Adds a task, such as the one for a client. It runs during [`block_on`](Self::block_on),
    /// until it ends or the loop is dropped.
    pub fn spawn(&self, future: impl Future<Output = ()> + 'static) {
        let mut tasks = self.tasks.borrow_mut();
        let signal = TaskSignal::raised(&self.queue, Some(tasks.vacant_key()));
        tasks.insert(Some(Spawned { future: Box::pin(future), waker: Arc::clone(&signal).into(), signal }));
    }

    /// Runs `main` and the spawned tasks until `main` ends, and returns its result. Make the node
    /// and its application a part of `main`: it never waits behind a backlog of tasks.
    ///
    /// # Panics
    /// A task panics, this is called by a future that the loop runs, or the operating system cannot
    /// wait for events.
    pub fn block_on<T>(&self, main: impl Future<Output = T>) -> T {
        let (poll, events) = &mut *self.poller.try_borrow_mut().expect("the loop is not running yet");
        let (mut main, signal) = (pin!(main), TaskSignal::raised(&self.queue, None));
        let waker = Waker::from(Arc::clone(&signal));
        loop {
            let end = Instant::now() + SLICE;
            loop {
                self.run_tasks(end);
                // If the tasks have used up their time, `main` gets as much. It may have work that
                // yields often, such as a snapshot.
                let began = Instant::now();
                while signal.take() {
                    if let Poll::Ready(result) = main.as_mut().poll(&mut Context::from_waker(&waker)) {
                        return result;
                    }
                    if began < end || began.elapsed() >= SLICE {
                        break;
                    }
                }
                if self.queue.is_idle(&signal) || Instant::now() >= end {
                    break;
                }
            }
            self.wait(poll, events, &signal);
        }
    }

    /// Runs the tasks that are ready, until there are no more or `end` has come.
    fn run_tasks(&self, end: Instant) {
        while let Some(key) = self.queue.pop() {
            self.run_task(key);
            if Instant::now() >= end {
                return;
            }
        }
    }

    fn run_task(&self, key: usize) {
        // A late wake-up may name a task that has ended, or its successor. Neither does harm.
        let Some(mut task) = self.tasks.borrow_mut().get_mut(key).and_then(Option::take) else { return };
        task.signal.take();
        match task.future.as_mut().poll(&mut Context::from_waker(&task.waker)) {
            Poll::Ready(()) => drop(self.tasks.borrow_mut().remove(key)),
            Poll::Pending => self.tasks.borrow_mut()[key] = Some(task),
        }
    }

    /// Wakes the tasks whose sockets are ready or whose deadlines have come. Sleeps until there is
    /// one, unless a task is ready already.
    fn wait(&self, poll: &mut mio::Poll, events: &mut mio::Events, main: &TaskSignal) {
        // In this order: another thread that adds a deadline after this must find the loop asleep.
        let timeout = if self.queue.begin_sleep(main) { self.clock.time_to_sleep() } else { Some(Duration::ZERO) };
        let polled = poll.poll(events, timeout);
        self.queue.end_sleep();
        match polled {
            Ok(()) => {
                events.iter().for_each(|event| self.sources.handle(event));
                self.clock.end_sleeps();
            }
            // The process may have been suspended. No sleep ends before the sockets were seen.
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => panic!("cannot wait for events: {error}"),
        }
    }
}

impl fmt::Debug for EventLoop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EventLoop").field("tasks", &self.tasks.borrow().len()).finish_non_exhaustive()
    }
}

/// Locks a mutex of the loop. Their values are valid at all times, also after a panic.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
