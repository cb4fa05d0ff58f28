//! A cluster on the model of the bus, and what can be measured on it.

use std::cell::Cell;
use std::ops::Deref;
use std::rc::Rc;

use embassy_futures::join::join_array;
use embassy_futures::select::{Either, select};
use quoring::mutex::NoopRawMutex;
use quoring::transport::can::{Can, CanBuffers, CanConfig, CanPort, CanStatus, Id, SealedCan};
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{Config, Duration, NodeSet, Role};
use quoring_kit::{CLUSTER, Cluster, Executor, Random, VirtualClock, node_id};

use crate::bus::{Bus, Controller, Port, Traffic, extended, standard};
use crate::link::{Authenticated, Link, Plain, Sent, fragments};
use crate::timing::Format;

pub const KEY: [u8; 16] = *b"a key for tests!";

pub const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

/// A bus and the settings of its cluster.
#[derive(Clone, Copy, Debug)]
pub struct Setup {
    pub nodes: usize,
    pub bit_rate: u32,
    pub format: Format,
    pub is_extended: bool,
    /// The share of the bus that other devices use, in percent.
    pub foreign: u64,
    pub lease: bool,
    /// The election timeout in milliseconds, if it is not the default. It has five heartbeats.
    pub timeout: Option<u64>,
    pub snapshot_after: Option<u32>,
    /// Whether node 2 is a witness.
    pub has_witness: bool,
    pub seed: u64,
}

pub const CLASSIC: Setup = Setup {
    nodes: 3,
    bit_rate: 500_000,
    format: Format::Classic,
    is_extended: false,
    foreign: 0,
    lease: false,
    timeout: None,
    snapshot_after: None,
    has_witness: false,
    seed: 1,
};

pub const FD: Setup = Setup { format: Format::Fd(2_000_000), ..CLASSIC };

pub type TestCan<P = Port> = Can<'static, NoopRawMutex, P, VirtualClock>;

impl Setup {
    pub const fn with_lease(self) -> Self {
        Self { lease: true, ..self }
    }

    pub fn config(self, node: usize) -> Config {
        let mut config = Config::new(node_id(node), CLUSTER, NodeSet::first(self.nodes as u32));
        config.lease_drift = self.lease.then_some(1000);
        config.seed = self.seed * 8 + node as u64;
        config.witness = self.has_witness.then_some(node_id(2));
        if let Some(timeout) = self.timeout {
            (config.election_timeout, config.heartbeat_interval) = (ms(timeout), ms(timeout / 5));
        }
        config.snapshot_after = self.snapshot_after.unwrap_or(config.snapshot_after);
        config
    }

    pub fn can_config(self) -> CanConfig {
        let standard = CanConfig::standard(0x680, self.bit_rate);
        let config = if self.is_extended { CanConfig::extended(0x18FF_0000, self.bit_rate) } else { standard };
        if self.format == Format::Classic { config } else { config.with_fd() }
    }

    pub fn can<P: CanPort>(self, node: usize, bus: &Bus, port: P) -> TestCan<P> {
        let buffers = Box::leak(Box::new(CanBuffers::<256, 7>::new()));
        Can::new(port, bus.clock.clone(), &self.config(node), self.can_config(), buffers).unwrap()
    }

    /// Powers on a controller that accepts the identifiers of the cluster.
    pub fn port(self, place: usize, bus: &Bus) -> Port {
        let ids: [Id; 2] = match self.is_extended {
            true => [0x18FF_0000, 0x18FF_001F].map(extended),
            false => [0x680, 0x69F].map(standard),
        };
        let mut controller = Controller::default();
        controller.accepts = Box::new(move |id| (ids[0]..=ids[1]).contains(&id));
        bus.attach(place, controller, self.format)
    }

    pub fn plain_link(self, node: usize, port: Port) -> Plain {
        Link::new(self.can(node, &port.bus.clone(), port), Can::status)
    }

