//! Scripts: commands that drive a [`Cluster`]. In a scenario file, each command is followed by the
//! lines that it should show, indented. Tests in Rust separate commands by semicolons.
//!
//! A node is written as its id, a message as `f7`, a disk write as `w3`, a read as `r1`, and an
//! entry as `TERM-INDEX`. `NODES` are ids with spaces between them; none means all. A `LINK` is
//! `1>2`, `*>2`, `1>*`, `1<>2` for both directions, or a node for all its links. `WHICH` selects
//! the messages that match all words: a link, a number, a kind, `first` or `last`.
//!
//! ```text
//! SET UP
//! cluster 1..5 [SETTINGS]        a new cluster of five nodes, which are down
//!     ring UNITSxSLOTS, message BYTES, origin POSITION, base TERM-INDEX, snapshot-after ENTRIES,
//!     in-flight APPENDS, in-flight-bytes BYTES
//! log 1: 1 1 4, term 6           entries of these terms on the disk, and a later term
//! erase-disk NODES               the disks are blank
//!
//! POWER AND TIME
//! start NODES [ring UNITSxSLOTS]
//! crash NODES [keeping N] [torn] cuts the power; N pending records are durable, half of the next
//! restart NODES, replace NODES   `crash` and `start`, with the same disk or a blank one
//! halt NODES                     the store fails
//! timeout NODES                  advances the time to the deadline of the node, which alone acts
//! suspect NODES                  tells them that the leader may have failed
//! wait MS                        advances the time; no node acts
//! run MS [losing WHICH]          advances the time; messages arrive and deadlines fire when due
//! elect NODE [with NODES]        `timeout`, then only election messages among these nodes
//! settle NODES                   delivers messages among these nodes, drops others; no time passes
//! quietly COMMAND                hides messages and minor events, as run, elect and settle do
//!
//! CLIENTS
//! propose NODE TEXT [N times]    instead of TEXT also: BYTES bytes
//! propose-request NODE session TEXT
//! read NODE                      begins a linearizable read; its end is shown when it comes
//! transfer NODE [at-once] [to NODE]      transfers leadership
//! open-forwarder NODE, forward NODE TEXTS
//! ask-for NODES [learners NODES] asks the leader for these members; no time passes
//! insist-on NODES [learners NODES]       asks and settles twice, so that the change has begun
//! change-to NODES [learners NODES]       runs until these members are in force
//! work                           checks that the members apply a new command of the leader
//!
//! NETWORK
//! messages WHICH, deliver WHICH, drop WHICH, duplicate WHICH
//! cut LINKS, heal [LINKS]        messages that are sent over a cut link are lost
//! send append-ok 1>3 received INDEX, send append-refused 1>3 at INDEX hint TERM-INDEX
//!                                sends the response that node 1 would send if its disk were fast
//!
//! DISK, APPLICATION, SNAPSHOTS
//! hold disk NODES                also: hold application NODES, chunks NODES, replicator 1>2
//! release disk NODES             ends `hold`, and does the work that was held
//! write NODE [N] -> w3, complete NODE w3, flush NODE [N], apply NODES
//! complete NODE w3 unreported    `flushed` moves, and the core is not called yet
//! store-chunk NODE, report-chunk NODE    the two steps of a received snapshot chunk
//! save NODE [BYTES bytes] [padded with CHARACTER]    saves a snapshot
//! purge NODE [N]                 removes at most N purgeable records
//! plan 1>2, copy 1>2, finish 1>2 the steps in which a replicator builds a message
//!
//! SHOW
//! status NODES, refusals NODE, pending NODE
//! ```

use std::collections::VecDeque;
use std::fmt::Display;
use std::str::FromStr;

use quoring_core::wire::{AppendRefusal, Message};
use quoring_core::{ChunkResult, EntryId, HardState, LogIndex, Members, Raft, RequestId, Term};
use quoring_ring::{HEADER, Kind, Position, Record};

use crate::disk::Disk;
use crate::node::Node;
use crate::{Cluster, Id, InFlight, Settings, THREE, append_ok, catch, members, ms, node, record, term_record};

