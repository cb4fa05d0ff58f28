//! Tests of `quoring inspect` with the media of a cluster in which boards were replaced.

use quoring::store::mock::MockFlash;
use quoring_core::{Term, WitnessRecord, WitnessVote};
use quoring_kit::node_id;
use quoring_ring::{DEFAULT_CRC32C, Kind};
use serde_json::json;

use super::common::*;

fn new_generation(index: u64, node: u8, generation: u8) -> Vec<u8> {
    record(Kind::Capabilities, 3, index, 0, &[8, 0, 0, 0, node, generation])
}

#[test]
fn the_generations_of_entries_and_of_both_snapshots_are_shown() {
    for word in [8, 256] {
        let mut log = log_of(2, MockFlash::new(geometry(word, 8192, 4)), 128);
        start(&mut log);
        append(&mut log, [entry(1), entry(2), new_generation(3, 2, 1), new_generation(4, 0, 6)]);
        save(&mut log, 1, &[3, 0, 0, 1, 4]);
        save(&mut log, 2, &[3, 0, 0, 1, 5]);
        // Another leader replaces the last entry, so that its generation does not count.
        append(&mut log, [record(Kind::NoOp, 4, 4, 0, b"")]);

        let report = inspect(log.medium().image(), "");
        assert_eq!(report["state"]["generations"], json!([5, 0, 1]));
        has(&report["snapshots"][0], json!({ "last_index": 1, "generations": [4] }));
        has(&report["snapshots"][1], json!({ "last_index": 2, "generations": [5] }));
        let third = &report["pages"][0]["items"][2]["records"][0];
        has(third, json!({ "index": 3, "new_generation": { "node": 2, "generation": 1 } }));

        let text = quoring("inspect dump --entries").text(0);
        contains(&text, "\ngeneration 5 of node 0, generation 1 of node 2\n");
        contains(&text, "up to entry 1 of term 3; generation 4 of node 0\n");
        contains(&text, "entry 3 of term 3, capabilities, 6 bytes: begins generation 1 of node 2\n");
    }
}

#[test]
fn the_generations_in_the_vote_of_a_witness_are_shown() {
    let vote = WitnessVote { bootstrap_id: 7, term: Term(3), node: node_id(1) };
    let record = WitnessRecord { vote, generation: 2, voted_generation: 5 };
    let report = inspect(record.encode(CLUSTER, DEFAULT_CRC32C).repeat(2), "");
    has(&report["witness"], json!({ "bootstrap_id": 7, "term": 3, "vote": 1, "generation": 2, "voted_generation": 5 }));
    contains(&quoring("inspect dump").text(1), "in term 3 (generation 2 of the witness, generation 5 of node 1)");
}
