//! The commands that an operator gives to a running node.

use std::process;

use futures_lite::future::block_on;
use quoring::{ClusterId, Node, Refused, TransferError};

use super::addresses::{check_route, parse_address};
use super::input;
use super::key::ClusterKey;
use super::node::Host;
use super::options::{NodeOptions, parse_id};
use super::text::TextLine;

/// The operator's access to a node.
pub(crate) struct Console {
    pub(crate) node: Node<'static, Host>,
    pub(crate) cluster: ClusterId,
    pub(crate) options: NodeOptions,
}

impl Console {
    /// Executes the commands on standard input.
    pub(crate) fn run(&self) {
        for line in input::commands() {
            let TextLine { number, text } = match line {
                Ok(line) => line,
                Err(error) => return eprintln!("{error}; the node runs on without commands"),
            };
            if let Err(reason) = text.and_then(|command| self.execute(&command)) {
                eprintln!("{reason} (line {number})");
            }
        }
    }

    fn execute(&self, command: &str) -> Result<(), String> {
        match command.split_whitespace().collect::<Vec<_>>()[..] {
            ["stop"] => self.stop(),
            ["keys"] => self.read_keys(),
            ["peer", id, address] => self.set_peer(id, address),
            _ => Err(format!("unknown command {}: use stop, keys, or peer ID ADDRESS", command.escape_debug())),
        }
    }

    /// Exits the process. A leader transfers leadership first, so that clients need not wait for an
    /// election.
    fn stop(&self) -> ! {
        match block_on(self.node.transfer(None)) {
            Ok(successor) => eprintln!("transferred leadership to node {successor}"),
            Err(TransferError::Refused(Refused::NotLeader { .. } | Refused::NoLeader | Refused::NotMember)) => {}
            Err(error) => eprintln!("leadership was not transferred: {error}"),
        }
        // Nothing must be closed or flushed: acknowledged entries are always durable.
        process::exit(0);
    }

    /// Reads the key files again. After an error the node keeps its keys.
    fn read_keys(&self) -> Result<(), String> {
        let path = self.options.key.display();
        let ClusterKey { cluster, secret, other } = ClusterKey::read(&self.options.key)?;
        if cluster != self.cluster {
            return Err(format!("{path} is the key of another cluster: bring back the last one, and use --new-key"));
        }
        let (other_path, other) = other.unzip();
        self.node.transport().set_keys(secret, other).map_err(|error| error.to_string())?;
        match other_path {
            Some(other) => eprintln!("the node uses the key {path}, and also accepts {}", other.display()),
            None => eprintln!("the node uses the key {path}, and accepts no other"),
        }
        Ok(())
    }

    fn set_peer(&self, id: &str, address: &str) -> Result<(), String> {
        let (id, own) = (parse_id(id)?, self.options.address());
        if usize::from(id.get()) >= self.options.addresses.len() {
            return Err(format!("there is no node {id}: to add one, restart the nodes with a longer --peers"));
        }
        if id == self.options.id {
            return Err(format!("this is node {id}: to move it, restart it with another --peers"));
        }
        let address = parse_address(address, Some(own))?;
        check_route(own, address)?;
        self.node.transport().link().0.set_peer(id, address);
        eprintln!("frames for node {id} now go to {address}");
        Ok(())
    }
}