/// Plays a scenario file. Returns its comments and commands with the lines that they show.
pub fn play(script: &str) -> String {
    let (mut cluster, mut played) = (Cluster::default(), String::new());
    for (number, line) in (1..).zip(script.lines()).filter(|(_, line)| !line.starts_with("  ")) {
        played += &format!("{line}\n");
        if !line.is_empty() && !line.starts_with('#') {
            let command = line.trim_start_matches("quietly ");
            let is_quiet = command != line || ["run", "elect", "settle"].iter().any(|word| line.starts_with(word));
            cluster.shows_details = !is_quiet;
            let result = catch(|| cluster.command(command)).unwrap_or_else(|error| panic!("line {number}: {error}"));
            played.extend(result.iter().chain(&cluster.lines).map(|shown| format!("  {shown}\n")));
            cluster.clear_history();
        }
    }
    played
}

impl Cluster {
    /// Returns the cluster of a script that begins with `cluster`.
    pub fn scripted(script: &str) -> Self {
        let mut cluster = Self::default();
        cluster.play(script);
        cluster
    }

    /// Plays commands with semicolons between them. None of them may be refused.
    pub fn play(&mut self, script: &str) {
        for command in script.split(';').filter(|command| !command.trim().is_empty()) {
            let result = self.command(command).unwrap_or_default();
            assert!(!result.contains("refused: "), "{command}: {result}{self}");
        }
    }

    /// Plays one command. Returns its result, if it has one.
    pub fn command(&mut self, line: &str) -> Option<String> {
        let words = &mut Words(line.split([' ', ':', ',']).filter(|word| !word.is_empty()).collect());
        let mut result = None;
        match words.next() {
            "cluster" => *self = Self::new(settings(words)),
            "log" => write_log(&mut self[words.parse()].disk, words),
            "erase-disk" => self.for_nodes(words, |cluster, id| cluster[id].disk = Disk::default()),
            "start" => {
                let (ids, usual) = (words.nodes(self), self.settings.ring);
                self.settings.ring = if words.has("ring") { words.pair("x") } else { usual };
                ids.into_iter().for_each(|id| self.start(id));
                self.settings.ring = usual;
            }
            "crash" => {
                let (ids, kept) = (words.nodes(self), if words.has("keeping") { words.parse() } else { 0 });
                let torn = if words.has("torn") { HEADER / 2 } else { 0 };
                ids.into_iter().for_each(|id| self.crash(id, kept, torn));
            }
            "restart" => self.for_nodes(words, |cluster, id| cluster.play(&format!("crash {id}; start {id}"))),
            "replace" => self.for_nodes(words, |cluster, id| _ = cluster.replace(id, Disk::default())),
            "halt" => self.for_nodes(words, |cluster, id| cluster.call(id, |raft, _| raft.halt())),
            "timeout" => self.for_nodes(words, Self::time_out),
            "suspect" => self.for_nodes(words, |cluster, id| cluster.call(id, |raft, now| raft.suspect_leader(now))),
            "apply" => self.for_nodes(words, Self::apply),
            "status" => self.for_nodes(words, |cluster, id| cluster.lines.push(cluster[id].to_string())),
            "wait" => self.now = self.now + ms(words.parse()),
            "run" => {
                let (millis, lost) = (words.parse(), words.has("losing").then(|| words.rest()));
                self.run_losing(millis, |message| lost.as_ref().is_some_and(|lost| message.is(lost)));
            }
            "settle" => self.settle_among(&words.nodes(self), |_| true),
            "elect" => {
                let id = words.parse();
                words.has("with");
                self.time_out(id);
                let is_election =
                    |message: &InFlight| message.kind.contains("vote") && !message.kind.contains("transfer");
                self.settle_among(&[words.nodes(self), vec![id]].concat(), is_election);
            }
            "messages" => self.lines.extend(self.messages(&words.rest()).iter().map(InFlight::line)),
            "deliver" => self.messages(&words.rest()).iter().for_each(|message| self.deliver(message.number)),
            "drop" => self.messages(&words.rest()).iter().for_each(|message| _ = self.network.take(message.number)),
            "duplicate" => self
                .messages(&words.rest())
                .iter()
                .for_each(|message| self.lines.push(self.network.duplicate(message).line())),
            "heal" if words.0.is_empty() => self.network.cut.clear(),
            word @ ("cut" | "heal") => words.0.drain(..).for_each(|links| self.set_cut(links, word == "cut")),
            "ask-for" => result = Some(show(self.ask_for(words.members()), |()| "asked".into())),
            "insist-on" => self.insist_on(words.members()),
            "change-to" => self.change_to(words.members()),
            "work" => self.assert_works(),
            "send" => self.send_response(words),
            word @ ("hold" | "release") => self.hold(word == "hold", words),
            word @ ("plan" | "copy" | "finish") => result = Some(self.replicator_command(word, words.pair(">"))),
            word => result = self.node_command(word, words.parse(), words),
        }
        assert_eq!(words.rest(), "", "unexpected words at the end of the command");
        result
    }

