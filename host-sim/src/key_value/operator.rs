//! Operator commands for a running node.

use std::thread;
use std::time::{Duration, Instant};

use futures_lite::future::block_on;
use quoring::members::CommissionError;
use quoring::{ClusterId, Node};

use super::addresses::parse_address;
use super::input::CommandLine;
use super::key::ClusterKey;
use super::names::PeerNames;
use super::node::Host;
use super::options::{NodeOptions, parse_id};
use super::reserve::Survey;
use super::stop::stop;
use super::token::Token;
use super::{input, status};

/// How long the commands `ready` and `commission` try.
const READY_TIME: Duration = Duration::from_secs(30);

/// The pause between two attempts.
const READY_PAUSE: Duration = Duration::from_millis(50);

/// The time after which `ready` gives up on voters that it cannot ask.
const BLOCKED_TIME: Duration = Duration::from_secs(5);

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
            let CommandLine { number, text } = match line {
                Ok(line) => line,
                Err(error) => return say!("{error}; the node runs on without commands"),
            };
            let reply = |reply| match reply {
                Ok(reply) => say!("{reply}"),
                Err(reason) => say!("{reason} (line {number})"),
            };
            match text {
                Ok(command) => self.execute(&command, reply),
                Err(reason) => reply(Err(reason)),
            }
        }
    }

    /// Executes a command, and passes on its reply or the reason why it has failed. After `stop`,
    /// there is a reply only if it has a warning.
    pub(super) fn execute(&self, command: &str, reply: impl FnOnce(Result<String, String>)) {
        const KNOWN: &str =
            "commission, stop [--if-spare], keys, token, peer ID ADDRESS, ready [--local], or status [--json]";
        let outcome = match command.split_whitespace().collect::<Vec<_>>()[..] {
            ["stop"] => {
                // Without a leader, there is no work that could end.
                if let Some(need) = self.node.status().leader.and_then(|_| self.need()) {
                    reply(Ok(format!("warning: the node stops, although {need}")));
                }
                stop()
            }
            ["stop", "--if-spare"] => match self.need() {
                Some(need) => Err(format!("the node runs on, because {need}")),
                None => stop(),
            },
            ["commission"] => self.commission(),
            ["keys"] => self.read_keys(),
            ["token"] => Ok(Token::current().to_string()),
            ["peer", id, address] => self.set_peer(id, address),
            ["ready"] => self.await_reserve(),
            ["ready", "--local"] => self.await_catch_up(),
            ["status"] => Ok(status::line(self.node)),
            ["status", "--json"] => Ok(status::json(self.node).to_string()),
            _ => Err(format!("unknown command {}: use {KNOWN}", command.escape_debug())),
        };
        reply(outcome);
    }

    /// Confirms the first start, once all nodes run and are blank. A command that has failed has no
    /// later effect.
    fn commission(&self) -> Result<String, String> {
        let mut outcome = Ok("the cluster exists already, and nothing has changed".into());
        until_ready(|| {
            match self.node.commission() {
                Ok(()) => outcome = Ok("the cluster has started".into()),
                Err(CommissionError::OtherNode { node }) => {
                    outcome = Err(format!("node {node} starts the cluster: run `quoring control {node} commission`"));
                }
                Err(_) => {}
            }
            let is_decided = outcome.is_err() || self.node.status().committed.0 > 0;
            let failure = || format!("the cluster has not started: {}", status::line(self.node));
            is_decided.then(String::new).ok_or_else(failure)
        })?;
        outcome
    }

    /// Returns why the cluster needs this node, if it does.
    fn need(&self) -> Option<String> {
        let survey = Survey::take(self.node, self.options.timeout);
        let is_needed = !survey.can_spare(self.options.id);
        is_needed.then(|| format!("the cluster may take no commands without it: {}", survey.explain()))
    }

    /// Waits until the node counts and has caught up.
    fn await_catch_up(&self) -> Result<String, String> {
        until_ready(|| self.check_catch_up(block_on(self.node.read()).is_ok()))
    }

    /// Waits until, in addition, the next node may stop.
    fn await_reserve(&self) -> Result<String, String> {
        let mut unblocked_at = Instant::now();
        until_ready(|| {
            let survey = Survey::take(self.node, self.options.timeout);
            if !survey.is_blocked() {
                unblocked_at = Instant::now();
            }
            let ready = self.check_catch_up(survey.has_caught_up())?;
            if survey.has_reserve() {
                Ok(ready)
            } else if unblocked_at.elapsed() >= BLOCKED_TIME {
                Ok(format!("{ready}, but {}", survey.explain()))
            } else {
                Err(format!("the node has caught up, but the cluster can spare no node: {}", survey.explain()))
            }
        })
    }

    fn check_catch_up(&self, has_read: bool) -> Result<String, String> {
        if !has_read || self.node.status().is_recovering {
            return Err(format!("the node is not ready: {}", status::line(self.node)));
        }
        Ok(format!("node {} is ready", self.options.id))
    }

    /// Reads the key files again. After an error the node keeps its keys.
    fn read_keys(&self) -> Result<String, String> {
        let path = self.options.key.display();
        let key = ClusterKey::read(&self.options.key)?;
        let ClusterKey { cluster, secret, other, unused } = &key;
        if *cluster != self.cluster {
            return Err(format!("{path} is the key of another cluster: bring back the last one, and use --new-key"));
        }
        if !unused.is_empty() {
            return Err(format!("the node keeps its keys: {}", unused.join("; ")));
        }
        let (other_path, other) = other.clone().unzip();
        self.node.transport().set_keys(*secret, other).map_err(|error| error.to_string())?;
        Token::accept(&key);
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

/// Repeats `check` until it succeeds or the time is up, and returns its last result.
fn until_ready(mut check: impl FnMut() -> Result<String, String>) -> Result<String, String> {
    let began = Instant::now();
    loop {
        match check() {
            Err(_) if began.elapsed() < READY_TIME => thread::sleep(READY_PAUSE),
            result => return result,
        }
    }
}
