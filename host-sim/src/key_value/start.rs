//! What a node opens at its start: its sockets, its key and its log. Each error names what it
//! concerns, and the way out.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::net::SocketAddr;
use std::path::Path;

use futures_lite::future::block_on;
use quoring::clock::system::machine_id;
use quoring::event_loop::{EventLoop, LoopUdp, TcpListener};
use quoring::store::file::{Error, FileLog, FileSize};
use quoring::store::paged::Owner;
use quoring::{ClusterId, DEFAULT_CRC32C, LogIndex, LogStore, Recovery, Term};

use super::addresses::{Address, check_route, check_zone};
use super::key::ClusterKey;
use super::link::FRAME;
use super::map::Map;
use super::node::PEERS;
use super::options::NodeOptions;

/// The size of a new log, with two snapshots of the map and the sessions. A new page and a snapshot
/// each take further syncs, for which all clients wait. So both should be rare.
const SIZE: FileSize = FileSize { page: PAGE, log_pages: 16, snapshot_pages: (Map::LIMIT as u32 / PAGE + 1) as u16 };
const PAGE: u32 = 1 << 20;

/// The sizes that older versions create. None of them opens a log with the size of a later one.
const SIZE_0_1_0: FileSize = FileSize { page: 8 << 10, log_pages: 8, snapshot_pages: 130 };
const SIZE_0_1_1: FileSize = FileSize { page: 128 << 10, log_pages: 8, snapshot_pages: 9 };

/// Checks that this program has memory for a cluster with these addresses.
pub(crate) fn check_size(addresses: &[Address]) -> Result<(), String> {
    let (count, limit) = (addresses.len(), PEERS + 1);
    if count > limit {
        let way_out = "use fewer, or build it with a larger PEERS";
        return Err(format!("--peers has {count} addresses, but this program supports {limit} nodes: {way_out}"));
    }
    Ok(())
}

/// Returns the address at which this node listens. If its name has several, it takes one with the
/// IP version of the other nodes.
pub(crate) fn own_address(options: &NodeOptions) -> Result<SocketAddr, String> {
    let NodeOptions { id, addresses, .. } = options;
    let failed = |reason| format!("node {id} has no address: {reason}; correct the name, or use an IP address");
    let found = addresses[usize::from(id.get())].resolve().map_err(failed)?;
    if let [only] = found[..] {
        return Ok(only);
    }
    let example = addresses.iter().find_map(Address::fixed).or_else(|| addresses[0].resolve().ok()?.first().copied());
    let prefers_ipv6 = example.is_some_and(|example| example.is_ipv6());
    let best = found.into_iter().min_by_key(|address| address.is_ipv6() != prefers_ipv6);
    best.ok_or_else(|| failed("the name service knows none".into()))
}

/// Returns what tells this machine from others, so that a copy of the log does not start there.
pub(crate) fn read_machine_id(options: &NodeOptions) -> Result<Vec<u8>, String> {
    let Some(path) = &options.machine_id else { return Ok(machine_id(&options.folder)) };
    let mut id = Vec::new();
    let read = File::open(path).and_then(|file| file.take(4096).read_to_end(&mut id));
    read.map_err(|error| format!("cannot read --machine-id {}: {error}", path.display()))?;
    Ok(id.trim_ascii().to_vec())
}

/// Opens the sockets for clients and for the other nodes.
pub(crate) fn open_sockets(
    event_loop: &EventLoop,
    options: &NodeOptions,
    own: SocketAddr,
) -> Result<(TcpListener, LoopUdp), String> {
    let id = options.id;
    check_size(&options.addresses)?;
    check_zone(own)?;
    options.peers().filter_map(|(_, address)| address.fixed()).try_for_each(|address| check_route(own, address))?;
    let failed = |protocol: &str, error: io::Error| {
        let way_out = match error.kind() {
            ErrorKind::AddrInUse => "stop the program that uses the port (does this node run already?), or use another",
            ErrorKind::PermissionDenied => "use a port above 1023",
            _ => "check the id of this node: its address in --peers, counted from 0, must be one of this machine",
        };
        format!("node {id} cannot listen at {own} ({protocol}): {error}; {way_out}")
    };
    let clients = TcpListener::bind(event_loop, own).map_err(|error| failed("TCP", error))?;
    Ok((clients, LoopUdp::bind(event_loop, own, &[]).map_err(|error| failed("UDP", error))?))
}

