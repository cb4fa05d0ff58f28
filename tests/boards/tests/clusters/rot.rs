//! Flipped bits in the flash.

use crate::*;

/// Bytes of a page.
const PAGE: usize = 4096;

/// Bytes at the end of the last batch in which a flipped bit looks like an interrupted write.
const TAIL: usize = 32;

/// Bytes in front of the first batch of a page: two copies of its header, and a unit that the log
/// never reads. One flipped bit in them is harmless.
const HEADERS: usize = 144;

/// Returns the first bit of each written byte, except for the first `without` bytes and the tail of
/// each page.
fn written(flash: &Flash, without: usize) -> Result<Vec<usize>> {
    let bytes = flash.read()?;
    let mut written = Vec::new();
    for (number, page) in bytes.chunks(PAGE).enumerate() {
        let end = page.iter().rposition(|&byte| byte != 0xFF).unwrap_or_default();
        written.extend((without..end.saturating_sub(TAIL)).map(|offset| 8 * (number * PAGE + offset)));
    }
    Ok(written)
}

/// Returns the offset of the last batch on the first page whose checksum has been written.
fn last_batch(flash: &Flash) -> Result<usize> {
    let bytes = flash.read()?;
    let end_of = |&batch: &usize| {
        let units = u16::from_le_bytes([bytes[batch + 2], bytes[batch + 3]]);
        let end = batch + 16 * (usize::from(units) + 1);
        (end <= PAGE && bytes[end - 4..end] != [0xFF; 4]).then_some(end)
    };
    let batches = std::iter::successors(Some(HEADERS), end_of);
    batches.filter(|batch| end_of(batch).is_some()).last().context("the page has no batch")
}

fn flip(flash: &Flash, bit: usize) -> Result<()> {
    let mut bytes = flash.read()?;
    bytes[bit / 8] ^= 1 << (bit % 8);
    flash.write(&bytes)
}

/// In the first round, the log is one page, and all of it is needed. Only a bit of the last batch
/// is corrected. Later, snapshots and newer pages replace parts of the log. Scenario 37.
#[test]
#[ignore = "needs QEMU"]
fn a_flipped_bit_is_detected_or_harmless() -> Result<()> {
    let mut cluster = cluster(41)?;
    for round in 0..rounds(4, 12) {
        cluster.run_until_acknowledged(20)?;
        let follower = (cluster.leader()? + 1) % 3;
        let newest = cluster.history.newest();
        cluster.run_until_all([follower], "the follower has caught up", |status| status.applied >= newest)?;
        cluster.power_off(follower);
        let written = written(cluster.flash(follower), if round == 0 { HEADERS } else { 0 })?;
        let bit = *cluster.rng.choice(&written).context("the flash is empty")? + cluster.rng.usize(..8);
        let must_refuse = round == 0 && bit / 8 < last_batch(cluster.flash(follower))?;
        flip(cluster.flash(follower), bit)?;
        if let Some(reason) = cluster.try_power_on(follower)? {
            // The damage is in the log, or in a snapshot that the log needs.
            ensure!(reason.starts_with("corrupt ") || reason == "recovery", "after the flip of bit {bit}: {reason}");
            // The other boards continue, and so does this one after its flash is repaired.
            cluster.run_until_acknowledged(20)?;
            flip(cluster.flash(follower), bit)?;
            cluster.power_on(follower)?;
            cluster.run_until_ready()?;
        } else {
            ensure!(!must_refuse, "the board did not detect the flip of bit {bit}");
        }
    }
    cluster.check_agreement()
}

#[test]
#[ignore = "needs QEMU"]
fn a_flipped_bit_in_the_last_batch_is_corrected() -> Result<()> {
    let mut cluster = cluster(41)?;
    cluster.run_until_acknowledged(20)?;
    let follower = (cluster.leader()? + 1) % 3;
    cluster.power_off(follower);
    let flash = cluster.flash(follower);
    let in_first_record = last_batch(flash)? + 14;
    flip(flash, 8 * in_first_record)?;
    cluster.power_on(follower)?;
    cluster.run_until_acknowledged(20)?;
    cluster.check_agreement()
}
