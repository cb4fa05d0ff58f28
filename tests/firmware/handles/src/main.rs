//! A program that calls all functions for clients and applications, so that tests can check their
//! code for panics. It is never run, and its devices do nothing.
#![no_std]
#![no_main]

use core::hint::black_box;

use cortex_m as _; // for its critical section
use embassy_futures::select::select3;
use embassy_futures::{block_on, yield_now};
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use panic_halt as _;
use quoring::state::Step;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::{
    Clock, ClusterId, Committed, Config, Instant, Node, NodeId, NodeSet, Platform, Resources, Session, Stream,
    Transport,
};
use static_cell::ConstStaticCell;

/// Devices whose behavior the compiler cannot predict.
struct Unknown;

impl Platform for Unknown {
    type Mutex = CriticalSectionRawMutex;
    type Store = PagedLog<Ram<1024, 8>, 8, 4, 272>;
    type Transport = Self;
    type Clock = Self;
}

impl Transport for Unknown {
    type Error = ();

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), ()> {
        show((peer, frame));
        black_box(Ok(()))
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, ()> {
        yield_now().await;
        show(buffer);
        black_box(Ok(0))
    }
}

impl Clock for Unknown {
    fn now(&self) -> Instant {
        black_box(Instant(0))
    }

    async fn sleep_until(&self, deadline: Instant) {
        while self.now() < deadline {
            yield_now().await;
        }
    }
}

static MEMORY: ConstStaticCell<Resources<'static, Unknown, 256, 64, 2, 256>> = ConstStaticCell::new(Resources::new());

#[cortex_m_rt::entry]
fn main() -> ! {
    block_on(start())
}

async fn start() -> ! {
    let id = NodeId::new(black_box(0)).expect("a node of a cluster");
    let config = black_box(Config::new(id, ClusterId(0), NodeSet::first(3)));
    let owner = Owner { cluster: config.cluster, node: id };
    let log = PagedLog::new(Ram::new(), owner, Layout { log_pages: 8, snapshot_pages: 0 }).expect("pages for a record");
    if let Ok((node, committed, runner)) = quoring::new(config, log, Unknown, Unknown, MEMORY.take()).await {
        select3(runner.run(), apply(committed), ask(node)).await;
    }
    loop {
        yield_now().await;
    }
}

/// Uses a value in a way that the compiler cannot remove.
fn show<T>(value: T) {
    drop(black_box(value));
}

/// Calls everything that an application can do with each step.
async fn apply(mut committed: Committed<'static, Unknown>) {
    let mut state = [0; 64];
    loop {
        match committed.next().await {
            Ok(Step::Apply(entry)) => {
                show((entry.command(), entry.request(), entry.index(), entry.term()));
                entry.respond(black_box(&state));
            }
            Ok(Step::Save(mut save)) => {
                show((save.index(), save.term(), save.limit()));
                show(save.write(black_box(&state)).await);
                if let Ok(mut save) = save.detach().await {
                    show(save.write(black_box(&state)).await);
                    show(save.finish().await);
                }
            }
            Ok(Step::Restore(mut restore)) => {
                show((restore.index(), restore.term(), restore.length()));
                while black_box(restore.read(&mut state).await).is_ok_and(|count| count > 0) {}
                show(restore.finish());
            }
            Ok(Step::Timer(now)) => show(now),
            Err(halt) => show(halt),
        }
    }
}

/// Calls everything that a client can do, in any order.
async fn ask(node: Node<'static, Unknown>) {
    let (mut stream, mut session, mut watch) = (None, None, node.watch());
    loop {
        yield_now().await;
        let command: &[u8] = black_box(&[]);
        match black_box(0) {
            0 => show(node.propose(command).await),
            1 => show(node.read().await),
            2 => show(node.transfer(black_box(None)).await),
            3 => show((node.status(), node.refusals(), node.command_limit())),
            4 => show((node.poll_event(), node.halted())),
            5 => stream = node.stream().await.ok(),
            6 => session = node.session().await.ok(),
            7 => session = Some(node.resume_session(black_box(session_id()), black_box(0))),
            8 => show(node.next_event().await),
            9 => show(watch.changed().await),
            _ => {
                if let Some(stream) = &mut stream {
                    send(stream, command).await;
                }
                if let Some(session) = &mut session {
                    repeat(session, command).await;
                }
            }
        }
    }
}

fn session_id() -> quoring::client::SessionId {
    black_box("1-1").parse().expect("the id of a session")
}

async fn send(stream: &mut Stream<'static, Unknown>, command: &[u8]) {
    show((stream.command_limit(), stream.pipelines(), stream.closed()));
    if let Ok(sent) = stream.send(command).await {
        show(sent.await);
    }
    if let Ok([first, second]) = stream.send_batch([command, command]).await {
        show((first.await, second.await));
    }
    if black_box(false) {
        stream.close();
    }
    show(stream.watch().until_closed().await);
}

async fn repeat(session: &mut Session<'static, Unknown>, command: &[u8]) {
    show((session.id(), session.next_sequence()));
    show(session.propose(command).await);
}