/// Reads the key. Only a node that begins a new log creates a missing one.
pub(crate) fn open_key(options: &NodeOptions) -> Result<ClusterKey, String> {
    let NodeOptions { key, folder, existing, .. } = options;
    if matches!(key.try_exists(), Ok(false)) {
        if *existing || folder.join("log").exists() {
            let way_out = "check the path and that its disk is mounted, or copy it from another node of the cluster";
            return Err(format!("{} is missing: {way_out}", key.display()));
        }
        ClusterKey::create(key)?;
    }
    ClusterKey::read(key)
}

/// Opens the log, or creates it. Returns it with its size.
pub(crate) fn open_log(options: &NodeOptions, cluster: ClusterId) -> Result<(FileLog<FRAME>, FileSize), String> {
    let open = if options.existing { FileLog::open_existing } else { FileLog::open };
    // This option keeps the way back to an older version open.
    let new_size = if options.hold_generations { SIZE_0_1_1 } else { SIZE };
    with_any_size(new_size, |size| open(&options.folder, cluster, options.id, size)).map_err(|error| match error {
        Error::WrongOwner { owner, .. } => explain_owner(options, cluster, owner),
        Error::Io(_) => format!("{error}; --dir must be a folder that this user can write to, with free space"),
        Error::Missing(_) if options.existing => format!("{error}; leave out --existing for that start"),
        Error::Locked(_) => format!("{error}: stop that node, or give each node its own --dir"),
        _ => error.to_string(),
    })
}

/// Opens a log with the size for new ones, or else with any that this program has created.
fn with_any_size<L>(new_size: FileSize, open: impl Fn(FileSize) -> Result<L, Error>) -> Result<(L, FileSize), Error> {
    match open(new_size) {
        Err(Error::WrongSize { found: found @ (SIZE | SIZE_0_1_0 | SIZE_0_1_1), .. }) => Ok((open(found)?, found)),
        opened => Ok((opened?, new_size)),
    }
}

/// Returns the message for a log of another node or cluster. The likely cause comes first, because
/// the log is usually right, and an option is wrong.
fn explain_owner(options: &NodeOptions, cluster: ClusterId, owner: Owner) -> String {
    let (id, node, key) = (options.id, owner.node, options.key.display());
    let [log, lock] = ["log", "lock"].map(|name| options.folder.join(name));
    let (log, lock) = (log.display(), lock.display());
    let (other, suspect, hint) = if owner.cluster == cluster {
        (format!(", not to node {id}"), "id", "")
    } else {
        let hint = ", and bring back the key file that it was written with (only --new-key makes another that fits)";
        (format!(" of a cluster with another key than {key}"), "key file", hint)
    };
    let cause = format!("{log} belongs to node {node}{other}. Probably the {suspect} or --dir is wrong: check both");
    if is_unused(&options.folder, owner) {
        let start = if options.existing { "start the node once without --existing" } else { "start the node again" };
        return format!(
            "{cause}. The log is empty and never took part in a cluster, so if both are right, for instance because \
             the key was copied after the first start, it is safe to delete {log} and {lock}, and to {start}"
        );
    }
    format!(
        "{cause}. The log has been used in a cluster and may hold data, so keep it{hint}. Only if this node is to \
         begin anew without that data, use an empty folder as --dir: the node then recovers from the other nodes"
    )
}

/// Returns whether a log is readable, and has neither entries nor a snapshot nor a term.
fn is_unused(folder: &Path, owner: Owner) -> bool {
    let log = with_any_size(SIZE, |size| FileLog::<FRAME>::open_existing(folder, owner.cluster, owner.node, size));
    let Ok((mut log, _)) = log else { return false };
    let mut recovery = Recovery::new(owner.cluster, DEFAULT_CRC32C);
    let found = block_on(log.recover(&mut recovery)).ok().and_then(|()| recovery.finish().ok());
    found.is_some_and(|log| log.last == LogIndex::ZERO && log.snapshot.is_none() && log.hard.term == Term::ZERO)
}
