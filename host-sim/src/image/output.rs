//! Prints the contents of an image as text and as JSON.

use std::fmt::Write;

use quoring::store::medium::Geometry;
use quoring::store::paged::{Finding, Origin, PageHeader, SnapshotHeader};
use quoring_core::{Generations, HardState, Members, NodeId, NodeSet, Recovered, RequestId, Term};
use quoring_ring::Kind;
use serde_json::{Value, json};

use super::{Contents, FoundRecord, FoundSnapshot, FoundVote, LogLocation, Page, PageState, StartOutcome};

/// Returns the contents as text, with all records if `entries` is true.
pub(crate) fn contents_text(contents: &Contents, entries: bool) -> String {
    let mut text = String::new();
    if let Some(location) = &contents.location {
        text += &heading(location);
        if let Some(id) = contents.outcome.recovered().map(|log| log.bootstrap_id).filter(|&id| id > 0) {
            let _ = writeln!(text, "bootstrap id: {id:#010x}, drawn when the cluster began; equal in all its logs");
        }
        if let Some(generations) = contents.outcome.recovered().and(contents.generations).and_then(describe_generations)
        {
            let _ = writeln!(text, "{generations}");
        }
        if let Some(erases) = contents.erases_per_page() {
            let _ = writeln!(text, "wear: about {} per page", count(erases as usize, "erase", "erases"));
        }
        let _ = writeln!(text, "\npage  sequence  contents");
    }
    for page in &contents.pages {
        let sequence = page.header.map_or_else(|| "-".into(), |header| header.sequence.to_string());
        let _ = writeln!(text, "{:>4}  {sequence:>8}  {}", page.number, summary(page));
        page.items.iter().for_each(|item| write_item(&mut text, page, item, entries));
    }
    for FoundSnapshot { slot, header: SnapshotHeader { sequence, snapshot, .. }, generations } in &contents.snapshots {
        let (bytes, index, term) = (snapshot.length, snapshot.last.index, snapshot.last.term);
        text += &format!("snapshot {sequence} in slot {slot}: {bytes} bytes, up to entry {index} of term {term}");
        text.extend(generations.and_then(describe_generations).map(|generations| format!("; {generations}")));
        text.push('\n');
    }
    if !text.is_empty() {
        text.push('\n');
    }
    text + &describe_notes(contents) + &describe_outcome(&contents.outcome)
}

pub(crate) fn describe_notes(contents: &Contents) -> String {
    contents.notes.iter().map(|note| format!("note: {note}\n")).collect()
}

/// Returns the contents as a JSON object, with all records if `entries` is true.
pub(crate) fn contents_json(contents: &Contents, entries: bool) -> Value {
    let pages: Vec<Value> = contents.pages.iter().map(|page| page_value(page, entries)).collect();
    let snapshots = contents.snapshots.iter().map(|found| {
        let FoundSnapshot { slot, header: SnapshotHeader { sequence, snapshot, .. }, generations } = found;
        json!({
            "slot": slot, "sequence": sequence, "last_index": snapshot.last.index.0, "last_term": snapshot.last.term.0,
            "bytes": snapshot.length, "checksum": snapshot.checksum,
            "generations": generations.as_ref().map(Generations::as_bytes),
        })
    });
    json!({
        "medium": contents.location.as_ref().map(|location| location_value(location, contents.erases_per_page())),
        "pages": pages, "snapshots": snapshots.collect::<Vec<Value>>(), "notes": contents.notes,
        "can_start": contents.outcome.can_start(), "result": describe_outcome(&contents.outcome),
        "state": contents.outcome.recovered().map(|log| state_value(log, contents.generations.as_ref())),
        "witness": contents.witness.map(witness_value),
    })
}

fn heading(location: &LogLocation) -> String {
    let LogLocation { format, start, geometry: Geometry { word, page, erased, .. }, owner, layout } = location;
    let start = format.place(*start);
    let erased = erased.map_or_else(|| "no erasing".into(), |byte| format!("erased to {byte:#04x}"));
    let snapshots = match layout.snapshot_pages {
        0 => "no snapshots".into(),
        pages => format!("2 snapshots of {}", count(pages.into(), "page", "pages")),
    };
    let (node, cluster, pages) = (owner.node, owner.cluster.0, layout.log_pages);
    let sizes = format!("{pages} pages of {page} bytes from {start} on, {snapshots}; words of {word} bytes, {erased}");
    format!("log of node {node} of cluster {cluster:#010x}\n{sizes}\n")
}

