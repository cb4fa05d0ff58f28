//! The transport of one of three nodes on classic CAN, with messages of 256 bytes. The program is
//! only linked: its driver and its clock return values that the compiler cannot know.
#![no_std]
#![no_main]
#![allow(dead_code, unused_imports)] // Each set of features uses a part.

use core::future::poll_fn;
use core::hint::black_box;
use core::task::{Context, Poll};

use embassy_executor::Spawner;
use embassy_futures::join::join3;
use panic_halt as _;
use quoring::mutex::NoopRawMutex as Mutex;
use quoring::transport::can::{BusState, Can, CanBuffers, CanConfig, CanFrame, CanPort, CanWithFragments, SealedCan};
use quoring::transport::fragment::{Assemblies, Fragments};
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{Clock, ClusterId, Config, Instant, NodeId, NodeSet, Transport};
use static_cell::ConstStaticCell;

const FRAME: usize = 256;

#[derive(Clone, Copy)]
struct Board;

impl Clock for Board {
    fn now(&self) -> Instant {
        black_box(Instant(0))
    }

    async fn sleep_until(&self, deadline: Instant) {
        poll_fn(|cx| black_box((Poll::Pending, cx, deadline)).0).await
    }
}

impl CanPort for Board {
    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        black_box((Poll::Pending, cx, frame)).0
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        black_box((Poll::Pending, cx)).0
    }

    fn state(&mut self) -> BusState {
        black_box(BusState::Active)
    }
}

impl Transport for Board {
    type Error = ();

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), ()> {
        poll_fn(|cx| black_box((Poll::Pending, cx, peer, frame)).0).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, ()> {
        poll_fn(|cx| black_box((Poll::Pending, cx, &mut *buffer)).0).await
    }
}

/// Sends to a peer, as a replicator does.
async fn send(link: &impl Transport) {
    loop {
        let (peer, buffer, len) = black_box((NodeId::default(), &mut [][..], 0));
        if let Some(frame) = link.seal(peer, buffer, len).and_then(|len| buffer.get(..len)) {
            black_box(link.send(peer, frame).await.is_ok());
        }
    }
}

async fn receive(link: &impl Transport) {
    loop {
        link.set_incarnation(black_box(1));
        black_box(link.receive(black_box(&mut [])).await.ok());
    }
}

fn connect(config: &Config) -> Option<impl Transport + use<>> {
    // Any node has the function for checksums.
    black_box(config.crc);
    #[cfg(feature = "fragment")]
    static ASSEMBLIES: ConstStaticCell<Assemblies<FRAME, 3>> = ConstStaticCell::new(Assemblies::new());
    #[cfg(feature = "can")]
    static BUFFERS: ConstStaticCell<CanBuffers<FRAME, 2>> = ConstStaticCell::new(CanBuffers::new());

    #[cfg(not(any(feature = "can", feature = "fragment")))]
    let link = Board;
    #[cfg(all(feature = "fragment", not(feature = "can")))]
    let link = Fragments::<Mutex, _, 8, FRAME, 3>::new(config.id, Board, ASSEMBLIES.try_take()?);
    #[cfg(feature = "can")]
    let link =
        Can::<Mutex, _, _>::new(Board, Board, config, CanConfig::standard(0x680, 250_000), BUFFERS.try_take()?).ok()?;
    #[cfg(all(feature = "can", feature = "fragment"))]
    let link = {
        use quoring::transport::can::StandardId;
        let id = |from, to| black_box((StandardId::ZERO.into(), from, to)).0;
        let can = cortex_m::singleton!(: Can<'static, Mutex, Board, Board> = link)?;
        CanWithFragments::<_, _, _, 8, FRAME, 3>::new(can, id, ASSEMBLIES.try_take()?)
    };
    #[cfg(all(feature = "sealed", feature = "can", not(feature = "fragment")))]
    let link = SealedCan::<_, _, _, 2>::new(link, Board, config, SipMac, black_box([0; 16])).ok()?;
    #[cfg(all(feature = "sealed", feature = "fragment"))]
    let link = Sealed::<Mutex, _, _, 2>::new(link, Board, config, SipMac, black_box([0; 16])).ok()?;
    Some(link)
}

// The transport and its futures are part of this task, which is in a static.
#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let Some(link) = &connect(&black_box(Config::new(NodeId::default(), ClusterId(7), NodeSet::first(3)))) else {
        return;
    };
    join3(send(link), send(link), receive(link)).await;
}
