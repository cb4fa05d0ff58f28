//! The commands that an operator gives to a running node.

use std::thread;
use std::time::{Duration, Instant};

use futures_lite::future::block_on;
use quoring::{ClusterId, Node};

use super::addresses::parse_address;
use super::key::ClusterKey;
use super::names::PeerNames;
use super::node::Host;
use super::options::{NodeOptions, parse_id};
use super::stop::stop;
use super::text::TextLine;
use super::{input, status};

/// How long the command `ready` tries.
const READY_TIME: Duration = Duration::from_secs(30);

/// The operator's access to a node.
pub(crate) struct Console {
    pub(crate) node: Node<'static, Host>,
    pub(crate) cluster: ClusterId,
    pub(crate) options: NodeOptions,
    pub(super) names: &'static PeerNames,
}

impl Console {
    /// Executes the commands on standard input.
    pub(crate) fn run(&self) {
        for line in input::commands() {
            let TextLine { number, text } = match line {
                Ok(line) => line,
                Err(error) => return say!("{error}; the node runs on without commands"),
            };
            match text.and_then(|command| self.execute(&command)) {
                Ok(reply) => say!("{reply}"),
                Err(reason) => say!("{reason} (line {number})"),
            }
        }
    }

    /// Executes a command, and returns its reply or the reason why it has failed.
    pub(super) fn execute(&self, command: &str) -> Result<String, String> {
        const KNOWN: &str = "stop, keys, peer ID ADDRESS, ready, status, or status --json";
        match command.split_whitespace().collect::<Vec<_>>()[..] {
            ["stop"] => stop(),
            ["keys"] => self.read_keys(),
            ["peer", id, address] => self.set_peer(id, address),
            ["ready"] => self.await_ready(),
            ["status"] => Ok(status::line(self.node)),
            ["status", "--json"] => Ok(status::json(self.node).to_string()),
            _ => Err(format!("unknown command {}: use {KNOWN}", command.escape_debug())),
        }
    }

    /// Waits until the node counts and has caught up, so that another one may stop.
    fn await_ready(&self) -> Result<String, String> {
        let began = Instant::now();
        while self.node.status().is_recovering || block_on(self.node.read()).is_err() {
            if began.elapsed() >= READY_TIME {
                return Err(format!("the node is not ready: {}", status::line(self.node)));
            }
            thread::sleep(Duration::from_millis(10));
        }
        Ok(format!("node {} is ready", self.options.id))
    }

    /// Reads the key files again. After an error the node keeps its keys.
    fn read_keys(&self) -> Result<String, String> {
        let path = self.options.key.display();
        let ClusterKey { cluster, secret, other } = ClusterKey::read(&self.options.key)?;
        if cluster != self.cluster {
            return Err(format!("{path} is the key of another cluster: bring back the last one, and use --new-key"));
        }
        let (other_path, other) = other.unzip();
        self.node.transport().set_keys(secret, other).map_err(|error| error.to_string())?;
        Ok(match other_path {
            Some(other) => format!("the node uses the key {path}, and also accepts {}", other.display()),
            None => format!("the node uses the key {path}, and accepts no other"),
        })
    }

    fn set_peer(&self, id: &str, address: &str) -> Result<String, String> {
        let id = parse_id(id)?;
        if usize::from(id.get()) >= self.options.addresses.len() {
            return Err(format!("there is no node {id}: to add one, restart the nodes with a longer --peers"));
        }
        if id == self.options.id {
            return Err(format!("this is node {id}: to move it, restart it with another --peers"));
        }
        let address = parse_address(address)?;
        let found = self.names.choose(&address.resolve()?)?;
        self.names.set(id, address);
        Ok(format!("frames for node {id} now go to {found}"))
    }
}