    fn for_nodes(&mut self, words: &mut Words<'_>, mut action: impl FnMut(&mut Self, Id)) {
        words.nodes(self).into_iter().for_each(|id| action(self, id));
    }

    fn settle_among(&mut self, nodes: &[Id], which: impl Fn(&InFlight) -> bool) {
        // The witness takes part if all other nodes do.
        let is_all = self.nodes.keys().all(|id| nodes.contains(id));
        self.settle_messages(which, |message| {
            !(is_all || nodes.contains(&message.from) && nodes.contains(&message.to))
        });
    }

    fn node_command(&mut self, command: &str, id: Id, words: &mut Words<'_>) -> Option<String> {
        let show_entry = |entry: EntryId| format!("{}-{}", entry.term, entry.index);
        let show_chunk = |result| if result == ChunkResult::Stored { "stored".into() } else { format!("{result:?}") };
        Some(match command {
            "propose" => {
                let text = words.next();
                let command = if words.has("bytes") { vec![b'.'; parse(text)] } else { text.into() };
                let (times, mut last) = (words.number().unwrap_or(1), Err(quoring_core::Refused::Busy));
                words.has("times");
                let accepted = (0..times).take_while(|_| {
                    last = self.propose(id, &command);
                    last.is_ok()
                });
                match (accepted.count(), show(last, show_entry)) {
                    (_, last) if times == 1 => last,
                    (accepted, last) if accepted == times => format!("{accepted} accepted, the last is {last}"),
                    (accepted, last) => format!("{accepted} accepted, then {last}"),
                }
            }
            "propose-request" => {
                let text = words.after("session").next().as_bytes();
                let propose = |raft: &mut Raft<'_>, now| {
                    let request = RequestId { client: raft.new_client_id(), sequence: 0, session: 4 };
                    raft.propose_request(now, Kind::Session, &request, text)
                };
                show(self.call(id, propose), show_entry)
            }
            "read" => show(self.read(id), |read| format!("r{read}")),
            "transfer" => {
                let is_at_once = words.has("at-once");
                let to = words.has("to").then(|| node(words.parse()));
                let transfer = |raft: &mut Raft<'_>, now| match is_at_once {
                    true => raft.transfer_at_once(now, to),
                    false => raft.transfer(now, to),
                };
                show(self.call(id, transfer), |to| format!("transfers leadership to {to}"))
            }
            "open-forwarder" => {
                show(self.call(id, |raft, now| raft.open_forwarder(now)), |client| format!("client {client}"))
            }
            "forward" => {
                let texts: Vec<_> = words.0.drain(..).map(str::as_bytes).collect();
                show(self.forward(id, &texts), |first| format!("commands from {first} on"))
            }
            "pending" => show_pending(&self[id], usize::MAX),
            "write" => {
                let (number, records) = (self.writes + 1, words.number().unwrap_or(usize::MAX));
                self[id].write(number, records).expect("something pending");
                self.writes = number;
                format!("w{number}: {}", show_pending(&self[id], records))
            }
            "flush" => {
                let records = words.number().unwrap_or(usize::MAX);
                let shown = show_pending(&self[id], records);
                self.flush(id, records);
                shown
            }
            "complete" => {
                let write = parse(words.next().trim_start_matches('w'));
                let done = match words.has("unreported") {
                    true => self[id].complete_unreported(write),
                    false => self.input(id, |node, now| node.complete(now, write)),
                };
                format!("{done} {} durable now", if done == 1 { "record is" } else { "records are" })
            }
            "save" => {
                let length = words.number().filter(|_| words.has("bytes")).unwrap_or(0);
                let filler = if words.has("padded") { words.after("with").next().as_bytes()[0] } else { 0 };
                let saved = self.input(id, |node, _| node.save(length, filler));
                return saved.is_none().then(|| "nothing was applied since the last snapshot".into());
            }
            "purge" => {
                let count = words.number().unwrap_or(usize::MAX);
                format!("the log begins after {}", self.input(id, |node, _| node.purge(count)))
            }
            "store-chunk" => show_chunk(self.input(id, |node, _| node.store_chunk()).expect("a received chunk")),
            "report-chunk" => {
                let (chunk, result) = self.input(id, Node::report_chunk).expect("a stored chunk");
                let (bytes, last) = (chunk.offset..chunk.offset + chunk.len as u64, show_entry(chunk.snapshot.last));
                format!("bytes {bytes:?} of the snapshot up to {last}: {}", show_chunk(result))
            }
            "refusals" => {
                // The counter of lost events only says that the test did not take them.
                let counted =
                    self[id].raft().refusals().iter().filter(|&(what, count)| what != "lost_events" && count > 0);
                let counters: Vec<_> =
                    counted.map(|(what, count)| format!("{} {count}", what.replace('_', " "))).collect();
                return (!counters.is_empty()).then(|| counters.join(", "));
            }
            _ => panic!("unknown command {command}"),
        })
    }

    fn replicator_command(&mut self, command: &str, link @ (from, to): (Id, Id)) -> String {
        if command == "plan" {
            let planned = self.plan(from, to).map(|builder| self.builders.insert(link, builder));
            return planned.map_or("nothing to send", |_| "planned").into();
        }
        if command == "copy" {
            let copied = self.builders.get_mut(&link).expect("a plan").copy(&self.nodes[&from]);
            let text = copied.map(|is_copied| if is_copied { "copied an entry" } else { "no entry left to copy" });
            return text.unwrap_or("the entry has left the ring").into();
        }
        let (builder, now) = (self.builders.remove(&link).expect("a plan"), self.clock(from));
        let sent = builder.finish(&mut self[from], now).map(|message| self.send(from, to, message));
        self.input(from, |_, _| ());
        sent.map_or_else(|reason| format!("not sent: {reason}"), |()| "sent".into())
    }

    fn hold(&mut self, holds: bool, words: &mut Words<'_>) {
        match words.next() {
            "replicator" if holds => _ = self.held_replicators.insert(words.pair(">")),
            "replicator" => _ = self.held_replicators.remove(&words.pair(">")),
            what => self.for_nodes(words, |cluster, id| {
                match what {
                    "disk" => cluster[id].holds_disk = holds,
                    "application" => cluster[id].holds_application = holds,
                    "chunks" => cluster[id].holds_chunks = holds,
                    _ => panic!("cannot hold {what}"),
                }
                match what {
                    _ if holds => {}
                    "disk" => _ = cluster.flush(id, usize::MAX),
                    "application" => cluster.apply(id),
                    _ => cluster.finish_chunk(id),
                }
            }),
        }
    }

    /// Stores the chunk that a node has received and reports it, as far as that is not done yet.
    pub fn finish_chunk(&mut self, id: Id) {
        self.input(id, |node, _| node.store_chunk());
        self.input(id, Node::report_chunk);
    }

    /// Sends a response in the newest pipeline on the link.
    fn send_response(&mut self, words: &mut Words<'_>) {
        let (kind, (from, to)) = (words.next(), words.pair(">"));
        let (term, pipeline) = self.pipelines[&(to, from)];
        let message = if kind == "append-refused" {
            let (refused, hint) = (LogIndex(words.after("at").parse()), words.after("hint").entry());
            Message::AppendRefusal(AppendRefusal {
                pipeline,
                credit: 4096,
                refused,
                hint: hint.index,
                hint_term: hint.term,
            })
        } else {
            append_ok(pipeline, 0, words.after("received").parse())
        };
        self.forge((from, to), term.0, &message);
    }
}

