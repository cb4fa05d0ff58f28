//! Clients of all kinds on three nodes under random faults. No client waits forever, each
//! command takes effect at most once, acknowledged commands do, and those of a stream in order.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use quoring::{Capabilities, Config, Duration, Rejection};
use quoring_core::wire::Message;
use quoring_kit::{Client, Cluster, Mailboxes, node_id, short_or_full};

type Small = Cluster<Mailboxes, { 8 * 1024 }, { 64 * 1024 }>;

const SESSION: u8 = 1;
const STREAM: u8 = 2;
/// The first byte of a command that is refused.
const FORBIDDEN: u8 = 255;
/// The number of steps in a run.
const STEPS: usize = 120;

/// A random number generator that the test and its clients share.
#[derive(Clone)]
struct Random(Rc<RefCell<quoring_kit::Random>>);

impl Random {
    fn below(&self, limit: u64) -> u64 {
        self.0.borrow_mut().below(limit as usize) as u64
    }

    fn one_in(&self, many: u64) -> bool {
        self.below(many) == 0
    }

    /// Returns command `number` of client `name` with a random length. Some commands are forbidden.
    fn command(&self, kind: u8, number: u8, name: u32, length: u64) -> Vec<u8> {
        let mut command = vec![kind, number];
        command.extend(name.to_le_bytes());
        command.resize(6 + self.below(length) as usize, 7);
        if self.one_in(30) {
            command[0] = FORBIDDEN;
        }
        command
    }
}

/// A client, its node, and the incarnation of that node.
struct RunningClient {
    what: String,
    node: usize,
    incarnation: u32,
    client: Client<()>,
}

/// The run of one seed.
struct Run {
    cluster: Rc<Small>,
    random: Random,
    incarnations: [u32; 3],
    clients: Vec<RunningClient>,
    names: u32,
    /// Commands whose clients got a response.
    acknowledged: Rc<RefCell<Vec<Vec<u8>>>>,
}

impl Run {
    fn new(seed: u64) -> Self {
        let random = Random(Rc::new(quoring_kit::Random::new(seed).into()));
        let (leases, has_few_sessions, has_no_capabilities) = (random.one_in(2), random.one_in(3), random.one_in(10));
        let cluster = Small::sized::<256, 64, 16, 3>(move |config: &mut Config| {
            config.seed = seed;
            config.snapshot_after = 30;
            config.lease_drift = leases.then_some(1000);
            if has_few_sessions && config.id == node_id(2) {
                config.capabilities = Capabilities::ALL.with_sessions(2);
            }
            if has_no_capabilities && config.id == node_id(1) {
                config.capabilities = Capabilities::NONE;
            }
            config.admit = |command| if command.first() == Some(&FORBIDDEN) { Err(Rejection(1)) } else { Ok(()) };
        });
        if random.one_in(4) {
            cluster.links().disable_pipelining();
        }
        Self {
            cluster: Rc::new(cluster),
            random,
            incarnations: [0; 3],
            clients: Vec::new(),
            names: 0,
            acknowledged: Rc::default(),
        }
    }

    fn start_client(&mut self, what: &str, node: usize, task: impl Future<Output = ()> + 'static) {
        let client = self.cluster.client(task);
        self.clients.push(RunningClient {
            what: format!("{what} {}", self.names),
            node,
            incarnation: self.incarnations[node],
            client,
        });
    }

    /// Starts a client, or causes a fault.
    fn step(&mut self, action: usize) {
        self.names += 1;
        let node = self.random.below(3) as usize;
        match action {
            0 => (0..self.random.below(5)).for_each(|_| self.read(node)),
            1 | 2 => self.open_session(node),
            3 | 4 => self.open_stream(node),
            5 => {
                let (handle, random) = (self.cluster.node(node), &self.random);
                let to = random.one_in(2).then(|| node_id(random.below(3) as usize));
                self.start_client("transfer", node, async move { _ = handle.transfer(to).await });
            }
            6 => self.lose_frames(),
            7 => match self.random.below(3) {
                0 => self.cluster.links().isolate(node),
                1 => self.cluster.links().cut(node, (node + 1) % 3),
                _ => self.cluster.links().heal(),
            },
            8 if self.random.one_in(2) => self.cluster.application(node).stop(),
            8 => self.cluster.application(node).resume(),
            _ if self.random.one_in(3) => {
                self.cluster.reboot(node);
                self.incarnations[node] += 1;
            }
            _ => {
                if let Some(at) = self.clients.iter().position(|client| !client.client.is_done()) {
                    self.cluster.cancel(&self.clients.remove(at).client);
                }
            }
        }
    }

