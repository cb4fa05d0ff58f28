//! The commands of scenario scripts.
//!
//! A node is written as its id, a link as `1>2`, a frame as `f7`, a disk write as `w3`, a read as
//! `r1`, and an entry as `TERM-INDEX`. `NODES` are ids with spaces between them; none means all.
//!
//! ```text
//! SET UP
//! cluster 1..5 [SETTINGS]          a new cluster of five nodes, which are down
//!     ring UNITSxSLOTS, frame BYTES, origin POSITION, base TERM-INDEX, snapshot-after ENTRIES,
//!     in-flight APPENDS, in-flight-bytes BYTES
//! log 1: 1 1 4, term 6             entries of these terms on the disk, and a later term
//! erase-disk NODE                  the disk is empty, as after a replacement
//!
//! POWER AND TIME
//! start [NODES] [ring UNITSxSLOTS]
//! crash NODE [keeping N] [torn]    cuts the power; N pending records are durable, half of the next
//! halt NODE                        the store fails
//! timeout NODE                     advances the time to the deadline of the node, which alone acts
//! wait MS                          advances the time; no node acts
//! run MS                           advances the time; frames arrive and deadlines fire when due
//! elect NODE [with NODES]          `timeout`, then only election messages among these nodes
//! settle [NODES]                   delivers frames among these nodes, drops others; no time passes
//! quietly COMMAND                  hides frames and minor events, as run, elect and settle do
//!
//! CLIENTS
//! propose NODE TEXT                or: propose NODE BYTES bytes [N times]
//! propose-request NODE session TEXT
//! read NODE                        begins a linearizable read; its end is shown when it comes
//! transfer NODE [to NODE]          transfers leadership
//! open-forwarder NODE, forward NODE TEXTS
//!
//! NETWORK                WHICH: *, f7, 1>2, *>2, 1>*, a kind, first, last; all words must match
//! frames [WHICH]                   shows the frames in flight
//! deliver WHICH, drop WHICH, duplicate WHICH
//! cut 1>2, cut NODE, heal          frames that are sent over a cut link are lost
//! send append-ok 1>3 received INDEX
//! send append-refused 1>3 at INDEX hint TERM-INDEX
//!                                  sends the response that node 1 would send if its disk were fast
//!
//! DISK, APPLICATION, SNAPSHOTS
//! hold disk NODE                   also: hold application NODE, chunks NODE, replicator 1>2
//! release disk NODE                ends `hold`, and does the work that was held
//! write NODE [N] -> w3, complete NODE w3, flush NODE [N], apply NODE
//! complete NODE w3 unreported      `flushed` moves, and the core is not called yet
//! store-chunk NODE, report-chunk NODE    the two steps of a received snapshot chunk
//! save NODE [BYTES bytes] [padded with CHARACTER]    saves a snapshot
//! purge NODE [N]                   removes at most N purgeable records
//! plan 1>2, copy 1>2, finish 1>2   the steps in which a replicator builds a frame
//!
//! SHOW
//! status [NODES], refusals NODE, pending NODE
//! ```

use quoring_core::wire::{AppendRefusal, AppendResponse, Message};
use quoring_core::{Duration, EntryId, HardState, LogIndex, NodeId, NodeSet, Refused, RequestId};
use quoring_ring::{HEADER, Kind, Position};

use super::show::{refusals_line, status_line};
use super::storage::{hold, use_disk, use_snapshots};
use super::words::{Words, entry, follows, link, node, nodes, number, parse, parse_link};
use crate::cluster::{CLUSTER, Cluster, Settings};
use crate::disk::Disk;
use crate::memory::RingSize;
use crate::network::InFlight;
use crate::replicator::Built;
use crate::short::{record, send, vote_record};

/// Plays script commands on a cluster.
#[derive(Default)]
pub struct ScriptPlayer {
    cluster: Option<Cluster>,
}

impl ScriptPlayer {
    /// Returns a player that has played these commands. What they showed is discarded.
    ///
    /// # Panics
    /// A command is invalid, or a check of the oracle fails.
    pub fn played(lines: &[&str]) -> Self {
        let mut player = Self::default();
        lines.iter().for_each(|line| drop(player.play(line)));
        player
    }

