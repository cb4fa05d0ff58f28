//! Fuzz target for authenticated links: everything that arrives before a tag is checked. No
//! datagram may cause a panic, and a node receives only what its peer has sent to this start of it,
//! once.
#![no_main]

use std::cell::Cell;
use std::pin::pin;
use std::task::Poll;

use embassy_futures::{block_on, poll_once};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use libfuzzer_sys::arbitrary::{self, Arbitrary};
use libfuzzer_sys::fuzz_target;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{Clock, ClusterId, Config, Duration, Instant, NodeId, NodeSet, Transport};

const FRAME: usize = 96;

type Network = MemoryNetwork<NoopRawMutex, 2, FRAME, 4>;
type Link<'n> = Sealed<NoopRawMutex, MemoryTransport<'n, NoopRawMutex, FRAME, 4>, FuzzClock<'n>, 1>;

/// What happens on the link between two nodes.
#[derive(Arbitrary, Debug)]
enum Step<'i> {
    /// Any bytes arrive at a node.
    Bytes { to: bool, bytes: &'i [u8] },
    /// A recorded datagram arrives, changed at one place and cut.
    Recorded { number: u8, place: u8, change: u8, cut: u8 },
    /// A node sends a message, which arrives.
    Send { from: bool },
    /// This many milliseconds pass.
    Time(u16),
    /// A node restarts.
    Restart { node: bool },
}

struct FuzzClock<'n>(&'n Cell<Instant>);

impl Clock for FuzzClock<'_> {
    fn now(&self) -> Instant {
        self.0.get()
    }

    async fn sleep_until(&self, _: Instant) {
        std::future::pending().await
    }
}

fn id(node: usize) -> NodeId {
    NodeId::new(node as u8).expect("an id below 32")
}

fn start<'n>(network: &'n Network, clock: &'n Cell<Instant>, node: usize, incarnation: u32) -> Link<'n> {
    let config = Config::new(id(node), ClusterId(7), NodeSet::first(2));
    let link = network.endpoint(id(node)).expect("one of two nodes");
    let sealed = Sealed::new(link, FuzzClock(clock), &config, SipMac, *b"any key of nodes");
    let sealed = sealed.expect("the key is not blank");
    sealed.set_incarnation(incarnation);
    sealed
}

fuzz_target!(|steps: Vec<Step<'_>>| {
    let (network, clock) = (Network::new(), Cell::new(Instant(0)));
    let mut incarnations = [1; 2];
    let mut nodes = [0, 1].map(|node| start(&network, &clock, node, 1));
    // What was sent, with the receiver; and the messages that each start of a node may receive.
    let (mut tape, mut expected) = (Vec::<(usize, Vec<u8>)>::new(), [Vec::new(), Vec::new()]);
    for (number, step) in (0_u32..).zip(&steps) {
        let (to, datagram) = match *step {
            Step::Bytes { to, bytes } => (usize::from(to), bytes.to_vec()),
            Step::Recorded { number, place, change, cut } => {
                let Some((to, datagram)) = tape.get(usize::from(number) % tape.len().max(1)) else { continue };
                let mut datagram = datagram[..datagram.len().saturating_sub(cut.into())].to_vec();
                if let Some(byte) = datagram.get_mut(usize::from(place)) {
                    *byte ^= change;
                }
                (*to, datagram)
            }
            Step::Send { from } => {
                let (from, to) = (usize::from(from), usize::from(!from));
                let mut buffer = [0; FRAME];
                buffer[6..8].copy_from_slice(&[from as u8, to as u8]);
                buffer[8..12].copy_from_slice(&number.to_le_bytes());
                let Some(len) = nodes[from].seal(id(to), &mut buffer, 24) else { continue };
                if len > 32 {
                    expected[to].push(buffer[..24].to_vec());
                }
                tape.push((to, buffer[..len].to_vec()));
                (to, buffer[..len].to_vec())
            }
            Step::Time(millis) => {
                clock.set(clock.get() + Duration::from_millis(millis.into()));
                continue;
            }
            Step::Restart { node } => {
                let node = usize::from(node);
                incarnations[node] += 1;
                nodes[node] = start(&network, &clock, node, incarnations[node]);
                expected[node].clear();
                continue;
            }
        };
        let link = network.endpoint(id(to)).expect("one of two nodes");
        let _ = block_on(link.send(id(to), &datagram));
        let mut buffer = [0; FRAME];
        let received = {
            let mut receiving = pin!(nodes[to].receive(&mut buffer));
            (0..8).find_map(|_| match poll_once(receiving.as_mut()) {
                Poll::Ready(received) => received.ok(),
                Poll::Pending => None,
            })
        };
        if let Some(len) = received {
            let place = expected[to].iter().position(|frame| frame[..] == buffer[..len]);
            expected[to].swap_remove(place.expect("the peer has sent this frame, and it was not received yet"));
        }
    }
});
