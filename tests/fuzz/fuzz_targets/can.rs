//! Fuzz target for the transport for CAN. No frame and no message may cause a panic, and a message
//! whose frames all arrive, in a link that was never disturbed, arrives unchanged.
#![no_main]

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::task::{Context, Poll};

use embassy_futures::poll_once;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use libfuzzer_sys::arbitrary::{self, Arbitrary};
use libfuzzer_sys::fuzz_target;
use quoring::store::DEFAULT_CRC32C;
use quoring::transport::can::{BusState, Can, CanBuffers, CanConfig, CanFrame, CanPort, StandardId};
use quoring::{Clock, ClusterId, Config, Duration, Instant, NodeId, NodeSet, Transport};

/// What happens on the bus between two nodes.
#[derive(Arbitrary, Debug)]
enum Step<'i> {
    /// An arbitrary frame arrives at a node.
    Frame { to: bool, id: u8, data: &'i [u8] },
    /// A node sends a message of this kind: zeros but for some bytes, with a right checksum.
    Send { from: bool, kind: u8, words: u8, bytes: Vec<(u8, u8)> },
    /// This many times 10 ms pass.
    Time(u8),
}

/// The time, and the frames on their way to each node.
#[derive(Default)]
struct Bus {
    now: Cell<Instant>,
    frames: [RefCell<VecDeque<CanFrame>>; 2],
}

#[derive(Clone, Copy)]
struct Board<'b>(&'b Bus, usize);

impl Clock for Board<'_> {
    fn now(&self) -> Instant {
        self.0.now.get()
    }

    async fn sleep_until(&self, _: Instant) {
        std::future::pending().await
    }
}

impl CanPort for Board<'_> {
    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        self.0.frames[1 - self.1].borrow_mut().push_back(*frame);
        Poll::Ready(())
    }

    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        self.0.frames[self.1].borrow_mut().pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    fn state(&mut self) -> BusState {
        BusState::Active
    }
}

fn id(node: usize) -> NodeId {
    NodeId::new(node as u8).expect("an id below 32")
}

/// Lets both nodes work, and returns the messages that they receive.
fn run(nodes: &[impl Transport; 2]) -> Vec<Vec<u8>> {
    let receive = |node: usize| {
        let mut buffer = [0; 128];
        let Poll::Ready(Ok(len)) = poll_once(nodes[node % 2].receive(&mut buffer)) else { return None };
        Some(buffer[..len].to_vec())
    };
    (0..26).filter_map(receive).collect()
}

fn message(from: usize, kind: u8, words: u8, bytes: &[(u8, u8)]) -> Vec<u8> {
    let mut message = vec![0; 16 + 4 * usize::from(words % 29)];
    let len = message.len();
    bytes.iter().for_each(|(at, byte)| message[usize::from(*at) % len] = *byte);
    (message[4], message[6], message[7]) = (0x40 | (kind % 32), from as u8, 1 - from as u8);
    let mut end = len;
    if kind % 32 == 5 && len >= 48 {
        (message[40], message[41], end) = (len as u8 - 48, 0, 48);
    }
    let sum = DEFAULT_CRC32C(0, &message[4..end]);
    message[..4].copy_from_slice(&sum.to_le_bytes());
    message
}

/// Returns whether a message repeats another one. Entries do if they begin at the same index.
fn repeats(first: &[u8], message: &[u8]) -> bool {
    let has_entries = |message: &[u8]| message[4] % 32 == 5 && message.len() > 48;
    first == message || has_entries(first) && has_entries(message) && first[4..24] == message[4..24]
}

fuzz_target!(|input: (bool, Vec<Step<'_>>)| {
    let (bus, mut buffers) = (Bus::default(), [CanBuffers::<128, 1>::new(), CanBuffers::new()]);
    // Without pauses, a message arrives while the time stands.
    let classic = CanConfig::standard(0x680, 250_000).with_share(100);
    let mut ids = 0..;
    let nodes = buffers.each_mut().map(|buffers| {
        let board = Board(&bus, ids.next().expect("another id"));
        let config = Config::new(id(board.1), ClusterId(7), NodeSet::first(2));
        let settings = if input.0 { classic.with_fd() } else { classic };
        Can::<NoopRawMutex, _, _>::new(board, board, &config, settings, buffers).expect("the settings are valid")
    });
    run(&nodes);
    // The nodes have ended listening, and none has been silent for an election timeout.
    bus.now.set(Instant(500_000));
    run(&nodes);
    let mut is_disturbed = false;
    let mut sent: Vec<Vec<u8>> = Vec::new();
    for step in &input.1 {
        match *step {
            Step::Frame { to, id, data } => {
                let id = StandardId::new(0x680 + u16::from(id % 40)).expect("11 bits");
                bus.frames[usize::from(to)].borrow_mut().push_back(CanFrame::new(id.into(), data));
                is_disturbed = true;
                run(&nodes);
            }
            Step::Send { from, kind, words, ref bytes } => {
                let message = message(from.into(), kind, words, bytes);
                let _ = poll_once(nodes[usize::from(from)].send(id(usize::from(!from)), &message));
                let received = run(&nodes);
                let is_dropped_repeat = received.is_empty() && sent.iter().any(|first| repeats(first, &message));
                sent.push(message.clone());
                assert!(is_disturbed || is_dropped_repeat || received == [message]);
            }
            Step::Time(millis) => {
                bus.now.set(bus.now.get() + Duration::from_millis(10 * u64::from(millis)));
                // A node that does not respond counts as absent.
                is_disturbed = true;
            }
        }
    }
});
