//! Parsing and validation of node addresses.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs};

use super::input::MARK;

/// The address of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Address {
    Fixed(SocketAddr),
    /// A host name and a port.
    Named(String, u16),
}

impl Address {
    /// Returns the IP addresses that it resolves to now, IPv4 first. It may take seconds.
    pub(crate) fn resolve(&self) -> Result<Vec<SocketAddr>, String> {
        match self {
            Self::Fixed(address) => Ok(vec![*address]),
            Self::Named(host, port) => {
                let failed = |error| format!("cannot resolve {host} ({error})");
                let mut found: Vec<_> = (host.as_str(), *port).to_socket_addrs().map_err(failed)?.collect();
                found.sort_by_key(SocketAddr::is_ipv6);
                Ok(found)
            }
        }
    }

    pub(crate) const fn fixed(&self) -> Option<SocketAddr> {
        if let Self::Fixed(address) = self { Some(*address) } else { None }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fixed(address) => address.fmt(f),
            Self::Named(host, port) => write!(f, "{host}:{port}"),
        }
    }
}

/// Parses a list of addresses with commas, semicolons, spaces or line breaks between them.
pub(crate) fn parse_addresses(list: &str) -> Result<Vec<Address>, String> {
    let list = list.replace(MARK, " ");
    let parts = list.trim_end_matches(|c: char| c.is_whitespace() || c == ',' || c == ';').split([',', ';']);
    let mut words = Vec::new();
    for part in parts {
        // Skipping it would shift the ids of all later nodes.
        if part.trim().is_empty() {
            return Err(format!("--peers has no address for node {}: use for instance 127.0.0.1:7100", words.len()));
        }
        words.extend(part.split_whitespace());
    }
    let mut addresses = Vec::new();
    for (id, word) in words.iter().enumerate() {
        let address = parse_address(word)?;
        if let Some(other) = addresses.iter().position(|other| *other == address) {
            return Err(format!("nodes {other} and {id} both have the address {address}: give each node its own"));
        }
        addresses.push(address);
    }
    Ok(addresses)
}

pub(crate) fn parse_address(word: &str) -> Result<Address, String> {
    let wrong = |reason: &str| format!("{} is not an address: {reason}", word.escape_debug());
    let parsed = word.parse().map(Address::Fixed).or_else(|_| parse_with_name(word));
    let mut address = parsed.map_err(|reason| wrong(&reason))?;
    let port = match &mut address {
        Address::Named(_, port) => *port,
        Address::Fixed(fixed) => {
            fixed.set_ip(fixed.ip().to_canonical());
            if fixed.ip().is_multicast() || fixed.ip() == Ipv4Addr::BROADCAST {
                return Err(wrong("it stands for many machines; use the address of one"));
            }
            fixed.port()
        }
    };
    if port == 0 {
        return Err(wrong("with port 0 the other nodes cannot find this one; use for instance port 7100"));
    }
    Ok(address)
}

/// Parses an address with the name of a host, or with that of an IPv6 zone.
fn parse_with_name(word: &str) -> Result<Address, String> {
    const FORMS: &str = "use HOST:PORT, for instance 127.0.0.1:7100, [::1]:7100 or localhost:7100";
    let (host, port) = word.rsplit_once(':').filter(|_| !word.ends_with(']')).ok_or(FORMS)?;
    let bracketed = host.strip_circumfix('[', ']');
    if bracketed.is_none() && host.contains(':') {
        return Err(FORMS.into());
    }
    let port: u16 = port.parse().map_err(|_| "the port must be a number from 1 to 65535")?;
    match bracketed.map(|host| host.split_once('%')) {
        Some(Some((ip, zone))) if ip.parse::<Ipv6Addr>().is_ok() => {
            let way_out = format!("use the number of the interface, as in [{ip}%2]:{port}");
            let found = (format!("{ip}%{zone}"), port).to_socket_addrs().ok().and_then(|mut found| found.next());
            found.map(Address::Fixed).ok_or_else(|| format!("the system knows no zone {zone} for it; {way_out}"))
        }
        None if is_host_name(host) => Ok(Address::Named(host.into(), port)),
        _ => Err(FORMS.into()),
    }
}

/// Returns whether this is a name. The system would read a mistyped `10.0.7` as `10.0.0.7`.
fn is_host_name(host: &str) -> bool {
    let last = host.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
    host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c)) && !last.chars().all(|c| c.is_ascii_digit())
}

/// Checks that a link-local IPv6 address names its interface.
pub(crate) fn check_zone(address: SocketAddr) -> Result<(), String> {
    let (ip, port) = (address.ip(), address.port());
    if matches!(address, SocketAddr::V6(address) if address.ip().is_unicast_link_local() && address.scope_id() == 0) {
        return Err(format!("{address} needs a zone: add the interface of this machine, as in [{ip}%eth0]:{port}"));
    }
    Ok(())
}

/// Checks that a node at `own` can send to `peer`. Prints a warning if it can only when both run on
/// this machine.
pub(crate) fn check_route(own: SocketAddr, peer: SocketAddr) -> Result<(), String> {
    if own.is_ipv4() != peer.is_ipv4() && own.ip() != IpAddr::V6(Ipv6Addr::UNSPECIFIED) {
        return Err(format!("{own} cannot send to {peer}: give all nodes IPv4 addresses, or all IPv6 addresses"));
    }
    if let Some(problem) = route_problem(own, peer) {
        say!("warning: {problem}");
    }
    Ok(())
}

/// Returns why a node at `own` would not reach `peer` on another machine.
pub(crate) fn route_problem(own: SocketAddr, peer: SocketAddr) -> Option<String> {
    const HOSTS: &str = "or correct its name in /etc/hosts";
    let is_here = |address: SocketAddr| address.ip().is_loopback() || address.ip().is_unspecified();
    if peer.ip().is_unspecified() || is_here(peer) && !is_here(own) {
        Some(format!("{peer} stands for this machine: if that node runs on another one, use its real address, {HOSTS}"))
    } else if own.ip().is_loopback() && !is_here(peer) {
        Some(format!(
            "{own} reaches only this machine: if {peer} is another one, use this node's real address, {HOSTS}"
        ))
    } else {
        None
    }
}

/// Returns a key that is lowest for the best address of a name: one with the IP version of the
/// example. Debian gives a machine's own name a loopback address, perhaps beside its real one.
pub(crate) fn rank(address: SocketAddr, example: Option<SocketAddr>) -> impl Ord {
    (address.is_ipv6() != example.is_some_and(|example| example.is_ipv6()), address.ip().is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ip: [u8; 4]) -> SocketAddr {
        (ip, 7100).into()
    }

    #[test]
    fn a_loopback_address_is_the_last_choice_and_is_named_beside_a_real_one() {
        let (debian, real) = (at([127, 0, 1, 1]), at([192, 0, 2, 10]));
        assert!(rank(real, None) < rank(debian, None));
        for problem in [route_problem(debian, real), route_problem(real, debian)] {
            assert!(problem.is_some_and(|problem| problem.starts_with("127.0.1.1") && problem.contains("/etc/hosts")));
        }
        assert_eq!([route_problem(real, real), route_problem(debian, at([127, 0, 0, 1]))], [None, None]);
    }
}
