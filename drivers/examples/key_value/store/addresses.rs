//! The addresses of nodes, as people write them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs};

use super::text::MARK;

/// Parses a list of addresses with commas, semicolons, spaces or line breaks between them.
pub(crate) fn parse_addresses(list: &str) -> Result<Vec<SocketAddr>, String> {
    let list = list.replace(MARK, " ");
    let parts = list.trim_end_matches(|c: char| c.is_whitespace() || c == ',' || c == ';').split([',', ';']);
    let mut words = Vec::new();
    for part in parts {
        // To skip it would give all later nodes another id.
        if part.trim().is_empty() {
            return Err(format!("--peers has no address for node {}: use for instance 127.0.0.1:7100", words.len()));
        }
        words.extend(part.split_whitespace());
    }
    let example = words.iter().find_map(|word| word.parse().ok());
    let mut addresses = Vec::new();
    for (id, word) in words.iter().enumerate() {
        let address = parse_address(word, example.or(addresses.first().copied()))?;
        if let Some(other) = addresses.iter().position(|&other| other == address) {
            return Err(format!("nodes {other} and {id} both have the address {address}: give each node its own"));
        }
        addresses.push(address);
    }
    Ok(addresses)
}

/// Parses an address. If a host name has several, it takes one with the IP version of `example`,
/// or else one of IPv4.
pub(crate) fn parse_address(word: &str, example: Option<SocketAddr>) -> Result<SocketAddr, String> {
    let wrong = |reason: &str| format!("{} is not an address: {reason}", word.escape_debug());
    let prefers_ipv6 = example.is_some_and(|example| example.is_ipv6());
    let mut address = word.parse().or_else(|_| resolve(word, prefers_ipv6)).map_err(|reason| wrong(&reason))?;
    address.set_ip(address.ip().to_canonical());
    if address.port() == 0 {
        return Err(wrong("with port 0 the other nodes cannot find this one; use for instance port 7100"));
    }
    if address.ip().is_multicast() || address.ip() == Ipv4Addr::BROADCAST {
        return Err(wrong("it stands for many machines; use the address of one"));
    }
    Ok(address)
}

/// Asks the system for the address of a host name, or for the number of an IPv6 zone with a name.
fn resolve(word: &str, prefers_ipv6: bool) -> Result<SocketAddr, String> {
    const FORMS: &str = "use HOST:PORT, for instance 127.0.0.1:7100, [::1]:7100 or localhost:7100";
    let (host, port) = word.rsplit_once(':').filter(|_| !word.ends_with(']')).ok_or(FORMS)?;
    let bracketed = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    if bracketed.is_none() && host.contains(':') {
        return Err(FORMS.into());
    }
    let port: u16 = port.parse().map_err(|_| "the port must be a number from 1 to 65535")?;
    let found = match bracketed.map(|host| host.split_once('%')) {
        Some(Some((ip, zone))) if ip.parse::<Ipv6Addr>().is_ok() => {
            let way_out = format!("use the number of the interface, as in [{ip}%2]:{port}");
            let found = (format!("{ip}%{zone}"), port).to_socket_addrs();
            found.map_err(|_| format!("the system knows no zone {zone} for it; {way_out}"))?
        }
        None if is_host_name(host) => (host, port)
            .to_socket_addrs()
            .map_err(|error| format!("cannot resolve {host} ({error}); correct the name, or use an IP address"))?,
        _ => return Err(FORMS.into()),
    };
    found.min_by_key(|address| address.is_ipv6() != prefers_ipv6).ok_or_else(|| format!("{host} has no IP address"))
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
    if peer.ip().is_unspecified() {
        eprintln!("warning: {peer} stands for this machine: if that node runs on another one, use its real address");
    } else if own.ip().is_loopback() && !peer.ip().is_loopback() {
        eprintln!("warning: {own} reaches only this machine: if {peer} is another one, use this node's real address");
    }
    Ok(())
}