/// Lists the ids that have left generation 0, if there are any.
fn describe_generations(generations: Generations) -> Option<String> {
    let raised = generations.as_bytes().iter().enumerate().filter(|(_, generation)| **generation > 0);
    let parts = Vec::from_iter(raised.map(|(node, generation)| format!("generation {generation} of node {node}")));
    (!parts.is_empty()).then(|| parts.join(", "))
}

fn summary(page: &Page) -> String {
    let remark = match page.state {
        PageState::OtherVersion => return "a page header of another version".into(),
        PageState::Missing => return "missing: the file lacks all or a part of it".into(),
        PageState::NotErased => return "free, to be erased before use".into(),
        PageState::Free => return "free".into(),
        PageState::Live => "",
        PageState::Replaced => ", replaced by a later page",
        PageState::Unfinished => ", unfinished copy of other pages, ignored",
        PageState::Skipped => ", damaged, and skipped because a snapshot covers it",
    };
    let mut parts = vec![count(page.batches(), "batch", "batches")];
    parts.extend(page.entry_ranges().iter().map(describe_range));
    parts.extend((page.votes() > 0).then(|| count(page.votes(), "vote", "votes")));
    if let Some(PageHeader { incarnation, origin, .. }) = page.header {
        parts.extend((incarnation > 0).then(|| format!("begun in incarnation {incarnation}")));
        parts.extend((origin == Origin::Merged).then(|| "merged".into()));
    }
    parts.join(", ") + remark
}

fn describe_range(&(term, first, last): &(u32, u64, u64)) -> String {
    let entries = if first == last { format!("entry {first}") } else { format!("entries {first} to {last}") };
    format!("{entries} of term {term}")
}

fn count(number: usize, one: &str, many: &str) -> String {
    format!("{number} {}", if number == 1 { one } else { many })
}

/// Writes a line for each torn or damaged item, and for every batch and record if `entries` is
/// true.
fn write_item(text: &mut String, page: &Page, item: &Finding, entries: bool) {
    const TORN: &str = "torn by a power loss, ignored";
    let mut line = |offset: u32, what: String| _ = writeln!(text, "{:>16} {offset:>8}  {what}", "at byte");
    match *item {
        Finding::Torn { offset, bytes } => line(offset, format!("{TORN}: a batch of {bytes} bytes")),
        Finding::Stray { offset } => line(offset, format!("{TORN}: the beginning of a batch")),
        Finding::Corrupt { offset, damage } => line(offset, format!("damaged: {damage}")),
        Finding::Batch { offset, number, bytes } if entries => {
            line(offset, format!("batch {number}, {bytes} bytes"));
            page.records_in(offset, bytes).iter().for_each(|record| line(record.offset, describe_record(record)));
        }
        _ => {}
    }
}

fn describe_record(record: &FoundRecord) -> String {
    let (header, name) = (&record.header, name(record.header.kind));
    if let Some(index) = record.index {
        let content = match &record.preview {
            Some(bytes) if header.kind == Kind::Configuration => {
                Members::decode(bytes).map_or_else(String::new, |(bootstrap_id, members)| {
                    format!(": bootstrap id {bootstrap_id:#010x}, {}", describe_cluster(bootstrap_id, &members))
                })
            }
            Some(bytes) if !bytes.is_empty() => {
                // In these entries a request id precedes the command.
                let id = if matches!(header.kind, Kind::Session | Kind::Stream) { RequestId::SIZE } else { 0 };
                format!(": {}", readable(bytes, usize::from(header.len) - id))
            }
            _ => record.new_generation.map_or_else(String::new, |entry| {
                format!(": begins generation {} of node {}", entry.generation, entry.node)
            }),
        };
        return format!("  entry {index} of term {}, {name}, {} bytes{content}", header.term, header.len);
    }
    let Some(HardState { term, vote, is_voter, incarnation, .. }) = hard_state(record) else {
        return format!("  {name} of term {}", header.term);
    };
    let candidate = vote.map_or(format!("of term {term}"), |candidate| format!("in term {term} for node {candidate}"));
    let incarnation = if incarnation > 0 { format!(", incarnation {incarnation}") } else { String::new() };
    let recovering = if is_voter { "" } else { ", recovering" };
    format!("  {name} {candidate}{incarnation}{recovering}")
}

