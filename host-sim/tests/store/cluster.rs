//! Node processes: three, and sometimes a fourth one.

use quoring::ClusterId;
use quoring::store::file::{FileLog, FileSize};

use crate::*;

/// A short election timeout.
pub(crate) const QUICK: Option<u32> = Some(250);

/// Three node processes, and perhaps a fourth one. Dropping them kills them and removes their logs.
pub(crate) struct Cluster {
    /// The folder with everything that the nodes write.
    pub(crate) folder: PathBuf,
    pub(crate) addresses: Vec<String>,
    /// Whether blank nodes wait for the command `commission`.
    needs_commission: bool,
    /// The election timeout in milliseconds, unless it is the default.
    timeout: Option<u32>,
    nodes: [Option<Process>; 4],
}

impl Cluster {
    /// Starts nodes that elect a leader quickly. On a busy machine, they may elect another one.
    pub(crate) fn start() -> Self {
        Self::with_timeout(QUICK)
    }

    /// Starts nodes with default settings, but a short timeout.
    pub(crate) fn before_commissioning() -> Self {
        let mut cluster = Self::new(QUICK);
        cluster.needs_commission = true;
        cluster.restart_all();
        cluster
    }

    pub(crate) fn with_timeout(timeout: Option<u32>) -> Self {
        let mut cluster = Self::new(timeout);
        cluster.restart_all();
        cluster
    }

    /// Starts nodes on logs of 64 KiB, as version 0.1.0 created them. A node that is down for a
    /// moment then needs a snapshot.
    pub(crate) fn with_small_logs(timeout: Option<u32>) -> Self {
        const SIZE: FileSize = FileSize { page: 8192, log_pages: 8, snapshot_pages: 130 };
        let (mut cluster, name) = (Self::new(timeout), *b"a test's cluster");
        fs::write(cluster.folder.join("cluster.key"), [*b"and its secret!\x80", name].concat()).unwrap();
        for node in 0..3 {
            let original = cluster.disk(node).with_extension("original");
            FileLog::<1472>::open(&original, ClusterId::derive(&name), node_id(node), SIZE).unwrap();
            copy_log(&original, &cluster.disk(node));
            cluster.restart(node);
        }
        cluster
    }

    fn new(timeout: Option<u32>) -> Self {
        let [ports @ .., _] = free_ports();
        let (folder, addresses) = (folder(&ports[0].to_string()), ports.map(local).into());
        Self { folder, addresses, needs_commission: false, timeout, nodes: Default::default() }
    }

    pub(crate) fn disk(&self, node: usize) -> PathBuf {
        self.folder.join(format!("node-{node}"))
    }

    pub(crate) fn process(&self, node: usize) -> &Process {
        self.nodes[node].as_ref().expect("it runs")
    }

    /// Kills a node. Unlike after a power loss, the file cache survives.
    pub(crate) fn kill(&mut self, node: usize) {
        self.nodes[node] = None;
    }

    pub(crate) fn kill_all(&mut self) {
        self.nodes = Default::default();
    }

    /// Kills a node, and removes its folder.
    pub(crate) fn erase(&mut self, node: usize) {
        self.kill(node);
        fs::remove_dir_all(self.disk(node)).unwrap();
    }

    /// Kills a node if it runs, and starts it.
    pub(crate) fn restart(&mut self, node: usize) {
        self.kill(node);
        let mut command = quoring(&["serve", &node.to_string(), "--peers", &self.addresses.join(",")]);
        command.args((!self.needs_commission).then_some("--without-commissioning"));
        command.args(self.timeout.iter().flat_map(|timeout| ["--timeout".into(), timeout.to_string()]));
        let messages = fs::File::create(self.disk(node).with_extension("txt")).unwrap();
        self.nodes[node] = Some(Process::start(command.arg("--dir").arg(&self.folder).stderr(messages)));
    }

    /// Kills all nodes, and then starts the first three.
    pub(crate) fn restart_all(&mut self) {
        self.kill_all();
        (0..3).for_each(|node| self.restart(node));
        until("the key, which clients need", || self.folder.join("cluster.key").exists());
    }

    /// Restarts the three nodes one by one with a list of four nodes, and starts the fourth one.
    pub(crate) fn add_fourth(&mut self) {
        self.addresses.push(local(free_ports()[0]));
        for node in 0..3 {
            self.restart(node);
            self.leader();
        }
        self.restart(3);
    }

