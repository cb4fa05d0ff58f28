//! Classification of dumps that contain no log page.

use std::fmt;
use std::ops::Range;

use quoring::store::paged::Owner;
use quoring_core::{NodeId, WitnessVote, recording};

use super::{Contents, Headers, StartOutcome, VERSION};
use crate::dump::{Dump, DumpFormat, FORMATS};

/// The record of a witness.
#[derive(Clone, Copy)]
pub(super) struct FoundVote {
    pub(super) bootstrap_id: u32,
    pub(super) term: u32,
    /// The node that got the vote.
    pub(super) node: NodeId,
    /// The generation of that node.
    pub(super) voted_generation: u8,
    /// The generation of the witness.
    pub(super) generation: u8,
}

/// Returns what a dump without pages contains from this address on, and what a node would do with
/// it.
pub(crate) fn contents_without_pages(dump: &Dump, headers: &Headers, start: i64) -> Contents {
    let before: usize = dump.within(dump.span().start..start).map(|(_, bytes)| bytes.len()).sum();
    let (bytes, format) = (&dump.bytes()[before..], dump.format);
    let first = bytes.first().copied().unwrap_or_default();
    let outcome = if let Some((address, snapshot)) = headers.snapshots.first() {
        let Owner { cluster, node } = snapshot.owner;
        let snapshot =
            format!("a snapshot of node {node} of cluster {:#010x} at {}", cluster.0, format.place(*address));
        StartOutcome::Incomplete(format!("there is {snapshot}, but none of the pages before it; read the whole log"))
    } else if let Some(defect) = &dump.defect {
        StartOutcome::Unreadable(format!("{defect}, and the rest holds no log; copy the file or read the flash again"))
    } else if bytes.is_empty() {
        StartOutcome::NoLog("the image is empty; read the flash again".into())
    } else if bytes.iter().all(|&byte| byte == first) && matches!(first, 0x00 | 0xFF) {
        let advice = "if the node has run, check the address of the dump";
        StartOutcome::BeginsEmpty(format!("all bytes are {first:#04x}; {advice}"))
    } else if has_only_a_mark(bytes, first) {
        StartOutcome::BeginsEmpty(format!("all bytes are {first:#04x}, except for the mark of a started node"))
    } else if let Some(vote) = witness_vote(bytes) {
        let reason = format!("it looks like {vote}; a witness keeps no log, so take that of another node");
        return Contents { witness: Some(vote), ..Contents::without_log(StartOutcome::NoLog(reason)) };
    } else {
        StartOutcome::NoLog(describe_data(dump))
    };
    Contents::without_log(outcome)
}

/// Returns the outcome for a log with this version of the format.
pub(crate) fn other_version(what: &str, version: u16) -> StartOutcome {
    let age = if version > VERSION.into() { "a newer" } else { "an older" };
    let release = format!("{age} release of Quoring writes; use the `quoring` of that release");
    StartOutcome::Unreadable(format!("{what} has format version {version}, which {release}"))
}

/// Describes a dump that is not erased, and is neither a log nor a vote.
fn describe_data(dump: &Dump) -> String {
    if dump.find(&recording::MAGIC).next().is_some() && dump.format != DumpFormat::Elf {
        return "it has the mark of a recording; a dump of the RAM is read by `quoring replay --recording`".into();
    }
    let (Range { start, end }, name) = (dump.span(), dump.format.name());
    let place = match dump.format {
        DumpFormat::Raw => format!(", and the image is not erased; {FORMATS}"),
        _ => format!(" in this {name} file with data from address {start:#x} to {end:#x}"),
    };
    format!("no page of a log was found{place}; check that the dump includes the partition of the log")
}

/// Finds the vote of a witness. Its checksum depends on the id of the cluster, which is not stored,
/// so only its layout identifies it: it is alone, or twice with blank bytes between.
fn witness_vote(bytes: &[u8]) -> Option<FoundVote> {
    type Block = [u8; WitnessVote::SIZE];
    let decode = |block: &Block| {
        let [checksum, bootstrap_id, term] = [0, 1, 2].map(|at| u32::from_le_bytes(block.as_chunks().0[at]));
        let [.., node, generation, voted_generation, 0] = *block else { return None };
        let node = NodeId::new(node)?;
        let is_text = block[..8].iter().all(|byte| (b' '..=b'~').contains(byte));
        (checksum != 0 && bootstrap_id != 0 && !is_text).then_some(FoundVote {
            bootstrap_id,
            term,
            node,
            voted_generation,
            generation,
        })
    };
    let is_written = |(_, block): &(usize, &Block)| **block != [0x00; _] && **block != [0xFF; _];
    let written = || bytes.as_chunks().0.iter().enumerate().filter(is_written);
    if written().nth(2).is_none() {
        return written().map(|(_, block)| decode(block)).collect::<Option<Vec<_>>>()?.into_iter().next();
    }
    // Beside a program, the two copies are a page of flash apart.
    let is_page = |blocks: usize| blocks.is_power_of_two() && blocks * WitnessVote::SIZE >= 256;
    let mut pairs = written().zip(written().skip(1));
    pairs.find_map(|((at, first), (next, second))| (first == second && is_page(next - at)).then(|| decode(first))?)
}

/// Whether only a single word differs from `blank`: the mark of a node that has started.
fn has_only_a_mark(bytes: &[u8], blank: u8) -> bool {
    let mut written = bytes.iter().enumerate().filter(|(_, byte)| **byte != blank);
    let Some((start, _)) = written.next() else { return false };
    let end = written.next_back().map_or(start, |(end, _)| end);
    end - start < 256 && bytes[start..=end].iter().all(|&byte| byte == !blank)
}

impl fmt::Display for FoundVote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { term, node, voted_generation, generation, .. } = *self;
        write!(f, "the vote of a witness, for node {node} in term {term}")?;
        if generation > 0 || voted_generation > 0 {
            write!(f, " (generation {generation} of the witness, generation {voted_generation} of node {node})")?;
        }
        Ok(())
    }
}
