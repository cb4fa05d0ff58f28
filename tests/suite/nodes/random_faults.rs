//! Clients of all kinds on three nodes under random faults. No client waits forever, each
//! command takes effect at most once, acknowledged commands do, and those of a stream in order.

use std::collections::{BTreeMap, BTreeSet};

use crate::*;

/// The first byte of a command: its kind of client, or that it is refused.
const SESSION: u8 = 1;
const STREAM: u8 = 2;
const FORBIDDEN: u8 = 255;

/// A client with its step. It has a node unless that was restarted.
type Started = (u8, Option<Member>, Client<()>);

/// The run of one seed.
struct Run {
    cluster: Nodes,
    random: RefCell<Random>,
    clients: RefCell<Vec<Started>>,
    /// The commands whose clients got an outcome.
    outcomes: RefCell<Vec<(Vec<u8>, Outcome)>>,
}

impl Run {
    fn new(cluster: Nodes, random: Random) -> &'static Self {
        leak(Self { cluster, random: random.into(), clients: RefCell::default(), outcomes: RefCell::default() })
    }

    fn with_random_nodes(seed: u64) -> &'static Self {
        let mut random = Random::new(seed);
        let [leases, has_few_sessions, is_old] = [2, 3, 10].map(|count| random.one_in(count));
        let setup = Setup::tuned(move |config| {
            (config.seed, config.snapshot_after, config.lease_drift) = (seed, 30, leases.then_some(1000));
            match config.id.get() {
                1 if is_old => without_clients(config),
                2 if has_few_sessions => config.capabilities = Capabilities::ALL.with_sessions(2),
                _ => {}
            }
            config.admit = |command| if command.first() == Some(&FORBIDDEN) { Err(BAD) } else { Ok(()) };
        });
        let cluster = setup.logs(8 * 1024, 64 * 1024).sessions::<3>().start();
        if random.one_in(4) {
            cluster.links.disable_pipelining();
        }
        Self::new(cluster, random)
    }

    fn below(&self, limit: usize) -> usize {
        self.random.borrow_mut().below(limit)
    }

    /// Returns command `number` of the client of a step, with a random length.
    fn command(&self, kind: u8, step: u8, number: usize, length: usize) -> Vec<u8> {
        let mut command = vec![kind, step, number as u8];
        command.resize(6 + self.below(length), 7);
        if self.below(30) == 0 {
            command[0] = FORBIDDEN;
        }
        command
    }

    fn add(&self, step: u8, node: Member, client: impl Future + 'static) {
        self.clients.borrow_mut().push((step, Some(node), async { _ = client.await }.start()));
    }

    async fn note(&self, command: Vec<u8>, outcome: impl Future<Output = Result<Response, impl Into<ProposeError>>>) {
        let outcome = outcome.await.map_err(Into::into);
        self.outcomes.borrow_mut().push((command, outcome));
    }

    fn reboot(&self, node: Member) {
        node.reboot();
        self.clients.borrow_mut().iter_mut().for_each(|(_, own, _)| _ = own.take_if(|own| *own == node));
    }

    /// Starts a client, or causes a fault.
    fn step(&'static self, step: u8, action: usize) {
        let (node, links) = (self.cluster[self.below(3)], self.cluster.links);
        match action {
            0 => (0..self.below(5)).for_each(|_| self.add(step, node, node.read())),
            1 | 2 => self.add(step, node, self.use_session(node, step)),
            3 | 4 => self.add(step, node, self.use_stream(node, step)),
            5 => self.add(step, node, node.transfer((self.below(2) == 0).then(|| node_id(self.below(3))))),
            6 => self.lose_messages(),
            7 => match self.below(3) {
                0 => node.isolate(),
                1 => links.cut(node.number, (node.number + 1) % 3),
                _ => links.heal(),
            },
            8 if self.below(2) == 0 => node.application().stop(),
            8 => node.application().resume(),
            _ if self.below(3) == 0 => self.reboot(node),
            _ => {
                let mut clients = self.clients.borrow_mut();
                let waiting = clients.iter().position(|(.., client)| !client.is_done());
                waiting.into_iter().for_each(|at| executor().cancel(&clients.remove(at).2));
            }
        }
    }

    async fn use_session(&self, node: Member, step: u8) {
        let Ok(mut session) = node.session().await else { return };
        for number in 0..=self.below(6) {
            let command = self.command(SESSION, step, number, 120);
            self.note(command.clone(), session.propose(&command)).await;
        }
    }

    async fn use_stream(&self, node: Member, step: u8) {
        let Ok(mut stream) = node.stream().await else { return };
        for number in 0..=self.below(20) {
            let command = self.command(STREAM, step, number, 100);
            let Ok(sent) = stream.send(&command).await else { return };
            if self.below(2) == 0 {
                self.note(command, sent).await;
            }
        }
    }

    /// Sends commands in ten streams, one after the other, without waiting for their outcomes.
    async fn keep_sending(&'static self, node: Member) {
        for step in (0..10).map(|count| 10 * node.id.get() + count) {
            let Ok(mut stream) = node.stream().await else { continue };
            for command in (0..20).map(|number| vec![STREAM, step, number]) {
                let Ok(sent) = stream.send(&command).await else { break };
                self.add(step, node, self.note(command, sent));
                executor().sleep(ms(7)).await;
            }
        }
    }

    /// Drops a part of the messages of one kind from now on.
    fn lose_messages(&'static self) {
        let (kind, loss) = (self.below(4), self.below(50));
        self.cluster.links.filter(move |_, _, message| match (kind, message) {
            (0, Message::Forward(_) | Message::ReadIndex(_))
            | (1, Message::ForwardResponse(_) | Message::ReadIndexResponse(_)) => self.below(100) >= loss * 2,
            (2, Message::Append(_)) | (3, _) => self.below(100) >= loss,
            _ => true,
        });
    }

    /// Ends all faults, and checks the outcomes. Returns the number of applied commands.
    fn check(&self) -> usize {
        self.cluster.links.heal();
        self.cluster.iter().for_each(|node| node.application().resume());
        sleep(ms(30_000));
        self.cluster.leader().commit(b"end");
        sleep(ms(1000));
        let states = self.cluster.each(|node| (node.status(), node.refusals()));
        for (step, node, client) in self.clients.take() {
            assert!(client.is_done() || node.is_none(), "step {step} on {node:?} waits forever: {states:#?}");
        }
        let (applied, mut seen, mut newest) = (self.cluster.applied(), BTreeSet::new(), BTreeMap::new());
        for command in &applied {
            let [kind @ (SESSION | STREAM), step, number, ..] = command[..] else { continue };
            assert!(seen.insert(command), "applied twice: {command:?}");
            let next = newest.insert(step, number).map_or(0, |before| before + 1);
            // A stream closes when a command is refused. A session does not.
            assert!(number == next || kind == SESSION && number > next, "{command:?} instead of number {next}");
        }
        for (command, outcome) in self.outcomes.take() {
            match outcome.map(|count| usize::from_le_bytes(count[..].try_into().unwrap())) {
                Ok(count) => assert_eq!(applied[count - 1], command, "a response belongs to its command"),
                Err(error) => assert!(error != Lost::NotStored.into() || !seen.contains(&command), "{command:?}"),
            }
        }
        applied.len()
    }
}