/// Returns the first bytes of a command as text if they are readable, and as hexadecimal numbers
/// otherwise. `length` is the size of the whole command.
fn readable(bytes: &[u8], length: usize) -> String {
    let more = if bytes.len() < length { " ..." } else { "" };
    // The last character may be incomplete.
    let text = match std::str::from_utf8(bytes) {
        Err(error) if error.error_len().is_none() => std::str::from_utf8(&bytes[..error.valid_up_to()]),
        text => text,
    };
    match text {
        Ok(text) if !text.is_empty() && !text.contains(char::is_control) => format!("{text:?}{more}"),
        _ => format!("{}{more}", hex(bytes, " ")),
    }
}

fn hex(bytes: &[u8], separator: &str) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().join(separator)
}

fn hard_state(FoundRecord { header, .. }: &FoundRecord) -> Option<HardState> {
    // Vote records store the incarnation in place of an index.
    (header.kind == Kind::Vote).then(|| HardState::decode(Term(header.term), header.flags, header.index_low))
}

const fn name(kind: Kind) -> &'static str {
    match kind {
        Kind::Command => "command",
        Kind::NoOp => "no-op",
        Kind::Capabilities => "capabilities",
        Kind::Time => "time",
        Kind::Configuration => "configuration",
        Kind::Vote => "vote",
        Kind::Session => "session command",
        Kind::Reset => "reset of the log",
        Kind::Stream => "stream command",
        Kind::Pad => "padding",
    }
}

fn describe_cluster(bootstrap_id: u32, members: &Members) -> String {
    let loss = if continues_after_loss(bootstrap_id) { ", which continues after the loss of a majority" } else { "" };
    format!("a cluster with {members}{loss}")
}

/// Returns whether the cluster continues the log of one that had lost its majority.
const fn continues_after_loss(bootstrap_id: u32) -> bool {
    bootstrap_id > 0 && bootstrap_id.is_multiple_of(2)
}

pub(crate) fn describe_outcome(outcome: &StartOutcome) -> String {
    match outcome {
        StartOutcome::Continues(recovered) => format!("a node can start from this log: {}", describe_state(recovered)),
        StartOutcome::BeginsEmpty(reason) => format!("a node begins an empty log: {reason}"),
        StartOutcome::Refuses(reason) => format!("a node refuses to start: {reason}"),
        StartOutcome::NoLog(reason) => format!("this is not a log: {reason}"),
        StartOutcome::Incomplete(reason) => format!("a part of the log is missing: {reason}"),
        StartOutcome::Unreadable(reason) => format!("the log cannot be read: {reason}"),
    }
}

pub(crate) fn describe_state(recovered: &Recovered) -> String {
    let Recovered { hard, snapshot, start, last, needs_reset, bootstrap_id, .. } = recovered;
    let HardState { term, vote, incarnation, is_voter, .. } = hard;
    let vote = vote.map_or_else(|| "no vote".into(), |vote| format!("vote for node {vote}"));
    let incarnation = if *incarnation > 0 { format!("incarnation {incarnation}, ") } else { String::new() };
    let snapshot = snapshot.map_or("no snapshot".into(), |saved| format!("snapshot up to entry {}", saved.last.index));
    let entries =
        if last == &start.index { "no entries".into() } else { format!("entries {} to {last}", start.index.next()) };
    let reset = if *needs_reset { "; the log does not match the snapshot and will be reset" } else { "" };
    let role = if *is_voter { "it may vote" } else { "it must recover from the other nodes before it votes" };
    let cluster = (*bootstrap_id > 0).then(|| format!("; {}", describe_cluster(*bootstrap_id, recovered.members())));
    format!("term {term}, {vote}, {incarnation}{snapshot}, {entries}{reset}; {role}{}", cluster.unwrap_or_default())
}

