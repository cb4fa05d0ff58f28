//! The three processes of a store, on the loopback interface.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{self, Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use tokio::time::sleep;

use crate::client::Connection;

/// The key of `quoring serve`, and the token that it derives from that.
const KEY: &str = "the benchmark's key is no secret";
pub(crate) const TOKEN: &str = "@TOKEN@";

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Store {
    KeyValue,
    Etcd,
    /// etcd, whose clients all use one connection. That saves it many system calls.
    EtcdOneConnection,
    /// The example `raft-kv-memstore`. Its timeouts are constants in its source.
    Openraft,
}

impl Store {
    pub(crate) fn title(self, program: &Path) -> Result<String> {
        let version = || Command::new(program).arg("--version").output().context("etcd does not start");
        Ok(match self {
            Self::KeyValue => "`quoring serve`".into(),
            Self::Etcd => String::from_utf8(version()?.stdout)?.replace(" Version:", "").lines().take(1).collect(),
            Self::EtcdOneConnection => "etcd, one connection".into(),
            Self::Openraft => "openraft (no disk)".into(),
        })
    }

    /// Returns the arguments of a node. Heartbeats are 100 ms apart, and the timeout is 1 s.
    fn arguments(self, id: usize, clients: &[SocketAddr], peers: &[SocketAddr]) -> String {
        let (client, peer) = (clients[id], peers[id]);
        match self {
            Self::KeyValue => {
                format!(
                    "serve {id} --dir . --without-commissioning --timeout 1000 --peers {}",
                    list(clients, |_, at| at)
                )
            }
            Self::Etcd | Self::EtcdOneConnection => format!(
                "--name {id} --data-dir {id} --heartbeat-interval 100 --election-timeout 1000 \
                 --listen-client-urls http://{client} --advertise-client-urls http://{client} \
                 --listen-peer-urls http://{peer} --initial-advertise-peer-urls http://{peer} --initial-cluster {}",
                list(peers, |id, at| format!("{id}=http://{at}"))
            ),
            Self::Openraft => format!("--id {id} --api-addr {client} --raft-addr {peer}"),
        }
    }
}

/// The running processes, each with its address for clients. They end when this is dropped.
pub(crate) struct Servers {
    store: Store,
    nodes: Vec<(SocketAddr, Child)>,
    folder: PathBuf,
}

impl Servers {
    pub(crate) async fn start(store: Store, program: &Path, parent: &Path) -> Result<Self> {
        let free = (0..6).map(|_| TcpListener::bind("127.0.0.1:0")).collect::<Result<Vec<_>, _>>()?;
        let addresses = free.into_iter().map(|socket| socket.local_addr()).collect::<Result<Vec<_>, _>>()?;
        let (clients, peers) = addresses.split_at(3);
        let folder = parent.join(format!("quoring-stores-{}", process::id()));
        fs::create_dir(&folder).with_context(|| folder.display().to_string())?;
        fs::write(folder.join("cluster.key"), KEY)?;
        let mut servers = Self { store, nodes: Vec::new(), folder };
        // The processes run in another folder. A bare name is looked up in `PATH`.
        let program = if program.components().count() > 1 { std::path::absolute(program)? } else { program.into() };
        for (id, address) in clients.iter().enumerate() {
            let mut command = Command::new(&program);
            command.args(store.arguments(id, clients, peers).split(' ')).current_dir(&servers.folder);
            let child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
            servers.nodes.push((*address, child.with_context(|| format!("{} does not start", program.display()))?));
            while std::net::TcpStream::connect(address).is_err() {
                servers.pause().await?;
            }
        }
        if store == Store::Openraft {
            let nodes = list(peers, |id, at| format!(r#"[{id},{{"raft_addr":"{at}","data":"{}"}}]"#, clients[id]));
            let reply = Connection::open(store, clients[0]).await?.http("POST /init", &format!("[{nodes}]")).await?;
            ensure!(reply.starts_with(r#"{"Ok""#), "the cluster does not start: {reply}");
        }
        Ok(servers)
    }

    /// Waits until a node says that it leads, and returns its address.
    pub(crate) async fn leader(&mut self) -> Result<SocketAddr> {
        loop {
            for (address, _) in &self.nodes {
                if Connection::open(self.store, *address).await?.leads().await? {
                    return Ok(*address);
                }
            }
            self.pause().await?;
        }
    }

    pub(crate) fn kill(&mut self, address: SocketAddr) -> Result<()> {
        for (_, mut child) in self.nodes.extract_if(.., |node| node.0 == address) {
            child.kill()?;
            child.wait()?;
        }
        Ok(())
    }

    async fn pause(&mut self) -> Result<()> {
        sleep(Duration::from_millis(10)).await;
        match self.nodes.iter_mut().find_map(|(_, child)| child.try_wait().transpose()) {
            Some(status) => bail!("a server has ended with {}", status?),
            None => Ok(()),
        }
    }

    /// Returns the time that all threads have run, in the kernel too. Linux counts it in 10 ms.
    pub(crate) fn processor_micros(&self) -> Result<f64> {
        Ok((self.sum("stat", ") ", 11)? + self.sum("stat", ") ", 12)?) * 10_000.0)
    }

    pub(crate) fn resident_mebibytes(&self) -> Result<f64> {
        Ok(self.sum("status", "VmRSS:", 0)? / 1024.0)
    }

    /// Adds up a number of all processes: the word at `index` after a label in a file of `/proc`.
    fn sum(&self, file: &str, label: &str, index: usize) -> Result<f64> {
        let number = |(_, child): &(_, Child)| {
            let text = fs::read_to_string(format!("/proc/{}/{file}", child.id()))?;
            let word = text.rsplit_once(label).and_then(|(_, rest)| rest.split_whitespace().nth(index));
            Ok(word.context("a server has ended")?.parse::<f64>()?)
        };
        self.nodes.iter().map(number).sum()
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        for (_, child) in &mut self.nodes {
            _ = child.kill().and_then(|()| child.wait());
        }
        _ = fs::remove_dir_all(&self.folder);
    }
}

fn list(addresses: &[SocketAddr], item: impl Fn(usize, String) -> String) -> String {
    addresses.iter().enumerate().map(|(id, at)| item(id, at.to_string())).collect::<Vec<_>>().join(",")
}
