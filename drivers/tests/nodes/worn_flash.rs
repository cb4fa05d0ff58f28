//! A cluster on flash that wears out. Each board tells so before it stops, and is replaced.

use quoring::testing::Cluster;
use quoring::{ByteState, Duration, Response};

/// The number of erases that a page survives.
const ENDURANCE: u32 = 20;

fn count(total: &mut [u8; 4], _command: &[u8]) -> Response {
    *total = (u32::from_le_bytes(*total) + 1).to_le_bytes();
    (*total).into()
}

/// covers: D5, D8
#[test]
fn boards_with_worn_flash_are_replaced_in_time() {
    let cluster = Cluster::<3>::new(ByteState::new([0; 4], count));
    (0..3).for_each(|node| cluster.wear_out(node, ENDURANCE));
    let mut replaced = [0; 3];
    let mut commands = 0_u32;
    while replaced.iter().any(|times| *times < 2) {
        commands += 1;
        assert!(commands < 10_000, "{replaced:?}");
        let response = cluster.propose(b"count");
        assert_eq!(response[..], commands.to_le_bytes(), "no command is lost");
        let worn = (0..3).find(|node| cluster.node(*node).worn_pages() > 0);
        if let Some(node) = worn {
            cluster.replace(node);
            cluster.wear_out(node, ENDURANCE);
            replaced[node] += 1;
            while cluster.node(node).status().is_recovering {
                cluster.sleep(Duration::from_millis(100));
            }
        }
    }
    assert_eq!(cluster.state().bytes, commands.to_le_bytes());
}