    pub fn sealed_link<P: CanPort + 'static>(self, node: usize, bus: &Bus, port: P) -> Authenticated {
        let can = self.can(node, bus, port);
        let sealed = SealedCan::<_, _, _, 6>::new(can, bus.clock.clone(), &self.config(node), SipMac, KEY).unwrap();
        Link::new(sealed, |sealed| sealed.can().status())
    }

    /// Puts `Sealed` on top of a transport.
    pub fn seal<T: quoring::Transport + 'static>(self, node: usize, bus: &Bus, link: T) -> Authenticated {
        let sealed = Sealed::<NoopRawMutex, _, _, 6>::new(link, bus.clock.clone(), &self.config(node), SipMac, KEY);
        Link::new(sealed.unwrap(), |_| CanStatus::default())
    }

    pub fn fragment_link(self, port: Port) -> Plain {
        match self.format {
            Format::Classic => Link::new(fragments::<8>(port), |_| CanStatus::default()),
            Format::Fd(_) => Link::new(fragments::<64>(port), |_| CanStatus::default()),
        }
    }

    pub fn plain(self) -> Bench<0> {
        self.start(move |node, bus| self.plain_link(node, self.port(node, bus)))
    }

    pub fn sealed(self) -> Bench<12> {
        self.start(move |node, bus| self.sealed_link(node, bus, self.port(node, bus)))
    }

    pub fn fragments(self) -> Bench<0> {
        self.start(move |node, bus| self.fragment_link(self.port(node, bus)))
    }

    pub fn sealed_fragments(self) -> Bench<12> {
        self.start(move |node, bus| self.seal(node, bus, self.fragment_link(self.port(node, bus))))
    }

    /// Starts a cluster. `connect` powers on the controller of a node, and creates its link.
    pub fn start<const SEAL: usize>(self, connect: impl Fn(usize, &Bus) -> Link<SEAL> + 'static) -> Bench<SEAL> {
        let executor = Executor::default();
        let bus = Bus::start(&executor, self.bit_rate.into(), self.foreign, self.seed);
        self.start_on(executor, bus, Sent::default(), connect)
    }

    pub fn start_on<const SEAL: usize>(
        self,
        executor: Executor,
        bus: Bus,
        sent: Sent,
        connect: impl Fn(usize, &Bus) -> Link<SEAL> + 'static,
    ) -> Bench<SEAL> {
        let (of_nodes, all) = (bus.clone(), Rc::clone(&sent));
        let connect = move |node| {
            let mut link = connect(node, &of_nodes);
            link.sent = Some(Rc::clone(&all));
            link
        };
        // A test replaces the node in the place of a witness.
        let tune = move |config: &mut Config| {
            let node = config.id.get().into();
            *config = Setup { has_witness: self.has_witness && node != 2, ..self }.config(node);
        };
        Bench { setup: self, cluster: Cluster::over(executor, self.nodes, connect, tune), bus, sent }
    }
}

type BenchCluster<const SEAL: usize> = Cluster<Link<SEAL>, { 256 * 1024 }, { 64 * 1024 }>;

pub struct Bench<const SEAL: usize> {
    pub setup: Setup,
    pub bus: Bus,
    pub sent: Sent,
    cluster: BenchCluster<SEAL>,
}

impl<const SEAL: usize> Deref for Bench<SEAL> {
    type Target = BenchCluster<SEAL>;

    fn deref(&self) -> &Self::Target {
        &self.cluster
    }
}

impl<const SEAL: usize> Bench<SEAL> {
    pub fn can_status(&self, node: usize) -> CanStatus {
        self.node(node).transport().link().status()
    }

    pub fn power_off(&self, node: usize) {
        self.kill(node);
        self.bus.wires().controllers[node] = None;
    }

    /// Returns the frames a second and the share of the bus in percent, while no command is sent.
    pub async fn idle_traffic(&self) -> (f64, f64) {
        self.sleep(ms(3000)).await;
        let before = self.bus.wires().traffic;
        self.sleep(ms(4000)).await;
        let Traffic { frames, busy } = self.bus.wires().traffic;
        ((frames - before.frames) as f64 / 4.0, (busy - before.busy) as f64 / 4e7)
    }

