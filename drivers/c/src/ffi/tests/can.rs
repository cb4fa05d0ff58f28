//! Boards in C and in Rust on the model of a CAN bus, with the frames that the guide promises.

mod c_board;

use quoring::mutex::NoopRawMutex;
use quoring::transport::can::{Can, CanBuffers, CanConfig, SealedCan};
use quoring::transport::sealed::SipMac;
use quoring::{Config, NodeSet};
use quoring_kit::can_bus::{Bus, Controller, Format, Port};
use quoring_kit::{
    Boxed, CLUSTER, Drive, MIXED, Nodes, Random, clock, executor, leak, ms, node_id, reset_time, sleep, until,
};

use self::c_board::CBoard;

const FIRST_ID: u16 = 0x680;
const BIT_RATE: u32 = 500_000;
const DATA_BIT_RATE: u32 = 2_000_000;
const KEY: &[u8; 16] = b"sixteen bytes...";
const DRIFT: u32 = 200;
const WITNESS: usize = 2;

/// The settings that all three boards have.
#[derive(Clone, Copy, Default, Debug)]
struct Setup {
    is_fd: bool,
    has_lease: bool,
    has_key: bool,
    has_witness: bool,
}

struct Cluster {
    bus: &'static Bus,
    /// All three ids. Those of the boards in C are off.
    in_rust: Nodes<MIXED>,
    in_c: Vec<CBoard>,
}

impl Setup {
    fn start(self, ids_in_c: &[usize]) -> Cluster {
        reset_time();
        let bus = Bus::start(executor(), BIT_RATE.into(), 0, 1);
        let nodes = quoring_kit::Setup::over(move |id| self.transport(id, self.port(bus, id)));
        let in_rust = nodes.tune(move |config| *config = self.config(config.id.get().into())).start();
        ids_in_c.iter().for_each(|id| in_rust[*id].kill());
        let in_c = ids_in_c.iter().map(|id| CBoard::start(self, self.port(bus, *id))).collect();
        sleep(ms(10_000));
        Cluster { bus, in_rust, in_c }
    }

    fn config(self, id: usize) -> Config {
        let mut config = Config { without_commissioning: true, ..Config::new(node_id(id), CLUSTER, NodeSet::first(3)) };
        config.lease_drift = self.has_lease.then_some(DRIFT);
        config.witness = self.has_witness.then_some(node_id(WITNESS));
        config.seed = 8 + id as u64;
        config
    }

    fn port(self, bus: &'static Bus, id: usize) -> Port {
        let format = if self.is_fd { Format::Fd(DATA_BIT_RATE.into()) } else { Format::Classic };
        bus.attach(id, Controller::new(|_| true), format)
    }

    fn transport(self, id: usize, port: Port) -> Boxed {
        let classic = CanConfig::standard(FIRST_ID, BIT_RATE);
        let bus = if self.is_fd { classic.with_fd().with_data_bit_rate(DATA_BIT_RATE) } else { classic };
        let config = self.config(id);
        let buffers = leak(CanBuffers::<256, 2>::new());
        let can = Can::<NoopRawMutex, _, _>::new(port, clock(), &config, bus, buffers).unwrap();
        if self.has_key {
            return Boxed::new(SealedCan::<_, _, _, 2>::new(can, clock(), &config, SipMac, *KEY).unwrap());
        }
        Boxed::new(can)
    }

    /// Checks a number of frames against a row of the published table.
    #[track_caller]
    fn assert_promised(self, row: &str, frames: u64) {
        let mut lines = include_str!("../../../../../benches/reports/can-traffic.md").lines();
        let cells = lines.find_map(|line| line.strip_prefix(&format!("| {row} |"))).unwrap();
        let promised = cells.split('|').nth(if self.is_fd { 3 } else { 1 }).unwrap().trim().parse().unwrap();
        assert!((1..=promised).contains(&frames), "{row}: {frames} frames instead of {promised} with {self:?}");
    }
}

impl Cluster {
    fn hand_over_to(&self, id: usize) {
        self.in_c.iter().for_each(|board| board.transfer(id));
        if let Some(leader) = self.in_rust.iter().find(|node| node.leads() && node.number != id) {
            leader.transfer(Some(node_id(id))).wait().unwrap();
        }
        sleep(ms(5000));
        assert_eq!(usize::from(self.in_c[0].status().leader), id);
    }

    fn idle_frames(&self) -> u64 {
        self.bus.take_traffic();
        sleep(ms(4000));
        self.bus.take_traffic().frames / 4
    }

    /// Returns the median of the frames for a command of the first board in C.
    fn frames_of_command(&self, send: fn(&CBoard, &[u8])) -> u64 {
        let mut random = Random::new(5);
        let mut counts: [_; 21] = std::array::from_fn(|round| {
            sleep(ms(50 + 7 * round as u64 % 40));
            self.bus.take_traffic();
            self.in_c[0].commit(&random.bytes(15), send);
            sleep(ms(40));
            self.bus.take_traffic().frames
        });
        counts.sort_unstable();
        counts[10]
    }
}

#[test]
fn an_idle_cluster_of_both_languages_has_the_frames_of_the_guide() {
    for (row, has_lease, has_key) in [
        ("idle, a second", false, false),
        ("idle with output lease", true, false),
        ("idle with authentication", false, true),
        ("idle with authentication and lease", true, true),
    ] {
        for is_fd in [false, true] {
            let setup = Setup { is_fd, has_lease, has_key, has_witness: false };
            let cluster = setup.start(&[0, 1]);
            for leader in [0, 2] {
                cluster.hand_over_to(leader);
                setup.assert_promised(row, cluster.idle_frames());
            }
        }
    }
}

#[test]
fn commands_from_c_have_the_frames_of_the_guide() {
    for is_fd in [false, true] {
        let setup = Setup { is_fd, ..Setup::default() };
        let cluster = setup.start(&[0]);
        cluster.hand_over_to(0);
        setup.assert_promised("16 bytes from the leader", cluster.frames_of_command(CBoard::propose_in_term));
        setup.assert_promised("16 bytes from the leader", cluster.frames_of_command(CBoard::submit));
        cluster.hand_over_to(1);
        setup.assert_promised("16 bytes from a follower", cluster.frames_of_command(CBoard::submit));
        assert_eq!(cluster.in_rust[2].applied().len(), 3 * 21);
    }
}

#[test]
fn a_witness_in_c_serves_nodes_in_rust() {
    for has_key in [false, true] {
        let cluster = Setup { has_key, has_witness: true, ..Setup::default() }.start(&[WITNESS]);
        let leader = cluster.in_rust.leader();
        leader.commit(b"first");
        leader.kill();
        let survivor = cluster.in_rust[1 - leader.number];
        until(|| survivor.leads());
        survivor.commit(b"second");
        assert_eq!(survivor.applied().len(), 2);
    }
}

#[test]
fn a_witness_in_rust_serves_nodes_in_c() {
    for has_key in [false, true] {
        let cluster = Setup { has_key, has_witness: true, ..Setup::default() }.start(&[0, 1]);
        let leader = usize::from(cluster.in_c[0].status().leader);
        let survivor = &cluster.in_c[1 - leader];
        survivor.commit(b"first", CBoard::submit);
        cluster.in_c[leader].power_off();
        survivor.commit(b"second", CBoard::submit);
        assert_eq!(usize::from(survivor.status().leader), 1 - leader);
    }
}
