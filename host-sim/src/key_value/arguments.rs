//! The command line.

use std::ffi::OsString;
use std::path::PathBuf;

use quoring::Duration;

use super::addresses::parse_addresses;
use super::options::{ClientOptions, NodeOptions, parse_command, parse_id, parse_timeout};

pub(crate) const USAGE: &str = "\
usage: key_value --peers LIST --id ID --dir FOLDER [--key FILE] [--existing] [--timeout TIME]  run a node
       key_value --peers LIST --client [--at ID] [--session SESSION:NUMBER] [COMMAND]    run a client
       key_value --dir FOLDER --control COMMAND    give a command to the node that runs with this folder
       key_value --new-key FILE    begin to replace the key in FILE: create FILE.new, and print the next steps
       key_value --help

  --peers LIST              the addresses of all nodes, for instance 127.0.0.1:7100,127.0.0.1:7101,127.0.0.1:7102
                            or [fe80::1%eth0]:7100; host names are looked up again every few seconds

options of a node:
  --id ID                   the id of this node: the position of its address in the list, from 0
  --dir FOLDER              the folder for the log
  --key FILE                the secret key of the cluster: copy this file to all machines of the cluster first. If it
                            is missing, it is created. If left out: cluster.key beside the folder for the log
  --existing                fail if the folder has no log, for instance because its disk is not mounted
  --timeout TIME            the election timeout, such as 300ms, the same on all nodes; 1s if left out
  --machine-id FILE         a file that differs on each machine, so that a copy of the log does not start elsewhere.
                            If left out: the board's serial number or /etc/machine-id. /dev/null switches this off

options of a client:
  --at ID                   the node to connect to first
  --session SESSION:NUMBER  resume a session at this command number, which may have been sent before

commands of a client, as arguments or one per line of standard input (UTF-8 or UTF-16, up to 8 KiB a line):
  put KEY VALUE             set the value of a key
  get KEY                   print the value of a key
  delete KEY                remove a key
  cas KEY OLD NEW           set the value to NEW if it is OLD (compare and swap); - as OLD: if there is no such key
  add KEY NUMBER            add a number to the value, and print the sum
  members IDS               change the voters of the cluster, for instance to 0,1,3
  status                    print the state of all nodes

commands of a node, after --control or one per line of its standard input:
  status [--json]           print the state of this node
  ready                     wait until this node has caught up, and the cluster can spare a node
  ready --local             wait only until this node has caught up
  stop                      transfer leadership if this node is the leader, then exit, as after SIGTERM
  stop --if-spare           the same, unless the cluster would stop without this node
  keys                      read the key files again, to replace the key
  peer ID ADDRESS           set the new address of another node";

/// The parsed command line.
pub(crate) enum Arguments {
    Help,
    NewKey(PathBuf),
    Node(NodeOptions),
    Client(ClientOptions),
    Control { folder: PathBuf, command: String },
}

impl Arguments {
    pub(crate) fn parse(words: impl Iterator<Item = OsString>) -> Result<Self, String> {
        let words: Result<Vec<_>, _> = words.map(OsString::into_string).collect();
        let mut words = words.map_err(|word| format!("{} is not valid UTF-8", word.display()))?.into_iter();
        let (mut id, mut addresses, mut folder, mut key) = (None, None, None, None);
        let (mut existing, mut timeout, mut client) = (false, None, false);
        let mut machine_id = None;
        let (mut first, mut session, mut command) = (None, None, Vec::new());
        while let Some(option) = words.next() {
            let mut value = || words.next().ok_or_else(|| format!("{option} needs a value"));
            match option.as_str() {
                "--help" | "-h" => return Ok(Self::Help),
                "--new-key" => return Ok(Self::NewKey(value()?.into())),
                "--id" => id = Some(parse_id(&value()?)?),
                "--peers" => addresses = Some(parse_addresses(&value()?)?),
                "--dir" => folder = Some(PathBuf::from(value()?)),
                "--key" => key = Some(PathBuf::from(value()?)),
                "--existing" => existing = true,
                "--timeout" => timeout = Some(parse_timeout(&value()?)?),
                "--machine-id" => machine_id = Some(PathBuf::from(value()?)),
                "--control" => {
                    let folder = folder.ok_or("--dir must come before --control")?;
                    return Ok(Self::Control { folder, command: Vec::from_iter(words).join(" ") });
                }
                "--client" => client = true,
                "--at" => first = Some(parse_id(&value()?)?),
                "--session" => session = Some(parse_session(&value()?)?),
                _ if option.starts_with("--") => return Err(format!("unknown option {option}")),
                _ => command.extend(option.split_whitespace().map(String::from)),
            }
        }
        let command = parse_command(&command)?;
        let addresses = addresses.ok_or("--peers is missing")?;
        if let Some(id) = id.or(first).filter(|id| usize::from(id.get()) >= addresses.len()) {
            return Err(format!("there is no node {id}: --peers has {} addresses", addresses.len()));
        }
        if client {
            let has_path = folder.is_some() || key.is_some() || machine_id.is_some();
            if id.is_some() || has_path || existing || timeout.is_some() {
                let options = "--machine-id, --id, --dir, --key, --existing and --timeout";
                return Err(format!("{options} are options of a node, not of a client"));
            }
            let first = first.map_or(0, |node| usize::from(node.get()));
            return Ok(Self::Client(ClientOptions { addresses, first, session, command }));
        }
        if first.is_some() || session.is_some() || command.is_some() {
            return Err("--at, --session and commands need --client".into());
        }
        let (id, folder) = (id.ok_or("--id is missing")?, folder.ok_or("--dir is missing")?);
        let key = key.unwrap_or_else(|| NodeOptions::usual_key(&folder));
        let timeout = timeout.unwrap_or(Duration::from_millis(1000));
        Ok(Self::Node(NodeOptions { id, addresses, folder, key, existing, timeout, machine_id }))
    }
}

fn parse_session(word: &str) -> Result<(String, u32), String> {
    let parsed = word.split_once(':').and_then(|(id, number)| Some((id.into(), number.parse().ok()?)));
    parsed.ok_or_else(|| format!("{word} is not a session: use SESSION:NUMBER"))
}