fn settings(words: &mut Words<'_>) -> Settings {
    let (first, last): (Id, Id) = words.pair("..");
    let mut settings = Settings { voters: (first..=last).map(node).collect(), ..THREE };
    while let Some(word) = words.0.pop_front() {
        match word {
            "ring" => settings.ring = words.pair("x"),
            "message-size" => settings.message_size = words.parse(),
            "origin" => settings.origin = Position::new(words.parse()),
            "base" => settings.base = words.entry(),
            "snapshot-after" => settings.snapshot_after = words.parse(),
            "in-flight" => settings.max_in_flight = words.parse(),
            "in-flight-bytes" => settings.max_in_flight_bytes = words.parse(),
            _ => panic!("unknown setting {word}"),
        }
    }
    settings
}

fn write_log(disk: &mut Disk, words: &mut Words<'_>) {
    while let Some(term) = words.number() {
        disk.push(record(Kind::NoOp, term, disk.log.last().0 + 1, &[]));
    }
    if words.has("term") {
        disk.push(term_record(words.parse(), true));
    }
}

fn show<T>(result: Result<T, impl Display>, text: impl FnOnce(T) -> String) -> String {
    result.map_or_else(|error| format!("refused: {error}"), text)
}

/// Returns the first pending records: `3-1` is an entry, `vote for 1 in term 3` a vote, `term 3,
/// incarnation 2` a new incarnation, and `reset to 3-1` the reset of the log to a snapshot.
fn show_pending(node: &Node, records: usize) -> String {
    let show = |(bytes, index): &(Vec<u8>, Option<LogIndex>)| {
        let record = Record::parse(bytes).expect("a whole record");
        let (header, term) = (record.header, record.header.term);
        let HardState { vote, incarnation, .. } = HardState::decode(Term(term), header.flags, header.index_low);
        let incarnation = if incarnation > 0 { format!(", incarnation {incarnation}") } else { String::new() };
        match (index, record.reset_index(), vote) {
            (Some(index), ..) => format!("{term}-{index}"),
            (_, Some(index), _) => format!("reset to {term}-{index}"),
            (.., Some(vote)) => format!("vote for {vote} in term {term}{incarnation}"),
            _ => format!("term {term}{incarnation}"),
        }
    };
    node.running().pending.iter().take(records).map(show).collect::<Vec<_>>().join(", ")
}

