//! The life of a cluster. The executor fails the test after ten minutes of virtual time.

mod boards;

use boards::{Board, Hub};
use embassy_futures::join::join_array;
use embassy_time::Timer;
use quoring::{Event, Members, NodeSet, Role};
use table::Command::{Remove, Set};
use table::{Full, ROWS};

/// Waits for a leader, and returns its position.
async fn leader(boards: &[Board]) -> usize {
    loop {
        match boards.iter().position(|board| board.node.status().role == Role::Leader) {
            Some(leader) => return leader,
            None => Timer::after_millis(10).await,
        }
    }
}

#[test]
fn the_table_survives_a_failover_a_snapshot_transfer_and_a_new_node() {
    let hub = Hub::start();
    hub.executor.run(async {
        let mut boards = Vec::from(join_array([0, 1, 2].map(|id| hub.switch_on(id, 3))).await);
        assert_eq!(boards[0].client().write(Set { key: 1, value: 10 }).await, Ok(Ok(None)));
        assert_eq!(boards[1].client().get(1).await, Ok(Some(10)));

        // The leader loses power. The next write waits for the election.
        let failed = leader(&boards).await;
        drop(boards.remove(failed));
        let mut client = boards[0].client();
        assert_eq!(client.write(Remove { key: 1 }).await, Ok(Ok(Some(10))));

        // The others fill the table, and compact their logs.
        for value in 0..2000 {
            let previous = u32::checked_sub(value, ROWS as u32).map(|value| u32::MAX - value);
            let (key, value) = (u16::MAX - value as u16 % ROWS as u16, u32::MAX - value);
            assert_eq!(client.write(Set { key, value }).await, Ok(Ok(previous)));
        }
        assert_eq!(client.write(Set { key: 1, value: 10 }).await, Ok(Err(Full)));

        // So the failed board needs a snapshot.
        boards.insert(failed, hub.switch_on(failed as u8, 3).await);
        while !matches!(boards[failed].node.next_event().await, Event::SnapshotInstalled { .. }) {}
        let expected = client.get(u16::MAX).await.unwrap();
        assert_eq!(boards[failed].client().get(u16::MAX).await, Ok(expected));

        // A rolling restart announces a fourth board, and the leader makes it a voter.
        for id in 0..3 {
            drop(boards.remove(id));
            boards.insert(id, hub.switch_on(id as u8, 4).await);
            Timer::after_secs(10).await;
        }
        boards.push(hub.switch_on(3, 4).await);
        let four = Members::voters(NodeSet::first(4));
        boards[leader(&boards).await].node.set_members(four).await.unwrap();
        assert_eq!(boards[3].client().get(u16::MAX).await, Ok(expected));

        // One more board fails. 21 clients share 8 sessions, and each write takes effect once.
        drop(boards.remove(0));
        let clients: [_; 21] = std::array::from_fn(|number| {
            let (mut client, key) = (boards[number % 3].client(), u16::MAX - number as u16);
            async move {
                client.write(Set { key, value: 0 }).await.unwrap().unwrap();
                for value in 1..=5 {
                    Timer::after_secs(number as u64 % 4).await;
                    assert_eq!(client.write(Set { key, value }).await, Ok(Ok(Some(value - 1))));
                }
            }
        });
        join_array(clients).await;
    });
}
