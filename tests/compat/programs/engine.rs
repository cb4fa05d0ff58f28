//! The example engine of the core, on stored data.
//!
//!     stored_engine records FOLDER    starts from the ring records that a driver of 0.1.4 appended
//!     stored_engine storage FOLDER    starts from a dump of the engine's storage
//!     stored_engine make FOLDER       writes such a dump
//!
//! Nodes 0 and 1 are stored. Node 2 starts blank, and copies them.

#[path = "../../../core/examples/engine/engine.rs"]
#[rustfmt::skip]
mod engine;
#[path = "../../../core/examples/engine/ports.rs"]
#[rustfmt::skip]
mod ports;
#[path = "../../../core/examples/engine/ram.rs"]
#[rustfmt::skip]
mod ram;

use std::fmt::Write;
use std::path::Path;
use std::{env, fs};

use engine::Engine;
use ports::{Application, MESSAGE, STATE, Storage, Vote};
use quoring_core::{
    ClusterId, Config, Duration, EntryId, HardState, Instant, LogIndex, Members, NodeId, NodeSet, Snapshot, Term,
};
use quoring_ring::{Kind, Records};
use ram::{Outbox, RamStorage};

/// The application, which appends each command.
#[derive(Default)]
struct Text(Vec<u8>);

impl Application for Text {
    fn apply(&mut self, _: EntryId, command: &[u8]) {
        self.0.extend(command);
    }

    fn save(&self, buffer: &mut [u8; STATE]) -> usize {
        buffer[..self.0.len()].copy_from_slice(&self.0);
        self.0.len()
    }

    fn restore(&mut self, state: &[u8]) {
        self.0 = state.to_vec();
    }
}

type Node = Engine<'static, RamStorage, Outbox, Text>;

fn main() {
    let [what, folder] = Vec::from_iter(env::args().skip(1)).try_into().expect("two words");
    let file = |id: usize| Path::new(&folder).join(format!("node-{id}"));
    let text = "released ".repeat(15);
    match what.as_str() {
        "records" => start_stored(|id| from_records(&fs::read(file(id)).unwrap()), "released"),
        "storage" => start_stored(|id| from_dump(&fs::read_to_string(file(id)).unwrap()), &text),
        "make" => {
            let (mut nodes, mut now) = ([0, 1, 2].map(|id| start(id, RamStorage::default(), 1)), Instant(0));
            run(&mut nodes, &mut now, &text[..20]);
            nodes[1] = start(1, RamStorage::default(), 5);
            run(&mut nodes, &mut now, &text);
            assert!(nodes.iter().all(|node| node.storage.snapshot().is_some()));
            fs::create_dir(&folder).unwrap();
            (0..2).for_each(|id| fs::write(file(id), dump(&nodes[id].storage)).unwrap());
        }
        _ => panic!("records, storage or make"),
    }
}

fn start_stored(storage: impl Fn(usize) -> RamStorage, text: &str) {
    let mut nodes = [0, 1, 2].map(|id| start(id, if id < 2 { storage(id) } else { RamStorage::default() }, 11));
    let mut now = Instant(0);
    run(&mut nodes, &mut now, "");
    nodes.iter().for_each(|node| assert_eq!(node.application.0, text.as_bytes()));
    run(&mut nodes, &mut now, &format!("{text}, and later"));
}

fn start(id: usize, storage: RamStorage, seed: u64) -> Node {
    let mut config = Config::new(NodeId::new(id as u8).unwrap(), ClusterId(7), NodeSet::first(3));
    config.seed = seed + id as u64;
    Engine::start(Box::leak(Box::default()), &config, (storage, Outbox::new(), Text::default()), Instant(0)).unwrap()
}

