//! The addresses of the peers. A host name may be unknown while its machine is off, and stand for
//! another address afterwards. So a node looks names up for as long as it runs.

use std::net::SocketAddr;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use quoring::NodeId;
use quoring::event_loop::LoopUdp;

use super::addresses::{Address, check_route};

/// The pauses after a name was found, and after it was not.
const AFTER_SUCCESS: Duration = Duration::from_secs(5);
const AFTER_FAILURE: Duration = Duration::from_secs(1);

pub(super) struct PeerNames {
    udp: &'static LoopUdp,
    own: SocketAddr,
    /// How often the address of each peer was set. Only the newest one is followed.
    versions: Mutex<[u64; NodeId::COUNT]>,
}

impl PeerNames {
    pub(super) const fn new(udp: &'static LoopUdp, own: SocketAddr) -> Self {
        Self { udp, own, versions: Mutex::new([0; _]) }
    }

    /// Lets the frames for a peer go to this address. It does not wait for the name service.
    pub(super) fn set(&'static self, peer: NodeId, address: Address) {
        let mut versions = self.versions.lock().expect("no thread has panicked");
        versions[usize::from(peer.get())] += 1;
        let version = versions[usize::from(peer.get())];
        match address {
            Address::Fixed(address) => self.udp.set_peer(peer, address),
            // Each name has its thread, because the answer for a dead machine can take long.
            Address::Named(..) => drop(thread::spawn(move || self.follow(peer, &address, version))),
        }
    }

    /// Returns one of the IP addresses of a peer that this node can send to.
    pub(super) fn choose(&self, found: &[SocketAddr]) -> Result<SocketAddr, String> {
        let best = found.iter().min_by_key(|address| address.is_ipv6() != self.own.is_ipv6());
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
            let versions = self.versions.lock().expect("no thread has panicked");
            if versions[usize::from(peer.get())] != version {
                return;
            }
            match &chosen {
                _ if chosen == last => {}
                Ok(address) => {
                    self.udp.set_peer(peer, *address);
                    say!("node {peer} ({name}) has the address {address}");
                }
                // The last address stays, because only the name service may have failed.
                Err(reason) => say!("warning: node {peer}: {reason}; this node keeps trying"),
            }
            drop(versions);
            thread::sleep(if chosen.is_ok() { AFTER_SUCCESS } else { AFTER_FAILURE });
            last = chosen;
        }
    }
}
