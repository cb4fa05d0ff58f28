//! `quoring serve`, `quoring client` and `quoring control`: the replicated key-value store.

mod cluster;

use std::env;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use quoring::store::file::create_private_folder;
use quoring::{Duration, NodeId};

use super::print;
use crate::key_value;
use crate::key_value::addresses::{Address, parse_addresses};
use crate::key_value::key::ClusterKey;
use crate::key_value::options::{ClientOptions, NodeOptions, parse_command, parse_id, parse_timeout};
use crate::key_value::start::Refusal;
use crate::key_value::token::Token;

const KEY: &str = "cluster.key";

#[derive(Clone, Debug, Args)]
struct Peers {
    /// The addresses of all nodes, separated by commas. Nodes use them with UDP, clients with TCP.
    /// Host names are looked up again every few seconds.
    #[arg(long, value_name = "LIST", default_value = "127.0.0.1:7100,127.0.0.1:7101,127.0.0.1:7102")]
    peers: String,
}

#[derive(Clone, Debug, Args)]
pub(super) struct Serve {
    /// The id of this node: the position of its address in the list, from 0.
    #[arg(value_name = "ID", value_parser = parse_id, required_unless_present_any = ["dev", "new_key"], conflicts_with = "dev")]
    id: Option<NodeId>,
    /// Run all nodes, and show them in a table. Client commands, `kill ID` and `start ID` are read
    /// from standard input.
    #[arg(long)]
    dev: bool,
    /// Start a key rotation for the cluster key in FILE, such as quoring-data/cluster.key: create
    /// FILE.new, and print the next steps.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["id", "dev"])]
    new_key: Option<PathBuf>,
    #[command(flatten)]
    peers: Peers,
    /// The folder for the logs. Node 0 keeps its log in the folder `node-0` there.
    #[arg(long, value_name = "DIR", default_value = "quoring-data")]
    dir: PathBuf,
    /// Serve clients on other machines too. Anyone on the network can then read their token and
    /// values, because TCP is not encrypted.
    #[arg(long)]
    unencrypted_remote_clients: bool,
    /// For tests: blank nodes start an empty cluster without `quoring control 0 commission`, also
    /// after the loss of all logs. --dev implies this.
    #[arg(long)]
    without_commissioning: bool,
    /// The election timeout, the same on all nodes: 300ms, 1.5s, or a number of milliseconds.
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = parse_timeout)]
    timeout: Duration,
    /// A file that differs on each machine, so that a copy of the log does not start elsewhere.
    /// Default: the board's serial number or /etc/machine-id. /dev/null disables the check.
    #[arg(long, value_name = "FILE")]
    machine_id: Option<PathBuf>,
    /// Exit with code 78 instead of 2 if a startup failure needs an operator, so that a service
    /// manager need not retry.
    #[arg(long = "sysexits")]
    _sysexits: bool,
}

#[derive(Clone, Debug, Args)]
pub(super) struct ControlCommand {
    /// The id of the node.
    #[arg(value_name = "ID", value_parser = parse_id)]
    id: NodeId,
    /// The folder for the logs, as for `quoring serve`.
    #[arg(long, value_name = "DIR", default_value = "quoring-data")]
    dir: PathBuf,
    /// Print the status as a JSON object.
    #[arg(long)]
    json: bool,
    /// With `ready`: wait only until this node has caught up.
    #[arg(long)]
    local: bool,
    /// With `stop`: fail instead if the cluster would stall without this node.
    #[arg(long)]
    if_spare: bool,
    /// One of these:
    ///
    ///   commission       confirm the first start of a new cluster, on node 0
    ///   status           print the state of the node
    ///   ready            wait until it has caught up, and the cluster can spare a node
    ///   stop             hand over leadership and exit, as after SIGTERM
    ///   keys             read the key files again
    ///   token            print the token for clients
    ///   peer ID ADDRESS  use another address for a peer, until the next start
    #[arg(value_name = "COMMAND", required = true, verbatim_doc_comment)]
    command: Vec<String>,
}