    fn read(&mut self, node: usize) {
        let handle = self.cluster.node(node);
        self.start_client("read", node, async move { _ = handle.read().await });
    }

    fn open_session(&mut self, node: usize) {
        let (handle, random, acknowledged, name) =
            (self.cluster.node(node), self.random.clone(), Rc::clone(&self.acknowledged), self.names);
        self.start_client("session", node, async move {
            let Ok(mut session) = handle.session().await else { return };
            for number in 0..1 + random.below(6) as u8 {
                let command = random.command(SESSION, number, name, 120);
                if session.propose(&command).await.is_ok() {
                    acknowledged.borrow_mut().push(command);
                }
            }
        });
    }

    fn open_stream(&mut self, node: usize) {
        let (handle, random, acknowledged, name) =
            (self.cluster.node(node), self.random.clone(), Rc::clone(&self.acknowledged), self.names);
        self.start_client("stream", node, async move {
            let Ok(mut stream) = handle.stream().await else { return };
            for number in 0..1 + random.below(20) as u8 {
                let command = random.command(STREAM, number, name, 100);
                let Ok(sent) = stream.send(&command).await else { return };
                if random.one_in(2) && sent.await.is_ok() {
                    acknowledged.borrow_mut().push(command);
                }
            }
        });
    }

    /// Drops a part of the frames of one kind from now on.
    fn lose_frames(&self) {
        let (random, kind, loss) = (self.random.clone(), self.random.below(4), self.random.below(50));
        self.cluster.links().filter(move |_, _, message| match (kind, message) {
            (0, Message::Forward(_) | Message::ReadIndex(_))
            | (1, Message::ForwardResponse(_) | Message::ReadIndexResponse(_)) => random.below(100) >= loss * 2,
            (2, Message::Append(_)) | (3, _) => random.below(100) >= loss,
            _ => true,
        });
    }

    async fn run(&mut self) {
        self.cluster.leader().await;
        let weights: Vec<u64> = (0..10).map(|_| self.random.below(4)).collect();
        for _ in 0..STEPS {
            let action = loop {
                let action = self.random.below(10) as usize;
                if self.random.below(4) < weights[action].max(1) {
                    break action;
                }
            };
            self.step(action);
            let pause = [0, 1, 20, 150, 700][self.random.below(5) as usize];
            self.cluster.sleep(Duration::from_millis(pause)).await;
        }
        self.cluster.links().heal();
        (0..3).for_each(|node| self.cluster.application(node).resume());
        self.cluster.sleep(Duration::from_millis(30_000)).await;
        let leader = self.cluster.leader().await;
        self.cluster.node(leader).propose(b"end").await.unwrap();
        self.cluster.sleep(Duration::from_millis(1000)).await;
    }

    fn check(&self) {
        let is_waiting =
            |client: &&RunningClient| !client.client.is_done() && self.incarnations[client.node] == client.incarnation;
        let waiting: Vec<_> =
            self.clients.iter().filter(is_waiting).map(|client| (&client.what, client.node)).collect();
        let states = [0, 1, 2].map(|node| (self.cluster.node(node).status(), self.cluster.node(node).refusals()));
        assert!(waiting.is_empty(), "{waiting:?} wait forever: {states:#?}");
        let applied = self.cluster.applied(0);
        (1..3).for_each(|node| assert_eq!(self.cluster.applied(node), applied, "node {node}"));
        let (mut seen, mut newest) = (BTreeSet::new(), BTreeMap::new());
        for command in applied.iter().filter(|command| [SESSION, STREAM].contains(&command[0])) {
            assert!(seen.insert(command), "applied twice: {command:?}");
            let before: Option<u8> = newest.insert((command[0], &command[2..6]), command[1]);
            let next = before.map_or(0, |number| number + 1);
            // A stream closes when a command is refused. A session does not.
            let in_order = if command[0] == STREAM { command[1] == next } else { command[1] >= next };
            assert!(in_order, "{command:?} after {before:?}");
        }
        for command in self.acknowledged.borrow().iter() {
            assert!(seen.contains(command), "{command:?} was acknowledged and is not applied");
        }
    }
}

/// covers: R7, C1, C6, C9, C11, C12, P15
#[test]
fn clients_get_correct_outcomes_under_random_faults() {
    for seed in 1..=short_or_full(200, 10_000) {
        println!("seed {seed}");
        let mut run = Run::new(seed);
        let cluster = Rc::clone(&run.cluster);
        cluster.run(run.run());
        run.check();
    }
}
