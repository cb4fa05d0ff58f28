//! Node startup: opens the sockets, the key and the log. Each error names its subject and a remedy.

use std::fmt;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::path::Path;

use futures_lite::future::block_on;
use quoring::event_loop::{EventLoop, LoopUdp, TcpListener};
use quoring::host::HostError;
use quoring::status::{LogIndex, Term};
use quoring::store::file::{Error, FileLog, FileSize};
use quoring::store::paged::Owner;
use quoring::store::{DEFAULT_CRC32C, Recovery};
use quoring::{ClusterId, LogStore, StartError};
use socket2::{Domain, Socket, Type};

use super::addresses::{Address, check_route, check_zone, rank};
use super::key::ClusterKey;
use super::link::FRAME;
use super::map::Map;
use super::node::PEERS;
use super::options::NodeOptions;

/// The size of a new log, with two snapshots of the map and the sessions. A new page and a snapshot
/// each take further syncs, for which all clients wait. So both should be rare.
const SIZE: FileSize = FileSize { page: PAGE, log_pages: 16, snapshot_pages: (Map::LIMIT as u32 / PAGE + 1) as u16 };
const PAGE: u32 = 1 << 20;

/// The sizes of the logs that 0.1.0 and 0.1.1 have created.
const SIZE_0_1_0: FileSize = FileSize { page: 8 << 10, log_pages: 8, snapshot_pages: 130 };
const SIZE_0_1_1: FileSize = FileSize { page: 128 << 10, log_pages: 8, snapshot_pages: 9 };

/// The reason for a startup failure that persists until an operator acts. Other failures may be
/// transient, such as a name without an address or a disk that is not mounted yet.
#[derive(Debug)]
pub(crate) struct Refusal(pub(crate) String);

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Refusal {}

/// The reason why a start has failed. It may be a [`Refusal`].
pub(crate) type StartFailure = Box<dyn std::error::Error>;

/// Checks that this program has memory for a cluster with these addresses.
pub(crate) fn check_size(addresses: &[Address]) -> Result<(), String> {
    let (count, limit) = (addresses.len(), PEERS + 1);
    if count > limit {
        let way_out = "use fewer, or build it with a larger PEERS";
        return Err(format!("--peers has {count} addresses, but this program supports {limit} nodes: {way_out}"));
    }
    Ok(())
}

/// Returns the address at which this node listens. If its name has several, it picks one with the
/// IP version of the other nodes, and if possible one that other machines reach.
pub(crate) fn own_address(options: &NodeOptions) -> Result<SocketAddr, String> {
    let NodeOptions { id, addresses, .. } = options;
    let failed = |reason| format!("node {id} has no address: {reason}; correct the name, or use an IP address");
    let found = addresses[usize::from(id.get())].resolve().map_err(failed)?;
    if let [only] = found[..] {
        return Ok(only);
    }
    let example = addresses.iter().find_map(Address::fixed).or_else(|| addresses[0].resolve().ok()?.first().copied());
    let best = found.into_iter().min_by_key(|address| rank(*address, example));
    best.ok_or_else(|| failed("the name service knows none".into()))
}

/// Checks the addresses, and opens the socket for the other nodes.
pub(crate) fn open_udp(
    event_loop: &EventLoop,
    options: &NodeOptions,
    own: SocketAddr,
) -> Result<LoopUdp, StartFailure> {
    check_size(&options.addresses).map_err(Refusal)?;
    check_zone(own).map_err(Refusal)?;
    for peer in options.peers().filter_map(|(_, address)| address.fixed()) {
        check_route(own, peer).map_err(Refusal)?;
    }
    Ok(LoopUdp::bind(event_loop, own, &[]).map_err(|error| explain_bind(options, own, "UDP", &error))?)
}

/// Checks that the port for clients is free. It does not listen, because closing a listening socket
/// resets the clients that have just connected.
pub(crate) fn check_tcp(options: &NodeOptions, own: SocketAddr) -> Result<(), String> {
    let bind = || {
        let socket = Socket::new(Domain::for_address(own), Type::STREAM, None)?;
        // As for the listener. On Windows, this option would take the port from another program.
        socket.set_reuse_address(cfg!(unix))?;
        socket.bind(&own.into())
    };
    bind().map_err(|error| explain_bind(options, own, "TCP", &error))
}

