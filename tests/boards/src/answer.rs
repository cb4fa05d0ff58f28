//! The answers of a board on its client line.

use std::str::FromStr;

use crate::*;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    Status(Status),
    /// The answer to `put`: the command was applied at this index.
    Applied(u64),
    /// `put` or `load` stored nothing, for this reason.
    Refused(String),
    /// It is unknown whether the command is committed, for this reason.
    Lost(String),
    /// The answer to `get`: the value of the register.
    Value(u32),
    /// The answer to `load`: the number of applied commands.
    Loaded(u32),
    /// The answer to `members`: the voters, one bit each.
    Members(u32),
    /// The answer to `transfer` and `hang`.
    Done,
    /// The answer to `peers`: the state of each peer.
    Peers(String),
    /// The answer to `halted`: the reason, if the node has halted.
    Halted(Option<String>),
    /// The request was invalid, for this reason.
    Bad(String),
}

impl Answer {
    /// Parses an answer without its number.
    pub fn parse(text: &str) -> Result<Self> {
        let (word, rest) = text.split_once(' ').unwrap_or((text, ""));
        Ok(match word {
            "status" => Self::Status(Status::parse(rest)?),
            "ok" => Self::Applied(number(rest)?),
            "refused" => Self::Refused(rest.into()),
            "lost" => Self::Lost(rest.into()),
            "value" => Self::Value(number(rest)?),
            "loaded" => Self::Loaded(number(rest)?),
            "members" => Self::Members(number(rest)?),
            "done" => Self::Done,
            "peers" => Self::Peers(rest.into()),
            "halted" => Self::Halted((rest != "no").then(|| rest.into())),
            "bad" => Self::Bad(rest.into()),
            _ => bail!("`{text}` is not an answer"),
        })
    }
}

/// The status of a node. Most fields are those of `quoring::Status`.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Status {
    pub node: u8,
    /// The role, such as `leader`.
    pub role: String,
    pub term: u64,
    pub leader: Option<u8>,
    pub last: u64,
    pub committed: u64,
    pub applied: u64,
    pub durable: u64,
    pub start: u64,
    pub snapshot: u64,
    /// The version of commands that the cluster uses; 0 for firmware without versions.
    pub commands: u8,
    /// A checksum of all applied commands.
    pub digest: u32,
    pub is_recovering: bool,
}

impl Status {
    pub fn is_leader(&self) -> bool {
        self.role == "leader"
    }

    /// Returns whether the nodes follow one leader and have the same entries, all committed.
    pub fn agree(all: &[Self]) -> bool {
        let key = |status: &Self| (status.term, status.leader, status.last, status.committed, status.applied);
        all.iter()
            .all(|status| status.leader.is_some() && status.last == status.committed && key(status) == key(&all[0]))
    }

    fn parse(text: &str) -> Result<Self> {
        let fields: BTreeMap<_, _> = text.split_whitespace().filter_map(|word| word.split_once('=')).collect();
        let field = |name: &str| fields.get(name).copied().with_context(|| format!("no `{name}`"));
        let leader = field("leader")?;
        Ok(Self {
            node: number(field("node")?)?,
            role: field("role")?.into(),
            term: number(field("term")?)?,
            leader: (leader != "-").then(|| number(leader)).transpose()?,
            last: number(field("last")?)?,
            committed: number(field("committed")?)?,
            applied: number(field("applied")?)?,
            durable: number(field("durable")?)?,
            start: number(field("start")?)?,
            snapshot: number(field("snapshot")?)?,
            commands: field("commands").map_or(Ok(0), number)?,
            digest: u32::from_str_radix(field("digest")?, 16).context("no digest")?,
            is_recovering: field("recovering")? == "yes",
        })
    }
}

fn number<N: FromStr<Err: std::error::Error + Send + Sync + 'static>>(text: &str) -> Result<N> {
    text.parse().with_context(|| format!("`{text}` is not a number"))
}
