//! A cluster of boards with a client at each line, and a checker of their results.

mod node;

use serde_json::json;

use self::node::{Node, Work};
use crate::*;

/// Boards, a switch between them, and a client at the line of each board.
///
/// Clients write only to the leader, and each to its own registers. Each method that runs them
/// fails if a board fails, if the results contradict each other, or if a wait takes too long.
/// Dropping the cluster cuts the power of all boards.
#[derive(Debug)]
pub struct Cluster {
    /// The switch between the boards. The port of a node has the node's number.
    pub switch: Switch,
    pub history: History,
    /// The random choices of the clients and of the test.
    pub rng: Rng,
    nodes: Vec<Node>,
    work: Work,
    /// The logs of the outputs, one for each start of a board, with the number of its node.
    outputs: Vec<(usize, NamedTempFile)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cable {
    Plugged,
    Unplugged,
}

impl Cluster {
    /// Starts a cluster without spares.
    pub fn start(firmware: Firmware, voters: u8, seed: u64) -> Result<Self> {
        Self::with_image(&firmware.for_test()?, voters, 0, seed)
    }

    /// Starts boards on erased flash, and waits until all voters may vote and there is a leader.
    /// The spares are no members at first. The environment variable `SEED` overrides `seed`, which
    /// determines the random choices.
    pub fn with_image(image: &Path, voters: u8, spares: u8, seed: u64) -> Result<Self> {
        let (boards, seed) = (voters + spares, setup::number("SEED", seed));
        let nodes = (0..boards).map(|id| Node::new(id, boards, image)).collect::<Result<_>>()?;
        let (switch, history, rng) = (Switch::new(seed), History::default(), Rng::with_seed(seed));
        let mut cluster = Self { switch, history, rng, nodes, work: Work::Load, outputs: Vec::new() };
        (0..boards.into()).try_for_each(|node| cluster.power_on(node))?;
        cluster.run_until_ready()?;
        // A new voter does not vote before it has heard all others.
        cluster.run_until_all(0..voters.into(), "all voters may vote", |status| !status.is_recovering)?;
        cluster.leader()?;
        Ok(cluster)
    }

    /// Returns the last status of the node since it started.
    pub fn status(&self, node: usize) -> Option<&Status> {
        self.nodes[node].status.as_ref()
    }

    pub fn flash(&self, node: usize) -> &Flash {
        &self.nodes[node].flash
    }

    /// Powers a board on. If its node does not start, a later call returns the error.
    pub fn power_on(&mut self, node: usize) -> Result<()> {
        let (Node { id, flash, image, .. }, log) = (&self.nodes[node], NamedTempFile::new()?);
        let board = Board::start(image, *id, self.nodes.len() as u8, flash, &output::options(log.path()))?;
        self.outputs.push((node, log));
        self.switch.plug(node, &board.cable)?;
        self.history.restart(*id);
        self.nodes[node].set_board(Some(board));
        Ok(())
    }

    /// Powers a board on and waits until its node has started or failed. If it failed, the board is
    /// powered off, and the reason returned.
    pub fn try_power_on(&mut self, node: usize) -> Result<Option<String>> {
        self.power_on(node)?;
        self.nodes[node].may_fail = true;
        self.run_until("the node starts or fails", |it| it.nodes[node].is_ready || it.nodes[node].failed.is_some())?;
        Ok(self.nodes[node].failed.take().inspect(|_| self.power_off(node)))
    }

    /// Installs an image on a board, and starts it again.
    pub fn update(&mut self, node: usize, image: &Path) -> Result<()> {
        self.power_off(node);
        self.nodes[node].image = image.into();
        self.power_on(node)
    }

    /// Cuts the power of a board, at any instruction.
    pub fn power_off(&mut self, node: usize) {
        self.nodes[node].set_board(None);
    }

    /// Replaces a board by one with the same node id and blank flash, and powers it on.
    pub fn replace(&mut self, node: usize) -> Result<()> {
        self.power_off(node);
        self.nodes[node].flash = Flash::erased()?;
        self.power_on(node)
    }

    /// Lets the clients ask only for the status from now on.
    pub const fn stop_load(&mut self) {
        self.work = Work::Statuses;
    }

    /// Pauses a board and its clock.
    pub fn pause(&mut self, node: usize) -> Result<()> {
        self.nodes[node].pause()
    }

    pub fn resume(&mut self, node: usize) -> Result<()> {
        self.nodes[node].resume()
    }

    pub fn connect(&mut self, node: usize, cable: Cable) -> Result<()> {
        self.nodes[node].board()?.qemu.execute("set_link", json!({ "name": "cable", "up": cable == Cable::Plugged }))
    }

    /// Sends `transfer` or `hang` to a board, and runs the clients until it has answered. It may
    /// have refused the request.
    pub fn command(&mut self, node: usize, command: &'static str) -> Result<()> {
        self.nodes[node].command = Some(command);
        self.run_until("a board executes a command", |cluster| cluster.nodes[node].command.is_none())
    }

    pub fn ram(&mut self, node: usize) -> Result<Vec<u8>> {
        self.nodes[node].board()?.qemu.memory(0x2000_0000, 4 << 20)
    }

    /// Returns the times in which boards drove their outputs, in order.
    pub fn outputs(&self) -> Result<Vec<Pulse>> {
        let mut pulses = Vec::new();
        for (node, log) in &self.outputs {
            pulses.extend(output::pulses(*node, &fs::read_to_string(log)?)?);
        }
        pulses.sort_unstable();
        Ok(pulses)
    }