#[derive(Clone, Debug, Args)]
pub(super) struct ClientCommand {
    #[command(flatten)]
    peers: Peers,
    /// The node to connect to first.
    #[arg(long, value_name = "ID", default_value = "0", value_parser = parse_id)]
    at: NodeId,
    /// The folder with cluster.key, from which the token is derived. Default: quoring-data, or else
    /// /var/lib/quoring. The variable QUORING_TOKEN replaces the key.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// put KEY VALUE, get KEY, delete KEY, cas KEY OLD NEW, add KEY NUMBER, members IDS, or status.
    /// Without a command, each line of standard input is a command.
    #[arg(value_name = "COMMAND", allow_negative_numbers = true)]
    command: Vec<String>,
}

impl Serve {
    /// Runs until the node stops, or until the user ends the cluster.
    pub(super) fn execute(self) -> Result<bool> {
        if let Some(path) = &self.new_key {
            print(ClusterKey::create_next(path).map_err(|reason| anyhow!(reason))?);
            return Ok(true);
        }
        let addresses = self.peers.addresses(self.id)?;
        key_value::start::check_size(&addresses).map_err(Refusal)?;
        create_private_folder(&self.dir).with_context(|| format!("cannot create {}", self.dir.display()))?;
        let Some(id) = self.id else { return cluster::run(addresses, &self) };
        let options = NodeOptions {
            id,
            addresses,
            folder: folder_of(id, &self.dir),
            key: self.dir.join(KEY),
            without_commissioning: self.without_commissioning,
            serves_other_hosts: self.unencrypted_remote_clients,
            timeout: self.timeout,
            machine_id: self.machine_id,
        };
        match key_value::node::run(options).downcast::<Refusal>() {
            Ok(refusal) => Err((*refusal).into()),
            Err(error) => completed(Err(error)),
        }
    }
}

impl ClientCommand {
    /// Runs the commands. Fails if one was refused.
    pub(super) fn execute(self) -> Result<bool> {
        let command = parse_command(&self.command).map_err(|reason| anyhow!(reason))?;
        let addresses = self.peers.addresses(Some(self.at))?;
        completed(key_value::client::run(ClientOptions {
            addresses,
            first: self.at.get().into(),
            token: self.token(),
            command,
        }))
    }

    fn token(&self) -> Result<Token, String> {
        if let Some(token) = env::var_os("QUORING_TOKEN").filter(|token| !token.is_empty()) {
            return token.to_string_lossy().parse().map_err(|reason| format!("QUORING_TOKEN is wrong: {reason}"));
        }
        let usual = Path::new(if Path::new("quoring-data").exists() { "quoring-data" } else { "/var/lib/quoring" });
        let dir = self.dir.as_deref().unwrap_or(usual);
        token_in(dir).map_err(|_| {
            format!(
                "cannot read a key from {}: run the client as the node's user and with its --dir, or set \
                 QUORING_TOKEN to the result of `quoring control ID token`",
                dir.join(KEY).display()
            )
        })
    }
}

impl ControlCommand {
    /// Sends the command. Fails if the node does not run, or refuses it.
    pub(super) fn execute(mut self) -> Result<bool> {
        let flags = [(self.json, "--json"), (self.local, "--local"), (self.if_spare, "--if-spare")];
        self.command.extend(flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag.into()));
        completed(key_value::control::ask(&folder_of(self.id, &self.dir), &self.command.join(" ")))
    }
}

impl Peers {
    /// Returns the addresses. If there is an `id`, it must have an address.
    fn addresses(&self, id: Option<NodeId>) -> Result<Vec<Address>> {
        let addresses = parse_addresses(&self.peers).map_err(Refusal)?;
        let (id, count) = (id.map_or(0, NodeId::get), addresses.len());
        ensure!(usize::from(id) < count, Refusal(format!("there is no node {id}: --peers has {count} addresses")));
        Ok(addresses)
    }
}

/// Returns the exit code for a command that fails each time until an operator acts. It reads the
/// arguments itself, because they may be what is wrong.
pub(super) fn code_of_refusal() -> ExitCode {
    const EX_CONFIG: u8 = 78;
    ExitCode::from(if env::args_os().any(|word| word == "--sysexits") { EX_CONFIG } else { 2 })
}

fn token_in(dir: &Path) -> Result<Token, String> {
    ClusterKey::read(&dir.join(KEY)).map(|key| Token::of(&key.secret))
}

fn folder_of(node: NodeId, dir: &Path) -> PathBuf {
    dir.join(format!("node-{node}"))
}

fn completed(result: Result<(), Box<dyn Error>>) -> Result<bool> {
    result.map(|()| true).map_err(|error| anyhow!("{error}"))
}
