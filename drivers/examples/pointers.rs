//! A follower sends a stream of commands, and shows the four pointers of its ring as they move.
//!
//! ```text
//! cargo run -p quoring --example pointers
//! ```
//!
//! An entry is *accepted* into RAM, *flushed* to this node's flash, *committed* when most nodes
//! have flushed it, and *applied* by your code. Three nodes run in one process, in virtual time.

use std::cell::Cell;
use std::error::Error;

use quoring::mutex::NoopRawMutex;
use quoring::state::{ByteState, Response};
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::testing::{Executor, VirtualClock};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{ClusterId, Config, Duration, Node, NodeId, NodeSet, Platform, Resources, Role, UpdateError, resources};

const FRAME: usize = 128;

type Network = MemoryNetwork<NoopRawMutex, 3, FRAME, 8>;

struct Host;

impl Platform for Host {
    type Mutex = NoopRawMutex;
    type Store = PagedLog<Ram<1024, 8>, 8, 4, FRAME>;
    type Transport = MemoryTransport<'static, NoopRawMutex, FRAME, 8>;
    type Clock = VirtualClock;
}

fn main() -> Result<(), Box<dyn Error>> {
    let (executor, network) = (Executor::default(), &*Box::leak(Box::default()));
    let nodes = NodeSet::first(3).iter().map(|id| start(id, &executor, network)).collect::<Result<Vec<_>, _>>()?;
    executor.run(executor.sleep(Duration::from_millis(5000))); // the nodes elect a leader
    let follower = *nodes.iter().find(|node| node.status().role == Role::Follower).ok_or("no follower")?;

    println!("applied committed flushed accepted");
    let shown = Cell::new([0; 4]);
    // The executor calls this whenever a task has run.
    executor.check(move || {
        let status = follower.status();
        let pointers = [status.applied, status.committed, status.durable, status.last].map(|index| index.0);
        if shown.replace(pointers) != pointers {
            let [applied, committed, flushed, accepted] = pointers;
            println!("{applied:7} {committed:9} {flushed:7} {accepted:8}");
        }
    });

    executor.run(async {
        let mut stream = follower.stream().await?;
        let mut sent = 0;
        for command in ["open", "half", "close"] {
            sent = stream.push(&[command.as_bytes()]).await?; // does not wait for earlier commands
        }
        stream.until_applied(sent).await?;
        println!("{sent} commands have taken effect, in order");
        Ok(())
    })
}

/// Starts a node. Each of its tasks runs by itself, so that you see the pointers move one by one.
fn start(id: NodeId, executor: &Executor, network: &'static Network) -> Result<Node<'static, Host>, Box<dyn Error>> {
    let mut config = Config::new(id, ClusterId::derive(b"pointers"), NodeSet::first(3));
    config.without_commissioning = true; // the logs are in RAM, so each start is the first
    let owner = Owner { cluster: config.cluster, node: id };
    let store = PagedLog::new(Ram::new(), owner, Layout { log_pages: 8, snapshot_pages: 0 })?;
    let link = network.endpoint(id).ok_or("no such node")?;
    let memory: &mut resources!(Host, nodes: 3, frame: FRAME) = Box::leak(Box::new(Resources::new()));
    let (node, mut committed, runner) = executor.run(quoring::new(config, store, link, executor.clock(), memory))?;

    let tasks = runner.split();
    executor.client(tasks.receiver.run()); // on a follower, moves `accepted` and `committed`
    executor.client(tasks.log_writer.run()); // moves `flushed`
    executor.client(tasks.ticker.run());
    for replicator in tasks.replicators {
        executor.client(replicator.run());
    }
    executor.spawn(async move {
        let mut state = ByteState::new([], |_, _| Response::EMPTY);
        loop {
            match committed.update(&mut state).await {
                Ok(()) => {} // `applied` has moved
                Err(UpdateError::Halted(halt)) => break eprintln!("{halt}"),
                Err(error) => eprintln!("{error}"), // the node continues
            }
        }
    });
    Ok(node)
}