    /// Runs the clients until `is_so` returns true. `what` describes the condition in errors.
    pub fn run_until(&mut self, what: &str, mut is_so: impl FnMut(&Self) -> bool) -> Result<()> {
        let attempt = || if is_so(self) { Ok(Some(())) } else { self.step(Duration::from_secs(1)).map(|()| None) };
        wait::until(what, attempt).with_context(|| self.describe())
    }

    /// Runs the clients until `is_so` returns true for the status of each of these nodes.
    pub fn run_until_all(
        &mut self,
        nodes: impl IntoIterator<Item = usize> + Clone,
        what: &str,
        is_so: impl Fn(&Status) -> bool,
    ) -> Result<()> {
        self.run_until(what, |cluster| nodes.clone().into_iter().all(|node| cluster.status(node).is_some_and(&is_so)))
    }

    pub fn run_for(&mut self, time: Duration) -> Result<()> {
        let start = Instant::now();
        while let Some(left) = time.checked_sub(start.elapsed()) {
            self.step(left).with_context(|| self.describe())?;
        }
        Ok(())
    }

    /// Runs the clients for a random time of at most these milliseconds.
    pub fn run_for_up_to(&mut self, milliseconds: u64) -> Result<()> {
        let time = Duration::from_micros(self.rng.u64(..1000 * milliseconds));
        self.run_for(time)
    }

    /// Runs the clients until `puts` more writes are acknowledged.
    pub fn run_until_acknowledged(&mut self, puts: u64) -> Result<()> {
        let enough = self.history.acknowledged() + puts;
        self.run_until("writes are acknowledged", |cluster| cluster.history.acknowledged() >= enough)
    }

    pub fn run_until_ready(&mut self) -> Result<()> {
        self.run_until("boards start", |cluster| cluster.powered().all(|node| node.is_ready))
    }

    /// Changes the voters, and waits until the cluster has done it. The clients go on.
    pub fn set_voters(&mut self, voters: impl Iterator<Item = usize>) -> Result<()> {
        let target = voters.fold(0, |bits, voter| bits | 1 << voter);
        self.nodes.iter_mut().for_each(|node| node.target = Some(target));
        self.run_until("the voters change", |cluster| cluster.nodes.iter().any(|node| node.target.is_none()))?;
        self.nodes.iter_mut().for_each(|node| node.target = None);
        Ok(())
    }

    /// Runs the clients until there is a leader, and returns the one with the newest term.
    pub fn leader(&mut self) -> Result<usize> {
        self.leader_after(usize::MAX)
    }

    /// Runs the clients until another node than `former` is that leader, and returns it.
    pub fn leader_after(&mut self, former: usize) -> Result<usize> {
        let newest = |cluster: &Self| {
            let leaders = cluster.nodes.iter().flat_map(|node| &node.status).filter(|status| status.is_leader());
            leaders.max_by_key(|status| status.term).map(|status| usize::from(status.node))
        };
        self.run_until("there is a leader", |cluster| newest(cluster).is_some_and(|leader| leader != former))?;
        newest(self).context("there is no leader")
    }

    /// Stops all writes and waits until the boards have the same log. Then it checks that the
    /// cluster accepts a write, and reads each register from each board.
    pub fn check_agreement(&mut self) -> Result<()> {
        self.stop_load();
        self.nodes.iter_mut().for_each(|node| node.status = None);
        self.run_until("boards agree", Self::agree)?;
        self.work = Work::Load;
        self.run_until_acknowledged(1)?;
        self.work = Work::ReadBack;
        self.nodes.iter_mut().for_each(|node| node.next_read = 0);
        self.run_until("all registers are read", |cluster| cluster.powered().all(|node| node.next_read >= REGISTERS))?;
        self.work = Work::Load;
        Ok(())
    }

    fn powered(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| node.board.is_some())
    }

    /// Returns whether all nodes with power have the same entries, all of them committed and
    /// applied. The last entries may be no-ops, which are not applied.
    fn agree(&self) -> bool {
        let statuses: Option<Vec<_>> = self.powered().map(|node| node.status.clone()).collect();
        statuses.is_some_and(|statuses| Status::agree(&statuses) && statuses[0].applied >= self.history.newest())
    }

    /// Sends the next requests, waits for answers for at most this time, and checks them.
    fn step(&mut self, longest: Duration) -> Result<()> {
        let Self { nodes, history, work, rng, .. } = self;
        nodes.iter_mut().try_for_each(|node| node.send_next(*work, history, rng))?;
        let next = nodes.iter().filter_map(Node::next_request_at).fold(Instant::now() + longest, Instant::min);
        let lines = nodes.iter().filter_map(|node| node.board.as_ref()).map(|board| board.line.as_fd());
        wait::readable(lines, next.saturating_duration_since(Instant::now()))?;
        nodes.iter_mut().try_for_each(|node| node.receive(history).with_context(|| format!("board {}", node.id)))
    }

    /// Returns the state of all nodes, for error messages.
    fn describe(&self) -> String {
        let nodes: Vec<_> = self.nodes.iter().map(Node::describe).collect();
        format!("{} writes acknowledged\n  {}", self.history.acknowledged(), nodes.join("\n  "))
    }
}