fn location_value(location: &LogLocation, erases_per_page: Option<u32>) -> Value {
    let LogLocation { format, start, geometry, owner, layout } = location;
    json!({
        "cluster": owner.cluster.0, "node": owner.node.get(), "offset": start, "word": geometry.word, "page": geometry.page,
        "erased": geometry.erased, "log_pages": layout.log_pages, "snapshot_pages": layout.snapshot_pages,
        "erases_per_page": erases_per_page, "format": format.name(),
    })
}

fn page_value(page: &Page, entries: bool) -> Value {
    let header = page.header;
    let torn = page.items.iter().filter(|item| matches!(item, Finding::Torn { .. } | Finding::Stray { .. }));
    let ranges = page.entry_ranges();
    let ranges = ranges.iter().map(|(term, first, last)| json!({ "term": term, "first": first, "last": last }));
    let mut value = json!({
        "page": page.number, "state": page.state.name(), "sequence": header.map(|header| header.sequence),
        "incarnation": header.map(|header| header.incarnation),
        "merged": header.map(|header| header.origin == Origin::Merged),
        "batches": page.batches(), "torn": torn.count(), "damaged": page.damages(),
        "entries": ranges.collect::<Vec<Value>>(), "votes": page.votes(),
    });
    if entries {
        value["items"] = page.items.iter().filter_map(|item| item_value(page, item)).collect();
    }
    value
}

fn item_value(page: &Page, item: &Finding) -> Option<Value> {
    Some(match *item {
        Finding::Batch { offset, number, bytes } => {
            let records: Value = page.records_in(offset, bytes).iter().map(record_value).collect();
            json!({ "offset": offset, "kind": "batch", "number": number, "bytes": bytes, "records": records })
        }
        Finding::Torn { offset, bytes } => json!({ "offset": offset, "kind": "torn", "bytes": bytes }),
        Finding::Stray { offset } => json!({ "offset": offset, "kind": "torn start" }),
        Finding::Corrupt { offset, damage } => {
            json!({ "offset": offset, "kind": "damaged", "damage": damage.to_string() })
        }
        _ => return None,
    })
}

fn record_value(record: &FoundRecord) -> Value {
    let (header, hard) = (&record.header, hard_state(record));
    let new_generation = record.new_generation.map(|it| json!({ "node": it.node.get(), "generation": it.generation }));
    json!({
        "offset": record.offset, "kind": name(header.kind), "term": header.term, "index": record.index, "bytes": header.len,
        "use": record.usage, "new_generation": new_generation,
        "first_bytes": record.preview.as_ref().map(|bytes| hex(bytes, "")),
        "flags": header.flags, "incarnation": hard.map(|hard| hard.incarnation),
        "is_voter": hard.map(|hard| hard.is_voter),
    })
}

fn witness_value(vote: FoundVote) -> Value {
    json!({
        "bootstrap_id": vote.bootstrap_id, "term": vote.term, "vote": vote.node.get(),
        "generation": vote.generation, "voted_generation": vote.voted_generation,
    })
}

fn state_value(recovered: &Recovered, generations: Option<&Generations>) -> Value {
    let Recovered { hard, bootstrap_id, start, last, snapshot, needs_reset, terms, .. } = recovered;
    let (members, ids) = (recovered.members(), |nodes: NodeSet| Vec::from_iter(nodes.iter().map(NodeId::get)));
    json!({
        "term": hard.term.0, "vote": hard.vote.map(NodeId::get),
        "incarnation": hard.incarnation, "is_voter": hard.is_voter,
        "bootstrap_id": (*bootstrap_id > 0).then_some(bootstrap_id),
        "continues_after_loss": continues_after_loss(*bootstrap_id),
        "voters": ids(members.voters), "outgoing": ids(members.outgoing), "learners": ids(members.learners),
        "start": start.index.0, "last": last.0, "last_term": terms.last_term().0,
        "snapshot": snapshot.map(|snapshot| snapshot.last.index.0), "needs_reset": needs_reset,
        "generations": generations.map(Generations::as_bytes),
    })
}