    /// Returns the same for a cluster that has just started.
    pub fn idle(&self) -> (f64, f64) {
        self.run(async {
            self.leader().await;
            self.idle_traffic().await
        })
    }

    /// Returns the median of the frames from a command to 40 ms after its response. A follower
    /// sends its commands in a session.
    pub fn frames_of_command(&self, size: usize, from: Role) -> f64 {
        self.run(async {
            let leader = self.leader().await;
            let node = self.node(if from == Role::Leader { leader } else { (leader + 1) % 3 });
            let (mut session, mut random) = (node.session().await.unwrap(), Random::new(5));
            let mut counts = Vec::new();
            for round in 0..21 {
                self.sleep(ms(50 + 7 * round % 40)).await;
                let (before, command) = (self.bus.wires().traffic.frames, random.bytes(size));
                match from {
                    Role::Leader => _ = node.propose(&command).await.unwrap(),
                    _ => _ = session.propose(&command).await.unwrap(),
                }
                self.sleep(ms(40)).await;
                counts.push(self.bus.wires().traffic.frames - before);
            }
            counts.sort_unstable();
            counts[counts.len() / 2] as f64
        })
    }

    /// Returns the commands of 16 bytes a second that `CLIENTS` clients of the leader commit.
    pub fn speed<const CLIENTS: usize>(&self) -> f64 {
        self.run(async {
            let leader = self.node(self.leader().await);
            self.sleep(ms(300)).await;
            let (begin, each) = (self.now(), 320 / CLIENTS);
            let clients = std::array::from_fn::<_, CLIENTS, _>(|client| async move {
                let mut random = Random::new(client as u64 + 1);
                for _ in 0..each {
                    leader.propose(&random.bytes(16)).await.expect("it leads on");
                }
            });
            join_array(clients).await;
            (each * CLIENTS) as f64 * 1e6 / (self.now() - begin).0 as f64
        })
    }

    /// Cuts the power of the leader. Returns the milliseconds until another one commits a command.
    pub async fn failover(&self) -> u64 {
        let (leader, begin) = (self.leader().await, self.now());
        self.power_off(leader);
        loop {
            let next = (0..self.setup.nodes).find(|node| *node != leader && self.status(*node).role == Role::Leader);
            if let Some(next) = next
                && self.node(next).propose(b"on").await.is_ok()
            {
                return (self.now() - begin).0 / 1000;
            }
            self.sleep(ms(1)).await;
        }
    }

    /// Lets a client on each of three nodes send commands until `meanwhile` ends. Then checks that
    /// all nodes have applied each confirmed command once, and returns their number.
    pub async fn with_clients(&self, meanwhile: impl Future<Output = ()>) -> usize {
        let (confirmed, next) = (&std::cell::RefCell::new(Vec::new()), &Cell::new(self.now().0 as u32));
        let clients = [0, 1, 2].map(|node| async move {
            let mut random = Random::new(self.setup.seed * 10 + node as u64);
            loop {
                self.sleep(ms(20)).await;
                // The node may have lost power.
                let Either::First(Ok(mut session)) = select(self.node(node).session(), self.sleep(ms(2000))).await
                else {
                    continue;
                };
                let len = random.below(40);
                for _ in 0..20 {
                    let command = [next.replace(next.get() + 1).to_le_bytes().to_vec(), random.bytes(len)].concat();
                    let Either::First(Ok(_)) = select(session.propose(&command), self.sleep(ms(2000))).await else {
                        break;
                    };
                    confirmed.borrow_mut().push(command);
                    self.sleep(ms(random.below(80) as u64)).await;
                }
            }
        });
        select(join_array(clients), meanwhile).await;
        let leader = loop {
            let leader = self.leader().await;
            if self.node(leader).propose(b"the end").await.is_ok() {
                break leader;
            }
        };
        self.agree_with(leader).await;
        for applied in (0..self.setup.nodes).map(|node| self.applied(node)) {
            let once = |command: &Vec<u8>| applied.iter().filter(|other| *other == command).count() == 1;
            assert!(confirmed.borrow().iter().all(once), "{:?}", self.setup);
        }
        confirmed.borrow().len()
    }
}