#[test]
fn clients_get_correct_outcomes_under_random_faults() {
    for seed in 1..=short_or_full(200, 10_000) {
        println!("seed {seed}");
        let run = Run::with_random_nodes(seed);
        run.cluster.leader();
        let weights = [(); 10].map(|()| run.below(4).max(1));
        for step in 0..120 {
            let mut actions = std::iter::repeat_with(|| run.below(10));
            run.step(step, actions.find(|action| run.below(4) < weights[*action]).unwrap());
            sleep(ms([0, 1, 20, 150, 700][run.below(5)]));
        }
        run.check();
    }
}

/// Scenario 48: the leader is isolated, killed, or transfers leadership while each node has an
/// active stream.
#[test]
fn a_change_of_leader_commits_a_prefix_of_each_stream() {
    for seed in 0..30 {
        let (cluster, nodes @ [leader, ..]) = Setup::tuned(move |config| config.seed = seed).elect();
        let run = Run::new(cluster, Random::new(seed + 1));
        nodes.into_iter().for_each(|node| run.add(0, node, run.keep_sending(node)));
        sleep(Duration(20_000 + run.below(20_000) as u64));
        match seed % 3 {
            0 => leader.isolate(),
            1 => leader.kill(),
            _ => _ = leader.transfer(None).wait(),
        }
        sleep(ms(4000));
        if !leader.runs() {
            run.reboot(leader);
        }
        assert!(run.check() > 60, "later streams work");
    }
}