    /// Plays one command and returns the lines that it shows.
    ///
    /// # Panics
    /// The command is invalid, or a check of the oracle fails.
    pub fn play(&mut self, line: &str) -> Vec<String> {
        let mut words = line.split_ascii_whitespace().peekable();
        let quiet = follows(&mut words, "quietly");
        let command = words.next().expect("a command");
        if command == "cluster" {
            self.cluster = Some(Cluster::new(settings(&mut words)));
            return Vec::new();
        }
        let cluster = self.cluster();
        cluster.shows_details = !quiet && !matches!(command, "run" | "elect" | "settle");
        let words = &mut words;
        match command {
            "erase-disk" => cluster.node(node(words)).disk = Disk::default(),
            "log" => set_log(cluster, line),
            "start" => start(cluster, words),
            "crash" => crash(cluster, words),
            "halt" => cluster.halt(node(words)),
            "timeout" => cluster.time_out(node(words)).expect("a deadline"),
            "wait" => cluster.now = cluster.now + Duration::from_millis(number(words)),
            "run" | "elect" | "settle" => advance(cluster, command, words),
            "propose" => propose(cluster, words),
            "propose-request" | "read" | "transfer" | "open-forwarder" | "forward" => {
                use_as_client(cluster, command, words)
            }
            "frames" | "deliver" | "drop" | "duplicate" => handle_frames(cluster, command, words),
            "cut" | "heal" => set_links(cluster, command, words),
            "send" => send_response(cluster, words),
            "hold" | "release" => hold(cluster, command == "hold", words),
            "write" | "complete" | "flush" | "apply" | "pending" => use_disk(cluster, command, words),
            "save" | "purge" | "store-chunk" | "report-chunk" => use_snapshots(cluster, command, words),
            "plan" | "copy" | "finish" => replicate(cluster, command, words),
            "status" => {
                nodes(cluster, words).iter().for_each(|id| cluster.lines.push(status_line(&cluster.nodes[&id])))
            }
            "refusals" => cluster.lines.extend(refusals_line(&cluster.nodes[&node(words)])),
            _ => panic!("unknown command {command}"),
        }
        assert_eq!(words.next().filter(|_| command != "log"), None, "unexpected words at the end of the command");
        cluster.sent.clear();
        cluster.events.clear();
        std::mem::take(&mut cluster.lines)
    }

    /// Returns the cluster.
    ///
    /// # Panics
    /// No `cluster` command was played yet.
    pub fn cluster(&mut self) -> &mut Cluster {
        self.cluster.as_mut().expect("the first command of a script is `cluster`")
    }
}

fn settings(words: &mut Words<'_>) -> Settings {
    let (first, last) = words.next().and_then(|range| range.split_once("..")).expect("cluster FIRST..LAST");
    let ids = parse::<u8>(first)..=parse::<u8>(last);
    let mut settings = Settings::new(ids.map(|id| NodeId::new(id).expect("0..=31")).collect());
    while let Some(word) = words.next() {
        let value = words.next().expect("a value");
        match word {
            "ring" => settings.ring = ring_size(value),
            "frame" => settings.frame = parse(value),
            "origin" => settings.origin = Position::new(parse(value)),
            "base" => {
                let (index, term) = entry(value);
                settings.base = EntryId { term, index };
            }
            "snapshot-after" => settings.snapshot_after = parse(value),
            "in-flight" => settings.max_in_flight = parse(value),
            "in-flight-bytes" => settings.max_in_flight_bytes = parse(value),
            _ => panic!("unknown setting {word}"),
        }
    }
    settings
}

fn ring_size(value: &str) -> RingSize {
    let (units, slots) = value.split_once('x').expect("UNITSxSLOTS");
    RingSize { units: parse(units), slots: parse(slots) }
}

fn start(cluster: &mut Cluster, words: &mut Words<'_>) {
    let mut ids = NodeSet::EMPTY;
    while words.peek().is_some_and(|word| *word != "ring") {
        ids.insert(node(words));
    }
    let default = cluster.settings.ring;
    if follows(words, "ring") {
        cluster.settings.ring = ring_size(words.next().expect("a size"));
    }
    let ids = if ids.is_empty() { cluster.settings.nodes() } else { ids };
    ids.iter().for_each(|id| cluster.start(id));
    cluster.settings.ring = default;
}

