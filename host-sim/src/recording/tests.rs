use std::sync::{Mutex, mpsc};

use allocation_counter::opt_out;
use quoring::recording::{RamRecorder, Recorder};
use quoring_core::recording::{RecordedRaft, Start};
use quoring_core::wire::StateDigest;
use quoring_core::{Config, Late, LogIndex, NodeId, Progress};
use quoring_ring::{Checksum, HeapStorage};

use super::{Board, BoardEvent, Parts, find_parts, join_boards, repeat_board};
use crate::dump::write_intel_hex;
use crate::pictures::RunPicture;
use crate::prng::Prng;
use crate::world::{CLUSTER, decode_frame};
use crate::{Fault, FaultSet, Happening, Options, Outcome, Outputs, RunEvent, SentFrame, WitnessRuns, Workload, run};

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
fn record(seed: u64, node: usize, faults: FaultSet) -> (Parts, Outcome, Vec<RunEvent>) {
    let recorder: &Unlimited = Box::leak(Box::default());
    let options = Options {
        faults,
        witness: WitnessRuns::None,
        recorder: Some((node, recorder)),
        ..Options::new(seed, 3, Workload::Registers(300))
    };
    let (sender, events) = mpsc::channel();
    let outcome = run(&options, Outputs { events: Some(sender), ..Outputs::default() }).unwrap();
    assert!(outcome.is_clean(), "{:?}", outcome.violations);
    let parts = std::mem::take(&mut *recorder.0.lock().unwrap());
    (Parts { parts, lost: 0 }, outcome, events.try_iter().collect())
}

fn repeated(parts: &Parts) -> Board {
    let board = repeat_board(parts).unwrap();
    assert_eq!(board.difference, None);
    board
}

/// The recorded states are compared by `repeat`, and the frames here. Some frames of the repetition
/// were not sent: the link refused them, or their entries had left the ring.
///
/// covers: X4
#[test]
fn a_node_is_repeated_bit_for_bit_through_all_faults() {
    let (mut starts, mut runs) = (0, 0);
    for seed in 1..=20 {
        let (parts, outcome, events) = record(seed, 1, FaultSet::All);
        if outcome.counts.fault(Fault::DuplicateIds) > 0 {
            // The two boards with this id write to the same recorder.
            continue;
        }
        let board = repeated(&parts);
        // The task for each peer sends in the order of the inputs.
        for to in [0, 2] {
            let mut repeated = board.events.iter().filter_map(|(_, event)| match event {
                BoardEvent::Sent(frame) => {
                    decode_frame(CLUSTER, frame).ok().map(|frame| SentFrame::of(&frame)).filter(|frame| frame.to == to)
                }
                _ => None,
            });
            let sent = events.iter().filter_map(|event| match &event.what {
                Happening::Frame(frame) if (frame.from, frame.to) == (1, to) => Some(&frame.text),
                _ => None,
            });
            let mut before = None;
            // The link may have duplicated a frame.
            for text in sent.filter(|text| before.replace(*text) != Some(*text)) {
                assert!(repeated.any(|frame| frame.text == *text), "seed {seed}, to {to}: {text}");
            }
        }
        runs += 1;
        starts += parts.parts.iter().filter(|part| part[0] == quoring_core::recording::START).count();
    }
    assert!(runs > 10 && starts > 2 * runs, "{starts} starts in {runs} runs");
}

#[test]
fn a_digest_is_recorded_and_repeated() {
    let (Parts { parts, .. }, ..) = record(3, 1, FaultSet::None);
    let start: Start = postcard::from_bytes(&parts[0][1..]).unwrap();
    let recorder: &Unlimited = Box::leak(Box::default());
    let config = Config { recorder: Some(recorder), ..start.config(|_| Ok(())) };
    let mut storage = HeapStorage::new(start.ring.0 as usize, start.ring.1 as usize).unwrap();
    let ring = storage.split(start.recovered.origin(config.origin), Checksum::new(config.cluster.0, config.crc));
    let (mut memory, mut peers) = (Late::Empty, vec![Progress::EMPTY; NodeId::COUNT]);
    let limit = start.frame_limit as usize;
    let mut raft =
        RecordedRaft::new(&mut memory, config, limit, start.recovered, ring.writer, &mut peers, start.now).unwrap();
    raft.handle_digest(StateDigest { index: LogIndex(9), value: 7 });
    let parts = recorder.0.lock().unwrap().clone();
    assert_eq!(parts[1], [2, 9, 7]);
    assert_eq!(repeated(&Parts { parts, lost: 0 }).inputs, 1);
}

#[test]
fn a_changed_input_is_noticed() {
    let (mut parts, ..) = record(3, 1, FaultSet::None);
    let inputs = repeated(&parts).inputs;
    // Without one of the messages, the node would be in another state.
    let longest = parts.parts.iter().enumerate().skip(1).max_by_key(|(_, part)| part.len()).unwrap().0;
    parts.parts.remove(longest);
    let board = repeat_board(&parts).unwrap();
    assert!(board.difference.unwrap().starts_with("Node 1 differs from its repetition at ") && board.inputs < inputs);
    parts.lost = 1;
    assert!(repeat_board(&parts).unwrap().difference.unwrap().contains("overwritten"));
    parts.parts.remove(0);
    assert!(repeat_board(&parts).is_err());
}

