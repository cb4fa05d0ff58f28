//! The throughput of streams over links with a long round trip, in virtual time.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};

use quoring::{Clock, Duration, Instant, NodeId, Transport};
use quoring_kit::{Cluster, Executor, VirtualClock};

/// Frames on their way to a node, each with its arrival.
#[derive(Debug, Default)]
struct Mailbox {
    frames: RefCell<VecDeque<(Instant, Vec<u8>)>>,
    receiver: RefCell<Option<Waker>>,
}

/// A link that delivers every frame after half a round trip.
#[derive(Clone, Debug)]
struct LongLink {
    node: usize,
    mailboxes: Rc<[Mailbox; 3]>,
    clock: VirtualClock,
    round_trip: Rc<Cell<Duration>>,
}

impl Transport for LongLink {
    type Error = Infallible;

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), Infallible> {
        let mailbox = &self.mailboxes[usize::from(peer.get())];
        let arrival = self.clock.now() + Duration(self.round_trip.get().0 / 2);
        mailbox.frames.borrow_mut().push_back((arrival, frame.to_vec()));
        mailbox.receiver.take().into_iter().for_each(Waker::wake);
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Infallible> {
        let mailbox = &self.mailboxes[self.node];
        let arrival = poll_fn(|cx| match mailbox.frames.borrow().front() {
            Some((arrival, _)) => Poll::Ready(*arrival),
            None => {
                *mailbox.receiver.borrow_mut() = Some(cx.waker().clone());
                Poll::Pending
            }
        });
        let arrival = arrival.await;
        self.clock.sleep_until(arrival).await;
        let (_, frame) = mailbox.frames.borrow_mut().pop_front().expect("only this task takes frames");
        buffer[..frame.len()].copy_from_slice(&frame);
        Ok(frame.len())
    }
}

/// The number of commands in a stream.
const COMMANDS: u32 = 8000;

/// Returns how long a stream of commands takes on the leader and on a follower.
fn times(round_trip: Duration) -> [Duration; 2] {
    let executor = Executor::default();
    let (mailboxes, clock, round_trip) = (Rc::default(), executor.clock(), Rc::new(Cell::new(round_trip)));
    let link = move |node| LongLink {
        node,
        mailboxes: Rc::clone(&mailboxes),
        clock: clock.clone(),
        round_trip: Rc::clone(&round_trip),
    };
    let cluster = Cluster::<LongLink, { 4 << 20 }>::with_long_links::<8192>(executor, link, |_| {});
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let mut times = [Duration::ZERO; 2];
        for (node, time) in [leader, follower].into_iter().zip(&mut times) {
            let mut stream = cluster.node(node).stream().await.expect("there is a leader");
            let start = cluster.now();
            while stream.push(&[&[7; 32][..]; 4]).await.expect("the leader stays") < COMMANDS {}
            stream.until_applied(COMMANDS).await.expect("the leader stays");
            assert_eq!(stream.applied(), COMMANDS);
            *time = cluster.now() - start;
        }
        times
    })
}

/// covers: C13, C14, C15
#[test]
fn a_stream_on_a_follower_is_nearly_as_fast_as_one_on_the_leader() {
    for micros in [200, 2_000, 10_000] {
        let [leader, follower] = times(Duration(micros));
        println!("round trip {micros} us: {leader:?} on the leader, {follower:?} on a follower");
        assert!(leader.0 * 10 >= follower.0 * 8, "round trip {micros} us: {leader:?} and {follower:?}");
    }
}