/// Writes entries of these terms to the disk, and the record of a later term after them.
fn set_log(cluster: &mut Cluster, line: &str) {
    let (id, rest) = line.trim_start_matches("log ").split_once(':').expect("log NODE: TERMS");
    let (terms, later) = rest.split_once(", term ").unwrap_or((rest, "0"));
    let (id, later) = (NodeId::new(parse(id)).expect("0..=31"), parse::<u32>(later));
    let terms: Vec<u32> = terms.split_ascii_whitespace().map(parse).collect();
    let disk = &mut cluster.node(id).disk;
    for (index, &term) in (disk.log().last().0 + 1..).zip(&terms) {
        disk.push(record(Kind::NoOp, term, index, &[]));
    }
    if later > 0 {
        let voter = HardState { is_voter: true, ..HardState::default() };
        disk.push(vote_record(later, disk.hard_state().incarnation, &voter));
    }
}

fn crash(cluster: &mut Cluster, words: &mut Words<'_>) {
    let id = node(words);
    let kept = if follows(words, "keeping") { number(words) as usize } else { 0 };
    let torn = if follows(words, "torn") { HEADER / 2 } else { 0 };
    cluster.crash(id, kept, torn);
}

/// Commands that advance the cluster. They show major events only.
fn advance(cluster: &mut Cluster, command: &str, words: &mut Words<'_>) {
    match command {
        "run" => cluster.run(Duration::from_millis(number(words))),
        "settle" => cluster.settle(nodes(cluster, words)),
        _ => {
            let id = node(words);
            follows(words, "with");
            let among = nodes(cluster, words).with(id);
            cluster.elect(id, among).expect("a deadline");
        }
    }
}

fn propose(cluster: &mut Cluster, words: &mut Words<'_>) {
    let (id, text) = (node(words), words.next().unwrap_or_default());
    let command = if follows(words, "bytes") { vec![b'.'; parse(text)] } else { text.as_bytes().to_vec() };
    let times =
        if words.peek().is_some_and(|word| word.starts_with(|c: char| c.is_ascii_digit())) { number(words) } else { 1 };
    follows(words, "times");
    let (mut accepted, mut last) = (0, String::new());
    for _ in 0..times {
        let proposed = cluster.propose(id, &command);
        last = show_proposed(proposed);
        if proposed.is_err() {
            break;
        }
        accepted += 1;
    }
    let line = match accepted {
        _ if times == 1 => last,
        _ if accepted == times => format!("{accepted} accepted, the last is {last}"),
        _ => format!("{accepted} accepted, then {last}"),
    };
    cluster.lines.insert(0, line);
}

fn use_as_client(cluster: &mut Cluster, command: &str, words: &mut Words<'_>) {
    let id = node(words);
    let line = match command {
        "read" => show(cluster.read(id), |read| format!("r{read}")),
        "transfer" => {
            let to = follows(words, "to").then(|| node(words));
            show(cluster.transfer(id, to), |to| format!("transfers leadership to {to}"))
        }
        "propose-request" => {
            assert!(follows(words, "session"), "propose-request NODE session TEXT");
            let text = words.next().unwrap_or_default().as_bytes();
            let proposed = cluster.with_raft(id, |raft, now| {
                let client = raft.new_client_id();
                raft.propose_request(now, Kind::Session, &RequestId { client, sequence: 0, session: 4 }, text)
            });
            show_proposed(proposed.expect("the node runs"))
        }
        "open-forwarder" => show(cluster.open_forwarder(id), |client| format!("client {client}")),
        _ => {
            let texts: Vec<&[u8]> = words.by_ref().map(str::as_bytes).collect();
            show(cluster.forward(id, &texts), |first| format!("commands from {first} on"))
        }
    };
    cluster.lines.insert(0, line);
}

fn show<T, E: std::fmt::Display>(result: Result<T, E>, text: impl FnOnce(T) -> String) -> String {
    result.map_or_else(|error| format!("refused: {error}"), text)
}

