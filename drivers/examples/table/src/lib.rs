//! A replicated table on UDP. The host test and the firmware share this code.
#![no_std]

use core::marker::PhantomData;

use embassy_net::{Ipv4Address, Ipv4Cidr, Stack, StaticConfigV4};
use quoring::clock::{OnBoard, embassy::EmbassyClock};
use quoring::mutex::NoopRawMutex as Mutex; // all tasks run on one executor
use quoring::transport::embassy_udp::{Buffers, EmbassyUdp};
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::typed::{Error, SharedReplica, TypedState};
use quoring::{ClusterId, Committed, Config, LogStore, Node, NodeId, NodeSet, Platform};
use quoring::{Runner, Session, StartError, resources};
use serde::{Deserialize, Serialize};

/// The state, of which each node has a copy.
#[derive(Default, Serialize, Deserialize)]
pub struct Table(pub heapless::LinearMap<u16, u32, ROWS>);

#[derive(Serialize, Deserialize)]
pub enum Command {
    Set { key: u16, value: u32 },
    Remove { key: u16 },
}

/// The table has no space for another key.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Full;

impl TypedState for Table {
    type Command = Command;
    /// The previous value of the key.
    type Reply = Result<Option<u32>, Full>;

    // Each node applies the same commands in the same order. Use no clock or input here.
    fn apply(&mut self, command: Command) -> Self::Reply {
        match command {
            Command::Set { key, value } => self.0.insert(key, value).map_err(|_| Full),
            Command::Remove { key } => Ok(self.0.remove(&key)),
        }
    }
}

pub const ROWS: usize = 64;
const BYTES: usize = 1 + ROWS * (3 + 5); // the encoded table: its length, keys and values
const COMMAND: usize = 1 + 3 + 5; // an encoded `Set`
pub const FRAME: usize = 512; // the largest message
const DEPTH: usize = 2; // queued messages per peer and direction
const FOUNDERS: u32 = 3; // the voters of a new cluster
pub const PEERS: usize = 3; // two other voters, and a spare slot
const SESSIONS: usize = 8; // writing tasks on all nodes
pub const SNAPSHOT: usize = BYTES + 550 + 57 * SESSIONS; // the flash for each of two snapshots
pub const SOCKETS: usize = 1 + PEERS;
const PORT: u16 = 7000;

pub type Replica = SharedReplica<Mutex, Table, BYTES, COMMAND>;

/// The drivers of a node that keeps its log in the store `S`.
pub struct Drivers<S>(PhantomData<S>);

impl<S: LogStore + 'static> Platform for Drivers<S> {
    type Mutex = Mutex;
    type Store = S;
    type Transport = Sealed<Mutex, EmbassyUdp<'static, PEERS>, Self::Clock, PEERS>;
    type Clock = OnBoard<EmbassyClock>;
}

/// The memory of a node, and of its transport. Create each in a `StaticCell`, with `init_with`.
pub type Memory<S> =
    resources!(Drivers<S>, nodes: PEERS + 1, frame: FRAME, clients: 8, sessions: SESSIONS);
pub type Queues = Buffers<FRAME, DEPTH, PEERS>;

fn address(id: NodeId) -> Ipv4Address {
    Ipv4Address::new(192, 168, 7, 10 + id.get())
}

/// Returns the IP configuration of a node.
pub fn network(id: NodeId) -> embassy_net::Config {
    let (address, dns_servers) = (Ipv4Cidr::new(address(id), 24), Default::default());
    embassy_net::Config::ipv4_static(StaticConfigV4 { address, gateway: None, dns_servers })
}

/// Returns the configuration of a node if `boards` boards exist.
pub fn config(id: NodeId, cluster: ClusterId, boards: u32) -> Config {
    let mut config = Config::new(id, cluster, NodeSet::first(FOUNDERS));
    config.spares = NodeSet::first(boards).difference(config.voters);
    config
}

pub type Handle<S> = Node<'static, Drivers<S>>;
type Started<S> = (Handle<S>, Committed<'static, Drivers<S>>, Runner<'static, Drivers<S>, PEERS>);

/// Reads the log. Then run the `Runner`, and pass `Committed` to `Replica::follow`.
pub async fn start<S: LogStore>(
    config: Config,
    key: [u8; 16],
    stack: Stack<'static>,
    store: S,
    clock: OnBoard<EmbassyClock>,
    memory: &'static mut Memory<S>,
    queues: &'static mut Queues,
) -> Result<Started<S>, StartError<S::Error>> {
    let mut others = NodeSet::first(PEERS as u32 + 1).without(config.id).iter();
    let peers = core::array::from_fn(|_| {
        let peer = others.next().expect("there is an id for each peer");
        let exists = config.voters.union(config.spares).contains(peer);
        (peer, (address(peer), if exists { PORT } else { 0 }).into()) // port 0 gets no datagrams
    });
    let udp = EmbassyUdp::new(stack, PORT, peers, queues).expect("the port is not 0");
    let link = Sealed::new(udp, clock, &config, SipMac, key).expect("key and sizes are valid");
    quoring::new(config, store, link, clock, memory).await
}

/// The access of one task to the table, from any node.
pub struct Client<S: LogStore + 'static> {
    node: Handle<S>,
    session: Session<'static, Drivers<S>>,
    replica: &'static Replica,
}

impl<S: LogStore> Client<S> {
    pub fn new(node: Handle<S>, replica: &'static Replica) -> Self {
        Self { node, session: node.auto_session(), replica }
    }

    /// Takes effect once, even if the leader fails. Without a quorum, it waits.
    pub async fn write(&mut self, command: Command) -> Result<Result<Option<u32>, Full>, Error> {
        self.replica.propose(&mut self.session, &command).await
    }

    /// Sees every write that has finished on any node. Fails while there is no leader.
    pub async fn get(&self, key: u16) -> Result<Option<u32>, Error> {
        self.replica.read(self.node, |table| table.0.get(&key).copied()).await
    }
}
