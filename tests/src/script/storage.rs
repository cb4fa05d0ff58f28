//! The commands for disks, snapshots and applications, and those that hold their work.

use quoring_core::{ChunkResult, NodeId};

use super::words::{Words, follows, link, node, parse};
use crate::cluster::Cluster;

pub(super) fn hold(cluster: &mut Cluster, hold: bool, words: &mut Words<'_>) {
    let what = words.next().expect("disk, application, chunks or replicator");
    if what == "replicator" {
        let link = link(words);
        if hold {
            cluster.held_replicators.insert(link)
        } else {
            cluster.held_replicators.remove(&link)
        };
        return;
    }
    let id = node(words);
    let held = match what {
        "disk" => &mut cluster.held_disks,
        "application" => &mut cluster.held_applications,
        "chunks" => &mut cluster.held_chunks,
        _ => panic!("cannot hold {what}"),
    };
    if hold {
        held.insert(id);
        return;
    }
    held.remove(id);
    match what {
        "disk" => drop(cluster.flush(id, usize::MAX)),
        "application" => cluster.apply(id),
        _ => {
            cluster.store_chunk(id);
            cluster.report_chunk(id);
        }
    }
}

pub(super) fn use_snapshots(cluster: &mut Cluster, command: &str, words: &mut Words<'_>) {
    let id = node(words);
    let line = match command {
        "save" => {
            let length = words.next_if(|word| *word != "padded").map_or(0, parse);
            follows(words, "bytes");
            let filler = if follows(words, "padded") { words.nth(1).map_or(0, |word| word.as_bytes()[0]) } else { 0 };
            match cluster.save(id, length, filler) {
                Some(_) => return,
                None => "nothing was applied since the last snapshot".into(),
            }
        }
        "purge" => {
            let start = cluster.purge(id, words.next().map_or(usize::MAX, parse));
            format!("the log begins after {start}")
        }
        "store-chunk" => chunk_result(cluster.store_chunk(id).expect("a received chunk")),
        _ => {
            let (chunk, stored) = cluster.report_chunk(id).expect("a stored chunk");
            let (from, to, last) = (chunk.offset, chunk.offset + chunk.len as u64, chunk.snapshot.last);
            format!("bytes {from}..{to} of the snapshot up to {}-{}: {}", last.term, last.index, chunk_result(stored))
        }
    };
    cluster.lines.insert(0, line);
}

pub(super) fn use_disk(cluster: &mut Cluster, command: &str, words: &mut Words<'_>) {
    let id = node(words);
    match command {
        "apply" => cluster.apply(id),
        "pending" => {
            let described = pending(cluster, id).join(", ");
            cluster.lines.push(described);
        }
        "complete" => {
            let write = words.next().and_then(|word| word.strip_prefix('w')).expect("a write, such as w3");
            let done = match follows(words, "unreported") {
                true => cluster.node(id).complete_unreported(parse(write)),
                false => cluster.complete(id, parse(write)),
            };
            let done = done.expect("a write that is not complete");
            let records = if done == 1 { "1 record is" } else { &format!("{done} records are") };
            cluster.lines.insert(0, format!("{records} durable now"));
        }
        _ => {
            let records = words.next().map_or(usize::MAX, parse);
            let described = pending(cluster, id);
            if command == "flush" {
                let done = cluster.flush(id, records);
                cluster.lines.insert(0, described[..done].join(", "));
            } else {
                let name = cluster.write(id, records).expect("something pending");
                cluster.lines.push(format!("w{name}: {}", described[..records.min(described.len())].join(", ")));
            }
        }
    }
}

fn pending(cluster: &Cluster, id: NodeId) -> Vec<String> {
    let node = &cluster.nodes[&id];
    node.running.as_ref().map(|running| running.describe_pending(&node.disk)).unwrap_or_default()
}

fn chunk_result(stored: ChunkResult) -> String {
    match stored {
        ChunkResult::Stored => "stored".into(),
        failed => format!("{failed:?}"),
    }
}
