//! Nodes compare the state of their applications. One of them adds wrongly, once.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use quoring::{
    Application, Duration, Event, Halt, NodeSet, OnDifference, Response, RestoreError, SaveError, StateReader,
    StateWriter, UpdateError,
};
use quoring_kit::{Cluster, node_id, numbers};

/// The number of entries between two digests.
const INTERVAL: u32 = 100;

/// The sum of all commands.
#[derive(Clone, Default)]
struct Sum {
    sum: u64,
    count: u64,
    /// The command after which the memory of this node is damaged.
    damaged_after: Option<u64>,
}

impl Application for Sum {
    fn apply(&mut self, command: &[u8]) -> Response {
        self.count += 1;
        self.sum += command.iter().map(|&byte| u64::from(byte)).sum::<u64>();
        if self.damaged_after == Some(self.count) {
            self.sum ^= 1 << 20;
        }
        Response::EMPTY
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&[self.sum.to_le_bytes(), self.count.to_le_bytes()].concat()).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let mut bytes = [0; 16];
        snapshot.fill(&mut bytes).await?;
        let (sum, count) = bytes.split_at(8);
        (self.sum, self.count) =
            (u64::from_le_bytes(sum.try_into().unwrap()), u64::from_le_bytes(count.try_into().unwrap()));
        Ok(())
    }
}

type States = [Rc<RefCell<Sum>>; 3];

/// Starts a node with this application, whose state the test can see.
fn start(cluster: &Cluster, node: usize, states: &States, application: Sum, on_difference: OnDifference) {
    let state = Rc::clone(&states[node]);
    cluster.reboot_with(node, move |_, _, mut committed| async move {
        let mut application = application;
        committed.compare_states(INTERVAL, on_difference);
        loop {
            match committed.update(&mut application).await {
                Ok(()) => state.replace(application.clone()),
                Err(UpdateError::Halted(_)) => return,
                Err(error) => panic!("{error}"),
            };
        }
    });
}

/// Returns which nodes the events of the running nodes name, and which ones have the right state.
fn differences(cluster: &Cluster) -> Vec<(usize, NodeSet)> {
    let named = |event| match event {
        Event::StateDiffers { node, same, .. } => Some((usize::from(node.get()), same)),
        _ => None,
    };
    (0..3).flat_map(|node| std::iter::from_fn(move || cluster.node(node).poll_event())).filter_map(named).collect()
}

/// Lets a leader commit some commands, whichever node leads meanwhile.
async fn commit(cluster: &Cluster, commands: u64) {
    let committed = Cell::new(0);
    while committed.get() < commands {
        let leader = cluster.leader().await;
        for number in numbers(0..commands - committed.get()) {
            if cluster.node(leader).propose(&number).await.is_err() {
                break;
            }
            committed.set(committed.get() + 1);
        }
    }
}

/// The odd node is a follower, or the leader itself.
///
/// covers: X7
#[test]
fn a_node_with_another_state_is_named_and_gets_the_state_of_the_others() {
    let mut were_leaders = 0;
    for odd in 0..3 {
        let (cluster, states) = (Cluster::new(), States::default());
        for node in 0..3 {
            let damaged_after = (node == odd).then_some(250);
            start(&cluster, node, &states, Sum { damaged_after, ..Sum::default() }, OnDifference::Halt);
        }
        cluster.run(async {
            were_leaders += usize::from(cluster.leader().await == odd);
            commit(&cluster, 240).await;
            assert_eq!(differences(&cluster), []);
            commit(&cluster, 200).await;
            cluster.sleep(Duration::from_millis(3000)).await;
            assert_eq!(differences(&cluster), [(odd, NodeSet::first(3).without(node_id(odd)))]);
            assert!(matches!(cluster.node(odd).halted(), Some(Halt::StateDiffers(_))));

            cluster.erase(odd);
            start(&cluster, odd, &states, Sum::default(), OnDifference::Halt);
            commit(&cluster, 1000).await;
            cluster.sleep(Duration::from_millis(3000)).await;
            let sums = [0, 1, 2].map(|node| states[node].borrow().sum);
            assert_eq!(sums, [sums[0]; 3]);
            assert_eq!(differences(&cluster), []);
        });
    }
    assert!((1..3).contains(&were_leaders));
}

/// Each node has another state. None of them is right, so none halts.
#[test]
fn without_a_majority_nobody_halts() {
    let (cluster, states) = (Cluster::new(), States::default());
    for node in 0..3 {
        start(&cluster, node, &states, Sum { sum: node as u64, ..Sum::default() }, OnDifference::Halt);
    }
    cluster.run(async {
        let leader = cluster.leader().await;
        commit(&cluster, 250).await;
        cluster.sleep(Duration::from_millis(1000)).await;
        let others = (0..3).filter(|&node| node != leader);
        let same = NodeSet::EMPTY.with(node_id(leader));
        assert_eq!(differences(&cluster), others.map(|node| (node, same)).collect::<Vec<_>>());
        assert!((0..3).all(|node| cluster.node(node).halted().is_none()));
    });
}
