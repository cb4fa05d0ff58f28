//! Replays board recordings, and merges those of several boards. `parts` finds a recording in a
//! file, and `repeat` feeds its inputs to a core.

mod parts;
mod repeat;

use std::collections::{HashMap, VecDeque};
use std::path::PathBuf;

use anyhow::{Context, Result};
use quoring::ClusterId;

use self::parts::{Parts, find_parts};
use self::repeat::{Board, Messages, READ_AGAIN, RecordedItem, repeat_board};
use crate::dump::{FILE_LIMIT, SIZE_ADVICE, read_file};
use crate::sim::decode_message;
use crate::{Happening, RunEvent, SentFrame};

/// The result of replaying board recordings on this computer.
#[derive(Clone, Debug)]
pub struct Repetition {
    /// The number of nodes, including those that have no recording.
    pub nodes: usize,
    /// The number of replayed inputs.
    pub inputs: u64,
    /// For each board at most one difference between its recording and the replay.
    pub differences: Vec<String>,
    /// The events of all boards. The first one is at time 0.
    pub events: Vec<RunEvent>,
}

/// Replays the recordings in these files, one for each board. `quoring replay --recording` draws
/// them.
///
/// # Errors
/// A file cannot be read, exceeds 256 MiB, or contains no usable recording.
pub fn repeat(files: &[PathBuf]) -> Result<Repetition> {
    let mut boards = Vec::new();
    for file in files {
        let board = find_parts(read_file(file, FILE_LIMIT, SIZE_ADVICE)?, crate::dump::DumpFormat::of_path(file))
            .and_then(|parts| repeat_board(&parts));
        boards.push(board.with_context(|| format!("cannot use {}", file.display()))?);
    }
    Ok(Repetition {
        nodes: boards.iter().map(|board| board.nodes).max().unwrap_or(0),
        inputs: boards.iter().map(|board| board.inputs).sum(),
        differences: boards.iter().filter_map(|board| board.difference.clone()).collect(),
        events: join_boards(&boards),
    })
}

/// A message that one end has recorded, or both.
struct Passage {
    message: SentFrame,
    /// The board that sent it and its time, and the same for the receiver.
    sent: Option<(usize, u64)>,
    received: Option<(usize, u64)>,
}

/// Returns the events of all boards in time order, from time 0. Their clocks started at different
/// times, so the offsets are derived from messages that both ends recorded.
fn join_boards(boards: &[Board]) -> Vec<RunEvent> {
    // Messages can be equal, such as heartbeats. Once the clocks are known, a message that arrives
    // is the newest one of them, and those before it were lost.
    let unset = vec![i128::MIN; boards.len()];
    let clocks = clocks(boards.len(), &passages(boards, &unset));
    let passages = passages(boards, &clocks);
    let time = |(board, local): (usize, u64)| i128::from(local) - clocks[board];
    let mut events: Vec<(i128, Happening)> = Vec::new();
    for (number, board) in boards.iter().enumerate() {
        events.extend(board.events.iter().map(|(local, what)| (time((number, *local)), what.clone())));
    }
    let first = events.iter().map(|(time, _)| *time).min().unwrap_or(0);
    let since_first = |time: i128| u64::try_from(time - first).unwrap_or(0);
    for Passage { mut message, sent, received } in passages {
        let Some(sending) = sent.or(received).map(time) else { continue };
        let has_receiver = boards.iter().any(|board| usize::from(board.id.get()) == message.to);
        message.arrival = match received {
            Some(received) => Some(since_first(time(received).max(sending))),
            None if has_receiver => None,
            // It is unknown when it arrived.
            None => Some(since_first(sending)),
        };
        message.fault = (message.arrival.is_none()).then_some("not received");
        events.push((sending, Happening::Frame(message)));
    }
    events.sort_by_key(|(time, _)| *time);
    events.into_iter().map(|(time, what)| RunEvent { micros: since_first(time), what }).collect()
}

/// Finds the messages, and both ends of those that arrived. `clocks` is [`i128::MIN`] for unknown
/// clocks.
fn passages(boards: &[Board], clocks: &[i128]) -> Vec<Passage> {
    let mut passages: Vec<Passage> = Vec::new();
    let mut on_their_way: HashMap<&[u8], VecDeque<usize>> = HashMap::new();
    let all = |messages: fn(&Board) -> &Messages| {
        boards.iter().enumerate().flat_map(move |(at, board)| messages(board).iter().map(move |message| (at, message)))
    };
    for (number, (local, bytes)) in all(|board| &board.sent) {
        let Ok(decoded) = decode_message(ClusterId(boards[number].cluster), bytes) else { continue };
        on_their_way.entry(bytes).or_default().push_back(passages.len());
        passages.push(Passage { message: SentFrame::of(&decoded), sent: Some((number, *local)), received: None });
    }
    for (number, (local, bytes)) in all(|board| &board.received) {
        let (received, time) = (Some((number, *local)), i128::from(*local).saturating_sub(clocks[number]));
        let is_earlier = |passage: &Passage| {
            passage.sent.is_some_and(|(board, local)| i128::from(local).saturating_sub(clocks[board]) <= time)
        };
        let equal = on_their_way.entry(bytes).or_default();
        while clocks[number] > i128::MIN && equal.get(1).is_some_and(|&next| is_earlier(&passages[next])) {
            equal.pop_front();
        }
        if let Some(sent) = equal.pop_front() {
            passages[sent].received = received;
        } else if let Ok(decoded) = decode_message(ClusterId(boards[number].cluster), bytes) {
            passages.push(Passage { message: SentFrame::of(&decoded), sent: None, received });
        }
    }
    passages
}

/// Returns what each clock shows when the clock of the first board shows 0. The fastest messages in
/// both directions are assumed to take the same time.
fn clocks(boards: usize, passages: &[Passage]) -> Vec<i128> {
    let mut fastest: HashMap<(usize, usize), i128> = HashMap::new();
    for passage in passages {
        if let (Some((from, sent)), Some((to, received))) = (passage.sent, passage.received) {
            let span = i128::from(received) - i128::from(sent);
            fastest.entry((from, to)).and_modify(|least| *least = span.min(*least)).or_insert(span);
        }
    }
    let difference = |a: usize, b: usize| match (fastest.get(&(a, b)), fastest.get(&(b, a))) {
        (Some(there), Some(back)) => Some((there - back) / 2),
        (Some(there), None) => Some(*there),
        (None, Some(back)) => Some(-back),
        (None, None) => None,
    };
    let mut clocks = vec![None; boards];
    // A board without a message to or from the others keeps its own time.
    while let Some(alone) = clocks.iter().position(Option::is_none) {
        clocks[alone] = Some(0);
        let mut reached = vec![alone];
        while let Some(from) = reached.pop() {
            for to in 0..boards {
                if let (None, Some(base), Some(span)) = (clocks[to], clocks[from], difference(from, to)) {
                    clocks[to] = Some(base + span);
                    reached.push(to);
                }
            }
        }
    }
    clocks.into_iter().flatten().collect()
}
