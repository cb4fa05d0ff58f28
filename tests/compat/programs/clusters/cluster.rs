//! Three polled nodes of either version, with a typed state on FRAM.

use std::cell::RefCell;
use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::{NOW, Stage, new, old};

pub const FRAME: usize = 128;
pub const FRAM: u32 = 16 * 1024;
const OLD: Version = old::node::start;
const NEW: Version = new::node::start;

type Version = fn(usize, Option<Vec<u8>>, Stage) -> Box<dyn Node>;

thread_local! {
    pub static INBOXES: RefCell<[VecDeque<Vec<u8>>; 3]> = RefCell::default();
}

/// Its encoding has more than 320 bytes, so a snapshot needs several messages.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Plant {
    limits: [[u32; 32]; 2],
    litres: u32,
    valve: Option<u8>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub enum Command {
    Add(u32),
    SetLimit { sensor: u8, value: u32 },
    Open(u8),
    Close,
}

impl Plant {
    pub const INITIAL: Self = Self { limits: [[u32::MAX; 32]; 2], litres: 0, valve: None };

    pub fn execute(&mut self, command: Command) -> u32 {
        match command {
            Command::Add(litres) => self.litres += litres,
            Command::SetLimit { sensor, value } => {
                self.limits.as_flattened_mut()[usize::from(sensor)] = value;
            }
            Command::Open(percent) => self.valve = Some(percent),
            Command::Close => self.valve = None,
        }
        self.litres
    }
}

/// A node of either version.
pub trait Node {
    fn poll(&mut self) -> Result<(), String>;
    fn submit(&mut self, command: Command);
    fn reply(&mut self) -> Option<u32>;
    fn transfer(&mut self, to: usize);
    fn plant(&self) -> &Plant;
    fn report(&self) -> Report;
    fn image(&self) -> Vec<u8>;
}

#[derive(Clone, Copy, Default, Debug)]
pub struct Report {
    pub tolerates_failure: bool,
    pub term: u32,
    /// The index up to which the log is purged.
    pub start: u64,
    pub snapshot: u64,
    pub applied: u64,
    /// The last index of the newest snapshot that the node has received since its start.
    pub installed: Option<u64>,
}

struct Cluster {
    nodes: [Box<dyn Node>; 3],
    stage: Stage,
    /// The state after all commands, computed without a node.
    expected: Plant,
    commands: u32,
}

impl Cluster {
    /// Starts three blank nodes, and sends commands until their logs are purged.
    fn new(version: Version, stage: Stage) -> Self {
        INBOXES.take();
        let nodes = [0, 1, 2].map(|id| version(id, None, stage));
        let mut cluster = Self { nodes, stage, expected: Plant::INITIAL, commands: 0 };
        cluster.settle();
        cluster.work();
        cluster.lead(0);
        cluster
    }

    /// Installs a version node by node. Each node then leads for some commands.
    fn install_on_all(&mut self, version: Version) {
        for id in [2, 1, 0] {
            self.restart(id, version);
            self.work();
            self.lead(id);
            self.work();
        }
    }

    /// Passes a snapshot from the updated node 0 to a released node, and on to an updated one.
    fn relay_through_released_node(&mut self) {
        self.lead(0);
        // After a fresh snapshot, the next one is not due before the released node has sent it.
        let snapshot = self.nodes[0].report().snapshot;
        while self.nodes[0].report().snapshot == snapshot {
            self.send();
        }
        let received = self.replace(1, OLD);
        self.restart(1, OLD);
        self.lead(1);
        assert_eq!(self.replace(2, NEW), received, "the leader has saved another snapshot");
        self.restart(2, NEW);
        self.work();
    }

    /// Restarts a node on its FRAM. It must not need a snapshot from the leader.
    fn restart(&mut self, id: usize, version: Version) {
        self.nodes[id] = version(id, Some(self.nodes[id].image()), self.stage);
        self.settle();
        assert_eq!(self.nodes[id].report().installed, None, "node {id} has lost its log");
    }

    /// Replaces a follower by a blank node. Returns the last index of the snapshot that it gets.
    fn replace(&mut self, id: usize, version: Version) -> u64 {
        let term = self.nodes[id].report().term;
        self.nodes[id] = version(id, None, self.stage);
        self.settle();
        let report = self.nodes[id].report();
        assert_eq!(report.term, term, "the leader has changed");
        report.installed.expect("a snapshot transfer")
    }

    fn lead(&mut self, id: usize) {
        let leader = self.leader().expect("a leader");
        if leader != id {
            self.nodes[leader].transfer(id);
            self.settle();
        }
        assert_eq!(self.leader(), Some(id));
    }

    /// Sends commands from all nodes, until each node has purged all earlier entries.
    fn work(&mut self) {
        let applied = self.nodes[0].report().applied;
        while self.nodes.iter().any(|node| node.report().start <= applied) {
            self.send();
        }
        self.settle();
    }

    fn send(&mut self) {
        self.commands += 1;
        let number = self.commands;
        assert!(number < 5000, "a node saves no snapshot, or does not purge its log");
        let command = match number % 5 {
            0 => Command::Open(number as u8),
            1 => Command::Add(number),
            2 => Command::Close,
            _ => Command::SetLimit { sensor: (number % 64) as u8, value: !number },
        };
        let id = number as usize % 3;
        self.nodes[id].submit(command);
        let reply = self.until(|cluster| cluster.nodes[id].reply());
        assert_eq!(reply, self.expected.execute(command));
    }

    /// Waits for full redundancy, for at least a second. Each node must have the expected state.
    fn settle(&mut self) {
        let end = NOW.get() + 1_000_000;
        self.until(|cluster| {
            let [a, b, c] = cluster.nodes.each_ref().map(|node| node.report().applied);
            cluster.leader().filter(|_| NOW.get() >= end && a == b && b == c)
        });
        for (id, node) in self.nodes.iter().enumerate() {
            assert_eq!(node.plant(), &self.expected, "node {id}");
        }
    }

    fn until<T>(&mut self, mut found: impl FnMut(&mut Self) -> Option<T>) -> T {
        for _ in 0..30_000 {
            self.step().expect("running nodes");
            if let Some(value) = found(self) {
                return value;
            }
        }
        panic!("not within a minute: {:#?}", self.nodes.each_ref().map(|node| node.report()))
    }

    fn step(&mut self) -> Result<(), String> {
        NOW.set(NOW.get() + 2000);
        for (id, node) in self.nodes.iter_mut().enumerate() {
            node.poll().map_err(|error| format!("node {id}: {error}"))?;
        }
        Ok(())
    }

    fn leader(&self) -> Option<usize> {
        self.nodes.iter().position(|node| node.report().tolerates_failure)
    }
}

mod update {
    use super::*;

    fn update_and_roll_back(stage: Stage) {
        let mut cluster = Cluster::new(OLD, stage);
        cluster.install_on_all(NEW);
        cluster.relay_through_released_node();
        cluster.install_on_all(OLD);
    }

    #[test]
    fn nodes_update_exchange_snapshots_and_roll_back() {
        update_and_roll_back(Stage::First);
    }

    #[test]
    fn nodes_in_a_trial_update_exchange_snapshots_and_roll_back() {
        update_and_roll_back(Stage::Trial);
    }

    #[test]
    fn a_cluster_that_the_working_tree_has_started_rolls_back() {
        for stage in [Stage::First, Stage::Trial] {
            Cluster::new(NEW, stage).install_on_all(OLD);
        }
    }
}
