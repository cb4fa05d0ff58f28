//! `PagedLog` with the four parameters of 0.1.0 has the same traits and methods for any medium and
//! any sizes. The check of the API cannot see this, because the type has a fifth parameter now.

use std::fmt::Debug;
use std::panic::{RefUnwindSafe, UnwindSafe};

use embassy_futures::block_on;
use quoring_core::{ClusterId, NodeId};
use quoring_flash_log::ram::Ram;
use quoring_flash_log::{Layout, LogStore, Medium, Owner, PagedLog};
use quoring_ring::DEFAULT_CRC32C;

/// Compiles only if the log has each of these traits whenever its medium has it.
macro_rules! follows_medium {
    ($($trait:path),*) => {$(
        const _: () = {
            #[expect(dead_code, reason = "it only has to compile")]
            fn check<M: $trait, const P: usize, const W: usize, const R: usize>(log: PagedLog<M, P, W, R>) -> impl $trait {
                log
            }
        };
    )*};
}

follows_medium!(Clone, Debug, RefUnwindSafe, Send, Sync, Unpin, UnwindSafe);

fn use_all_methods<M: Medium, const P: usize, const W: usize, const R: usize>(medium: M) -> (M, u64) {
    let owner = Owner::new(ClusterId(1), NodeId::new(0).unwrap());
    let log = PagedLog::<M, P, W, R>::new(medium, owner, Layout::new(4, 1)).unwrap();
    let mut log = log.with_crc(DEFAULT_CRC32C).with_salt(1);
    block_on(log.format()).unwrap();
    log.inspect(|_| {}).unwrap();
    let _ = (log.wear_estimate(), log.medium_mut().geometry(), log.medium().geometry());
    let limit = LogStore::snapshot_limit(&log);
    (log.into_medium(), limit)
}

#[test]
fn a_program_that_is_generic_over_four_parameters_works() {
    let (medium, limit) = use_all_methods::<_, 4, 4, 128>(Ram::<1024, 6>::new());
    assert!(limit > 0 && limit < medium.geometry().page.into());
}