    /// Tells a node another address of one of its peers.
    pub(crate) fn redirect(&self, node: usize, peer: usize, address: impl std::fmt::Display) {
        self.process(node).tell(format!("peer {peer} {address}\n"));
    }

    /// Leads the messages for a node through a function, which returns the datagrams that arrive.
    pub(crate) fn tap(&self, node: usize, change: impl Fn(&[u8]) -> Vec<&[u8]> + Send + 'static) {
        let (tap, address, mut message) = (UdpSocket::bind(local(0)).unwrap(), self.addresses[node].clone(), [0; 2048]);
        for other in [(node + 1) % 3, (node + 2) % 3] {
            self.redirect(other, node, tap.local_addr().unwrap());
            self.await_message(other, "now go to");
        }
        thread::spawn(move || {
            while let Ok(size) = tap.recv(&mut message) {
                change(&message[..size]).iter().for_each(|datagram| _ = tap.send_to(datagram, &address));
            }
        });
    }

    /// Sends `stop` to the node, which must end with success.
    pub(crate) fn stop(&mut self, node: usize) {
        self.process(node).tell("stop\n");
        self.await_success(node);
    }

    pub(crate) fn await_success(&mut self, node: usize) {
        assert_eq!(self.nodes[node].take().unwrap().end(), Some(0));
    }

    /// Checks that no node has ended by itself.
    pub(crate) fn assert_alive(&mut self) {
        for node in 0..4 {
            let ended = self.nodes[node].as_mut().and_then(|process| process.0.try_wait().unwrap());
            assert_eq!(ended, None, "node {node} ended by itself: {}", self.messages(node));
        }
    }

    /// Returns the complete lines that the node has written to standard error since its last start.
    pub(crate) fn messages(&self, node: usize) -> String {
        let text = fs::read_to_string(self.disk(node).with_extension("txt")).unwrap();
        text.split_inclusive('\n').filter(|line| line.ends_with('\n')).collect()
    }

    /// Waits until they contain this text.
    pub(crate) fn await_message(&self, node: usize, text: &str) {
        until(text, || self.messages(node).contains(text));
    }

    /// Starts a client that connects to this node first.
    pub(crate) fn client(&self, node: usize) -> Client {
        Client::start(&self.addresses.join(","), node, &token_in(&self.folder))
    }

    /// Runs a client with these arguments until it ends.
    pub(crate) fn run(&self, arguments: &str) -> Ended {
        let peers = self.addresses.join(",");
        let mut client = quoring(&["client", "--peers", &peers, "--dir", self.folder.to_str().unwrap()]);
        Ended::run(client.args(arguments.split(' ')), b"")
    }

    pub(crate) fn control(&self, node: usize, command: &str) -> Ended {
        control(&self.folder, node, command)
    }

    pub(crate) fn link(&self, node: usize) -> Link {
        Link::new(&self.addresses[node], Some(token_in(&self.folder)))
    }

    /// Sends a line to a node until the reply is not `retry`, and returns the reply.
    pub(crate) fn ask(&self, node: usize, line: &str) -> String {
        self.link(node).execute(line)
    }

    /// Checks that each node gives this reply.
    #[track_caller]
    pub(crate) fn expect(&self, line: &str, reply: &str) {
        (0..self.addresses.len()).for_each(|node| assert_eq!(self.ask(node, line), reply, "node {node}: {line}"));
    }

    /// Opens a session on a node, and returns its name.
    pub(crate) fn open(&self, node: usize) -> String {
        self.ask(node, "open").strip_prefix("ok ").unwrap().into()
    }

    pub(crate) fn leader(&self) -> usize {
        await_some("a leader", || (0..4).find(|&node| self.status(node).contains(": leader,")))
    }

    /// Returns the status line of the node. It is empty if the node does not reply.
    pub(crate) fn status(&self, node: usize) -> String {
        self.nodes[node].as_ref().and_then(|_| self.link(node).ask("status")).unwrap_or_default()
    }

    /// Waits until the status of the node has this text, and returns it.
    pub(crate) fn await_status(&self, node: usize, text: &str) -> String {
        await_some(text, || Some(self.status(node)).filter(|status| status.contains(text)))
    }

    /// Returns the number after a word in the status of the node, such as `term` or `applied`.
    pub(crate) fn number(&self, node: usize, word: &str) -> Option<u64> {
        self.status(node).split_once(&format!("{word} "))?.1.split(',').next()?.parse().ok()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.kill_all();
        if !thread::panicking() {
            _ = fs::remove_dir_all(&self.folder);
        }
    }
}
