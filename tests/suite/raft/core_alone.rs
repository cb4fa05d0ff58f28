//! The driver on the front page of `quoring-core`, with faults.

#[expect(unreachable_pub, reason = "the page shows it as a library")]
#[path = "../../../core/doc/driver.rs"]
mod driver;

use quoring_core::{ClusterId, Config, Duration, Instant, NodeId, NodeSet, Opened};
use quoring_kit::Random;

use self::driver::{Board, Memory};

const NODES: NodeSet = NodeSet::first(3);
const STEP: Duration = Duration::from_millis(10);

#[derive(Default)]
struct Computer {
    log: Vec<u8>,
    is_full: bool,
    sent: Vec<(NodeId, Vec<u8>)>,
    applied: Vec<Vec<u8>>,
}

impl Board for Computer {
    fn log(&self) -> &[u8] {
        &self.log
    }

    fn append(&mut self, records: &[u8]) -> bool {
        if !self.is_full {
            self.log.extend(records);
        }
        !self.is_full
    }

    fn send(&mut self, to: NodeId, message: &[u8]) {
        self.sent.push((to, message.to_vec()));
    }

    fn apply(&mut self, command: &[u8]) {
        self.applied.push(command.to_vec());
    }
}

struct Cluster {
    computers: [Computer; 3],
    /// `None` while the power is off.
    nodes: [Option<Opened<'static>>; 3],
    /// The longest sequence of commands that any node has applied.
    agreed: Vec<Vec<u8>>,
    now: Instant,
    random: Random,
    /// One of this many messages is lost; none if it is 0.
    loss: usize,
}

impl Cluster {
    fn new(seed: u64) -> Self {
        let (computers, nodes, agreed, now) = Default::default();
        let mut cluster = Self { computers, nodes, agreed, now, random: Random::new(seed), loss: 0 };
        (0..3).for_each(|node| cluster.start(node));
        cluster
    }

    fn start(&mut self, node: usize) {
        let (id, seed) = (NodeId::new(node as u8).unwrap(), self.random.below(1 << 30) as u64);
        let config = Config { seed, ..Config::new(id, ClusterId(7), NODES) };
        let memory = Box::leak(Box::new(Memory::new()));
        self.computers[node].applied.clear();
        self.nodes[node] = Some(driver::start(memory, &config, &self.computers[node], self.now).unwrap());
    }

    /// Offers a new command to all nodes. Its length is random, up to the limit.
    fn propose(&mut self) {
        for node in self.nodes.iter_mut().flatten() {
            let length = 1 + self.random.below(node.raft.command_limit());
            let _ = node.raft.propose(self.now, &self.random.bytes(length));
        }
    }

    fn run(&mut self, steps: usize) {
        for _ in 0..steps {
            self.now = self.now + STEP;
            (0..3).for_each(|node| self.poll(node));
        }
    }

    fn poll(&mut self, node: usize) {
        let (Some(node), computer) = (&mut self.nodes[node], &mut self.computers[node]) else { return };
        driver::poll(node, computer, self.now);
        node.raft.assert_invariants();
        assert_eq!(node.raft.is_halted(), computer.is_full && node.flusher.pending());
        assert!(computer.applied.iter().zip(&self.agreed).all(|(own, agreed)| own == agreed));
        self.agreed.extend(computer.applied.iter().skip(self.agreed.len()).cloned());
        for (to, message) in std::mem::take(&mut computer.sent) {
            let to = usize::from(to.get());
            if let Some(node) = self.nodes[to].as_mut().filter(|_| !self.random.one_in(self.loss)) {
                driver::receive(node.raft, &self.computers[to], self.now, &message);
            }
        }
    }

    fn all_agree(&self) -> bool {
        self.computers.iter().all(|computer| computer.applied == self.agreed)
    }
}

#[test]
fn nodes_agree_despite_lost_messages_and_power_cuts() {
    for seed in 1..=10 {
        let mut cluster = Cluster { loss: 10, ..Cluster::new(seed) };
        for _ in 0..300 {
            let node = cluster.random.below(3);
            match cluster.nodes[node] {
                Some(_) if cluster.random.one_in(20) => cluster.nodes[node] = None,
                None if cluster.random.one_in(5) => cluster.start(node),
                _ => cluster.propose(),
            }
            cluster.run(20);
        }
        cluster.loss = 0;
        (0..3).for_each(|node| cluster.start(node));
        cluster.run(1000);
        assert!(cluster.agreed.len() > 50 && cluster.all_agree(), "seed {seed}: {}", cluster.agreed.len());
    }
}

#[test]
fn a_blank_board_gets_the_log_and_a_new_generation() {
    let mut cluster = Cluster::new(1);
    cluster.run(500);
    cluster.propose();
    cluster.run(10);
    cluster.computers[1] = Computer::default();
    cluster.start(1);
    cluster.run(1000);
    assert!(cluster.agreed.len() == 1 && cluster.all_agree());
    assert!(cluster.nodes.iter().flatten().all(|node| node.raft.generations().as_bytes() == [0, 1]));
}

#[test]
fn a_record_that_was_not_stored_does_not_count() {
    let mut cluster = Cluster::new(1);
    cluster.run(500);
    for (node, computer) in cluster.nodes.iter().flatten().zip(&mut cluster.computers) {
        computer.is_full = node.raft.leads().is_none();
    }
    cluster.propose();
    cluster.run(500);
    assert!(cluster.agreed.is_empty());
    assert_eq!(cluster.nodes.iter().flatten().filter(|node| node.raft.is_halted()).count(), 2);
}
