//! A node allocates nothing for waiting clients: all memory for waiting is in their own futures.

use allocation_counter::measure;

use crate::*;

async fn watch_twice(node: Member) {
    let mut watch = node.watch();
    watch.changed().await;
    watch.changed().await;
}

/// Starts `count` clients on each node.
fn start(cluster: &Nodes, count: usize, client: impl AsyncFn(Member) + Copy + 'static) -> Vec<Client<()>> {
    cluster.iter().flat_map(|&node| (0..count).map(move |_| async move { client(node).await }.start())).collect()
}

/// Runs all clients to their end, and returns the number of allocations.
fn allocations(clients: &[Vec<Client<()>>]) -> u64 {
    let run = async {
        while !clients.iter().flatten().all(Client::is_done) {
            executor().sleep(ms(10)).await;
        }
    };
    measure(|| executor().run(run)).count_total
}

/// A thousand reads, a stream and sessions on each of three nodes; then the reads again and a
/// thousand watches, during a transfer of leadership.
#[test]
fn waiting_clients_make_no_node_allocate() {
    let (cluster, [leader, ..]) = elect();
    for application in cluster.each(Slot::application) {
        application.state.borrow_mut().reserve(4096);
        application.requests.borrow_mut().reserve(4096);
    }
    let readers = || start(&cluster, 1000, async |node| _ = node.read().await);
    let streams = start(&cluster, 1, async |node| send_pairs(node.stream().await.unwrap(), 50).await);
    let sessions = start(&cluster, 2, async |node| propose_often(node.session().await.unwrap()).await);
    assert_eq!(allocations(&[readers(), streams, sessions]), 0);
    let transfer = async move { _ = leader.transfer(None).await };
    assert_eq!(allocations(&[readers(), start(&cluster, 1000, watch_twice), vec![transfer.start()]]), 0);
    assert_eq!(leader.status().role, Role::Follower);
    assert_eq!(measure(|| drop(std::hint::black_box(Box::new(leader)))).count_total, 1, "an allocation is counted");
    assert!(size_of_val(&leader.read()) <= 10 * size_of::<usize>(), "a read with its part of the list of waiters");
}
