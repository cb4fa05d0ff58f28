//! `quoring::testing` accepts the project's own stores, transports and clocks, and finds mistakes
//! in others.

use futures_lite::future::block_on;
use quoring::store::ReadError;
use quoring::store::mock::{ChipKind, MockSpiChip};
use quoring::store::nor::BackgroundLog;
use quoring::store::spi::{Fram, FramLog, SpiFlash};
use quoring::testing::{check_clock_over_time, check_store, check_transport, check_vote_payload};
use quoring_ring::Records;

use crate::*;

/// A store that violates a rule. Rule 1: it acknowledges a batch without its last record. Rule 6:
/// it reads the entry before. Rule 10: it forgets the promise.
struct Wrong(Store, &'static str);

impl LogStore for Wrong {
    type Error = <Store as LogStore>::Error;

    async fn recover(&mut self, log: &mut Recovery) -> Result<(), Self::Error> {
        self.0.recover(log).await?;
        if self.1 == "rule 10" {
            log.removed_promise([0; 4]);
        }
        Ok(())
    }

    async fn append(&mut self, batch: &[u8]) -> Result<(), Self::Error> {
        let last = Records::new(batch).last().unwrap().unwrap().bytes.len();
        let kept = if self.1 == "rule 1" { last } else { 0 };
        if kept == batch.len() { Ok(()) } else { self.0.append(&batch[..batch.len() - kept]).await }
    }

    async fn read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<Self::Error>> {
        self.0.read(LogIndex(index.0 - u64::from(self.1 == "rule 6" && index.0 > 1)), buffer).await
    }
}

#[test]
fn fram_keeps_the_contract_of_a_store() {
    for (kind, size) in [(ChipKind::Fram, 32 << 10), (ChipKind::Mram, 128 << 10)] {
        let chip = MockSpiChip::new(kind, size);
        let fram = || Fram::new(chip.clone(), size).unwrap();
        block_on(check_store(CLUSTER, || FramLog::<_, 1024, 23, 256>::open_fram(fram(), CLUSTER, node_id(0)).unwrap()));
    }
}

#[test]
fn flash_that_erases_in_the_background_keeps_the_contract_of_a_store() {
    let chip = MockSpiChip::new(ChipKind::Flash, 64 << 10);
    let flash = || SpiFlash::new(chip.clone(), 64 << 10).unwrap();
    let open = || BackgroundLog::<_, _, 8, 1, 256>::open_background(flash(), clock(), CLUSTER, node_id(0)).unwrap();
    let start = now();
    check_store(CLUSTER, open).wait();
    assert!(now() > start, "the log sleeps during an erase");
    open().format().wait().unwrap();
    check_vote_payload(CLUSTER, open).wait();
}

#[test]
fn a_store_is_tested_against_its_contract() {
    let [good, first, second] = [(); 3].map(|()| Store::new(log(32 * 1024, 4096), clock(), 1));
    block_on(check_store(CLUSTER, || good.clone()));
    for (store, rule) in [(first, "rule 1"), (second, "rule 6")] {
        assert_found(&[rule], || block_on(check_store(CLUSTER, || Wrong(store.clone(), rule))));
    }
}

#[test]
fn a_store_is_tested_for_the_payload_of_a_vote() {
    let [good, without_snapshots, wrong] = [(); 3].map(|()| Store::new(log(32 * 1024, 4096), clock(), 1));
    block_on(check_vote_payload(CLUSTER, || good.clone()));
    block_on(check_vote_payload(CLUSTER, || Wrong(without_snapshots.clone(), "no rule")));
    assert_found(&["rule 10"], || block_on(check_vote_payload(CLUSTER, || Wrong(wrong.clone(), "rule 10"))));
}

#[test]
fn a_transport_is_tested_against_its_contract() {
    let connect = mailboxes::<512, 8>();
    let check = |ends: [Boxed; 2]| check_transport([0, 1].map(|id| (node_id(id), ends[id])), 256, &clock()).wait();
    let ends = [0, 1].map(connect).map(Boxed::new);
    check(ends);
    let two_as_one = async |link: Boxed, buffer: &mut [u8]| {
        let first = link.receive(buffer).await?;
        Ok(first + link.receive(&mut buffer[first..]).await?)
    };
    assert_found(&["rule 1"], || check(ends.map(|end| end.receiving(two_as_one))));
}

#[test]
fn a_counter_that_wraps_after_weeks_is_found() {
    let check = |mask: u64| {
        let millis = shared::<Cell<u64>>();
        let clock = BoardClock(Rc::new(move |_| Instant((millis.get() & mask) * 1000)));
        check_clock_over_time(&clock, |time| millis.update(|millis| millis + time.0 / 1000));
    };
    check(u64::MAX);
    assert_found(&["went back"], || check(u32::MAX.into()));
}