fn show_proposed(proposed: Result<EntryId, Refused>) -> String {
    show(proposed, |entry| format!("{}-{}", entry.term, entry.index))
}

fn handle_frames(cluster: &mut Cluster, command: &str, words: &mut Words<'_>) {
    for frame in select(cluster, words) {
        match command {
            "deliver" => cluster.deliver(frame.number).expect("the frame is in flight"),
            "drop" => drop(cluster.network.take(frame.number)),
            "duplicate" => {
                cluster.lines.extend(cluster.network.duplicate(frame.number).map(|copy| copy.describe(CLUSTER)))
            }
            _ => cluster.lines.push(frame.describe(CLUSTER)),
        }
    }
}

/// Returns the frames that match all words.
fn select(cluster: &Cluster, words: &mut Words<'_>) -> Vec<InFlight> {
    let mut frames = cluster.network.frames.clone();
    for word in words.by_ref() {
        match word {
            "first" => frames.truncate(1),
            "last" => drop(frames.drain(..frames.len().saturating_sub(1))),
            _ => frames.retain(|frame| matches(frame, word)),
        }
    }
    frames
}

fn matches(frame: &InFlight, word: &str) -> bool {
    if let Some((from, to)) = word.split_once('>') {
        let is = |node: NodeId, word: &str| word == "*" || parse::<u8>(word) == node.get();
        return is(frame.from, from) && is(frame.to, to);
    }
    word == "*"
        || word == frame.kind(CLUSTER)
        || word.strip_prefix('f').is_some_and(|number| number == frame.number.to_string())
}

fn set_links(cluster: &mut Cluster, command: &str, words: &mut Words<'_>) {
    let cut = command == "cut";
    let links: Vec<_> = match words.next() {
        Some(word) if word.contains('>') => vec![parse_link(word)],
        Some(word) => {
            let node = NodeId::new(parse(word)).expect("0..=31");
            cluster.settings.nodes().without(node).iter().flat_map(|peer| [(node, peer), (peer, node)]).collect()
        }
        None => {
            let all = cluster.settings.nodes();
            all.iter().flat_map(|from| all.iter().map(move |to| (from, to))).collect()
        }
    };
    links.into_iter().for_each(|(from, to)| cluster.network.set_cut(from, to, cut));
}

/// Sends the response that a node would send if its disk were fast, in the newest pipeline on the
/// link.
fn send_response(cluster: &mut Cluster, words: &mut Words<'_>) {
    let kind = words.next().expect("append-ok or append-refused");
    let (from, to) = link(words);
    let ((term, pipeline), credit) = (cluster.pipelines[&(to, from)], 4096);
    let message = if kind == "append-refused" {
        assert!(follows(words, "at"), "send append-refused LINK at INDEX hint TERM-INDEX");
        let refused = LogIndex(number(words));
        assert!(follows(words, "hint"), "send append-refused LINK at INDEX hint TERM-INDEX");
        let (hint, hint_term) = entry(words.next().expect("an entry"));
        Message::AppendRefusal(AppendRefusal { pipeline, credit, refused, hint, hint_term })
    } else {
        assert!(follows(words, "received"), "send append-ok LINK received INDEX");
        let received = LogIndex(number(words));
        Message::AppendResponse(AppendResponse { pipeline, credit, matched: LogIndex::ZERO, received })
    };
    send(cluster, (from.get(), to.get()), term.0, &message);
}

fn replicate(cluster: &mut Cluster, command: &str, words: &mut Words<'_>) {
    let (from, to) = link(words);
    let line = match command {
        "plan" => match cluster.plan(from, to) {
            true => "planned",
            false => "nothing to send",
        },
        "copy" => match cluster.copy(from, to) {
            Some(true) => "copied an entry",
            Some(false) => "no entry left to copy",
            None => "the entry has left the ring",
        },
        _ => match cluster.finish(from, to).expect("`plan` comes before `finish`") {
            Built::Frame(_) => "sent",
            Built::Stale => "not sent: the plan is out of date",
            Built::LeftRing => "not sent: an entry has left the ring",
        },
    };
    cluster.lines.insert(0, line.into());
}