/// Opens the socket for clients.
pub(crate) fn open_tcp(event_loop: &EventLoop, options: &NodeOptions, own: SocketAddr) -> Result<TcpListener, String> {
    TcpListener::bind(event_loop, own).map_err(|error| explain_bind(options, own, "TCP", &error))
}

fn explain_bind(options: &NodeOptions, own: SocketAddr, protocol: &str, error: &io::Error) -> String {
    let way_out = match error.kind() {
        ErrorKind::AddrInUse => "stop the program that uses the port (does this node run already?), or use another",
        ErrorKind::PermissionDenied => "use a port above 1023",
        _ => "check the id of this node: its address in --peers, counted from 0, must be one of this machine",
    };
    format!("node {} cannot listen at {own} ({protocol}): {error}; {way_out}", options.id)
}

/// Reads the key. Only a node that starts a new log creates a missing one.
pub(crate) fn open_key(options: &NodeOptions) -> Result<ClusterKey, StartFailure> {
    let NodeOptions { key, folder, .. } = options;
    if matches!(key.try_exists(), Ok(false)) {
        if folder.join("log").exists() {
            let way_out = "check the path and that its disk is mounted, or copy it from another node of the cluster";
            return Err(format!("{} is missing: {way_out}", key.display()).into());
        }
        ClusterKey::create(key)?;
    }
    let key = ClusterKey::read(key).map_err(Refusal)?;
    // Such a file may be a leftover, which must not keep the node from starting.
    key.unused.iter().for_each(|reason| say!("warning: not used: {reason}"));
    Ok(key)
}

/// Opens the log, or creates it. Returns it with its size.
pub(crate) fn open_log(options: &NodeOptions, cluster: ClusterId) -> Result<(FileLog<FRAME>, FileSize), StartFailure> {
    with_any_size(|size| FileLog::open(&options.folder, cluster, options.id, size)).map_err(|error| match error {
        Error::Io(_) => format!("{error}; --dir must be a folder that this user can write to, with free space").into(),
        Error::Missing(_) => error.into(),
        Error::Locked(_) => format!("{error}: stop that node, or give each node its own --dir").into(),
        Error::WrongOwner { owner, .. } => Refusal(explain_owner(options, cluster, owner)).into(),
        _ => Refusal(error.to_string()).into(),
    })
}

/// Explains why the node does not start with the log that it has opened.
pub(crate) fn explain_start(options: &NodeOptions, error: &HostError) -> StartFailure {
    let (id, folder) = (options.id, options.folder.display());
    let reason = format!("node {id} cannot start with {folder} and these --peers: {error}");
    if matches!(error, HostError::Start(StartError::Store(Error::Io(_)))) {
        reason.into()
    } else {
        Refusal(reason).into()
    }
}

/// Opens a log with the size for new ones, or else with any that this program has created.
fn with_any_size<L>(open: impl Fn(FileSize) -> Result<L, Error>) -> Result<(L, FileSize), Error> {
    match open(SIZE) {
        Err(Error::WrongSize { found: found @ (SIZE_0_1_0 | SIZE_0_1_1), .. }) => Ok((open(found)?, found)),
        opened => Ok((opened?, SIZE)),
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
        return format!(
            "{cause}. The log is empty and never took part in a cluster, so if both are right, for instance because \
             the key was copied after the first start, it is safe to delete {log} and {lock}, and to start the node again"
        );
    }
    format!(
        "{cause}. The log has been used in a cluster and may hold data, so keep it{hint}. Only if this node is to \
         start over without that data, use an empty folder as --dir: the node then recovers from the other nodes"
    )
}

/// Returns whether a log is readable, and has neither entries nor a snapshot nor a term.
fn is_unused(folder: &Path, owner: Owner) -> bool {
    let log = with_any_size(|size| FileLog::<FRAME>::open_existing(folder, owner.cluster, owner.node, size));
    let Ok((mut log, _)) = log else { return false };
    // The log is only read.
    log.defer_repairs();
    let mut recovery = Recovery::new(owner.cluster, DEFAULT_CRC32C);
    let found = block_on(log.recover(&mut recovery)).ok().and_then(|()| recovery.finish().ok());
    found.is_some_and(|log| log.last == LogIndex::ZERO && log.snapshot.is_none() && log.hard.term == Term::ZERO)
}
