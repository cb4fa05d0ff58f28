//! Tests of `quoring replay --recording` and of `repeat`, with recordings of simulated nodes.

use std::sync::{Mutex, mpsc};

use allocation_counter::opt_out;
use quoring::recording::{RamRecorder, Recorder};
use quoring_core::recording::{RecordedRaft, START, Start};
use quoring_core::wire::StateDigest;
use quoring_core::{Config, Late, LogIndex, NodeId, Progress};
use quoring_ring::{Checksum, HeapStorage};
use quoring_sim::*;

use super::common::{Expected, contains, path, quoring, write};
use super::dumps::intel_hex;

#[derive(Default, Debug)]
struct Unlimited(Mutex<Vec<Vec<u8>>>);

impl Recorder for Unlimited {
    fn begin(&self, length: usize, _: bool) {
        opt_out(|| self.0.lock().unwrap().push(Vec::with_capacity(length)));
    }

    fn write(&self, bytes: &[u8]) {
        opt_out(|| self.0.lock().unwrap().last_mut().unwrap().extend_from_slice(bytes));
    }
}

/// Simulates a cluster. Returns the recording of a node, the outcome, and what really happened.
fn record(seed: u64, node: usize, faults: FaultSet) -> (Vec<Vec<u8>>, Outcome, Vec<RunEvent>) {
    let recorder: &Unlimited = Box::leak(Box::default());
    let options = Options { faults, witness: WitnessRuns::None, ..Options::new(seed, 3, Workload::Registers(300)) };
    let options = Options { recorder: Some((node, recorder)), ..options };
    let (sender, events) = mpsc::channel();
    let outcome = run(&options, Outputs { events: Some(sender), ..Outputs::default() }).unwrap();
    assert!(outcome.is_clean(), "{:?}", outcome.violations);
    (std::mem::take(&mut *recorder.0.lock().unwrap()), outcome, events.try_iter().collect())
}

/// Returns what a debug probe logs of a recording.
fn text(parts: &[Vec<u8>]) -> String {
    parts.iter().map(|part| format!("quoring part {}\nquoring bytes {part:?}\n", part.len())).collect()
}

/// Returns the RAM of a recorder that was given these parts.
fn ram(parts: &[Vec<u8>]) -> Vec<u8> {
    let (recorder, mut ram) = (RamRecorder::<16384>::new(), Vec::new());
    for part in parts {
        recorder.begin(part.len(), part[0] == START);
        recorder.write(part);
    }
    recorder.dump(|bytes| ram.extend_from_slice(bytes));
    ram
}

fn replay(file: impl AsRef<[u8]>) -> Result<Repetition, String> {
    write("board", file);
    repeat(&[path("board")]).map_err(|error| format!("{error:#}").replace(path("").to_str().unwrap(), ""))
}

fn repeated(file: impl AsRef<[u8]>) -> Repetition {
    let repetition = replay(file).unwrap();
    assert_eq!(repetition.differences, [""; 0]);
    repetition
}

fn messages(events: &[RunEvent]) -> impl Iterator<Item = &SentFrame> {
    events.iter().filter_map(|event| if let Happening::Frame(message) = &event.what { Some(message) } else { None })
}

/// The recorded states are compared by `repeat`, and the messages here. Some messages of the
/// repetition were not sent: the link refused them, or their entries had left the ring.
#[test]
fn a_node_is_repeated_bit_for_bit_through_all_faults() {
    let (mut starts, mut runs) = (0, 0);
    for seed in 1..=20 {
        let (parts, outcome, events) = record(seed, 1, FaultSet::All);
        if outcome.counts.fault(Fault::DuplicateIds) > 0 {
            // The two boards with this id write to the same recorder.
            continue;
        }
        // The clock begins anew with each start, so the events are in order only within one.
        let each: Vec<_> = parts.chunk_by(|_, next| next[0] != START).map(|parts| repeated(text(parts))).collect();
        assert_eq!(repeated(text(&parts)).inputs, each.iter().map(|start| start.inputs).sum::<u64>());
        // The task for each peer sends in the order of the inputs.
        for to in [0, 2] {
            let is_meant = |message: &&SentFrame| (message.from, message.to) == (1, to);
            let mut repeated = each.iter().flat_map(|start| messages(&start.events)).filter(is_meant);
            let mut sent: Vec<_> = messages(&events).filter(is_meant).map(|message| &message.text).collect();
            sent.dedup(); // the link may have duplicated a message
            for text in sent {
                assert!(repeated.any(|message| message.text == *text), "seed {seed}, to {to}: {text}");
            }
        }
        (starts, runs) = (starts + each.len(), runs + 1);
    }
    assert!(runs > 10 && starts > 2 * runs, "{starts} starts in {runs} runs");
}

#[test]
fn the_calls_with_parts_of_their_own_are_recorded_and_repeated() {
    let (parts, ..) = record(3, 1, FaultSet::None);
    let start: Start = postcard::from_bytes(&parts[0][1..]).unwrap();
    let recorder: &Unlimited = Box::leak(Box::default());
    let config = Config { recorder: Some(recorder), ..start.config(|_| Ok(())) };
    let mut storage = HeapStorage::new(start.ring.0 as usize, start.ring.1 as usize).unwrap();
    let ring = storage.split(start.recovered.origin(config.origin), Checksum::new(config.cluster.0, config.crc));
    let (mut memory, mut peers) = (Late::Empty, vec![Progress::EMPTY; NodeId::COUNT]);
    let limit = start.frame_limit as usize;
    let mut raft =
        RecordedRaft::start(&mut memory, &config, limit, &start.recovered, ring.writer, &mut peers, start.now).unwrap();
    raft.handle_digest(StateDigest { index: LogIndex(9), value: 7 });
    raft.handle_clock_stop();
    raft.handle_unlisted_node(quoring_core::Instant(100), NodeId::new(20).unwrap());
    raft.handle_snapshot_started();
    assert!(raft.commission(quoring_core::Instant(101)).is_err());
    let parts = recorder.0.lock().unwrap().clone();
    assert!(parts.contains(&vec![2, 9, 7]));
    assert!(parts.contains(&vec![6]));
    assert!(parts.contains(&vec![11, 100, 20]));
    assert!(parts.contains(&vec![12]) && parts.contains(&vec![13, 101]) && parts.contains(&vec![23]));
    assert_eq!(repeated(text(&parts)).inputs, 8);
}

