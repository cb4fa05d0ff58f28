//! Peer addresses. A host name may not resolve while its machine is off, and resolve to another
//! address afterwards. So a node keeps looking names up for as long as it runs.

use std::net::SocketAddr;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use quoring::NodeId;
use quoring::event_loop::LoopUdp;

use super::addresses::{Address, check_route, rank, route_problem};

/// The pauses after a name was found, and after it was not.
const AFTER_SUCCESS: Duration = Duration::from_secs(5);
const AFTER_FAILURE: Duration = Duration::from_secs(1);

/// What is known of each peer.
static PEERS: Mutex<[PeerAddress; NodeId::COUNT]> = Mutex::new([PeerAddress::NONE; _]);

struct PeerAddress {
    /// How often its address was set. Only the newest one is followed.
    version: u64,
    /// Where its messages go.
    current: Option<SocketAddr>,
    /// Why they may not arrive.
    problem: Option<String>,
}

impl PeerAddress {
    const NONE: Self = Self { version: 0, current: None, problem: None };
}

/// Returns where the messages for a peer go.
pub(super) fn address_of(peer: NodeId) -> Option<SocketAddr> {
    with_peer(peer, |known| known.current)
}

/// Returns what may be wrong with the name or the address of a peer.
pub(super) fn problem_of(peer: NodeId) -> Option<String> {
    with_peer(peer, |known| known.problem.clone())
}

fn with_peer<T>(peer: NodeId, access: impl FnOnce(&mut PeerAddress) -> T) -> T {
    access(&mut PEERS.lock().expect("no thread has panicked")[usize::from(peer.get())])
}

pub(super) struct PeerNames {
    udp: &'static LoopUdp,
    own: SocketAddr,
}

impl PeerNames {
    pub(super) const fn new(udp: &'static LoopUdp, own: SocketAddr) -> Self {
        Self { udp, own }
    }

    /// Routes the messages for a peer to this address. It does not wait for the name service.
    pub(super) fn set(&'static self, peer: NodeId, address: Address) {
        with_peer(peer, |known| {
            known.version += 1;
            let version = known.version;
            match address {
                Address::Fixed(address) => self.direct(peer, known, address),
                // Each name has its thread, because the answer for a dead machine can take long.
                Address::Named(..) => drop(thread::spawn(move || self.follow(peer, &address, version))),
            }
        });
    }

    /// Returns one of the IP addresses of a peer that this node can send to.
    pub(super) fn choose(&self, found: &[SocketAddr]) -> Result<SocketAddr, String> {
        let best = found.iter().min_by_key(|address| rank(**address, Some(self.own)));
        let &address = best.ok_or("it has no IP address")?;
        if address == self.own {
            return Err(format!("{address} is the address of this node: give each node its own"));
        }
        check_route(self.own, address).map(|()| address)
    }

    fn follow(&self, peer: NodeId, name: &Address, version: u64) {
        let mut last = Err(String::new());
        loop {
            let chosen = name.resolve().and_then(|found| match last {
                Ok(address) if found.contains(&address) => Ok(address),
                _ => self.choose(&found),
            });
            let is_newest = with_peer(peer, |known| {
                if known.version == version && chosen != last {
                    self.take(peer, known, name, &chosen);
                }
                known.version == version
            });
            if !is_newest {
                return;
            }
            thread::sleep(if chosen.is_ok() { AFTER_SUCCESS } else { AFTER_FAILURE });
            last = chosen;
        }
    }

    /// Handles a new result of the name service.
    fn take(&self, peer: NodeId, known: &mut PeerAddress, name: &Address, chosen: &Result<SocketAddr, String>) {
        match chosen {
            Ok(address) => {
                self.direct(peer, known, *address);
                say!("node {peer} ({name}) has the address {address}");
            }
            // The last address stays, because only the name service may have failed.
            Err(reason) => {
                known.problem = Some(reason.clone());
                say!("warning: node {peer}: {reason}; this node keeps trying");
            }
        }
    }

    fn direct(&self, peer: NodeId, known: &mut PeerAddress, address: SocketAddr) {
        self.udp.set_peer(peer, address);
        known.current = Some(address);
        known.problem = route_problem(self.own, address);
    }
}
