//! The options of nodes and clients.

use std::path::PathBuf;

use quoring::{Duration, NodeId};

use super::addresses::Address;
use super::token::Token;
use crate::duration::parse_duration;

/// The options of a node.
pub(crate) struct NodeOptions {
    pub(crate) id: NodeId,
    pub(crate) addresses: Vec<Address>,
    pub(crate) folder: PathBuf,
    /// The file with the key of the cluster.
    pub(crate) key: PathBuf,
    pub(crate) without_commissioning: bool,
    /// Whether clients on other machines may authenticate.
    pub(crate) serves_other_hosts: bool,
    pub(crate) timeout: Duration,
    /// A file whose content no other machine has.
    pub(crate) machine_id: Option<PathBuf>,
}

impl NodeOptions {
    /// Returns the other nodes.
    pub(crate) fn peers(&self) -> impl Iterator<Item = (NodeId, &Address)> {
        (0..=u8::MAX).filter_map(NodeId::new).zip(&self.addresses).filter(|(peer, _)| *peer != self.id)
    }
}

/// The options of a client.
pub(crate) struct ClientOptions {
    pub(crate) addresses: Vec<Address>,
    /// The index of the node to connect to first.
    pub(crate) first: usize,
    /// The token, or why there is none.
    pub(crate) token: Result<Token, String>,
    /// The command; `None` if commands come from standard input.
    pub(crate) command: Option<String>,
}

pub(crate) fn parse_id(word: &str) -> Result<NodeId, String> {
    word.trim().parse().ok().and_then(NodeId::new).ok_or_else(|| format!("{word} is not a node id: use 0 to 31"))
}

pub(crate) fn parse_timeout(word: &str) -> Result<Duration, String> {
    let wrong = |reason| format!("{word} is not a timeout: {reason}");
    let timeout = parse_duration(word).map_err(wrong)?;
    let is_possible = (Duration::from_millis(1)..=Duration::from_millis(u32::MAX.into())).contains(&timeout);
    if is_possible { Ok(timeout) } else { Err(wrong(format!("use from 1 to {} ms, such as 1s", u32::MAX))) }
}

/// Joins the positional arguments into a command; `None` if there are none.
pub(crate) fn parse_command(words: &[String]) -> Result<Option<String>, String> {
    match words.first() {
        Some(word) if word.contains(':') && !word.contains(char::is_whitespace) => {
            Err(format!("{word} is not a command: if it belongs to --peers, put the list in quotes"))
        }
        first => Ok(first.map(|_| words.join(" "))),
    }
}
