//! An application that applies several entries in one transaction of its own store.

use std::cell::RefCell;
use std::rc::Rc;

use quoring::{Committed, Step};
use quoring_kit::{Cluster, TestPlatform};

/// Applies commands, and writes down how many each transaction holds.
async fn run(transactions: Rc<RefCell<Vec<usize>>>, mut committed: Committed<'static, TestPlatform>) {
    let mut open = 0;
    loop {
        match committed.next().await {
            Ok(Step::Apply(entry)) => {
                entry.respond(b"");
                open += 1;
            }
            Ok(_) => {}
            Err(_) => return,
        }
        if !committed.has_next() && open > 0 {
            transactions.borrow_mut().push(open);
            open = 0;
        }
    }
}

/// covers: X2
#[test]
fn entries_that_were_committed_together_fit_one_transaction() {
    let cluster = Cluster::new();
    let transactions = Rc::<RefCell<Vec<usize>>>::default();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let collected = Rc::clone(&transactions);
        cluster.reboot_with(follower, move |_, _, committed| run(collected, committed));
        cluster.sleep(quoring::Duration::from_millis(2000)).await;
        let commands = [&b"row"[..]; 9];
        for _ in 0..5 {
            cluster.node(leader).try_propose_all(&commands).unwrap().await.unwrap();
            cluster.idle().await;
        }
    });
    let transactions = transactions.borrow();
    assert_eq!(transactions.iter().sum::<usize>(), 45);
    assert!(transactions.len() <= 10, "{transactions:?}");
}