/// The remaining words of a command.
struct Words<'w>(VecDeque<&'w str>);

impl<'w> Words<'w> {
    fn next(&mut self) -> &'w str {
        self.0.pop_front().expect("another word")
    }

    /// Takes the next word if it is this one.
    fn has(&mut self, word: &str) -> bool {
        self.0.front() == Some(&word) && self.0.pop_front().is_some()
    }

    fn after(&mut self, word: &str) -> &mut Self {
        assert!(self.has(word), "the word `{word}` is missing");
        self
    }

    /// Takes the next word if it is a number.
    fn number<T: FromStr>(&mut self) -> Option<T> {
        self.0.front()?.parse().ok().inspect(|_| _ = self.next())
    }

    fn parse<T: FromStr>(&mut self) -> T {
        parse(self.next())
    }

    fn pair<A: FromStr, B: FromStr>(&mut self, separator: &str) -> (A, B) {
        let (first, second) = self.next().split_once(separator).expect("two numbers in one word");
        (parse(first), parse(second))
    }

    fn entry(&mut self) -> EntryId {
        let (term, index) = self.pair("-");
        EntryId { term: Term(term), index: LogIndex(index) }
    }

    fn ids(&mut self) -> Vec<Id> {
        std::iter::from_fn(|| self.number()).collect()
    }

    fn members(&mut self) -> Members {
        members(&self.ids(), &if self.has("learners") { self.ids() } else { Vec::new() })
    }

    /// Takes the ids that follow. None means all.
    fn nodes(&mut self, cluster: &Cluster) -> Vec<Id> {
        let ids = self.ids();
        if ids.is_empty() { cluster.nodes.keys().copied().collect() } else { ids }
    }

    fn rest(&mut self) -> String {
        Vec::from_iter(self.0.drain(..)).join(" ")
    }
}

fn parse<T: FromStr>(word: &str) -> T {
    word.parse().unwrap_or_else(|_| panic!("not a number: {word}"))
}
