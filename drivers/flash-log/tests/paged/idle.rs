//! Maintenance of the log while there is nothing to append.

use super::rig::{CLUSTER, LAYOUT, entry, geometry, now, open};
use quoring_core::{LogIndex, Recovery};
use quoring_flash_log::mock::MockFlash;
use quoring_ports::LogStore;
use quoring_ring::DEFAULT_CRC32C;

/// An erase takes as long as a hundred appends. The log does it in advance if it gets the time
/// whenever it asks for maintenance.
///
/// covers: D4
#[test]
fn no_append_waits_for_an_erase_after_maintenance() {
    let mut log = open(MockFlash::new(geometry(8, Some(0xFF))), LAYOUT);
    now(log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C))).unwrap();
    let mut calls = 0;
    for index in 1..=500 {
        log.purge(LogIndex(index - 1));
        while log.needs_maintenance() {
            now(log.maintain()).unwrap();
            calls += 1;
        }
        let before = log.medium().counters().erases;
        now(log.append(&entry(1, index, &[7; 20]))).unwrap();
        assert_eq!(log.medium().counters().erases, before, "entry {index}");
    }
    let erases = log.medium().counters().erases;
    assert!(erases > 50 && calls <= 2 * erases, "{erases} erases in {calls} calls");
}
