//! The test of a transport. The rules are those of [`Transport`].

use std::future::ready;
use std::vec;
use std::vec::Vec;

use embassy_futures::join::join;
use embassy_futures::select::{Either, select};
use quoring_core::{Duration, NodeId};

use crate::{Clock, Transport};

/// How long a message may be on its way, and how long `send` may wait for a dead peer.
const TIMEOUT: Duration = Duration(5_000_000);
/// The number of messages in each direction.
const MESSAGES: usize = 200;

/// Tests a [`Transport`]: messages of all sizes up to `limit` bytes in both directions at a time,
/// futures that are dropped, and a peer that does not receive.
///
/// `ends` are two connected transports with the ids of their nodes. The link may lose one message
/// of ten, but must not be slower than 200 messages in 5 seconds.
///
/// ```
/// use embassy_sync::blocking_mutex::raw::NoopRawMutex;
/// use quoring::NodeId;
/// use quoring::clock::system::SystemClock;
/// use quoring::testing::check_transport;
/// use quoring::transport::memory::MemoryNetwork;
///
/// let network = MemoryNetwork::<NoopRawMutex, 2, 256, 8>::new();
/// let ids = [0, 1].map(|id| NodeId::new(id).unwrap());
/// let ends = ids.map(|id| (id, network.endpoint(id).unwrap()));
/// futures_lite::future::block_on(check_transport(ends, 256, &SystemClock::new()));
/// ```
///
/// # Panics
/// The transport breaks a rule. The panic message explains which one.
pub async fn check_transport<T: Transport>(ends: [(NodeId, T); 2], limit: usize, clock: &impl Clock) {
    let [(first, a), (second, b)] = &ends;
    // Rules 1 to 3: both ends send and receive at the same time.
    let at_a = join(send_all(a, *second, 0, limit, clock), receive_all(a, 1, limit, clock));
    let at_b = join(send_all(b, *first, 1, limit, clock), receive_all(b, 0, limit, clock));
    join(at_a, at_b).await;

    // Rule 5: a future that is dropped half-way costs one message at most.
    for number in 0..20 {
        let (mut buffer, sent) = (vec![0; limit], content(1, number, limit));
        select(b.send(*first, &sent), ready(())).await;
        select(a.receive(&mut buffer), ready(())).await;
    }
    join(send_all(b, *first, 1, limit, clock), receive_all(a, 1, limit, clock)).await;

    // Rule 4: the other end does not receive.
    for number in 0..MESSAGES {
        let sent = within(a.send(*second, &content(0, number, limit)), TIMEOUT, clock).await;
        assert!(sent.is_some(), "rule 4: `send` waits forever for a peer that does not receive");
    }
}

/// Returns the bytes of a message, which tell its sender, its number and its length.
fn content(sender: u8, number: usize, limit: usize) -> Vec<u8> {
    let len = 4 + number * 37 % (limit - 3);
    let head = [sender, number as u8, len as u8, (len >> 8) as u8];
    head.into_iter().chain((4..len).map(|at| (at * 7 + number) as u8)).collect()
}

async fn send_all<T: Transport>(link: &T, to: NodeId, sender: u8, limit: usize, clock: &impl Clock) {
    for number in 0..MESSAGES {
        let sent = within(link.send(to, &content(sender, number, limit)), TIMEOUT, clock).await;
        let sent = sent.expect("rule 4: `send` takes longer than 5 seconds");
        sent.unwrap_or_else(|error| panic!("a frame of up to {limit} bytes was refused: {error:?}"));
        // A real link is slower than its sender.
        clock.sleep_until(clock.now() + Duration::from_millis(1)).await;
    }
}

async fn receive_all<T: Transport>(link: &T, sender: u8, limit: usize, clock: &impl Clock) {
    let (mut buffer, mut whole) = (vec![0; limit], 0);
    let end = clock.now() + TIMEOUT;
    while whole < MESSAGES && clock.now() < end {
        let Some(received) = within(link.receive(&mut buffer), Duration::from_millis(500), clock).await else { break };
        let Ok(len) = received else { continue };
        let message = &buffer[..len];
        let is_joined = |sent: &[u8]| len > sent.len() && message.starts_with(sent);
        let joined = (0..MESSAGES).find(|&number| is_joined(&content(sender, number, limit)));
        assert_eq!(joined, None, "rule 1: more bytes follow on the frame with this number");
        whole += usize::from((0..MESSAGES).any(|number| content(sender, number, limit) == message));
    }
    assert!(whole >= MESSAGES * 9 / 10, "{whole} of {MESSAGES} frames arrived whole and in time");
}

/// Waits for a future for a limited time.
async fn within<F: Future>(future: F, span: Duration, clock: &impl Clock) -> Option<F::Output> {
    let Either::First(output) = select(future, clock.sleep_until(clock.now() + span)).await else { return None };
    Some(output)
}
