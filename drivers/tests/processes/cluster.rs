//! Node processes of the example: three, and sometimes a fourth one.

use std::fs::{self, File};
use std::io::Write;
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use quoring::store::file::{FileLog, FileSize};
use quoring::{ClusterId, NodeSet};

use super::{Link, TIMEOUT, command};

/// Three node processes, and perhaps a fourth one. Dropping them kills them and removes their logs.
pub(crate) struct Cluster {
    folder: PathBuf,
    peers: String,
    /// The address of the fourth node.
    spare: String,
    /// More options of the nodes.
    options: &'static [&'static str],
    nodes: [Option<Child>; 4],
    starts: [usize; 4],
}

impl Cluster {
    pub(crate) fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts nodes with more options.
    pub(crate) fn start_with(options: &'static [&'static str]) -> Self {
        let mut cluster = Self::new(options);
        (0..3).for_each(|node| cluster.start_node(node));
        cluster
    }

    /// Starts nodes on logs of 64 KiB, as version 0.1.0 created them. A node that is down for a
    /// moment then needs a snapshot.
    pub(crate) fn start_with_small_logs() -> Self {
        const SIZE: FileSize = FileSize { page: 8192, log_pages: 8, snapshot_pages: 130 };
        let (mut cluster, name) = (Self::new(&[]), *b"a test's cluster");
        fs::write(cluster.folder.join("cluster.key"), [*b"and its secret!\x80", name].concat()).unwrap();
        for id in NodeSet::first(3).iter() {
            let node = id.get().into();
            FileLog::<1472>::open(cluster.disk(node), ClusterId::derive(&name), id, SIZE).unwrap();
            cluster.start_node(node);
        }
        cluster
    }

    fn new(options: &'static [&'static str]) -> Self {
        let ports = free_ports();
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("key-value-{}", ports[0]));
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder).unwrap();
        let [peers @ .., spare] = ports.map(|port| format!("127.0.0.1:{port}"));
        let (nodes, starts) = ([const { None }; 4], [0; 4]);
        Self { folder, peers: peers.join(","), spare, options, nodes, starts }
    }

    /// Restarts the three nodes one by one with a list of four nodes, and starts the fourth one.
    pub(crate) fn add_fourth(&mut self) {
        self.peers = format!("{},{}", self.peers, self.spare);
        for node in 0..3 {
            self.kill(node);
            self.start_node(node);
            self.leader();
        }
        self.start_node(3);
    }

    pub(crate) fn arguments(&self, first: &[&str]) -> Vec<String> {
        first.iter().copied().chain(["--peers", &self.peers]).map(String::from).collect()
    }

    /// Replaces the folder of a stopped node by another one, or by an empty one. Returns the new
    /// path of the old folder.
    pub(crate) fn replace_disk(&self, node: usize, by: Option<&Path>) -> PathBuf {
        let (folder, old) = (self.disk(node), self.folder.join(format!("disk-{node}-{}", self.starts[node])));
        fs::rename(&folder, &old).unwrap();
        if let Some(by) = by {
            fs::rename(by, &folder).unwrap();
        }
        old
    }

    /// Returns the folder with everything that the nodes write.
    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    fn disk(&self, node: usize) -> PathBuf {
        self.folder.join(format!("node-{node}"))
    }

    pub(crate) fn start_node(&mut self, node: usize) {
        let folder = self.disk(node);
        let own = ["--id", &node.to_string(), "--dir", folder.to_str().unwrap()];
        let arguments = self.arguments(&[&own, self.options].concat());
        self.starts[node] += 1;
        let messages = File::create(self.file(node)).unwrap();
        self.nodes[node] = Some(command(&arguments).stdin(Stdio::piped()).stderr(messages).spawn().unwrap());
    }

    /// Starts a stopped node at another address, and tells the others.
    pub(crate) fn move_away(&mut self, node: usize) {
        let new = format!("127.0.0.1:{}", free_ports()[0]);
        self.peers = self.peers.replace(self.address(node), &new);
        for other in self.nodes.iter_mut().flatten() {
            writeln!(other.stdin.as_mut().unwrap(), "peer {node} {new}").unwrap();
        }
        self.start_node(node);
    }

    /// Tells a node another address of one of its peers.
    pub(crate) fn redirect(&mut self, node: usize, peer: usize, address: &str) {
        self.tell(node, format!("peer {peer} {address}\n").as_bytes());
    }

    /// Writes to the standard input of a node.
    pub(crate) fn tell(&mut self, node: usize, input: &[u8]) {
        self.nodes[node].as_mut().unwrap().stdin.as_mut().unwrap().write_all(input).unwrap();
    }

    /// Waits until the node has written a message with this text since its last start.
    pub(crate) fn await_message(&self, node: usize, text: &str) {
        await_some(text, || self.messages(node).iter().any(|message| message.contains(text)).then_some(()));
    }

    /// Kills a node. Unlike after a loss of power, the file cache survives.
    pub(crate) fn kill(&mut self, node: usize) {
        if let Some(mut process) = self.nodes[node].take() {
            process.kill().unwrap();
            process.wait().unwrap();
        }
    }

    /// Sends `stop` to the node, and returns its exit code.
    pub(crate) fn stop(&mut self, node: usize) -> Option<i32> {
        let mut process = self.nodes[node].take().unwrap();
        writeln!(process.stdin.as_mut().unwrap(), "stop").unwrap();
        process.wait().unwrap().code()
    }

    /// Limits the number of files and connections that the node can have open.
    #[cfg(target_os = "linux")]
    pub(crate) fn limit_files(&self, node: usize, count: u32) {
        let process = self.nodes[node].as_ref().unwrap().id();
        let arguments = [format!("--pid={process}"), format!("--nofile={count}")];
        assert!(std::process::Command::new("prlimit").args(arguments).status().unwrap().success());
    }

    /// Returns the processor time that the node has used.
    #[cfg(target_os = "linux")]
    pub(crate) fn processor_time(&self, node: usize) -> Duration {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.nodes[node].as_ref().unwrap().id())).unwrap();
        let (_, fields) = stat.rsplit_once(") ").unwrap();
        // In user mode and in the kernel, in hundredths of a second.
        let ticks = fields.split(' ').skip(11).take(2).map(|ticks| ticks.parse::<u64>().unwrap());
        Duration::from_millis(10 * ticks.sum::<u64>())
    }

    /// Checks that no node has ended by itself.
    pub(crate) fn assert_alive(&mut self) {
        for node in 0..self.nodes.len() {
            if let Some(process) = &mut self.nodes[node] {
                let ended = process.try_wait().unwrap();
                assert_eq!(ended, None, "node {node} ended by itself: {:?}", self.messages(node));
            }
        }
    }

    /// Returns the complete lines that the node has written to standard error since its last start.
    pub(crate) fn messages(&self, node: usize) -> Vec<String> {
        let text = fs::read_to_string(self.file(node)).unwrap();
        text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')).map(String::from).collect()
    }

    pub(crate) fn links(&self) -> [Link; 3] {
        [0, 1, 2].map(|node| self.link(node))
    }

    pub(crate) fn link(&self, node: usize) -> Link {
        Link::new(self.address(node).into())
    }

    pub(crate) fn address(&self, node: usize) -> &str {
        self.peers.split(',').nth(node).unwrap()
    }

    /// Sends a line to a node until the reply is not `retry`, and returns the reply.
    pub(crate) fn ask(&self, node: usize, line: &str) -> String {
        let mut link = self.link(node);
        await_some(line, || link.ask(line).filter(|reply| !reply.starts_with("retry ")))
    }

    /// Waits for a leader.
    pub(crate) fn leader(&self) -> usize {
        await_some("a leader", || {
            (0..4).find(|&node| self.status(node).is_some_and(|status| status.contains(": leader,")))
        })
    }

    /// Returns how many entries the node has applied; `None` if it does not reply.
    pub(crate) fn applied(&self, node: usize) -> Option<u64> {
        let status = self.status(node)?;
        let (_, rest) = status.split_once("applied ")?;
        rest.split(',').next()?.parse().ok()
    }

    /// Returns the status line of the node; `None` if it does not reply.
    pub(crate) fn status(&self, node: usize) -> Option<String> {
        self.nodes[node].as_ref().and_then(|_| self.link(node).ask("status"))
    }

    fn file(&self, node: usize) -> PathBuf {
        self.folder.join(format!("messages-{node}-{}", self.starts[node]))
    }
}

/// Calls `ask` until it returns a value.
pub(super) fn await_some<T>(what: &str, mut ask: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(found) = ask() {
            return found;
        }
        assert!(Instant::now() < deadline, "timeout: {what}");
        thread::sleep(Duration::from_millis(10));
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        (0..4).for_each(|node| self.kill(node));
        if !thread::panicking() {
            let _ = fs::remove_dir_all(&self.folder);
        }
    }
}

/// Returns four free ports. They are below the range for outgoing connections, so that they stay
/// free while a node is stopped.
pub(super) fn free_ports() -> [u16; 4] {
    static NEXT: Mutex<Option<u16>> = Mutex::new(None);
    let mut next = NEXT.lock().unwrap();
    let start = next.unwrap_or(10_000 + (std::process::id() % 20_000) as u16);
    let mut free = (start..)
        .filter(|&port| TcpListener::bind(("127.0.0.1", port)).is_ok() && UdpSocket::bind(("127.0.0.1", port)).is_ok());
    let ports = [0; 4].map(|_| free.next().unwrap());
    *next = Some(ports[3] + 1);
    ports
}