#[test]
fn a_changed_input_is_noticed() {
    let (mut parts, ..) = record(3, 1, FaultSet::None);
    let inputs = repeated(text(&parts)).inputs;
    contains(&replay(ram(&parts)).unwrap().differences[0], "overwritten");
    // Without one of the messages, the node would be in another state.
    parts.remove((1..parts.len()).max_by_key(|&place| parts[place].len()).unwrap());
    let changed = replay(text(&parts)).unwrap();
    assert!(changed.differences[0].starts_with("Node 1 differs from its repetition at ") && changed.inputs < inputs);
    assert!(replay(text(&parts[1..])).is_err());
}

/// The same seed gives the same run, so three runs give the recordings of all nodes in one.
#[test]
fn the_recordings_of_three_boards_get_one_time() {
    let runs = [0, 1, 2].map(|node| record(5, node, FaultSet::None));
    (0..3).for_each(|node| write(&node.to_string(), text(&runs[node].0)));
    let Repetition { events: joined, differences, .. } = repeat(&["0", "1", "2"].map(path)).unwrap();
    assert!(differences.is_empty() && joined.is_sorted_by_key(|event| event.micros));
    // The clocks of the nodes began at random times.
    let first = |events: &[RunEvent], node| {
        let is_elected = |event: &&RunEvent| match &event.what {
            Happening::Note { node: of, text, .. } => *of == Some(node) && text.contains("term 1"),
            _ => false,
        };
        events.iter().find(is_elected).unwrap().micros as i64
    };
    let delays = [0, 1, 2].map(|node| first(&joined, node) - first(&runs[0].2, node));
    let difference = delays.iter().max().unwrap() - delays.iter().min().unwrap();
    assert!(difference < 1_000, "the clocks differ by {difference} us");
    let (lost, arrived): (Vec<_>, Vec<_>) = messages(&joined).partition(|message| message.fault.is_some());
    assert!(arrived.len() > 500 && lost.len() < arrived.len() / 100, "{} of {} are lost", lost.len(), arrived.len());
}

#[test]
fn a_flipped_bit_costs_little_memory_and_is_named_if_it_stops_the_repetition() {
    let ((parts, ..), mut random) = (record(3, 1, FaultSet::None), quoring_kit::Random::new(1));
    // The header of the recorder, and the start of the node with its length.
    let (ram, header) = (ram(&parts[..400]), 28 + 4 + parts[0].len());
    repeated(&ram);
    let mut refused = 0;
    for bit in (0..8 * header).chain((0..500).map(|_| random.below(8 * ram.len()))) {
        let mut flipped = ram.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        let memory = allocation_counter::measure(|| match replay(flipped) {
            Ok(Repetition { differences, .. }) if bit % 16 == 0 => {
                let ended = quoring("replay --recording board --timeline html --perfetto json");
                ended.text((!differences.is_empty()).into());
            }
            Ok(repetition) => assert!(repetition.inputs < 400, "bit {bit}"),
            Err(message) => {
                refused += 1;
                contains(&message, if bit < 64 && !message.contains("damaged") { "no recording" } else { "damaged" });
            }
        });
        assert!(memory.bytes_max < 100 << 20, "bit {bit}: {memory:?}");
    }
    assert!(refused > 200, "{refused}");
}

#[test]
fn a_recording_that_is_cut_off_or_too_large_is_refused_with_the_cause() {
    let (parts, ..) = record(3, 1, FaultSet::None);
    let (ram, mut start) = (ram(&parts[..400]), postcard::from_bytes::<Start>(&parts[0][1..]).unwrap());
    for length in (8..40).chain([1000, ram.len() - 1]) {
        contains(&replay(&ram[..length]).unwrap_err(), "read more of the RAM");
    }
    for sizes in [((1 << 31, 64), 256), ((4096, 1 << 29), 256), ((4096, 64), u32::MAX)] {
        (start.ring, start.frame_limit) = sizes;
        let part = postcard::to_slice(&(START, &start), &mut [0; 1024]).unwrap().to_vec();
        contains(&replay(text(&[part])).unwrap_err(), "the limits are 64 MiB, 4194304 entries and 1 MiB");
    }
}

#[test]
fn a_recorder_is_found_in_a_file_with_addresses_and_after_a_copy_of_its_magic_number() {
    let ram = ram(&record(3, 1, FaultSet::None).0[..400]);
    let program = [&ram[..8], &[0x5A; 100]].concat();
    let pieces = [(0x0800_0000, &program[..])].into_iter().chain((0x2000_0004..).step_by(16).zip(ram.chunks(16)));
    write("board.hex", intel_hex(&Vec::from_iter(pieces)));
    assert_eq!(repeat(&[path("board.hex")]).unwrap().events, repeated(&ram).events);
}
