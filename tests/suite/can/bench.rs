//! A cluster on the model of the bus, and what can be measured on it.

use std::ops::Deref;

use embassy_futures::join::join_array;
use embassy_futures::select::{Either, select};

use crate::link::Sent;
use crate::*;

/// A bus and the settings of its cluster.
#[derive(Clone, Copy, Debug)]
pub struct Setup {
    pub nodes: usize,
    pub bit_rate: u32,
    pub format: Format,
    pub is_extended: bool,
    /// The first identifier of the cluster, if it is not the usual one for its length.
    pub first_id: Option<u32>,
    /// The share of the bus that other devices use, in percent.
    pub foreign: u64,
    /// The share of the bus that the cluster states.
    pub share: Option<u8>,
    /// Whether the cluster states the bit rate for the data of CAN FD.
    pub states_data_rate: bool,
    pub lease: bool,
    /// The election timeout in milliseconds, if it is not the default.
    pub timeout: Option<u64>,
    /// The number of heartbeat intervals in `timeout`.
    pub heartbeats: u64,
    pub snapshot_after: Option<u32>,
    /// The bytes of each log. A peer gets a snapshot only if its entries were purged to free space.
    pub log: usize,
    /// Whether node 2 is a witness.
    pub has_witness: bool,
    /// Whether each node is one future. Its tasks then take turns in another order.
    pub is_one_future: bool,
    /// Whether messages are authenticated.
    pub is_sealed: bool,
    /// A rule that the transports leave out.
    pub fault: Option<CanFault>,
    pub seed: u64,
}

pub const CLASSIC: Setup = Setup {
    nodes: 3,
    bit_rate: 500_000,
    format: Format::Classic,
    is_extended: false,
    first_id: None,
    foreign: 0,
    share: None,
    states_data_rate: true,
    lease: false,
    timeout: None,
    heartbeats: 5,
    snapshot_after: None,
    log: 256 * 1024,
    has_witness: false,
    is_one_future: false,
    is_sealed: false,
    fault: None,
    seed: 1,
};

pub const FD: Setup = Setup { format: Format::Fd(2_000_000), ..CLASSIC };

/// The frames of a command of 16 bytes on classic CAN with three nodes: the entry in four segments,
/// two responses, and the commit index.
pub const LEADER_COMMAND_FRAMES: f64 = 7.0;

/// The same for a command in a session of a follower, which must forward it.
pub const FOLLOWER_COMMAND_FRAMES: f64 = 14.0;

impl Setup {
    pub const fn with_lease(self) -> Self {
        Self { lease: true, ..self }
    }

    pub const fn without_pauses(self) -> Self {
        Self { share: Some(100), ..self }
    }

    /// Returns a cluster in which a node that misses 600 commands needs a snapshot.
    pub const fn with_short_log(self) -> Self {
        Self { snapshot_after: Some(120), log: 16 * 1024, ..self }
    }

    pub const fn sealed(self) -> Self {
        Self { is_sealed: true, ..self }
    }

    /// Returns the frames a second that an idle cluster may need with the default timeouts.
    pub fn idle_frames(self) -> f64 {
        // A lease is renewed in each heartbeat interval. Without one, each second one is enough.
        let heartbeats = if self.lease { 10 } else { 5 };
        let followers = self.nodes - 1;
        // A frame has space for only one tag.
        let frames_of_leader = if self.is_sealed { followers } else { 1 };
        (heartbeats * (frames_of_leader + followers)) as f64
    }

    pub fn config(self, node: usize) -> Config {
        let mut config = Config {
            without_commissioning: true,
            ..Config::new(node_id(node), CLUSTER, NodeSet::first(self.nodes as u32))
        };
        config.lease_drift = self.lease.then_some(1000);
        config.seed = self.seed * 8 + node as u64;
        config.witness = self.has_witness.then_some(node_id(2));
        if let Some(timeout) = self.timeout {
            (config.election_timeout, config.heartbeat_interval) = (ms(timeout), ms(timeout / self.heartbeats));
        }
        config.snapshot_after = self.snapshot_after.unwrap_or(config.snapshot_after);
        if self.fault == Some(CanFault::OldNumbers) {
            config.planted = Some(quoring::Planted::NoWindow);
        }
        config
    }

    pub fn can_config(self) -> CanConfig {
        let config = if self.is_extended {
            CanConfig::extended(self.first_id.unwrap_or(0x18FF_0000), self.bit_rate)
        } else {
            CanConfig::standard(self.first_id.unwrap_or(0x680) as u16, self.bit_rate)
        };
        let config = self.share.map_or(config, |share| config.with_share(share));
        match self.format {
            Format::Classic => config,
            Format::Fd(rate) if self.states_data_rate => config.with_fd().with_data_bit_rate(rate as u32),
            Format::Fd(_) => config.with_fd(),
        }
    }

    /// Returns the identifiers of the cluster.
    pub fn ids(self) -> Vec<Id> {
        let first = self.can_config().first_id();
        (first..first + 32).map(|raw| if self.is_extended { extended(raw) } else { standard(raw as u16) }).collect()
    }

    /// Powers on a controller that accepts the identifiers of the cluster.
    pub fn port(self, place: usize, bus: &'static Bus) -> Port {
        let ids = self.ids();
        bus.attach(place, Controller::new(move |id| ids.contains(&id)), self.format)
    }

    pub fn start(self) -> Bench {
        self.start_with(Self::link)
    }

    /// Resets the time, and starts a cluster. `link` gets a controller that was just powered on.
    pub fn start_with(self, link: impl Fn(Self, usize, Port) -> Link + 'static) -> Bench {
        reset_time();
        let bus = Bus::start(executor(), self.bit_rate.into(), self.foreign, self.seed);
        self.start_on(bus, shared(), Box::new(move |node| link(self, node, self.port(node, bus))))
    }