/// Runs for 15 seconds, in which the leader proposes the rest of `text`, byte by byte.
fn run(nodes: &mut [Node; 3], now: &mut Instant, text: &str) {
    for _ in 0..1500 {
        *now = *now + Duration::from_millis(10);
        for from in 0..3 {
            let Engine { node, application, .. } = &mut nodes[from];
            if let Some(&byte) = text.as_bytes().get(application.0.len())
                && node.raft.applied() == node.raft.status().last
            {
                _ = node.raft.propose(*now, &[byte]);
            }
            nodes[from].poll(*now).unwrap();
            for (to, message) in std::mem::take(&mut nodes[from].network) {
                nodes[usize::from(to.get())].receive(*now, &message).unwrap();
            }
        }
    }
    nodes.iter().for_each(|node| assert!(node.application.0.starts_with(text.as_bytes())));
}

fn from_records(records: &[u8]) -> RamStorage {
    let mut storage = RamStorage::default();
    for record in Records::new(records).map(Result::unwrap) {
        let header = record.header;
        if header.kind == Kind::Vote {
            let mut vote = storage.vote();
            vote.hard.apply(&HardState::decode(Term(header.term), header.flags, header.index_low));
            storage.save_vote(vote).unwrap();
        } else {
            storage.append(LogIndex(header.index_low.into()), record.bytes).unwrap();
        }
    }
    storage
}

/// Returns a line for each item: its name, its fields as `Storage` tells users to convert them, and
/// its bytes.
fn dump(storage: &RamStorage) -> String {
    let mut text = String::new();
    let mut line = |name: &str, fields: &[u64], bytes: &[u8]| {
        let fields: String = fields.iter().map(|field| format!("{field} ")).collect();
        let bytes: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        writeln!(text, "{name} {fields}#{bytes}").unwrap();
    };
    let (Vote { hard, promise, commit }, start) = (storage.vote(), storage.start());
    line("vote", &[hard.term.0.into(), hard.flags().into(), hard.incarnation.into(), commit.0], &promise);
    line("start", &[start.term.0.into(), start.index.0], &[]);
    if let Some(Snapshot { last, length, checksum, bootstrap_id, members }) = storage.snapshot() {
        let mut bytes = vec![0; length as usize];
        storage.read_snapshot(0, &mut bytes).unwrap();
        let fields = [last.term.0.into(), last.index.0, checksum.into(), bootstrap_id.get().into()];
        line("snapshot", &[&fields[..], &members.bits().map(u64::from)].concat(), &bytes);
    }
    let (mut index, mut record) = (start.index.next(), [0; MESSAGE]);
    while let Some(size) = storage.read(index, &mut record).unwrap() {
        line("entry", &[index.0], &record[..size]);
        index = index.next();
    }
    text
}

fn from_dump(text: &str) -> RamStorage {
    let mut storage = RamStorage::default();
    let entry = |term: u32, index: u32| EntryId { term: Term(term), index: LogIndex(index.into()) };
    for line in text.lines() {
        let (name, rest) = line.split_once(' ').unwrap();
        let (fields, hex) = rest.split_once('#').unwrap();
        let fields = Vec::from_iter(fields.split_whitespace().map(|field| field.parse::<u32>().unwrap()));
        let bytes = Vec::from_iter((0..hex.len() / 2).map(|at| u8::from_str_radix(&hex[2 * at..][..2], 16).unwrap()));
        let stored = match (name, &fields[..]) {
            ("vote", &[term, flags, incarnation, commit]) => storage.save_vote(Vote {
                hard: HardState::decode(Term(term), flags as u8, incarnation),
                promise: bytes.try_into().unwrap(),
                commit: LogIndex(commit.into()),
            }),
            ("start", &[term, index]) => storage.reset(entry(term, index)),
            ("snapshot", &[term, index, checksum, bootstrap_id, voters, outgoing, learners]) => {
                let snapshot = Snapshot {
                    last: entry(term, index),
                    length: bytes.len() as u64,
                    checksum,
                    bootstrap_id: bootstrap_id.try_into().unwrap(),
                    members: Members::from_bits([voters, outgoing, learners]),
                };
                storage.save_snapshot(&snapshot, &bytes)
            }
            ("entry", &[index]) => storage.append(LogIndex(index.into()), &bytes),
            _ => panic!("unknown line {line}"),
        };
        stored.unwrap();
    }
    storage
}