/// The same seed gives the same run, so three runs give the recordings of all nodes in one.
///
/// covers: X4
#[test]
fn the_recordings_of_three_boards_get_one_time() {
    let runs = [0, 1, 2].map(|node| record(5, node, FaultSet::None));
    let boards: Vec<Board> = runs.iter().map(|(parts, ..)| repeated(parts)).collect();
    let (joined, really) = (join_boards(&boards), &runs[0].2);
    assert!(joined.is_sorted_by_key(|event| event.micros));
    // The clocks of the nodes began at random times.
    let delays = [0, 1, 2].map(|node| {
        let first = |events: &[RunEvent]| {
            let leads = events.iter().find(|event| match &event.what {
                Happening::Note { node: Some(of), text, .. } => *of == node && text.contains("term 1"),
                _ => false,
            });
            leads.unwrap().micros as i64
        };
        first(&joined) - first(really)
    });
    let difference = delays.iter().max().unwrap() - delays.iter().min().unwrap();
    assert!(difference < 1_000, "the clocks differ by {difference} us");
    let frames = joined.iter().filter_map(|event| match &event.what {
        Happening::Frame(frame) => Some(frame.fault),
        _ => None,
    });
    let (lost, arrived): (Vec<_>, Vec<_>) = frames.partition(Option::is_some);
    assert!(arrived.len() > 500 && lost.len() < arrived.len() / 100, "{} of {} are lost", lost.len(), arrived.len());
}

/// Returns the RAM of a recorder with the first 400 parts of a node, and the size of its header and
/// the start of the node.
fn ram() -> (Vec<u8>, usize) {
    let (Parts { parts, .. }, ..) = record(3, 1, FaultSet::None);
    let recorder = RamRecorder::<16384>::new();
    for (number, part) in parts[..400].iter().enumerate() {
        recorder.begin(part.len(), number == 0);
        recorder.write(part);
    }
    let mut ram = Vec::new();
    recorder.dump(|bytes| ram.extend_from_slice(bytes));
    (ram, 28 + 4 + parts[0].len())
}

/// Repeats the recording in a file. Returns the board, or the message.
fn replay(file: Vec<u8>) -> Result<Board, String> {
    find_parts(file).and_then(|parts| repeat_board(&parts)).map_err(|error| format!("{error:#}"))
}

#[test]
fn a_flipped_bit_costs_little_memory_and_is_named_if_it_stops_the_repetition() {
    let ((ram, header), mut random) = (ram(), Prng::new(1, "flips"));
    assert_eq!(replay(ram.clone()).unwrap().difference, None);
    let others = (0..500).map(|_| random.below(8 * ram.len() as u64) as usize);
    let mut refused = 0;
    for bit in (0..8 * header).chain(others) {
        let mut flipped = ram.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        let memory = allocation_counter::measure(|| match replay(flipped) {
            Ok(board) if bit % 16 == 0 => {
                let (nodes, events) = (board.nodes, join_boards(&[board]));
                let picture =
                    RunPicture { command: String::new(), result: String::new(), is_clean: true, nodes, events };
                assert!(!picture.html().is_empty() && !picture.perfetto().is_empty());
            }
            Ok(board) => assert!(board.inputs < 400, "bit {bit}"),
            Err(message) => {
                refused += 1;
                assert!(
                    message.contains("damaged") || bit < 64 && message.contains("no recording"),
                    "{bit}: {message}"
                );
            }
        });
        assert!(memory.bytes_max < 100 << 20, "bit {bit}: {memory:?}");
    }
    assert!(refused > 200, "{refused}");
}

#[test]
fn a_recording_that_is_cut_off_or_too_large_is_refused_with_the_cause() {
    let (ram, _) = ram();
    for length in (8..40).chain([1000, ram.len() - 1]) {
        let message = replay(ram[..length].into()).unwrap_err();
        assert!(message.contains("read more of the RAM"), "{length}: {message}");
    }
    let start: Start = postcard::from_bytes(&find_parts(ram).unwrap().parts[0][1..]).unwrap();
    for (ring, frame_limit) in [((1 << 31, 64), 256), ((4096, 1 << 29), 256), ((4096, 64), u32::MAX)] {
        let mut start = start.clone();
        (start.ring, start.frame_limit) = (ring, frame_limit);
        let part = postcard::to_slice(&(quoring_core::recording::START, start), &mut [0; 1024]).unwrap().to_vec();
        let message = repeat_board(&Parts { parts: vec![part], lost: 0 }).unwrap_err().to_string();
        assert!(message.ends_with("the limits are 64 MiB, 4194304 entries and 1 MiB"), "{message}");
    }
}

#[test]
fn a_recorder_is_found_in_a_file_with_addresses_and_after_a_copy_of_its_magic_number() {
    let (ram, _) = ram();
    let program = [&ram[..8], &[0x5A; 100]].concat();
    let file = write_intel_hex(&[(0x0800_0000, &program), (0x2000_0004, &ram)]);
    assert_eq!(find_parts(file.into()).unwrap(), find_parts(ram).unwrap());
}
