//! The bytes of health frames and of the guard, and plain nodes on two links in virtual time.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::Poll;

use quoring::guard::{Device, Guard};
use quoring::mutex::NoopRawMutex;
use quoring::plain::{Link, PlainNode, PlainResources, Received, Sending, Uptime, WaitReports};
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::transport::redundant::{Redundant, Side};
use quoring::{
    ByteState, Capabilities, Cause, ClusterId, CommissionError, Config, Diagnosis, Duration, Health, Instant,
};
use quoring::{NodeId, NodeSet, Response, Role, Trouble, Wait};

static MICROSECONDS: AtomicU64 = AtomicU64::new(0);
/// The number of the link that is cut; 0 for none.
static CUT: AtomicU64 = AtomicU64::new(0);

struct Wire(u64, MemoryTransport<'static, NoopRawMutex, 128, 16>);

impl Link for Wire {
    fn try_send(&mut self, peer: NodeId, frame: &[u8]) -> Sending {
        if CUT.load(Relaxed) == self.0 { Sending::Taken } else { self.1.try_send(peer, frame) }
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        self.1.try_receive(buffer)
    }
}

type Board = PlainNode<'static, PagedLog<Ram<1024, 7>, 5, 4, 128>, Redundant<Wire, Wire, Uptime, 2>, Uptime>;

fn now() -> Instant {
    Instant(MICROSECONDS.load(Relaxed))
}

fn keep<T>(value: T) -> &'static mut T {
    Box::leak(Box::new(value))
}

fn id(number: u8) -> NodeId {
    NodeId::new(number).unwrap()
}

fn run(boards: &mut [(Board, Diagnosis)], milliseconds: u64) {
    for step in 0..milliseconds {
        for (node, diagnosis) in &mut *boards {
            node.poll(&mut ByteState::new([0], |_: &mut [u8; 1], _: &[u8]| Response::EMPTY)).expect("a running node");
            if step % 100 == 0 {
                node.diagnose(diagnosis);
            }
        }
        MICROSECONDS.fetch_add(1000, Relaxed);
    }
}

fn nodes() {
    let networks = [(); 2].map(|()| &*keep(MemoryNetwork::<NoopRawMutex, 3, 128, 16>::new()));
    let mut boards = [0, 1, 2].map(|number| {
        let mut config = Config::new(id(number), ClusterId(7), NodeSet::first(3));
        (config.election_timeout, config.heartbeat_interval) = (Duration::from_millis(100), Duration::from_millis(10));
        (config.lease_drift, config.seed) = (Some(1000), 1 + u64::from(number));
        let [first, second] = [1, 2].map(|link| Wire(link, networks[link as usize - 1].endpoint(config.id).unwrap()));
        let links = keep(Redundant::new(first, second, Uptime(now), &config).unwrap());
        let store = keep(PagedLog::new(Ram::new(), Owner::new(config.cluster, config.id), Layout::new(5, 1)).unwrap());
        let mut node =
            Board::start(&config, store, links, Uptime(now), keep(PlainResources::<128, 16, 2, 128>::new())).unwrap();
        node.require_commission();
        node.prefer_leader(Some(id(2)));
        (node, Diagnosis::new())
    });
    let mut reports = WaitReports::new();
    let report = (0..20).find_map(|_| {
        run(&mut boards, 100);
        boards[1].0.report_wait(&mut reports)
    });
    let report = report.expect("a report");
    assert!(matches!(report.wait, Some(Wait::Commission { node }) if node == id(0)));
    assert_eq!(boards[1].1.present(), Trouble { cause: Cause::COMMISSION, nodes: NodeSet::first(1) });
    assert_eq!(
        [1, 0, 0].map(|number| boards[number].0.commission()),
        [Err(CommissionError::OtherNode { node: id(0) }), Ok(()), Err(CommissionError::NotWaiting)]
    );
    run(&mut boards, 3000);
    CUT.store(1, Relaxed);
    let request = boards[0].0.check_firmware(Capabilities::ALL).unwrap();
    run(&mut boards, 1000);
    assert_eq!(boards[0].0.result(request), Poll::Ready(Ok(Response::EMPTY)));
    let (leader, diagnosis) = &mut boards[2];
    assert_eq!(leader.health(diagnosis).encode(), [0x5A, 0x0F, 0, 17, 3, 17, 1, 8]);
    assert!(diagnosis.lasts() && diagnosis.last().cause == Cause::FIRST_LINK && diagnosis.count() == 1);
    assert!(leader.link().status(Side::First).missing == NodeSet::first(2));
    assert!(leader.link().status(Side::Second).works());
}

fn frames() {
    let (bytes, peers) = ([0x48, 0x1C, 0x06, 0x29, 0x06, 0x29, 0x03, 0x10], NodeSet::from_bits(6));
    let (present, last) =
        (Trouble { cause: Cause::NO_LEADER, nodes: peers }, Trouble { cause: Cause(41), nodes: NodeSet::from_bits(2) });
    let health = Health {
        id: id(0),
        role: Role::PreCandidate,
        is_fit: false,
        holds_lease: false,
        uses_lease: true,
        missing: peers,
        present,
        lasts: true,
        last,
        count: 3,
        frame: 256,
    };
    assert_eq!((Health::decode(&bytes), health.encode()), (Some(health), bytes));

    // A released board has made these headers, with the token 7, and a released actuator the time.
    let (mut guard, mut device) = (Guard::new(100, 3000, 0x12_3000), Device::new());
    assert_eq!(guard.time(0x456), [0x56, 0x34, 0x12]);
    assert!(guard.accept([7, 0x60, 0x34, 0x12], 0x470));
    assert!(!guard.accept([6, 0x68, 0x34, 0x12], 0x470), "an older token");
    assert!(!guard.accept([7, 0x68, 0x34, 0x12], 0x4D0), "a late frame");
    assert!(guard.is_live(3000) && !guard.is_live(4200));
    device.hear([0x56, 0x34, 0x12], 70_000);
    assert!(matches!(device.header(0x107, 70_016), Some([7, 0x5E..=0x66, 0x34, 0x12])));
    assert!(device.header(0, 70_016).is_none());
}

fn main() {
    frames();
    nodes();
}
