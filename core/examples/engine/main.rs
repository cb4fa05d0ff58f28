//! Three nodes in one process replicate a counter. The leader loses power, the others continue,
//! and it catches up from a snapshot.
#![allow(unreachable_pub, reason = "the modules are written as a library")]

mod engine;
mod ports;
mod ram;

use std::hash::{BuildHasher, RandomState};

use engine::Engine;
use ports::{Application, Halt, STATE};
use quoring_core::{ClusterId, Config, Duration, EntryId, Event, Instant, NodeId, NodeSet};
use ram::{Outbox, RamStorage};

const VOTERS: NodeSet = NodeSet::first(3);

type Node = Engine<'static, RamStorage, Outbox, Counter>;

/// The application: each command adds its bytes to a sum.
struct Counter(u64);

impl Application for Counter {
    fn apply(&mut self, _: EntryId, command: &[u8]) {
        self.0 += command.iter().map(|&byte| u64::from(byte)).sum::<u64>();
    }

    fn save(&self, buffer: &mut [u8; STATE]) -> usize {
        buffer[..8].copy_from_slice(&self.0.to_le_bytes());
        8
    }

    fn restore(&mut self, state: &[u8]) {
        self.0 = u64::from_le_bytes(state.try_into().expect("`save` wrote 8 bytes"));
    }
}

fn main() -> Result<(), Halt> {
    let (mut nodes, mut now) = (Vec::new(), Instant(0));
    for id in VOTERS.iter() {
        nodes.push(start(id, RamStorage::default(), now)?);
    }
    count_to(10, &mut nodes, &mut now)?;

    let leader = nodes.iter().position(|engine| engine.node.raft.leads().is_some());
    let stopped = nodes.remove(leader.expect("a leader was elected"));
    let id = id_of(&stopped);
    println!("node {id} loses power");
    count_to(100, &mut nodes, &mut now)?;

    println!("node {id} restarts");
    nodes.push(start(id, stopped.storage, now)?);
    count_to(100, &mut nodes, &mut now)
}

fn start(id: NodeId, storage: RamStorage, now: Instant) -> Result<Node, Halt> {
    let seed = RandomState::new().hash_one(id);
    let config = Config { seed, ..Config::new(id, ClusterId(7), VOTERS) };
    // In firmware, this memory is a static.
    let memory = Box::leak(Box::default());
    Engine::start(memory, &config, (storage, Outbox::new(), Counter(0)), now)
}

/// Runs the nodes for ten simulated seconds, in which the leader raises the counter to `target`.
fn count_to(target: u64, nodes: &mut [Node], now: &mut Instant) -> Result<(), Halt> {
    for _ in 0..1000 {
        *now = *now + Duration::from_millis(10);
        for engine in nodes.iter_mut() {
            let raft = &mut engine.node.raft;
            // Blank nodes wait for this call. In a product, an operator confirms the first start.
            _ = raft.commission(*now);
            // Followers refuse commands. The leader proposes one at a time.
            if engine.application.0 < target && raft.applied() == raft.status().last {
                _ = raft.propose(*now, &[1]);
            }
            engine.poll(*now)?;
            print_events(engine);
        }
        let sent: Outbox = nodes.iter_mut().flat_map(|engine| engine.network.drain(..)).collect();
        for (to, message) in sent {
            if let Some(engine) = nodes.iter_mut().find(|engine| id_of(engine) == to) {
                engine.receive(*now, &message)?;
            }
        }
    }
    assert!(nodes.iter().all(|engine| engine.application.0 == target));
    println!("{} nodes have counted to {target}", nodes.len());
    Ok(())
}

fn print_events(engine: &mut Node) {
    while let Some(event) = engine.node.raft.poll_event() {
        if let Event::BecameLeader { .. } | Event::SnapshotInstalled { .. } = event {
            println!("node {}: {event}", id_of(engine));
        }
    }
}

fn id_of(engine: &Node) -> NodeId {
    engine.node.raft.status().id
}
