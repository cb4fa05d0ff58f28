//! The link to the other nodes: UDP with the network stack `embassy-net`.

use core::array;

use embassy_executor::Spawner;
use embassy_net::{Config, IpEndpoint, Ipv4Address, Ipv4Cidr, Runner, StackResources, StaticConfigV4};
use embassy_time::Instant;
use quoring::NodeId;
use quoring::transport::embassy_udp::{Buffers, EmbassyUdp};
use quoring_mps2::Lan9118;
use static_cell::StaticCell;

use crate::{FRAME, PEERS, spawn};

pub(crate) use self::UdpLink as Link;

/// The transport of the node.
pub(crate) type UdpLink = EmbassyUdp<'static, PEERS>;

const PORT: u16 = 8184;

/// The number of frames in each queue. Frames that do not fit are lost, and the node sends them
/// again.
const DEPTH: usize = 8;

/// Starts the network stack in a task of its own.
pub(crate) fn open(spawner: Spawner, chip: Lan9118) -> UdpLink {
    static STACK: StaticCell<StackResources<{ 1 + PEERS }>> = StaticCell::new();
    static BUFFERS: StaticCell<Buffers<FRAME, DEPTH, PEERS>> = StaticCell::new();
    let [.., id] = chip.address();
    let config = Config::ipv4_static(StaticConfigV4 {
        address: Ipv4Cidr::new(address_of(id), 24),
        gateway: None,
        dns_servers: Default::default(),
    });
    // The seed determines random port numbers, which need not be secure.
    let seed = u64::from(id) << 56 | Instant::now().as_ticks();
    let (stack, runner) = embassy_net::new(chip, config, STACK.init_with(StackResources::new), seed);
    spawn(spawner, run(runner));
    let peers = array::from_fn(|place| {
        // The peers are all nodes but this one.
        let peer = place as u8 + u8::from(place >= usize::from(id));
        (NodeId::new(peer).expect("a cluster has 32 nodes at most"), IpEndpoint::new(address_of(peer).into(), PORT))
    });
    let udp = EmbassyUdp::new(stack, PORT, peers, BUFFERS.init_with(Buffers::new));
    udp.expect("no other socket has the port")
}

const fn address_of(id: u8) -> Ipv4Address {
    Ipv4Address::new(10, 81, 85, 1 + id)
}

#[embassy_executor::task]
async fn run(mut runner: Runner<'static, Lan9118>) {
    runner.run().await;
}