    pub fn start_on(self, bus: &'static Bus, sent: Sent, connect: Box<dyn Fn(usize) -> Link>) -> Bench {
        let links = shared::<[Cell<Option<Link>>; 8]>();
        let nodes = quoring_kit::Setup::over(move |node| {
            let link = connect(node);
            links[node].set(Some(link));
            link.checked(sent)
        });
        let nodes = nodes.nodes(self.nodes).logs(self.log, 64 * 1024);
        let nodes = nodes.tune(move |config| *config = self.config(config.id.get().into()));
        let cluster = if self.is_one_future { nodes.in_one_future() } else { nodes }.start();
        Bench { setup: self, bus, sent, links, cluster }
    }
}

/// Checks that a cluster needs no more frames than the published figure.
#[track_caller]
pub fn assert_frames(frames: f64, promised: f64) {
    assert!(frames > 0.0, "no frames were counted");
    assert!(frames <= promised, "{frames} frames instead of {promised}");
}

/// A running cluster.
pub struct Bench {
    pub setup: Setup,
    pub bus: &'static Bus,
    pub sent: Sent,
    links: &'static [Cell<Option<Link>>; 8],
    cluster: Nodes<MIXED>,
}

impl Deref for Bench {
    type Target = Nodes<MIXED>;

    fn deref(&self) -> &Self::Target {
        &self.cluster
    }
}

impl Bench {
    pub fn can_status(&self, node: Member<MIXED>) -> CanStatus {
        (self.links[node.number].get().expect("it was started").status)()
    }

    pub fn power_off(&self, node: Member<MIXED>) {
        node.kill();
        self.bus.wires().controllers[node.number] = None;
    }

    /// Returns the frames a second and the share of the bus in percent, while no command is sent.
    pub fn idle_traffic(&self) -> (f64, f64) {
        sleep(ms(3000));
        self.bus.take_traffic();
        sleep(ms(4000));
        let traffic = self.bus.take_traffic();
        (traffic.frames as f64 / 4.0, traffic.busy as f64 / 4e7)
    }

    /// Returns the same for a cluster that has just started.
    pub fn idle(&self) -> (f64, f64) {
        self.leader();
        self.idle_traffic()
    }

    /// Returns the median of the frames from a command to 40 ms after its response. A follower
    /// sends its commands in a session.
    pub fn frames_of_command(&self, size: usize, from: Role) -> f64 {
        let leader = self.leader();
        let node = if from == Role::Leader { leader } else { self[(leader.number + 1) % 3] };
        let (mut session, mut random) = (node.open_session(), Random::new(5));
        let mut counts: [_; 21] = std::array::from_fn(|round| {
            sleep(ms(50 + 7 * round as u64 % 40));
            self.bus.take_traffic();
            let command = random.bytes(size);
            let outcome = if node == leader { node.propose(&command).wait() } else { session.propose(&command).wait() };
            outcome.expect("it leads on");
            sleep(ms(40));
            self.bus.take_traffic().frames
        });
        counts.sort_unstable();
        counts[10] as f64
    }

    /// Returns the commands of 16 bytes a second that `CLIENTS` clients of the leader commit.
    pub fn speed<const CLIENTS: usize>(&self) -> f64 {
        let leader = self.leader();
        sleep(ms(300));
        let begin = now();
        let clients = std::array::from_fn::<_, CLIENTS, _>(|client| async move {
            let mut random = Random::new(client as u64 + 1);
            for _ in 0..320 / CLIENTS {
                leader.propose(&random.bytes(16)).await.expect("it leads on");
            }
        });
        join_array(clients).wait();
        320e6 / (now() - begin).0 as f64
    }

    /// Cuts the power of the leader. Returns the milliseconds until another one commits a command.
    pub fn failover(&self) -> u64 {
        self.power_off(self.leader());
        until_every(ms(1), || self.iter().any(|node| node.leads() && node.propose(b"on").wait().is_ok())).0 / 1000
    }

    /// Lets a client on each of three nodes send commands until `meanwhile` ends. Then checks that
    /// all nodes have applied each confirmed command once, and returns their number.
    pub fn with_clients(&self, meanwhile: impl FnOnce()) -> usize {
        let (confirmed, next) = (shared::<RefCell<Vec<_>>>(), &*leak(Cell::new(now().0 as u32)));
        let (seed, pause) = (self.setup.seed, |millis| executor().sleep(ms(millis)));
        let clients = [self[0], self[1], self[2]].map(|node| async move {
            let mut random = Random::new(seed * 10 + node.number as u64);
            loop {
                pause(20).await;
                // The node may have lost power.
                let Either::First(Ok(mut session)) = select(node.session(), pause(2000)).await else { continue };
                let len = random.below(40);
                for _ in 0..20 {
                    let command = [next.replace(next.get() + 1).to_le_bytes().to_vec(), random.bytes(len)].concat();
                    let Either::First(Ok(_)) = select(session.propose(&command), pause(2000)).await else { break };
                    confirmed.borrow_mut().push(command);
                    pause(random.below(80) as u64).await;
                }
            }
        });
        let clients = join_array(clients).start();
        meanwhile();
        executor().cancel(&clients);
        while self.leader().propose(b"the end").wait().is_err() {}
        self.agree_with(self.leader());
        let applied = self[0].applied();
        let once = |command: &Vec<u8>| applied.iter().filter(|other| *other == command).count() == 1;
        assert!(confirmed.borrow().iter().all(once), "{:?}", self.setup);
        confirmed.borrow().len()
    }
}
